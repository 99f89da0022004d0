"""Whether a counterexample compares the readings of different clocks.

Such an execution survives if all clocks begin much later, and not if only some do. One that only
measures durations, each on one clock, survives both. No verdict depends on this.
"""

from collections.abc import Container
from itertools import islice, product
from typing import Final, cast

from accordant.finite.domains import Structure
from accordant.model.system import Model
from accordant.model.term import INT
from accordant.modelcheck.executions import Retiming, chosen, take, violations, with_positions
from accordant.modelcheck.instances import clock_starts, with_clocks_at
from accordant.verdict import Reachable, Step, Trace

_LATER: Final = 10**10
"""Milliseconds, far beyond every duration."""

_VARIANTS: Final = 256
"""The most guesses at which integers of one step are readings of a later clock."""


def dependent_step(model: Model, execution: Reachable) -> int | None:
    """Return a step, from 1, that needs unrelated clocks to have certain offsets."""
    layout, trace = model.clocks, execution.trace
    if layout is None or layout.skew or execution.endless is not None:
        return None
    *_, roomy = with_positions(model, trace.states[0], trace.steps)
    start = Retiming(model, roomy).states[0]
    first = [cast(int, start.functions[symbol][row]) for symbol, row in clock_starts(model, start)]

    def fails_at(later: Container[int]) -> int | None:
        shifted = (value + _LATER * layout.units * (n in later) for n, value in enumerate(first))
        return _fails_at(model, with_clocks_at(model, start, shifted), execution)

    every = set(range(len(first)))
    if len(every) < 2 or fails_at(every) is not None:
        return None
    return next(filter(None, (fails_at(some) for n in every for some in ({n}, every - {n}))), None)


def _fails_at(model: Model, start: Structure, execution: Reachable) -> int | None:
    """Return the first step that is impossible from a start, or the last if the claim holds."""
    states, steps = [start], list[Step]()
    actions = {action.name: action for action in model.actions}
    for number, step in enumerate(execution.trace.steps, 1):
        action = actions[step.action.name]
        given = chosen(action, step.arguments)
        values = (
            (value, cast(int, value) + _LATER) if variable.sort == INT else (value,)
            for variable, value in given.items()
        )
        variants = (Step(action, dict(zip(given, row, strict=True))) for row in product(*values))
        taken = (take(model, states[-1], one) for one in islice(variants, _VARIANTS))
        if (found := next(filter(None, taken), None)) is None:
            return number
        steps.append(found[0])
        states.append(found[1])
    is_violated = execution.name in violations(model, Trace(tuple(states), tuple(steps)))
    return None if is_violated else len(steps)
