"""Tasks on real nodes: calls, their outcomes, restarts, and nodes without a cluster file."""

import asyncio
import shlex
import sqlite3
import subprocess
import traceback
from contextlib import closing
from functools import cache

import pytest
from accordant.conformance.recorded import read_recording
from accordant.pipeline.files.modules import module_of
from accordant_common.errors import AccordantError
from accordant_runtime import (
    ConfigError,
    HostOptions,
    RequestError,
    ServiceError,
    TaskEnded,
    connect,
    read_config,
    start,
)
from accordant_runtime.calls import needing_cluster
from accordant_runtime.cluster.services import urls
from accordant_runtime.host.calls import service_calls
from accordant_runtime.host.calls.seen_states import SEEN
from accordant_runtime.host.config import dump_config
from accordant_runtime.load import load
from accordant_runtime.node_command.main import main as node_main
from accordant_runtime.services import places

from tests.command.running import run
from tests.compiling import ROOT, compile_text

COMMIT = ROOT / "generated" / "table_commit.py"

COUNTER = """\
protocol Tally
opaque Key
request Add(key: Key)
request Try(key: Key)
output Added(key: Key, total: int)
output Tried(key: Key)
output Doubted(key: Key)
service Store:
    totals: map Key to int
    operation add(key: Key): int:
        totals[key] += 1
        return totals[key]
role Writer:
    durable begun: int
    async on request Add(key) by key:
        begun += 1
        try:
            let total = await Store.add(key)
        except Unknown:
            output Doubted(key)
            return
        output Added(key, total)
    async on request Try(key) by key:
        await sleep(1)
        await Store.add(key)
        await sleep(1)
        if begun = 0: output Tried(key)
"""


@cache
def built(text):
    return module_of(compile_text(text).protocol)


class Store:
    """An adapter whose calls wait until the test decides them."""

    def __init__(self):
        self.calls = asyncio.Queue()

    async def add(self, key):
        answer = asyncio.get_running_loop().create_future()
        self.calls.put_nowait(answer)
        return await answer

    async def next(self):
        return await asyncio.wait_for(self.calls.get(), 20)


def writer(module, data, store, **settings):
    return start(module, "w1", data=data, services={"Store": store}, log_level="error", **settings)


@pytest.mark.slow
def test_processes_come_and_go_without_a_cluster(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    commit = load(COMMIT)

    async def main():
        for version, name in enumerate(("w1", "w2", "w1")):
            services = {"Table": "sqlite:///table.db"}
            async with start(commit, name, role="Writer", data=name, services=services) as node:
                assert node.host._listener is None
                assert (await node.call(commit.Publish(), commit.Committed)).version == version

    asyncio.run(main())
    assert (tmp_path / "table.db").exists()


@pytest.mark.slow
def test_a_node_refuses_another_instance_of_its_service(tmp_path):
    async def open_(name, url):
        services = {"Table": f"sqlite:///{tmp_path / url}"}
        async with start(COMMIT, name, data=tmp_path / name, services=services):
            pass

    asyncio.run(open_("w1", "table.db"))
    (tmp_path / "other.db").touch()
    asyncio.run(open_("w2", "other.db"))
    for url in ("other.db", "typo.db"):
        with pytest.raises(ServiceError):
            asyncio.run(open_("w1", url))
    assert not (tmp_path / "typo.db").exists()


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(("directory", "wrong"), [(".", "tabel.db"), ("scripts", "table.db")])
def test_a_wrong_path_gives_no_empty_service(tmp_path, monkeypatch, directory, wrong):
    commit = load(COMMIT)

    def publish(name, file):
        services = {"Table": f"sqlite:///{file}"}
        with start(commit, name, data=tmp_path / name, services=services) as node:
            return node.call(commit.Publish(), commit.Committed).version

    monkeypatch.chdir(tmp_path)
    assert publish("w1", "table.db") == 0
    (tmp_path / "scripts").mkdir()
    monkeypatch.chdir(directory)
    with pytest.raises(ServiceError, match=r"table\.db has this service") as refusal:
        publish("w2", wrong)
    assert publish("w2", tmp_path / "table.db") == 1
    subprocess.run(shlex.split(str(refusal.value).split("`")[1]), check=True)
    assert publish("w3", wrong) == 0


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("mode", ["delete", "wal"])
def test_an_applications_file_keeps_its_journal_mode(tmp_path, mode):
    """Before SQLite 3.51.3, WAL mode can lose the commits of the application's own writers."""
    module, file = built(COUNTER), tmp_path / "shop.db"
    with closing(sqlite3.connect(file, isolation_level=None)) as own:
        own.execute("CREATE TABLE orders (id)")
        with writer(module, tmp_path / "w1", f"sqlite:///{file}") as node:
            assert node.call(module.Add("k"), module.Added).total == 1
            own.execute("INSERT INTO orders VALUES (1)")
            assert own.execute("PRAGMA journal_mode").fetchall() == [("delete",)]
            own.execute(f"PRAGMA journal_mode = {mode}").fetchall()
            assert node.call(module.Add("k"), module.Added).total == 2
            assert own.execute("PRAGMA journal_mode").fetchall() == [(mode,)]


@pytest.mark.regression
@pytest.mark.ci
def test_a_forgotten_adapter_is_not_replaced_by_sqlite(tmp_path):
    async def open_(name, **services):
        async with start(built(COUNTER), name, data=tmp_path / name, services=services):
            pass

    asyncio.run(open_("w1", Store=Store()))
    with pytest.raises(ConfigError, match="say where Store runs"):
        asyncio.run(open_("w1"))
    with pytest.raises(ServiceError, match="has used an adapter"):
        asyncio.run(open_("w1", Store=f"sqlite:///{tmp_path / 'store.db'}"))
    assert not list(tmp_path.glob("*.db"))
    asyncio.run(open_("w2", Store=f"sqlite:///{tmp_path / 'store.db'}"))
    with pytest.raises(ServiceError, match="has used the instance"):
        asyncio.run(open_("w2", Store=Store()))


@pytest.mark.ci
def test_mistakes_in_the_services_of_start(tmp_path):
    async def open_(**settings):
        async with start(COMMIT, "w1", data=tmp_path / "w1", **settings):
            pass

    with pytest.raises(ConfigError, match="give each by its name"):
        asyncio.run(open_(services="sqlite:///table.db"))
    with pytest.raises(ConfigError, match="not None"):
        asyncio.run(open_(services={"Table": None}))


@pytest.mark.ci
def test_a_url_in_the_place_of_a_name_is_not_shown(tmp_path):
    url, file = "postgresql://me:secret@/db", tmp_path / "cluster.toml"

    class Talkative:
        def __repr__(self):
            return url

    async def open_(cluster=None, **settings):
        async with start(COMMIT, "w1", cluster, tmp_path / "w1", **settings):
            pass

    def refused(action, *arguments, **settings):
        with pytest.raises(AccordantError) as raised:
            action(*arguments, **settings)
        assert "secret" not in "".join(traceback.format_exception(raised.value, limit=0))

    for key in (url, "host=/ password='a secret'", Talkative()):
        refused(asyncio.run, open_(services={key: "Table", "Other": url}))
        refused(asyncio.run, open_(options=HostOptions(rebind={key: "Table"})))
        refused(urls, load(COMMIT), None, {key: "Table"})
        refused(read_recording, load(COMMIT), [], urls={key: "Table"})
    refused(asyncio.run, open_(url))
    node = 'protocol = "TableCommit"\n[nodes.w1]\nrole = "Writer"\naddress = "127.0.0.1:0"\n'
    for lines in (
        f'[services]\n"{url}" = "Table"',
        f'[services]\n"{url}" = 3',
        f'"{url}" = "Table"',
        f'[services."{url}"]\n[services."{url}"]',
    ):
        file.write_text(f"{node}{lines}\n")
        refused(read_config, file)
    assert "secret" not in repr(HostOptions(services={url: url}, rebind={url: url}))


class Marked:
    """An open service that has gone back if it is opened with a mark above its own."""

    instance = "the only one"

    def __init__(self, caller, seen):
        self.caller, self.seen = caller, seen
        if caller.seen is not None and caller.seen > seen:
            caller.went_back(f"{seen} is before {caller.seen}")

    async def call(self, operation, arguments):
        self.seen = chr(ord(self.seen) + 1)
        return 1

    async def close(self):
        pass


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("end", ["stop", "failure", "power loss"])
def test_a_node_keeps_what_it_has_seen_and_reports_an_older_state(tmp_path, monkeypatch, end):
    module, data = built(COUNTER), tmp_path / "w1"

    async def connect_marked(declaration, place, caller):
        return Marked(caller, "a")

    monkeypatch.setattr(places, "connect", connect_marked)
    monkeypatch.setattr(service_calls, "_SAVE_EVERY", 0.001 if end == "power loss" else 1000)

    async def older_states(**options):
        async with writer(module, data, "sqlite:///", options=HostOptions(**options)) as node:
            labels = {"service": "Store"}
            return node.host.registry.get_sample_value("accordant_older_states_total", labels)

    async def main():
        async with writer(module, data, "sqlite:///") as node:
            await node.call(module.Add("k"), module.Added)
            if end == "failure":
                node.host.fail(OSError())
                assert node.host.failed
            while end == "power loss" and '"b"' not in (data / SEEN).read_text():
                await asyncio.sleep(0.001)
        for _ in range(2):
            with pytest.raises(ServiceError, match="a is before b"):
                await older_states()
        assert await older_states(stop_on_older_state=False) == 1
        assert await older_states() == 0
        (data / SEEN).write_text("damaged")
        assert await older_states() == 0

    asyncio.run(asyncio.wait_for(main(), 30))


@pytest.mark.ci
def test_a_call_leaves_after_its_writes_are_durable(tmp_path):
    module, seen = built(COUNTER), []

    class Looking:
        async def add(self, key):
            seen.append(node.host.statistics.writes - before)
            return 1

    async def main():
        nonlocal node, before
        async with writer(module, tmp_path, Looking()) as node:
            before = node.host.statistics.writes
            await node.call(module.Add("k"), module.Added)

    node = before = None
    asyncio.run(main())
    assert seen[0] >= 1


@pytest.mark.parametrize("fault", ["error", "timeout", "wrong type", "cancelled", "group", "fatal"])
def test_any_doubt_is_unknown(tmp_path, fault):
    module, store = built(COUNTER), Store()
    options = HostOptions(call_timeout=0.05 if fault == "timeout" else 20)

    async def main():
        async with writer(module, tmp_path, store, options=options) as node:
            outputs = module.Added, module.Doubted
            call = asyncio.create_task(node.call(module.Add("k"), outputs))
            answer = await store.next()
            if fault == "error":
                answer.set_exception(OSError("reset"))
            elif fault == "wrong type":
                answer.set_result("one")
            elif fault == "group":
                answer.set_exception(BaseExceptionGroup("", [asyncio.CancelledError()]))
            elif fault == "fatal":
                answer.set_exception(ServiceError("for now"))
            elif fault == "cancelled":
                answer.cancel()
            assert await call == module.Doubted("k")
            assert store.calls.empty()
            labels = {"service": "Store", "operation": "add", "outcome": "unknown"}
            assert node.host.registry.get_sample_value("accordant_calls_total", labels) == 1

    asyncio.run(main())


def test_a_call_fails_when_its_task_ends_without_the_output(tmp_path):
    module, store = built(COUNTER), Store()

    async def main():
        async with writer(module, tmp_path, store) as node:
            tried = asyncio.create_task(node.call(module.Try("k"), module.Tried, timeout=None))
            (await store.next()).set_result(1)
            assert await tried == module.Tried("k")
            added = asyncio.create_task(node.call(module.Add("k"), module.Added, timeout=None))
            (await store.next()).set_exception(OSError())
            with pytest.raises(TaskEnded):
                await added
            tried = asyncio.create_task(node.call(module.Try("k"), module.Tried, timeout=None))
            (await store.next()).set_result(2)
            with pytest.raises(TaskEnded):  # after its last sleep
                await tried

    asyncio.run(asyncio.wait_for(main(), 30))


@pytest.mark.ci
@pytest.mark.parametrize(
    ("role", "end", "pauses"),
    [
        ("Writer", "kill", False),
        ("Writer", "stop", True),
        ("Writer never crashes", "kill", True),
        ("Writer never crashes", "stop", True),
    ],
)
def test_an_open_call_is_unknown_after_a_pause_and_gone_after_a_crash(tmp_path, role, end, pauses):
    module, store = built(COUNTER.replace("role Writer", f"role {role}")), Store()

    async def main():
        async with writer(module, tmp_path, store, pause_on_stop=True) as node:
            await node.request(module.Add("k"))
            await store.next()
            if end == "kill":
                node.host.kill()
        for doubted in ([module.Doubted("k")] * pauses, []):
            async with writer(module, tmp_path, store, pause_on_stop=True) as node:
                outputs = node.outputs()
                assert await node.request(module.Add("k"))
                (await store.next()).set_result(7)
                for expected in (*doubted, module.Added("k", 7)):
                    assert await anext(outputs) == expected
                assert store.calls.empty()  # the old call is not made again
                outputs.close()

    asyncio.run(asyncio.wait_for(main(), 30))


def test_clients_can_neither_answer_calls_nor_see_them(tmp_path):
    module = built(COUNTER)
    (site,) = (one for one in module.CALLS.values() if one["task"] == "Add")

    async def main():
        async with writer(module, tmp_path, Store()) as node:
            await node.request(module.Add("k"))
            with pytest.raises(RequestError, match="not a request"):
                await node.request(site["answered"]("k", "k", 5))
            with pytest.raises(RequestError, match=r"there are: Added, Tried, Doubted$"):
                node.outputs(site["call"])

    asyncio.run(main())


def test_a_cluster_file_names_the_services(tmp_path):
    commit, file = load(COMMIT), tmp_path / "cluster.toml"
    text = 'protocol = "TableCommit"\n[nodes.w1]\nrole = "Writer"\naddress = "127.0.0.1:0"\n'
    file.write_text(text + '[services]\nTable = "sqlite:///ours.db"\n')
    config = read_config(file)
    assert "ours.db" not in repr(config)
    assert "ours.db" in dump_config(config)

    async def main():
        async with start(commit, "w1", file, tmp_path / "data" / "w1") as node:
            port = node.host._listener.getsockname()[1]
            (other := tmp_path / "client.toml").write_text(text.replace(":0", f":{port}"))
            async with connect(commit, "w1", other) as client:
                assert (await client.call(commit.Publish(), commit.Committed)).version == 0

    asyncio.run(main())
    assert (tmp_path / "ours.db").exists()


@pytest.mark.ci
@pytest.mark.slow(but=["*-should be a URL", "*address*"])
@pytest.mark.parametrize(
    ("more", "message"),
    [
        ('[services]\nTabel = "sqlite:///x.db"', "no service is called `Tabel`; there are: Table"),
        ("[services]\nTable = 3", "should be a URL"),
        ('[services]\nTable = "mysql://me:secret@127.0.0.1/x"', "its URL should be one of"),
        ('[nodes.t]\nrole = "Table"\naddress = "127.0.0.1:0"', "a service is no node"),
        ('[nodes.a]\nrole = "Writer"\naddress = "192.0.2.1:1"', "say where Table runs"),
    ],
)
def test_a_wrong_cluster_file_stops_the_start(tmp_path, more, message):
    file = tmp_path / "cluster.toml"
    own = '[nodes.w1]\nrole = "Writer"\naddress = "127.0.0.1:0"'
    file.write_text(f'protocol = "TableCommit"\nrequire_init = true\n{own}\n{more}\n')
    arguments = "node", COMMIT, "--id", "w1", "--cluster", file, "--data", tmp_path / "w1"
    run(*arguments, "--init")  # with `require_init`, no other node is asked
    result = run(*arguments)
    assert (result.code, message in result.err, "secret" in result.err) == (2, True, False)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        ("role Writer", "role Writer single", "declares it `single`"),
        (
            "    durable",
            "    on start: send Ping to self\n    on Ping from w: Writer: pass\n    durable",
            "sends or receives `Ping`",
        ),
        (
            "begun += 1",
            "if any(o = o for o in Other): begun := 1",
            "depends on which nodes there are",
        ),
        ("totals[key] += 1", "if any(o != o for o in Other): return 0", "which nodes there are"),
        ("opaque Key", "opaque Key\nconst chief: Other", "depends on which nodes there are"),
    ],
)
def test_a_role_that_depends_on_other_nodes_needs_a_cluster(tmp_path, old, new, reason):
    text = (
        COUNTER
        + "message Ping\nrole Other single:\n    on start: send Ping to self\n"
        + "    on Ping from o: Other: pass\n"
    )
    assert "Writer" not in needing_cluster(built(text))
    with pytest.raises(ConfigError, match=f"a Writer needs a cluster file: .*{reason}"):
        start(built(text.replace(old, new)), "w1", role="Writer", data=tmp_path)


@pytest.mark.slow
def test_so_does_a_role_whose_names_reach_such_a_node():
    last = "    last: option Writer\n    operation get(): option Writer = last\nrole Writer:"
    text = COUNTER.replace("role Writer:", last) + "role Other:\n    every 5: await Store.get()\n"
    assert not needing_cluster(built(text))
    reasons = needing_cluster(built(text.replace("role Other", "role Other single")))
    assert "tells its name to the role Other" in reasons["Writer"]


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("more", "reason"),
    [
        (
            "role Other single:\n    async on request Try(key): await Store.add(key)",
            "Other: a, and here b",
        ),
        (
            "ordered Ballot owned by Other\nrole Other:\n    last: Ballot\n"
            "    async on request Try(key):\n        if last.owner = self: await Store.add(key)",
            "`zero` for Other: a",
        ),
    ],
    ids=["single", "zero"],
)
def test_a_service_refuses_a_second_cluster(tmp_path, more, reason):
    module = built(f"{COUNTER}{more}\n")
    services = {"Store": f"sqlite:///{tmp_path / 'store.db'}"}

    async def open_(name):
        roles = {name: "Other", "w0": "Writer"}.items()
        nodes = "".join(f'[nodes.{n}]\nrole = "{r}"\naddress = "127.0.0.1:0"\n' for n, r in roles)
        (file := tmp_path / f"{name}.toml").write_text(f'protocol = "Tally"\n{nodes}')
        async with start(module, name, file, tmp_path / name, services=services):
            pass

    async def main():
        async with start(
            module, "w1", role="Writer", data=tmp_path / "w1", services=services
        ) as alone:
            await open_("a")
            with pytest.raises(ServiceError, match=reason):
                await open_("b")
            await open_("a")
            assert (await alone.call(module.Add("k"), module.Added)).total == 1

    asyncio.run(main())


@pytest.mark.slow
def test_constants_without_a_cluster(tmp_path):
    text = COUNTER.replace("opaque Key", "opaque Key\nconst step: int")
    module = built(
        text.replace("] += 1", "] += step").replace(
            "    durable", "    const own: int\n    durable"
        )
    )

    async def add(name, **constants):
        given = {"services": {"Store": f"sqlite:///{tmp_path / 's.db'}"}, "constants": constants}
        async with start(module, name, data=tmp_path / name, **given) as node:
            return (await node.call(module.Add("k"), module.Added)).total

    assert asyncio.run(add("w1", step=5, own=1)) == 5
    with pytest.raises(ServiceError):
        asyncio.run(add("w2", step=6, own=1))
    with pytest.raises(ConfigError, match="`step` needs a value"):
        asyncio.run(add("w3", own=1))


def test_a_trace_has_the_calls(tmp_path):
    module, store, trace = built(COUNTER), Store(), tmp_path / "trace"

    async def main():
        async with writer(module, tmp_path / "w1", store, options=HostOptions(trace=trace)) as node:
            call = asyncio.create_task(node.call(module.Add("k"), module.Added))
            (await store.next()).set_result(4)
            await call

    asyncio.run(main())
    assert '"result":4' in trace.read_text()


@pytest.mark.parametrize("url", ["postgresql://me:secret@/db", "postgresql:///db?password=secret"])
def test_a_misplaced_url_is_shown_without_its_password(tmp_path, capsys, url):
    node = str(COMMIT), "--id", "w1", "--data", str(tmp_path)
    for arguments in (
        ("node", *node, "--servce", f"Table={url}"),
        ("node", *node, "--cluster", url),
        ("torture", COMMIT, "--service", "Table", url),
        ("check-adapter", url, COMMIT, "Table"),
    ):
        result = run(*arguments)
        assert (result.code, "secret" in result.out + result.err) == (2, False)
    with pytest.raises(SystemExit):
        node_main([*node, url])
    assert node_main([*node, "--cluster", url]) == 2
    shown = capsys.readouterr().err
    assert (shown.count("***"), "secret" in shown) == (2, False)
