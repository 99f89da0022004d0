"""A search for long executions with few ticks.

A broken lease needs many steps but mostly one tick: one node acquires it, time passes, and another
node acquires it. Plain unrolling has to exclude every shorter execution first, with a tick possible
at each step. Here the ticks have fixed places between phases of other steps, and clocks start at 0,
so within a phase every clock is one term. This only finds violations; it covers no stated bound.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Final

from accordant.deadline import Deadline, OutOfTime
from accordant.model.system import Action, Model, Ticked
from accordant.modelcheck.bmc.sat import Literal
from accordant.modelcheck.bmc.symbolic_collections import plain
from accordant.modelcheck.bmc.symbolic_unrolling import Layer, SymbolicUnrolling
from accordant.modelcheck.replay import ReplayError, replay, violations
from accordant.modelcheck.scope import Scope
from accordant.verdict import Trace

_SHAPES: Final = ((1, 6), (2, 6), (1, 10), (3, 6), (2, 10))
"""Numbers of ticks, each with the most steps of a phase."""

_FIRST_SECONDS: Final = 0.75
"""The solver's time for a first attempt. Each further attempt gets twice as much."""


@dataclass(frozen=True, slots=True)
class _Attempt:
    scope: Scope
    ticks: int
    steps: int
    seconds: float


class Phases:
    """Looks for a violation of the property or assertion `name` (None: any) in some instances."""

    def __init__(self, model: Model, scopes: Iterable[Scope], name: str | None) -> None:
        self._model, self._name = model, name
        self._ticks = [a for a in model.actions if isinstance(a.trigger, Ticked)]
        self._others = [a for a in model.actions if a not in self._ticks]
        scopes = tuple(scopes) if self._ticks else ()
        self._waiting = deque(_Attempt(s, *one, _FIRST_SECONDS) for one in _SHAPES for s in scopes)

    def violation(self, deadline: Deadline) -> tuple[Scope, Trace] | None:
        """Return an instance and an execution of it. Another call continues where this one ends."""
        while self._waiting and deadline.remaining > 0:
            attempt = self._waiting.popleft()
            try:
                if (trace := self._try(attempt, deadline)) is not None:
                    return attempt.scope, trace
            except OutOfTime:
                if deadline.remaining > 0:
                    self._waiting.append(replace(attempt, seconds=2 * attempt.seconds))
                else:
                    self._waiting.appendleft(attempt)
        return None

    def _try(self, attempt: _Attempt, deadline: Deadline) -> Trace | None:
        model, name = self._model, self._name
        unrolling = SymbolicUnrolling(model, attempt.scope, True, deadline)
        circuit, first = unrolling.circuit, unrolling.first
        layers = unrolling.extend(self._others, attempt.steps)
        for _ in range(attempt.ticks):
            layers += unrolling.extend(self._ticks, 1)
            layers += unrolling.extend(self._others, attempt.steps)
        for symbol in model.clocks.starts if model.clocks else ():
            cells = first.free_cells(symbol).values()
            circuit.require([circuit.equal(plain(cell), circuit.number(0))] for cell in cells)
        goal = broken(unrolling, layers, name, layers)
        if not circuit.solve([goal], deadline.within(attempt.seconds)):
            return None
        trace = replay(model, first.solution(), [s for layer in layers if (s := layer.step())])
        for end in range(len(trace.states)) if trace else ():
            assert trace is not None
            prefix = Trace(trace.states[: end + 1], trace.steps[:end])
            if any(name in (None, found) for found in violations(model, prefix)):
                return prefix
        raise ReplayError("an execution that the solver found does not replay")


def broken(
    unrolling: SymbolicUnrolling,
    layers: Sequence[Layer],
    name: str | None,
    asserting: Iterable[Layer],
) -> Literal:
    """Return that `name` is violated after the layers, or in a step of one of the `asserting`."""
    state = unrolling.state(len(layers))
    cases = [-state.closed(p.formula) for p in state.model.properties if name in (None, p.name)]
    return unrolling.circuit.disjunction([*cases, *(layer.fails(name) for layer in asserting)])


def optional_steps(unrolling: SymbolicUnrolling, actions: Iterable[Action]) -> list[Layer]:
    """Append a layer for each action, in which it is taken or nothing happens."""
    return [layer for action in actions for layer in unrolling.extend((action,), 1)]
