"""Short random walks, whose rates differ between searches and between walks (swarm testing).

A search draws a rate for each kind of step, and `Limits`. Faults, ticks and concurrent tasks
multiply the states, and most bugs need few of them (Qadeer and Rehof, 2005). A walk then varies the
rate of each action. It may also pause a node, a key or a task, since many bugs need one of them to
stay behind while the others continue.
"""

from __future__ import annotations

from bisect import bisect
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import accumulate
from random import Random
from typing import Final, NamedTuple

from accordant.finite.structure import Value
from accordant.model.sorts import OpaqueSort, RoleSort
from accordant.model.system import Requested
from accordant.model.term import Symbol
from accordant.modelcheck.novelty.moves import Kind, Move
from accordant.modelcheck.novelty.stepper import Point, Stepper

_RATES: Final[Mapping[Kind, Sequence[float]]] = {
    Kind.START: (20,),
    Kind.RECOVERY: (1, 5),
    Kind.DELIVERY: (3,),
    Kind.DUPLICATE: (0, 0.1, 0.5),
    Kind.CALL: (2, 5, 20),
    Kind.REQUEST: (0.1, 0.3, 0.6),
    Kind.TIMER: (0.1, 0.3, 0.6),
    Kind.UNARMED: (0, 0, 0, 0, 0.1),
    Kind.TICK: (0.05, 0.2, 0.5),
    Kind.CRASH: (0, 0.1, 0.3),
    Kind.UNKNOWN: (0, 0.03, 0.1),
    Kind.DELAY: (0,),
    Kind.LANDING: (0.03, 0.2),
    Kind.FORGERY: (0.1, 0.5),
}
"""The rates among which a search chooses. Those of faults during a call are relative to its own."""

_DELAYING: Final = {Kind.DELAY: 0.3, Kind.UNKNOWN: 0.05, Kind.CRASH: 0.02}
"""Those of a search that is about late calls."""

_HOARDING: Final = 0.35
"""The share of the other searches in which each call that is repeated until it is answered leaves a
delayed copy. Most of these do nothing when they land, and any one may do harm."""

_FREE: Final = {Kind.CRASH: 0.1, Kind.UNKNOWN: 0.02, Kind.DELAY: 0.02, Kind.DUPLICATE: 0.1}
"""The least ones of a search without limits."""

_MANY: Final = 1000
_LIMITS: Final = (0, 0, 1, 1, 1, 2, _MANY), (0, 1, 2, 4, 4, _MANY), (1, 2, 2, 2, 3, _MANY)
"""The `Limits` among which a search chooses."""

_OMITTED: Final = (0, 0, 0.25, 0.4)
"""The shares of the requests and timers that a search may omit."""

_FACTORS: Final = (1.0, 1.0, 0.5, 0.25, 2.0, 0.05)
"""The factors on an action's rate in one walk."""

_ATTEMPTS: Final = 12
"""A walk ends after so many attempts in a row that yield no step."""

_ATTEMPT, _WALK = 6e-6, 5e-7
"""The work of choosing an action, and that of beginning a walk for each action."""


class Limits(NamedTuple):
    """The most `faults` and `ticks` of an execution, and the most `tasks` that run at once.

    The ticks that only make a timer due do not count.
    """

    faults: int
    ticks: int
    tasks: int

    def allow(self, point: Point) -> bool:
        """Whether the path to a point is within them."""
        return (
            point.faults <= self.faults and point.ticks <= self.ticks and point.tasks <= self.tasks
        )


class Walker:
    """The walks of one search from its `first` point, to whose faults and ticks they may add.

    `late`: the relations of the calls that it delays. `is_free`: whether it has no limits.
    """

    def __init__(
        self, stepper: Stepper, first: Point, rng: Random, late: Sequence[Symbol], is_free: bool
    ) -> None:
        self._stepper, self._rng, model, moves = stepper, rng, stepper.model, stepper.moves
        delays = bool(late)
        rates = {kind: rng.choice(own) for kind, own in _RATES.items()} | (
            _DELAYING if delays else {}
        )
        faults, ticks, tasks = (rng.choice(values) for values in _LIMITS)
        self.limits = Limits(max(faults, delays), ticks, tasks)
        self._retries = _retries(stepper) if not delays and rng.random() < _HOARDING else {}
        if self._retries:  # a late call is a race by itself
            self.limits, rates[Kind.LANDING] = Limits(0, rng.choice((0, 0, ticks)), 1), 0.2
        omitted = rng.choice(_OMITTED)
        if is_free:
            rates = {kind: rate or _FREE.get(kind, 0) for kind, rate in rates.items()}
            self.limits, omitted = Limits(_MANY, rng.choice((ticks, _MANY)), _MANY), 0
        faults, ticks, tasks = self.limits
        self.limits = Limits(first.faults + faults, first.ticks + ticks, max(first.tasks, tasks))
        rates[Kind.UNKNOWN] *= rates[Kind.CALL]
        rates[Kind.DELAY] *= rates[Kind.CALL]
        self._rates = [
            0 if move.is_outside and rng.random() < omitted else rates[move.kind] for move in moves
        ]
        for number, move in enumerate(moves):
            if delays and move.kind is Kind.DELAY and move.action.changed.isdisjoint(late):
                self._rates[number] = 0
        self._rates += (rates[Kind.DELIVERY], rates[Kind.DUPLICATE])
        self._omitted = sum(1 << number for number, rate in enumerate(self._rates) if not rate)
        self._recent = rng.choice((0.0, 0.5, 0.8))
        self._pausing = rng.choice((0.0, 0.2, 0.5))
        sorts = (d.sort for d in model.sorts if isinstance(d, RoleSort | OpaqueSort))
        several = (first.state.carriers[sort] for sort in sorts if sort not in stepper.consumed)
        self._pausable: list[Value] = [
            value for values in several if values[1:] for value in values
        ]
        self._tasks = [self._mask(lambda m, t=task: m.task is t) for task in model.tasks]
        self._faults = self._mask(lambda move: move.is_fault or move.kind is Kind.DELAY)
        self._ticks = self._mask(lambda move: move.kind is Kind.TICK)
        self._starting = self._mask(lambda move: move.is_outside and move.moves_task)
        self._numbers: dict[int, list[int]] = {}

    def walk(self, point: Point) -> Iterator[Point]:
        """Yield the points of a walk, until no step is found."""
        stepper, rng, count = self._stepper, self._rng, len(self._stepper.moves)
        factors = rng.choices(_FACTORS, k=len(self._rates))
        rates = [rate * factor for rate, factor in zip(self._rates, factors, strict=True)]
        rates[count] = self._rates[count]
        stepper.work += _WALK * count
        omitted, stepper.paused = self._omitted, None
        if self._pausable and rng.random() < self._pausing:
            stepper.paused = rng.choice(self._pausable)
        elif self._tasks and rng.random() < self._pausing:
            omitted |= rng.choice(self._tasks)
        failures = 0
        while failures < _ATTEMPTS and (numbers := self._possible(point, omitted)):
            sums = [*accumulate([rates[number] for number in numbers])]
            number = numbers[bisect(sums, rng.random() * sums[-1], hi=len(sums) - 1)]
            stepper.work += _ATTEMPT
            if number in self._retries:
                for retried in self._retried(point, *self._retries[number]):
                    yield (point := retried)
            disabled = point.disabled
            if number < count:
                after = stepper.attempt(point, stepper.moves[number])
            else:
                after = self._delivery(point, is_duplicate=number > count)
            if after is None:
                failures += disabled == point.disabled
                rates[number] *= 0.7
            else:
                rates[number] *= 1 if number == count else 0.8  # a retry loop must not take it all
                point, failures = after, 0
                yield point

    def _retried(self, point: Point, delay: Move, unknown: Move) -> tuple[Point, ...]:
        """Return the steps that delay a call and repeat it, which do not count as faults."""
        delayed = self._stepper.attempt(point, delay)
        if delayed is None or (again := self._stepper.attempt(delayed, unknown)) is None:
            return ()
        if not self._stepper.awaits.keys().isdisjoint(again.changes):  # the task does not repeat it
            self._retries = {n: pair for n, pair in self._retries.items() if pair[0] is not delay}
            return ()
        for later in (delayed, again):
            later.events, later.faults = point.events, point.faults
        return delayed, again

    def _mask(self, test: Callable[..., bool]) -> int:
        moves: Sequence[Move] = self._stepper.moves
        return sum(1 << number for number, move in enumerate(moves) if test(move))

    def _possible(self, point: Point, excluded: int) -> list[int]:
        """Return the numbers of the moves that may have a step; the last two are deliveries."""
        count, limits = len(self._rates) - 2, self.limits
        excluded |= point.disabled | point.gated
        excluded |= (not point.flying) << count | (not point.sent) << count + 1
        excluded |= self._faults * (point.faults >= limits.faults)
        excluded |= self._ticks * (point.ticks >= limits.ticks)
        excluded |= self._starting * (point.tasks >= limits.tasks)
        if (numbers := self._numbers.get(excluded)) is None:
            numbers = [n for n in range(count + 2) if not excluded >> n & 1]
            self._numbers[excluded] = numbers
        return numbers

    def _delivery(self, point: Point, is_duplicate: bool) -> Point | None:
        rng = self._rng
        messages = point.sent if is_duplicate else point.flying
        message = rng.choice(messages[-3:] if rng.random() < self._recent else messages)
        after = self._stepper.deliver(point, message)
        if after is None and message.position is None and message.row[-1] != self._stepper.paused:
            # It can still arrive as a duplicate.
            point.flying = tuple([other for other in point.flying if other != message])
        return after


def _retries(stepper: Stepper) -> dict[int, tuple[Move, Move]]:
    """Return the moves that delay a call and end the wait for it, by the one that runs it."""
    moves, found = stepper.moves, {}
    triggers = enumerate(move.action.trigger for move in moves)
    numbers = {one.request: number for number, one in triggers if isinstance(one, Requested)}
    for site in stepper.model.calls:
        if site.delayed is not None and {site.runs, site.delayed, site.unknown} <= numbers.keys():
            found[numbers[site.runs]] = moves[numbers[site.delayed]], moves[numbers[site.unknown]]
    return found
