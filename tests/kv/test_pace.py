"""Batches wait for clients that come back at once, and soon no longer for those that don't."""

from collections.abc import Callable
from types import SimpleNamespace
from typing import Any, cast

from accordant_runtime.kv.options import Options
from accordant_runtime.replicated.log.pace import Pace

OPTIONS = Options(gathering=3.0, spacing=5.0, in_flight=2)


class Clock:
    """An event loop that only has time and alarms."""

    def __init__(self) -> None:
        self.now = 0.0
        self.alarms: list[tuple[float, Callable[[], None]]] = []

    def time(self) -> float:
        return self.now

    def call_at(self, at: float, call: Callable[[], None]) -> Any:
        alarm = (at, call)
        self.alarms.append(alarm)
        return SimpleNamespace(cancel=lambda: self.alarms.remove(alarm))

    def wait(self) -> None:
        """Go on to the next alarm."""
        alarm = min(self.alarms, key=lambda one: one[0])
        self.alarms.remove(alarm)
        self.now = alarm[0]
        alarm[1]()


def paced() -> tuple[Pace, Clock, list[float]]:
    clock = Clock()
    asked: list[float] = []
    return Pace(cast(Any, clock), OPTIONS, lambda: asked.append(clock.now)), clock, asked


def test_the_first_batch_goes_at_once() -> None:
    pace, clock, _ = paced()
    assert pace.allows(1, 0)
    assert clock.alarms == []


def test_the_next_one_takes_along_who_was_answered() -> None:
    pace, clock, _ = paced()
    pace.went()
    clock.now = 1.0
    pace.answered(turns=20, waiting=20)
    assert not pace.allows(20, 0)
    assert not pace.allows(34, 0)
    assert pace.allows(35, 0)


def test_one_client_never_waits() -> None:
    pace, _, _ = paced()
    for _ in range(3):
        pace.answered(turns=1, waiting=0)
        assert pace.allows(1, 0)
        pace.went()


def test_who_does_not_come_back_is_waited_for_less_and_less() -> None:
    pace, clock, asked = paced()
    waited = []
    for number in range(200):
        clock.now += 1.0
        pace.answered(turns=20, waiting=1)
        if not pace.allows(1, 0):
            waited.append(number)
            clock.wait()
            assert asked.pop() == clock.now
            assert pace.allows(1, 0)
        pace.went()
    assert waited == [0, 2, 6, 14, 30, 62, 126, 190]
    # Once they come back, each batch waits for them again.
    for _ in range(64):
        pace.answered(turns=20, waiting=1)
        assert pace.allows(20, 0)
        pace.went()
    clock.now += 1.0
    pace.answered(turns=20, waiting=1)
    assert not pace.allows(1, 0)


def test_nobody_is_waited_for_much_longer_than_the_batch_took_or_very_long() -> None:
    pace, clock, _ = paced()
    for took, wait in ((2.0, 2.0), (100.0, 3.0), (0.0, 0.002)):
        pace.went()
        clock.now += took
        pace.answered(turns=20, waiting=1)
        assert not pace.allows(1, 0)
        assert [at for at, _ in clock.alarms] == [clock.now + wait]
        assert pace.allows(20, 0)


def test_a_slow_batch_is_followed_by_others_but_not_by_all() -> None:
    pace, clock, asked = paced()
    assert pace.allows(1, 0)
    pace.went()
    assert not pace.allows(1, 1)
    assert not pace.allows(2, 1)
    assert [at for at, _ in clock.alarms] == [5.0]
    clock.wait()
    assert asked == [5.0]
    assert pace.allows(2, 1)
    pace.went()
    clock.now = 100.0
    assert not pace.allows(9, 2)
    assert clock.alarms == []


def test_only_a_wait_can_be_in_vain() -> None:
    pace, clock, _ = paced()
    pace.went()
    clock.now = 10.0
    pace.answered(turns=20, waiting=0)
    assert pace.allows(1, 1)  # another batch has been under way for long
    pace.went()
    assert not pace.allows(1, 0)


def test_an_answer_in_time_takes_the_place_of_the_spacing() -> None:
    pace, clock, _ = paced()
    pace.went()
    assert not pace.allows(1, 1)
    clock.now = 1.0
    pace.answered(turns=8, waiting=1)
    assert not pace.allows(1, 0)
    assert [at for at, _ in clock.alarms] == [2.0]
    pace.stop()
    assert clock.alarms == []


def test_a_batch_that_goes_leaves_no_alarm() -> None:
    pace, clock, _ = paced()
    pace.went()
    assert not pace.allows(1, 1)
    assert len(clock.alarms) == 1
    pace.went()
    assert clock.alarms == []
