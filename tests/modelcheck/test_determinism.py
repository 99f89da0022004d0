"""With one job, a search takes the same path whatever the clocks say, and uses one core."""

import subprocess
import time
from functools import partial
from pathlib import Path

import accordant
import pytest
from accordant.deadline import meter, spend
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.modelcheck.scenarios import check as scenarios
from accordant.native import build, engine

from tests.compiling import compile_spec
from tests.features.linearizability.test_verdicts import LOCAL

COUNTING = """protocol Counting
counter Round
request Up
role Node:
    durable round: Round
    on request Up: round := round.next
"""

SPECS = {
    "safety": COUNTING + "safety low: forall n: Node: n.round <= zero.next.next\n",
    "scenario": COUNTING
    + """safety low: forall n: Node: n.round <= zero.next
scenario climbs:
    with a, b: Node
    ...
    expect violation of low
""",
    "linearizability": LOCAL.replace("Node single", "Node"),
    "liveness": COUNTING + "eventually raised: forall n: Node: true leads to n.round > zero\n",
}


def counterexample(report: str) -> list[str]:
    """Return a report without its duration, and without saying which proofs were cached."""
    return [line for line in report.splitlines()[:-1] if " obligations: " not in line]


def hasten(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let the clocks run as on a machine that is a thousand times slower."""
    for name in ("monotonic", "process_time", "thread_time"):
        clock = getattr(time, name)
        monkeypatch.setattr(time, name, partial(lambda c, t: t + 1000 * (c() - t), clock, clock()))


@pytest.mark.ci
@pytest.mark.slow(but=["liveness"])
@pytest.mark.parametrize("kind", SPECS)
def test_the_counterexample_depends_on_no_clock_and_no_cache(
    kind: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(scenarios, "_ALONE", 0.0)
    (path := tmp_path / "spec.accord").write_text(SPECS[kind])
    verify = partial(accordant.verify, path, jobs=1, cache=tmp_path / "cache")
    cold = verify(timeout=1e7)
    hasten(monkeypatch)
    warm = verify(timeout=2e7)  # another limit, so that the report is not taken from the cache
    assert cold.status == "refuted"
    assert counterexample(warm.text) == counterexample(cold.text)


@pytest.mark.slow
def test_an_unfinished_search_always_ends_at_the_same_state(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    model = compile_spec("specs/two_phase_commit.accord").model

    def search() -> tuple[object, float]:
        before, own = meter().done, ViolationSearch(model)
        return own.find_violation("agreement", 0.6).deep, meter().done - before

    with build.using_cores(1):
        first = search()
        hasten(monkeypatch)
        spend(1234.567)
        assert search() == first
    assert first[0].steps > 1000


def test_one_job_has_one_thread_and_one_compiler_at_a_time(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    started: list[subprocess.Popen[str]] = []

    class Alone(subprocess.Popen):
        def __init__(self, *arguments, **options) -> None:
            assert all(process.returncode is not None for process in started)
            super().__init__(*arguments, **options)
            started.append(self)

    def explored(*given: object) -> None:
        assert engine.Limits().threads == 1
        build.load(["int a;", "int b;"], unoptimized=True)
        raise accordant.UsageError("enough")

    monkeypatch.setenv("ACCORDANT_CACHE", str(tmp_path))
    monkeypatch.setattr(subprocess, "Popen", Alone)
    monkeypatch.setattr(build, "usable_cpus", lambda: 8)
    monkeypatch.setattr("accordant.pipeline.explore.run_explore", explored)
    with pytest.raises(accordant.UsageError, match="enough"):
        accordant.explore("paxos", jobs=1)
    assert len(started) >= 3
    assert engine.Limits().threads == 8
