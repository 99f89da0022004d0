"""The schedules of each case: what the callers and the relay do, and in which order.

A schedule's name has its kind, the number of its case, and the point at which the relay acts, as in
`race3-hold-reply2`. The points of a call are found by trying one after the other, since their
number depends on the adapter and on the connections that it has open.
"""

import asyncio
import re
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator, Sequence
from concurrent.futures import Future
from functools import partial
from itertools import cycle, product
from random import Random
from typing import Any, Final, NamedTuple

from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.identity import stored_variables

from accordant.testing.adapters.arguments import Call
from accordant.testing.adapters.plan import Case
from accordant.testing.adapters.relay import Action, Part, Point, Relay, Trap
from accordant.testing.adapters.repairs import clearing, repaired
from accordant.testing.adapters.session import Session, give_up
from accordant.testing.adapters.trials import Event, Trial

MOST_POINTS: Final = 40
"""How many requests of one call are disturbed. A call that polls has no end of them."""

_OPENINGS: Final = 3
"""How often the first caller calls each operation alone, before the rounds."""

_CHANCE: Final = 4
"""Where the relay can do more, only one in so many rounds has schedules that depend on chance."""

ROUNDS_PER_TURN: Final = 5
"""So many rounds pay for one race at a limit or with a detour."""

_WAITS: Final = 10
"""For how many times its patience a call may go on while another is held."""

_CLOSING: Final = 2.0
"""Seconds in which a server should close a connection that was cut."""

_REPEATS: Final = 20
"""How often a schedule that was asked for is run, since it may depend on chance."""

_NAME: Final = re.compile(
    r"(opening|walk|single|burst|crowd|race|turn|inner|fault|late|stall)([1-9]\d{0,5})"
    r"(?:-(hold|lose|delay)-(request|reply)([1-9]\d{0,5}))?"
)


class _Started(NamedTuple):
    """A call that is under way, with the trap that waits for it."""

    trial: Trial
    caller: str
    task: asyncio.Task[bool]
    trap: Trap


class Schedules:
    """Runs schedules in a session. Each method raises `Stop` when the check is over.

    `done` counts the traps that have sprung, by their actions. `unreached` are the cases whose
    state could not be reached. An endless call has more than `MOST_POINTS` replies. `patient` says
    that some call has waited for its reply throughout a stall.
    """

    def __init__(self, session: Session, relay: Relay, stall: float) -> None:
        self.done: Counter[Action] = Counter()
        self.unreached: set[Case] = set()
        self.has_endless_call = False
        self.patient = False
        self._session = session
        self._plan = session.plan
        self._relay = relay
        self._stall = stall
        self._callers = list(session.callers)
        self._first = self._callers[0]
        self._second = self._callers[1]
        self._last_replies: dict[int, int] = {}
        self._retried: set[str] = set()
        self._rest_of_handshake = 0

    async def open(self) -> None:
        """Let one caller call each operation."""
        for index in range(_OPENINGS):
            await self._opening(index)
        await self._look()

    async def round(self, index: int) -> None:
        """Run all schedules of the cases with some index."""
        plan = self._plan
        is_early = self._is_early(index)
        if index < len(plan.singles):
            await self._single(index)
        held = 0
        if index < len(plan.races) and self._relay.used:
            # To the server, holding a reply is the same as holding the next request.
            held = await self._each(self._race, index, Action.HOLD, Part.REPLY)
            if is_early:  # a process's own state may change before the first request
                first = Point(Action.HOLD, Part.REQUEST, 1)
                await self._race(index, first)
                await self._inner(index, first)
                await self._each(self._inner, index, Action.HOLD, Part.REPLY)
        if index < len(plan.faults) and self._relay.used:
            await self._faults(index)
        # Only chance can put a call in the middle of another one's single request.
        if held <= 1:
            await self._burst(index)
        if held <= 1 or is_early or index % _CHANCE == 0:
            await self._crowd(index)
            await self._walk(index)
        await self._look()
        calls = sum(len(trial.calls) - len(trial.cut) for trial in self._session.trials)
        if 2 * self._session.failures.total() > calls:
            raise give_up(self._session.trials[-1], "unanswered")

    async def turn(self, index: int) -> None:
        """Hold a call at a limit, or during a detour, at each of its replies."""
        if self._relay.used:
            await self._each(self._turn, index, Action.HOLD, Part.REPLY, is_brief=True)
            await self._look()

    async def overtake(self, index: int) -> None:
        """Delay each request in a race whose first operation was answered in spite of a cut.

        Repeating a write looks harmless until another write comes between the two attempts.
        """
        race = self._plan.races[index]
        first, second = race.calls
        if race.effects[0] and first.operation in self._retried and self._changes(second):
            await self._each(self._late, index, Action.DELAY, Part.REQUEST)
            await self._look()

    async def stalls(self) -> None:
        """Withhold the last reply of each operation, all at once, until the adapter gives up."""
        points: dict[str, tuple[int, Point]] = {}
        for index, last in self._last_replies.items():
            operation = self._plan.faults[index].calls[0].operation
            points.setdefault(operation, (index, Point(Action.HOLD, Part.REPLY, last)))
        if points:
            await self._stalls(list(points.values()))

    async def repeat(self, name: str) -> None:
        """Run only the schedule with some name. Raises `ServiceError` if there is none."""
        run = self._named(name)
        for _ in range(1 if name.startswith("stall") else _REPEATS):
            await run()
            await self._look()
        if "-" in name and not self.done:
            raise give_up(self._session.trials[-1], "schedule")

    def _named(self, name: str) -> Callable[[], Awaitable[object]]:
        plain = {
            "opening": self._opening,
            "walk": self._walk,
            "single": self._single,
            "burst": self._burst,
            "crowd": self._crowd,
        }
        disturbed: dict[str, Callable[[int, Point], Awaitable[object]]] = {
            "race": self._race,
            "turn": self._turn,
            "inner": self._inner,
            "fault": self._fault,
            "late": self._late,
            "stall": lambda index, point: self._stalls([(index, point)]),
        }
        plan = self._plan
        cases = {
            "single": plan.singles,
            "race": plan.races,
            "inner": plan.races,
            "turn": plan.turns,
        }
        cases |= {"fault": plan.faults, "late": plan.races, "stall": plan.faults}
        if found := _NAME.fullmatch(name):
            kind = found[1]
            index = int(found[2]) - 1
            exists = kind not in cases or index < len(cases[kind])
            if exists and found[3] is None and kind in plain:
                return partial(plain[kind], index)
            if exists and found[3] is not None and kind in disturbed:
                point = Point(Action(found[3]), Part(found[4]), int(found[5]))
                is_cut = point.action is not Action.HOLD
                if is_cut == (kind in ("fault", "late")) and point[:2] != (
                    Action.DELAY,
                    Part.REPLY,
                ):
                    return partial(disturbed[kind], index, point)
        raise ServiceError("--schedule: there is no such schedule; copy a report's whole command")

    # --- without the relay -----------------------------------------------------------------------

    async def _opening(self, index: int) -> None:
        trial = self._session.begin(f"opening{index + 1}")
        await self._calls(trial, [self._first], self._plan.opening(index))
        await self._end()

    async def _walk(self, index: int) -> None:
        trial = self._session.begin(f"walk{index + 1}")
        calls = self._plan.walk(index)
        await self._calls(trial, Random(index).choices(self._callers, k=len(calls)), calls)
        await self._end()

    async def _single(self, index: int) -> None:
        """Others read before and after a call, and repeat it. That shows what a process keeps."""
        trial, case = await self._prepared(f"single{index + 1}", self._plan.singles[index])
        if case is not None:
            reads = self._reads(case)
            both = [self._second, self._first]
            await self._calls(trial, both, [one for one in reads for _ in both])
            await self._calls(trial, [self._first], case.calls)
            await self._calls(trial, both, [one for one in reads for _ in both])
            await self._calls(trial, both, [*case.calls, *case.calls])
            await self._probe(trial, case)
        await self._end()

    async def _burst(self, index: int) -> None:
        await self._at_once(f"burst{index + 1}", index, self._callers[:2])

    async def _crowd(self, index: int) -> None:
        """In turn, all callers race, and one caller makes as many calls, as a node's tasks do."""
        is_inner = index % 5 == 4
        callers = [self._first for _ in self._callers] if is_inner else self._callers
        await self._at_once(f"crowd{index + 1}", index, callers)

    async def _at_once(self, name: str, index: int, callers: Sequence[str]) -> None:
        session = self._session
        races = self._plan.races
        if not races:
            return
        trial, case = await self._prepared(name, races[index % len(races)], is_needed=False)
        assert case is not None
        pairs = list(zip(callers, cycle(map(trial.names.real, case.calls))))
        for some in (pairs, pairs[:2]):
            calls = [call for _, call in some]
            if session.allows(*calls) and session.allows(*reversed(calls)):
                await _all([asyncio.create_task(session.call(trial, *pair)) for pair in some])
                break
        await self._probe(trial, case)
        await self._end()

    # --- races -----------------------------------------------------------------------------------

    async def _each(
        self,
        run: Callable[[int, Point], Awaitable[bool]],
        index: int,
        action: Action,
        part: Part,
        *,
        is_brief: bool = False,
    ) -> int:
        """Run a case at each point, while it may have a later one. Return how many there were."""
        done = 0
        for number in self._numbers(self._is_early(index) and not is_brief):
            done += 1
            if not await run(index, Point(action, part, number)):
                break
        return done

    def _numbers(self, is_early: bool) -> Iterator[int]:
        """Yield the points of a call. Later rounds skip the middle of a handshake."""
        number = 1
        while number <= MOST_POINTS:
            yield number
            number += 1 if is_early else max(1, self._rest_of_handshake)
        self.has_endless_call = True

    def _is_early(self, index: int) -> bool:
        """The cases of these rounds have each operation."""
        return index < len(self._session.declaration.operations)

    async def _race(self, index: int, point: Point) -> bool:
        return await self._pair(f"race{index + 1}", self._plan.races[index], point, self._second)

    async def _turn(self, index: int, point: Point) -> bool:
        return await self._pair(f"turn{index + 1}", self._plan.turns[index], point, self._second)

    async def _inner(self, index: int, point: Point) -> bool:
        """Race two calls through one adapter, as the tasks of one node do."""
        return await self._pair(f"inner{index + 1}", self._plan.races[index], point, self._first)

    async def _late(self, index: int, point: Point) -> bool:
        """Let the other call come between a retry and the request that it replaces."""
        return await self._pair(f"late{index + 1}", self._plan.races[index], point, self._second)

    async def _pair(self, name: str, planned: Case, point: Point, other: str) -> bool:
        """Keep a part of one call while the others run. Return whether it may have a later one."""
        session = self._session
        trial, case = await self._prepared(_with_point(name, point), planned)
        calls = [] if case is None else [trial.names.real(call) for call in case.calls]
        if case is None or not (session.allows(*calls) and session.allows(*calls[1:], calls[0])):
            await self._end()
            return False
        is_cut = point.action is Action.DELAY
        if is_cut:
            session.expect_failure(self._first)
        started = await self._start(trial, self._first, calls[0], point)
        has_sprung = started.trap.sprung.done()
        tasks = [started.task]
        try:
            if has_sprung and is_cut:
                await self._until_blocked(started.task, calls[0])
            if has_sprung:
                tasks.append(asyncio.create_task(self._in_turn(trial, other, calls[1:])))
                # Only in the held call's own process can a lock keep the other from the relay.
                waits = _WAITS // 5 if other == self._first else _WAITS
                await self._until_blocked(tasks[-1], calls[1], waits * len(calls[1:]))
        finally:
            replies = self._relay.counted[Part.REPLY]
            self._release(started)
            await _all(tasks)
        if started.trap.has_expired:
            raise give_up(trial, "sequential")
        has_more = has_sprung and (is_cut or self._relay.counted[Part.REPLY] > replies)
        if has_sprung and is_cut:
            await _first_of(started.trap.over, timeout=_CLOSING)
        # A look shows the rows, but not what a call that reads has put into a cache.
        if not self._is_shown or not all(map(self._changes, calls)):
            await self._probe(trial, case)
        await self._end()
        return has_more

    async def _in_turn(self, trial: Trial, caller: str, calls: Sequence[Call]) -> bool:
        """Make calls until one has no answer, and return whether all had one."""
        for call in calls:
            if not await self._session.call(trial, caller, call):
                return False
        return True

    async def _until_blocked(
        self, task: asyncio.Task[bool], call: Call, waits: int = _WAITS
    ) -> None:
        """Wait until a call ends, or its server keeps it waiting, or it has had ample time."""
        patience = self._session.patience(call.operation)
        for _ in range(waits):
            before = self._relay.counted.total()
            await asyncio.wait([task], timeout=patience)
            if task.done() or (self._relay.counted.total() == before and self._relay.waiting):
                return

    # --- faults ----------------------------------------------------------------------------------

    async def _faults(self, index: int) -> None:
        """Lose each reply until a call gets through, and then each of that call's requests."""
        numbers: list[int] = []
        for number in self._numbers(self._is_early(index)):
            trap = await self._fault(index, Point(Action.LOSE, Part.REPLY, number))
            if trap is None:
                return
            if not trap.sprung.done():
                numbers += range(number, min(trap.counted[Part.REQUEST], MOST_POINTS) + 1)
                if trap.counted[Part.REPLY]:
                    self._last_replies[index] = trap.counted[Part.REPLY]
                break
            numbers.append(number)
        if self._plan.faults[index].effects[0]:  # otherwise the client cannot tell these apart
            for number, action in product(numbers, (Action.LOSE, Action.DELAY)):
                await self._fault(index, Point(action, Part.REQUEST, number))

    async def _fault(self, index: int, point: Point) -> Trap | None:
        """Cut a call off, look at what it has left, and repeat it as `until answered` does."""
        session = self._session
        name = _with_point(f"fault{index + 1}", point)
        trial, case = await self._prepared(name, self._plan.faults[index])
        if case is None or not session.allows(call := trial.names.real(case.calls[0])):
            await self._end()
            return None
        may_repeat = session.allows(call, call)
        session.expect_failure(self._first)
        started = await self._start(trial, self._first, call, point)
        try:
            if point.action is Action.DELAY and started.trap.sprung.done():
                await self._until_blocked(started.task, call)
        finally:
            self._release(started)
            await _all([started.task])
        if started.trap.sprung.done():
            await _first_of(started.trap.over, timeout=_CLOSING)
            if started.task.result():
                self._retried.add(call.operation)
            if case.effects[0]:
                await session.look()
                await self._calls(trial, [self._second], self._reads(case))
            while may_repeat and session.is_recovering(self._first):
                await session.call(trial, self._first, call, is_alone=True)
            await self._probe(trial, case)
        else:
            session.expect_answers(self._first)
        await self._end()
        return started.trap

    async def _stalls(self, points: Sequence[tuple[int, Point]]) -> None:
        """A call that still waits then times out as in a node, and its reply comes too late."""
        session = self._session
        prepared = []
        for caller, (index, point) in zip(cycle(self._callers), points):
            name = _with_point(f"stall{index + 1}", point)
            trial, case = await self._prepared(name, self._plan.faults[index], caller=caller)
            if case is not None and session.allows(call := trial.names.real(case.calls[0])):
                again = [call] if session.allows(call, call) else []
                prepared.append((trial, caller, call, point, [*case.probes, *again]))
        stalled: list[_Started] = []
        try:
            for trial, caller, call, point, _ in prepared:
                session.expect_failure(caller)
                timeout = self._stall + session.patience(call.operation)
                stalled.append(await self._start(trial, caller, call, point, timeout))
            await _all([one.task for one in stalled])
        finally:
            for one in stalled:
                one.task.cancel()
                self._release(one)
        self.patient |= any(one.trial.abandoned for one in stalled)
        for trial, caller, _, _, afterwards in prepared:
            await self._calls(trial, [caller], afterwards)
            trial.is_settled = self._relay.is_quiet
        await self._look()

    # --- parts of schedules ----------------------------------------------------------------------

    async def _prepared(
        self, name: str, case: Case, *, is_needed: bool = True, caller: str | None = None
    ) -> tuple[Trial, Case | None]:
        """Begin a trial in the state of a case. Return no case if that `is_needed` in vain."""
        session = self._session
        trial = session.begin(name)
        callers = [caller or self._first]
        if not session.is_separate:
            await self._calls(trial, callers, clearing(session, trial.names, case))
        await self._calls(trial, callers, case.setup)
        if session.is_separate:
            return trial, case
        other = repaired(session, trial.names, case)
        if other is None:
            self.unreached.add(case)
            return trial, None if is_needed else case
        await self._calls(trial, callers, other.setup)
        return trial, other

    async def _calls(self, trial: Trial, callers: Sequence[str], calls: Sequence[Call]) -> None:
        """Let some callers take turns to make the calls that the declaration allows."""
        for caller, planned in zip(cycle(callers), calls):
            if self._session.allows(call := trial.names.real(planned)):
                await self._session.call(trial, caller, call, is_alone=True)

    async def _probe(self, trial: Trial, case: Case) -> None:
        """Read what was written. A call that may change it is needed only if no look shows it."""
        await self._calls(trial, [self._first], self._reads(case))
        if not self._is_shown:
            await self._calls(trial, [self._second], case.probes)

    @property
    def _is_shown(self) -> bool:
        return self._session.variables == stored_variables(self._session.declaration)

    def _reads(self, case: Case) -> list[Call]:
        return [call for call in case.probes if not self._changes(call)]

    def _changes(self, call: Call) -> bool:
        return self._session.declaration.operations[call.operation].changes

    async def _start(
        self, trial: Trial, caller: str, call: Call, point: Point, timeout: float | None = None
    ) -> _Started:
        """Begin a call, and return when it has sprung its trap or has ended."""
        session = self._session
        trap = Trap(point, 2 * max(session.call_timeout, timeout or 0))
        self._relay.arm(trap)
        task = asyncio.create_task(session.call(trial, caller, call, timeout=timeout))
        # A cut call may end before this task hears of the trap, so the event is put at its start.
        await asyncio.sleep(0)
        time = next(session.clock)
        try:
            await _first_of(trap.sprung, task)
        except BaseException:
            task.cancel()
            raise
        finally:
            self._relay.arm(None)
        self._rest_of_handshake = trap.rest_of_handshake
        if trap.sprung.done():
            self.done[point.action] += 1
            trial.events.append(Event(time, caller, point))
        return _Started(trial, caller, task, trap)

    def _release(self, started: _Started) -> None:
        point = started.trap.point
        if point and started.trap.sprung.done() and point.action is not Action.LOSE:
            event = Event(next(self._session.clock), started.caller, point, is_release=True)
            started.trial.events.append(event)
        started.trap.released.set()

    async def _end(self) -> None:
        """End a trial. If the next one cannot change its rows, it can share a later look."""
        self._session.trials[-1].is_settled = self._relay.is_quiet
        if not self._session.is_separate:
            await self._look()

    async def _look(self) -> None:
        await self._session.look()
        self._session.judge()


def _with_point(name: str, point: Point) -> str:
    return f"{name}-{point.action.value}-{point.part.value}{point.number}"


async def _first_of(
    event: Future[None], *tasks: asyncio.Task[Any], timeout: float | None = None
) -> None:
    """Wait for an event of the relay, or for the end of a task."""
    waiting = [asyncio.wrap_future(event), *tasks]
    await asyncio.wait(waiting, timeout=timeout, return_when=asyncio.FIRST_COMPLETED)


async def _all(tasks: Sequence[asyncio.Task[bool]]) -> None:
    """Raise the first exception when all tasks have ended. They are cancelled with this one."""
    current = asyncio.current_task()
    if current is not None and current.cancelling():
        for task in tasks:
            task.cancel()
    for result in await asyncio.gather(*tasks, return_exceptions=True):
        if isinstance(result, BaseException):
            raise result
