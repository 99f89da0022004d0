"""The search for a scenario's execution in its derived model, by the native engine.

Breadth-first search finds a shortest execution. If there are too many states, beam search takes
turns with it, whose execution may be longer. The evaluator replays either.

Needed by `FOURTEEN_LAMPS` in tests/modelcheck/test_scenario_visit.py.
"""

import sys
from contextlib import closing
from dataclasses import dataclass, replace

from accordant.deadline import Deadline
from accordant.finite.domains import Structure, with_own_integers
from accordant.modelcheck.explore import NativeVisit, Node
from accordant.modelcheck.scenarios.model import END, ScenarioModel
from accordant.modelcheck.scenarios.usage import used_sets, with_usage
from accordant.modelcheck.sizes import SpareValues
from accordant.native import Limits, Stop
from accordant.turns import Share, Turns, interleave
from accordant.verdict import Trace

_WIDTHS = (1 << 15, 1 << 17, 1 << 19, 1 << 21)
"""How many states of a level are expanded in each pass of the beam search."""

_ALONE, _BEAM = 3.0, 3.0
"""The work of breadth-first search before beam search begins, and the latter's relative share."""

_TURN = 0.25
"""The work of a turn, after which an interrupt is noticed."""

_SHORTER = 5.0
"""The work of looking for a shorter execution than the beam search has found."""

_MEMORY, _KEPT = 2 << 30, 1 << 20
"""The limit on bytes, and on the states of a search that keeps them; see `used_sets`."""


@dataclass(slots=True)
class Sought:
    """The result of a search: a matching execution, if it `found` one.

    `furthest`: a state that got past the most lines. `depth`: all executions of so many steps were
    searched. `whole`: all states were. `enough_values`: each execution also leaves enough spare
    values. `doubtful`: the search has ended, but a step left the instance's ranges, or the formula
    holds in states where that may be due to what the instance lacks.
    """

    furthest: Structure
    found: Trace | None = None
    whole: bool = False
    depth: int = 0
    enough_values: bool = False
    doubtful: bool = False

    @property
    def shortest(self) -> bool:
        """Whether no execution has fewer steps than the one found."""
        return self.found is None or len(self.found.steps) <= self.depth + 1


def seek(
    derived: ScenarioModel, first: Node, deadline: Deadline, spare: SpareValues | None = None
) -> Sought:
    """Search for a matching execution from `first` on. Raises `NoCompiler`."""
    return _NativeScenarioSearch(derived, first, spare, deadline).run()


class _NativeScenarioSearch:
    def __init__(
        self, derived: ScenarioModel, first: Node, spare: SpareValues | None, deadline: Deadline
    ) -> None:
        self._derived, self._spare, self._deadline = derived, spare, deadline
        model, kept = derived.remainder(first.state)
        self._model, self._used = with_usage(model, kept, spare.sorts if spare else ())
        self._kept = kept.union(self._used.values())
        state = with_own_integers(first.state)
        used = {
            symbol: frozenset((value,) for s, value in first.used if s == sort)
            for sort, symbol in self._used.items()
        }
        self._start = Structure(state.carriers, {**state.relations, **used}, state.functions)
        self._sought = Sought(first.state)

    def run(self) -> Sought:
        """Search until there is an execution, all states are seen, or the deadline has passed."""
        sought, deadline = self._sought, self._deadline
        with closing(self._visit(0)) as whole:
            stop = Stop.TIME

            def exhaustive() -> Turns[Stop]:
                nonlocal stop
                while stop is Stop.TIME:
                    yield (stop := self._turn(whole))

            shares = Share(exhaustive()), Share(self._beam(), _BEAM, _ALONE)
            with closing(interleave(shares)) as turns:
                for last in turns:
                    if last is Stop.BROKEN or stop is Stop.DONE or deadline.remaining <= 0:
                        break
            until = deadline.after_work(_SHORTER)
            while stop is Stop.TIME and until.remaining > 0 and not sought.shortest:
                stop = self._turn(whole)
        return sought

    def _beam(self) -> Turns[Stop]:
        for width in _WIDTHS:
            with closing(self._visit(width)) as narrow:
                stop = Stop.TIME
                while stop is Stop.TIME:
                    yield (stop := self._turn(narrow))

    def _visit(self, width: int) -> NativeVisit:
        limits = Limits(memory=_MEMORY, width=width)
        if self._used and not width:
            limits = replace(limits, states=_KEPT, kept=True)
        visit = NativeVisit(
            self._model,
            self._start,
            limits=limits,
            kept=self._kept,
            priority=self._derived.priority,
            counted=False,
        )
        visit.doubts, visit.deadline = sys.maxsize, self._deadline
        return visit

    def _turn(self, visit: NativeVisit) -> Stop:
        """Continue a search. It is `BROKEN` only if it has an execution."""
        sought = self._sought
        stop, broken = visit.run(_TURN)
        progress, found = visit.progress, dict(broken)
        if END not in visit.unsure and not (progress.narrowed or progress.limited):
            sought.depth = max(sought.depth, progress.depth)
        if stop is Stop.BROKEN:
            states = (sought.furthest, *(trace.states[-1] for trace in found.values()))
            sought.furthest = max(states, key=self._derived.reached)
            if END in found and self._derived.matches(found[END].states[-1]):
                sought.found = found[END]
                return stop
            if any(hit.claim == END for hit in visit.engine.hits):
                visit.unsure[END] = 1  # there may have been more of them than are reported
            visit.ignore(found.keys() - {END})
            return Stop.TIME
        if stop is Stop.DONE and (END in visit.unsure or progress.limited):
            sought.doubtful = True
        elif stop is Stop.DONE and not progress.dropped:
            sought.whole = True
            if self._spare is not None and visit.engine.limits.kept:
                sought.enough_values = all(
                    self._deadline.remaining > 0 and self._spare.suffice(used, self._start)
                    for used in used_sets(visit.engine, self._used)
                )
        return stop
