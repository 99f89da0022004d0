"""Mistakes in a class or its deployment: they are refused or reported, and lose nothing."""

import asyncio
import datetime
import json
import random
import signal
import subprocess
import sys
import threading
import time
import uuid
from collections import defaultdict, deque
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from zoneinfo import ZoneInfo

import msgspec
import pytest
from accordant_runtime import ConfigError, replicated
from accordant_runtime.payloads import PayloadError, encode
from accordant_runtime.replicated.classes import Class, versions
from accordant_runtime.replicated.divergence.outcomes import Outcomes
from accordant_runtime.replicated.errors import outcome, returned
from accordant_runtime.replicated.log.batch import Header, pack
from accordant_runtime.replicated.user_objects import encoding as state
from accordant_runtime.replicated.user_objects.objects import INVOKE, ObjectMachine

from tests.replicated.clusters import DIVERGING, Replicas, addresses, run, until


class Store:
    def __init__(self) -> None:
        self.items: dict[object, Any] = {}
        self.groups: defaultdict[str, Any] = defaultdict(dict)

    def put(self, key: object, value: object = None) -> int:
        self.items[key] = value
        return len(self.items)

    def callback(self, key: object) -> None:
        self.items[key] = lambda: 0

    def group(self, name: str) -> None:
        self.groups[name]["members"] = defaultdict(list)

    def draw(self) -> None:
        self.put(replicated.uuid4(), replicated.random().random())

    def gamble(self) -> None:
        self.put("voucher", uuid.uuid4())

    def give_up(self) -> None:
        raise KeyboardInterrupt

    def interrupt(self) -> None:
        signal.raise_signal(signal.SIGUSR1)

    @replicated.read
    def members(self, name: str) -> object:
        return self.groups["none"], self.groups[name]["members"]["x"]


class Extended(Store):
    def put(self, key: object, value: object = None, ttl: int = 0) -> int:
        return super().put(key, value)

    def clear(self) -> None:
        self.items.clear()


class Picky(Store):
    def put(self, key: object, value: object = None) -> int:
        if value is None:
            raise ValueError("no value")
        return super().put(key, value)


def call(machine: ObjectMachine, method: str, *arguments: object) -> Any:
    command = [INVOKE, b"1", method.encode(), state.dumps([arguments, {}])]
    if method in machine.class_.reads:
        return outcome(machine.read([command], 0)[0])
    index = machine.index + 1
    replies = machine.apply(index, pack(Header("s1", 1, index, index), [command]), None, None)
    assert replies is not None
    return outcome(replies[0])


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("size", [0, 300_000])
def test_the_call_that_stores_an_unsavable_value_reports_it(size: int) -> None:
    machine = ObjectMachine(versions(Store))
    for _ in range(4):  # which uses up the budget for the large state
        call(machine, "put", "many", list(range(size)))
    with pytest.raises(PayloadError, match=r"`callback` was executed, but the attribute `items`"):
        call(machine, "callback", "a")
    assert call(machine, "put", "b") == 3
    if not size:
        with pytest.raises(PayloadError, match="`function`"):
            call(machine, "callback", "c")


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("size", [0, 300_000])
def test_a_read_adds_no_key_to_a_defaultdict(size: int) -> None:
    machine = ObjectMachine(versions(Store))
    for _ in range(4):
        call(machine, "put", "many", list(range(size)))
    with pytest.raises(KeyError):
        call(machine, "members", "a")
    call(machine, "group", "a")
    assert call(machine, "members", "a") == ({}, [])
    assert machine.instance.groups == {"a": {"members": {}}}


@pytest.mark.parametrize("handler", [lambda *_: sys.exit(), signal.default_int_handler])
def test_only_a_signal_interrupts_a_method(handler: Any) -> None:
    machine = ObjectMachine(versions(Store))
    with pytest.raises(replicated.RemoteError, match="KeyboardInterrupt"):
        call(machine, "give_up")
    before = signal.signal(signal.SIGUSR1, handler)
    try:
        with pytest.raises((SystemExit, KeyboardInterrupt)):
            call(machine, "interrupt")
    finally:
        signal.signal(signal.SIGUSR1, before)


def test_deterministic_randomness_differs_between_calls_but_not_between_replicas() -> None:
    one, other = ObjectMachine(versions(Store)), ObjectMachine(versions(Store))
    for machine in [one, other] * 5:
        call(machine, "draw")
    assert one.instance.items == other.instance.items
    assert len(set(one.instance.items.values())) == 5
    # Stored logs depend on the seed.
    assert str(next(iter(one.instance.items))) == "85ef385a-6b7e-4e01-b003-0e226d34c25f"
    with pytest.raises(RuntimeError, match="only for the methods"):
        replicated.uuid4()


@dataclass
class Ticket:
    id: uuid.UUID = field(default_factory=uuid.uuid4)


def _shuffled(items: list[int]) -> None:
    random.shuffle(items)


class Careless:
    def stamp(self) -> object:
        return time.time(), [datetime.datetime.now() for _ in "a"]

    def open(self) -> object:
        from secrets import token_hex

        _shuffled([])
        return Ticket(), token_hex(), random.Random(1).random(), replicated.now()

    @replicated.read
    def age(self) -> float:
        return time.monotonic()


@pytest.mark.ci
def test_clocks_and_randomness_are_found_with_their_lines() -> None:
    lines = Path(__file__).read_text().splitlines()
    found = {name: lines[int(at.split(":")[-1]) - 1] for at, name, _ in Class(Careless).hazards()}
    assert "@dataclass" in found.pop("uuid.uuid4")
    assert found.keys() == {"time.time", "datetime.now", "random.shuffle", "secrets.token_hex"}
    assert all(name.partition(".")[2] in line for name, line in found.items())
    unseeded = Class(lambda: SimpleNamespace(dice=random.Random(), n=0))
    assert [name for _, name, _ in unseeded.hazards()] == ["dice"]


def test_mutable_class_attributes_are_found() -> None:
    @dataclass
    class Job:
        tags = ["shared"]

    class Jobs:
        last, DEFAULT, limit, own = Ticket(), Ticket(), (1, 2), Ticket()

        def __init__(self) -> None:
            self.own = Ticket()

        def add(self) -> object:
            return Job()

    assert Class(Jobs).unsaved() == ["Jobs.last", "Job.tags"]


@pytest.mark.slow
def test_a_call_that_a_member_cannot_run_is_refused(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Store, "s2", "s3")
        await nodes["s2"].put("a")
        await nodes.start(Extended, "s1")
        for refused in (nodes["s1"].clear, lambda: nodes["s1"].put("b", ttl=1)):
            with pytest.raises(replicated.Unavailable, match="the code on s2, s3 cannot run"):
                await refused()
        due = datetime.datetime(2027, 1, 1, tzinfo=ZoneInfo("Europe/Berlin"))
        assert await nodes["s1"].put("b", deque([due], 2)) == 2
        assert repr((await nodes["s3"].items)["b"]) == repr(deque([due], 2))
        await nodes.stop("s2", "s3")
        await nodes.start(Extended, "s2", "s3")
        await until(lambda: not nodes.runners["s1"].service._reports.lacking(1, "clear", 0, ()))
        await nodes["s1"].clear()
        assert await nodes["s2"].items == {}

    run(body, tmp_path)


@pytest.mark.ci
def test_a_member_of_the_previous_release_gets_payloads(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Store, "s1", "s2")
        for runner in nodes.runners.values():
            runner.service.received("s3", b"H" + msgspec.msgpack.encode([[1], 0, {}]))
        with pytest.raises(PayloadError, match="`deque`"):
            await nodes["s1"].put("a", deque())
        await nodes["s1"].put("a", ticket := Ticket())
        assert [await one.items for one in nodes.values()] == [{"a": ticket}] * 2
        service, log = nodes.runners["s1"].service, nodes.code("s1").entry.values()
        assert any(encode(ticket) in entry for entry in log if entry)
        reply = service.read_replies(service.pack_replies([returned(ticket)]) or b"")
        assert reply == [b"r" + encode(ticket)]

    run(body, tmp_path)


@pytest.mark.ci
def test_a_call_that_stops_the_node_can_be_skipped(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Extended)
        await asyncio.gather(nodes["s1"].put("a"), nodes["s1"].clear(), nodes["s1"].put("b"))
        await nodes.stop()
        advice = await nodes.refusal(Store, "s1")
        index = int(advice.partition("skip_calls={")[2].removesuffix(": 'clear'}`"))
        assert "lacks" in await nodes.refusal(Store, "s1", skip_calls={index: "other"})
        await nodes.start(Store, skip_calls={index: "clear"})
        await until(lambda: nodes.code("s1").base >= index)
        await nodes.stop(kill=True)
        await nodes.start(Store)
        assert list(await nodes["s1"].items) == ["a", "b"]

    run(body, tmp_path, 1)


@pytest.mark.regression
@pytest.mark.ci
def test_a_replay_never_turns_a_success_into_a_failure(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Store)
        await nodes["s1"].put("a")
        await nodes.stop(kill=True)
        (tmp_path / "s1/application/digests").unlink(missing_ok=True)  # as if it were older
        for options in ({}, {"repair_from": "s1"}):
            reason = await nodes.refusal(Picky, "s1", **options)
            assert "raises ValueError: no value, but the call succeeded in the last run" in reason
        await nodes.start(Store)
        assert await nodes["s1"].items == {"a": None}

    run(body, tmp_path, 1)


@pytest.mark.regression
@pytest.mark.ci
def test_a_replay_never_turns_a_failure_into_a_success(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Picky)
        with pytest.raises(ValueError, match="no value"):
            await nodes["s1"].put("a")
        await nodes.stop(kill=True)
        assert "`put`, which succeeds, but raised" in await nodes.refusal(Store, "s1")

    run(body, tmp_path, 1)


@pytest.mark.regression
@pytest.mark.ci
def test_a_repair_stops_at_a_call_that_other_nodes_may_have_acknowledged(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Store)
        await nodes["s1"].gamble()
        voucher = await nodes["s1"].items
        await nodes.stop()
        assert "diverged from its last run" in await nodes.refusal(Store, "s1")
        await nodes.start(Store, repair_from="s1")
        await until(lambda: nodes.code("s1").base)
        await nodes["s1"].put("late")
        await nodes.stop(kill=True)
        for path in (tmp_path / "s1/application/outcomes").iterdir():
            path.unlink()  # as if it had only stored the entry
        assert "may have succeeded" in await nodes.refusal(Picky, "s1", repair_from="s1")
        await nodes.start(Store, repair_from="s1")
        assert await nodes["s1"].items == voucher | {"late": None}

    run(body, tmp_path, 1)


@pytest.mark.regression
@pytest.mark.ci
def test_an_attribute_with_data_goes_only_on_request(tmp_path: Path) -> None:
    class Counting(Store):
        def __init__(self) -> None:
            super().__init__()
            self.calls, self.unused = 0, Ticket(uuid.UUID(int=0))

        def put(self, key: object, value: object = None) -> int:
            self.calls += 1
            return super().put(key, value)

    async def body(nodes: Replicas) -> None:
        await nodes.start(Counting)
        await nodes["s1"].put("a")
        await nodes.stop()
        assert "`drop_attributes=['calls']`" in await nodes.refusal(Store, "s1")
        await nodes.start(Store, drop_attributes=["calls"])
        await until(lambda: nodes.code("s1").base)
        await nodes.stop()
        await nodes.start(Store)
        assert await nodes["s1"].items == {"a": None}

    run(body, tmp_path, 1)
    options: Any
    for options in ({"drop_attributes": "calls"}, {"skip_calls": [3]}, {"skip_calls": {"a": 3}}):
        with pytest.raises(ConfigError, match=next(iter(options))):
            replicated.start(Store, "s1", addresses(1), tmp_path, **options)


def test_outcomes_survive_torn_lines_and_go_with_the_log(tmp_path: Path) -> None:
    outcomes = Outcomes(tmp_path)
    for index in range(1, 3001):
        outcomes.begin(index, 10**12)
        outcomes.end([0, 2] * (index % 2))
    outcomes.forget(2000)
    outcomes.begin(3001, 5)
    outcomes._write(b"\n3002 5 1")
    outcomes.close()
    known = Outcomes(tmp_path).known
    assert [known[index, 10**12] for index in (2001, 3000)] == [{0, 2}, set()]
    assert (known[3001, 5], (3002, 5) in known, (1, 10**12) in known) == (None, False, False)


@pytest.mark.ci
def test_a_call_returns_when_its_own_node_fails_or_stalls(tmp_path: Path) -> None:
    entered, resume = threading.Event(), threading.Event()

    class Stuck(Store):
        def wait(self) -> None:
            entered.set()
            resume.wait()

    with replicated.start(
        Stuck, "s1", addresses(1), tmp_path, timeout=0.5, harmless=DIVERGING
    ) as store:
        try:
            while not entered.is_set():
                with pytest.raises((replicated.Unavailable, replicated.Uncertain)):
                    store.wait()
            for stalled in (store.wait, replicated.Lock(store, "a").holder):
                with pytest.raises(replicated.Uncertain, match="did not respond"):
                    stalled()
        finally:
            resume.set()

    async def body(nodes: Replicas) -> None:
        await nodes.start(Stuck)
        await nodes["s1"].put("a")
        nodes.runners["s1"].service.machine._call = None  # type: ignore[assignment]
        with pytest.raises(replicated.Uncertain, match="not callable"):
            await nodes["s1"].put("b")

    run(body, tmp_path / "other", 1)


PROGRAM = """
import os, sys, time
from accordant_runtime import HostError, replicated

class Counter:
    n = 0
    def add(self): self.n += 1; self.log(time.time()); return self.n
    def log(self, time): pass
    def crash(self): os._exit(3)

options = {"harmless": ["time.time"], **eval(sys.argv[2])}
with replicated.start(Counter, "s1", {"s1": sys.argv[1]}, "data", **options) as counter:
    print(counter.add(), flush=True)
    if not os.fork():
        try: counter.add()
        except HostError as error: sys.exit(print(error))
    os.wait()
    counter.crash()
"""


@pytest.mark.slow
def test_a_fork_a_clock_and_a_method_that_ends_the_process(tmp_path: Path) -> None:
    def started(options: str) -> tuple[list[str], dict[str, Any]]:
        command = [sys.executable, "-Wignore", "-c", PROGRAM, address, options]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=60)
        assert done.returncode == 3, done.stderr
        events = map(json.loads, done.stderr.splitlines())
        return done.stdout.splitlines(), {event["event"]: event for event in events}

    address = addresses(1)["s1"]
    printed, log = started("{}")
    assert printed == ["1", "s1 belongs to the process that opened it; open it after the fork"]
    printed, log = started("{}")
    assert printed == []
    printed, log = started(
        f"dict({log['the last run ended in this entry']['advice'].split('`')[1]})"
    )
    assert (printed[0], log["calls skipped by the operator"]["calls"]) == ("2", 1)
