"""The search for a scenario's execution in its derived model, by the native engine.

Breadth-first search finds a shortest execution. If there are too many states, beam search takes
turns with it, whose execution may be longer. The evaluator replays either, line by line.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable
from contextlib import closing
from dataclasses import dataclass, replace

from msgspec import structs

from accordant.deadline import Deadline
from accordant.finite.integers import with_own_integers
from accordant.model.system import GivenStep, OpenSteps
from accordant.model.term import Sort, Term
from accordant.modelcheck.explicit.breadth_first import NativeVisit
from accordant.modelcheck.headroom import Room
from accordant.modelcheck.replay import ReplayError
from accordant.modelcheck.scenarios.model import END, scenario_model
from accordant.modelcheck.scenarios.stages import Stage, Stages
from accordant.modelcheck.scenarios.usage import used_sets
from accordant.native.engine import Limits, Stop
from accordant.turns import Share, Turns, interleave
from accordant.verdict import Trace

_WIDTHS = (1 << 15, 1 << 17, 1 << 19, 1 << 21)
"""How many states of a level go on in narrow visits, one after the other."""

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
    """What a search has found out: the `last` stage of an execution of so many `steps`, if any.

    `whole`: whether it has looked at all states. `depth`: all executions of so many steps were
    looked at. `furthest`: a stage with the last line that was reached, as soon as an open stretch
    can have come to its end. `roomy`: whether it has looked at all, and each execution leaves room
    for further ordered values. `doubtful`: whether it has looked at all, and the formula holds in
    states where that may be due to what the instance lacks, or a step left the instance's ranges.
    """

    furthest: Stage
    last: Stage | None = None
    steps: int = 0
    whole: bool = False
    depth: int = 0
    roomy: bool = False
    doubtful: bool = False

    @property
    def shortest(self) -> bool:
        """Whether no execution has fewer steps than the one found."""
        return self.steps <= self.depth + 1


def seek(
    stages: Stages,
    first: Stage,
    formula: Term,
    is_expected: Callable[[Stage], bool],
    deadline: Deadline,
    room: Room | None = None,
) -> Sought:
    """Look for an execution from `first` on, at whose end the evaluator agrees to the formula.

    `room`: what is asked whether executions leave some, if anything. Raises `NoCompiler`.
    """
    first = replace(first, state=with_own_integers(first.state))
    return _Search(stages, first, formula, is_expected, room, deadline).run()


class _Search:
    def __init__(
        self,
        stages: Stages,
        first: Stage,
        formula: Term,
        is_expected: Callable[[Stage], bool],
        room: Room | None,
        deadline: Deadline,
    ) -> None:
        self._stages = stages
        self._first = first
        self._is_expected = is_expected
        self._room = room
        self._deadline = deadline
        sorts = frozenset[Sort]() if room is None else room.sorts
        self._made = scenario_model(stages, first, formula, sorts)
        self._sought = Sought(self._past_open(first))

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
        made, limits = self._made, Limits(memory=_MEMORY, width=width)
        visit = NativeVisit(
            made.model,
            made.start,
            limits=replace(limits, states=_KEPT, kept=True) if made.used and not width else limits,
            kept=made.kept,
            rivals=made.rivals,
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
            self._reached(found)
            if END in found and self._is_expected(last := self._taken(found[END])):
                sought.last, sought.steps = last, len(found[END].steps)
                return stop
            if any(hit.claim == END for hit in visit.engine.hits):
                visit.unsure[END] = 1  # there may have been more of them than are told
            visit.ignore(found.keys() - {END})
            return Stop.TIME
        if stop is Stop.DONE and (END in visit.unsure or progress.limited):
            sought.doubtful = True
        elif stop is Stop.DONE and not progress.dropped:
            sought.whole = True
            if self._room is not None and visit.engine.limits.kept:
                sought.roomy = all(
                    self._deadline.remaining > 0 and self._room.left(used, self._first.state)
                    for used in used_sets(visit.engine, self._made.used)
                )
        return stop

    def _reached(self, found: dict[str, Trace]) -> None:
        """Note how far executions have come."""
        lines = {self._made.claims[claim]: trace for claim, trace in found.items() if claim != END}
        if lines and max(lines) > self._sought.furthest.line:
            self._sought.furthest = self._taken(lines[max(lines)])

    def _taken(self, trace: Trace) -> Stage:
        """Take the steps of an execution as the scenario has them. Raises `ReplayError`."""
        stage = self._first
        for step, state in zip(trace.steps, trace.states[1:], strict=True):
            origin = self._made.origins[step.action.name]
            given = origin != step.action.name
            line = self._made.line(state) - given
            while stage.line < line:
                stage = stage.on_next_line()
            match self._stages.lines[line]:
                case GivenStep() as item:
                    found: Iterable[Stage] = self._stages.given(
                        stage, structs.replace(item, actions=(origin,))
                    )
                case OpenSteps() as item:
                    found = self._stages.any(stage, item.nodes, (self._stages.actions[origin],))
            after = next((after for after in found if self._made.is_at(state, after)), None)
            if after is None:
                raise ReplayError("an execution does not fit its scenario in the evaluator")
            stage = after
        return self._past_open(stage)

    def _past_open(self, stage: Stage) -> Stage:
        """Return the stage at which the open stretch that a stage is in has come to its end."""
        lines = self._stages.lines
        while stage.line < len(lines) and isinstance(lines[stage.line], OpenSteps):
            stage = stage.on_next_line()
        return stage
