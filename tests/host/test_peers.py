"""What comes on a connection that should not: it ends that connection, and nothing else."""

import asyncio
import io
import json
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from random import Random
from typing import Any

import msgspec
import pytest
from accordant_runtime.contract import Message
from accordant_runtime.host.host import Host, Options
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.wire.fragments import BEGINNING, PIECE, Large, cut
from accordant_runtime.wire.frames import (
    BYTES,
    DEFAULT_LIMIT,
    FIRST_MESSAGE,
    HELLO,
    REFUSAL,
    FrameReader,
    frame,
)
from accordant_runtime.wire.hello import (
    FORMAT,
    Hello,
    decode_handshake,
    encode_hello,
    encode_refusal,
)
from accordant_runtime.wire.messages import MessageCodec
from accordant_runtime.wire.value_count import MOST_VALUES

from tests.host.applications import Recorder, eventually
from tests.host.clusters import configure
from tests.host.handshakes import handshake
from tests.host.modules import generated

PAXOS = generated("paxos")
SIZES = {"Proposer": 1, "Acceptor": 2, "Learner": 1}
NODES = ("p1", "a1", "a2", "l1")
ENCODE = msgspec.msgpack.Encoder().encode
CODEC = MessageCodec(PAXOS, NODES)
HELLO_FROM_A1 = Hello(FORMAT, "Paxos", PAXOS.SPEC_SHA256, "a1", "p1")


def greeting(sender: str, receiver: str) -> bytes:
    config, sockets = configure(PAXOS, SIZES)
    for each in sockets.values():
        each.close()
    return handshake(PAXOS, config, sender, receiver)


def encode(message: Message) -> bytes:
    """Return the frame of a small message."""
    data = CODEC.encode(message)
    assert isinstance(data, bytes)
    return data


PROMISE = encode(PAXOS.Promise(PAXOS.Ballot(1, "p1"), None))
BEGUN = frame(BEGINNING, b"\0\0\1\0\0\x11abc")  # of 256 bytes


@asynccontextmanager
async def one_node(directory: Path, **options: Any) -> AsyncIterator[tuple[Host, Recorder]]:
    """Run `p1`, which all others dial; the test plays the others."""
    config, sockets = configure(PAXOS, SIZES)
    for id in ("a1", "a2", "l1"):
        sockets[id].close()
    app = Recorder()
    async with Host(
        PAXOS,
        "p1",
        config,
        directory,
        app,
        listener=sockets["p1"],
        options=Options(**options),
        logger=node_logger("p1", "error"),
    ) as host:
        yield host, app


async def dial(host: Host) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    return await asyncio.open_connection("127.0.0.1", host.config.address.port)


async def greet(host: Host, sender: str = "a1") -> tuple[Any, asyncio.StreamWriter]:
    """Connect as a peer, and return once the node has said hello."""
    reader, writer = await dial(host)
    writer.write(greeting(sender, "p1"))
    for _ in range(3):
        header = await reader.readexactly(4)
        await reader.readexactly(int.from_bytes(header, "big"))
    return reader, writer


async def closed(reader: asyncio.StreamReader) -> bytes:
    """Return what comes until the node closes."""
    async with asyncio.timeout(10):
        try:
            return await reader.read()
        except ConnectionError:
            return b""


def pieces(large: Large, limit: int) -> bytes:
    """Return the frames of a message that goes in pieces."""
    return b"".join(part for piece in cut(large, limit) for part in piece)


MANY = ENCODE([[1, "p1"], [()] * MOST_VALUES])
STRANGE = {
    "unknown kind": frame(9, b""),
    "unknown message": frame(FIRST_MESSAGE + 99, b"\x90"),
    "late hello": encode_hello(HELLO_FROM_A1),
    "late refusal": frame(REFUSAL, ENCODE("no")),
    "not MessagePack": frame(FIRST_MESSAGE + 1, b"\xc1"),
    "wrong type": frame(FIRST_MESSAGE + 1, ENCODE(["x"])),
    "too much": PROMISE[:3] + bytes([PROMISE[3] + 1]) + PROMISE[4:] + b"\0",
    "too large": (1 << 30).to_bytes(4, "big") + b"\0\0",
    "too small": b"\0\0\0\1\0\0",
    "piece of nothing": frame(PIECE, b"abc"),
    "beginning within a message": BEGUN + BEGUN,
    "more than announced": BEGUN + frame(PIECE, bytes(254)),
    "too large a message": frame(BEGINNING, b"\xff\xff\xff\xff\0\x11"),
    "beginning without a size": frame(BEGINNING, b""),
    "malformed message in pieces": BEGUN + frame(PIECE, bytes(253)),
    "too many values": pieces(Large(FIRST_MESSAGE + 1, MANY), DEFAULT_LIMIT),
    "pieces in pieces": frame(BEGINNING, b"\0\0\0\6\0\3" + b"\0\0\0\0\0\x11"),
    "random bytes": b"GET / HTTP/1.1\r\n\r\n",
}


@pytest.mark.parametrize("name", STRANGE)
def test_a_frame_that_is_none_closes_its_connection_alone(name: str, tmp_path: Path) -> None:
    async def main() -> None:
        async with one_node(tmp_path) as (host, app):
            reader, writer = await greet(host)
            _, other_writer = await greet(host, "a2")
            writer.write(PROMISE + STRANGE[name] + PROMISE)
            await closed(reader)
            assert host.statistics.refused == {"frame": 1}
            assert host.statistics.received["a1"] == 1  # what came before was good
            other_writer.write(frame(BYTES, b"still here"))
            await app.until(lambda: app.bytes)
            assert app.bytes == [("a2", b"still here")]
            assert host.statistics.connected == {"a1": 0, "a2": 1, "l1": 0}
            assert not host.failed
            reader, again = await greet(host)  # it may come back
            for each in (writer, other_writer, again):
                each.close()

    asyncio.run(main())


def test_a_frame_that_ends_too_early_is_counted(tmp_path: Path) -> None:
    async def main() -> None:
        async with one_node(tmp_path) as (host, _):
            reader, writer = await greet(host)
            writer.write(PROMISE[:-1])
            writer.write_eof()
            await closed(reader)
            await eventually(lambda: host.statistics.refused)
            assert host.statistics.refused == {"frame": 1}
            assert host.statistics.received["a1"] == 0
            writer.close()

    asyncio.run(main())


GREETINGS = {
    "other format": Hello(FORMAT - 1, "Paxos", PAXOS.SPEC_SHA256, "a1", "p1"),
    "other protocol": Hello(FORMAT, "Raft", PAXOS.SPEC_SHA256, "a1", "p1"),
    "other spec": Hello(FORMAT, "Paxos", "0" * 64, "a1", "p1"),
    "other receiver": Hello(FORMAT, "Paxos", PAXOS.SPEC_SHA256, "a1", "a2"),
    "a stranger": Hello(FORMAT, "Paxos", PAXOS.SPEC_SHA256, "x1", "p1"),
    "the node itself": Hello(FORMAT, "Paxos", PAXOS.SPEC_SHA256, "p1", "p1"),
}
REASONS = {
    "other format": "speaks format 3, this node 4",
    "other protocol": "runs the protocol 'Raft', this node Paxos",
    "other spec": "another version of Paxos",
    "other receiver": "expected to reach 'a2', but this node is p1",
    "a stranger": "no other node of the cluster is called 'x1'",
    "the node itself": "no other node of the cluster is called 'p1'",
}


@pytest.mark.parametrize("name", GREETINGS)
def test_who_does_not_fit_is_told_why(name: str, tmp_path: Path) -> None:
    async def main() -> None:
        async with one_node(tmp_path) as (host, _):
            reader, writer = await dial(host)
            _, *rest = FrameReader().feed(greeting("a1", "p1"))
            said = b"".join(frame(kind, bytes(body)) for kind, body in rest)
            writer.write(encode_hello(GREETINGS[name]) + said + PROMISE)
            answer = await closed(reader)
            ((kind, body),) = FrameReader().feed(answer)
            assert kind == REFUSAL
            assert REASONS[name] in msgspec.msgpack.decode(body)
            assert host.statistics.refused == {
                "cluster" if "called" in REASONS[name] else "hello": 1
            }
            assert set(host.statistics.connected.values()) == {0}
            writer.close()

    asyncio.run(main())


@pytest.mark.parametrize(
    "data",
    [
        PROMISE,
        frame(HELLO, b"\x90"),
        frame(HELLO, ENCODE(["x"] * 5)),
        frame(REFUSAL, ENCODE("no")),
        (5000).to_bytes(4, "big") + b"\0\0",
    ],
)
def test_no_frame_but_a_hello_comes_first(data: bytes, tmp_path: Path) -> None:
    async def main() -> None:
        async with one_node(tmp_path) as (host, _):
            reader, writer = await dial(host)
            writer.write(data)
            assert await closed(reader) == b""
            assert host.statistics.refused == {"frame": 1}
            writer.close()

    asyncio.run(main())


def test_who_says_nothing_is_not_waited_for(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def main() -> None:
        monkeypatch.setattr("accordant_runtime.host.network.peers.HANDSHAKE_SECONDS", 0.05)
        monkeypatch.setattr("accordant_runtime.host.network.peers.MOST_STRANGERS", 2)
        async with one_node(tmp_path) as (host, _):
            reader, writer = await dial(host)
            await closed(reader)
            assert host.statistics.refused == {"handshake": 1}
            monkeypatch.setattr("accordant_runtime.host.network.peers.HANDSHAKE_SECONDS", 10)
            many = [await dial(host) for _ in range(3)]
            assert await closed(many[0][0]) == b""  # the oldest makes room
            assert host.statistics.refused == {"handshake": 1, "strangers": 1}
            peer = await greet(host)
            assert host.statistics.connected["a1"] == 1
            assert await closed(many[1][0]) == b""
            for _, each in (*many, peer, (reader, writer)):
                each.close()

    asyncio.run(main())


@asynccontextmanager
async def dialed(
    directory: Path, app: Recorder, first: bytes
) -> AsyncIterator[tuple[Host, list[tuple[int, bytes]]]]:
    """Run `a1`, which dials `p1`; the test plays that one, says `first`, and keeps what comes."""
    config, sockets = configure(PAXOS, SIZES)
    for id in ("a2", "l1"):
        sockets[id].close()
    heard: list[tuple[int, bytes]] = []
    ended = asyncio.Event()

    async def listen(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(first)
        heard.extend(FrameReader().feed(await closed(reader)))
        writer.close()
        ended.set()

    server = await asyncio.start_server(listen, sock=sockets["p1"])
    async with Host(
        PAXOS,
        "a1",
        config,
        directory,
        app,
        listener=sockets["a1"],
        logger=node_logger("a1", "error"),
    ) as host:
        yield host, heard
    await ended.wait()
    server.close()
    await server.wait_closed()


def test_what_comes_with_a_hello_may_be_as_large_as_any_frame(tmp_path: Path) -> None:
    async def main() -> None:
        accept = encode(PAXOS.Accept(PAXOS.Ballot(1, "p1"), bytes(100_000)))
        async with dialed(tmp_path, Recorder(), greeting("p1", "a1") + accept) as (host, _):
            await eventually(lambda: host.statistics.received["p1"] or host.statistics.refused)
            assert host.statistics.refused == {}
            assert host.statistics.connected["p1"] == 1

    asyncio.run(main())


class Parting(Recorder):
    """Takes leave of `p1` some turns of the event loop after it was told to stop."""

    async def stop(self) -> None:
        for _ in range(5):
            await asyncio.sleep(0)
        self.node.send("p1", b"goodbye")


def test_a_node_that_stops_still_talks_to_those_it_has_dialed(tmp_path: Path) -> None:
    async def main() -> None:
        async with dialed(tmp_path, Parting(), greeting("p1", "a1")) as (host, heard):
            await eventually(lambda: host.statistics.connected["p1"])
        assert heard[-1] == (BYTES, b"goodbye")

    asyncio.run(main())


def test_a_new_connection_takes_the_place_of_the_old_one(tmp_path: Path) -> None:
    async def main() -> None:
        async with one_node(tmp_path) as (host, app):
            old, old_writer = await greet(host)
            _, writer = await greet(host)
            assert await closed(old) == b""
            writer.write(frame(BYTES, b"new"))
            await app.until(lambda: app.bytes)
            assert host.statistics.connected["a1"] == 1
            assert host.statistics.refused == {}
            for each in (old_writer, writer):
                each.close()

    asyncio.run(main())


def test_what_was_sent_before_there_was_a_connection_arrives_after_the_hello(
    tmp_path: Path,
) -> None:
    async def main() -> None:
        async with one_node(tmp_path) as (host, _):
            assert await host.request(PAXOS.Propose("tea"))
            reader, writer = await greet(host)
            expected = encode(PAXOS.Prepare(PAXOS.Ballot(1, "p1")))
            assert await reader.readexactly(len(expected)) == expected
            writer.close()

    asyncio.run(main())


@pytest.mark.ci
def test_a_peer_waits_while_the_inbox_is_full(tmp_path: Path) -> None:
    async def main() -> None:
        async with one_node(tmp_path, inbox_limit=20, batch_limit=5) as (host, _):
            reader, writer = await greet(host)
            writer.write(PROMISE * 5000)
            await eventually(lambda: host.statistics.received["a1"] == 5000)
            await eventually(lambda: host.statistics.ignored.get("Promise") == 5000)
            assert host._peers is not None
            assert not host._peers.held
            writer.close()
            await closed(reader)

    asyncio.run(main())


def test_a_node_that_stops_finishes_what_it_has_written(tmp_path: Path) -> None:
    async def main() -> None:
        async with one_node(tmp_path) as (host, _):
            reader, writer = await greet(host)
            assert host.send("a1", bytes(20_000_000))
            await asyncio.sleep(0)
            rest = asyncio.create_task(closed(reader))
        frames = FrameReader()
        assert {kind for kind, _ in frames.feed(await rest)} == {BEGINNING, PIECE}
        assert frames.pending == 0  # the message is not whole, but each piece is
        writer.close()

    asyncio.run(main())


# --- fuzz ----------------------------------------------------------------------------------------


def mutant(random: Random) -> bytes:
    """Return bytes that look more or less like frames."""
    ballot = PAXOS.Ballot(random.randrange(3), random.choice(NODES))
    good = [
        PROMISE,
        encode(PAXOS.Promise(ballot, (ballot, random.choice(["x", b"y", (1, (2.5,))])))),
        encode(PAXOS.Accepted(ballot, random.randrange(2**40))),
        encode_hello(HELLO_FROM_A1),
        frame(BYTES, random.randbytes(5)),
        pieces(Large(BYTES, random.randbytes(50)), 30),
        pieces(Large(FIRST_MESSAGE + 1, PROMISE[6:]), 9),
        frame(PIECE, random.randbytes(5)),
    ]
    data = bytearray(b"".join(random.choices(good, k=random.randrange(1, 4))))
    kind = random.randrange(6)
    if kind == 0:
        return random.randbytes(random.randrange(1, 40))
    if kind == 1:
        return bytes(data[: random.randrange(len(data))])
    for _ in range(random.randrange(1, 4)):
        place = random.randrange(len(data))
        if kind == 2:
            data[place] ^= 1 << random.randrange(8)
        elif kind == 3:
            data[place] = random.choice((0, 1, 0x7F, 0x80, 0xC0, 0xC1, 0xC7, 0xD9, 0xDF, 0xFF))
        elif kind == 4:
            del data[place : place + random.randrange(1, 5)]
            data = data or bytearray(b"\0")
        else:
            data[place:place] = random.randbytes(random.randrange(1, 5))
    return bytes(data)


async def fuzz(host: Host, count: int, seed: int) -> None:
    """Send `count` malformed inputs, each on a connection of its own, before and after a hello."""
    random = Random(seed)
    hello = greeting("a1", "p1")
    for number in range(count):
        reader, writer = await dial(host)
        writer.write((hello if number % 4 else b"") + mutant(random))
        writer.write_eof()
        await closed(reader)
        writer.close()


def descriptors() -> int:
    return len(os.listdir("/proc/self/fd"))


async def survive(directory: Path, count: int) -> None:
    async with one_node(directory) as (host, app):
        other, writer = await greet(host, "a2")
        await fuzz(host, 20, 0)
        before, tasks = descriptors(), len(asyncio.all_tasks())
        await fuzz(host, count, 1)
        await eventually(lambda: not host._peers.strangers)  # type: ignore[union-attr]
        await eventually(lambda: descriptors() <= before)
        assert len(asyncio.all_tasks()) <= tasks
        assert not host.failed
        assert sum(host.statistics.refused.values()) > count / 4
        writer.write(frame(BYTES, b"still here"))
        await app.until(lambda: ("a2", b"still here") in app.bytes)
        writer.close()
        await closed(other)


@pytest.mark.slow
def test_malformed_input_changes_nothing(tmp_path: Path) -> None:
    asyncio.run(survive(tmp_path, 2000))


@pytest.mark.soak("test_malformed_input_changes_nothing")
def test_100_000_malformed_inputs_change_nothing(tmp_path: Path) -> None:
    asyncio.run(survive(tmp_path, 100_000))


def test_a_node_that_is_refused_says_so_once_and_tries_again(tmp_path: Path) -> None:
    async def main() -> None:
        config, sockets = configure(PAXOS, SIZES)
        for id in ("p1", "l1"):
            sockets[id].close()
        tries: list[Hello] = []

        async def refuse(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            header = await reader.readexactly(6)
            body = await reader.readexactly(int.from_bytes(header[:4], "big") - 2)
            hello = decode_handshake(HELLO, body)
            assert isinstance(hello, Hello)
            tries.append(hello)
            writer.write(encode_refusal("not today"))
            writer.close()

        log = io.StringIO()
        server = await asyncio.start_server(refuse, sock=sockets["a2"])
        async with Host(
            PAXOS,
            "a1",
            config,
            tmp_path,
            listener=sockets["a1"],
            logger=node_logger("a1", "error", log),
        ) as host:
            await eventually(lambda: len(tries) == 3)
            assert tries[0] == Hello(FORMAT, "Paxos", PAXOS.SPEC_SHA256, "a1", "a2")
            assert host.statistics.connected["a2"] == 0
        server.close()
        await server.wait_closed()
        (line,) = log.getvalue().splitlines()
        said = json.loads(line)
        assert (said["event"], said["peer"], said["reason"]) == (
            "refused by peer",
            "a2",
            "not today",
        )

    asyncio.run(main())
