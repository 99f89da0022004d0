"""Dead variable reduction: states that differ only in dead variables are made to coincide.

A variable is *dead* at a value of one of its node's enums, such as its state, if from there each
execution overwrites it before anything reads it. A follower's old votes are an example. Its value
there cannot affect any step, so the model keeps its executions if it is the initial one.
"""

from collections.abc import Collection, Iterator, Sequence

from msgspec.structs import replace

from accordant.model.formulas import forms
from accordant.model.system import Action, Model, Update
from accordant.model.term import (
    FALSE,
    Apply,
    Element,
    Symbol,
    Term,
    conjunction,
    disjunction,
    equal,
    ite,
    subterms,
    symbols_of,
)


def without_dead_values(model: Model, asked: Collection[Symbol]) -> Model:
    """Return the model in which dead variables are reset, except those that are `asked` for."""
    own = [s for s in model.symbols if s.mutable and s.holder and s.kind != "pending"]
    for control in (s for s in own if s.result in model.enums and len(s.arguments) == 1):
        role = [
            s for s in own if s.holder == control.holder and s.arguments[:1] == control.arguments
        ]
        for variable in (s for s in role if s not in asked and s.result not in model.enums):
            if dead := _dead(model, control, variable):
                (initial,) = (update for update in model.initial if update.symbol == variable)
                actions = (_resetting(a, control, initial, dead) for a in model.actions)
                model = replace(model, actions=tuple(actions))
    return model


def _next(action: Action, symbol: Symbol, rest: Sequence[Term] = ()) -> Term:
    """Return the value of a symbol at the node that steps, after the step."""
    row = (action.node, *rest)
    for update in (update for update in action.updates if update.symbol == symbol):
        given = dict(zip(update.formals, row, strict=True))
        return forms.rename(update.value, forms.numbered(f"in {symbol} "), given)
    return Apply(symbol, row)


def _readers(action: Action, variable: Symbol) -> Iterator[Term]:
    """Yield the terms of an action, except the update of one variable."""
    yield action.guard
    yield from (content.formula for content in action.contents)
    updates = (*action.updates, *action.arming, *action.restarts)
    yield from (update.value for update in updates if update.symbol != variable)
    for effect in (*action.effects, *action.questions):
        if effect.kind == "send" or effect in action.questions:
            yield effect.condition
            yield from (t for field in effect.fields if isinstance(field, tuple) for t in field)


def _dead(model: Model, control: Symbol, variable: Symbol) -> list[Element]:
    """Return the values of `control` at which a variable is dead."""
    values = [Element(name, control.result) for name in model.enums[control.result]]
    (rest,) = (update.formals[1:] for update in model.initial if update.symbol == variable)
    live, carried = set[Term](), set[tuple[Term, Term]]()
    for action in model.actions:
        terms = list(_readers(action, variable))
        is_own = action.node.sort == control.arguments[0]
        kept = _next(action, variable, rest) if is_own else FALSE
        reads = (t for term in (*terms, kept) for t in subterms(term) if isinstance(t, Apply))
        if any(t.symbol == variable and t.arguments[0] != action.node for t in reads):
            return []
        if not is_own and not action.changed.isdisjoint((control, variable)):
            return []
        for value in values if is_own else ():
            known: dict[Term, Term] = {Apply(control, (action.node,)): value}
            if forms.replace(action.guard, known) == FALSE:
                continue
            if any(variable in symbols_of(forms.replace(term, known)) for term in terms):
                live.add(value)
            elif variable in symbols_of(forms.replace(kept, known)):
                later = forms.replace(_next(action, control), known)
                carried |= {(value, v) for v in values if _equal(later, v) != FALSE}
    while found := {value for value, later in carried if later in live} - live:
        live |= found
    return [value for value in values if value not in live]


def _equal(term: Term, value: Element) -> Term:
    return forms.lift_conditionals(equal(term, value))


def _resetting(action: Action, control: Symbol, initial: Update, dead: Sequence[Element]) -> Action:
    variable, row = initial.symbol, initial.formals
    if action.changed.isdisjoint((control, variable)):
        return action
    updates = {update.symbol: update for update in action.updates}
    update = updates.get(variable)
    if update is None:
        row = tuple(map(forms.numbered(f"row of {variable} "), row))
        update = Update(variable, row, Apply(variable, row))
    given = dict(zip(initial.formals, update.formals, strict=True))
    first = forms.rename(initial.value, forms.numbered("initial "), given)
    is_dead = disjunction(_equal(_next(action, control), value) for value in dead)
    resets = conjunction((equal(update.formals[0], action.node), is_dead))
    updates[variable] = replace(update, value=ite(resets, first, update.value))
    return replace(action, updates=tuple(updates.values()))
