"""There is always room for a higher number, whatever others have sent."""

import time
from typing import Any

import pytest
from accordant_runtime.types import Types
from accordant_runtime.wire.messages import Checker, MessageCodec
from accordant_runtime.wire.number_limits import AheadError, highest
from accordant_runtime.wire.values import HIGHEST, UnfitError

from tests.host.modules import generated
from tests.wire.test_messages import decode

PAXOS: Any = generated("paxos")
CODEC = MessageCodec(PAXOS, ("p1", "a1"))
YEAR = 365 * 24 * 3600


@pytest.fixture
def now(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """Return the time, which can be set."""
    clock = [1_800_000_000.0]
    monkeypatch.setattr(time, "time", lambda: clock[0])
    return clock


def test_who_was_sent_the_highest_number_can_go_on(now: list[float]) -> None:
    pushed = highest()
    assert pushed > HIGHEST
    now[0] += 1
    for number in (HIGHEST, HIGHEST + 1, pushed, pushed + 1, pushed + 1_000_000):
        ballot = PAXOS.Ballot(number, "p1")
        for message in (PAXOS.Prepare(ballot), PAXOS.Promise(ballot, (ballot, (2**64 - 1, b"x")))):
            assert decode(CODEC, CODEC.encode(message)) == message


def test_what_nobody_can_have_counted_to_is_ahead_of_its_time(now: list[float]) -> None:
    early = PAXOS.Accept(PAXOS.Ballot(highest() + 1, "p1"), "tea")
    with pytest.raises(AheadError, match="the current limit is"):
        decode(CODEC, CODEC.encode(early))
    now[0] += 1
    assert decode(CODEC, CODEC.encode(early)) == early


def test_there_is_room_for_thousands_of_years(now: list[float]) -> None:
    now[0] += 10_000 * YEAR
    assert highest() < 2**64 - 1
    now[0] += 10_000 * YEAR
    assert highest() == 2**64 - 1


def test_a_clock_that_is_back_takes_what_was_always_taken(now: list[float]) -> None:
    now[0] = 0
    assert highest() == HIGHEST


def test_an_application_is_held_to_the_same(now: list[float]) -> None:
    check = Checker(Types(PAXOS).of(PAXOS.Ballot), ("p1",))
    assert check.size(PAXOS.Ballot(highest(), "p1"), 100)
    with pytest.raises(UnfitError, match="the current limit is"):
        check.size(PAXOS.Ballot(highest() + 1, "p1"), 100)
