"""The stable phase of a run: no faults, messages before timers, and timers within their delays.

It starts from the steps of a schedule and a seed alone, so a replay repeats it exactly. Messages
take no time; only then can all of them precede the timers without making a timer late.

The phase is measured in *rounds*. A round ends when all that was in flight or running at its start
has been delivered, has fired, or was restarted or cancelled. So every timer has had its turn in
each round, whatever the scale of the delays.

Calls are like messages, and each is answered. Those that were delayed before the phase end as
unknown at once, and never land. A long series of calls takes time, so that a task that polls
without sleeping does not stop the clocks. A call to a silent service ends as unknown, after a time.

Other code can call public operations between any two steps. Each kind of step is then followed by
the same call throughout the phase, or by none. Calls at random moments would hardly starve a task.

A schedule can give calls a duration. Each operation then runs at the start, in the middle or at the
end of it, the same throughout the phase. It can also let clocks drift; see `stable_time.py`.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from random import Random
from typing import Final

from accordant_runtime.calls import Call, draws
from accordant_runtime.contract import (
    NANOSECONDS,
    Arm,
    Disarm,
    Effects,
    Message,
    Module,
    NodeId,
    answer_keys,
    clock_drift,
    question_of,
    stopping,
)
from accordant_runtime.membership import by_role
from accordant_runtime.node import Node
from accordant_runtime.random_values import Pool, drawer
from accordant_runtime.schedule import Schedule
from accordant_runtime.settings import RandomSettings, TunedTimers
from accordant_runtime.simulation.byzantine import collect_values
from accordant_runtime.simulation.open_calls import Awaited, Fresh
from accordant_runtime.simulation.replay import Player, Unanswered
from accordant_runtime.simulation.stable_time import StableTime
from accordant_runtime.simulation.workload import RandomApplication
from accordant_runtime.step import (
    PICKS,
    Crash,
    Deliver,
    Entry,
    Handled,
    Recover,
    Request,
    Restart,
    Start,
    Step,
    Tick,
    Timeout,
)
from accordant_runtime.types import Shape, Types

_STEADY: Final = 0.5
"""The share of the phases with biased delays, in which unfair questions always get one answer."""

_TRIES: Final = 20
"""How often answers are drawn, until the spec's assumptions hold."""

_OFFERS: Final = 3
"""How often each fair request is made of each node in a round."""

_FOLLOWED: Final = 0.5
"""The share of the kinds of steps after which other code calls a public operation, if it does."""

_STREAK: Final = 64
"""A call takes one millisecond for every so many calls that its task has made in a row."""

_UNANSWERED: Final = 150
"""The milliseconds after which a call to a silent service is unknown."""


@dataclass(slots=True)
class Timer:
    """A running timer.

    `due` is its time in the stable phase, in nanoseconds of its node's clock, and its rank among
    equal times.
    """

    ticket: int
    name: str
    low: int
    high: int
    due: tuple[int, float] | None = None


@dataclass(frozen=True, slots=True)
class _Timing:
    """A call's `ticket`, and the real times at which it `runs` and `ends`, in nanoseconds."""

    ticket: int
    runs: int
    ends: int


class TrackingPlayer(Player):
    """A player that knows what is still to happen, and allows only what a real node could do.

    So timers fire only while they run, and a node starts or recovers before any other step.
    `undelivered` and `timers` share one sequence of tickets, of which `issued` is the next.
    """

    def __init__(self, module: Module, schedule: Schedule) -> None:
        super().__init__(module, schedule)
        self.issued = 0
        self.undelivered: dict[int, Deliver] = {}
        self.timers: dict[tuple[NodeId, Message], Timer] = {}
        self.awaited: dict[NodeId, Start | Recover] = {node: Start(node) for node in self.nodes}
        self._names = {class_: name for (_, name), class_ in module.TIMERS.items()}

    def uses_up(self, step: Step) -> bool:
        """Return True: even an ignored event changes what is still to happen."""
        return True

    def obstacle(self, step: Entry) -> str | None:
        """Return why `step` is impossible now, None if it is possible."""
        if (reason := super().obstacle(step)) is not None or isinstance(step, Tick | Restart):
            return reason
        awaited = self.awaited.get(step.node)
        if awaited is not None and type(awaited) is not type(step):
            return f"{step.node} has to {type(awaited).__name__.lower()} first"
        if awaited is None and isinstance(step, Start | Recover):
            return f"{step.node} is running already"
        if isinstance(step, Timeout) and (step.node, step.timer) not in self.timers:
            return f"this timer of {step.node} is not armed"
        return None

    def take(self, step: Step) -> Effects | None:
        """Take a possible step."""
        ticket = None
        if isinstance(step, Deliver):
            copy = Deliver(step.node, step.sender, step.message)
            ticket = next((t for t, one in self.undelivered.items() if one == copy), None)
        fired = (step.node, step.timer) if isinstance(step, Timeout) else None
        timer = None if fired is None else self.timers.pop(fired)
        try:
            effects = super().take(step)
        except Unanswered:  # the step has not happened
            if fired is not None and timer is not None:
                self.timers[fired] = timer
            raise
        if ticket is not None:
            del self.undelivered[ticket]
        self.awaited.pop(step.node, None)
        if isinstance(step, Restart):
            self.awaited[step.node] = Recover(step.node)
        elif isinstance(step, Crash):
            self.timers = {key: one for key, one in self.timers.items() if key[0] != step.node}
        return effects

    def post(self, sender: NodeId, receiver: NodeId, message: Message) -> None:
        """Put a message in flight."""
        super().post(sender, receiver, message)
        self.undelivered[self.issued] = Deliver(receiver, sender, message)
        self.issued += 1

    def arm(self, node: Node, effect: Arm) -> None:
        """Start a timer."""
        super().arm(node, effect)
        if not (effect.if_idle and (node.id, effect.timer) in self.timers):
            name = self._names[type(effect.timer)]
            self.timers[node.id, effect.timer] = Timer(self.issued, name, effect.low, effect.high)
            self.issued += 1

    def disarm(self, node: Node, effect: Disarm) -> None:
        """Stop a timer."""
        super().disarm(node, effect)
        self.timers.pop((node.id, effect.timer), None)


@dataclass(frozen=True, slots=True)
class Fairness:
    """What a stable phase owes beyond the default, and what not.

    `silent` nodes take no step, and the `muted` timers never fire. `fair` has the names of the
    requests that clients keep making, and of the questions that get every answer. The
    `unrecovered` nodes stay down if they are down. `is_called` says that other code keeps calling
    public operations.
    """

    silent: Collection[NodeId] = ()
    muted: Collection[str] = ()
    fair: Collection[str] = ()
    unrecovered: Collection[NodeId] = ()
    is_called: bool = False


@dataclass(frozen=True, slots=True)
class Delays:
    """How timers draw their delays: from the whole range, or if `biased` from one half of it.

    The half depends on the timer's name and not on its node, so randomized timeouts still break
    symmetry. If a timer is named as `faster`, all others take ten times as long.
    """

    biased: bool
    faster: str | None = None


class StablePhase:
    """Chooses the steps that follow those of `schedule`, which `player` has taken.

    An event waits for as long as `permits` refuses it. `now` is in milliseconds since the start of
    the phase. `lost` are the older messages that never arrive, although their receivers run.
    `stopped` are the nodes that are down for good, and `blocked` the tickets of what has to wait.
    """

    def __init__(
        self,
        module: Module,
        schedule: Schedule,
        player: TrackingPlayer,
        fairness: Fairness,
        permits: Callable[[Handled], bool],
    ) -> None:
        assert schedule.stable is not None
        self._module, self._player, self._fairness = module, player, fairness
        self._permits = permits
        self._seed = schedule.stable.seed
        self._random = Random(f"{self._seed}:stable")
        self._steady = self._random.random() < _STEADY
        self._halves = {name: self._random.randrange(2) for _, name in module.TIMERS}
        self.delays = Delays(biased=self._steady)
        self.rounds = 0
        drift = clock_drift(module) if schedule.stable.drift else None
        self._time = StableTime(player.clocks, drift or (0, 1), Random(f"{self._seed}:drift"))
        self._call_times = schedule.stable.call_times
        self.blocked: set[int] = set()
        self._round_end = self._first_new = player.issued
        self._application = RandomApplication(module, schedule.cluster)
        self._types, self._members = Types(module), by_role(module, schedule.cluster)
        self._offered = [class_ for n, class_ in module.REQUESTS.items() if n in fairness.fair]
        public = self._types.calls.public.values() if fairness.is_called else ()
        self._public = [one.runs for one in public if one.changes]
        self._following: dict[type, Request | None] = {}
        self._last_kind: type | None = Start
        self._seen: dict[Shape, list[object]] = defaultdict(list)
        self._requests: list[Request] = []
        self._offered_at = -1
        self._draws, self.fresh = draws(module), Fresh(schedule.steps)
        self._settings = RandomSettings(module, self._seed)
        self._tuned = TunedTimers(module)
        self._calls: dict[Call, _Timing] = {}
        down = (node for node in player.nodes.values() if not node.up)
        self.stopped = [
            n.id for n in down if n.role in stopping(module) or n.id in fairness.unrecovered
        ]
        self._absent = {*self.stopped, *fairness.silent}
        self.lost = self._lose(schedule.stable.loss)
        for timer in player.timers.values():
            timer.due = None  # an earlier phase had its own time
        for step in schedule.steps:
            self._note(step)

    @property
    def now(self) -> int:
        """The real time since the start of the phase, in milliseconds."""
        return self._time.real // NANOSECONDS

    def _lose(self, share: float) -> list[Deliver]:
        """Lose older messages as far as their links allow. Nothing is owed from an absent node."""
        player, lost = self._player, []
        for ticket, one in list(player.undelivered.items()):
            owed = player.in_flight.link(one.message).durable
            dropped = self._random.random() < share and not owed
            if dropped or (share == 1 and one.sender in self._absent):
                del player.undelivered[ticket]
                lost += [one] * (one.node not in self._absent)
        return lost

    def next(self) -> Entry | None:
        """Return the step to take next; None if nothing can happen unless time passes."""
        if (call := self._public_call()) is not None:
            return call
        at_once = self._startup() or self._delivery() or self._call() or self._request()
        step = at_once or self._timeout()
        if step is not None:
            self._note(step)
            self._last_kind = _kind(step)
        return step

    def wait(self, milliseconds: int) -> Tick:
        """Let time pass; return the tick, for a module with clocks."""
        return self._wait_until(self._time.real + milliseconds * NANOSECONDS)

    def _wait_until(self, real: int) -> Tick:
        time = self._time
        starts = {node: old - time.local(node) for node, old in self._player.clocks.items()}
        time.advance(real - time.real)
        return Tick(tuple((node, start + time.local(node)) for node, start in starts.items()))

    def timers(self) -> dict[tuple[NodeId, Message], Timer]:
        """Return the running timers that have to fire."""
        return {
            key: timer
            for key, timer in self._player.timers.items()
            if key[0] not in self._absent and timer.name not in self._fairness.muted
        }

    @property
    def all_up(self) -> bool:
        """Whether every node that has to take steps has started or recovered."""
        return self._absent.issuperset(self._player.awaited)

    @property
    def is_idle(self) -> bool:
        """Whether only timers are left: no node has to start, and no message or call is owed."""
        callers = {one.call.caller for one in self._player.calls.awaited.values()}
        return self.all_up and not self._player.undelivered and callers <= self._absent

    def _public_call(self) -> Handled | None:
        """Return the call that other code makes after the last step, if any."""
        kind, self._last_kind = self._last_kind, None
        if kind is None or not self._public:
            return None
        if kind not in self._following:
            calls = [*self._drawn(self._random.choice(self._public))]
            is_followed = calls and self._random.random() < _FOLLOWED
            self._following[kind] = self._random.choice(calls) if is_followed else None
        call = self._following[kind]
        return call and self.allowed(call)

    def _startup(self) -> Step | None:
        player = self._player
        for node in player.nodes.values():
            if node.id in self._absent:
                continue
            if not node.up:
                return Restart(node.id)
            if node.id in player.awaited and (step := self.allowed(player.awaited[node.id])):
                return step
        return None

    def _delivery(self) -> Handled | None:
        """Deliver one of the messages, in any order that their links allow."""
        player = self._player
        for ticket in [t for t, one in player.undelivered.items() if one.node in self._absent]:
            del player.undelivered[ticket]
        tickets = (*player.undelivered, *(timer.ticket for timer in self.timers().values()))
        tickets += tuple(self._calls[one.call].ticket for one in self._awaited())
        open_ = any(t < self._round_end and t not in self.blocked for t in tickets)
        if not open_ and not self._requests:
            self.rounds, self._round_end = self.rounds + 1, player.issued
            if self.now > self._offered_at or not self.timers():  # else time might stand still
                self._requests, self._offered_at = list(self._offers()), self.now
        self.blocked.clear()
        left = list(player.undelivered)
        while left:
            ticket = left.pop(self._random.randrange(len(left)))
            if step := self.allowed(player.undelivered[ticket]):
                return step
        self.blocked.update(player.undelivered)
        return None

    def _awaited(self) -> list[Awaited]:
        """Return the calls that have to end, and give the new ones a ticket and a time."""
        player = self._player
        if not player.calls.awaited:
            return []
        found = [o for o in player.calls.awaited.values() if o.call.caller not in self._absent]
        for one in found:
            if one.call not in self._calls:
                self._calls[one.call] = self._timing(one)
                player.issued += 1
        return found

    def _timing(self, one: Awaited) -> _Timing:
        ticket, site = self._player.issued, one.call.site
        if self._player.calls.service(one.call) in self._absent:
            end = self._time.real + _UNANSWERED * NANOSECONDS
            return _Timing(ticket, end, end)
        start = self._time.real + one.streak // _STREAK * NANOSECONDS
        operation = f"{site.service}.{site.operation}"
        duration = self._call_times.get(operation, 0) * NANOSECONDS
        if not duration:
            return _Timing(ticket, start, start)
        before = Random(f"{self._seed}:runs:{operation}").choice((0, duration // 2, duration))
        return _Timing(ticket, start + before, start + duration)

    def _next_time(self, one: Awaited) -> int:
        """Return the real time of a call's next step."""
        timing = self._calls[one.call]
        return timing.runs if one.returned is None else timing.ends

    def _call(self) -> Handled | None:
        """Take the next step of one of the calls that are due."""
        due = [one for one in self._awaited() if self._next_time(one) <= self._time.real]
        while due:
            one = due.pop(self._random.randrange(len(due)))
            usual = next(
                s for s in self._player.calls.steps(one, None) if s.node not in self._absent
            )
            if not self._steady and self._types.calls.picks(type(usual.request)):
                usual = replace(usual, pick=self._random.randrange(PICKS))
            if step := self.allowed(usual):
                return step
            self.blocked.add(self._calls[one.call].ticket)
        return None

    def _request(self) -> Handled | None:
        while self._requests:
            if step := self.allowed(self._requests.pop()):
                return step
        return None

    def _timeout(self) -> Entry | None:
        timers = self.timers()
        for (node, content), timer in timers.items():
            timer.due = timer.due or self._due(node, content, timer)
        calls = map(self._next_time, self._awaited())
        call = min((time for time in calls if time > self._time.real), default=None)

        def order(key: tuple[NodeId, Message]) -> tuple[int, float]:
            due = timers[key].due
            assert due is not None
            return self._time.when(key[0], due[0]), due[1]

        for node, content in sorted(timers, key=order):
            real, _ = order((node, content))
            if call is not None and call < real:
                break
            if real > self._time.real and (tick := self._wait_until(real)).clocks:
                return tick
            if step := self.allowed(Timeout(node, content)):
                return step
            self.blocked.add(timers[node, content].ticket)
        if call is None:
            return None
        return tick if (tick := self._wait_until(call)).clocks else self._call()

    def _due(self, node: NodeId, content: Message, timer: Timer) -> tuple[int, float]:
        """Draw when a timer fires. An older one may have any part of its delay left."""
        player, delays, share = self._player, self.delays, self._random.random()
        if delays.biased:
            share = (share + self._halves[timer.name]) / 2
        low, high = self._tuned.delay(
            content, timer.low, timer.high, partial(self._settings.value, node)
        )
        delay = low + round(share * (high - low))
        if timer.ticket < self._first_new:
            delay = round(self._random.random() * delay)
        if delays.faster not in (None, timer.name):
            delay *= 10
        if player.clocks:
            delay = max(delay, player.deadlines[node, content] - player.clocks[node] // NANOSECONDS)
        return self._time.local(node) + delay * NANOSECONDS, share

    def allowed(self, event: Handled) -> Handled | None:
        """Return an event with its `now` and answers to all questions, if it can happen."""
        stamped = self._player.stamped(event)
        assert isinstance(stamped, type(event))
        if self._player.obstacle(stamped) is not None:
            return None
        questions = answer_keys(self._module)
        for attempt in range(_TRIES if questions else 1):
            step = replace(stamped, answers=tuple(self._answers(event.node, questions, attempt)))
            if self._permits(step):
                return step
        return None

    def _answers(
        self, node: NodeId, questions: Iterable[str], attempt: int
    ) -> Iterator[tuple[str, object]]:
        for key in questions:
            name = question_of(key)
            if name in self._draws:
                yield key, self.fresh(self._draws[name])
                continue
            if name in self._settings:
                yield key, self._settings.value(node, name)
                continue
            same = self._steady and name not in self._fairness.fair
            random = Random(f"{self._seed}:{node}:{key}:{attempt}") if same else self._random
            yield key, self._application.answer(node, name, None, random)

    def _note(self, step: Entry) -> None:
        """Remember the values in an event, for the fields of fair requests and public calls."""
        if (self._offered or self._public) and isinstance(step, Deliver | Request):
            content = step.message if isinstance(step, Deliver) else step.request
            collect_values(self._types.of_class(type(content)), content, self._seen)

    def _offers(self) -> Iterator[Request]:
        """Yield the fair requests of a round."""
        for class_ in self._offered:
            yield from self._drawn(class_)

    def _drawn(self, class_: type) -> Iterator[Request]:
        """Yield some requests for each node that takes them, mostly with values of the run."""
        random = self._random
        for values in self._seen.values():
            values[:] = dict.fromkeys(values)

        def value(shape: Shape) -> object:
            if self._seen[shape] and random.random() < 0.7:
                return random.choice(self._seen[shape])
            return drawer(shape, self._members, Pool())(random)

        parts = self._types.of_class(class_).parts
        for node in self._player.nodes.values():
            takes = self._types.handlers(self._module.ROLES[node.role], class_)
            for _ in range(_OFFERS if parts else 1) if takes else ():
                if node.id not in self._absent:
                    yield Request(node.id, class_(*map(value, parts)))


def _kind(step: Entry) -> type:
    """Return the class of a step's message, request or timer, or else that of the step."""
    match step:
        case Deliver(message=content) | Request(request=content) | Timeout(timer=content):
            return type(content)
        case _:
            return type(step)
