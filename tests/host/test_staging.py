"""A node goes on while a large value is written, and its step comes when that is durable."""

import asyncio
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from accordant_runtime.cluster.faults.disk import written
from accordant_runtime.codec import Codec
from accordant_runtime.host.host import Host, HostError, Options
from accordant_runtime.large_values import LARGE, Fingerprint, fingerprint
from accordant_runtime.storage.files import PREFIX, ValueFile, ValueFiles
from accordant_runtime.storage.store import LOG
from accordant_runtime.wire.fragments import Large, cut
from accordant_runtime.wire.frames import BYTES

from tests.host.applications import Recorder, eventually
from tests.host.clusters import configure, running
from tests.host.handshakes import handshake
from tests.host.modules import generated
from tests.host.test_host import owned
from tests.host.traces import read, replay

SHARDS = generated("shard_transfer")
VALUE = b"v" * LARGE


@contextmanager
def slow_disk(monkeypatch: pytest.MonkeyPatch) -> Iterator[threading.Event]:
    """Have large values wait for an event before they are written."""
    write, ready = ValueFiles._write, threading.Event()

    def late(self: ValueFiles, value: bytes) -> ValueFile:
        assert ready.wait(20)
        return write(self, value)

    monkeypatch.setattr(ValueFiles, "_write", late)
    try:
        yield ready
    finally:
        ready.set()


def test_small_requests_overtake_a_large_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def main() -> None:
        config, sockets = configure(SHARDS, {"Node": 1})
        app = Recorder()
        with slow_disk(monkeypatch) as ready:
            async with Host(SHARDS, "n1", config, tmp_path, app, listener=sockets["n1"]) as host:
                key = await owned(host)
                large = host.request(SHARDS.Put(key, VALUE))
                for number in range(20):
                    assert await host.request(SHARDS.Put(key, number))
                assert not large.done()
                assert len(app.outputs) == 20
                ready.set()
                assert await large
                assert app.outputs[-1] == SHARDS.Stored(key, VALUE)
                (file,) = tmp_path.glob(f"{PREFIX}*")
                assert file.read_bytes() == VALUE
                assert written(tmp_path / LOG) < LARGE
        async with Host(SHARDS, "n1", config, tmp_path, app) as host:
            assert host.code.value[key] == VALUE  # type: ignore[attr-defined]
            assert await host.request(SHARDS.Put(key, "small"))
        assert list(tmp_path.glob(f"{PREFIX}*")) == []

    asyncio.run(main())


def test_small_messages_overtake_a_large_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def main() -> None:
        async with running(SHARDS, {"Node": 2}, tmp_path, lambda _: Recorder()) as hosts:
            n1, n2 = hosts["n1"], hosts["n2"]
            await eventually(lambda: all(n1.statistics.connected.values()))
            key = await owned(n1)
            await n1.request(SHARDS.Put(key, VALUE))
            with slow_disk(monkeypatch) as ready:
                assert await n1.request(SHARDS.Move(key, "n2"))
                await eventually(lambda: n2.statistics.received["n1"])
                assert await n2.request(SHARDS.Put("other", 1)) in (True, False)
                assert key not in n2.code.value  # type: ignore[attr-defined]
                ready.set()
                await eventually(lambda: n2.code.value.get(key) == VALUE)  # type: ignore[attr-defined]
        assert len(list((tmp_path / "n2").glob(f"{PREFIX}*"))) == 1

    asyncio.run(main())


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_what_waits_when_a_node_ends(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, end: str
) -> None:
    async def main() -> None:
        config, sockets = configure(SHARDS, {"Node": 1})
        with slow_disk(monkeypatch) as ready:
            host = Host(SHARDS, "n1", config, tmp_path, Recorder(), listener=sockets["n1"])
            async with host:
                key = await owned(host)
                large = host.request(SHARDS.Put(key, VALUE))
                await asyncio.sleep(0)
                if end == "kill":
                    host.kill()
                ready.set()
        assert large.cancelled() == (end == "kill")
        async with Host(SHARDS, "n1", config, tmp_path) as host:
            there = host.code.value[key] == VALUE  # type: ignore[attr-defined]
            assert there == (end == "stop")
            assert len(list(tmp_path.glob(f"{PREFIX}*"))) == there

    asyncio.run(main())


def test_a_value_that_cannot_be_written_ends_the_node(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(self: ValueFiles, value: bytes) -> ValueFile:
        raise OSError("no space left on device")

    async def main() -> None:
        config, sockets = configure(SHARDS, {"Node": 1})
        app = Recorder()
        async with Host(SHARDS, "n1", config, tmp_path, app, listener=sockets["n1"]) as host:
            key = await owned(host)
            monkeypatch.setattr(ValueFiles, "_write", full)
            request = host.request(SHARDS.Put(key, VALUE))
            with pytest.raises(HostError, match="no space left"):
                await host.wait()
            assert isinstance(request.exception(), HostError)
        assert app.outputs == []

    asyncio.run(main())


def test_large_messages_do_not_pile_up(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def main() -> None:
        config, sockets = configure(SHARDS, {"Node": 2})
        sockets["n2"].close()
        options = Options(waiting_limit=LARGE)
        with slow_disk(monkeypatch) as ready:
            async with Host(
                SHARDS, "n1", config, tmp_path, listener=sockets["n1"], options=options
            ) as host:
                message = SHARDS.Transfer("k", 2 * VALUE, SHARDS.Epoch(1, "n1"))
                large = host._codec.encode(message)
                assert isinstance(large, Large)
                for dropped in (0, 1, 2):
                    host.message("n2", large.kind, b"".join(large.parts))
                    assert host.statistics.dropped["n2"] == dropped
                ready.set()
                await eventually(lambda: "Transfer" in host.statistics.steps)
                assert host.statistics.steps["Transfer"] == 1

    asyncio.run(main())


def test_equal_values_are_written_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async def main() -> None:
        config, sockets = configure(SHARDS, {"Node": 1})
        written: list[bytes] = []
        write = ValueFiles.write

        def spy(self: ValueFiles, value: bytes) -> Any:
            written.append(value)
            return write(self, value)

        monkeypatch.setattr(ValueFiles, "write", spy)
        with slow_disk(monkeypatch) as ready:
            async with Host(
                SHARDS, "n1", config, tmp_path, Recorder(), listener=sockets["n1"]
            ) as host:
                key = await owned(host)
                values = [VALUE, b"w" * LARGE, bytes(bytearray(VALUE))]
                puts = [host.request(SHARDS.Put(key, value)) for value in values]
                await host.request(SHARDS.Put(key, "small"))
                ready.set()
                assert all(await asyncio.gather(*puts))
                assert written == values[:2]
        async with Host(SHARDS, "n1", config, tmp_path) as host:
            assert host.code.value[key] in values  # type: ignore[attr-defined]

    asyncio.run(main())


class Storing(Recorder):
    """Makes a request of all bytes that come."""

    def __init__(self) -> None:
        super().__init__()
        self.requests: list[asyncio.Future[bool]] = []

    def received(self, peer: str, body: bytes) -> None:
        self.requests.append(self.node.request(SHARDS.Put("k", body)))


def test_a_peer_waits_while_too_much_waits_for_the_disk(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def main() -> None:
        config, sockets = configure(SHARDS, {"Node": 2})
        sockets["n1"].close()
        app, options = Storing(), Options(message_limit=4 * LARGE)
        with slow_disk(monkeypatch) as ready:
            async with Host(
                SHARDS, "n2", config, tmp_path, app, listener=sockets["n2"], options=options
            ) as host:
                _, writer = await asyncio.open_connection(*sockets["n2"].getsockname())
                writer.write(handshake(SHARDS, config, "n1", "n2"))
                for _ in range(12):
                    for piece in cut(Large(BYTES, VALUE), options.frame_limit):
                        writer.writelines(piece)
                assert host._peers is not None
                await eventually(lambda: host._peers.held)  # type: ignore[union-attr]
                assert len(app.requests) == 5
                assert await host.request(SHARDS.Put("k", 1)) in (True, False)
                assert len(app.requests) == 5
                ready.set()
                await eventually(lambda: len(app.requests) == 12)
                await asyncio.gather(*app.requests)
                writer.close()

    asyncio.run(main())


def test_a_trace_has_fingerprints_and_can_be_checked(tmp_path: Path) -> None:
    async def main() -> None:
        config, sockets = configure(SHARDS, {"Node": 1})
        sockets["n1"].close()
        path = tmp_path / "trace"
        for value in (VALUE, VALUE + b"x"):
            async with Host(
                SHARDS, "n1", config, tmp_path / "data", Recorder(), options=Options(trace=path)
            ) as host:
                key = await owned(host)
                assert await host.request(SHARDS.Put(key, value))
        assert path.stat().st_size < 20_000
        durable = replay(SHARDS, read(path))
        assert durable["value", (key,)].value == fingerprint(VALUE + b"x")

    asyncio.run(main())


def test_fingerprints_are_values() -> None:
    codec: Any = Codec(SHARDS, fingerprint)
    request = SHARDS.Put("k", VALUE)
    data = codec.encode_message(request)
    back = codec.decode_message(SHARDS.REQUESTS, data)
    assert back == SHARDS.Put("k", Fingerprint(fingerprint(VALUE).sha256, LARGE))
    assert codec.encode_message(back) == data
    assert Codec(SHARDS).encode_message(back) == data
