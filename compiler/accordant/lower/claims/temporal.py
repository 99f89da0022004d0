"""Properties of steps and of the order of events, as invariants over hidden history variables.

A property with `old` becomes a Boolean that is true until a step violates the property.
`a before b` and `repeated(a)` are relations that gain a row in the step that makes them true. No
guard and no other update reads these symbols, so the protocol has the same executions as without
them, and every engine checks such properties like any other.
"""

from collections.abc import Iterator, Mapping
from itertools import combinations_with_replacement
from typing import NamedTuple

from msgspec.structs import replace

from accordant.lower.state.storage import Storage
from accordant.lower.terms.expressions import Scope
from accordant.lower.terms.values import Names, all_equal
from accordant.model.formulas.forms import rename, transform
from accordant.model.formulas.substitute import exists_conjunction, substitute
from accordant.model.formulas.tags import padded
from accordant.model.history import after_updates, with_history
from accordant.model.system import Action, Effect, Elements, Model, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Sort,
    Symbol,
    Term,
    Truth,
    Var,
    conjunction,
    disjunction,
    equal,
    forall,
    ite,
    negation,
    subterms,
    symbols_of,
)
from accordant.typecheck.tree import checked


def with_histories(storage: Storage, model: Model) -> Model:
    """Return the model with the hidden symbols that its properties need."""
    for symbol, node in storage.recalled.items():
        general = _generalized(Scope(storage, Names()), node)
        read = symbols_of(general.first) | symbols_of(general.last)
        actions = (action for action in model.actions if not action.changed.isdisjoint(read))
        updates = {action.name: _recall(storage, symbol, node, action) for action in actions}
        formals = tuple(Var(f"x{i}", sort) for i, sort in enumerate(symbol.arguments))
        model = _extended(model, Update(symbol, formals, FALSE), updates)
    for symbol, one in storage.declared_histories.items():  # each after those that it reads
        model, _ = with_history(model, symbol.name, one.formals, one.body, one.shapes, one.span)
    properties = list(model.properties)
    for number, property_ in enumerate(properties):
        if not symbols_of(property_.formula).isdisjoint(storage.earlier):
            held = Symbol(f"held {property_.name}", (), BOOL, mutable=True, kind="step")
            steps = {a.name: _step(storage, held, property_.formula, a) for a in model.actions}
            model = _extended(model, Update(held, (), TRUE), steps)
            properties[number] = replace(
                property_, formula=Apply(held, ()), of_steps=property_.formula
            )
    return replace(model, properties=tuple(properties))


def _extended(model: Model, initial: Update, updates: Mapping[str, Update | None]) -> Model:
    actions = tuple(
        action if update is None else replace(action, updates=(*action.updates, update))
        for action in model.actions
        for update in (updates.get(action.name),)
    )
    symbols = (*model.symbols, initial.symbol)
    return replace(model, symbols=symbols, initial=(*model.initial, initial), actions=actions)


def unused_names(*actions: Action) -> Names:
    """Return a supply of names that the actions do not use."""
    terms: list[Term] = []
    for action in actions:
        terms += (*action.parameters, action.guard)
        terms += (content.formula for content in action.contents)
        terms += (term for update in action.updates for term in (*update.formals, update.value))
    for effect in (effect for action in actions for effect in action.effects):
        terms += (*effect.rounds, effect.condition)
        for field in effect.fields:
            terms += (*field.variables, field.formula) if isinstance(field, Elements) else field
    parts = [part for term in terms for part in subterms(term)]
    bound = (variable for part in parts for variable in getattr(part, "variables", ()))
    return Names(variable.name for variable in (*parts, *bound) if isinstance(variable, Var))


def _after(formula: Term, action: Action, names: Names) -> Term:
    """Return a formula about the state after a step, in terms of the state before it."""
    updates = {update.symbol: update for update in action.updates}
    return after_updates(rename(formula, names.again, {}), updates, names)


def _step(storage: Storage, held: Symbol, formula: Term, action: Action) -> Update | None:
    """Return the update that evaluates a property with `old` for one step."""
    value = transform(
        _after(formula, action, unused_names(action)),
        lambda atom: Apply(storage.earlier.get(atom.symbol, atom.symbol), atom.arguments),
    )
    if value == TRUE or action.raises:
        return None
    # It stays false, since a run may be checked only now and then.
    return Update(held, (), conjunction((Apply(held, ()), value)))


class _Events(NamedTuple):
    """The `events` of a `before` or `repeated`, with the `formals` in place of their arguments.

    `first` and `last` say that these events have happened, and `valid` that the formals are values.
    """

    formals: list[Var]
    valid: list[Term]
    events: list[checked.Sent]
    first: Term
    last: Term


def _generalized(scope: Scope, node: checked.Recalled) -> _Events:
    formals, valid, events = list[Var](), list[Term](), list[checked.Sent]()

    def general(part: checked.Expression | None) -> checked.Expression | None:
        if part is None:
            return None
        binding = checked.Binding("given", part.type, len(scope.locals), part.span)
        columns = scope.bind_fresh((binding,))
        formals.extend(columns)
        valid.append(padded(scope.shapes.of(part.type), columns))
        return checked.Local(binding, part.span)

    for event in node.events:
        *given, sender, receiver = map(general, (*event.arguments, event.sender, event.receiver))
        events.append(checked.Sent(event.subject, tuple(given), sender, receiver, event.span))
    return _Events(formals, valid, events, scope.formula(events[0]), scope.formula(events[-1]))


def _recall(storage: Storage, symbol: Symbol, node: checked.Recalled, action: Action) -> Update:
    scope = Scope(storage, unused_names(action))
    formals, valid, events, first, last = _generalized(scope, node)
    # Code can't read histories, so without their earlier rows only this step's are left.
    now = transform(
        _after(last, action, scope.names), lambda atom: FALSE if atom.symbol.is_history else atom
    )
    new = conjunction((first, now, negation(last) if len(events) > 1 else TRUE))
    if len(events) == 1:
        new = disjunction((new, *_twice(scope, events[0], action)))
    # A row implies its events. Saying so spares every proof an invariant.
    kept = conjunction((Apply(symbol, tuple(formals)), first, last))
    value = conjunction((*valid, disjunction((kept, new))))
    return Update(symbol, tuple(formals), rename(value, scope.names.again, {}))


def _twice(scope: Scope, event: checked.Sent, action: Action) -> Iterator[Term]:
    """Yield the conditions under which one step has the event twice."""
    kind = {checked.Message: "send", checked.Output: "output"}.get(type(event.subject))
    effects = [e for e in action.effects if (e.kind, e.name) == (kind, event.subject.name)]
    for one, other in combinations_with_replacement(effects, 2):
        rounds = [tuple(map(scope.names.again, effect.rounds)) for effect in (one, other)]
        both = [
            rename(
                _occurs(scope, event, action, effect),
                scope.names.again,
                dict(zip(effect.rounds, own, strict=True)),
            )
            for effect, own in zip((one, other), rounds, strict=True)
        ]
        distinct = negation(all_equal(*rounds)) if one is other else TRUE
        yield exists_conjunction((*rounds[0], *rounds[1]), (*both, distinct))


def _occurs(scope: Scope, event: checked.Sent, action: Action, effect: Effect) -> Term:
    """Return the formula that one round of a statement produces the event."""
    found = [effect.condition]
    for node, actual in ((event.sender, action.node), (event.receiver, effect.receiver)):
        if node is not None and actual is not None:
            wanted = scope.term(node)
            if isinstance(actual, Sort):
                found.append(Truth(wanted.sort == actual))
            else:
                found.append(equal(wanted, actual) if wanted.sort == actual.sort else FALSE)
    for argument, field in zip(event.arguments, effect.fields, strict=True):
        if argument is None:
            continue
        columns = scope.columns(argument)
        if isinstance(field, Elements):  # an option: its tag, and its content if it has one
            tag, content = columns[0], dict(zip(field.variables, columns[1:], strict=True))
            absent = forall(field.variables, negation(field.formula))
            found.append(ite(tag, substitute(field.formula, content), absent))
        else:
            found.append(all_equal(columns, field))
    return conjunction(found)
