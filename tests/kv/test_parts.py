"""A large state goes in files: written, read, and got from another node, while the keys change."""

import asyncio
import shutil
from collections import namedtuple
from collections.abc import Coroutine
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest
from accordant_runtime.host.application import Node
from accordant_runtime.kv import snapshots
from accordant_runtime.kv.machine import Machine
from accordant_runtime.kv.options import Options
from accordant_runtime.kv.snapshot_format import File, ImageError, files_of, write
from accordant_runtime.replicated.log import snapshot_files
from accordant_runtime.replicated.log.batch import Header, pack
from accordant_runtime.replicated.log.compaction import Compactor
from accordant_runtime.replicated.log.disk_space import Disk
from accordant_runtime.replicated.log.loading import Loading
from accordant_runtime.replicated.log.snapshot_files import ASK, GIVE, Files
from prometheus_client import CollectorRegistry

from tests.host.modules import generated

RAFT = generated("raft")
OPTIONS = Options(log_bytes=10**9, part_bytes=20_000)


class Kept:
    """A node that takes every state, and the service's part of it."""

    def __init__(self, directory: Path) -> None:
        self.states: list[bytes] = []
        self.module = RAFT
        self.others: dict[str, Files] = {}
        self.files = Files(directory, self.send)
        self.machine = Machine()
        self.keeper = Compactor(
            cast(Node, self), asyncio.get_running_loop(), OPTIONS, self.files, snapshots
        )

    def send(self, peer: str, body: bytes) -> bool:
        """Send to another one, which knows this one as `s1`."""
        other = self.others[peer]
        (other.give if body[:1] == ASK else lambda _, rest: other.take(rest))("s1", body[1:])
        assert body[:1] in (ASK, GIVE)
        return True

    def request(self, request: Any) -> asyncio.Future[bool]:
        self.states.append(request.state)
        future: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        future.set_result(True)
        return future

    def apply(self, *commands: list[bytes]) -> None:
        index = self.machine.index + 1
        self.keeper.grow(self.machine, 1)
        self.machine.apply(index, pack(Header("s1", 1, index, index, index), commands))

    async def next_state(self) -> bytes:
        """Have the state handed over as it is now."""
        count = len(self.states)
        self.keeper.relieve(self.machine)
        async with asyncio.timeout(30):
            while len(self.states) == count or self.keeper._writing is not None:
                await asyncio.sleep(0.001)
        return self.states[-1]


def run(body: Coroutine[Any, Any, None]) -> None:
    asyncio.run(body)


async def loaded(state: bytes, files: Files) -> Machine:
    found: asyncio.Future[Machine] = asyncio.get_running_loop().create_future()
    Loading(state, files, found.set_result, print, lambda: None, found.set_exception, snapshots)
    return await found


def filled(node: Kept) -> None:
    for number in range(0, 2000, 100):
        node.apply(*([b"SET", b"%d" % n, b"v" * 50] for n in range(number, number + 100)))
    node.apply([b"IN", b"5", b"SET", b"elsewhere", b"1"])


@pytest.mark.ci
def test_a_state_in_files_is_the_state(tmp_path: Path) -> None:
    async def body() -> None:
        node = Kept(tmp_path)
        filled(node)
        node.apply([b"SET", b"last", b"1"])
        whole = b"".join(write(node.machine))
        state = await node.next_state()
        assert len(files_of(state)) > 3
        assert len(state) < 30_000 + 200 * len(files_of(state))
        assert b"".join(write(await loaded(state, node.files))) == whole
        # Of what has not changed, the files stay; the others go.
        node.apply([b"SET", b"1", b"new"])
        later = await node.next_state()
        before, after = ({file.sha256 for file in files_of(one)} for one in (state, later))
        assert len(before - after) == len(after - before) == 1
        async with asyncio.timeout(30):
            while {path.name for path in tmp_path.iterdir()} != after:
                await asyncio.sleep(0.001)

    run(body())


@pytest.mark.ci
def test_a_few_large_values_are_split_into_files_too(tmp_path: Path) -> None:
    async def body() -> None:
        kept = Kept(tmp_path)
        kept.apply(*([b"SET", b"%d" % key, b"v" * 100_000] for key in range(8)))
        state = await kept.next_state()
        assert len(files_of(state)) == 8
        again = await loaded(state, kept.files)
        assert b"".join(write(again)) == b"".join(write(kept.machine))

    run(body())


@pytest.mark.ci
def test_another_node_gets_what_it_lacks(tmp_path: Path) -> None:
    async def body() -> None:
        one, other = Kept(tmp_path / "one"), Kept(tmp_path / "other")
        one.others["s2"], other.others["s1"] = other.files, one.files
        one.others["s1"] = other.files  # which is how `other` is answered
        filled(one)
        state = await one.next_state()
        files = files_of(state)
        ready = other.files.fetch("s1", files)
        assert ready is not None
        again = other.files.fetch("s1", files)
        assert again is not None
        assert not await again  # it is under way
        assert await ready
        assert other.files.fetch("s1", files) is None
        whole = b"".join(write(one.machine))
        assert b"".join(write(await loaded(state, other.files))) == whole
        assert one.files.are_lent
        one.files.sweep([])  # not while another node needs them
        assert one.files.has(files[0].sha256)
        # What is not there is not waited for.
        nothing = other.files.fetch("s1", [File("0" * 64, 1, 1)])
        assert nothing is not None
        assert not await nothing

    run(body())


def test_a_dead_sender_does_not_block_the_transfer(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def body() -> None:
        asked: list[str] = []
        files = Files(tmp_path, lambda peer, _: not asked.append(peer))
        wanted = [File(f"{number:064}", 1, 1) for number in range(50)]
        first = files.fetch("dead", wanted)
        second = files.fetch("successor", wanted)
        assert first is not None
        assert second is not None
        await asyncio.wait([first, second])
        assert (first.cancelled(), second.result()) == (True, False)
        monkeypatch.setattr(snapshot_files, "PATIENCE", 0.001)
        third = files.fetch("successor", wanted)
        assert third is not None
        assert not await third
        assert (
            # Not once for every file.
            asked == ["successor"] * snapshot_files.AT_ONCE * snapshot_files.TRIES
        )  # not per file

    run(body())


def test_a_busy_link_loses_no_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    class Busy(Kept):
        attempts = 0

        def send(self, peer: str, body: bytes) -> bool:
            self.attempts += 1
            return self.attempts > 3 and super().send(peer, body)

    async def body() -> None:
        sender, receiver = Busy(tmp_path / "sender"), Busy(tmp_path / "receiver")
        sender.others["s1"], receiver.others["s1"] = receiver.files, sender.files
        file = File(await sender.files.write(b"part"), 4, 1)
        assert await receiver.files.fetch("s1", [file])
        assert await receiver.files.read(file) == b"part"

    monkeypatch.setattr(snapshot_files, "TRIES", 1)
    run(body())


@pytest.mark.ci
def test_a_damaged_file_is_noticed(tmp_path: Path) -> None:
    async def body() -> None:
        node = Kept(tmp_path)
        filled(node)
        state = await node.next_state()
        path = tmp_path / files_of(state)[1].sha256
        path.write_bytes(path.read_bytes().replace(b"v", b"w", 1))
        with pytest.raises(ImageError, match="is damaged"):
            await loaded(state, node.files)
        path.unlink()
        with pytest.raises(ImageError, match="cannot be read"):
            await loaded(state, node.files)

    run(body())


Usage = namedtuple("Usage", ["total", "used", "free"])


def test_all_nodes_hear_of_a_full_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def body() -> None:
        free, relieved, sent = [1e9], list[int](), list[tuple[str, bytes]]()
        monkeypatch.setattr(shutil, "disk_usage", lambda _: Usage(10**10, 0, free[0]))
        node = SimpleNamespace(
            id="s1",
            peers=("s2",),
            code=SimpleNamespace(voters={"s1", "s2"}),
            directory=tmp_path / "none",
            registry=CollectorRegistry(),
            logger=SimpleNamespace(error=lambda *_: None, info=lambda *_: None),
            send=lambda peer, body: sent.append((peer, body)),
        )
        loop = asyncio.get_running_loop()
        disk = Disk(cast(Node, node), loop, lambda: (10**8, False), lambda: relieved.append(1))

        def look() -> tuple[str, ...]:
            disk.stop()
            disk.look()
            return disk.full

        assert (look(), sent) == ((), [])
        free[0] = 1.6e8  # less than the reserve and the next state
        for _ in range(4):  # the files of the state before may go in a moment
            assert (look(), sent) == ((), [])
        assert (look(), sent.pop(), relieved) == (("s1",), ("s2", b"F\1"), [1])
        free[0] = 1.8e8  # it would soon be full again
        assert look() == ("s1",)
        free[0] = 1e9
        sent.clear()
        assert (look(), sent) == ((), [("s2", b"F\0")])
        for said, full in ((b"\1", ["s2"]), (b"\0", [])):
            disk.hear("s2", said)
            assert list(disk.full) == full
        disk.hear("s3", b"\1")  # a learner, or a node that was removed
        assert not disk.full
        free[0] = 1e7  # it has to stop at once
        assert look() == ("s1",)
        disk.stop()

    run(body())
