"""Real times for an execution that was found with zones: first readings, and lengths of ticks.

This is bounded model checking of one path: Z3 unrolls its actions with the times as unknowns.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import pairwise

from accordant.deadline import Deadline, OutOfTime, allowance
from accordant.finite.domains import Row, Structure, constants
from accordant.finite.steps import HandlerPriority, refused
from accordant.model.sorts import SetSort
from accordant.model.system import Action, Model
from accordant.model.term import BOOL, INT, Apply, Symbol, Var, equal, exists
from accordant.modelcheck.circuits import Literal
from accordant.modelcheck.executions import replay, violations
from accordant.modelcheck.sizes import Scope
from accordant.modelcheck.small_instance.round_times import round_clocks
from accordant.modelcheck.small_instance.states import State
from accordant.modelcheck.small_instance.unrolling import Unrolling, moves_of
from accordant.verdict import Step, Trace

_WORK, _ROUNDING_WORK = 10.0, 2.0
"""The most work for finding the times, and for making them round."""

_SETS = 4
"""How many different sets of one type the execution may use."""


def with_real_times(
    model: Model, scope: Scope, actions: Sequence[Action], states: Sequence[Structure], claim: str
) -> Trace | None:
    """Return an execution of these actions that violates a claim; None if none is found.

    It has the constants of `states`, and passes through them except for what they say of time. An
    assertion fails in the last action, after which there is no state.
    """
    sets = tuple((d.sort.name, _SETS) for d in model.sorts_of(SetSort))
    scope = Scope(tuple(dict((*sets, *scope.sizes)).items()), scope.parameters)
    deadline, priority = allowance(_WORK), HandlerPriority(model)
    try:
        unrolling = Unrolling(model, scope, deadline)
        circuit, instance = unrolling.circuit, unrolling.instance
        layers = unrolling.follow(refused(priority.earlier[a.name], a, False) for a in actions)
        kept = [unrolling.broken(layers, claim), *(one.active for one in layers)]
        fixed = [symbol for symbol in constants(model) if symbol.kind != "start"]
        kept += _holding(instance.initial, fixed, None, states[0], values=True)
        for layer, action, pair in zip(layers, actions, pairwise(states), strict=False):
            kept += _holding(layer.after, [u.symbol for u in action.updates], *pair)
        if not circuit.solve(kept, deadline):
            return None
    except OutOfTime:
        return None
    instance.deadline = Deadline(None)
    moves = moves_of(layers)
    with suppress(OutOfTime):
        deadline = allowance(_ROUNDING_WORK)
        round_clocks(instance.initial, moves, kept, deadline)
        circuit.prefer(kept, [-flag for move in moves for flag in move.drawn.flags], deadline)
        circuit.shrink(kept, [n for move in moves for n in move.drawn.unknowns], deadline)
    solved = (move.step() for move in moves)
    steps = [Step(action, step.arguments) for action, step in zip(actions, solved, strict=True)]
    trace = replay(model, instance.solution(instance.initial), steps)
    if trace is None or claim not in violations(model, trace):
        return None
    taken = zip(trace.states, trace.steps, strict=False)
    return None if any(priority.take(s, one.action, one.arguments) for s, one in taken) else trace


def _holding(
    reached: State,
    symbols: Sequence[Symbol],
    before: Structure | None,
    after: Structure,
    values: bool = False,
) -> Iterator[Literal]:
    """Yield that a state has the rows of `after` that are new, in the columns of atomic sorts.

    With `values`, also in those of integers.
    """
    cells = reached.instance.values
    composite = {d.sort for d in reached.instance.model.sorts if d.composite}

    def rows(state: Structure | None, symbol: Symbol) -> set[Row]:
        if state is None:
            return set()
        table = state.functions.get(symbol, {})
        return {*state.relations.get(symbol, ()), *((*row, value) for row, value in table.items())}

    for symbol in symbols:
        sorts = (*symbol.arguments, *(symbol.result,) * (symbol.result != BOOL))
        row = [Var(f"column {number}", sort) for number, sort in enumerate(sorts)]
        free = [v for v in row if v.sort in composite or v.sort in cells.computed]
        if values and symbol.result == INT:
            free.remove(row[-1])
        if symbol.result == BOOL:
            formula = exists(free, Apply(symbol, tuple(row)))
        elif free:
            continue
        else:
            formula = equal(Apply(symbol, tuple(row[:-1])), row[-1])
        for new in sorted(rows(after, symbol) - rows(before, symbol), key=str):
            given = zip(row, new, strict=True)
            yield reached.holds(
                formula, {v: cells.constant(v.sort, x) for v, x in given if v not in free}
            )
