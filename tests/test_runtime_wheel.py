"""The wheel that is built from `runtime/` runs nodes without the compiler or a solver."""

from __future__ import annotations

import re
import shutil
import socket
import subprocess
import sys
import tomllib
import venv
import zipfile
from contextlib import suppress
from email import message_from_bytes
from importlib.metadata import PackageNotFoundError, distribution
from pathlib import Path

import pytest
from accordant import library
from accordant.version import VERSION
from accordant_runtime.node_command.main import main
from accordant_runtime.services import places

from tests.processes import started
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
    async with runtime.start("raft", "s1", "cluster.toml", "plain") as node:
        print(node.id)

asyncio.run(main())
from accordant_runtime import replicated
with replicated.start(Counter, "s1", "cluster.toml", "counter") as counter:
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

MISSING = """
import accordant_runtime, inspect
inspect.getmembers(accordant_runtime)
from accordant_runtime import *
for statement in (
    "from accordant_runtime import Monitor",
    "from accordant_runtime.playing import Context",
    "import accordant_runtime.checking.trace",
    "import runtime.testing",
):
    try:
        exec(statement)
    except ImportError as error:
        print(error)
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


def contents(wheel: Path) -> dict[str, bytes]:
    with zipfile.ZipFile(wheel) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


@pytest.mark.slow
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
    assert metadata["Requires-Python"] == f">={tested}"
    assert f"Programming Language :: Python :: {tested}" in metadata.get_all("Classifier", [])


@pytest.mark.slow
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


def test_every_extra_that_is_advised_exists() -> None:
    def extras(project: Path) -> dict[str, list[str]]:
        found = tomllib.loads((project / "pyproject.toml").read_text("utf-8"))["project"]
        return dict(found.get("optional-dependencies", {}))

    def advised(folder: Path, pattern: str) -> set[str]:
        text = "".join(path.read_text("utf-8") for path in folder.rglob(pattern))
        found = re.findall(r"\bextra\s+`(\w+)`|pip install (?!.?psycopg)\S+\[([\w,]+)\]", text)
        return {name for groups in found for name in "".join(groups).split(",")}

    runtime, complete = extras(ROOT / "runtime"), extras(ROOT)
    assert {*places._EXTRAS.values(), *advised(ROOT / "runtime", "*.py")} <= runtime.keys()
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
    with socket.create_server(("127.0.0.1", 0)) as a, socket.create_server(("127.0.0.1", 0)) as b:
        peers, clients = a.getsockname()[1], b.getsockname()[1]
    (tmp_path / "cluster.toml").write_text(
        f'protocol = "Raft"\n[nodes.s1]\nrole = "Server"\n'
        f'address = "127.0.0.1:{peers}"\nclients = "127.0.0.1:{clients}"\n'
    )
    python = environment / "bin" / "python"
    assert run(tmp_path, python, "-c", EMBEDDED) == "s1\n2 5\n"

    shutil.copy(ROOT / "generated" / "raft.py", tmp_path / "mine.py")
    command = [str(environment / "bin" / "accordant-node"), "--id", "s1", "--data", "data"]
    command += ["--cluster", "cluster.toml", "--app"]
    starts = [("kv", "mine.py"), ("runtime.kv.service:application", "raft")]
    for count, arguments in enumerate(starts, 1):
        with started([*command, *arguments], cwd=tmp_path, env={}) as node:
            assert run(tmp_path, python, "-c", CLIENT, str(clients)) == f":{count}\n"
            node.terminate()
            assert node.wait() == 0


@pytest.mark.slow
def test_names_of_the_compiler_say_what_to_install(environment: Path, tmp_path: Path) -> None:
    (tmp_path / "accordant").mkdir()  # a folder of that name is not the compiler
    errors = run(tmp_path, environment / "bin" / "python", "-c", MISSING).splitlines()
    assert [error.partition(" needs Accordant's compiler")[0] for error in errors] == [
        "accordant_runtime.Monitor",
        "accordant_runtime.playing",
        "accordant_runtime.checking",
        "runtime.testing",
    ]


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
