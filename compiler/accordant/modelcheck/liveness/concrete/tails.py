"""Fair rounds that skip idle time, and take a run to the states that may repeat for ever.

A timer is *idle* if its last round has changed nothing. Time passes until the next deadline of a
timer that is not idle, so heartbeats stay punctual while polls are skipped. If all are idle, time
jumps past every stored deadline. Timers are late here, so this only proposes candidates.
"""

from collections.abc import Hashable, Iterator, Sequence
from typing import NamedTuple, cast

from accordant.finite.domains import OTHER, Row
from accordant.model.term import BOOL, INT
from accordant.modelcheck.liveness.concrete.events import Event
from accordant.modelcheck.liveness.concrete.runs import Environment, Run, Wait


class Instant(NamedTuple):
    """What has happened at one reading: whether time has `jumped` there, and what has changed.

    A state `is_new` if none before it had the same values, apart from numbers and fresh ones.
    """

    jumped: bool
    has_changed: bool
    is_new: bool


class Tail:
    """Continues a run. `longest` is the longest duration that the spec mentions.

    After `patience` instants without a new state, time jumps although some timer is not idle.
    """

    def __init__(self, run: Run, environment: Environment, longest: int, patience: int) -> None:
        events = run.events
        self._run = run
        self._environment = environment
        self._longest = longest
        self._patience = patience
        self._data = [s for s in events.kept if s not in events.transient and s.kind != "deadline"]
        self._idle: set[tuple[Event, Row]] = set()

    def instants(self, most: int) -> Iterator[Instant]:
        """Settle the run, and go on for up to so many instants. Raises `Unsuited`.

        It ends earlier when nothing changes even after a jump. No timer is overdue at a yield.
        """
        run = self._run
        run.settle(self._environment, run.armed())
        self.fire_due()
        last = self.shape()
        seen = {last}
        yield Instant(jumped=False, has_changed=True, is_new=True)
        calm = 0
        for _ in range(most):
            armed = run.armed(self._environment.excused)
            busy = [one.deadline for one in armed if (one.timer.event, one.row) not in self._idle]
            jumps = not busy or calm >= self._patience
            reading = self._far([one.deadline for one in armed]) if jumps else min(busy)
            if reading > run.now:
                run.play(Wait(reading - run.now))
            has_changed = self.fire_due()
            shape = self.shape() if has_changed else last
            if shape != last:
                self._idle.clear()
            is_new = shape not in seen
            calm = 0 if is_new or jumps else calm + 1
            seen.add(shape)
            last = shape
            yield Instant(jumps, has_changed, is_new)
            if jumps and not has_changed:
                return

    def fire_due(self) -> bool:
        """Take the rounds of the timers that are due, and of the fair requests.

        Return whether a variable has changed.
        """
        run = self._run
        excused = self._environment.excused
        first = self._values()
        for one in run.armed(excused):
            if one.deadline <= run.now and one in run.armed(excused):
                before = self._values()
                run.round(one.timer.event, one.row, self._environment)
                if self._values() == before:
                    self._idle.add((one.timer.event, one.row))
                else:
                    self._idle.discard((one.timer.event, one.row))
        for event, row in run.events.offers(run.state):
            if event.first.role not in excused:
                run.round(event, row, self._environment)
        return self._values() != first

    def shape(self) -> Hashable:
        """Return the state without its numbers and fresh values."""
        events = self._run.events
        hidden = {*events.numeric, *events.used}
        return tuple(
            frozenset(
                tuple(x for s, x in zip(sorts, row, strict=True) if s not in hidden) for row in rows
            )
            for sorts, rows in self._tables()
        )

    def _tables(self) -> Iterator[tuple[Sequence[object], list[Row]]]:
        state = self._run.state
        for symbol in self._data:
            if symbol.result == BOOL:
                yield symbol.arguments, list(state.relations[symbol])
            else:
                rows = [(*key, value) for key, value in state.functions[symbol].items()]
                yield (*symbol.arguments, symbol.result), rows

    def _values(self) -> list[object]:
        state = self._run.state
        return [state.relations[s] if s.result == BOOL else state.functions[s] for s in self._data]

    def _far(self, deadlines: Sequence[int]) -> int:
        """Return a reading after all deadlines, whether rows store their ends or starts."""
        stored = [
            cast(int, value)
            for sorts, rows in self._tables()
            for row in rows
            for sort, value in zip(sorts, row, strict=True)
            if sort == INT and value != OTHER
        ]
        return max(
            self._run.now + self._longest + 1, *(value + 1 for value in stored), *deadlines, 0
        )
