"""Loading modules: what is wrong with a file is said, and nothing else escapes."""

import shlex
import shutil
from pathlib import Path

import pytest
from accordant.command.main import main
from accordant.emit.module import MODULE_FORMAT
from accordant_runtime.contract import FORMAT
from accordant_runtime.load import LoadError, load

from tests.runtime.building import PAXOS, compiled, module_path


def test_a_generated_module_loads_once() -> None:
    path = module_path(PAXOS)
    assert load(path) is load(path)
    assert load(path).PROTOCOL == "Paxos"


def test_a_missing_file() -> None:
    with pytest.raises(LoadError, match="cannot be read: No such file"):
        load("no/such/file.py")


MARKS = 'PROTOCOL: Final = "P"\nSPEC_SHA256: Final = ""\n'


def test_another_file_is_not_run(tmp_path: Path) -> None:
    path, trace = tmp_path / "script.py", tmp_path / "trace"
    path.write_text(f"open({str(trace)!r}, 'w')\nPROTOCOL = 1\n")
    with pytest.raises(
        LoadError, match=r"script\.py: is not a generated module; `accordant build`"
    ):
        load(path)
    assert not trace.exists()


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (MARKS + "no python at all", "cannot be imported: SyntaxError"),
        ("raise ValueError('no')\n" + MARKS, "cannot be imported: ValueError: no"),
        ("from typing import Final\n_FORMAT = 1\n" + MARKS, "has no `SPEC`"),
    ],
)
def test_a_file_that_is_no_module(tmp_path: Path, text: str, problem: str) -> None:
    path = tmp_path / "wrong.py"
    path.write_text(text)
    with pytest.raises(LoadError, match=problem):
        load(path)


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ("\nTIMERS:", "\nCLOCKS:", "has no `TIMERS`"),
        ("def recover(", "def revive(", "role `Acceptor` has no method `recover`"),
        ('"Learner": "learner"', '"Learner": "student"', "`Cluster` has no field `student`"),
        ("\nSINGLE:", "\nUNIQUE:", "has no `SINGLE`"),
    ],
)
def test_a_module_that_breaks_the_contract(
    tmp_path: Path, old: str, new: str, problem: str
) -> None:
    text, _ = compiled(PAXOS)
    assert old in text
    path = tmp_path / "changed.py"
    path.write_text(text.replace(old, new))
    with pytest.raises(LoadError) as caught:
        load(path)
    assert any(problem in p for p in caught.value.problems)


NUMBER = "\n_FORMAT: Final = 1\n"


def test_a_module_of_a_later_format_is_refused(tmp_path: Path) -> None:
    assert MODULE_FORMAT == FORMAT
    path = tmp_path / "paxos.py"
    path.write_text(compiled(PAXOS)[0].replace(NUMBER, f"\n_FORMAT = {FORMAT + 1}\n"))
    with pytest.raises(LoadError, match=f"has the format {FORMAT + 1}, .*install a newer one"):
        load(path)


def test_an_older_module_is_refused_with_the_command_that_rebuilds_it(tmp_path: Path) -> None:
    folder = tmp_path / "my project"
    folder.mkdir()
    spec = shutil.copy(PAXOS, folder / "paxos.accord")
    assert main(["build", str(spec), "--output", str(folder / "out"), "--unproved"]) == 0
    path = folder / "out" / "paxos.py"
    path.write_text(path.read_text().replace(NUMBER, "\n"))
    with pytest.raises(LoadError, match="older than") as caught:
        load(path)
    _, *arguments = shlex.split(str(caught.value).split("`")[1])
    assert main([*arguments, "--unproved"]) == 0
    assert load(path).PROTOCOL == "Paxos"
