"""What they have who installed Accordant: from a wheel, from a git URL, in their own project."""

import os
import shutil
import subprocess
import sys
import venv
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.manual import read
from tests.processes import started

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[1]
PARTS = ("compiler", "runtime", "specs", "generated", "examples", "docs")
FILES = ("pyproject.toml", "README.md", "LICENSE")

STORE = (ROOT / "tests" / "command" / "once.accord").read_text("utf-8")

TESTS = """\
from compiler import answer
from runtime.thing import question


def test_own_modules():
    assert (question, answer) == ("6 * 7", 42)


async def body(cluster):
    await cluster.request("s1", cluster.module.Put("tea"))
    await cluster.until(lambda: cluster.outputs)


def test_on_both(accordant):
    accordant("generated/once.py", body, nodes=1)


def test_on_processes(accordant_cluster):
    accordant_cluster("generated/once.py", body, nodes=1)
"""

OWN = {
    "compiler/__init__.py": "answer = 42\n",
    "runtime/thing.py": 'question = "6 * 7"\n',
    **{
        f"{name}.py": "raise SystemExit('this is a module of the project')\n"
        for name in ("types", "random", "token", "select")
    },
    "once.accord": STORE,
    "conftest.py": "",  # has pytest find the modules beside it
    "tests/test_once.py": TESTS,
}
"""A project whose modules are called like Python's and like the folders of this repository."""


@pytest.fixture(scope="module")
def source(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A git repository of the files that make the package."""
    copy = tmp_path_factory.mktemp("source") / "accordant"
    ignored = shutil.ignore_patterns("__pycache__")
    for part in PARTS:
        shutil.copytree(ROOT / part, copy / part, ignore=ignored)
    for file in FILES:
        (copy / file).parent.mkdir(exist_ok=True)
        shutil.copy(ROOT / file, copy / file)
    git = ("git", "-c", "user.name=Test", "-c", "user.email=test@example.com")
    for words in (("init", "-q"), ("add", "."), ("commit", "-q", "-m", "All")):
        subprocess.run([*git, *words], cwd=copy, check=True)
    return copy


def install(directory: Path, *what: str) -> Path:
    """Install into a new environment, whose other packages are those of the tests'."""
    venv.create(directory, with_pip=False, symlinks=True)
    (packages,) = (directory / "lib").glob("python*/site-packages")
    others = Path(pytest.__file__).parents[1]
    (packages / "others.pth").write_text(f"{others}\n")
    alone = ("--no-deps", "--no-build-isolation", "--no-index", "--quiet", "--ignore-installed")
    subprocess.run(
        [sys.executable, "-m", "pip", "--python", str(directory), "install", *alone, *what],
        check=True,
    )
    return directory / "bin"


@pytest.fixture(scope="module")
def from_wheel(source: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The programs of an environment that the wheel was installed into."""
    folder = tmp_path_factory.mktemp("wheel")
    words = ("wheel", "--no-deps", "--no-build-isolation", "--quiet", "--wheel-dir", str(folder))
    subprocess.run([sys.executable, "-m", "pip", *words, str(source)], check=True)
    (wheel,) = folder.glob("accordant-*.whl")
    return install(folder / "environment", str(wheel))


@contextmanager
def unchanged(directory: Path) -> Iterator[None]:
    """Check that nothing is written below a directory, as if it could not be."""

    def files() -> set[Path]:
        return {path for path in directory.rglob("*") if "__pycache__" not in path.parts}

    before = files()
    yield
    assert files() == before


def run(directory: Path, *command: str | Path) -> str:
    """Run a command in a directory; return what it printed."""
    home = directory / "home"
    done = subprocess.run(
        [str(word) for word in command],
        cwd=directory,
        env={"PATH": os.environ["PATH"], "HOME": str(home), "PYTHONDONTWRITEBYTECODE": "1"},
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def up_and_down(directory: Path, accordant: Path, *arguments: str) -> None:
    """Start a cluster, wait until it is up, stop it."""
    command = [str(accordant), "cluster", "up", "--no-trace", *arguments]
    environment = {"PATH": os.environ["PATH"], "HOME": str(directory / "home")}
    with started(
        command, cwd=directory, env=environment, stdout=subprocess.PIPE, text=True
    ) as cluster:
        assert cluster.stdout is not None
        printed = []
        for line in cluster.stdout:
            printed.append(line)
            if line.startswith("up: "):
                run(directory, accordant, "cluster", "down")
    assert cluster.returncode == 0, printed
    assert any(line.startswith("up: ") for line in printed), printed


def test_all_is_there_in_an_empty_folder(from_wheel: Path, tmp_path: Path) -> None:
    accordant = from_wheel / "accordant"
    with unchanged(from_wheel.parent):
        assert run(tmp_path, accordant, "--version").startswith("accordant ")
        assert "two_phase_commit" in run(tmp_path, accordant, "library")
        assert "protocol Lamp" in run(tmp_path, accordant, "explain", "E207")
        (tmp_path / "payout.accord").write_text(read("tests/specs/payout.accord"), "utf-8")
        assert "no errors" in run(tmp_path, accordant, "check", "payout.accord")
        for topic, section in (
            ("clocks", "reference/specs/language.md#clocks"),
            ("run-it", "backend/running.md"),
            ("stable", "reference/specs/model-checking.md#the-stable-network"),
        ):
            assert (
                run(tmp_path, accordant, "guide", topic).strip() == read(f"docs/{section}").strip()
            )
        page = ("--report", "report.html")
        assert "proved: ShardTransfer" in run(
            tmp_path, accordant, "verify", "shard_transfer", *page
        )
        assert "</html>" in (tmp_path / "report.html").read_text("utf-8")
        assert "no violation" in run(tmp_path, accordant, "simulate", "paxos", "--seeds", "8")
        up_and_down(tmp_path, accordant, "raft", "--app", "kv", "--nodes", "3")
        assert "--transfers" in run(tmp_path, accordant, "example", "bank", "--help")


def test_the_wheel_has_only_its_three_packages_and_adds_nothing_to_a_start(from_wheel):
    (packages,) = (from_wheel.parent / "lib").glob("python*/site-packages")
    names = {path.name for path in packages.iterdir() if path.suffix != ".dist-info"}
    assert names == {"accordant", "accordant_common", "accordant_runtime", "others.pth"}
    command = [from_wheel / "python", "-I", "-c", "import runtime"]
    assert b"ModuleNotFoundError" in subprocess.run(command, capture_output=True).stderr


def test_a_projects_own_modules_are_its_own(from_wheel: Path, tmp_path: Path) -> None:
    for name, text in OWN.items():
        path = tmp_path / name
        path.parent.mkdir(exist_ok=True)
        path.write_text(text)
    accordant = from_wheel / "accordant"
    assert "proved: Once" in run(tmp_path, accordant, "verify", "--no-cache", "once.accord")
    run(tmp_path, accordant, "build", "once.accord")
    assert "no violation" in run(
        tmp_path, accordant, "simulate", "generated/once.py", "--seeds", "20", "--jobs", "2"
    )
    up_and_down(tmp_path, accordant, "generated/once.py", "--nodes", "1")
    told = run(tmp_path, from_wheel / "python", "-P", "-m", "pytest", "-p", "no:cacheprovider")
    assert "4 passed" in told


def test_a_git_url_will_do(source: Path, tmp_path: Path) -> None:
    programs = install(tmp_path / "environment", f"git+{source.as_uri()}")
    assert ": ReliableBroadcast, for any number of " in run(
        tmp_path, programs / "accordant", "verify", "reliable_broadcast"
    )
