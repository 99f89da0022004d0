"""The services record which instances belong together, and refuse a node that mixes others in."""

import asyncio
import json
import re
import sqlite3
from contextlib import closing
from functools import cache
from pathlib import Path

import pytest
from accordant.pipeline.files.modules import module_of
from accordant_runtime import ConfigError, HostError, HostOptions, ServiceError, start
from accordant_runtime.host.calls import service_opening
from accordant_runtime.services.connection import Unknown
from accordant_runtime.services.deployment import Deployment

from tests.command.running import run
from tests.compiling import compile_text
from tests.features.live_upgrades.versions import build
from tests.servers import postgresql
from tests.servers.minio import s3  # noqa: F401

pytestmark = pytest.mark.ci

SERVICE = "service {0}:\n    n: int\n    operation add(): n += 1\n"
ROLE = "role {0}:\n    async on request Go:\n{1}        output Done\n"


def spec(*roles):
    """Return a spec in which the role `UsesAB` calls the services A and B, and so on."""
    parts = ["protocol Mix\nrequest Go\noutput Done\n"]
    parts += [SERVICE.format(name) for name in sorted(set("".join(roles)))]
    for role in roles:
        calls = "".join(f"        await {name}.add()\n" for name in role)
        parts.append(ROLE.format(f"Uses{role}", calls))
    return "".join(parts)


@cache
def mix():
    return module_of(compile_text(spec("A", "AB", "BC", "AC")).protocol)


class Adapter:
    async def add(self):
        pass


@pytest.fixture(autouse=True)
def directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def node(name, role, module=None, rebind=None, log_level="critical", **places):
    services = {
        service: f"sqlite:///{place}.db" if isinstance(place, str) else place
        for service, place in places.items()
    }
    settings = {"options": HostOptions(rebind=rebind or {}), "log_level": log_level}
    return start(
        module or mix(), name, role=f"Uses{role}", data=name, services=services, **settings
    )


async def work(embedded):
    async with embedded:
        await embedded.call(embedded.module.Go(), embedded.module.Done)


def works(*arguments, **places):
    asyncio.run(work(node(*arguments, **places)))


def identity(file, service):
    with closing(sqlite3.connect(f"{file}.db")) as database:
        query = f"SELECT value FROM mix__{service.lower()} WHERE id = 'identity'"
        return json.loads(database.execute(query).fetchone()[0])


def contents(directory):
    found = {}
    for path in directory.glob("*.db"):
        with closing(sqlite3.connect(path)) as database:
            found[path.name] = list(database.iterdump())
    return found


@pytest.fixture
def refused(tmp_path):
    def check(message, *arguments, **places):
        before = contents(tmp_path)
        with pytest.raises(ServiceError, match=message):
            works(*arguments, **places)
        assert contents(tmp_path) == before

    return check


@pytest.mark.regression
@pytest.mark.parametrize(("stored", "adapted"), ["AB", "BA"])
def test_a_new_node_cannot_replace_an_adapter_by_a_stand_in(refused, stored, adapted):
    works("w1", "AB", **{stored: "db", adapted: Adapter()})
    advice = f"used with an adapter.*--rebind {adapted}=adapter"
    refused(advice, "w2", "AB", **{stored: "db", adapted: "other"})
    works("w2", "AB", **{stored: "db", adapted: Adapter()})


@pytest.mark.regression
def test_staging_and_production_do_not_mix(refused):
    works("p", "AB", A="a1", B="b1")
    Path("a2.db").touch()
    Path("b2.db").touch()
    works("s", "AB", A="a2", B="b2")
    refused("used with the instance", "w", "AB", A="a1", B="b2")
    refused("but this node has no state", "w", "AB", A="typo", B="b2")
    refused("but this node has an adapter", "w", "AB", A="a1", B=Adapter())
    works("w", "AB", A="a2", B="b2")


@pytest.mark.slow
def test_roles_with_other_subsets_pass_the_record_on(refused):
    works("ab", "AB", A="a", B="b")
    works("bc", "BC", B="b", C="c")
    Path("other.db").touch()
    works("a", "A", A="other")
    refused("this C has been used with the instance .* for A", "ac", "AC", A="other", C="c")
    works("ac", "AC", A="a", C="c")


@pytest.mark.regression
def test_a_node_that_does_not_call_an_adapter_still_records_it(refused):
    works("front", "A", A="a", B=Adapter())
    refused("--rebind B=adapter", "w", "AB", A="a", B="b")
    works("w", "AB", rebind={"B": "adapter"}, A="a", B="b")
    works("front", "A", A="a", B=Adapter())
    works("w", "AB", A="a", B="b")


def test_of_two_nodes_that_start_together_one_is_refused(monkeypatch):
    record = service_opening._record

    async def main():
        both_opened, waited = asyncio.Barrier(2), set()

        async def together(connection, deployment):
            if deployment not in waited:
                waited.add(deployment)
                await both_opened.wait()
            await record(connection, deployment)

        monkeypatch.setattr(service_opening, "_record", together)
        nodes = node("w1", "AB", A="a", B=Adapter()), node("w2", "AB", A="a", B="b")
        return await asyncio.gather(*map(work, nodes), return_exceptions=True)

    outcomes = asyncio.run(asyncio.wait_for(main(), 30))
    assert {type(one) for one in outcomes} == {type(None), ServiceError}


def test_a_node_is_admitted_to_states_that_appear_while_it_reads(monkeypatch):
    read = service_opening.places.stored_identity

    async def overtaken(declaration, place, caller):
        identity = await read(declaration, place, caller)
        if caller.node == "slow" and not Path("fast").exists():
            await work(node("fast", "AB", A="a", B="b"))
        return identity

    monkeypatch.setattr(service_opening.places, "stored_identity", overtaken)
    works("slow", "AB", A="a", B="b")


@pytest.mark.parametrize("error", [OSError, Unknown])
def test_a_record_that_was_interrupted_is_completed(monkeypatch, refused, error):
    recorded, failures = Deployment.recorded, [error("interrupted")]

    def interrupted(self, identity):
        if identity.service == "B" and failures:
            raise failures.pop() if error is Unknown else ServiceError(str(failures.pop()))
        return recorded(self, identity)

    monkeypatch.setattr(Deployment, "recorded", interrupted)
    if error is OSError:
        with pytest.raises(ServiceError, match="interrupted"):
            works("w1", "AB", A="a", B="b")
        refused("used with the instance", "w2", "AB", A="a", B="other")
    works("w1", "AB", A="a", B="b")
    refused("used with the instance", "w2", "AB", A="other", B="b")


@pytest.mark.slow
def test_rebinding_from_the_stand_in_to_an_adapter(refused):
    works("w1", "AB", A="a", B="b")
    rebind = {"B": identity("b", "B")["instance"]}
    advice = f"--rebind B={rebind['B']}"
    refused(advice, "w1", "AB", A="a", B=Adapter())
    refused(f"{advice}.*delete the data", "w1", "AB", A="a", B="other")
    refused(advice, "w2", "AB", A="a", B=Adapter())
    refused(advice, "w2", "AB", rebind={"B": "another"}, A="a", B=Adapter())
    with pytest.raises(ConfigError, match="say where B runs"):
        works("w2", "AB", rebind=rebind, A="a")

    async def main():
        async with node("w1", "AB", A="a", B="b") as running:
            await work(node("w2", "AB", rebind=rebind, A="a", B=Adapter()))
            with pytest.raises(HostError, match="now used with an adapter"):
                await running.call(mix().Go(), mix().Done)

    asyncio.run(main())
    works("w1", "AB", rebind=rebind, A="a", B=Adapter())
    works("w1", "AB", A="a", B=Adapter())
    refused("used with an adapter", "w3", "AB", A="a", B="b")
    refused("used with an adapter", "w3", "AB", rebind=rebind, A="a", B="b")


@pytest.mark.slow
def test_a_rebinding_is_logged_and_so_is_one_without_effect(capfd):
    works("w1", "AB", A="a", B="b")
    rebind = {"B": identity("b", "B")["instance"]}

    def events(name, **places):
        works(name, "AB", rebind=rebind, log_level="warning", A="a", **places)
        logged = [json.loads(line)["event"] for line in capfd.readouterr().err.splitlines()]
        return [event for event in logged if event != "the module is not confirmed"]

    assert events("w1", B="b") == ["nothing to rebind"]
    assert events("w2", B=Adapter()) == ["service rebound"]  # in the record of A
    assert events("w1", B=Adapter()) == ["service rebound"]  # in its own data
    assert events("w1", B=Adapter()) == ["nothing to rebind"]


def test_rebinding_reaches_a_record_that_was_passed_on(refused):
    works("ab", "AB", A="a", B="b")
    works("ac", "AC", A="a", C="c")
    rebind = {"B": identity("b", "B")["instance"]}
    works("ab", "AB", rebind=rebind, A="a", B=Adapter())
    refused(f"--rebind B={rebind['B']}", "ac", "AC", A="a", C="c")
    works("ac", "AC", rebind=rebind, A="a", C="c")
    works("ac", "AC", A="a", C="c")


@pytest.mark.slow
def test_an_upgrade_adds_and_removes_services_only_among_its_own(tmp_path, refused):
    def version(services):
        return spec(services).replace(f"Uses{services}", "Uses")

    old = build(tmp_path, "old", version("AB"))
    new = build(tmp_path, "new", version("ABC"), "old")
    last = build(tmp_path, "last", version("AC"), "new", covers=(old.SPEC_SHA256,))
    works("w1", "", old, A="a", B="b")
    refused("used with the instance", "w2", "", new, A="a", B="other", C="c")
    works("w1", "", new, A="a", B="b", C="c")
    works("w1", "", last, A="a", C="c")
    refused("used with the instance", "w2", "", last, A="a", C="other")


@pytest.mark.slow
@pytest.mark.parametrize("place", ["directory", "postgresql", "s3"])
def test_every_place_keeps_the_record(request, place):
    def url(name):
        if place == "postgresql":
            return postgresql.shared().database()
        return request.getfixturevalue("s3").url(name) if place == "s3" else f"file:{name}"

    async def open_(name, services, **options):
        settings = {"services": services, "options": HostOptions(**options), "log_level": "error"}
        async with start("bucket_log", name, role="Writer", data=name, **settings) as writer:
            await writer.call(writer.module.Open(), writer.module.Opened, timeout=None)

    ours = {"Log": url("log"), "Archive": url("archive"), "Manifest": "sqlite:///manifest.db"}
    asyncio.run(open_("w1", ours))
    for changed in ({"Archive": url("other")}, {"Manifest": "sqlite:///other.db"}):
        with pytest.raises(ServiceError, match="but this node has no state") as refusal:
            asyncio.run(open_("w2", ours | changed))
    assert not list(Path().glob("other*"))
    rebind = dict([re.search(r"--rebind (\w+)=(\w+)", str(refusal.value)).groups()])
    asyncio.run(open_("w2", ours | changed, rebind=rebind))
    with pytest.raises(ServiceError, match="used with the instance"):
        asyncio.run(open_("w3", ours))


@pytest.mark.slow
def test_the_command_stops_on_a_restored_service(tmp_path):
    def copy(source, target):
        with closing(sqlite3.connect(source)) as old, closing(sqlite3.connect(target)) as new:
            old.backup(new)

    async def enqueue(job):
        services = {"Database": "sqlite:///jobs.db"}
        async with start("job_queue", "f", role="Front", data="f", services=services) as front:
            await front.call(front.module.Enqueue(job), front.module.Queued)

    asyncio.run(enqueue("first"))
    copy("jobs.db", "backup.db")
    asyncio.run(enqueue("lost"))
    copy("backup.db", "jobs.db")
    command = "node", "job_queue", "--id", "f", "--role", "Front", "--data", "f"
    result = run(*command, "--service", "Database=sqlite:///jobs.db")
    assert (result.code, "has gone back to an older state" in result.err) == (2, True)


def test_the_command_names_a_wrong_rebinding(tmp_path):
    command = "node", "job_queue", "--id", "w", "--role", "Worker", "--data", tmp_path / "w"
    for arguments, message in (
        (("--rebind", "Payment=adapter"), "no service is called `Payment`"),
        (("--rebind", "Payments=adapter", "--service", "Database=sqlite:///d"), "Payments=URL`"),
        (("--rebind", "Payments=a", "--rebind", "Payments=b"), "names one service twice"),
    ):
        result = run(*command, *arguments)
        assert (result.code, message in result.err) == (2, True), result.err
