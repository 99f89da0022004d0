"""Models with clocks in which only timers depend on time.

A timer has a lower bound and no upper one, and a node can pause for any time. So a long enough tick
lets any armed timer fire, and disables nothing. If nothing else that matters reads a clock, the
executions are therefore exactly those of an *untimed* model whose timers fire while they are armed.
That model is finite. `retimed` puts the ticks back into one of its executions, and also undoes
the renumbering of positions by `finite.domains.links.compacted`.
"""

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from accordant.finite.domains import Structure, compacted, has_ticks
from accordant.finite.steps import initial_structure, machine
from accordant.model.clocks import Ticked
from accordant.model.formulas.forms import transform
from accordant.model.slicing import relevant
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
from accordant.modelcheck.executions.replaying import ReplayError, take, with_positions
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
    if (layout := model.clocks).bounded:
        return None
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


def simplified(model: Model, asked: Iterable[Term]) -> Model:
    """Return a model with the same executions and fewer states; `retimed` translates back."""
    return compacted(untimed(model, asked) or model)


def retimed(model: Model, found: Reachable) -> Reachable:
    """Return an execution of an untimed or compacted model as one of `model`.

    Raises `ReplayError`.
    """
    if model.positions is None and not has_ticks(model):
        own = {action.name: action for action in model.actions}
        steps = (Step(own.get(s.action.name, s.action), s.arguments) for s in found.trace.steps)
        return replace(found, trace=replace(found.trace, steps=tuple(steps)))
    for start in with_positions(model, found.trace.states[0], found.trace.steps):
        run = Retiming(model, start)
        if all(run.take(run.own(step)) for step in found.trace.steps):
            return run.finished(found)
    raise ReplayError("an execution does not replay with its ticks and positions")


class Retiming:
    """An execution that follows another one step by step, and inserts the ticks that it needs."""

    def __init__(self, model: Model, first: Structure) -> None:
        """`first`: the initial state of the other. Clocks that it lacks start at zero."""
        own, functions = set(model.symbols), dict(first.functions)
        for start in model.clocks.starts if model.clocks else ():
            nodes = first.carriers[start.arguments[0]]
            functions.setdefault(start, {(node,): 0 for node in nodes})
        relations = {symbol: rows for symbol, rows in first.relations.items() if symbol in own}
        self.states = [initial_structure(model, Structure(first.carriers, relations, functions))]
        self._model, self._steps = model, list[Step]()
        self._actions = {action.name: action for action in model.actions}
        self._places = [0]  # of the other's states

    def own(self, step: Step) -> Step:
        """Return a step with this model's action of the same name, if it has one."""
        return Step(self._actions.get(step.action.name, step.action), step.arguments)

    def take(self, step: Step) -> bool:
        """Take a step, after the shortest tick that enables it; return whether that is possible."""
        if (taken := take(self._model, state := self.states[-1], step)) is None:
            evaluator = machine(self._model)
            ticks = (
                (Step(action, arguments), evaluator.apply(action, state, arguments))
                for action in self._model.actions
                if isinstance(action.trigger, Ticked)
                for arguments in evaluator.enabled(action, state, {})
            )
            for tick in ticks:
                if (taken := take(self._model, tick[1], step)) is not None:
                    self._append(*tick)
                    break
            else:
                return False
        self._append(*taken)
        self._places.append(len(self._steps))
        return True

    def _append(self, step: Step, state: Structure) -> None:
        self._steps.append(step)
        self.states.append(state)

    def finished(self, other: Reachable) -> Reachable:
        """Return the execution, once it has followed every step of the other."""
        endless, places = other.endless, self._places
        if endless is not None:
            endless = replace(endless, since=places[endless.since], again=places[endless.again])
        trace = replace(other.trace, states=tuple(self.states), steps=tuple(self._steps))
        bound = other.bound
        if bound and endless is None and len(self._steps) > len(other.trace.steps):
            bound += ", not counting ticks"
        return replace(other, trace=trace, bound=bound, endless=endless)
