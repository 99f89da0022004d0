"""Reachable states of a model with integers, from weighted random walks (see `Walker`).

Integers and lists are not truncated. Inputs are small, near a literal of the spec, or near a stored
value, so that comparisons come out both ways. Each walk has its own instance and parameters.
"""

import random
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence, Sized
from itertools import islice, repeat
from typing import cast

from msgspec import structs

from accordant.deadline import Deadline, spend
from accordant.finite.domains import (
    Row,
    Structure,
    Value,
    computed_sorts,
    constants,
    evaluate_condition,
    rank,
)
from accordant.finite.reference import evaluate
from accordant.finite.runs import ghosts
from accordant.finite.steps import extend, initial_structure
from accordant.inference.language import cases_of, has_variant
from accordant.inference.sampling import sizes
from accordant.inference.sampling.query import Query
from accordant.inference.sampling.random_walks import Solutions, Walker
from accordant.inference.sampling.sets import set_content
from accordant.model.formulas.forms import replace
from accordant.model.sorts import IntegerSort, ListSort, OpaqueSort, SetSort
from accordant.model.system import (
    Action,
    Crashed,
    Forged,
    Model,
    Requested,
    Ticked,
    TimedOut,
    Update,
)
from accordant.model.term import (
    FALSE,
    INT,
    TRUE,
    Apply,
    Ite,
    Or,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    free_variables,
    subterms,
)
from accordant.modelcheck.instances import clock_starts, starts, with_clocks_at
from accordant.modelcheck.sizes import Scope, carriers, quorum_sets, small_sets
from accordant.verdict import Step

_STEPS = (12, 30, 60, 100)
"""The lengths of walks."""

_MOST_WORK = 15.0
"""The work after which no further walk begins."""

_KEPT = 12
"""The states of one walk that become samples, besides the first."""

_PARAMETERS = 8
"""A parameter exceeds zero, or a multiple of a literal, by less than this."""

_DRAWS = 6
"""The values of the parameters that are tried for each instance, and the inputs for one step."""

_PLACES = (2, 8, 64, 1 << 62)
"""A list or map input is drawn from a prefix of its range, of one of these lengths."""

_RARER: Mapping[type, int] = {Crashed: 8, Ticked: 3}
"""How much less often than others some steps are taken."""

_COUNTED = 8
"""The values of a counter in an enlarged instance."""

_LONGEST = 200
"""A walk ends when a list is longer; a step may double it."""


class Walks(Walker):
    """Random executions. `broken` are the claims of the spec that one of them has violated.

    With `varied`, there are two values of each opaque type, and counters go further.
    """

    def __init__(
        self,
        model: Model,
        scope: Scope,
        literals: Sequence[int],
        seed: int,
        *,
        varied: bool = False,
    ) -> None:
        self._sent_sets = {action.name: [*_sent_sets(model, action)] for action in model.actions}
        self.broken: set[str] = set()
        hidden = {s for s in ghosts(model) if s.is_history or not varied}
        actions = tuple(_with_effect(action, hidden) for action in model.actions)
        if any(self._sent_sets.values()):
            actions = tuple(_with_any_sets(model, action) for action in actions)
        if actions != model.actions:
            model = structs.replace(model, actions=actions)
        super().__init__(model, random.Random(seed))
        self._literals = literals
        self._drawn = {a.name: _input_variables(a, computed_sorts(model)) for a in model.actions}
        self._cases = {action.name: [*_cases(model, action)] for action in model.actions}
        lists = {declaration.sort for declaration in model.sorts_of(ListSort)}
        self._lists = [s for s in model.symbols if s.result in lists]
        integers = (s for s in model.symbols if s.result == INT)
        self._amounts = [s for s in integers if s.kind not in ("clock", "start")] + self._lists
        instances = [
            _enlarged(model, one) if varied else one for one in sizes.samples(model, scope)
        ]
        scopes = (other for one in instances for other in (one, *self._varied(one)))
        self._starts = [some for one in dict.fromkeys(scopes) if (some := self._initial(one))]

    def states(
        self, walks: int, deadline: Deadline, lengths: Sequence[int] = _STEPS
    ) -> list[Structure]:
        """Return states from some `walks`, or from fewer if they take much work."""
        found: list[Structure] = []
        deadline = deadline.after_work(_MOST_WORK)
        for _ in range(walks if self._starts else 0):
            start = self._rng.choice(self._rng.choice(self._starts))
            start = self._with_clocks(self._with_constants(start))
            visited = [*self._run(start, lengths)]
            kept = sorted(self._rng.sample(range(len(visited)), min(_KEPT, len(visited))))
            for state in (start, *map(visited.__getitem__, kept)):
                found.append(state)
                properties = self._machine.properties.items()
                self.broken.update(name for name, holds in properties if not holds(state))
            if deadline.remaining <= 0:
                break
        return found

    def _with_constants(self, start: Structure) -> Structure:
        """Return an initial state with other integer constants, if the spec allows those drawn."""
        model, rng = self.model, self._rng
        integers = [s for s in constants(model) if s.result == INT and INT not in s.arguments]
        for _ in range(_DRAWS if integers and model.clocks is None else 0):
            values = {s: {r: rng.randint(-4, 6) for r in start.functions[s]} for s in integers}
            rigid = Structure(start.carriers, start.relations, {**start.functions, **values})
            assumed = (axiom.formula for axiom in model.axioms if axiom.origin == "assumption")
            if rng.random() < 0.8 and all(evaluate(one, rigid, {}) for one in assumed):
                return initial_structure(model, rigid)
        return start

    def _with_clocks(self, start: Structure) -> Structure:
        """Return an initial state in which some clocks are at zero, and some far from it."""
        layout, rng = self.model.clocks, self._rng
        if layout is None:
            return start
        far = (layout.skew or 4 * max(self._literals)) * layout.units
        values = (
            rng.choice((0, far if layout.skew else rng.randrange(far)))
            for _ in clock_starts(self.model, start)
        )
        return with_clocks_at(self.model, start, values)

    def _varied(self, scope: Scope) -> Iterator[Scope]:
        """Yield the instance with other values of the parameters that are used as integers."""
        model = self.model
        names = [p.declared for d in model.sorts_of(IntegerSort) for p in d.parameters]
        for _ in range(_DRAWS * 8 if names else 0):
            values = dict(scope.parameters)
            for name in names:
                large = self._rng.choice(self._literals) * self._rng.choice((0, 0, 0, 1, 3))
                values[name] = large + self._rng.randrange(_PARAMETERS)
            other, totals = Scope(scope.sizes, tuple(values.items())), dict(scope.sizes)
            allowed = (
                evaluate_condition(a.condition, 0, totals, values) for a in model.assumptions
            )
            if all(allowed) and all(quorum_sets(quorum, other) for quorum in model.quorums):
                yield other

    def _initial(self, scope: Scope) -> list[Structure]:
        known = dict(carriers(self.model, scope))
        sorts = {declaration.sort for declaration in self.model.sorts_of(SetSort)}
        chosen = {v.sort for action in self.model.actions for v in _input_variables(action, sorts)}
        for declaration in self.model.sorts_of(SetSort):
            some = declaration.sort in chosen
            known[declaration.sort] = (
                small_sets(declaration.element, known) if some else (frozenset(),)
            )
        return [*starts(self.model, known, dict(scope.parameters))]

    def _run(self, start: Structure, lengths: Sequence[int]) -> Iterator[Structure]:
        """Yield the states of one walk. Each walk favours other actions."""
        rng, actions = self._rng, self.model.actions
        weights = [
            (0.1 + rng.random()) ** 2 / _RARER.get(type(action.trigger), 1) for action in actions
        ]
        length = rng.choice(lengths) if actions else 0
        attempts = rng.choices(actions, weights, k=4 * length) if length else ()
        for _, state in islice(self._changes(start, map(_counted, attempts)), length):
            yield state
            lists = (one for s in self._lists for one in state.functions[s].values())
            if any(len(cast(Sized, one)) > _LONGEST for one in lists):
                return

    def _changes(
        self, start: Structure, attempts: Iterable[Action]
    ) -> Iterator[tuple[Step, Structure]]:
        """Try actions in turn; yield each step that changes the state, and the state after it."""
        for before, step, after in self.walk(start, repeat(iter(attempts))):
            for name, holds in self._machine.assertions(step.action).items():
                if not holds(before, *(step.arguments[p] for p in step.action.parameters)):
                    self.broken.add(name)
            if after is not before:
                yield step, after

    def _before(self, step: Step, state: Structure) -> Structure:
        """Return a state whose carriers have the sets that a step sends."""
        action, arguments = step.action, step.arguments
        for sort, width, query in self._sent_sets[action.name]:
            sets: defaultdict[Row, set[Row]] = defaultdict(set)
            for row in query(state, *(arguments[p] for p in action.parameters)):
                sets[row[width:]].add(row[:width])
            for one in sorted(map(frozenset, sets.values()), key=rank):
                if one not in state.carriers[sort]:
                    state = extend(self.model, state, sort, one)
        return state

    def _step(self, action: Action, state: Structure) -> Step | None:
        """A tick is one of those that model checking tries, or often only a part of it."""
        if not isinstance(action.trigger, Ticked):
            return super()._step(action, state)
        if not (ticks := [*self._machine.enabled(action, state, {})]):
            return None
        tick, amount = self._rng.choice(ticks), action.trigger.amount
        part = self._rng.choice((1, 1, self._rng.random(), self._rng.random() ** 4))
        return Step(action, {**tick, amount: max(1, int(cast(int, tick[amount]) * part))})

    def _inputs(self, action: Action, state: Structure) -> Iterator[dict[Var, Value]]:
        drawn = self._drawn[action.name]
        for _ in range(_DRAWS if drawn else 1):
            known: dict[Var, Value] = {p: self._input(p.sort, state) for p in drawn}
            for case in map(self._rng.choice, self._cases[action.name]):
                known |= {p: evaluate(term, state, {}) for p, term in case.items()}
            yield known

    def _candidates(self, rows: Solutions, new: Solutions) -> Solutions:
        return new if new and self._rng.random() < 0.8 else rows

    def _input(self, sort: Sort, state: Structure) -> Value:
        if sort == INT:
            return self._integer(state)
        values = state.carriers[sort]  # the first is empty, and small ones come first
        return values[self._rng.randrange(min(len(values), self._rng.choice(_PLACES)))]

    def _integer(self, state: Structure) -> int:
        rng, kind = self._rng, self._rng.random()
        near = rng.choice((-1, 0, 0, 1))
        if kind < 0.15:
            return rng.choice(self._literals) + near
        if kind < 0.35 and self._amounts:
            value = rng.choice([*state.functions[rng.choice(self._amounts)].values()])
            assert isinstance(value, int | tuple)
            return (value if isinstance(value, int) else len(value)) + near
        return rng.randint(-3, 12) if kind < 0.65 else rng.randint(1, 3)


def _counted(action: Action) -> Action:
    spend(4e-5)
    return action


def _enlarged(model: Model, scope: Scope) -> Scope:
    for name, size in scope.sizes:
        if isinstance(declaration := model.sort(name), OpaqueSort):
            scope = scope.resized(name, max(size, 2))
        elif declaration.sort in model.counters:
            scope = scope.resized(name, max(size, _COUNTED))
    return scope


def _input_variables(action: Action, computed: Collection[Sort]) -> list[Var]:
    """Return the integers, lists and maps that the environment chooses."""
    found = [v for choice in action.choices if choice.kind == "ask" for v in choice.variables]
    if isinstance(action.trigger, Ticked):
        found += (fast for _, fast in action.trigger.fast)
    if isinstance(action.trigger, Requested | TimedOut | Forged):
        found += (v for field in action.trigger.fields for v in field.variables)
    return [v for v in found if v.sort in computed]


def _needed_sets(model: Model, formula: Term) -> list[Quantified]:
    """Return the parts of a formula that ask for a set to send, and not for a quorum."""
    sorts = {declaration.sort for declaration in model.sorts_of(SetSort)}
    binders = (part for part in subterms(formula) if isinstance(part, Quantified))
    return [one for one in binders if one.kind == "exists" and one.variables[0].sort in sorts]


def _with_effect(action: Action, hidden: Collection[Symbol]) -> Action:
    """Return an action that is disabled where no `if` is taken, as if its handler had a `when`.

    Otherwise a walk would choose most of its messages and nodes for steps that do nothing.
    """

    def needs(update: Update) -> Term:
        same = Apply(update.symbol, update.formals)
        match update.value:
            case Ite(condition=test, otherwise=old) | Or(operands=(old, test)) if old == same:
                known = (p for p in conjuncts(test) if free_variables(p).isdisjoint(update.formals))
                return conjunction(known)
            case _:
                return TRUE

    taken = disjunction(needs(update) for update in action.updates if update.symbol not in hidden)
    if action.assertions or taken in (TRUE, FALSE):
        return action
    guard = replace(action.guard, dict.fromkeys(conjuncts(taken), TRUE))  # a `pick` under the `if`
    return structs.replace(action, guard=conjunction((guard, taken)))


def _with_any_sets(model: Model, action: Action) -> Action:
    """Return an action that does not wait for the sets that it sends to be in the instance."""
    kept = conjunction(part for part in conjuncts(action.sets) if not _needed_sets(model, part))
    return structs.replace(action, guard=conjunction((action.enabling, kept)), sets=kept)


def _sent_sets(model: Model, action: Action) -> Iterator[tuple[Sort, int, Query]]:
    """Yield for each set that a step sends its sort, the width of its elements, and these.

    In a loop there is a set for each value of the loop's variables, which follow the element.
    """
    for needed in _needed_sets(model, action.sets):
        if (content := set_content(needed)) is not None:
            _, element, holds = content
            loop = sorted(free_variables(needed) - {*action.parameters}, key=repr)
            query = Query(model, (*element, *loop), holds, action.parameters)
            yield needed.variables[0].sort, len(element), query


def _cases(model: Model, action: Action) -> Iterator[list[dict[Var, Term]]]:
    """Yield for each input with a union or option the tags and blanks of each of its cases."""
    match action.trigger:
        case Requested(request=name, fields=given):
            signatures = model.requests
        case Forged(message=name, fields=given):
            signatures = model.messages
        case _:
            return
    for signature in (one for one in signatures if one.name == name):
        for field, own in zip(signature.fields, given, strict=True):
            if has_variant(field.shape):
                cases = cases_of(field.shape, own.variables)
                yield [
                    {v: t for v, t in zip(own.variables, c, strict=True) if t != v} for c in cases
                ]
