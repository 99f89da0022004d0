"""`.ci/slow` continues where it stopped, and counts only what has passed with the same files."""

import os
import shutil
import subprocess
import sys

import pytest

from tests.packages import ROOT
from tests.test_stages import script

pytestmark = pytest.mark.slow

TESTS = """
import os
from pathlib import Path
import pytest

BROKEN = os.environ["BROKEN"]

@pytest.fixture
def resource():
    yield
    assert BROKEN != "tests"

def test_passes():
    with open(".venv/runs", "a") as runs:
        runs.write("x")
    if BROKEN == "edit":
        Path("edited").touch()

def test_fails():
    assert BROKEN != "tests"

def test_fails_afterwards(resource):
    pass

@pytest.mark.skipif(BROKEN == "tests", reason="broken")
def test_is_skipped():
    pass

def test_is_interrupted():
    if BROKEN == "tests":
        raise KeyboardInterrupt
"""
CONFTEST = """
pytest_plugins = ["tests.resume"]

def pytest_addoption(parser):
    parser.addoption("--stage")
    parser.addoption("--workers")
"""


@pytest.fixture
def slow(tmp_path):
    """Run `.ci/slow` in a small repository; return its exit code and what it lists."""
    script(tmp_path / ".ci/run", 'test "$1" != "$BROKEN"')
    script(tmp_path / ".ci/pytest", f'exec {sys.executable} -m pytest -q "${{@/#-n/--workers}}"')
    shutil.copy(ROOT / ".ci/slow", tmp_path / ".ci")
    shutil.copy(ROOT / ".gitignore", tmp_path)
    (tmp_path / ".venv").mkdir()
    (tmp_path / "conftest.py").write_text(CONFTEST)
    (tmp_path / "test_it.py").write_text(TESTS)
    author = "-c user.name=test -c user.email=test@example.org"
    setup = f"git init -q && git add . && git {author} commit -qm Begin"
    subprocess.run(setup, shell=True, cwd=tmp_path, check=True)

    def run(*arguments, broken=""):
        own = {"BROKEN": broken, "PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        command = ["bash", tmp_path / ".ci/slow", *arguments]
        done = subprocess.run(command, env=os.environ | own, capture_output=True, text=True)
        listed = done.stdout.partition("== not passed")[2].splitlines()
        names = [line for line in listed if line.isidentifier() or "::" in line]
        return done.returncode, [name.removeprefix("test_it.py::test_") for name in names]

    return run


def test_a_second_run_takes_only_what_has_not_passed(slow, tmp_path):
    left = ["fails", "fails_afterwards", "is_skipped", "is_interrupted"]
    assert slow(broken="tests") == (1, left)
    assert slow() == (0, [])
    assert (tmp_path / ".venv/runs").read_text() == "x"
    (tmp_path / "new file").touch()
    assert slow("--list") == (1, ["lint", "site", "types", "released", "passes", *left])


def test_a_failed_stage_is_listed_and_does_not_end_the_run(slow):
    assert slow(broken="types") == (1, ["types"])


def test_nothing_counts_if_files_change_during_the_run(slow, tmp_path):
    assert slow(broken="edit") == (1, [])
    (tmp_path / "edited").unlink()
    assert "passes" in slow("--list")[1]
