"""One wrong clock, or any few of many, must not get into the log."""

import asyncio
import time
from io import StringIO
from struct import pack as pack_numbers
from struct import unpack

import pytest
from accordant_runtime.replicated.log import clock
from accordant_runtime.replicated.log.batch import Header, pack, read_header, stamp
from accordant_runtime.replicated.log.clock import ASK, TELL

from tests.kv.scripted import Case, run

DAY = 86_400_000


def test_the_leader_says_what_time_it_is() -> None:
    async def body(case: Case) -> None:
        batch = pack(Header("s3", 9, 4, 4, case.service.clock.now() + DAY), [[b"DBSIZE"]])
        case.service.received("s3", b"S" + batch)
        (submitted,) = case.node.requests
        assert abs(read_header(submitted.command).time - case.service.clock.now()) < 5000
        assert stamp(submitted.command, 0) == stamp(batch, 0)

    run(body, "s1")


@pytest.mark.parametrize(
    ("ahead", "correction"),
    [
        ({"s2": 0, "s3": DAY}, 0),
        ({"s2": -DAY, "s3": 0}, 0),
        ({"s2": 500, "s3": 700}, 0),
        ({"s2": -DAY, "s3": -DAY}, -DAY),  # the leader's own is wrong
        ({"s2": DAY, "s3": DAY + 5}, DAY),
        ({"s3": -500}, 0),
    ],
)
def test_the_time_is_that_of_a_majority(ahead, correction, monkeypatch) -> None:
    monkeypatch.setattr(clock, "PATIENCE", 600)  # a slow start must not use it up
    log = StringIO()

    async def body(case: Case) -> None:
        await case.send("SET", "a", "1")
        (submitted,) = case.node.requests
        own = time.time() * 1000
        assert abs(read_header(submitted.command).time - own - correction) < 5000
        assert ("clock" in log.getvalue()) == bool(correction)

    run(body, "s1", ahead=ahead, log=log)


def test_a_clock_that_is_about_as_wrong_as_it_may_be_is_not_corrected_again_and_again() -> None:
    log = StringIO()

    async def body(case: Case) -> None:
        for wrong in range(900, 1100, 10):
            for ahead in (wrong, 1900 - wrong):
                now = int(time.time() * 1000)
                for peer in ("s2", "s3"):
                    case.service.clock.hear(peer, pack_numbers(">QQ", now, now + ahead))
        assert log.getvalue().count("clock") <= 1

    run(body, "s1", log=log)


def test_a_leader_that_knows_one_clock_of_three_submits_nothing_yet() -> None:
    async def body(case: Case) -> None:
        await case.send("SET", "a", "1")
        case.service.received("s3", b"S" + pack(Header("s3", 9, 4, 4), [[b"DBSIZE"]]))
        # An answer that took for ever says nothing.
        now = case.service.clock.now()
        case.service.received("s3", TELL + pack_numbers(">QQ", now - 5000, now))
        await asyncio.sleep(0.03)
        assert not case.node.requests
        case.node.ahead["s3"] = 0
        await case.until(lambda: case.node.requests)

    run(body, "s1", ahead={})


@pytest.mark.parametrize(("ahead", "correction"), [(-DAY, -DAY), (DAY, 0)])
def test_of_two_clocks_that_differ_the_slower_counts_if_no_other_is_heard(
    ahead: int, correction: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(clock, "PATIENCE", 3600.0)

    async def body(case: Case) -> None:
        await case.send("SET", "a", "1")
        assert not case.node.requests
        monkeypatch.setattr(clock, "PATIENCE", 0.0)
        await case.until(lambda: case.node.requests)
        own = time.time() * 1000
        found = read_header(case.node.requests[0].command).time
        assert abs(found - own - correction) < 5000

    run(body, "s1", ahead={"s3": ahead})


@pytest.mark.slow
def test_only_the_current_voters_clocks_count() -> None:
    async def body(case: Case) -> None:
        clock = case.service.clock

        def correction(*voters: str) -> float:
            case.node.code.voters = set(voters)
            clock.stop()
            clock.ask()
            return round((clock.now() - time.time() * 1000) / DAY, 2)

        case.node.peers = ("s2", "s3", "s4", "s5")
        assert correction("s1", "s4", "s5") == 1
        assert correction("s1", "s2", "s4") == 0  # s5 was removed
        assert correction("s1", "s4", "s5", "s6", "s7") == 0
        assert correction("s4") == 1
        assert correction("s1") == 0

    run(body, "s1", ahead={"s2": 0, "s3": 0, "s4": DAY, "s5": DAY})


def test_a_node_tells_its_clock() -> None:
    async def body(case: Case) -> None:
        case.service.received("s2", ASK + pack_numbers(">Q", 7))
        ((peer, told),) = case.node.sent
        assert peer == "s2"
        asked, own = unpack(">QQ", told.removeprefix(TELL))
        assert asked == 7
        assert abs(own - case.service.clock.now()) < 5000

    run(body, "s2")
