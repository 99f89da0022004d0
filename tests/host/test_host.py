"""What a node does with what arrives: together, once to the disk, and only then out."""

import asyncio
import io
import json
import os
from collections import Counter
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import pytest
from accordant_runtime.contract import Module, Write
from accordant_runtime.host.application import Node, RequestError
from accordant_runtime.host.config import ConfigError
from accordant_runtime.host.host import DEFAULT_OPTIONS, Host, HostError, Options
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.host.network.peer import MOST_AT_ONCE
from accordant_runtime.host.steps import DELIVER
from accordant_runtime.storage.directory import StorageError
from accordant_runtime.storage.store import Identity, SqliteStore, StoreFailure
from accordant_runtime.wire.fragments import Assembler

from tests.host.applications import Recorder, eventually
from tests.host.clusters import configure, running
from tests.host.handshakes import handshake
from tests.host.modules import generated
from tests.runtime.building import module_of

PAXOS = generated("paxos")
COMMIT = generated("two_phase_commit")
SHARDS = generated("shard_transfer")
ONE_EACH = {"Proposer": 1, "Acceptor": 1, "Learner": 1}


@pytest.mark.slow
def test_paxos_decides(tmp_path: Path) -> None:
    async def main() -> None:
        apps: dict[str, Recorder] = {}
        async with running(
            PAXOS, {"Acceptor": 3}, tmp_path, lambda id: apps.setdefault(id, Recorder())
        ) as hosts:
            assert await hosts["p1"].request(PAXOS.Propose(b"tea"))
            for app in (apps["l1"], apps["l2"], apps["l3"]):
                await app.until(app.outputs.__len__)
                assert app.outputs[0] == PAXOS.Decided(b"tea")
            assert hosts["l1"].code.decided == b"tea"  # type: ignore[attr-defined]
            assert hosts["p1"].peers == ("p2", "p3", "a1", "a2", "a3", "l1", "l2", "l3")
        assert all(app.stopped for app in apps.values())

    asyncio.run(main())


def test_what_is_durable_is_there_after_a_restart_and_recover_comes_first(tmp_path: Path) -> None:
    async def main() -> None:
        config, sockets = configure(PAXOS, ONE_EACH)
        for socket in sockets.values():
            socket.close()
        data = tmp_path / "p1"
        async with Host(PAXOS, "p1", config, data, Recorder()) as host:
            assert await host.request(PAXOS.Propose("tea"))
            assert host.statistics.ignored == {"start": 1}
        async with Host(PAXOS, "p1", config, data, Recorder()) as host:
            await eventually(lambda: host.statistics.ignored)
            assert host.statistics.ignored == {"recover": 1}
            assert host.code.ballot == PAXOS.Ballot(1, "p1")  # type: ignore[attr-defined]
            host.kill()
        async with Host(PAXOS, "p1", config, data, Recorder()) as host:
            assert await host.request(PAXOS.Propose("coffee"))
            assert host.code.ballot == PAXOS.Ballot(2, "p1")  # type: ignore[attr-defined]

    asyncio.run(main())


class Slow(Recorder):
    """Makes a request, and takes some turns of the event loop to start."""

    async def start(self, node: Any) -> None:
        self.taken = node.request(PAXOS.Propose("tea"))
        for _ in range(5):
            await asyncio.sleep(0)
        self.batches = node.statistics.batches.count


def test_the_first_step_comes_when_the_application_has_started(tmp_path: Path) -> None:
    async def main() -> None:
        config, sockets = configure(PAXOS, ONE_EACH)
        sockets["a1"].close()
        sockets["l1"].close()
        app = Slow()
        async with Host(PAXOS, "p1", config, tmp_path, app, listener=sockets["p1"]) as host:
            assert await app.taken
            assert app.batches == 0
            assert list(host.statistics.ignored) == ["start"]

    asyncio.run(main())


# --- batches -------------------------------------------------------------------------------------


class SpyStore(SqliteStore):
    """Counts the writes of each commit, and calls `before` first."""

    def __init__(self, directory: Path, module: Module, identity: Identity) -> None:
        super().__init__(directory, module, identity)
        self.batches: list[int] = []
        self.before: Any = lambda: None

    def commit(self, writes: Iterable[Write], incarnation: int | None = None) -> None:
        self.before()
        writes = list(writes)
        self.batches.append(len(writes))
        super().commit(writes, incarnation)


def test_what_arrives_together_is_one_commit(tmp_path: Path) -> None:
    async def main() -> None:
        config, sockets = configure(SHARDS, {"Node": 1})
        app = Recorder(stored=False)
        stores: list[SpyStore] = []

        def opened(*arguments: Any) -> SpyStore:
            stores.append(SpyStore(*arguments))
            return stores[0]

        async with Host(
            SHARDS, "n1", config, tmp_path, app, listener=sockets["n1"], open_store=opened
        ) as host:
            keys = await owned(host)
            stores[0].batches.clear()
            commits = stores[0].commits
            stores[0].before = lambda: told.append(len(app.outputs))
            told: list[int] = []
            puts = [host.request(SHARDS.Put(keys, n)) for n in range(100)]
            assert all(await asyncio.gather(*puts))
            assert stores[0].batches == [1]  # 100 writes to one place are the last one
            assert stores[0].commits == commits + 1
            assert told == [0]
            assert app.outputs == [SHARDS.Stored(keys, n) for n in range(100)]

    asyncio.run(main())


@pytest.mark.ci
def test_what_needs_no_disk_is_sent_before_the_commit(tmp_path: Path) -> None:
    ahead: Any = module_of(Path(__file__).parent / "ahead.accord")
    trace = tmp_path / "trace"

    async def main() -> None:
        apps = {id: Recorder(stored=False) for id in ("n1", "n2")}
        stores: dict[str, SpyStore] = {}
        seen: list[tuple[int, int, bool]] = []

        def opened(directory: Path, module: Module, identity: Identity) -> SpyStore:
            stores[identity.node] = SpyStore(directory, module, identity)
            return stores[identity.node]

        async with running(
            ahead,
            {"Node": 2},
            tmp_path,
            apps.__getitem__,
            options=lambda id: Options(trace=trace if id == "n1" else None),
            open_store=opened,
        ) as hosts:
            host = hosts["n1"]
            await eventually(lambda: host.statistics.connected["n2"])
            stores["n1"].before = lambda: seen.append(
                (host.statistics.sent["n2"], len(apps["n1"].outputs), '"Go"' in trace.read_text())
            )
            assert await host.request(ahead.Go())
            await apps["n2"].until(lambda: apps["n2"].outputs)
            assert apps["n1"].outputs == [ahead.Told(), ahead.Told()]
        # The message had gone, and stood in the trace; the application had not been told.
        assert seen == [(1, 0, True)]

    asyncio.run(main())


async def owned(host: Host) -> str:
    """Return a key that the node owns."""
    for n in range(20):
        if await host.request(SHARDS.Put(f"k{n}", "old")):
            host._application.outputs.clear()  # type: ignore[attr-defined]
            return f"k{n}"
    raise AssertionError("the node owns no key")


def test_a_batch_has_its_bound_and_the_rest_is_not_lost(tmp_path: Path) -> None:
    async def main() -> None:
        config, sockets = configure(PAXOS, ONE_EACH)
        sockets["a1"].close()
        sockets["l1"].close()
        options = Options(batch_limit=10)
        async with Host(
            PAXOS, "p1", config, tmp_path, listener=sockets["p1"], options=options
        ) as host:
            taken = await asyncio.gather(*(host.request(PAXOS.Propose(n)) for n in range(95)))
            assert taken == [True] + [False] * 94
            assert host.statistics.batches.count == 10

    asyncio.run(main())


# --- failures ------------------------------------------------------------------------------------


class FailingStore(SqliteStore):
    """Fails at the commit whose number is `fails_at`."""

    fails_at = 0

    def commit(self, writes: Iterable[Write], incarnation: int | None = None) -> None:
        if self.commits + 1 == self.fails_at:
            raise StoreFailure("no space left on device")
        super().commit(writes, incarnation)


@pytest.mark.ci
def test_nothing_leaves_when_the_disk_fails(tmp_path: Path) -> None:
    async def main() -> None:
        apps: dict[str, Recorder] = {}

        def opened(directory: Path, module: Module, identity: Identity) -> SqliteStore:
            store = FailingStore(directory, module, identity)
            store.fails_at = 2 if identity.node == "p1" else 0
            return store

        async with running(
            PAXOS,
            ONE_EACH,
            tmp_path,
            lambda id: apps.setdefault(id, Recorder()),
            open_store=opened,
        ) as hosts:
            await eventually(lambda: all(hosts["a1"].statistics.connected.values()))
            request = hosts["p1"].request(PAXOS.Propose("tea"))
            with pytest.raises(HostError, match="p1: no space left on device"):
                await hosts["p1"].wait()
            assert isinstance(request.exception(), HostError)
            assert isinstance(hosts["p1"].request(PAXOS.Propose("tea")).exception(), HostError)
            await eventually(lambda: not hosts["a1"].statistics.connected["p1"])
            assert hosts["a1"].statistics.received["p1"] == 0
        assert apps["p1"].stopped

    asyncio.run(main())


def test_a_trace_that_cannot_be_ended_is_a_failure_and_named(tmp_path: Path) -> None:
    trace, log = tmp_path / "trace", io.StringIO()

    async def main() -> None:
        config, sockets = configure(SHARDS, {"Node": 1})
        host = Host(
            *(SHARDS, "n1", config, tmp_path / "n1"),
            options=Options(trace=trace),
            listener=sockets["n1"],
            logger=node_logger("n1", "error", log),
        )
        async with host:
            assert await host.request(SHARDS.Put("k", 1))
            assert host._trace is not None
            with open("/dev/full", "wb") as full:
                os.dup2(full.fileno(), host._trace._file)
        assert host.failed
        with pytest.raises(HostError, match="No space left on device"):
            await host.wait()

    asyncio.run(main())
    line = json.loads(log.getvalue())
    assert f"No space left on device: '{trace}'. No data is lost: free space" in line["reason"]
    assert "exception" not in line


@pytest.mark.ci
def test_an_application_that_raises_ends_the_node(tmp_path: Path) -> None:
    async def main() -> None:
        def broken(_: object) -> None:
            raise RuntimeError("broken application")

        apps: dict[str, Recorder] = {}
        async with running(
            COMMIT,
            {"Participant": 1},
            tmp_path,
            lambda id: apps.setdefault(id, Recorder(broken)),
        ) as hosts:
            await hosts["c1"].request(COMMIT.Begin("t"))
            with pytest.raises(HostError, match="broken application"):
                await hosts["p1"].wait()
            assert not hosts["c1"].failed

    asyncio.run(main())


def test_a_node_that_waits_for_its_application_says_so(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("accordant_runtime.host.lifecycle.PATIENCE", 0)
    log = io.StringIO()

    class Slow(Recorder):
        async def start(self, node: Node) -> None:
            await eventually(log.getvalue)

        async def stop(self) -> None:
            await eventually(lambda: '"stop"' in log.getvalue())

    async def main() -> None:
        config, sockets = configure(COMMIT, {"Participant": 1})
        sockets["p1"].close()
        logger = node_logger("c1", "warning", log)
        async with Host(
            COMMIT, "c1", config, tmp_path, Slow(), listener=sockets["c1"], logger=logger
        ):
            pass

    asyncio.run(main())
    lines = [json.loads(line) for line in log.getvalue().splitlines()]
    assert [(line["event"], line["method"]) for line in lines if "risk" not in line] == [
        ("waiting for the application", "start"),
        ("waiting for the application", "stop"),
    ]


@pytest.mark.ci
def test_a_question_without_an_application_is_told(tmp_path: Path) -> None:
    async def main() -> None:
        async with running(COMMIT, {"Participant": 1}, tmp_path) as hosts:
            await hosts["c1"].request(COMMIT.Begin("t"))
            with pytest.raises(HostError, match="name one with --app"):
                await hosts["p1"].wait()

    asyncio.run(main())


def test_answers_of_the_wrong_type_end_the_node(tmp_path: Path) -> None:
    async def main() -> None:
        async with running(
            COMMIT, {"Participant": 1}, tmp_path, lambda _: Recorder(lambda q: "yes")
        ) as hosts:
            await hosts["c1"].request(COMMIT.Begin("t"))
            with pytest.raises(HostError, match="can_commit: Expected `bool`, got `str`"):
                await hosts["p1"].wait()

    asyncio.run(main())


# --- questions, requests, bytes ------------------------------------------------------------------


def test_outputs_of_earlier_steps_are_told_before_a_question(tmp_path: Path) -> None:
    async def main() -> None:
        config, sockets = configure(COMMIT, {"Participant": 1})
        sockets["c1"].close()
        app = Recorder()
        async with Host(COMMIT, "p1", config, tmp_path, app, listener=sockets["p1"]) as host:
            assert host._steps is not None
            for message in (
                COMMIT.Prepare("t"),
                COMMIT.DoCommit("t"),
                COMMIT.Prepare("u"),
                COMMIT.DoAbort("u"),
                COMMIT.Prepare("v"),
            ):
                host._steps.add(DELIVER, message, "c1")
            await app.until(lambda: len(app.questions) == 3)
            assert app.questions == [
                (COMMIT.CanCommit("t"), 0),
                (COMMIT.CanCommit("u"), 1),
                (COMMIT.CanCommit("v"), 2),
            ]

    asyncio.run(main())


def test_a_request_that_does_not_fit_is_refused_and_changes_nothing(tmp_path: Path) -> None:
    async def main() -> None:
        config, sockets = configure(PAXOS, ONE_EACH)
        async with Host(
            PAXOS,
            "p1",
            config,
            tmp_path,
            listener=sockets["p1"],
            options=Options(message_limit=1000),
        ) as host:
            unfit: tuple[object, ...] = (None, object(), [object()], b"x" * 501, float("nan"))
            for value in unfit:
                with pytest.raises(RequestError):
                    host.request(PAXOS.Propose(value))
            with pytest.raises(RequestError):
                host.request("tea")
            assert await host.request(PAXOS.Propose(b"x" * 400))
        sockets["a1"].close()
        sockets["l1"].close()

    asyncio.run(main())


@pytest.mark.ci
def test_applications_exchange_bytes(tmp_path: Path) -> None:
    async def main() -> None:
        apps: dict[str, Recorder] = {}
        async with running(
            PAXOS, ONE_EACH, tmp_path, lambda id: apps.setdefault(id, Recorder())
        ) as hosts:
            p1, a1 = hosts["p1"], hosts["a1"]
            await eventually(lambda: all(p1.statistics.connected.values()))
            assert p1.send("a1", b"hello")
            assert p1.send("a1", b"")
            await apps["a1"].until(lambda: len(apps["a1"].bytes) == 2)
            assert apps["a1"].bytes == [("p1", b"hello"), ("p1", b"")]
            assert a1.send("p1", b"refuse me")
            await eventually(lambda: p1.statistics.refused)
            assert p1.statistics.refused == {"frame": 1}
            await eventually(lambda: a1.send("p1", b"again"))
            await apps["p1"].until(lambda: apps["p1"].bytes)
            with pytest.raises(ValueError, match="exceed the message size limit"):
                a1.send("p1", bytes(DEFAULT_OPTIONS.message_limit + 1))
            hosts["a1"].kill()
            assert not a1.send("p1", b"dead")

    asyncio.run(main())


class ForgetfulStore(SqliteStore):
    """Spares the disk what is not about it."""

    def commit(self, writes: Iterable[Write], incarnation: int | None = None) -> None:
        self.commits += 1


@pytest.mark.slow
def test_small_messages_keep_arriving_while_a_large_one_travels(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    value = bytes(50_000_000)
    small_before: list[int] = []  # for each piece that comes to n2
    apps: dict[str, Recorder] = {}
    add = Assembler.add

    def spy(self: Assembler, kind: int, content: bytes) -> tuple[int, bytearray] | None:
        small_before.append(len(apps["n2"].bytes))
        return add(self, kind, content)

    async def main() -> None:
        async with running(
            SHARDS,
            {"Node": 2},
            tmp_path,
            lambda id: apps.setdefault(id, Recorder()),
            open_store=ForgetfulStore,
        ) as hosts:
            n1, n2 = hosts["n1"], hosts["n2"]
            await eventually(lambda: all(n1.statistics.connected.values()))
            monkeypatch.setattr(Assembler, "add", spy)
            key = await owned(n1)
            await n1.request(SHARDS.Put(key, value))
            # Not awaited yet: the first pieces leave before the request returns.
            moved = asyncio.ensure_future(n1.request(SHARDS.Move(key, "n2")))
            while not n2.code.value.get(key):  # type: ignore[attr-defined]
                n1.send("n2", b"small")
                await asyncio.sleep(0)
            await moved
            assert n2.code.value[key] == value  # type: ignore[attr-defined]

    asyncio.run(main())
    pieces = len(value) // DEFAULT_OPTIONS.frame_limit + 1
    assert len(small_before) >= pieces
    # One small message is sent in each turn of the event loop, and so many pieces go in one.
    most = MOST_AT_ONCE // DEFAULT_OPTIONS.frame_limit + 1
    assert max(Counter(small_before[:pieces]).values()) <= most


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("size", [10, 2 * 1024 * 1024])
def test_a_message_of_any_size_waits_for_the_application(tmp_path: Path, size: int) -> None:
    class Preparing(Recorder):
        awaited = ("Transfer",)

        def prepare(self, peer: str, message: Any) -> asyncio.Future[bool]:
            asked.append(asyncio.get_running_loop().create_future())
            return asked[-1]

    async def main() -> None:
        async with running(SHARDS, {"Node": 2}, tmp_path, lambda _: Preparing()) as hosts:
            n1, n2 = hosts["n1"], hosts["n2"]
            await eventually(lambda: all(n1.statistics.connected.values()))
            key = await owned(n1)
            await n1.request(SHARDS.Put(key, b"x" * size))
            await n1.request(SHARDS.Move(key, "n2"))
            await eventually(lambda: asked or n2.code.value.get(key))
            assert not n2.code.value.get(key)
            asked[0].set_result(True)
            await eventually(lambda: n2.code.value.get(key))

    asked: list[asyncio.Future[bool]] = []
    asyncio.run(main())


@pytest.mark.slow
def test_a_large_message_that_is_repeated_does_not_pile_up(tmp_path: Path) -> None:
    async def main() -> None:
        config, sockets = configure(SHARDS, {"Node": 2})
        stop, stopped = asyncio.Event(), asyncio.Event()

        async def listen(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            """Say hello, and read no more than a little until the node stops."""
            writer.write(handshake(SHARDS, config, "n2", "n1"))
            await stop.wait()
            while await reader.read(2**20):
                pass
            writer.close()
            await writer.wait_closed()
            stopped.set()

        server = await asyncio.start_server(listen, sock=sockets["n2"])
        async with Host(
            SHARDS,
            "n1",
            config,
            tmp_path,
            Recorder(),
            listener=sockets["n1"],
            open_store=ForgetfulStore,
        ) as host:
            await eventually(lambda: host.statistics.connected["n2"])
            key = await owned(host)
            await host.request(SHARDS.Put(key, bytes(20_000_000)))
            await host.request(SHARDS.Move(key, "n2"))
            await eventually(lambda: host.statistics.steps.get("ResendTimer", 0) >= 3)
            assert host._peers is not None
            peer = host._peers.members["n2"]
            assert (len(peer.large), host.statistics.dropped["n2"]) == (1, 0)
            stop.set()
        await stopped.wait()
        server.close()
        await server.wait_closed()

    asyncio.run(main())


# --- refusals ------------------------------------------------------------------------------------


def test_a_node_that_is_not_in_the_file_is_refused(tmp_path: Path) -> None:
    config, sockets = configure(PAXOS, ONE_EACH)
    for socket in sockets.values():
        socket.close()
    with pytest.raises(ConfigError, match="no node is called `x`; there are: p1, a1, l1"):
        Host(PAXOS, "x", config, tmp_path)


def test_another_nodes_directory_is_refused_and_nothing_is_left_open(tmp_path: Path) -> None:
    async def main() -> None:
        config, sockets = configure(PAXOS, ONE_EACH)
        for socket in sockets.values():
            socket.close()
        logger = node_logger("a1", "error")
        async with Host(PAXOS, "p1", config, tmp_path, logger=logger):
            with pytest.raises(StorageError, match="in use"):
                await Host(PAXOS, "a1", config, tmp_path, logger=logger).start()
        with pytest.raises(StorageError, match="another node"):
            await Host(PAXOS, "a1", config, tmp_path, logger=logger).start()
        larger, more = configure(PAXOS, {"Proposer": 1, "Acceptor": 2, "Learner": 1})
        for socket in more.values():
            socket.close()
        with pytest.raises(StorageError, match="cluster or membership"):
            await Host(PAXOS, "p1", larger, tmp_path, logger=logger).start()

    asyncio.run(main())


def test_an_address_in_use_is_told(tmp_path: Path) -> None:
    async def main() -> None:
        config, sockets = configure(PAXOS, ONE_EACH)
        sockets["p1"].listen()
        with pytest.raises(ConfigError, match=r"cannot listen at 127\.0\.0\.1:"):
            await Host(PAXOS, "p1", config, tmp_path).start()
        for socket in sockets.values():
            socket.close()

    asyncio.run(main())


# --- what a node has to do with itself ------------------------------------------------------------


@pytest.mark.ci
def test_what_a_node_sends_itself_belongs_to_the_same_batch(tmp_path: Path) -> None:
    chain: Any = module_of(Path(__file__).parent / "chain.accord")

    async def main(options: Options) -> tuple[list[Any], int]:
        config, sockets = configure(chain, {"Node": 1})
        app = Recorder()
        async with Host(
            chain,
            "n1",
            config,
            tmp_path / str(options.batch_limit),
            app,
            listener=sockets["n1"],
            options=options,
        ) as host:
            await host.request(chain.Go())
            await app.until(lambda: len(app.outputs) == 3)
            return app.outputs, host.statistics.commits.count

    counted = [chain.Counted(1), chain.Counted(2), chain.Counted(3)]
    assert asyncio.run(main(DEFAULT_OPTIONS)) == (counted, 1)
    # One step a batch: the start, the request, and three messages.
    assert asyncio.run(main(Options(batch_limit=1))) == (counted, 5)
