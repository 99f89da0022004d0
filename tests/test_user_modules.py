"""Wherever the user's code is imported, it finds its own modules, and an error names its line."""

import subprocess
import sys
import sysconfig
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest
from accordant.command.main import main
from accordant_runtime.user_modules import import_user_module

ROOT = Path(__file__).parents[1]
QUEUE = str(ROOT / "generated/job_queue.py")
SECRET = "hunter2"
ENTRY_POINTS = {
    name: target
    for file in ("pyproject.toml", "runtime/pyproject.toml")
    for name, target in tomllib.loads((ROOT / file).read_text("utf-8"))["project"][
        "scripts"
    ].items()
}

WORKER = f"{QUEUE} --role Worker --service Database=sqlite:///queue.db --service Payments="
STATE = f"state {QUEUE} Database "
IMPORTERS = {
    "tables": f"accordant {STATE}tables:entry:store",
    "adapter": f"accordant {STATE}python:entry:make",
    "node": f"accordant-node {WORKER}python:entry:make",
    "app": f"accordant cluster up {ROOT}/generated/raft.py --nodes 1 --app entry:App",
    "played module": "accordant simulate two_phase_commit --play Participant=entry:Node",
    "played file": "accordant simulate two_phase_commit --play Participant=entry.py:Node",
    "map": "accordant check-trace input.txt --spec paxos --map entry.py:event",
    "job": "accordant-runtime mapreduce entry.py input.txt --output out",
}
"""Commands that import `entry.py`."""


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """The current folder. What is imported from it is forgotten afterwards."""
    folder = tmp_path / "project"
    folder.mkdir()
    monkeypatch.chdir(folder)
    monkeypatch.setattr(sys, "path", [*sys.path])
    yield folder
    for name in ("entry", "neighbour"):
        sys.modules.pop(name, None)


def test_each_entry_point_is_tried() -> None:
    assert {command.split()[0] for command in IMPORTERS.values()} == ENTRY_POINTS.keys()


@pytest.mark.slow
@pytest.mark.parametrize("importer", IMPORTERS)
def test_a_command_imports_the_users_module_and_not_a_script(importer: str, project: Path) -> None:
    program, *arguments = IMPORTERS[importer].split()
    module, function = ENTRY_POINTS[program].split(":")
    scripts = project.with_name("bin")
    scripts.mkdir()
    (scripts / program).write_text(f"from {module} import {function}\nexit({function}())\n")
    (scripts / "models.py").write_text("")
    (project / "input.txt").write_text("")
    (project / "entry.py").write_text("import models\n")
    (project / "models.py").write_text("\nraise LookupError\n")
    done = subprocess.run(
        [sys.executable, scripts / program, *arguments],
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert done.returncode == 2, done.stderr
    models = project / "models.py"
    assert f"LookupError at {models}:2" in done.stderr or f'{models}", line 2' in done.stderr


def test_the_scripts_of_another_command_are_not_searched(project: Path) -> None:
    sys.path.insert(0, sysconfig.get_path("scripts"))  # as pytest and gunicorn have it
    (project / "entry.py").write_text("import sys\npath = [*sys.path]\n")
    assert sysconfig.get_path("scripts") not in import_user_module("entry").path


def test_the_current_folder_hides_neither_what_is_installed_nor_pythons_own(
    project: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    installed = project.with_name("site-packages")
    installed.mkdir()
    (installed / "neighbour.py").write_text("")
    sys.path.append(str(installed))
    monkeypatch.delitem(sys.modules, "colorsys", raising=False)
    (project / "entry.py").write_text("import colorsys, neighbour\n")
    (project / "neighbour.py").write_text("")
    (project / "colorsys.py").write_text("raise LookupError\n")
    assert import_user_module("entry").neighbour.__file__ == str(installed / "neighbour.py")


def test_a_module_that_has_failed_fails_again(project: Path) -> None:
    (project / "entry.py").write_text("raise LookupError\n")
    for _ in range(2):
        with pytest.raises(LookupError):
            import_user_module("entry")


@pytest.mark.parametrize("importer", ["tables", "adapter"])
@pytest.mark.parametrize(
    ("line", "message"),
    [
        (f"int('{SECRET}')", "raised ValueError at"),
        (f"import json; json.loads('{SECRET}')", "raised JSONDecodeError at"),
        (f"password = '{SECRET}", "raised SyntaxError at"),
        ("import nowhere", "no module `nowhere`, which is imported at"),
    ],
    ids=["own", "in a library", "syntax", "missing"],
)
def test_an_error_names_the_users_line_and_no_password(
    importer: str, line: str, message: str, project: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (project / "entry.py").write_text("import neighbour\n")
    (project / "neighbour.py").write_text(f"\n\n{line}\n")
    assert main(IMPORTERS[importer].split()[1:]) == 2
    printed = capsys.readouterr().err
    assert f"{message} {project / 'neighbour.py'}:3;" in printed
    assert SECRET not in printed
