"""`accordant export --tla`. The expected texts are those on which TLC agreed with `explore`.

After a change to one, run `python -m benchmarks.export tla2tools.jar` before updating it.
"""

import hashlib
import json
import os
import re
import shutil
import sys
from pathlib import Path

import accordant
import pytest
from accordant import library
from accordant.options.kinds import sizes_of
from accordant.pipeline.export import to_tla

from benchmarks import export as benchmark
from tests.command.running import ONCE, assert_current, run

EXPECTED = Path(__file__).with_name("expected")


@pytest.fixture(autouse=True)
def work(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def exported(name: str) -> str:
    """Return both files of a bundled spec's instance, without the comments on their origin."""
    sizes = sizes_of("size", benchmark.INSTANCES[name])
    files = to_tla(accordant.compile_file(library.spec(name)), sizes).files
    return re.sub(r"(?m)^\\\* \w+\.accord:.*\n", "", files.module + files.configuration)


def test_the_whole_text_of_a_spec() -> None:
    assert_current(EXPECTED / "raft_election.txt", exported("raft_election"))


@pytest.mark.ci
@pytest.mark.slow(but=["money_transfer", "raft_election", "reliable_broadcast"])
@pytest.mark.parametrize("name", sorted(benchmark.INSTANCES.keys() - {"timed_lease"}))
def test_the_digest_of_each_bundled_spec(name: str) -> None:
    path = EXPECTED / "digests.json"
    digests = json.loads(path.read_text("utf-8"))
    digests[name] = hashlib.sha256(exported(name).encode()).hexdigest()[:16]
    assert_current(path, json.dumps(digests, indent=2, sort_keys=True) + "\n")


@pytest.mark.slow
@pytest.mark.skipif(
    not (os.environ.get("TLA2TOOLS") and shutil.which("java")),
    reason="needs Java, and the absolute path of tla2tools.jar in TLA2TOOLS",
)
def test_tlc_counts_the_same_states(monkeypatch: pytest.MonkeyPatch) -> None:
    """These have quorums, services, links, integers and lists. Digests pin the other exports."""
    specs = ["raft_election", "table_commit", "safra", "vector_clocks"]
    monkeypatch.setattr(sys, "argv", ["export", os.environ["TLA2TOOLS"], *specs])
    assert benchmark.main() == 0


def test_the_command_says_what_it_wrote_and_left_out() -> None:
    Path("once.accord").write_text(f"{ONCE}\npossible anything: forall s: Store: s.kept = none\n")
    result = run("export", "once.accord", "--tla", "--size", "Store=3", "--output", "a/b")
    assert result.code == 0, result.err
    assert result.out.startswith("a/b/Once.tla: written\na/b/Once.cfg: written\n")
    assert "Store=3" in result.out
    assert result.out.endswith("left out: possible anything\n")
    assert "Left out: possible anything." in Path("a/b/Once.tla").read_text()
    assert 'CONSTANT Store = {"s1", "s2", "s3"}' in Path("a/b/Once.cfg").read_text()


@pytest.mark.parametrize("name", ["Once.tla", "Once.cfg"])
def test_only_exported_files_are_replaced(name: str) -> None:
    Path("once.accord").write_text(ONCE)
    assert [run("export", "once.accord", "--tla").code for _ in range(2)] == [0, 0]
    Path(name).write_text("mine")
    result = run("export", "once.accord", "--tla")
    assert (result.code, Path(name).read_text()) == (2, "mine")
    assert f"{name} exists and was not exported by Accordant" in result.err


def test_two_ballots_compete_in_the_default_instance() -> None:
    Path("x.accord").write_text(
        "protocol X\nordered Ballot\nrequest Go(b: Ballot)\nrole N:\n    x: Ballot\n"
        "    on request Go(b): x := b\nsafety low: forall n: N: n.x = zero\n"
    )
    assert "Ballot=3" in run("export", "x.accord", "--tla").out


def test_names_of_tla_are_avoided() -> None:
    Path("x.accord").write_text(
        "protocol TLC\nrequest Go\nrole Seq:\n    x: bool\n    on request Go: x := true\n"
        "safety Init: forall Len: Seq: Len.x or not Len.x\n"
    )
    assert run("export", "x.accord", "--tla").code == 0
    assert "INVARIANT Init2\n" in Path("TLC2.cfg").read_text()
    assert "\\A Len2 \\in Seq2 :" in Path("TLC2.tla").read_text()


@pytest.mark.parametrize(
    ("declaration", "variable", "statement", "reason"),
    [
        ("clocks drift 0", "x: int", "if now > i: x := 1", "`clocks`, since a guard or property"),
        ("", "x: map int to int", "x[i] := 1", "the map `x`, whose keys are integers"),
        ("", "x: int\n    y: map list int to int", "x := y[[i]]", "`y`, whose keys are lists"),
        ("", "x: int", "x := 4000000000", "since TLC's integers have 32 bits"),
    ],
)
def test_what_has_no_translation_is_refused_by_name(
    declaration: str, variable: str, statement: str, reason: str
) -> None:
    value = "n.x[0]" if "x: map" in variable else "n.x"
    Path("x.accord").write_text(
        f"protocol X\n{declaration}\nrequest Go(i: int)\nrole N:\n    {variable}\n"
        f"    on request Go(i):\n        {statement}\nsafety same: forall n: N: {value} <= 1\n"
    )
    result = run("export", "x.accord", "--tla")
    assert result.code == 2
    assert "x.accord: cannot export to TLA+: " in result.err
    assert reason in result.err
    assert [path.name for path in Path().iterdir()] == ["x.accord"]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--size", "Nobody=1"], "has no `Nobody`"),
        (["--size", "Store"], "is not of the form NAME=NUMBER"),
        (["--output", "once.accord"], "cannot write"),
    ],
)
def test_invalid_options(arguments: list[str], message: str) -> None:
    Path("once.accord").write_text(ONCE)
    result = run("export", "once.accord", "--tla", *arguments)
    assert result.code == 2
    assert message in result.err
