"""An action of the model, read as what a node's step has to be.

An action says more than a node can know. The guard of `on Vote when campaigning` also requires that
the vote was sent and that the node is up. The driver guarantees those conjuncts, so they are
dropped, and the code is compared with the rest.

An action also allows more than the code does. For `pick job in open` the model takes any job, and
the code one particular job. So there must exist a pick for which the two agree. Solvers are poor at
finding it, so `Handler.guesses` proposes values that the code has computed. A guess is not trusted:
it must satisfy the guard, and a wrong one only fails the proof.
"""

import itertools
from collections.abc import Iterator, Mapping, Sequence
from contextlib import nullcontext, suppress
from dataclasses import dataclass
from functools import partial
from typing import Final

from accordant.model import system, term
from accordant.validation import algebra, functions, logic
from accordant.validation.algebra import merge
from accordant.validation.events import Event, Vocabulary
from accordant.validation.logic import FALSE, NODE, Row, Substitution, Term, both
from accordant.validation.python.source import Unsupported
from accordant.validation.schema import Undecidable
from accordant.validation.semantics import Scope, Semantics
from accordant.validation.types import AtomType, OptionType, ProductType, SetType, Type
from accordant.validation.values import (
    Atom,
    Item,
    Items,
    Loop,
    Product,
    Value,
    substituted,
    substituted_items,
)
from accordant.validation.world import related

_ENVIRONMENT: Final = ("sent", "phase", "pending", "deadline")
"""The symbols by which a guard says that its event happens. A driver sees to that."""

_GUESSES: Final = 12
"""How many combinations of the code's values are tried for an action's picks."""


@dataclass(frozen=True, slots=True)
class Step:
    """An action for some values of its parameters.

    `premises` are the assertions and assumptions that code can see. `variables` are the abstract
    values after the step. Those that are not `changed` are the very values from before the step,
    which have no parameter.
    """

    guard: Term
    premises: Term
    variables: Mapping[str, Value]
    effects: Items
    changed: tuple[str, ...]

    def at(self, values: Substitution) -> Step:
        """Return the step with values for its parameters."""
        put = logic.substituting(values)
        own = {name: substituted(self.variables[name], values) for name in self.changed}
        return Step(
            put(self.guard),
            put(self.premises),
            {**self.variables, **own},
            substituted_items(self.effects, values),
            self.changed,
        )


class Handler:
    """An action for an event. Its `step` has the free `parameters`: picks, and what guards fix."""

    def __init__(
        self, semantics: Semantics, vocabulary: Vocabulary, action: system.Action, event: Event
    ) -> None:
        self.action = action
        self._semantics, self._vocabulary, self._schema = semantics, vocabulary, semantics.schema
        self._columns: dict[term.Var, Row] = {}
        self._scope = dict(self._inputs(event))
        valid = self._bind()
        self.parameters = tuple(column for row in self._columns.values() for column in row)
        # A guard says of `min` and `max` that they exist, which is so of all finite sets.
        defining = [content.formula for content in action.contents]
        self._extremes = [part for part in term.conjuncts(action.guard) if part in defining]
        guard = both(valid, self._condition(action.guard))
        claims = (*(one.formula for one in action.assertions), action.assumption, *self._extremes)
        premises = []
        for claim in (part for formula in claims for part in term.conjuncts(formula)):
            with suppress(Undecidable):  # a premise less makes the obligation stronger
                premises.append(semantics.formula(claim, self._scope))
        changed = {
            variable.name: semantics.after(variable, action.updates, self._scope)
            for variable in semantics.updated(action.updates)
        }
        variables = {**semantics.before, **changed}
        effects = self._effects(action.effects, self._scope, 0)
        self.step = Step(guard, logic.all_of(premises), variables, effects, tuple(changed))

    def _inputs(self, event: Event) -> Iterator[tuple[term.Var, Value]]:
        schema, trigger = self._schema, self.action.trigger
        yield self.action.node, self._semantics.world.id
        if isinstance(trigger, system.Received):
            assert event.sender is not None
            yield trigger.sender, event.sender
        if isinstance(trigger, system.Received | system.Requested | system.TimedOut):
            assert isinstance(event.content, Product)
            assert event.type is not None
            fields = zip(trigger.fields, event.type.parts, event.content.parts, strict=True)
            for field, type_, value in fields:
                own = (
                    field.variables if field.present is None else (field.present, *field.variables)
                )
                yield from zip(own, schema.columns(type_, value), strict=True)
        for choice in self.action.choices:
            if choice.kind == "ask":
                answer = event.answer(choice.key)
                row = schema.columns(answer.type, answer.value)
                yield from zip(choice.variables, row, strict=True)

    def _bind(self) -> Term:
        """Give the other parameters values; return that the free ones are of their sorts."""
        semantics, scope, valid = self._semantics, self._scope, []
        defined = {variable for content in self.action.contents for variable in content.variables}
        for variable in self.action.parameters:
            if variable not in scope and variable not in defined and not self._is_of_link(variable):
                with suppress(Undecidable):
                    own, self._columns[variable], holds = semantics.bind((variable,))
                    scope.update(own)
                    valid.append(holds)
        for content in self.action.contents:
            with suppress(Undecidable):  # it is of a ghost; whatever needs it will say so
                if content.value is not None:
                    scope[content.variables[0]] = semantics.value(content.value, scope)
                    continue
                own, row, holds = semantics.bind(content.variables)
                formula = both(holds, semantics.formula(content.formula, {**scope, **own}))
                found = logic.witness(row, formula)
                scope.update({name: substituted(value, found) for name, value in own.items()})
        return logic.all_of(valid)

    def _is_of_link(self, variable: term.Var) -> bool:
        copy = getattr(self.action.trigger, "copy", ())
        return variable in copy or variable.sort == self._schema.model.positions

    def _condition(self, formula: term.Term, scope: Scope | None = None) -> Term:
        """Return the conjuncts of a condition that are the code's business."""
        action, found = self.action, []
        given = {*term.conjuncts(action.assumption), *term.conjuncts(action.sets)}
        given.update(self._extremes)
        naming = term.conjuncts(action.above)  # of values that exist, perhaps for a ghost
        for part in term.conjuncts(formula):
            happens = any(symbol.kind in _ENVIRONMENT for symbol in term.symbols_of(part))
            if not (
                part in given or happens or any(map(self._is_of_link, term.free_variables(part)))
            ):
                with suppress(Undecidable) if part in naming else nullcontext():
                    found.append(self._semantics.formula(part, scope or self._scope))
        return logic.all_of(found)

    # --- effects -------------------------------------------------------------------------------

    def _effects(self, effects: Sequence[system.Effect], scope: Scope, depth: int) -> Items:
        found: list[Item | Loop] = []
        for loops, group in itertools.groupby(effects, lambda one: one.loops[depth : depth + 1]):
            if not loops:
                found += (self._effect(effect, scope) for effect in group)
                continue
            own, row, valid = self._semantics.bind(loops[0].variables)
            items = self._effects(list(group), {**scope, **own}, depth + 1)
            found.append(Loop(row, valid, items, loops[0].ordered))
        return tuple(found)

    def _effect(self, effect: system.Effect, scope: Scope) -> Item | Loop:
        semantics = self._semantics
        own, row, valid = semantics.bind([one for one in effect.rounds if one not in scope])
        scope = {**scope, **own}
        condition = both(valid, semantics.formula(effect.condition, scope))
        content = self._content(self._vocabulary.type_of(effect), effect, scope)
        node = logic.fresh(NODE)
        receiver: Value = Atom(node)
        if not isinstance(effect.receiver, term.Sort | None):
            receiver = semantics.value(effect.receiver, scope)
        value = self._vocabulary.effect(effect, content, receiver)
        item = Item(logic.exists(row, condition), substituted(value, logic.witness(row, condition)))
        if isinstance(effect.receiver, term.Sort):
            return Loop((node,), semantics.world.is_node(effect.receiver.name, node), (item,))
        return item

    def _content(self, type_: ProductType, effect: system.Effect, scope: Scope) -> Value:
        parts = (self._field(*pair, scope) for pair in zip(type_.parts, effect.fields, strict=True))
        return Product(tuple(parts), type_.class_)

    def _field(
        self, type_: Type, field: tuple[term.Term, ...] | system.Elements, scope: Scope
    ) -> Value:
        value = self._semantics.value
        if isinstance(field, tuple):
            return self._schema.value(type_, (value(column, scope) for column in field))
        assert isinstance(type_, OptionType | SetType)
        return related(
            self._schema,
            type_,
            type_.content if isinstance(type_, OptionType) else type_.element,
            lambda row: value(
                field.formula, {**scope, **dict(zip(field.variables, row, strict=True))}
            ),
        )

    def asks(self, question: Value, key: str, picks: Substitution) -> Term:
        """Return that the action gets as far as a question, whose answer has this key."""
        found, names = [], {choice.name for choice in self.action.choices if choice.key == key}
        for effect in (one for one in self.action.questions if one.name in names):
            own, row, valid = self._semantics.bind(effect.rounds)
            scope = {**self._scope, **own}
            content = self._content(self._vocabulary.questions[effect.name], effect, scope)
            same = algebra.equal(question, content, exact=True)
            reached = both(valid, self._condition(effect.condition, scope), same)
            found.append(logic.exists((*row, *self.parameters), logic.substitute(reached, picks)))
        return logic.any_of(found)

    # --- picks ---------------------------------------------------------------------------------

    def instance(self, picks: Substitution) -> Step:
        """Return the step for some picks, with values that satisfy the guard for the rest."""
        rest = [parameter for parameter in self.parameters if parameter not in picks]
        return self.step.at(
            {**picks, **logic.witness(rest, logic.substitute(self.step.guard, picks))}
        )

    def guesses(self, choices: Sequence[tuple[str, Term, Value]]) -> list[Substitution]:
        """Return values of the code that may be the picks, the likeliest first."""
        picks = [
            choice
            for choice in self.action.choices
            if choice.kind == "pick" and all(one in self._columns for one in choice.variables)
        ]
        options = [self._candidates(pick, choices) for pick in picks]
        combinations = [*itertools.islice(itertools.product(*options), _GUESSES)]
        unnamed = [one for one in choices if not one[0]]
        if len(picks) > 2 and len(unnamed) >= len(picks):  # too many to reach every combination
            combinations.insert(0, self._in_order(picks, unnamed))
        return [{k: v for part in parts for k, v in part.items()} for parts in combinations]

    def _in_order(
        self, picks: Sequence[system.Choice], choices: Sequence[tuple[str, Term, Value]]
    ) -> tuple[Substitution, ...]:
        """Give each pick the next value of its type that the code has chosen."""
        rest = iter(choices)
        found = []
        for pick in picks:
            own = next((one for one in rest if self._row(pick, one[2]) is not None), None)
            found.append(self._candidates(pick, [own] if own else [])[0])
        return tuple(found)

    def _candidates(
        self, pick: system.Choice, choices: Sequence[tuple[str, Term, Value]]
    ) -> list[Substitution]:
        row = [column for variable in pick.variables for column in self._columns[variable]]
        some = logic.witness(self.parameters, self.step.guard)  # for paths that pick nothing
        anything = tuple(some[column] for column in row)
        latest: dict[str, Row] = {}
        single: list[Row] = []
        for name, condition, value in choices:
            own = self._row(pick, value)
            if own is None:
                continue
            before = latest.get(name, anything)
            latest[name] = tuple(
                logic.ite(condition, *pair) for pair in zip(own, before, strict=True)
            )
            if not name:
                single.append(tuple(map(partial(logic.ite, condition), own, anything)))
        names = sorted(latest, key=lambda name: (name.rstrip("_") != pick.name, name != ""))
        likely = sum(name.rstrip("_") in (pick.name, "") for name in names)
        rows = [latest[name] for name in names]
        found = [
            dict(zip(row, own, strict=True)) for own in dict.fromkeys((*rows[:likely], *single))
        ]
        return [*found, {}, *(dict(zip(row, own, strict=True)) for own in rows[likely:])]

    def _row(self, pick: system.Choice, value: Value) -> Row | None:
        """Return the columns of a value as those of a pick, if it has these."""
        schema, row = self._schema, list[Term]()
        try:
            columns = schema.columns(algebra.type_of(value), value)
            for variable, column in zip(pick.variables, columns, strict=True):
                type_ = schema.of_sort(variable.sort)
                if len(columns) > 1 and isinstance(type_, AtomType) and type_.sort == NODE:
                    column = merge(functions.truth(column), column, schema.blank(type_))
                fits, own = algebra.columns(column, type_)
                if fits is FALSE:
                    return None
                row += own
        except Unsupported, ValueError:
            return None
        return tuple(row)
