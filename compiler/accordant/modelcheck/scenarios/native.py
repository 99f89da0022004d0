"""The execution of a scenario, looked for by the native engine.

All states are visited, level by level, so what is found is a shortest execution. Where these are
too many, a second visit takes turns with the first. Its levels are kept narrow (see `Sweep`), so it
comes to where the first never would; what it finds may be longer than it has to be. Nothing is
believed before the evaluator has taken the same steps, line by line.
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
from accordant.verdict import Trace

_WIDTHS = (1 << 15, 1 << 17, 1 << 19, 1 << 21)
"""How many states of a level go on in narrow visits, one after the other."""

_TURN = 3.0
"""Seconds for which all states are visited in turn; a narrow visit has three times as long."""

_SLICE = 0.25
"""Seconds after which an interrupt is noticed."""

_SHORTER = 5.0
"""Seconds for which a shorter execution is looked for after one was found."""

_LIMITS = Limits(memory=2 << 30)

_KEPT = replace(_LIMITS, states=1 << 20, kept=True)
"""The limits of a visit whose states are looked at again, see `used_sets`."""

_OVER = (Stop.BROKEN, Stop.DONE)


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
    return _Search(stages, first, formula, is_expected, room).run(deadline)


class _Search:
    def __init__(
        self,
        stages: Stages,
        first: Stage,
        formula: Term,
        is_expected: Callable[[Stage], bool],
        room: Room | None,
    ) -> None:
        self._stages = stages
        self._first = first
        self._is_expected = is_expected
        self._room = room
        self._deadline = Deadline(None)
        sorts = frozenset[Sort]() if room is None else room.sorts
        self._made = scenario_model(stages, first, formula, sorts)
        self._sought = Sought(self._past_open(first))

    def run(self, deadline: Deadline) -> Sought:
        """Visit all states, and after a turn also those of narrow levels."""
        self._deadline = deadline
        with closing(self._visit(0)) as whole:
            stop = self._go_on(whole, deadline.within(_TURN))
            for width in _WIDTHS:
                if stop in _OVER or deadline.remaining <= 0:
                    return self._sought
                with closing(self._visit(width)) as narrow:
                    other = Stop.TIME
                    while other is Stop.TIME and stop not in _OVER and deadline.remaining > 0:
                        other = self._go_on(narrow, deadline.within(3 * _TURN))
                        if other is Stop.BROKEN:
                            if stop is Stop.TIME and not self._sought.shortest:
                                self._go_on(whole, deadline.within(_SHORTER))
                            return self._sought
                        if stop is Stop.TIME:
                            stop = self._go_on(whole, deadline.within(_TURN))
            if stop is Stop.TIME:
                self._go_on(whole, deadline)
        return self._sought

    def _visit(self, width: int) -> NativeVisit:
        made = self._made
        visit = NativeVisit(
            made.model,
            made.start,
            limits=_KEPT if made.used and not width else replace(_LIMITS, width=width),
            kept=made.kept,
            rivals=made.rivals,
            counted=False,
        )
        visit.doubts, visit.deadline = sys.maxsize, self._deadline
        return visit

    def _go_on(self, visit: NativeVisit, deadline: Deadline) -> Stop:
        """Go on with a visit until it ends, or there is an execution (`BROKEN`)."""
        sought = self._sought
        while True:
            stop, broken = visit.run(max(0.0, min(_SLICE, deadline.remaining)))
            progress, found = visit.progress, dict(broken)
            if END not in visit.unsure and not (progress.narrowed or progress.limited):
                sought.depth = max(sought.depth, progress.depth)
            if stop is Stop.BROKEN:
                self._reached(found)
                if END in found:
                    last = self._taken(found[END])
                    if self._is_expected(last):
                        sought.last, sought.steps = last, len(found[END].steps)
                        return stop
                if any(hit.claim == END for hit in visit.engine.hits):
                    visit.unsure[END] = 1  # there may have been more of them than are told
                visit.ignore(found.keys() - {END})
            if stop is Stop.DONE and (END in visit.unsure or progress.limited):
                sought.doubtful = True
            elif stop is Stop.DONE and not progress.dropped:
                sought.whole = True
                if self._room is not None and visit.engine.limits.kept:
                    sets = used_sets(visit.engine, self._made.used)
                    state = self._first.state
                    sought.roomy = all(
                        deadline.remaining > 0 and self._room.left(used, state) for used in sets
                    )
            if stop not in (Stop.BROKEN, Stop.TIME) or deadline.remaining <= 0:
                return Stop.TIME if stop is Stop.BROKEN else stop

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
