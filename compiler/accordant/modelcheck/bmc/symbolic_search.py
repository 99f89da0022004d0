"""Bounded model checking of a model with integers.

Random executions and the native engine try only a small range of integers. Here they are unknowns
of Z3, so a bug is found whichever values it needs. An execution is given as few steps, and as
small integers, as time allows, and replayed in the evaluator.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final

from msgspec.structs import replace

from accordant.deadline import Deadline, OutOfTime
from accordant.model.sorts import IntegerSort
from accordant.model.system import Model, Ticked
from accordant.modelcheck.bmc.driver import BoundedSearch, Turn
from accordant.modelcheck.bmc.sat import Literal
from accordant.modelcheck.bmc.symbolic_clocks import round_clocks
from accordant.modelcheck.bmc.symbolic_unrolling import (
    Layer,
    SymbolicUnrolling,
    broken,
    with_free_parameters,
)
from accordant.modelcheck.replay import ReplayError, replay, violations
from accordant.modelcheck.scope import Scope
from accordant.verdict import Reachable, Trace

_HEAD_START: Final = 3
"""How many steps an instance is ahead of the next greater one."""

_SIMPLER_SECONDS: Final = 3.0
"""Time for fewer steps, and again for smaller integers, even after the deadline."""

_COUNTED: Final = {"lists": "elements", "maps": "integer or list keys", "ranges": "integers"}


class BeyondLimits(OutOfTime):
    """There is no solution within the limits of the grounding, which the message names."""


class SymbolicSearch(BoundedSearch):
    """Unrolls formulas for Z3, one step per layer."""

    _SHARES, _RETRIES = 2, False

    def __init__(self, model: Model, ranks: Mapping[Scope, int], depth: int) -> None:
        free: dict[Scope, int] = {}
        for scope, rank in ranks.items():
            free.setdefault(with_free_parameters(model, scope), rank)
        super().__init__(model, free, depth)
        self._unrollings: dict[Scope, SymbolicUnrolling] = {}

    def has_initial_state(self, scope: Scope, deadline: Deadline) -> bool:
        """Return whether the scope has an initial state that satisfies the axioms.

        Raises `OutOfTime`, or `BeyondLimits` if there is none within the limits of the grounding.
        """
        unrolling = self._open(with_free_parameters(self._model, scope), deadline)
        found = unrolling.circuit.solve([], deadline)
        if not found and unrolling.circuit.limits:
            raise BeyondLimits(self._values([unrolling.scope]))
        return found

    def simplified(self, name: str | None, scope: Scope, trace: Trace) -> Reachable:
        """Return a violation by a subsequence of a trace's actions, with round clock values.

        It is the trace itself if the solver finds no other in time.
        """
        with suppress(OutOfTime):
            limit = Deadline(2 * _SIMPLER_SECONDS)
            scope = with_free_parameters(self._model, scope)
            unrolling = SymbolicUnrolling(self._model, scope, True, limit)
            layers = unrolling.follow(step.action for step in trace.steps)
            kept = [broken(unrolling, layers, name)]
            if unrolling.circuit.solve(kept, limit):
                ticks = [isinstance(step.action.trigger, Ticked) for step in trace.steps]
                order = sorted(range(len(layers)), key=lambda number: not ticks[number])
                within = "shorter ones may exist (out of time)"
                with suppress(OutOfTime):
                    unrolling.circuit.prefer(kept, [-layers[i].active for i in order], limit)
                    within = "no single step can be removed"
                return self._finished(unrolling, layers, kept, name, within)
        names = (found for found in violations(self._model, trace) if name in (None, found))
        return self._reachable(min(names), scope, trace, f"with {scope.describe(self._model)}")

    def _violates(self, scope: Scope, name: str | None, depth: int, deadline: Deadline) -> bool:
        unrolling = self._open(scope, deadline)
        return unrolling.circuit.solve(self._broken(unrolling, name, depth), deadline)

    def describe(self, name: str | None) -> str:
        """Return in words how far the search for a violation has gone; empty if nowhere."""
        return self._describe_depths(self._clear.get(name, {}))

    def _taken(
        self, scope: Scope, depth: int, names: Collection[str], deadline: Deadline
    ) -> Iterator[str]:
        unrolling, missing = self._open(scope, deadline), set(names)
        circuit, layers = unrolling.circuit, [unrolling.layer(i) for i in range(depth)]
        while circuit.solve(
            [circuit.disjunction(one.fires[n] for one in layers for n in missing)], deadline
        ):
            taken = missing & {step.action.name for one in layers if (step := one.step())}
            missing -= taken
            yield from taken

    def _describe_depths(self, depths: Mapping[Scope, int]) -> str:
        parts = [
            f"up to {depth} steps with {scope.describe(self._model)}"
            for scope, depth in depths.items()
            if depth
        ]
        return f"executions of {'; '.join(parts)} (with {self._values(depths)})" if parts else ""

    def _values(self, scopes: Iterable[Scope]) -> str:
        """Return in words which integers, lists and maps the search has covered."""
        return _covered(self._unrollings[scope] for scope in scopes)

    def _enabling_turns(self) -> Iterator[Turn]:
        return ((scope, depth) for scope, depth in self._turns() if depth)

    def _turns(self) -> Iterator[Turn]:
        """Yield instances and depths. Beyond six, depths go in twos."""
        last = self._depth + _HEAD_START * max(self._ranks.values(), default=0)
        for turn in range(last + 1):
            for scope, rank in self._ranks.items():
                depth = turn - _HEAD_START * rank
                if depth == self._depth or (
                    0 <= depth < self._depth and (depth < 6 or depth % 2 == 0)
                ):
                    yield scope, depth

    def _open(self, scope: Scope, deadline: Deadline) -> SymbolicUnrolling:
        if scope not in self._unrollings:
            self._unrollings[scope] = SymbolicUnrolling(self._model, scope, True, deadline)
        self._unrollings[scope].deadline = deadline
        return self._unrollings[scope]

    def _broken(self, unrolling: SymbolicUnrolling, name: str | None, depth: int) -> list[Literal]:
        """Return that an execution of `depth` steps at most ends with a violation."""
        circuit, state = unrolling.circuit, unrolling.state(depth)
        cases = [-state.closed(p.formula) for p in self._model.properties if name in (None, p.name)]
        for number in range(depth):
            later = [-unrolling.layer(number + 1).active] if number + 1 < depth else []
            cases.append(circuit.conjunction((unrolling.layer(number).fails(name), *later)))
        return [circuit.disjunction(cases)]

    def _shortest(
        self, scope: Scope, name: str | None, depth: int, deadline: Deadline
    ) -> Reachable:
        unrolling = self._unrollings[scope]
        circuit = unrolling.circuit
        unrolling.deadline = Deadline(None)  # the formula is grounded already
        kept = self._broken(unrolling, name, depth)
        layers = [unrolling.layer(number) for number in range(depth)]
        within = "shorter ones may exist (out of time)"
        with suppress(OutOfTime):
            limit = Deadline(_SIMPLER_SECONDS)
            while taken := [layer for layer in layers if layer.step()]:
                fewer = len(taken) - 1
                known = fewer <= self._clear[name].get(unrolling.scope, -1)
                if known or not circuit.solve([*kept, -layers[fewer].active], limit):
                    break
            within = "no execution has fewer steps"
        return self._finished(unrolling, layers, kept, name, within)

    def _finished(
        self,
        unrolling: SymbolicUnrolling,
        layers: Sequence[Layer],
        kept: list[Literal],
        name: str | None,
        within: str,
    ) -> Reachable:
        """Keep the actions of the last solution, make its integers small, and replay it."""
        circuit, model = unrolling.circuit, self._model
        unrolling.deadline = Deadline(None)
        for layer in layers:
            step = layer.step()
            kept.append(-layer.active if step is None else layer.fires[step.action.name])
        unknowns = [*unrolling.first.unknowns, *(n for layer in layers for n in layer.unknowns())]
        with suppress(OutOfTime):
            round_clocks(unrolling, layers, kept, Deadline(_SIMPLER_SECONDS))
        with suppress(OutOfTime):
            circuit.shrink(kept, unknowns, Deadline(_SIMPLER_SECONDS))
        start = unrolling.first.solution()
        trace = replay(model, start, [step for layer in layers if (step := layer.step())])
        names = [] if trace is None else [n for n in violations(model, trace) if name in (None, n)]
        if trace is None or not names:
            raise ReplayError("an execution that the solver found does not replay")
        words = f"with {unrolling.scope.describe(model)} and {_covered([unrolling])}, {within}"
        return self._reachable(min(names), unrolling.scope, trace, words)

    def _reachable(self, name: str, scope: Scope, trace: Trace, words: str) -> Reachable:
        values: dict[str, int] = dict(scope.parameters)
        for declaration in self._model.sorts_of(IntegerSort):
            for symbol in declaration.parameters:
                value = trace.states[0].functions[symbol][()]
                assert isinstance(value, int)
                values[symbol.declared] = value
        return Reachable(name, replace(trace, parameters=tuple(values.items())), words)


def _covered(unrollings: Iterable[SymbolicUnrolling]) -> str:
    """Return in words which integers, lists and maps some unrollings cover."""
    limits = {what: size for one in unrollings for what, size in one.circuit.limits.items()}
    texts = (f"{what} of up to {size} {_COUNTED[what]}" for what, size in sorted(limits.items()))
    return ", ".join(("any integers", *texts))
