"""Making calls and looking at the place, with a record of both for the judge."""

import time
from collections import Counter, defaultdict, deque
from collections.abc import Mapping
from dataclasses import replace
from itertools import count
from statistics import median
from typing import Final

from accordant_runtime.contract import Message, Role
from accordant_runtime.history.operation import Operation
from accordant_runtime.services.connection import Unknown
from accordant_runtime.services.state_rows import Rows

from accordant.deadline import Deadline, limited
from accordant.testing.adapters.arguments import Call, Makers, Names, Supply
from accordant.testing.adapters.callers import Callers, Seen, TooSlow
from accordant.testing.adapters.footprints import ABSENT
from accordant.testing.adapters.history import Unexplained
from accordant.testing.adapters.judges import (
    Basis,
    Finding,
    NotSeparate,
    SeparateJudge,
    SharedJudge,
)
from accordant.testing.adapters.plan import Plan
from accordant.testing.adapters.snapshots import Comparison, Snapshot
from accordant.testing.adapters.trials import Look, Made, Trial

_REOPEN: Final = 3
"""After so many failures from a cut on, a caller gets a new adapter."""

_RESTART: Final = 4
"""After so many, it gets a new process, since a module may keep a connection too."""

_LEAST_PATIENCE: Final = 0.015
"""Seconds of silence after which even a fast call is taken to be blocked."""


class Stop(Exception):
    """The check has a `finding`, or cannot continue for the reason in that."""

    def __init__(self, finding: Finding) -> None:
        self.finding = finding


def give_up(trial: Trial, reason: str) -> Stop:
    """Return what ends the check with the verdict `unknown`."""
    return Stop(Finding(trial, Unexplained((), (), reason)))


class Session:
    """The `callers`, by name, and all their `trials`.

    `failures` counts the reasons for the unknown outcomes that the relay has not caused. `guess` is
    probably the place's state. `variables` are those that can be read, and `outputs` is None unless
    those can.
    """

    def __init__(
        self,
        plan: Plan,
        callers: Mapping[str, Callers],
        makers: Makers,
        call_timeout: float,
        deadline: Deadline,
    ) -> None:
        self.plan = plan
        self.declaration = plan.rehearsal.declaration
        self.callers = callers
        self.call_timeout = call_timeout
        self.trials: list[Trial] = []
        self.failures: Counter[str] = Counter()
        self.guess: Role = self.declaration.code()
        self.recent: deque[Call] = deque(maxlen=8)
        self.variables: tuple[str, ...] = ()
        self.outputs: Counter[Message] | None = None
        self.clock = count(1)
        self._deadline = deadline
        self._supply = Supply(makers)
        self._rows: Rows = {}
        self._entries: list[Made | Look] = []
        self._judged = 0
        self._judge: SeparateJudge | SharedJudge | None = None
        self._durations: dict[str, deque[float]] = defaultdict(lambda: deque(maxlen=9))
        self._failures_in_a_row: dict[str, int] = {}
        # Most calls are those of the first caller, so another one sees what that has not committed.
        self._observer = list(callers)[1]
        self._is_in_step = False

    @property
    def is_separate(self) -> bool:
        """Whether no trial has touched the rows of another."""
        return isinstance(self._judge, SeparateJudge)

    async def open(self, steps: int) -> None:
        """Open the callers, and read the start. Raises `ServiceError` and `Unknown`."""
        for name, callers in self.callers.items():
            await callers.open(name)
        seen = await self._seen()
        self.variables = seen.variables
        self.outputs = seen.outputs
        self._rows = dict(seen.rows)
        comparison = Comparison(self.declaration, seen.variables, self.plan.rehearsal.initial)
        self._supply.exclude(Snapshot(comparison, seen.rows, list(seen.rows)).new_values())
        self._basis = Basis(comparison, seen.rows, seen.outputs is not None, steps)
        if self.plan.is_separate:
            self._judge = SeparateJudge(self._basis, self._supply)
        else:
            self._judge = SharedJudge(self._basis)

    def begin(self, name: str) -> Trial:
        """Begin a trial of a schedule."""
        assert self._judge is not None
        self.guess = self._judge.state() or self.guess
        self.trials.append(Trial(name, Names(self.declaration, self._supply)))
        return self.trials[-1]

    def allows(self, *calls: Call) -> bool:
        """Whether the declaration probably allows these calls now, one after the other."""
        return self.plan.rehearsal.steps(self.guess, calls) is not None

    async def call(
        self,
        trial: Trial,
        caller: str,
        call: Call,
        *,
        is_alone: bool = False,
        timeout: float | None = None,
    ) -> bool:
        """Make a call, and return whether it was answered.

        If it `is_alone`, no other is open and the relay leaves it undisturbed.
        """
        if is_alone:
            await self._recover(caller)
        operation = call.operation
        began = time.monotonic()
        made = Operation(caller, operation, call.arguments, next(self.clock))
        timeout = timeout or self.call_timeout
        try:
            result = await self.callers[caller].call(caller, operation, call.arguments, timeout)
        except Unknown as error:
            if isinstance(error, TooSlow):
                trial.abandoned.add(made.invoked)
            if self.is_recovering(caller):
                trial.cut.add(made.invoked)
                self._failed(caller, error)
            else:
                self.failures[str(error)] += 1
        else:
            made = replace(made, responded=next(self.clock), result=result)
            if is_alone:
                self._durations[operation].append(time.monotonic() - began)
                self.expect_answers(caller)
            self._answered(trial, call, result)
        trial.calls.append(made)
        self._entries.append(Made(trial, made))
        return not made.pending

    def expect_failure(self, caller: str) -> None:
        """Say that the relay may cut a caller off, whose next calls may then fail too."""
        self._failures_in_a_row[caller] = 0

    def expect_answers(self, caller: str) -> None:
        """Say that a caller's failures are its own again."""
        self._failures_in_a_row.pop(caller, None)

    def is_recovering(self, caller: str) -> bool:
        """Whether a caller has had no answer since a cut, and may still get one."""
        return caller in self._failures_in_a_row

    def _failed(self, caller: str, error: Unknown) -> None:
        """A timeout shows a lock that the cut call has left behind, which only time can release."""
        self._failures_in_a_row[caller] += 1
        failures = self._failures_in_a_row[caller]
        if failures > _RESTART or (failures > 1 and isinstance(error, TooSlow)):
            self.expect_answers(caller)

    async def _recover(self, caller: str) -> None:
        """An adapter that never connects again is right too, since it only has unknown outcomes."""
        failures = self._failures_in_a_row.get(caller)
        if failures == _REOPEN:
            await self.callers[caller].open(caller)
        elif failures == _RESTART:
            await self.callers[caller].restart()

    def _answered(self, trial: Trial, call: Call, result: object) -> None:
        rehearsal = self.plan.rehearsal
        trial.names.learn(call, result)
        self.recent.append(answered := call._replace(result=result))
        if self.declaration.operations[call.operation].changes:
            step = rehearsal.step(self.guess, call, rehearsal.result_values(answered))
            self.guess = self.guess if step is None else step.after

    def patience(self, operation: str) -> float:
        """Return the seconds after which a call would have been answered, unless it is blocked."""
        return max(_LEAST_PATIENCE, 3 * median(self._durations[operation] or [0.0]))

    async def look(self) -> None:
        """Read the state and the outputs, if the place shows any. No call may be open."""
        if not self.variables and self.outputs is None:
            return
        invoked = next(self.clock)
        try:
            seen = await self._seen()
        except Unknown as error:
            self.failures[str(error)] += 1
            raise give_up(self.trials[-1], "unread") from None
        if seen.variables != self.variables or (seen.outputs is None) != (self.outputs is None):
            raise give_up(self.trials[-1], "unread")
        gone = self._rows.keys() - seen.rows.keys() if seen.is_whole else seen.gone
        changes = {row: new for row, new in seen.rows.items() if self._rows.get(row, ABSENT) != new}
        self._rows.update(changes)
        for row in gone:
            changes[row] = ABSENT
            del self._rows[row]
        outputs = seen.outputs or Counter()
        if self.outputs is not None:
            outputs = outputs - self.outputs if seen.is_whole else outputs
            self.outputs += outputs
        times = invoked, next(self.clock)
        look = Look(self.trials[-1], self._observer, *times, changes, outputs, seen.is_instant)
        self._entries.append(look)

    async def _seen(self) -> Seen:
        callers = self.callers[self._observer]
        attempts = _RESTART + 1
        while True:
            await self._recover(self._observer)
            is_whole = not self._is_in_step
            self._is_in_step = False
            try:
                seen = await callers.look(self._observer, is_whole, self.call_timeout)
            except Unknown as error:
                attempts -= 1
                if self.is_recovering(self._observer):
                    self._failed(self._observer, error)
                if not attempts:
                    raise
            else:
                self._is_in_step = True
                self.expect_answers(self._observer)
                return seen

    def judge(self) -> None:
        """Judge what has happened since the last time. No call may be open. Raises `Stop`."""
        if finding := limited(max(self._deadline.remaining, 0), self._finding):
            raise Stop(finding)

    def _finding(self) -> Finding | None:
        assert self._judge is not None
        entries = self._entries[self._judged :]
        self._judged = len(self._entries)
        try:
            return self._judge.take(entries)
        except NotSeparate:
            self._judge = SharedJudge(self._basis)
            return self._judge.take(self._entries)

    def unseen(self) -> list[str]:
        """Return the operations whose effect has shown in no result, state or output."""
        judge = self._judge
        assert judge is not None
        changing = [name for name, one in self.declaration.operations.items() if one.changes]
        return limited(
            max(self._deadline.remaining, 0),
            lambda: [name for name in changing if not judge.shows_effect(name)],
        )
