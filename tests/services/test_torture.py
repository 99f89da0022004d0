"""Local clusters with services, and the verdicts of `torture` and `check-trace` on them."""

import asyncio
import json
import os
import re
import shutil
import socket
import sqlite3
from contextlib import AsyncExitStack, closing
from dataclasses import replace
from functools import cache
from random import Random

import pytest
from accordant.command.operating.cluster import _asked
from accordant.conformance.recorded import read_recording, trace_files
from accordant.conformance.trace import Conforms, Deviates, TraceOptions, check_trace
from accordant.emit import Previous, emit
from accordant.upgrade import migrations
from accordant_runtime import Cluster, ClusterFailure, RequestError, start
from accordant_runtime.calls import Calls, services
from accordant_runtime.cluster.plan import Layout, write_config
from accordant_runtime.cluster.random_load import RandomLoad
from accordant_runtime.host.options import Options
from accordant_runtime.load import load

from tests.command.running import run
from tests.compiling import ROOT, compile_text
from tests.servers import postgresql
from tests.servers.minio import s3  # noqa: F401
from tests.servers.proxy import Proxy, Rule
from tests.services.test_check_adapter import NOTES, Idle
from tests.services.test_databases import COUNTER, having
from tests.upgrade.versions import versions

pytestmark = pytest.mark.ci

TABLE, TABLE_SPEC = ROOT / "generated/table_commit.py", ROOT / "specs/table_commit.accord"
PATIENCE = 90
NEVER = 1e6
"""The delay of a late call that is still held when the cluster stops."""


@pytest.fixture(scope="module")
def built(tmp_path_factory):
    """Return the module's path and the model of a spec, given by its name or text."""

    @cache
    def build(spec):
        text = spec if "\n" in spec else (ROOT / f"specs/{spec}.accord").read_text()
        compiled = compile_text(text)
        path = tmp_path_factory.mktemp("built") / "module.py"
        path.write_text(emit(compiled.protocol, spec_path="none.accord", proved=False))
        return path, compiled.model

    return build


def judge(one, data):
    module, options = load(one[0]), TraceOptions(properties=1, invariants=False)
    recording = read_recording(module, trace_files(data / "traces"))
    return check_trace(module, one[1], recording, options)


def steps(cluster, kind, call="", node=None):
    """Count the recorded steps of a kind, such as `answered`, of calls whose name starts so."""
    pattern = f'"step":"{kind}"[^\n]*?"call":{{"{call}'
    nodes = [node] if node else cluster.members
    return sum(len(re.findall(pattern, cluster.layout.trace(id).read_text())) for id in nodes)


async def more(cluster, count, *which):
    """Wait for so many more `steps`."""
    wanted = steps(cluster, *which) + count
    await cluster.until(lambda: steps(cluster, *which) >= wanted, PATIENCE)


async def ask(cluster, node, request, output):
    """Make a request until it is taken, and wait for one more output of a class."""

    def told():
        return sum(isinstance(one.output, output) for one in cluster.outputs)

    before = told()
    while not await cluster.request(node, request):
        await cluster.sleep(0.01)
    await cluster.until(lambda: told() > before, PATIENCE)


async def publish(cluster, node="w1"):
    await ask(cluster, node, cluster.module.Publish(), cluster.module.Committed)


async def append(cluster):
    module = cluster.module
    await ask(cluster, "w1", module.Open(), module.Opened)
    await ask(cluster, "w1", module.Append("tea"), module.Acked)


def drive(module, data, body, nodes=1, **options):
    async def main():
        async with Cluster(module, nodes, data=data, **options) as cluster:
            await body(cluster)

    asyncio.run(main())


def sql(path, statement):
    with closing(sqlite3.connect(path)) as connection, connection:
        return connection.execute(statement).fetchall()


def copy_database(source, target):
    with closing(sqlite3.connect(source)) as old, closing(sqlite3.connect(target)) as new:
        old.backup(new)


# --- the flawed twins, each led to its bug ---------------------------------------------------


async def lose_a_swap(cluster):
    await cluster.set_call_faults("w1", lost=1, only="Table.swap")
    await cluster.request("w1", cluster.module.Publish())
    await cluster.until(lambda: steps(cluster, "answered", "Table.delete"), PATIENCE)


async def outlast_a_lease(cluster):
    await cluster.set_call_faults("w1", late=1, delay=NEVER, only="Database.record")
    await ask(cluster, "f1", cluster.module.Enqueue("job"), cluster.module.Queued)
    await cluster.until(lambda: steps(cluster, "answered", "Payments.charge") > 1, PATIENCE)


async def collect_an_entry(cluster):
    await cluster.kill("c1")
    await append(cluster)
    await cluster.restart("c1")
    await cluster.until(lambda: steps(cluster, "answered", "Manifest.advance") > 1, PATIENCE)


TWINS = {
    "table_commit": ("flawed/table_commit_cleans_up", lose_a_swap, "head_exists"),
    "job_queue": ("flawed/job_queue_key_per_attempt", outlast_a_lease, "charged_once"),
    "bucket_log": ("flawed/bucket_log_deletes_first", collect_an_entry, "nothing_lost"),
}


class Place:
    """Where a module's services run. Those that the kind does not suit stay on SQLite.

    A server is behind `proxies`, which know the requests that commit by `pattern`.
    """

    def __init__(self, kind, module, request, stack):
        self.kind, self.module, self.request, self.stack = kind, module, request, stack
        self.folder = request.getfixturevalue("tmp_path")
        self.urls, self.proxies, self.server = {}, [], None

    def proxy(self, port):
        self.proxies.append(self.stack.enter_context(Proxy(port)))
        return self.proxies[-1].port

    async def open(self):
        module = load(self.module)
        if self.kind == "directory":
            self.urls = dict.fromkeys(module.BUCKETS, f"file:{self.folder}/objects")
        elif self.kind == "s3":
            bucket = self.request.getfixturevalue("s3")
            self.server, self.pattern = bucket.server, rb"^PUT \S*/objects/"
            url = bucket.url(port=self.proxy(self.server.port))
            self.urls = dict.fromkeys(module.BUCKETS, url)
        elif self.kind == "postgresql":
            self.server, self.pattern = postgresql.shared(), rb"(?s)DO \$commit\$.*COMMIT"
            name = self.server.database().rpartition("/")[2]
            url = self.server.url(name, port=self.proxy(self.server.port))
            self.urls = dict.fromkeys(services(module), url)
        elif self.kind == "raft":  # one cluster, for the service that has most of the calls
            name, self.pattern = next(iter(services(module))), rb'"write"'
            app, data = f"service:{self.module}:{name}", self.folder / "raft"
            raft = Cluster(ROOT / "generated/raft.py", data=data, app=app, trace=False, links=False)
            self.server = await self.stack.enter_async_context(raft)
            nodes = {
                id: replace(node, address=replace(node.address, port=self.proxy(node.address.port)))
                for id, node in raft.config.nodes.items()
            }
            write_config(self.folder / "raft.toml", replace(raft.config, nodes=nodes))
            self.urls = {name: f"raft:{self.folder}/raft.toml"}
        return self

    async def restart(self):
        if self.kind != "raft":
            await asyncio.to_thread(self.server.restart)
            return
        await asyncio.gather(*map(self.server.kill, self.server.members))
        await asyncio.gather(*map(self.server.restart, self.server.members))

    async def disturb(self, cluster, rule, outcome, count):
        """Apply a rule until the proxies have counted so many more of an outcome."""

        def counted():
            return sum(proxy.counts[outcome] for proxy in self.proxies)

        wanted = counted() + count
        for proxy in self.proxies:
            proxy.rules = [rule]
        await cluster.until(lambda: counted() >= wanted, PATIENCE)
        for proxy in self.proxies:
            proxy.rules = []


def on(kind, request, module, body, nodes=1):
    """Run `body(cluster, place)`; return the cluster's directory."""
    data = request.getfixturevalue("tmp_path") / "cluster"

    async def main():
        async with AsyncExitStack() as stack:
            place = await Place(kind, module, request, stack).open()
            async with Cluster(module, nodes, data=data, services=place.urls) as cluster:
                await body(cluster, place)

    asyncio.run(main())
    return data


MATRIX = [
    *((name, kind) for name in TWINS for kind in ("sqlite", "postgresql", "raft")),
    *(("bucket_log", kind) for kind in ("directory", "s3")),
]


@pytest.mark.slow
@pytest.mark.parametrize(("name", "kind"), MATRIX)
def test_a_flawed_twin_is_caught(built, request, name, kind):
    twin, lead, claim = TWINS[name]
    data = on(kind, request, built(twin)[0], lambda cluster, _: lead(cluster))
    verdict = judge(built(twin), data)
    assert isinstance(verdict, Deviates), verdict
    assert (verdict.kind, verdict.name) == ("property", claim)


@pytest.mark.slow
@pytest.mark.parametrize(("name", "kind"), MATRIX)
def test_a_protocol_keeps_its_properties_under_faults(built, request, name, kind):
    """With `-s`, this prints the counts of calls."""
    write = {"table_commit": "Table.swap", "job_queue": "Database.record"}.get(name)
    write = write or "Log.put_if_absent"

    async def body(cluster, place):
        requests = RandomLoad(cluster, 0, rate=100, clients=2, answers=False)
        for node in cluster.members:  # so an unknown call takes effect in every run
            await cluster.set_call_faults(node, lost=1, only=write)
        running = asyncio.create_task(requests.run())
        await more(cluster, 1, "unknown", write)
        for node in cluster.members:
            await cluster.set_call_faults(node)
        await more(cluster, 3, "answered", write)
        for node in cluster.members:
            await cluster.restart(node)
            await more(cluster, 2, "answered", "", node)
        await cluster.pause("w1")
        await cluster.sleep(0.6)  # longer than a job's lease
        await cluster.resume("w1")
        for fault in ({"lost": 0.3}, {"late": 0.3, "delay": 0.2}):
            for node in cluster.members:
                await cluster.set_call_faults(node, **fault)
            await more(cluster, 2, "unknown", write)
        for node in cluster.members:
            await cluster.set_call_faults(node)
        if place.server is not None:
            await place.disturb(cluster, Rule("drop", place.pattern, 0.3), "dropped", 4)
            await place.disturb(cluster, Rule("hold", place.pattern, 0.3, delay=0.1), "landed", 4)
            await place.restart()
        await more(cluster, 3, "answered", write)
        requests.stop()
        await running
        if name == "bucket_log":
            await cluster.restart("w2")  # so that it no longer fences the other
            await cluster.restart("w1")
            await append(cluster)

    data = on(kind, request, built(name)[0], body, nodes=2)
    verdict = judge(built(name), data)
    assert isinstance(verdict, Conforms), verdict
    assert not verdict.unread
    totals = [sum(column) for column in zip(*verdict.calls.values(), strict=True)]
    print(f"\n{name} on {kind}: acknowledged, unknown, applied, late, lost = {totals}")
    assert all(totals[:3])
    if name == "job_queue":
        assert json.loads((data / "traces/Payments.state").read_text())["final"]["outputs"]
    for path in (path for path in data.rglob("*") if path.is_file()):
        if postgresql.PASSWORD.encode() in path.read_bytes():
            assert (path.name, path.stat().st_mode & 0o77) == ("cluster.toml", 0)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["raft", "s3"])
def test_a_call_that_lands_after_the_final_read_is_no_loss(built, request, tmp_path, kind):
    one, data = built("bucket_log"), tmp_path / "cluster"

    async def main():
        async with AsyncExitStack() as stack:
            place = await Place(kind, one[0], request, stack).open()
            async with Cluster(one[0], 1, data=data, services=place.urls) as cluster:
                await cluster.kill("c1")
                await append(cluster)
                for proxy in place.proxies:
                    proxy.rules = [Rule("hold", place.pattern)]
                await cluster.request("w1", cluster.module.Append("later"))
                await cluster.until(lambda: steps(cluster, "unknown", "Log.put"), PATIENCE)
            for proxy in place.proxies:
                proxy.release()
            await cluster.until(lambda: any(p.counts["landed"] for p in place.proxies), PATIENCE)
            again = await asyncio.to_thread(
                read_recording, load(one[0]), trace_files(data / "traces"), place.urls
            )
            return check_trace(load(one[0]), one[1], again)

    later, final = asyncio.run(main()), judge(one, data)
    assert isinstance(final, Conforms), final
    assert isinstance(later, Conforms), later
    assert later.calls["Log"].applied > final.calls["Log"].applied


# --- places that lose writes -----------------------------------------------------------------


def test_a_database_that_goes_back_has_lost_its_later_writes(built, tmp_path):
    database = tmp_path / "TableCommit.Table.db"

    async def body(cluster):
        await publish(cluster)
        copy_database(database, tmp_path / "earlier.db")
        await publish(cluster)
        copy_database(tmp_path / "earlier.db", database)

    drive(TABLE, tmp_path, body)
    result = run("check-trace", tmp_path / "traces", "--spec", TABLE_SPEC)
    assert result.code == 1
    assert re.search(r"Table.put\(.*\) was answered, but has left no record", result.out)
    assert "Table: 6 calls acknowledged, 0 unknown, at least 2 lost" in result.out


@pytest.mark.slow
@pytest.mark.parametrize(
    "kind",
    ["directory", "s3"],
)
def test_a_bucket_that_loses_an_object_is_caught(built, request, tmp_path, kind):
    async def body(cluster, place):
        await cluster.kill("c1")
        await append(cluster)
        if kind == "directory":
            max((tmp_path / "objects/Log/objects").iterdir()).unlink()
        else:
            bucket = request.getfixturevalue("s3")
            key = max(name for name in bucket.names() if "Log/objects/" in name)
            bucket.server.client.delete_object(Bucket=bucket.name, Key=key)

    verdict = judge(built("bucket_log"), on(kind, request, built("bucket_log")[0], body))
    assert isinstance(verdict, Deviates), verdict
    assert (verdict.kind, verdict.name, verdict.calls["Log"].lost) == ("service", "Log", 1)
    assert "objects[1] is unset in the final state" in verdict.detail


# --- one run, and what can be wrong with its files -------------------------------------------


@pytest.fixture(scope="module")
def recorded(tmp_path_factory):
    """A run with a lost answer, a late call that never lands, and one that does."""
    data = tmp_path_factory.mktemp("recorded")

    async def body(cluster):
        await publish(cluster)
        for only, fault in (
            ("Table.swap", {"lost": 1}),
            ("Table.swap", {"late": 1, "delay": NEVER}),
            ("Table.put", {"late": 1, "delay": 0.05}),
        ):
            await cluster.set_call_faults("w1", only=only, **fault)
            await asyncio.gather(
                more(cluster, 1, "unknown"), cluster.request("w1", cluster.module.Publish())
            )
        files = data / "TableCommit.Table.db", "SELECT * FROM table_commit__table__files"
        await cluster.until(lambda: len(sql(*files)) == 4, PATIENCE)

    drive(TABLE, data, body)
    return data


@pytest.fixture
def data(recorded, tmp_path):
    return shutil.copytree(recorded, tmp_path / "data")


def check(data, *options):
    result = run("check-trace", data / "traces", "--spec", TABLE_SPEC, "--json", *options)
    return result.code, json.loads(result.out)


def edit(path, old, new):
    text = path.read_text()
    assert old in text
    path.write_text(text.replace(old, new, 1))


def test_unknown_calls_may_or_may_not_have_run(data):
    code, report = check(data)
    assert (code, report["left_out"]) == (0, {})
    counts = {"acknowledged": 8, "unknown": 3, "applied": 2, "late": 0, "lost": 0}
    assert report["calls"] == {"Table": counts}


def test_a_call_may_land_after_its_caller_has_died(data):
    trace = data / "traces/w1.trace"
    trace.write_text(trace.read_text().rpartition('{"step":{"step":"unknown"')[0])
    code, report = check(data)
    assert (code, report["calls"]["Table"]["late"]) == (0, 1)


@pytest.mark.parametrize(
    ("file", "old", "new", "kind", "detail"),
    [
        ("Table.state", '"version":2', '"version":1', "service", "version is 1 in the final state"),
        ("Table.state", '"outputs":[]', '"outputs":[{"Committed":[0,"f"]}]', "service", "outputs"),
        ("Table.state", "[],[]]]", '[],[]],["delete",["f"],0,[],[]]]', "service", "of no call"),
        ("w1.trace", '[]},"result":1', '[]},"result":0', "service", "answer Table.current() = 0"),
        ("w1.trace", '"result":true', '"result":false', "service", "answer Table.swap(0, "),
        ("w1.trace", '{"Committed":[0', '{"Committed":[5', "mismatch", "Committed"),
    ],
    ids=["state", "output", "invented call", "stale read", "wrong answer", "step of a node"],
)
def test_a_deviation_is_found(data, file, old, new, kind, detail):
    edit(data / "traces" / file, old, new)
    code, report = check(data)
    assert (code, report["kind"]) == (1, kind)
    assert detail in report["detail"]


@pytest.mark.slow
def test_without_the_final_state_nothing_is_known(data):
    (data / "traces/Table.state").unlink()
    code, report = check(data)
    assert code == 3
    assert "give --service Table=URL" in report["explanation"]
    assert check(data, "--service", f"Table=sqlite:///{data}/TableCommit.Table.db")[0] == 0


def test_a_place_that_was_used_before_gives_no_verdict(data, tmp_path):
    url = f"sqlite:///{data}/TableCommit.Table.db"
    drive(TABLE, tmp_path / "second", publish, services={"Table": url})
    code, report = check(tmp_path / "second")
    assert code == 3
    assert "may have had other callers" in report["explanation"]
    result = run(
        "torture", TABLE, "--nodes", "1", "--service", f"Table={url}", "--data", data / "t"
    )
    assert result.code == 2
    assert "Table has been used before" in result.err


@pytest.mark.regression
def test_another_place_is_not_taken_for_the_final_state(data):
    with pytest.raises(ClusterFailure):
        drive(TABLE, data, publish, services={"Table": f"sqlite:///{data}/other.db"})
    assert not (data / "other.db").exists()
    assert check(data)[0] == 3


def test_nodes_without_a_cluster_file_are_checked(tmp_path):
    module, url = load(TABLE), f"sqlite:///{tmp_path}/table.db"
    (tmp_path / "traces").mkdir()

    async def main():
        for id in ("one", "two"):
            options = Options(trace=tmp_path / f"traces/{id}.trace", services={"Table": url})
            async with start(module, id, data=tmp_path / id, options=options) as node:
                await node.call(module.Publish(), module.Committed)

    asyncio.run(main())
    code, report = check(tmp_path, "--service", f"Table={url}")
    assert (code, report["calls"]["Table"]["acknowledged"]) == (0, 6)


@pytest.mark.slow
def test_a_second_run_continues_the_first(data):
    async def body(cluster):
        assert check(data)[0] == 3  # the earlier final state is no longer final
        await publish(cluster)

    drive(TABLE, data, body)
    code, report = check(data)
    assert (code, report["calls"]["Table"]["acknowledged"]) == (0, 11)


def test_a_run_without_an_answered_call_does_not_pass(tmp_path):
    async def body(cluster):
        await cluster.set_call_faults("w1", lost=1)
        await cluster.request("w1", cluster.module.Publish())
        await cluster.until(lambda: steps(cluster, "unknown"), PATIENCE)

    drive(TABLE, tmp_path, body)
    code, report = check(tmp_path)
    assert code == 3
    assert "no call to a service was answered" in report["explanation"]


# --- choices of a service --------------------------------------------------------------------

TICKETS = """protocol Tickets

opaque Id
enum Colour: Red, Green

request Take
output Got(id: Id, colour: Colour)

service Desk:
    colours: map Id to option Colour

    operation issue(): (Id, Colour):
        pick colour in Colour
        let id = fresh Id
        colours[id] := some colour
        return (id, colour)

role Guest:
    async on request Take:
        let (id, colour) = await Desk.issue()
        output Got(id, colour)

safety kept: forall i: Id, c: Colour: output Got(i, c) implies Desk.colours[i] = some c
"""


@pytest.mark.slow
def test_the_picks_and_fresh_values_of_a_service_are_repeated(built, tmp_path):
    async def body(cluster):
        for _ in range(2):
            await ask(cluster, "g1", cluster.module.Take(), cluster.module.Got)

    drive(built(TICKETS)[0], tmp_path, body)
    for path in (tmp_path / "traces").iterdir():  # as if the place had taken the other candidate
        path.write_text(path.read_text().replace("Green", "Red"))
    verdict = judge(built(TICKETS), tmp_path)
    assert isinstance(verdict, Conforms), verdict


class Pays:
    """An adapter of the payment service."""

    def __init__(self, node):
        pass

    def charge(self, job, *attempt):
        return load(os.environ["MODULE"]).Outcome.PAID


@pytest.mark.slow
def test_an_adapter_is_judged_by_its_answers(built, tmp_path):
    """Its answer is the second candidate of the pick."""
    twin = (ROOT / "specs/flawed/job_queue_key_per_attempt.accord").read_text()
    one = built(twin.replace("Refused", "Denied"))
    urls = {"Payments": f"python:{__name__}:Pays"}
    environment = {"PYTHONPATH": str(ROOT), "MODULE": str(one[0])}
    drive(one[0], tmp_path, outlast_a_lease, services=urls, environment=environment)
    verdict = judge(one, tmp_path)
    assert isinstance(verdict, Deviates), verdict
    assert verdict.name == "charged_once"


@pytest.mark.regression
def test_an_adapter_without_results_does_not_pass(built, tmp_path):
    async def body(cluster):
        loads = [RandomLoad(cluster, 0, 1, 1, answers=False) for _ in range(2)]
        first, second = (load._workload.next(Random(0)).request for load in loads)
        assert first != second
        assert not (await cluster.outcome("c1", first)).running

    urls = {"Board": f"python:{Idle.__module__}:Idle"}
    drive(built(NOTES)[0], tmp_path, body, services=urls, environment={"PYTHONPATH": str(ROOT)})
    assert "an adapter that does nothing" in judge(built(NOTES), tmp_path).detail


# --- the commands and the fixtures -----------------------------------------------------------


@pytest.mark.regression
def test_a_service_is_no_node(tmp_path):
    async def body(cluster):
        module = cluster.module
        assert await cluster.add() == "w2"
        await publish(cluster, "w2")
        assert [status.id for status in await cluster.status()] == ["w1", "w2"]
        assert [type(one.output) for one in cluster.outputs] == [module.Committed]
        site = next(iter(Calls(module).sites.values()))
        with pytest.raises(RequestError):
            await cluster.request("w1", site.unknown())
        for refused in (cluster.kill("Table"), cluster.add("Table")):
            with pytest.raises(ClusterFailure, match="is called `Table`"):
                await refused
        for refused in (cluster.back_up(tmp_path / "backup"), cluster.restore(tmp_path / "backup")):
            with pytest.raises(ClusterFailure, match=r"would not cover the services \(Table\)"):
                await refused
        with pytest.raises(ClusterFailure, match="wall clocks cannot be set"):
            await cluster.set_clock("w1", 60)
        with pytest.raises(ClusterFailure, match="upgraded while it is down"):
            await cluster.upgrade(TABLE)
        outcome = await cluster.outcome("w1", module.Publish())
        assert (outcome.told[0].startswith("Committed"), outcome.running) == (True, False)

    drive(TABLE, tmp_path, body, tls=True)
    assert _asked(load(TABLE), None, Layout(tmp_path)) == {"Writer": 1}
    assert not list(tmp_path.glob("certs/Table*"))
    assert check(tmp_path)[0] == 0
    result = run("cluster", "backup", "--data", tmp_path, tmp_path / "backup")
    assert result.code == 2
    assert "copy its whole directory" in result.err
    assert not (tmp_path / "backup").exists()


@pytest.mark.slow
def test_a_stopped_cluster_is_upgraded_with_its_services(tmp_path):
    old, new = versions(COUNTER, having("more"))
    previous = Previous(old.protocol, "stop", "", False, migrations(old, new).moves, None, ())
    paths, data = (tmp_path / "old.py", tmp_path / "new.py"), tmp_path / "data"
    for path, one, upgrades in zip(paths, (old, new), ([], [previous]), strict=True):
        path.write_text(emit(one.protocol, spec_path="none", proved=False, upgrades=upgrades))

    async def body(cluster):
        request = cluster.request("c1", cluster.module.Go())
        await asyncio.gather(more(cluster, 1, "answered", "Store.go_right"), request)

    drive(paths[0], data, body)
    assert run("cluster", "upgrade", paths[1], "--data", data).code == 0
    drive(paths[1], data, body)
    variables = json.loads((data / "traces/Store.state").read_text())["final"]["variables"]
    assert (variables["total"], "more" in variables) == (2, True)
    result = run("cluster", "rollback", paths[0], "--from", paths[1], "--data", data)
    assert result.code == 2
    assert "--rollback` for each node" in result.err


def test_a_password_is_shown_nowhere(tmp_path):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        url = f"postgresql://app:hunter2@127.0.0.1:{closed.getsockname()[1]}/app?sslmode=disable"
        for given, message in (
            (f"Table={url}", "check the URL"),
            (f"Tabel={url}", "no service is called `Tabel`"),
            (url, "--service needs NAME=URL"),
        ):
            result = run("cluster", "up", TABLE, "--data", tmp_path, "--service", given)
            assert result.code == 2
            assert message in result.err
            assert "hunter2" not in result.out + result.err
    files = [p for p in tmp_path.rglob("*") if p.is_file() and b"hunter2" in p.read_bytes()]
    assert [(p.name, p.stat().st_mode & 0o77) for p in files] == [("cluster.toml", 0)]


@pytest.mark.slow
def test_the_fixtures_run_services(accordant):
    async def body(cluster):
        assert cluster.members == ("f1", "w1")
        await cluster.request("f1", cluster.module.Enqueue("first"))
        await cluster.restart("f1")
        await ask(cluster, "f1", cluster.module.Enqueue("second"), cluster.module.Queued)
        await cluster.sleep(0.2)
        assert {type(one.output) for one in cluster.outputs} == {cluster.module.Queued}

    accordant(ROOT / "generated/job_queue.py", body, nodes=1)


@pytest.mark.slow
def test_torture_reports_the_calls(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    options = "--seconds", "4", "--nodes", "2", "--rate", "50", "--data", "run", "--json"
    faults = "--faults", "kill,lost answers,late calls", "--service", "Log=file:objects"
    result = run("torture", ROOT / "generated/bucket_log.py", *options, *faults)
    report = json.loads(result.out)
    assert (result.code, report["outcome"]) == (0, "right")
    assert report["trace_check"]["calls"]["Log"]["acknowledged"]
    assert list((tmp_path / "objects/Log/objects").iterdir())
