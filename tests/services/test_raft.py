"""A spec's service on the bundled Raft: the state machine alone, and real servers."""

import asyncio
import json
import os
import re
import subprocess
import sys
import time
from contextlib import AsyncExitStack, suppress
from dataclasses import replace
from itertools import count
from random import Random

import pytest
from accordant_runtime import ClientError, RequestError, TaskEnded, start
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.host.config import Address, dump_config
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.load import load
from accordant_runtime.replicated.errors import ReplicaError
from accordant_runtime.replicated.log.batch import Header, pack
from accordant_runtime.replicated.log.snapshot_files import Files, ImageError
from accordant_runtime.replicated.spec_services import client as declared_client
from accordant_runtime.replicated.spec_services import commands as declared_commands
from accordant_runtime.replicated.spec_services.commands import FORMAT, About
from accordant_runtime.replicated.spec_services.snapshots import Snapshots
from accordant_runtime.roster import by_role
from accordant_runtime.services import places
from accordant_runtime.services.connection import Caller, CallTooLarge, ServiceError, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import admit
from msgspec import structs, to_builtins

from benchmarks.ports import free_ports
from tests.command.running import run
from tests.compiling import ROOT
from tests.features.live_upgrades.versions import build
from tests.manual import block, read, shell_in
from tests.servers.proxy import Proxy, Rule
from tests.servers.raft import RaftServers
from tests.upgrade.verified import edited

PAGE = "docs/reference/runtime/raft-services.md"
STORE = """\
protocol Store
clocks drift 1 percent
parameter step

opaque Key
enum Colour: Red, Green
record Item(key: Key, colour: Colour)
union Note: Plain, Marked(item: Item)
request Go(key: Key)
output Counted(n: int)

service Table:
    n: int
    groups: set set Key
    colours: set Colour = {Red}
    tags: map Key to map Colour to set Item
    notes: map (Key, int) to option Note
    queue: list Key

    operation add(): int:
        n += step
        output Counted(n)
        return n
    operation get(): int = n
    operation time(): int = now
    operation name(): Key:
        let key = fresh Key
        queue := queue + [key]
        return key
    operation fill(key: Key, group: set Key):
        groups += {group}
        colours := {Green}
        tags[key][Red] += Item(key, Green)
        notes[key, -1] := some Marked(Item(key, Red))
        queue := queue + [key]
    operation take(): (set Key, set Key):
        pick group in groups
        let tied = min(groups, key=lambda g: size(g))
        groups -= {group}
        queue := queue[1:]
        return (group, tied)
    operation spoil(key: Key):
        n += 100
        groups += {{key}}
        queue := queue + [key]
        assert n < 0

role Client:
    async on request Go(key):
        await Table.add()
        await Table.get()
        await Table.time()
        await Table.name()
        await Table.fill(key, {key})
        await Table.take()
        await Table.spoil(key)
"""
NEWER = edited(
    STORE,
    ("    n: int\n", "    n: int\n    more: int = 7\n"),
    ("operation time(): int = now", "operation both(): int = n + more"),
    ("Table.time()", "Table.both()"),
)


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    return build(tmp_path_factory.mktemp("store"), "store", STORE)


def declared(module, step=1):
    return Declaration(module, "Table", module.Cluster(table=("Table",), client=("c",), step=step))


def variables(code):
    return {name: getattr(code, attribute) for name, attribute in code.VARIABLES.items()}


# --- the state machine ---------------------------------------------------------------------------


class Log:
    """Makes entries, and applies each to all `machines`, which must reply alike."""

    def __init__(self, module, replicas=1):
        self.snapshots = Snapshots({module.SPEC_SHA256: module}, "Table")
        self.machines = [self.snapshots.empty(0) for _ in range(replicas)]
        self._numbers, declaration = count(1), declared(module)
        identity, _ = admit(declaration, None, None)
        self._head = module.SPEC_SHA256, identity.instance, True
        about = About(identity, by_role(module, declaration.cluster))
        self.append(b"adopt", [None, to_builtins(about)])

    def command(self, *calls, kind=b"write"):
        return [FORMAT, kind, b"", json.dumps([*self._head, calls]).encode()]

    def append(self, kind, data, time=0, format=FORMAT):
        number = next(self._numbers)
        self.header = Header("s1", 1, number, 0, time)
        self.body = pack(self.header, [[format, kind, b"%d" % number, json.dumps(data).encode()]])
        first, *others = [m.apply(m.index + 1, self.body, self.header, None) for m in self.machines]
        assert all(other == first for other in others)
        return json.loads(first[0])["result"]

    def call(self, name, *arguments, time=0):
        return self.append(b"write", [*self._head, [[name, arguments]]], time)[0]

    def state(self, machine):
        return variables(machine._code), machine.outputs, machine.time

    async def restored(self, capture, directory, most=200):
        files = Files(directory, lambda *_: False)
        image, _ = await capture.write(files, None, most)
        return await self.snapshots.load(image, files)


@pytest.mark.ci
def test_a_snapshot_has_the_state_of_its_beginning(store, tmp_path):
    log = Log(store)
    (live,) = log.machines
    for key in ("a", 2**40, {"bytes": "AP8="}, ["b", 1.5]):
        log.call("fill", key, [key, "x"], time=50)
    log.call("take"), log.call("add")
    before, capture = repr(log.state(live)), log.snapshots.capture(live)
    expected = asyncio.run(log.restored(log.snapshots.capture(live), tmp_path))
    assert log.state(expected) == log.state(live)
    assert expected.apply(expected.index + 1, log.body, log.header, None) is None  # a duplicate
    log.call("take"), log.call("add")
    assert repr(log.state(live)) != before
    late = asyncio.run(log.restored(capture, tmp_path))
    assert log.state(late) == log.state(expected)
    assert len(list(tmp_path.iterdir())) > 1


@pytest.mark.slow
def test_a_restored_replica_goes_on_alike(store, tmp_path):
    log, random = Log(store), Random(1)
    for step in range(120):
        key = str(random.randrange(9))
        log.call(*random.choice([("fill", key, [key, "x"]), ("take",), ("name",), ("spoil", key)]))
        if step % 20 == 0:
            capture = log.snapshots.capture(log.machines[-1])
            log.machines.append(asyncio.run(log.restored(capture, tmp_path, most=10**6)))
    assert all(log.state(one) == log.state(log.machines[0]) for one in log.machines)


@pytest.mark.slow
def test_a_large_snapshot_lets_the_node_work(store, tmp_path, monkeypatch):
    monkeypatch.setattr("accordant_runtime.replicated.spec_services.snapshots._SLICE", 0)
    log = Log(store)
    for key in "abc":
        log.call("fill", key, [key])

    async def main():
        capture = log.snapshots.capture(log.machines[0])
        writing = asyncio.create_task(capture.write(None, None, 10**6))
        await asyncio.sleep(0)
        assert not writing.done()
        await writing

    asyncio.run(main())


def test_an_operation_that_raises_changes_nothing(store):
    log = Log(store, replicas=2)
    log.call("add"), log.call("fill", "a", ["a"])
    before = repr(log.state(log.machines[0]))
    assert "AssertionError" in log.call("spoil", "k")
    assert "raised" in log.call("add", "too many")
    assert [repr(log.state(one)) for one in log.machines] == [before] * 2
    assert log.call("add") == [2]


def test_time_never_decreases_and_fresh_values_differ(store):
    log = Log(store, replicas=2)
    assert [log.call("time", time=time) for time in (90_000, 5, 90_001)] == [
        [90_000],
        [90_000],
        [90_001],
    ]
    names = [log.call("name"), *log.append(b"write", [*log._head, [["name", []]] * 2])]
    assert len({name for (name,) in names}) == 3


def test_a_read_cannot_change_one_replica(store):
    log = Log(store)
    (reply,) = log.machines[0].read([log.command(["add", []], ["time", []], ["get", []])], 0)
    *refused, value = json.loads(reply)["result"]
    assert (value, ["through the log" in one for one in refused]) == ([0], [True, True])


def test_other_formats_stop_a_replica(store):
    log = Log(store)
    with pytest.raises(ReplicaError, match="another application"):
        log.append(b"write", None, format=b"service 2")
    image, _ = asyncio.run(log.snapshots.capture(log.machines[0]).write(None, None, 10**6))
    with pytest.raises(ImageError, match="later Accordant"):
        log.snapshots.read(image.replace(b"\x02", b"\x03", 1))
    with pytest.raises(ImageError, match="checksum"):
        log.snapshots.read(image.replace(b"Store", b"Stare"))
    with pytest.raises(ReplicaError, match="this server lacks"):
        Snapshots({}, "Table").read(image)


PICKS = """\
import sys
from accordant_runtime.load import load
from tests.services.test_raft import Log
log = Log(load(sys.argv[1]))
for one in "abcdefgh":
    log.call("fill", one, [one, one * 2, "z" + one])
print([log.call("take") for _ in range(8)])
"""


@pytest.mark.slow
def test_picks_do_not_depend_on_the_hash_seed(store):
    command = [sys.executable, "-c", PICKS, store.__file__]
    found = {
        subprocess.check_output(command, cwd=ROOT, env=os.environ | {"PYTHONHASHSEED": seed})
        for seed in "12"
    }
    assert len(found) == 1
    assert found.pop().startswith(b"[[[['a', 'aa', 'za'], ")


@pytest.mark.ci
@pytest.mark.parametrize(
    ("app", "message"),
    [
        ("service:job_queue:Table", "JobQueue has no service `Table`; there are: Database, Pay"),
        ("service:nowhere.py:Table", "nowhere.py: cannot be read"),
    ],
)
def test_a_wrong_application_is_refused(tmp_path, app, message):
    result = run("cluster", "up", "raft", "--app", app, "--data", tmp_path)
    assert (result.code, message in result.err) == (2, True), result.err


# --- servers -------------------------------------------------------------------------------------


class Site(AsyncExitStack):
    def __init__(self, directory):
        super().__init__()
        self.directory, self._numbers = directory, count()

    async def servers(self, *modules, service="Table", nodes=3, **options):
        paths, data = ",".join(one.__file__ for one in modules), self.directory / service
        return await self.enter_async_context(RaftServers(paths, service, data, nodes, **options))

    async def open(self, declaration, url, **options):
        caller = Caller("c", node_logger("c", "error"), **options)
        connection = await places.connect(declaration, url, caller)
        self.push_async_callback(connection.close)
        return connection

    def url(self, servers, **addresses):
        """Return a URL that leads only to some servers, at other ports if they are given."""
        nodes = {
            id: replace(node, address=Address("127.0.0.1", port or node.address.port))
            for id, port in addresses.items()
            for node in [servers.config.nodes[id]]
        }
        path = self.directory / f"only-{next(self._numbers)}.toml"
        path.write_text(dump_config(replace(servers.config, nodes=nodes)))
        return f"raft:{path}"


def on_site(directory, test):
    async def main():
        async with asyncio.timeout(150), Site(directory) as site:
            await test(site)

    asyncio.run(main())


async def answered(connection, operation, *arguments):
    while True:
        with suppress(Unknown):
            return await connection.call(operation, arguments)
        await asyncio.sleep(0.02)


async def compacted(servers, id, beyond=0):
    while (await servers.variables(id))["base"] <= beyond:
        await asyncio.sleep(0.02)


@pytest.mark.ci
def test_a_call_runs_once_and_a_read_is_never_stale(store, tmp_path):
    async def test(site):
        servers = await site.servers(store, links=True)
        first = await servers.leader()
        second, third = sorted({*servers.members} - {first})
        rule = Rule("drop", rb'"add\\"', times=1)
        proxy = site.enter_context(Proxy(servers.config.nodes[first].address.port, rule))
        ports = {first: proxy.port, second: None, third: None}
        table = await site.open(declared(store), site.url(servers, **ports), keep_outputs=True)
        table._leader = first
        with pytest.raises(Unknown):
            await table.call("add", ())
        assert (await answered(table, "get"), proxy.counts["dropped"]) == (1, 1)

        first = await servers.leader()
        rest = sorted({*servers.members} - {first})
        cut_off = await site.open(declared(store), site.url(servers, **{first: None}))
        others = await site.open(declared(store), site.url(servers, **dict.fromkeys(rest)))
        await servers.partition([[first], rest])
        total = await answered(others, "add")
        stale = asyncio.create_task(answered(cut_off, "get"))
        assert not (await asyncio.wait([stale], timeout=0.3))[0]
        await servers.heal()
        assert await stale >= total > 1
        assert (await table.state()).outputs == [store.Counted(1)]  # the others keep none

    on_site(tmp_path, test)


@pytest.mark.slow
def test_the_clock_neither_jumps_nor_stalls_with_a_new_leader(store, tmp_path):
    async def test(site):
        servers = await site.servers(store)
        table, began = await site.open(declared(store), servers.url), time.monotonic()
        readings = [await answered(table, "time")]
        for ids in ([await servers.leader()], servers.members):
            for id in servers.members:
                await servers.set_clock(id, 3600)
            await asyncio.gather(*map(servers.kill, ids))
            await asyncio.gather(*map(servers.restart, ids))
            for _ in range(2):
                await asyncio.sleep(0.003)
                readings.append(await answered(table, "time"))
        assert readings[0] <= readings[1] < readings[2] <= readings[3] < readings[4]
        assert readings[-1] - readings[0] <= (time.monotonic() - began) * 1100

    on_site(tmp_path, test)


@pytest.mark.slow
def test_callers_of_another_state_are_refused(store, tmp_path, monkeypatch):
    other = build(tmp_path, "other", NEWER)
    bank = load("bank_transfer")
    east = Declaration(bank, "East", bank.Cluster(("East",), ("West",), ("t",)))

    async def test(site):
        servers = await site.servers(store, nodes=1)

        async def refused(message, declaration, **options):
            with pytest.raises(ServiceError, match=message):
                await site.open(declaration, servers.url, **options)

        await refused("leads to no state", declared(store), instance="earlier")
        await refused("s1 serves Table of another spec", declared(other))
        await servers.back_up(tmp_path / "empty")
        tables = await asyncio.gather(*(site.open(declared(store), servers.url) for _ in "abc"))
        (instance,) = {table.instance for table in tables}
        await site.open(declared(store), servers.url, instance=instance)
        await refused(f"leads to the instance {instance}", declared(store), instance="earlier")
        await refused("made with `step` = 1", declared(store, step=2))
        await refused("Prove the upgrade", declared(other))
        await refused("leads to the state of Store.Table", east)
        assert await answered(tables[0], "get") == 0
        with monkeypatch.context() as patch:
            patch.setattr(declared_commands, "encode_request", lambda _: "[" * 10**5 + "]" * 10**5)
            with pytest.raises(Unknown, match=r"recursion|Stack overflow"):
                await tables[0].call("add", ())
        assert await answered(tables[0], "add") == 1
        await servers.restore(tmp_path / "empty")
        assert (await site.open(declared(store, step=2), servers.url)).instance != instance
        with pytest.raises(ServiceError, match="no longer has the state"):
            await answered(tables[0], "add")

    on_site(tmp_path, test)


@pytest.mark.regression
@pytest.mark.ci
def test_a_caller_notices_a_restored_backup(store, tmp_path):
    def stop(reason):
        raise ServiceError(reason)

    async def test(site):
        servers, reasons = await site.servers(store, nodes=1), []
        table = await site.open(declared(store), servers.url, went_back=reasons.append)
        await servers.back_up(tmp_path / "backup")
        for _ in range(20):
            await answered(table, "add")
        strict = await site.open(declared(store), servers.url, went_back=stop)
        await servers.kill("s1")
        await servers.restart("s1")
        assert (await answered(table, "get"), await answered(strict, "get"), reasons) == (
            20,
            20,
            [],
        )
        seen = table.seen
        await servers.restore(tmp_path / "backup")
        for _ in range(2):
            with pytest.raises(ServiceError, match="its log ends at entry"):
                await answered(strict, "add")
        assert await asyncio.gather(answered(table, "get"), answered(table, "get")) == [0, 0]
        assert (await answered(table, "add"), len(reasons)) == (1, 1)
        with pytest.raises(ServiceError, match="its log ends at entry"):
            await site.open(declared(store), servers.url, seen=seen, went_back=stop)
        await site.open(declared(store), servers.url, seen=table.seen, went_back=stop)

    on_site(tmp_path, test)


LARGE_CALLS = """\
protocol Large
opaque Key
opaque Value
request Put(key: Key, value: Value)
request Pair(key: Key, value: Value)
request Try(key: Key, value: Value)
output Done(key: Key)
service Table:
    values: map Key to option Value
    operation put(key: Key, first: Value, second: Value): values[key] := some second
    operation one(key: Key, value: Value): values[key] := some value
service Other:
    n: int
    operation add(): n += 1
role Client:
    async on request Put(key, value):
        await Table.one(key, value) until answered
        await Other.add()
        output Done(key)
    async on request Pair(key, value) by key:
        await Table.put(key, value, value) until answered
        output Done(key)
    async on request Try(key, value):
        await Table.put(key, value, value)
        output Done(key)
"""


@pytest.mark.ci
def test_a_call_that_is_too_large_fails_only_its_caller(tmp_path, monkeypatch):
    module, megabyte = build(tmp_path, "large", LARGE_CALLS), "x" * 2**20
    monkeypatch.setattr(declared_client, "LARGEST_CALL", 3 * 2**19)

    async def test(site):
        servers = await site.servers(module, nodes=1)

        def client(name, other):
            services = {"Table": servers.url, "Other": f"sqlite:///{tmp_path}/{other}.db"}
            return start(
                module, name, data=tmp_path / name, services=services, log_level="critical"
            )

        async with client("c", "other") as node:
            with pytest.raises(RequestError, match="Put was refused: Table runs on Raft"):
                await node.call(module.Put("k", 2 * megabyte), module.Done)
            with pytest.raises(TaskEnded, match="a call has at most"):
                await node.call(module.Try("k", megabyte), module.Done)
            with pytest.raises(ClientError, match=r"can never run.*a call has at most"):
                await node.call(module.Pair("k", megabyte), module.Done)
            await node.call(module.Put("k", megabyte), module.Done)
            await node.call(module.Pair("other", "small"), module.Done)
            labels = {"service": "Table", "operation": "put", "outcome": "unknown"}
            assert node.host.registry.get_sample_value("accordant_calls_total", labels) == 2
        with pytest.raises(ServiceError, match="this Table has been used with the instance"):
            await client("d", "typo").__aenter__()

    on_site(tmp_path, test)


@pytest.mark.slow
def test_the_largest_call_runs(store, tmp_path):
    async def test(site):
        table = await site.open(declared(store), (await site.servers(store, nodes=1)).url)
        key = "x" * (declared_client.LARGEST_CALL - 100)
        with pytest.raises(CallTooLarge):
            await table.call("fill", (key + 100 * "x", frozenset()))
        await answered(table, "fill", key, frozenset())
        assert (await table.state()).code.queue[0] == key

    on_site(tmp_path, test)


async def restart(servers, id, *modules):
    process = servers.process(id)
    app = f"service:{','.join(module.__file__ for module in modules)}:Table"
    process.launch = structs.replace(process.launch, app=app)
    await servers.restart(id)


@pytest.mark.slow
@pytest.mark.parametrize("proved", ["stop", "rolling"])
def test_an_upgrade_waits_for_all_servers(tmp_path, monkeypatch, proved):
    old = build(tmp_path, "old", STORE)
    new = build(tmp_path, "new", NEWER, "old", proved=proved)

    async def test(site):
        servers = await site.servers(old, nodes=2)
        before = await site.open(declared(old), servers.url)
        assert await answered(before, "add") == 1
        await restart(servers, "s1", old, new)
        await answered(before, "get")
        with monkeypatch.context() as patch:
            patch.setattr(declared_client, "PATIENCE", 0)
            with pytest.raises(ServiceError, match="upgrade waits for s2"):
                await site.open(declared(new), site.url(servers, s1=None))
        await restart(servers, "s2", old, new)
        after = await site.open(declared(new), servers.url, instance=before.instance)
        assert await answered(after, "both") == 8
        if proved == "rolling":
            assert await answered(before, "get") == 1
        with pytest.raises(ServiceError, match="it was upgraded"):
            await answered(before, "time" if proved == "rolling" else "add")
        for id in servers.members:
            log = servers.layout.node(id) / "log"
            while "old module no longer needed" not in log.read_text():
                await asyncio.sleep(0.02)
            assert "service upgraded" in log.read_text()
            await restart(servers, id, new)
        assert await answered(after, "both") == 8

        process = servers.process("s2")
        with suppress(ClusterFailure):
            await restart(servers, "s2", old)
        while process.running:
            await asyncio.sleep(0.02)
        assert "which this server lacks" in (servers.layout.node("s2") / "log").read_text()
        servers.deaths.clear()

    on_site(tmp_path, test)


@pytest.mark.ci
def test_a_bucket_lists_what_an_earlier_version_has_put(tmp_path):
    text = (
        "protocol Files\ncounter Seq\nrequest Go(at: Seq)\nservice Table: Bucket of Seq to bool\n"
        "role Client:\n    async on request Go(at):\n"
        "        await Table.put(at, true)\n        await Table.delete(at)\n"
    )
    old = build(tmp_path, "old", text)
    new = build(tmp_path, "new", f"{text}        await Table.next_key(none)\n", "old")

    async def test(site):
        servers = await site.servers(old, new, nodes=1)
        before, after = (Declaration(m, "Table", m.Cluster(("Table",), ("c",))) for m in (old, new))
        table = await site.open(before, servers.url)
        for call in [("put", 1, True), ("put", 2, False), ("delete", 1)]:
            await answered(table, *call)
        assert await answered(await site.open(after, servers.url), "next_key", None) == 2

    on_site(tmp_path, test)


@pytest.mark.slow
def test_a_new_member_gets_a_snapshot_under_tls(store, tmp_path):
    async def test(site):
        servers = await site.servers(store, nodes=1, tls=True, log_bytes=1)
        with pytest.raises(ServiceError, match=r"nobody\.pem is missing"):
            await site.open(declared(store), f"{servers.url}?certificate=nobody")
        table, large = await site.open(declared(store), servers.url), "x" * 300_000
        for key in "ab":  # more than the snapshot's head takes, and than one piece of a reply
            await table.call("fill", (key + large, frozenset()))
        for _ in range(3):
            await table.call("add", ())
        while not list(tmp_path.glob("Table/nodes/s1/data/application/state/*")):
            await table.call("fill", ("a" + large, frozenset()))
        await compacted(servers, "s1")
        expected = variables((await table.state()).code)
        channel = await table._channel("s1")
        with pytest.raises(Exception, match="`request` needs a certificate"):
            await channel.ask("request", request={"Submit": ["x"]})
        await servers.replace("s1")
        assert await answered(table, "get") == 3  # at the address that the file has by now
        assert variables((await table.state()).code) == expected

    on_site(tmp_path, test)


@pytest.mark.ci
@pytest.mark.parametrize("tls", [False, True])
def test_a_start_without_servers_of_a_service_is_refused(store, tls, tmp_path, monkeypatch):
    async def test(site):
        with pytest.raises(ServiceError, match=r"Table: .*missing\.toml"):
            await site.open(declared(store), f"raft:{tmp_path}/missing.toml")
        servers = RaftServers("", "", tmp_path / "plain", 1, tls=tls)
        servers._app = None
        await site.enter_async_context(servers)
        with pytest.raises(ServiceError, match="start it with --app service:MODULE:Table"):
            await site.open(declared(store), servers.url)
        await servers.kill("s1")
        monkeypatch.setattr(declared_client, "PATIENCE", 0)
        with pytest.raises(ServiceError, match="are not ready: s1: cannot reach"):
            await site.open(declared(store), servers.url)

    on_site(tmp_path, test)


@pytest.mark.slow
def test_calls_go_on_while_the_leader_is_paused(store, tmp_path):
    async def test(site):
        servers = await site.servers(store, separate_hash_seeds=True)
        table = await site.open(declared(store), servers.url)
        await servers.pause(leader := await servers.leader())
        total = await answered(table, "add")
        await servers.resume(leader)
        assert await answered(table, "add") > total

    on_site(tmp_path, test)


@pytest.mark.ci
def test_two_banks_keep_their_sum_through_the_loss_of_each_leader(tmp_path):
    bank, random, ids = load("bank_transfer"), Random(0), count()
    asked, done, declined, accounts = {}, set(), set(), "abc"

    async def transfer(teller, stop):
        while not stop.is_set():
            id, (payer, payee) = f"t{next(ids)}", random.choices(accounts, k=2)
            amount = random.choice([1, 2, 3, 10**9])
            asked[id] = payer, payee, amount
            answer = await teller.call(
                bank.Transfer(id, *asked[id]), (bank.Transferred, bank.Declined), timeout=None
            )
            (done if isinstance(answer, bank.Transferred) else declined).add(id)

    async def progress():
        goal = len(done) + 30
        while len(done) < goal:
            await asyncio.sleep(0.01)

    async def test(site):
        names, stop = ("East", "West"), asyncio.Event()
        banks = {n: await site.servers(bank, service=n, log_bytes=5000) for n in names}
        cluster = bank.Cluster(("East",), ("West",), ("t",))
        east, west = [await site.open(Declaration(bank, n, cluster), banks[n].url) for n in names]
        settings = {"services": {n: banks[n].url for n in names}, "log_level": "error"}
        first, second = [
            await site.enter_async_context(
                start(bank, id, role="Teller", data=tmp_path / id, **settings)
            )
            for id in ("t1", "t2")
        ]
        for account in accounts:
            await first.call(bank.Deposit(account, account, 10**6), bank.Deposited, timeout=None)
        staying = [asyncio.create_task(transfer(first, stop)) for _ in range(5)]
        leaving = [asyncio.create_task(transfer(second, stop)) for _ in range(5)]
        for servers in banks.values():
            await progress()
            await servers.kill(await servers.leader())
        await progress()
        for task in leaving:
            task.cancel()
        await second.stop()  # with transfers under way, which the other teller sweeps up
        stop.set()
        await asyncio.gather(*staying)
        while True:  # a late debit may land between the two reads
            a, b = (await east.state()).code, (await west.state()).code
            if not a.pending and a.debits == (await east.state()).code.debits:
                break
            await asyncio.sleep(0.05)
        assert sum(a.balance.values()) + sum(b.balance.values()) == 3 * 10**6
        assert all(a.debits[id] == b.credits[id] == asked[id][2] for id in done)
        assert declined
        assert not declined & {*a.debits, *b.credits}
        for account in accounts:
            paid = sum(asked[id][2] for id in a.debits if asked[id][0] == account)
            got = sum(asked[id][2] for id in a.debits if asked[id][1] == account)
            assert (a.balance[account], b.balance.get(account, 0)) == (10**6 - paid, got)
        print(f"{len(done)} transfers acknowledged, {len(a.debits)} made, none lost")

    on_site(tmp_path, test)


# --- the manual ----------------------------------------------------------------------------------


@pytest.mark.slow
def test_the_manual_runs_two_banks_and_restores_a_backup(tmp_path):
    up = block(PAGE, "sh", "cluster up").splitlines()
    backup = block("docs/operators/restore.md#services-on-raft", "sh", "nightly").splitlines()
    program = block(PAGE, "python", "Transfer")
    with shell_in(tmp_path) as shell:
        shell.write("teller.py", program)
        east, west = (shell.start(command, "cluster.toml") for command in up)
        assert "Transferred(id='t1')" in shell.run("python teller.py")
        shell.run(backup[0])
        east.stop()
        (port,) = free_ports(1)
        text = f'protocol = "Raft"\n[nodes.r1]\nrole = "Server"\naddress = "127.0.0.1:{port}"\n'
        shell.write("east/cluster.toml", text)
        shell.run(backup[1])
        restored = shell.start(backup[2], "started")
        # The teller's data names the instance, and the account has 70 left.
        again = program.replace('"t1", "ada", "bob", 30', '"t2", "ada", "bob", AMOUNT')
        for id, amount, outcome in [("t2", 71, "Declined"), ("t3", 70, "Transferred")]:
            shell.write("teller.py", again.replace("AMOUNT", str(amount)).replace("t2", id))
            assert outcome in shell.run("python teller.py")
        restored.stop()
        west.stop()


def test_the_manual_has_the_size_of_what_is_trusted():
    table = read("ARCHITECTURE.md#trusted-code-of-a-service-on-raft")
    rows = re.findall(r"(?m)^\|.*\| (`.*`) \| ([\d,]+) \|$", table)
    assert len(rows) == 4
    for files, lines in rows:
        paths = [ROOT / "runtime/accordant_runtime" / f for f in re.findall("`(.*?)`", files)]
        found = sum(len(path.read_text("utf-8").splitlines()) for path in paths)
        assert found == pytest.approx(int(lines.replace(",", "")), rel=0.1), files
