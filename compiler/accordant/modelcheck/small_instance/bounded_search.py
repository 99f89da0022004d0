"""Bounded model checking (Biere et al.: Symbolic Model Checking without BDDs, 1999).

The steps of several finite instances are unrolled by iterative deepening, with the smaller
instances ahead. An instance that exceeds its share of the work is dropped, since the smaller ones
may still go further. Integers are unknowns of the solver, so a bug is found whichever values it
needs. An execution is given as few steps, and as small integers, as a fixed amount of work allows,
and is replayed in the evaluator.

A depth counts single steps where Z3 solves the formula. For the SAT solver it counts rounds (see
`unrolling`), which reports call layers.

Needed by `LARGE_AMOUNT` in benchmarks/ablation/mutants.py.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import takewhile
from typing import Final

from msgspec.structs import replace

from accordant.deadline import Deadline, OutOfTime, allowance, time_left
from accordant.finite.domains import has_computed_values
from accordant.model.sorts import IntegerSort
from accordant.model.system import Model
from accordant.modelcheck.circuits import Literal
from accordant.modelcheck.executions import ReplayError, replay, violations
from accordant.modelcheck.sizes import Scope
from accordant.modelcheck.small_instance.round_times import round_clocks
from accordant.modelcheck.small_instance.unrolling import (
    Layer,
    Unrolling,
    moves_of,
    with_free_parameters,
)
from accordant.verdict import Reachable, Trace

_STEPS_AHEAD, _ROUNDS_AHEAD = 3, 1
"""How far an instance is ahead of the next greater one."""

_SIMPLER_WORK: Final = 3.0
"""The work for fewer steps, and again for smaller integers, even after the deadline."""

_LEAST_WORK: Final = 0.5
"""The work for the fewest steps of all executions, after the deadline."""

_COUNTED: Final = {"lists": "elements", "maps": "entries", "ranges": "integers"}


class BeyondLimits(OutOfTime):
    """There is no solution within the limits of the grounding, which the message names."""


class SymbolicSearch:
    """Questions about the executions of up to some `depth`; they share their unrollings.

    `ranks` has the instances, each with a measure of its cost. A claim is named by a property or an
    assertion, or by None for any of them. The instances share the work that a deadline allows; its
    seconds only end the search.
    """

    def __init__(self, model: Model, ranks: Mapping[Scope, int], depth: int) -> None:
        self._model, self._depth = model, depth
        self._in_rounds = not has_computed_values(model)
        self._ranks: dict[Scope, int] = {}
        for scope, rank in ranks.items():
            self._ranks.setdefault(with_free_parameters(model, scope), rank)
        self._unrollings: dict[Scope, Unrolling] = {}
        self._clear: dict[str | None, dict[Scope, int]] = {}  # depths without a violation

    def violation(self, name: str | None, deadline: Deadline) -> Reachable | None:
        """Return a short execution that breaks a claim. Another call continues where this one ends.

        Raises `ReplayError` if the evaluator does not agree with the solver.
        """

        def attempt(scope: Scope, depth: int, limit: Deadline) -> bool:
            unrolling = self._open(scope, limit)
            return unrolling.circuit.solve(
                [unrolling.broken(self._steps(unrolling, depth), name)], limit
            )

        found = _deepen(self._turns(), attempt, self._clear.setdefault(name, {}), deadline, 2)
        return None if found is None else self._shortest(found[0], name, found[1], deadline)

    def enabled(self, names: set[str], deadline: Deadline) -> tuple[set[str], str]:
        """Look for steps of some actions. Return the actions seen, and in words how far it went."""
        missing, reached = set(names), dict[Scope, int]()

        def attempt(scope: Scope, depth: int, limit: Deadline) -> bool:
            unrolling = self._open(scope, limit)
            circuit, layers = unrolling.circuit, self._steps(unrolling, depth)
            while missing:
                wanted = (x for one in layers for n, x in one.fires.items() if n in missing)
                if not circuit.solve([circuit.disjunction(wanted)], limit):
                    break
                missing.difference_update(move.action.name for move in moves_of(layers))
            return False

        turns = (turn for turn in self._turns() if turn[1])
        _deepen(takewhile(lambda _: missing, turns), attempt, reached, deadline, 3)
        return names - missing, self._describe_depths(reached)

    def has_initial_state(self, scope: Scope, deadline: Deadline) -> bool:
        """Return whether the scope has an initial state that satisfies the axioms.

        Raises `OutOfTime`, or `BeyondLimits` if there is none within the limits of the grounding.
        """
        unrolling = self._open(with_free_parameters(self._model, scope), deadline)
        found = unrolling.circuit.solve([], deadline)
        if not found and unrolling.instance.values.bounds:
            raise BeyondLimits(self._values([unrolling]))
        return found

    def describe(self, name: str | None) -> str:
        """Return in words how far the search for a violation has gone; empty if nowhere."""
        return self._describe_depths(self._clear.get(name, {}))

    def _describe_depths(self, depths: Mapping[Scope, int]) -> str:
        unit = "layer" if self._in_rounds else "step"
        parts = [
            f"up to {depth} {unit if depth == 1 else f'{unit}s'} with {scope.describe(self._model)}"
            for scope, depth in depths.items()
            if depth
        ]
        values = self._values(self._unrollings[scope] for scope in depths)
        note = (
            "in a layer each action is taken at most once" if self._in_rounds else f"with {values}"
        )
        return f"executions of {'; '.join(parts)} ({note})" if parts else ""

    def _values(self, unrollings: Iterable[Unrolling]) -> str:
        """Return in words which integers, lists and maps some unrollings cover, if any."""
        limits = {
            what: size for one in unrollings for what, size in one.instance.values.bounds.items()
        }
        texts = (f"{what} of up to {n} {_COUNTED[what]}" for what, n in sorted(limits.items()))
        return ", ".join(("any integers", *texts)) if not self._in_rounds else ""

    def _turns(self) -> Iterator[tuple[Scope, int]]:
        """Yield instances and depths. Beyond six, depths go in twos."""
        ahead = _ROUNDS_AHEAD if self._in_rounds else _STEPS_AHEAD
        last = self._depth + ahead * max(self._ranks.values(), default=0)
        for turn in range(last + 1):
            for scope, rank in self._ranks.items():
                depth = turn - ahead * rank
                if depth == self._depth or (
                    0 <= depth < self._depth and (depth < 6 or depth % 2 == 0)
                ):
                    yield scope, depth

    def _open(self, scope: Scope, deadline: Deadline) -> Unrolling:
        if scope not in self._unrollings:
            self._unrollings[scope] = Unrolling(self._model, scope, deadline)
        self._unrollings[scope].instance.deadline = deadline
        return self._unrollings[scope]

    def _steps(self, unrolling: Unrolling, depth: int) -> list[Layer]:
        if self._in_rounds:
            return unrolling.rounds(depth)
        return [unrolling.layer(number) for number in range(depth)]

    def _shortest(
        self, scope: Scope, name: str | None, depth: int, deadline: Deadline
    ) -> Reachable:
        """Minimise the execution that the solver has just found, and replay it.

        It gets the fewest steps for its rounds first, which is much easier than the fewest of all.
        Those mostly cost a hard proof that there are no fewer, so that part obeys the deadline.
        """
        unrolling, clear = self._unrollings[scope], self._clear[name].get(scope, -1)
        circuit, in_rounds = unrolling.circuit, self._in_rounds
        within: str | None = None
        layers = self._steps(unrolling, depth)
        limit = unrolling.instance.deadline = allowance(_SIMPLER_WORK)
        with suppress(OutOfTime):
            while (fewer := len(moves_of(layers)) - 1) > clear:
                steps = layers if in_rounds else [unrolling.layer(i) for i in range(fewer)]
                too_many = circuit.more_than(fewer, (one.active for one in steps))
                if circuit.solve([unrolling.broken(steps, name), -too_many], limit):
                    layers = steps
                elif in_rounds and fewer > depth:
                    within = f"no execution of up to {depth} layers has fewer steps"
                    in_rounds = False
                    work = min(_SIMPLER_WORK, max(_LEAST_WORK, deadline.work_left))
                    limit = unrolling.instance.deadline = allowance(work)
                else:
                    break
            within = "no execution has fewer steps"
        unrolling.instance.deadline = Deadline(None)  # the formula is grounded already
        return self._finished(unrolling, layers, [unrolling.broken(layers, name)], name, within)

    def _finished(
        self,
        unrolling: Unrolling,
        layers: Sequence[Layer],
        kept: list[Literal],
        name: str | None,
        within: str | None,
    ) -> Reachable:
        """Keep the actions of the last solution, make its values small, and replay it.

        `within` says what is known of its length, if anything.
        """
        within = within or "shorter ones may exist" + " (out of time)" * (time_left() <= 0)
        circuit, model = unrolling.circuit, self._model
        unrolling.instance.deadline = Deadline(None)
        for layer in layers:
            kept.append(
                -layer.active if layer.move is None else layer.fires[layer.move.action.name]
            )
        instance, moves = unrolling.instance, moves_of(layers)
        drawn = [instance.constants.drawn, *(move.drawn for move in moves)]
        with suppress(OutOfTime):
            round_clocks(instance.initial, moves, kept, allowance(_SIMPLER_WORK))
        with suppress(OutOfTime):
            flags = [-flag for some in drawn for flag in some.flags]
            circuit.prefer(kept, flags, allowance(_SIMPLER_WORK))
        with suppress(OutOfTime):
            unknowns = (node for some in drawn for node in some.unknowns)
            circuit.shrink(kept, unknowns, allowance(_SIMPLER_WORK))
        trace = replay(model, instance.solution(instance.initial), [move.step() for move in moves])
        names = [] if trace is None else [n for n in violations(model, trace) if name in (None, n)]
        if trace is None or not names:
            raise ReplayError("an execution that the solver found does not replay")
        bounds = filter(None, (unrolling.instance.scope.describe(model), self._values([unrolling])))
        words = f"with {' and '.join(bounds)}, {within}"
        return self._reachable(min(names), unrolling.instance.scope, trace, words)

    def _reachable(self, name: str, scope: Scope, trace: Trace, words: str) -> Reachable:
        values: dict[str, int] = dict(scope.parameters)
        for declaration in self._model.sorts_of(IntegerSort):
            for symbol in declaration.parameters:
                value = trace.states[0].functions[symbol][()]
                assert isinstance(value, int)
                values[symbol.declared] = value
        return Reachable(name, replace(trace, parameters=tuple(values.items())), words)


def _deepen(
    turns: Iterable[tuple[Scope, int]],
    attempt: Callable[[Scope, int, Deadline], bool],
    reached: dict[Scope, int],
    deadline: Deadline,
    shares: int,
) -> tuple[Scope, int] | None:
    """Return the first turn whose attempt succeeds. `reached` records those that finish without.

    An attempt gets one of so many `shares` of the work that is left.
    """
    dropped: set[Scope] = set()
    for scope, depth in turns:
        if deadline.remaining <= 0:
            break
        if scope in dropped or depth <= reached.get(scope, -1):
            continue
        try:
            if attempt(scope, depth, deadline.after_work(max(1.0, deadline.work_left / shares))):
                return scope, depth
            reached[scope] = depth
        except OutOfTime:
            dropped.add(scope)
    return None
