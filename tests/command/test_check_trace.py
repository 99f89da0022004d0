"""`accordant check-trace`: what it says, and its exit codes."""

import json
from pathlib import Path

import accordant
import pytest
from accordant_runtime.membership import make_cluster
from accordant_runtime.simulation.simulator import simulate

from tests.command.running import run
from tests.report.reading import junit_cases, sarif_results
from tests.runtime.building import PAXOS, TWO_PHASE_COMMIT, module_of, module_path
from tests.runtime.tracing import write_traces

pytestmark = pytest.mark.ci

WEAKER = ("ballot > self.promised", "ballot >= self.promised")
FORGOTTEN = ('persist(Write("promised", (), self.promised)),', "")


def traces(directory: Path, *changes: tuple[str, str]) -> Path:
    module = module_of(PAXOS, changes)
    cluster = make_cluster(module)
    seen = simulate(module, cluster, 5, steps=400, record=True)
    write_traces(directory, module, cluster, seen.records, seen.schedule.constants)
    return directory


@pytest.mark.slow
def test_a_run_of_the_model(tmp_path: Path) -> None:
    result = run("check-trace", traces(tmp_path), "--spec", PAXOS)
    assert (result.code, result.err) == (0, "")
    assert result.out.startswith("Paxos: ")
    assert " steps, all conform to the model (" in result.out
    module = module_path(PAXOS)
    result = run("check-trace", tmp_path, "--spec", PAXOS, "--module", module, "--json")
    assert result.code == 0
    assert json.loads(result.out)["status"] == "conforms"


@pytest.mark.slow
def test_a_false_guard_is_shown_in_the_spec(tmp_path: Path) -> None:
    result = run("check-trace", traces(tmp_path, WEAKER), "--spec", PAXOS)
    assert result.code == 1
    lines = result.out.splitlines()
    assert lines[0] == "Paxos: a step does not conform to the model: Acceptor.deliver"
    assert "  nearest   Acceptor.on_prepare" in lines
    shown = next(i for i, line in enumerate(lines) if "when ballot > promised" in line)
    start = lines[shown].index("ballot > promised")
    assert lines[shown + 1][start:] == "^" * len("ballot > promised")
    assert lines[shown + 2].strip() == "= false: Acceptor.promised(self) < ballot"


@pytest.mark.slow
def test_a_statement_that_did_something_else_is_shown(tmp_path: Path) -> None:
    traces(tmp_path, FORGOTTEN)
    result = run("check-trace", tmp_path, "--spec", PAXOS)
    assert result.code == 1
    assert "promised := ballot\n" in result.out
    data = json.loads(run("check-trace", tmp_path, "--spec", PAXOS, "--json").out)
    assert data["status"] == "deviates"
    assert data["nearest"] == "Acceptor.on_prepare"
    assert data["place"]["event"]["step"] == "deliver"
    (place,) = data["spec"]
    assert place["place"].startswith(f"{PAXOS}:")


def test_out_of_time_is_unknown(tmp_path: Path) -> None:
    result = run("check-trace", traces(tmp_path), "--spec", PAXOS, "--timeout", "0.000001")
    assert result.code == 3
    assert "unknown: out of time after 0 of" in result.out


@pytest.mark.regression
def test_a_life_that_was_not_recorded_is_unknown(tmp_path: Path) -> None:
    path = traces(tmp_path) / "a1.trace"
    text = path.read_text("utf-8").replace('"commits":0', '"commits":7', 1)
    path.write_text(text, "utf-8")
    result = run("check-trace", tmp_path, "--spec", PAXOS)
    assert result.code == 3
    assert f"an incarnation of a1 was not recorded, before the one at {path}:1\n" in result.out


@pytest.mark.slow
def test_bad_input(tmp_path: Path) -> None:
    result = run("check-trace", tmp_path, "--spec", PAXOS)
    assert result.code == 2
    assert "no traces here" in result.err
    traces(tmp_path)
    result = run("check-trace", tmp_path, "--spec", TWO_PHASE_COMMIT)
    assert result.code == 2
    assert "a1.trace:1: a trace of 'Paxos', not of TwoPhaseCommit" in result.err
    other = module_path(TWO_PHASE_COMMIT)
    result = run("check-trace", tmp_path, "--spec", PAXOS, "--module", other)
    assert result.code == 2
    assert "was not built from" in result.err
    result = run("check-trace", tmp_path, "--spec", PAXOS, "--properties", "often")
    assert result.code == 2
    assert "not a whole number" in result.err


def test_reports_for_other_tools_say_where(tmp_path: Path) -> None:
    log, cases = tmp_path / "log.sarif", tmp_path / "junit.xml"
    (directory := tmp_path / "traces").mkdir()
    traces(directory, WEAKER)
    formats = ("--sarif", log, "--junit", cases)
    assert run("check-trace", directory, "--spec", PAXOS, *formats).code == 1
    (result,) = sarif_results(log.read_text("utf-8"))
    assert result["locations"][0]["physicalLocation"]["region"]["startLine"] > 1
    assert "recorded by" in result["relatedLocations"][-1]["message"]["text"]
    assert list(junit_cases(cases.read_text("utf-8")).values()) == ["failure"]


@pytest.mark.regression
def test_traces_without_a_step_are_unknown(tmp_path: Path) -> None:
    for path in traces(tmp_path).glob("*.trace"):
        path.write_text(path.read_text().splitlines(keepends=True)[0])
    result = run("check-trace", tmp_path, "--spec", PAXOS)
    assert result.code == 3
    assert "the traces have no step" in result.out


@pytest.mark.regression
def test_files_that_are_not_read_are_named(tmp_path: Path) -> None:
    other = traces(tmp_path) / "a1.trace.1"
    other.write_text("")
    result = accordant.check_trace(tmp_path, spec=PAXOS)
    assert result.ok
    assert str(other) in result.data["left_out"]
    for report in (result.text, result.junit(), result.sarif(), result.html()):
        assert "a1.trace.1" in report
