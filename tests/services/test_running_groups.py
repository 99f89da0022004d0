"""Each group of a service runs at its own URL, and all nodes agree on what a group's name means."""

import asyncio
import json
import re
import socket
import sqlite3
from contextlib import closing
from functools import cache
from pathlib import Path

import pytest
from accordant.conformance.trace import Conforms, Deviates, Unfinished
from accordant.pipeline.files.modules import module_of
from accordant_runtime import Cluster, ConfigError, HostError, HostOptions, ServiceError, start
from accordant_runtime.host.calls import service_groups
from accordant_runtime.host.config import dump_config, read_config
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.host.upgrades.service_overrides import find_unproved
from accordant_runtime.node_command import run as node_command
from accordant_runtime.services import places
from accordant_runtime.services.connection import Unreachable
from accordant_runtime.services.copies.connections import PartnerConnections

from tests.command.running import run
from tests.compiling import compile_text
from tests.features.live_upgrades.versions import build, edited
from tests.services.test_indexes import identity_of
from tests.services.test_torture import ask, judge

ALONE = """\
protocol Tally
opaque Group
opaque Key
request Add(group: Group, key: Key)
output Added(keys: int)
output Lost

service Store by Group:
    seen: map Key to option bool
    operation add(key: Key): int:
        seen[key] := some true
        return size({k for k in seen where seen[k] = some true})

role Client:
    async on request Add(group, key) by group:
        try: output Added(await Store[group].add(key))
        except Unknown: output Lost
"""
WITH_DIRECTORY = (
    edited(
        ALONE,
        ("output Lost\n\n", "output Lost\nrequest Look\n\n"),
        ("role", "service Directory:\n    n: int\n    operation add(): n += 1\n\nrole"),
    )
    + "    async on request Look: await Directory.add()\n"
)
both = pytest.mark.parametrize("spec", [ALONE, WITH_DIRECTORY], ids=["alone", "directory"])


@cache
def module(spec):
    return module_of(compile_text(spec).protocol)


@pytest.fixture(autouse=True)
def directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(service_groups, "SILENCE", 60)


@pytest.fixture
def down(monkeypatch):
    """The URLs in this set do not answer."""
    urls = set()
    connect = places.connect

    async def unless_down(declaration, place, caller):
        if place in urls:
            raise Unreachable("it is down")
        return await connect(declaration, place, caller)

    monkeypatch.setattr(places, "connect", unless_down)
    return urls


def url(file):
    return f"sqlite:///{file}.db" if isinstance(file, str) and ":" not in file else file


def node(spec, name=None, directory="directory", options=None, **groups):
    code = module(spec) if isinstance(spec, str) else spec
    services = {"Store": {group: url(file) for group, file in groups.items()}}
    if "Directory" in code.SERVICES:
        services["Directory"] = url(directory)
    options = HostOptions(call_timeout=60, stop_timeout=0, **options or {})
    return start(code, name, data=name, services=services, options=options, log_level="critical")


def add(client, group, key="k"):
    """Return how many keys the group has then; None if the call is unknown."""
    code = client.module
    answer = client.call(code.Add(group, key), (code.Added, code.Lost), timeout=90)
    return getattr(answer, "keys", None)


def opens(*arguments, **named):
    with node(*arguments, **named):
        pass


def rows(file, query):
    with closing(sqlite3.connect(f"{file}.db")) as database:
        return database.execute(query).fetchall()


def instance(file):
    [(text,)] = rows(file, "SELECT value FROM tally__store WHERE id = 'identity'")
    return json.loads(text)["instance"]


@pytest.mark.ci
@both
def test_each_group_has_its_own_state_and_more_can_be_added(spec):
    with node(spec, a="a", b="b") as client:
        assert [add(client, "a", "x"), add(client, "a", "y"), add(client, "b", "z")] == [1, 2, 1]
        assert add(client, "1") is None
        assert client.add_group("Store", "1", url("c"))
        assert client.add_group("Store", "1", url("c"))
        assert add(client, "1") == 1
        assert add(client, 1) is None
        assert 'outcome="answered",service="Store.a"} 2' in client.metrics()
        with client._usable.successor() as child:
            assert add(child, "1", "other") == 2
    assert rows("b", "SELECT key FROM tally__store__seen") == [('["b","z"]',)]


@pytest.mark.ci
@both
def test_a_new_node_cannot_mix_up_the_instances(spec):
    opens(spec, a="a", b="b")
    Path("staging.db").touch(0o600)  # a second, empty service beside the first must be wanted
    opens(spec, directory="staging", b="foreign")
    for message, groups in [
        ("Store.c: its URL leads to the state of the group `a`", {"c": "a"}),
        ("have the same URL", {"c": "empty", "d": "empty"}),
        ("Store.b: .* but its URL leads to no state", {"a": "a", "b": "empty"}),
        ("has recorded the instance", {"a": "a", "b": "foreign"}),
    ]:
        with pytest.raises(ServiceError, match=message):
            opens(spec, **groups)
    assert not Path("empty.db").exists()
    opens(spec, a="a", b="b")


@pytest.mark.slow
def test_the_groups_refuse_an_empty_directory():
    opens(WITH_DIRECTORY, a="a")
    with pytest.raises(ServiceError, match="Directory: this Store has been used with"):
        opens(WITH_DIRECTORY, directory="empty", a="a")
    assert not Path("empty.db").exists()


@pytest.mark.ci
def test_a_nodes_data_remembers_an_added_group():
    with node(ALONE, "n") as client:
        client.add_group("Store", "a", url("a"))
        assert add(client, "a") == 1
    with pytest.raises(ServiceError, match="this node has recorded"):
        opens(ALONE, "n", a="empty")


@pytest.mark.ci
@both
def test_one_of_two_rivals_gets_a_name(spec):
    async def race():
        async with node(spec, a="a", b="b") as one, node(spec, a="a", b="b") as other:
            adding = one.add_group("Store", "c", url("x")), other.add_group("Store", "c", url("y"))
            results = await asyncio.gather(*adding, return_exceptions=True)
            assert {type(result) for result in results} == {bool, ServiceError}
            loser, file = (other, "x") if results[0] is True else (one, "y")
            await loser.call(loser.module.Add("c", "k"), loser.module.Lost)
            assert await loser.add_group("Store", "c", url(file))
            with pytest.raises(ServiceError, match="in use at another URL"):
                await loser.add_group("Store", "c", url("z"))

    asyncio.run(race())


@pytest.mark.slow
@both
def test_a_group_is_replaced_only_on_purpose(spec):
    opens(spec, "n", a="a", b="b")
    rebind = {"rebind": {"Store.b": instance("b")}}
    opens(spec, "n", options=rebind, a="a", b="new")
    opens(spec, "n", a="a", b="new")
    for options in (None, rebind):
        with pytest.raises(ServiceError, match="has recorded"):
            opens(spec, options=options, a="a", b="b")


def test_a_late_witness_records_a_group_that_is_about_to_open(monkeypatch):
    b_is_registered, a_is_registered = asyncio.Event(), asyncio.Event()
    read, use = PartnerConnections.stored_identity, PartnerConnections.use

    async def read_a_late(partners, declaration, *arguments):
        if declaration.label == "Store.a":
            await b_is_registered.wait()
        return await read(partners, declaration, *arguments)

    async def open_b_late(partners, label):
        (b_is_registered if label == "Store.b" else a_is_registered).set()
        await a_is_registered.wait()
        await use(partners, label)

    with monkeypatch.context() as patched:
        patched.setattr(service_groups, "SILENCE", 0.05)
        patched.setattr(PartnerConnections, "stored_identity", read_a_late)
        patched.setattr(PartnerConnections, "use", open_b_late)
        with node(ALONE, a="a", b="b") as client:
            assert [add(client, group) for group in "ab"] == [1, 1]
    with pytest.raises(ServiceError, match=r"Store\.a has recorded"):
        opens(ALONE, a="a", b="empty")


@pytest.mark.ci
@both
def test_a_group_that_was_down_is_checked_when_it_is_back(spec, down):
    opens(spec, a="a", b="b", c="c")
    down.update([url("b"), url("empty")])
    with node(spec, a="a", b="b", c="empty") as client:
        assert [add(client, group) for group in "abc"] == [1, None, None]
        down.clear()
        assert [add(client, group) for group in "cba"] == [None, 1, 1]
    assert not Path("empty.db").exists()


@pytest.mark.ci
def test_a_group_that_loses_its_state_stops_no_other():
    with node(ALONE, a="a", b="b") as client:
        Path("a.db").unlink()
        assert client.add_group("Store", "c", url("c"))
        assert [add(client, group) for group in "abca"] == [None, 1, 1, None]


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("was_down", [False, True])
def test_an_old_node_stops_once_a_group_excludes_its_version(tmp_path, down, was_down):
    old = build(tmp_path, "old", ALONE)
    opens(old, a="a")
    if was_down:
        down.add(url("a"))
    with node(old, a="a", b="b") as client:
        down.clear()
        opens(build(tmp_path, "new", NEWER, "old", proved="stop"), a="a")
        with pytest.raises(HostError, match="use the newer module"):
            add(client, "a")


@pytest.mark.ci
def test_a_node_stops_if_a_late_witness_contradicts_a_group_in_use(down):
    opens(ALONE, a="a", b="b")
    down.add(url("a"))
    with node(ALONE, a="a", b="wrong") as client:
        down.clear()
        with pytest.raises(HostError, match=r"Store\.a has recorded"):
            add(client, "a")


@pytest.mark.ci
@pytest.mark.parametrize("kind", ["postgresql", "raft"])
@pytest.mark.parametrize("is_silent", [False, True])
def test_a_server_that_is_down_holds_up_nothing_else(monkeypatch, kind, is_silent):
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        if is_silent:
            server.listen()
            monkeypatch.setattr(service_groups, "SILENCE", 0.05)
        address = f"127.0.0.1:{server.getsockname()[1]}"
        servers = f'protocol = "Raft"\n[nodes.r]\nrole = "Server"\naddress = "{address}"'
        Path("raft.toml").write_text(servers)
        place = "raft:raft.toml" if kind == "raft" else f"postgresql://u@{address}/d"
        with node(ALONE, a=place, b="b") as client:
            if is_silent:
                assert client.request(client.module.Add("a", "k"))
            else:
                assert add(client, "a") is None
            assert add(client, "b") == 1


@pytest.mark.ci
def test_an_enum_names_the_groups_and_an_adapter_is_told_its_group():
    class Adapter:
        def add(self, group, key):
            return len(group.value)

    spec = edited(ALONE, ("opaque Group", "enum Group: East, North"))
    groups = module(spec).Group
    with node(spec, East="east") as client:
        client.add_group("Store", groups.NORTH, Adapter())
        assert [add(client, group) for group in groups] == [1, 5]
        with pytest.raises(ConfigError, match="no group `West`; there are: East, North"):
            client.add_group("Store", "West", url("west"))


@pytest.mark.parametrize(
    ("services", "message"),
    [
        ({"Store": url("a")}, "each needs its own URL"),
        ({"Directory.a": url("a")}, "Directory has no groups"),
        ({"Store": {1: url("a")}}, "a group's name is a string"),
        ({"Store": {"postgresql://u:secret@h": "a"}}, "a group's name is a string"),
        ({"Store": {"a": url("a")}, "Store.a": url("b")}, "given twice"),
        ({"Stor.a": url("a")}, "no service is called `Stor`"),
    ],
)
def test_wrong_names_are_refused(services, message):
    with pytest.raises(ConfigError, match=message) as refusal:
        start(module(WITH_DIRECTORY), services=services).open()
    assert "secret" not in str(refusal.value)


@pytest.mark.parametrize(
    "table",
    ['[services.Store]\na = "u"', '[services]\nStore.a = "u"', '[services]\nStore = {a="u"}'],
)
def test_a_cluster_file_lists_the_groups(table):
    file = Path("cluster.toml")
    file.write_text(f'protocol = "T"\n{table}\n[nodes.c]\nrole = "C"\naddress = "127.0.0.1:0"')
    file.write_text(dump_config(read_config(file)))
    assert read_config(file).services == {"Store.a": "u"}


NEWER = edited(
    ALONE,
    ("bool\n", "bool\n    calls: int\n"),
    (":= some true\n", ":= some true\n        calls += 1\n"),
)


@pytest.mark.slow
def test_each_group_is_upgraded_read_and_indexed_by_itself(tmp_path):
    old = build(tmp_path, "old", ALONE)
    new = build(tmp_path, "new", NEWER, "old")
    with node(old, a="a", b="b") as before:
        assert [add(before, "a"), add(before, "b")] == [1, 1]
        with node(new, a="a", b="b") as after:
            assert [add(after, "b", "x"), add(before, "b", "y")] == [2, 3]
    for name in ("Store", "Store.a"):
        shown = run("state", "new.py", name, url("a"))
        assert json.loads(shown.out) == {"variable": "seen", "keys": ["a", "k"], "value": True}
    assert "the group `a`" in run("state", "new.py", "Store.b", url("a")).err
    assert "(entries: 3)" in run("indexes", "new.py", "Store.b", url("b"), "--rebuild").out
    views = rows("a", "SELECT name FROM sqlite_master WHERE type = 'view' AND name LIKE '%seen%'")
    assert rows("a", f'SELECT * FROM "{views[0][0]}"') == [("a", "k", 1)]


@pytest.mark.slow
def test_an_override_checks_all_groups_together(tmp_path):
    old = build(tmp_path, "old", ALONE)
    new = build(tmp_path, "new", NEWER, "old", proved=None)
    with node(old, a="a", b="b") as client:
        assert [add(client, "a"), add(client, "b")] == [1, 1]
    with pytest.raises(ServiceError, match="--unproved-upgrade"):
        opens(new, a="a")
    opens(new, options={"unproved_upgrade": True}, a="a")
    located = {f"Store.{group}": (url(group), tmp_path) for group in "ab"}
    cluster = new.Cluster(store=("Store",), client=("c",))
    found = asyncio.run(find_unproved(new, cluster, located, node_logger("n")))
    assert {label: set(one.code.seen) for label, one in found.items()} == {"Store.b": {"a", "b"}}


QUOTA = """\
protocol Quota
opaque Group
request Use(group: Group, amount: int)
output Used

service Directory:
    limit: int
    operation raise_to(amount: int):
        if amount > limit and amount <= 10: limit := amount

service Usage by Group:
    used: int
    operation use(amount: int): used := amount

role Front:
    async on request Use(group, amount) by group:
        await Directory.raise_to(amount)
        await Usage[group].use(amount)
        output Used
"""
WITHIN = "safety within: forall g: Group: Usage[g].used <= Directory.limit\n"


def quota_places(*groups):
    return {"Directory": url("directory")} | {f"Usage.{group}": url(group) for group in groups}


@pytest.fixture
def quota(tmp_path, monkeypatch):
    """A version without a proof, whose claim only the stored state of the group `b` violates."""

    def start_and_stop(module, _id, _config, _data, _app, options, _level):
        with start(module, role="Front", options=options):
            return 0

    monkeypatch.setattr(node_command, "run_node", start_and_stop)
    old = build(tmp_path, "old", QUOTA)
    with start(old, role="Front", services=quota_places("a", "b")) as front:
        front.call(old.Use("a", 5), old.Used)
        front.call(old.Use("b", 50), old.Used)
    newer = edited(QUOTA, (" and amount <= 10", "")) + WITHIN
    return build(tmp_path, "new", newer, "old", proved=None)


def overriding(places, *more):
    services = [f"--service={label}={place}" for label, place in places.items()]
    return run("node", "new.py", "--role", "Front", "--unproved-upgrade", *services, *more)


@pytest.mark.regression
@pytest.mark.ci
def test_an_override_needs_every_recorded_group(quota, down):
    result = overriding(quota_places("a"))
    assert (result.code, "Usage.b has no URL" in result.err) == (2, True)
    advised = re.search("`(--rebind) (.*?)`", result.err).groups()
    assert "Usage.a has no URL" in overriding(quota_places()).err
    assert "Usage.b leads to no state" in overriding(quota_places("a") | {"Usage.b": url("x")}).err
    down.add(url("b"))
    assert overriding(quota_places("a", "b")).code == 2
    down.clear()
    Path("cluster.toml").write_text(
        'protocol = "Quota"\n'
        f'[services]\nDirectory = "{url("directory")}"\nUsage.a = "{url("a")}"\n'
        '[nodes.f]\nrole = "Front"\naddress = "127.0.0.1:1"\n'
    )
    result = run("cluster", "upgrade", "new.py", "--data", ".", "--unproved-upgrade")
    assert (result.code, "Usage.b has no URL" in result.err) == (2, True)
    assert len(identity_of(url("directory"), "quota__directory")["versions"]) == 1
    assert overriding(quota_places("a"), *advised).code == 0


@pytest.mark.regression
@pytest.mark.ci
def test_a_late_group_is_checked_with_the_services_that_are_upgraded_already(quota):
    options = HostOptions(unproved_upgrade=True)
    with (
        start(quota, role="Front", services=quota_places("a"), options=options) as front,
        pytest.raises(ServiceError, match="--unproved-upgrade"),
    ):
        front.add_group("Usage", "b", url("b"))
    result = overriding(quota_places("a", "b"))
    assert (result.code, "violates within" in result.err) == (2, True)


@pytest.mark.regression
@pytest.mark.ci
def test_services_are_checked_together_although_another_node_is_not_at_hand(quota):
    nodes = '[nodes.{0}]\nrole = "Front"\naddress = "127.0.0.1:{1}"\n'.format
    Path("cluster.toml").write_text(f'protocol = "Quota"\n{nodes("f", 1)}{nodes("g", 2)}')
    named = "--id", "f", "--cluster", "cluster.toml", "--data", "f"
    assert run("node", "old.py", *named, "--init").code == 0
    services = [f"--service={label}={place}" for label, place in quota_places("a", "b").items()]
    result = run("node", "new.py", *named, *services, "--unproved-upgrade")
    assert (result.code, "violates within" in result.err) == (2, True)


@pytest.mark.ci
def test_a_local_cluster_gains_a_group_and_its_traces_cover_each(tmp_path):
    code = build(tmp_path, "tally", ALONE)
    built = tmp_path / "tally.py", compile_text(ALONE).model
    data = tmp_path / "data"

    async def work():
        async with Cluster(built[0], 1, data=data, trace=True) as cluster:
            (client,) = cluster.members
            await ask(cluster, client, code.Add("nowhere", "k"), cluster.module.Lost)
            await ask(cluster, client, code.Add("g0", "k"), cluster.module.Added)
            await cluster.add_group("Store", "new", url("new"))
            await cluster.until(lambda: "Store.new" in cluster.process(client).log.read_text(), 90)
            await ask(cluster, client, code.Add("new", "k"), cluster.module.Added)

    asyncio.run(work())
    verdict = judge(built, data)
    assert isinstance(verdict, Conforms)
    answered = {label: counts.acknowledged for label, counts in verdict.calls.items()}
    assert answered == {"Store.g0": 1, "Store.g1": 0, "Store.g2": 0, "Store.new": 1}
    state = data / "traces/Store.new.state"
    state.write_bytes(state.with_name("Store.g1.state").read_bytes())
    assert isinstance(judge(built, data), Deviates)
    state.unlink()
    assert isinstance(judge(built, data), Unfinished)
