"""The wheel from `runtime/` runs nodes and operators' commands, without a compiler or solver."""

import json
import re
import shutil
import subprocess
import sys
import tomllib
import venv
import zipfile
from collections.abc import Callable
from contextlib import suppress
from email import message_from_bytes
from importlib.metadata import PackageNotFoundError, distribution
from pathlib import Path
from typing import Any

import pytest
from accordant import library
from accordant.version import VERSION
from accordant_runtime.node_command.main import main
from accordant_runtime.products.table import PARTIAL, PRODUCTS
from accordant_runtime.services import places

from benchmarks.ports import free_ports
from tests.manual import with_free_ports
from tests.processes import started
from tests.servers.postgresql import PostgreSQL
from tests.test_package import ROOT, run

EMBEDDED = """
import asyncio, importlib.util, accordant_runtime as runtime

assert not any(map(importlib.util.find_spec, ("accordant", "z3", "pysat", "lark")))

class Counter:
    n = 0
    def add(self, k):
        self.n += k
        return self.n

async def main():
    async with runtime.start("raft", "s1", "plain/cluster.toml", "plain/data") as node:
        print(node.id)

asyncio.run(main())
from accordant_runtime import replicated
with replicated.start(Counter, "s1", "counter/cluster.toml", "counter/data") as counter:
    print(counter.add(2), counter.add(3))
"""

CLIENT = """
import socket, sys, time
while True:
    try:
        with socket.create_connection(("127.0.0.1", int(sys.argv[1]))) as store:
            store.sendall(b"INCR n\\r\\n")
            if (reply := store.makefile().readline()).startswith(":"):
                break
    except ConnectionError:
        pass
    time.sleep(0.1)
print(reply, end="")
"""

QUEUE = """
import asyncio, accordant_runtime as runtime

queue = runtime.load_module("job_queue")

class Payments:
    async def charge(self, job):
        raise ConnectionError

async def main():
    given = {"services": {"Database": "sqlite:///jobs.db", "Payments": Payments()}}
    settings = {"lease": 100, "max_attempts": 1}
    async with (
        runtime.start(queue, "f1", role="Front", data="f1", **given) as front,
        runtime.start(queue, "w1", role="Worker", data="w1", settings=settings, **given),
    ):
        for job in "ab":
            await front.call(queue.Enqueue(job), queue.Queued)
        while len((await front.call(queue.ListDead(), queue.DeadLetters)).jobs) < 2:
            await asyncio.sleep(0.05)

asyncio.run(main())
"""

TRANSACTION = """
import psycopg, sys
from accordant_runtime.atomic import Databases

with Databases({"east": sys.argv[1]}, decisions=sys.argv[1]) as databases:
    with psycopg.connect(sys.argv[1]) as east, databases.transaction(east):
        east.execute("CREATE TABLE accounts ()")
"""

CLUSTER = """
protocol = "Raft"
[tls]
ca = "certs/ca.pem"
[nodes.s1]
role = "Server"
address = "127.0.0.1:7101"
clients = "127.0.0.1:7201"
[nodes.s2]
role = "Server"
address = "127.0.0.1:7102"
clients = "127.0.0.1:7202"
join = true
"""


def dependencies(project: Path) -> list[str]:
    return tomllib.loads((project / "pyproject.toml").read_text("utf-8"))["project"]["dependencies"]


def pip(*arguments: str | Path) -> None:
    subprocess.run([sys.executable, "-m", "pip", "--quiet", *map(str, arguments)], check=True)


def link(requirement: str, packages: Path) -> None:
    """Make a package of this environment, and those that it requires, available in another."""
    with suppress(PackageNotFoundError):  # it is for another platform
        found = distribution(re.split(r"[^\w.-]", requirement)[0])
        for name in {file.parts[0] for file in found.files or ()} - {"..", "__pycache__"}:
            with suppress(FileExistsError):
                (packages / name).symlink_to(str(found.locate_file(name)))
        for needed in found.requires or ():
            if "extra" not in needed:
                link(needed, packages)


@pytest.fixture(scope="module")
def wheels(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    """Both wheels, each built from its sdist, as for a release."""
    folder = tmp_path_factory.mktemp("wheels")
    for project in (ROOT / "runtime", ROOT):
        build = [sys.executable, "-P", "-m", "hatchling", "build", "-t", "sdist", "-d", folder]
        subprocess.run(build, cwd=project, check=True)
    pip("wheel", "--no-deps", "--no-build-isolation", "-w", folder, *folder.glob("*.tar.gz"))
    return {wheel.name.partition("-")[0]: wheel for wheel in folder.glob("*.whl")}


def install(environment: Path, wheel: Path) -> None:
    pip("--python", environment, "install", "--no-deps", "--no-index", "--no-compile", wheel)


@pytest.fixture
def environment(wheels: dict[str, Path], tmp_path: Path) -> Path:
    """A new environment with the runtime's wheel and its declared dependencies."""
    directory = tmp_path / "environment"
    venv.create(directory, symlinks=True)
    (packages,) = (directory / "lib").glob("python*/site-packages")
    for requirement in dependencies(ROOT / "runtime"):
        link(requirement, packages)
    install(directory, wheels["accordant_runtime"])
    return directory


def test_the_complete_package_has_the_same_requirements() -> None:
    assert set(dependencies(ROOT / "runtime")) < set(dependencies(ROOT))


@pytest.mark.slow
def test_places_and_commands_load_without_the_extras_of_others() -> None:
    modules = [name for name in places._MODULES.values() if not name.endswith(("postgresql", "s3"))]
    for name in ("store", "commit", "queue", "members", "certs", "cluster"):
        product = (PRODUCTS | PARTIAL)[name]
        modules += [product.options] if name == "commit" else [product.options, product.runner]
    absent = dict.fromkeys(("psycopg", "boto3", "botocore", "rich", "accordant", "django"))
    program = f"import sys; sys.modules.update({absent}); import {', '.join(modules)}"
    subprocess.run([sys.executable, "-c", program], check=True)


def contents(wheel: Path) -> dict[str, bytes]:
    with zipfile.ZipFile(wheel) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


@pytest.mark.ci
@pytest.mark.slow(only=["accordant"])
@pytest.mark.parametrize("name", ["accordant", "accordant_runtime"])
def test_a_wheel_is_fit_for_a_package_index(name: str, wheels: dict[str, Path]) -> None:
    files = contents(wheels[name])
    folder = f"{name}-{VERSION}.dist-info"
    assert files[f"{folder}/licenses/LICENSE"] == (ROOT / "LICENSE").read_bytes()
    metadata = message_from_bytes(files[f"{folder}/METADATA"])
    description = str(metadata.get_payload())
    assert description.startswith("# Accordant")
    assert not re.search(r"\]\((?!https://)|\]: |<img|<a ", description)
    (tested,) = re.findall(r"python=(3\.\d+)", (ROOT / ".ci/programs").read_text("utf-8"))
    assert tested == (ROOT / ".python-version").read_text().strip()
    assert metadata["Requires-Python"] == f">={tested}"
    assert f"Programming Language :: Python :: {tested}" in metadata.get_all("Classifier", [])


@pytest.mark.ci
def test_the_complete_wheel_has_the_skill(wheels: dict[str, Path]) -> None:
    skill = contents(wheels["accordant"])["accordant/.agents/skills/accordant/SKILL.md"]
    assert skill == library.SKILL.read_bytes()


@pytest.mark.slow
def test_the_checkout_and_the_sdist_give_one_wheel_with_all_bundled_modules(
    wheels: dict[str, Path], tmp_path: Path
) -> None:
    pip("wheel", "--no-deps", "--no-build-isolation", "-w", tmp_path, ROOT / "runtime")
    direct = contents(tmp_path / wheels["accordant_runtime"].name)
    from_sdist = contents(wheels["accordant_runtime"])
    record = f"accordant_runtime-{VERSION}.dist-info/RECORD"  # each file, with its hash
    assert sorted(direct[record].splitlines()) == sorted(from_sdist[record].splitlines())
    for module in (ROOT / "generated").glob("*.py"):
        assert f"accordant_runtime_only/accordant_runtime/generated/{module.name}" in from_sdist


@pytest.mark.slow
def test_atomic_commit_finds_its_generated_module(environment: Path, tmp_path: Path) -> None:
    (packages,) = (environment / "lib").glob("python*/site-packages")
    link("psycopg", packages)
    link("psycopg-binary", packages)
    program = "from accordant_runtime.atomic.protocol import spec; print(spec.__file__)"
    found = run(tmp_path, environment / "bin/python", "-c", program)
    assert Path(found.strip()).is_relative_to(packages / "accordant_runtime_only")


@pytest.mark.ci
def test_every_extra_that_is_advised_exists() -> None:
    def extras(project: Path) -> dict[str, list[str]]:
        found = tomllib.loads((project / "pyproject.toml").read_text("utf-8"))["project"]
        return dict(found.get("optional-dependencies", {}))

    def advised(folder: Path, pattern: str) -> set[str]:
        text = "".join(path.read_text("utf-8") for path in folder.rglob(pattern))
        found = re.findall(r"\bextra\s+`(\w+)`|pip install (?!.?psycopg)\S+\[([\w,]+)\]", text)
        return {name for groups in found for name in "".join(groups).split(",")}

    runtime, complete = extras(ROOT / "runtime"), extras(ROOT)
    assert advised(ROOT / "runtime", "*.py") <= runtime.keys()
    assert runtime.items() <= complete.items()
    assert {"s3", "cvc5"} <= advised(ROOT / "docs", "*.md") <= complete.keys()
    assert advised(ROOT / "compiler", "*.py") <= complete.keys()


def test_the_command_reports_bad_input(capsys: pytest.CaptureFixture[str], tmp_path: Path) -> None:
    missing = str(tmp_path / "missing.toml")
    arguments = ["paxos", "--id", "a1", "--cluster", missing, "--data", str(tmp_path)]
    assert main(arguments) == 2
    assert re.fullmatch(r"accordant-node: .*missing\.toml.*\n", capsys.readouterr().err)
    with pytest.raises(SystemExit, match="2"):
        main([*arguments, "--unproved-upgrade"])
    assert "needs the compiler" in capsys.readouterr().err


@pytest.mark.slow
def test_nodes_run_by_the_api_and_by_the_command(environment: Path, tmp_path: Path) -> None:
    peers, clients = free_ports(2)
    (tmp_path / "cluster.toml").write_text(
        f'protocol = "Raft"\n[nodes.s1]\nrole = "Server"\n'
        f'address = "127.0.0.1:{peers}"\nclients = "127.0.0.1:{clients}"\n'
    )
    for name in ("plain", "counter"):  # a cluster's file remembers where its nodes have run
        (tmp_path / name).mkdir()
        shutil.copy(tmp_path / "cluster.toml", tmp_path / name)
    python = environment / "bin" / "python"
    assert run(tmp_path, python, "-c", EMBEDDED) == "s1\n2 5\n"

    shutil.copy(ROOT / "generated" / "raft.py", tmp_path / "mine.py")
    command = [str(environment / "bin" / "accordant-node"), "--id", "s1", "--data", "data"]
    command += ["--cluster", "cluster.toml", "--app"]
    starts = [("kv", "mine.py"), ("accordant_runtime.kv.service:application", "raft")]
    for count, arguments in enumerate(starts, 1):
        with started([*command, *arguments], cwd=tmp_path, env={}) as node:
            assert run(tmp_path, python, "-c", CLIENT, str(clients)) == f":{count}\n"
            node.terminate()
            assert node.wait() == 0


@pytest.fixture
def operate(environment: Path, tmp_path: Path) -> Callable[[str], str]:
    """Runs a line of `accordant-runtime`, which must succeed."""
    assert not (environment / "bin/accordant").exists()
    return lambda line: run(tmp_path, environment / "bin/accordant-runtime", *line.split())


@pytest.mark.slow
def test_the_store_is_backed_up_and_restored(operate: Callable[[str], str]) -> None:
    assert operate("store --slots 2 put ada 7") == "stored\n"
    operate("store backup monday.jsonl")
    operate("store --data new --slots 2 restore monday.jsonl")
    assert operate("store --data new get ada") == "7\n"


@pytest.mark.slow
def test_dead_letters_are_handled(
    operate: Callable[[str], str], environment: Path, tmp_path: Path
) -> None:
    def queue(command: str, more: str = "") -> Any:
        return json.loads(operate(f"queue {command} sqlite:///jobs.db {more} --json"))

    run(tmp_path, environment / "bin/python", "-c", QUEUE)
    assert [one["job"] for one in queue("list")] == ["a", "b"]
    assert queue("retry", "a")["retried"] == 1
    assert queue("purge", "--all --outcome refused")["purged"] == 1
    assert queue("prune", "--retention 3600") == {"deleted": 0}
    status = queue("status")
    assert (status["oldest_waiting"]["job"], status["dead"], status["finished"]) == ("a", 0, 1)


@pytest.mark.slow
def test_transactions_are_listed_and_swept(
    operate: Callable[[str], str], environment: Path, tmp_path: Path
) -> None:
    with PostgreSQL(max_prepared_transactions=2) as server:
        databases = f"east={server.url()} --decisions {server.url()} --json"
        with pytest.raises(AssertionError, match=r"install `accordant-runtime\[postgresql\]`"):
            operate(f"commit in-doubt {databases}")
        (packages,) = (environment / "lib").glob("python*/site-packages")
        link("psycopg", packages)
        link("psycopg-binary", packages)
        run(tmp_path, environment / "bin/python", "-c", TRANSACTION, server.url())
        listed = json.loads(operate(f"commit in-doubt {databases}"))
        assert listed == {"branches": [], "complete": True}
        assert json.loads(operate(f"commit sweep {databases}")) == {
            "finished": [],
            "complete": True,
        }


@pytest.mark.slow
def test_a_cluster_gets_certificates_a_backup_and_a_member(
    operate: Callable[[str], str], environment: Path, tmp_path: Path
) -> None:
    def answer(line: str) -> Any:
        return json.loads(operate(f"{line} --json"))

    def node(id: str, data: str, *more: str) -> list[str]:
        program = str(environment / "bin/accordant-node")
        return [program, "raft", "--id", id, "--cluster", "cluster.toml", "--data", data, *more]

    with pytest.raises(AssertionError, match="`accordant-runtime certs init` creates"):
        operate("certs node certs s1")
    operate("certs init certs")
    assert [one["name"] for one in answer("certs node certs s1 s2")] == ["s1", "s2"]
    operate("certs admin certs admin")
    assert answer("certs renew certs s1 --days 99")[0]["certificate"] == "certs/s1.pem"
    (tmp_path / "cluster.toml").write_text(with_free_ports(CLUSTER))
    run(tmp_path, *node("s1", "old", "--init"))
    with started(node("s1", "old", "--app", "kv"), cwd=tmp_path, env={}):
        assert answer("cluster backup nightly --cluster cluster.toml")["nodes"] == ["s1"]
    restored = run(tmp_path, *node("s1", "new", "--restore", "nightly"))
    assert "`accordant-runtime members add`" in restored
    with (
        started(node("s1", "new", "--app", "kv"), cwd=tmp_path, env={}),
        started(node("s2", "second", "--app", "kv", "--join"), cwd=tmp_path, env={}),
    ):
        assert answer("members add s2")["steps"]
        states = {one["id"]: one["state"] for one in answer("members list")}
        assert {states["s1"], states["s2"]} == {"leader", "voter"}

    # The same files, laid out as a local cluster that is down.
    (tmp_path / "local/nodes/s1").mkdir(parents=True)
    shutil.copytree(tmp_path / "old", tmp_path / "local/nodes/s1/data")
    alone = with_free_ports(CLUSTER.partition("[nodes.s2]")[0])
    (tmp_path / "local/cluster.toml").write_text(alone)
    assert answer("cluster backup monday --data local")["protocol"] == "Raft"
    aside = answer("cluster restore monday --data local")["previous_data"]
    assert (tmp_path / aside / "s1").is_dir()


@pytest.mark.slow
@pytest.mark.parametrize("removed", ["accordant", "accordant-runtime"])
def test_both_wheels_can_be_installed_and_either_removed(
    removed: str, environment: Path, wheels: dict[str, Path], tmp_path: Path
) -> None:
    def uses_runtime_only() -> bool:
        program = "import accordant_runtime as r; r.load_module('paxos'); print(r.__file__)"
        return "accordant_runtime_only" in run(tmp_path, environment / "bin/python", "-c", program)

    install(environment, wheels["accordant"])
    assert not uses_runtime_only()
    pip("--python", environment, "uninstall", "--yes", removed)
    assert uses_runtime_only() == (removed == "accordant")
    left = "accordant-runtime" if removed == "accordant" else "accordant"
    assert f"usage: {left} queue" in run(tmp_path, environment / "bin" / left, "queue", "--help")
