"""A step of the model with the events that it takes, and helpers to build such steps."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from accordant.model.formulas import forms
from accordant.model.layout import Flat, leaves
from accordant.model.liveness.symbols import row_of
from accordant.model.system import (
    Action,
    Content,
    Crashed,
    FieldParameters,
    Received,
    TimedOut,
    Update,
)
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
    Apply,
    Join,
    Operation,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    exists,
    free_variables,
    negation,
    symbols_of,
)


@dataclass(frozen=True)
class Step:
    """An action with the ghosts. It takes each event of `taken` under a condition."""

    action: Action
    taken: Mapping[Apply, Term]

    def changes(self, formula: Term) -> bool:
        """Whether it updates a symbol of a formula."""
        return not self.action.changed.isdisjoint(symbols_of(formula))

    def after(self, formula: Term) -> Term:
        """Return the weakest precondition of a formula that binds no parameter of the action."""
        updates = {update.symbol: update for update in self.action.updates}

        def updated(read: Apply) -> Term:
            if read.symbol in updates:
                return value_at(updates[read.symbol], read.arguments)
            return read

        return forms.transform(formula, updated)

    def takes(self, event: Apply) -> Term:
        """Return that it takes an event: that it delivers this message, for example."""
        return disjunction(
            conjunction((condition, *map(equal, own.arguments, event.arguments)))
            for own, condition in self.taken.items()
            if own.symbol == event.symbol
        )

    def takes_or_postpones(self, event: Apply) -> Term:
        """Return that it takes an event, or restarts its timer."""
        restarts = (update for update in self.action.restarts if update.symbol == event.symbol)
        postpones = (value_at(update, event.arguments) for update in restarts)
        return disjunction((self.takes(event), *postpones))

    def requiring(self, *conditions: Term) -> Step:
        """Return the step with a stronger guard."""
        guard = conjunction((self.action.guard, *conditions))
        return Step(replace(self.action, guard=guard), self.taken)

    def updating(self, *updates: Update) -> Step:
        """Return the step with further updates."""
        return Step(replace(self.action, updates=(*self.action.updates, *updates)), self.taken)


def value_at(update: Update, row: Sequence[Term]) -> Term:
    """Return the value that an update gives to a row."""
    return forms.instantiate(update.value, dict(zip(update.formals, row, strict=True)))


def removal(symbol: Symbol, beginning: Sequence[Term]) -> Update:
    """Return the update that removes the rows with this beginning."""
    row = row_of(symbol)
    gone = conjunction(map(equal, row, beginning))
    return Update(symbol, row, conjunction((Apply(symbol, row), negation(gone))))


def contents_of(action: Action) -> Iterator[Term]:
    """Yield what the parameters that stand for an option's content or for a subterm are."""
    for content in action.contents:
        if content.value is not None:
            yield content.formula
        else:
            absent = negation(exists(content.variables, content.formula))
            yield disjunction((content.formula, absent))


def field_parameters(number: int, shape: Flat, optional: bool) -> FieldParameters:
    """Return new parameters for a field of an event."""
    variables = tuple(Var(f"field {number}.{n}", sort) for n, sort in enumerate(leaves(shape)))
    return FieldParameters(variables, Var(f"field {number}", BOOL) if optional else None)


def idle_action(role: Sort, handler: str, trigger: Crashed | Received | TimedOut) -> Action:
    """Return an action that is possible in any state, and does nothing."""
    node = Var("the node", role)
    inputs = [node]
    if isinstance(trigger, Received):
        inputs.append(trigger.sender)
    if not isinstance(trigger, Crashed):
        for field in trigger.fields:
            if field.present is not None:
                inputs.append(field.present)
            inputs += field.variables
    name = f"{role}.{handler}"
    return Action(name, role.name, handler, node, trigger, (), (), tuple(inputs), TRUE, (), ())


def with_definitions(action: Action) -> Action:
    """Return the same action, with parameters for the quantifiers and collections in its updates.

    The solver then sees "the votes include a majority" once, not in each read of the next state.
    And it sees that a message is sent, without the laws of the map in it.
    """
    names = dict[Term, Var]()
    parameters = set(action.parameters)

    def named(term: Term) -> Term:
        is_collection = isinstance(term, Operation | Join) and term.sort not in (BOOL, INT)
        if (is_collection or isinstance(term, Quantified)) and free_variables(term) <= parameters:
            canonical = forms.rename(term, forms.numbered("inner "), {})
            return names.setdefault(canonical, Var(f"named {len(names)}", term.sort))
        if isinstance(term, Quantified | Sum | Join):
            return term  # its parts may mention its own variables
        return forms.rebuild(term, named)

    def renamed(updates: Iterable[Update]) -> tuple[Update, ...]:
        return tuple(
            replace(u, value=named(u.value)) if parameters.isdisjoint(u.formals) else u
            for u in updates
        )

    action = replace(action, updates=renamed(action.updates), restarts=renamed(action.restarts))
    return replace(
        action,
        parameters=(*action.parameters, *names.values()),
        contents=(*action.contents, *(Content.defining(v, term) for term, v in names.items())),
    )
