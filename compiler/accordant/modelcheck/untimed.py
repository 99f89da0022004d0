"""Models with clocks in which only timers depend on time.

A timer has a lower bound and no upper one, and a node can pause for any time. So a long enough tick
lets any armed timer fire, and disables nothing. If nothing else that matters reads a clock, the
executions are therefore exactly those of an *untimed* model whose timers fire while they are armed.
That model is finite. `retimed` puts the ticks back into one of its executions.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from accordant.finite.structure import Structure
from accordant.finite.successors import initial_structure, machine
from accordant.finite.timed import has_ticks
from accordant.model.clocks import Ticked
from accordant.model.forms import transform
from accordant.model.system import Action, Crashed, Model, TimedOut, TimerLayout, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    ZERO,
    Apply,
    Sort,
    Term,
    Var,
    conjunction,
    conjuncts,
    equal,
    negation,
    symbols_of,
)
from accordant.modelcheck.cone_of_influence import relevant
from accordant.modelcheck.replay import ReplayError, take
from accordant.verdict import Reachable, Step


def formals(sorts: Sequence[Sort]) -> tuple[Var, ...]:
    """Return a variable for each column of a relation."""
    return tuple(Var(f"column {number}", sort) for number, sort in enumerate(sorts))


def with_arming(model: Model, action: Action) -> Action:
    """Return the action with updates of the armed timers; a timeout needs its own to be armed."""
    guard, arming = action.guard, action.arming
    timers = [timer for timer in model.timers if timer.role == action.node.sort]
    match action.trigger:
        case TimedOut(timer=name, fields=fields):
            (timer,) = (t for t in timers if t.name == name)
            row = (action.node, *(v for field in fields for v in field.variables))
            guard = conjunction((Apply(timer.armed, row), guard))
        case Crashed():
            arming = tuple(lost_timers(timers, action.node))
    return replace(action, guard=guard, updates=(*action.updates, *arming), arming=())


def lost_timers(timers: Sequence[TimerLayout], node: Var) -> Iterator[Update]:
    """Yield the updates that disarm the timers of a node."""
    for timer in timers:
        row = formals(timer.armed.arguments)
        others = negation(equal(row[0], node))
        yield Update(timer.armed, row, conjunction((Apply(timer.armed, row), others)))


def claims(model: Model) -> Iterator[Term]:
    """Yield the formulas of the properties and assertions, and the terms that these use."""
    yield from (claim.formula for claim in model.properties)
    for action in model.actions:
        yield from action.unfolded(*(assertion.formula for assertion in action.assertions))


def untimed(model: Model, asked: Iterable[Term], armed: bool = True) -> Model | None:
    """Return the untimed model; None if a guard or a formula that is `asked` depends on time.

    Without `armed`, the caller adds the state of the timers. A model without ticks is returned as
    it is.
    """
    if model.clocks is None or not has_ticks(model):
        return model
    layout = model.clocks
    gone = {*layout.clocks, *layout.deadlines, *layout.starts}

    def is_due(action: Action, part: Term) -> bool:
        written = (*dict(action.conditions), *conjuncts(action.assumption))
        return part not in written and not symbols_of(part).isdisjoint(layout.deadlines)

    actions = [
        replace(
            action,
            guard=conjunction(c for c in conjuncts(action.guard) if not is_due(action, c)),
            updates=tuple(update for update in action.updates if update.symbol not in gone),
        )
        for action in model.actions
        if not isinstance(action.trigger, Ticked)
    ]
    arming = replace(model, actions=tuple(with_arming(model, action) for action in actions))
    if not gone.isdisjoint(relevant(arming, (s for term in asked for s in symbols_of(term)))):
        return None

    def frozen(term: Term) -> Term:
        def stand_in(atom: Apply) -> Term:
            return atom if atom.symbol not in gone else FALSE if atom.sort == BOOL else ZERO

        return term if gone.isdisjoint(symbols_of(term)) else transform(term, stand_in)

    timers = [timer.armed for timer in model.timers] if armed else []
    return replace(
        model,
        symbols=(*(symbol for symbol in model.symbols if symbol not in gone), *timers),
        axioms=tuple(a for a in model.axioms if gone.isdisjoint(symbols_of(a.formula))),
        initial=(
            *(update for update in model.initial if update.symbol not in gone),
            *(Update(symbol, formals(symbol.arguments), FALSE) for symbol in timers),
        ),
        actions=tuple(
            replace(
                action,
                contents=tuple(replace(c, formula=frozen(c.formula)) for c in action.contents),
                updates=tuple(replace(u, value=frozen(u.value)) for u in action.updates),
                assertions=tuple(replace(a, formula=frozen(a.formula)) for a in action.assertions),
            )
            for action in (arming.actions if armed else actions)
        ),
        properties=tuple(replace(p, formula=frozen(p.formula)) for p in model.properties),
        clocks=None,
    )


def retimed(model: Model, found: Reachable) -> Reachable:
    """Return an execution of the untimed model as one of `model`. Raises `ReplayError`."""
    if model.clocks is None or not has_ticks(model):
        return found
    first, own = found.trace.states[0], set(model.symbols)
    functions = dict(first.functions)
    for start in model.clocks.starts:
        functions[start] = {(node,): 0 for node in first.carriers[start.arguments[0]]}
    relations = {symbol: rows for symbol, rows in first.relations.items() if symbol in own}
    states = [initial_structure(model, Structure(first.carriers, relations, functions))]
    steps, places = list[Step](), [0]
    actions = {action.name: action for action in model.actions}
    for step in found.trace.steps:
        timed = Step(actions.get(step.action.name, step.action), step.arguments)
        for taken, state in _after_waiting(model, states[-1], timed):
            steps.append(taken)
            states.append(state)
        places.append(len(steps))
    endless = found.endless
    if endless is not None:
        endless = replace(endless, since=places[endless.since], again=places[endless.again])
    trace = replace(found.trace, states=tuple(states), steps=tuple(steps))
    return replace(found, trace=trace, endless=endless)


def _after_waiting(model: Model, state: Structure, step: Step) -> list[tuple[Step, Structure]]:
    """Take a step, after the shortest tick that enables it if it needs one."""
    if (taken := take(model, state, step)) is not None:
        return [taken]
    (tick,) = (action for action in model.actions if isinstance(action.trigger, Ticked))
    for arguments in machine(model).enabled(tick, state, {}):
        later = machine(model).apply(tick, state, arguments)
        if (taken := take(model, later, step)) is not None:
            return [(Step(tick, arguments), later), taken]
    raise ReplayError(f"no tick enables a step of {step.action.name}")
