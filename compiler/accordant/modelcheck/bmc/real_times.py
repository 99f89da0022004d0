"""Real times for an execution that was found with zones: first readings, and lengths of ticks.

This is bounded model checking of one path: Z3 unrolls its actions with the times as unknowns.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import pairwise

from accordant.deadline import Deadline, OutOfTime, allowance
from accordant.finite.domains.rigid import constants
from accordant.finite.steps.priority import HandlerPriority, refused
from accordant.finite.structure import Row, Structure
from accordant.model.sorts import SetSort
from accordant.model.system import Action, Model
from accordant.model.term import BOOL, INT, Apply, Symbol, Var, equal, exists
from accordant.modelcheck.bmc.sat import Literal
from accordant.modelcheck.bmc.symbolic import SymbolicGrounder, plain
from accordant.modelcheck.bmc.symbolic_clocks import round_clocks
from accordant.modelcheck.bmc.symbolic_unrolling import SymbolicUnrolling, broken
from accordant.modelcheck.instances.scope import Scope
from accordant.modelcheck.replay import replay, violations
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
        unrolling = SymbolicUnrolling(model, scope, True, deadline)
        circuit = unrolling.circuit
        layers = unrolling.follow(refused(priority.earlier[a.name], a, False) for a in actions)
        kept = [broken(unrolling, layers, claim), *(one.active for one in layers)]
        fixed = [symbol for symbol in constants(model) if symbol.kind != "start"]
        kept += _holding(unrolling.first, fixed, None, states[0], values=True)
        for layer, action, pair in zip(layers, actions, pairwise(states), strict=False):
            kept += _holding(layer.after, [u.symbol for u in action.updates], *pair)
        if not circuit.solve(kept, deadline):
            return None
    except OutOfTime:
        return None
    unrolling.deadline = Deadline(None)
    with suppress(OutOfTime):
        deadline = allowance(_ROUNDING_WORK)
        round_clocks(unrolling, layers, kept, deadline)
        circuit.shrink(kept, [n for layer in layers for n in layer.unknowns()], deadline)
    solved = (step for layer in layers if (step := layer.step()))
    steps = [Step(action, step.arguments) for action, step in zip(actions, solved, strict=True)]
    trace = replay(model, unrolling.first.solution(), steps)
    if trace is None or claim not in violations(model, trace):
        return None
    taken = zip(trace.states, trace.steps, strict=False)
    return None if any(priority.take(s, one.action, one.arguments) for s, one in taken) else trace


def _holding(
    ground: SymbolicGrounder,
    symbols: Sequence[Symbol],
    before: Structure | None,
    after: Structure,
    values: bool = False,
) -> Iterator[Literal]:
    """Yield that a state has the rows of `after` that are new, in the columns of atomic sorts.

    With `values`, also in those of integers.
    """
    composite = {d.sort for d in ground.model.sorts if d.composite}

    def rows(state: Structure | None, symbol: Symbol) -> set[Row]:
        if state is None:
            return set()
        table = state.functions.get(symbol, {})
        return {*state.relations.get(symbol, ()), *((*row, value) for row, value in table.items())}

    for symbol in symbols:
        sorts = (*symbol.arguments, *(symbol.result,) * (symbol.result != BOOL))
        row = [Var(f"column {number}", sort) for number, sort in enumerate(sorts)]
        free = [v for v in row if v.sort in composite or v.sort in ground.computed]
        if values and symbol.result == INT:
            free.remove(row[-1])
        if symbol.result == BOOL:
            formula = exists(free, Apply(symbol, tuple(row)))
        elif free:
            continue
        else:
            formula = equal(Apply(symbol, tuple(row[:-1])), row[-1])
        for new in sorted(rows(after, symbol) - rows(before, symbol), key=str):
            for variable, value in zip(row, new, strict=True):
                if variable.sort == BOOL:
                    ground.bind(variable, int(value is True))
                elif variable not in free:
                    ground.bind(variable, plain(ground.constant(variable.sort, value)))
            yield ground.closed(formula)
