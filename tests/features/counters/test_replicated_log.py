"""A log that is read entry by entry: proved, run, and wrong where a reader skips an entry."""

from pathlib import Path

import pytest
from accordant.conformance import Monitor
from accordant.emit import emit
from accordant.model.term import Sort
from accordant.pipeline.files.modules import module_of
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pipeline.simulation.schedules import schedule_of
from accordant.testing.campaign import Plan, run_campaign
from accordant.verdict import Reachable
from accordant_runtime.schedule import dumps, loads
from accordant_runtime.simulation.replay import replay
from accordant_runtime.simulation.simulator import simulate

from tests.compiling import compile_spec, compile_text, model_of
from tests.deciding import decide_claims

pytestmark = pytest.mark.ci

SPEC = Path(__file__).parent / "replicated_log.accord"
EVERY_WAY = "tests/lower/lowering/counters.accord"
TEXT = SPEC.read_text("utf-8")
SIZES = {"Writer": 1, "Reader": 3}


def changed(old: str, new: str) -> str:
    assert TEXT.count(old) == 1
    return TEXT.replace(old, new)


def test_it_is_proved() -> None:
    report = decide_claims(model_of(TEXT), VerifyOptions())
    assert {result.property.name: result.status for result in report.properties} == {
        "same_log": "proved",
        "no_gaps": "proved",
        "last_of_writer": "proved",
        "sent_is_written": "proved",
        "read_is_written": "proved",
    }


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "breaks"),
    [
        # A reader takes any later entry for the next one.
        ("when index = last.next:", "when index > last:", "no_gaps"),
        # The writer forgets to go on, and writes an entry twice.
        ("        last := last.next\n", "        last := last.next.previous\n", "same_log"),
    ],
)
def test_a_wrong_twin_is_refuted_by_an_execution_of_its_code(
    old: str, new: str, breaks: str
) -> None:
    spec = compile_text(changed(old, new))
    model, code = spec.model, module_of(spec.protocol)
    report = decide_claims(model, VerifyOptions(search_seconds=60.0))
    result = next(r for r in report.properties if r.property.name == breaks)
    assert isinstance(result.execution, Reachable)
    schedule = schedule_of(model, result.execution.trace, code)
    assert schedule is not None
    monitor = Monitor(model, invariants=False)
    played = replay(code, loads(code, dumps(code, schedule)), monitor)
    assert (played.ignored, played.skipped) == ((), ())
    assert {(v.kind, v.name) for v in monitor.violations} == {("property", breaks)}


@pytest.mark.slow
def test_runs_with_faults_are_those_of_the_model(tmp_path: Path) -> None:
    spec = compile_text(TEXT)
    path = tmp_path / "replicated_log.py"
    path.write_text(emit(spec.protocol, spec_path="replicated_log.accord", proved=False), "utf-8")
    campaign = run_campaign(Plan(str(path), SIZES, seeds=20, steps=150, model=spec.model, jobs=1))
    assert campaign.first is None


@pytest.mark.slow
def test_every_way_to_count_runs_as_it_was_lowered() -> None:
    spec = compile_spec(EVERY_WAY)
    model, code = spec.model, module_of(spec.protocol)
    cluster = code.Cluster(leader=("l1",), follower=("f1", "f2"))
    for seed in range(15):
        monitor = Monitor(model)
        simulate(code, cluster, seed=seed, steps=100, observer=monitor)
        assert monitor.violations == []


def test_the_values_are_numbers_without_gaps() -> None:
    spec = compile_text(TEXT)
    model, code = spec.model, module_of(spec.protocol)
    cluster = code.Cluster(writer=("w1",), reader=("r1", "r2"))
    monitor = Monitor(model)
    simulate(code, cluster, seed=3, steps=120, observer=monitor)
    assert monitor.violations == []
    indices = monitor.structure.carriers[Sort("Index")]
    highest = max(
        value
        for symbol, rows in monitor.structure.functions.items()
        if symbol.name in ("Writer.last", "Reader.last")
        for value in rows.values()
        if isinstance(value, int)
    )
    assert highest > 3
    assert indices == tuple(range(highest + 2))
