"""A search that takes too much memory is stopped, and the run goes on with what it has."""

import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import accordant
import psutil
import pytest
import z3
from accordant import deadline, memory
from accordant.deadline import Deadline, OutOfMemory, limited
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.explore import exhaustive
from accordant.pipeline import verify

from tests.command.running import run
from tests.command.test_failed_searches import RIGHT, WRONG, notes

LONG = """protocol Long
request Tick
role Counter single never crashes:
    n: int
    on request Tick: n += 1
safety small: Counter.n < 40
"""
"""Only the random search reaches this violation, which is then shortened."""


@pytest.fixture(autouse=True)
def own_gauge(monkeypatch):
    monkeypatch.setattr(deadline, "_READING", 0.01)
    monkeypatch.setattr(deadline, "GAUGE", memory._Gauge())
    yield
    z3.set_param("memory_high_watermark_mb", 0)


@pytest.fixture
def greedy(monkeypatch):
    """Return work that seems to take more memory at each reading, which is never given back."""
    running, held = [], [0]

    def measured():
        held[0] += len(running) << 40
        return held[0], 1 << 39

    def work(*_, **__):
        running.append(True)
        try:
            while True:
                with suppress(Exception):
                    Deadline(None).check()
        finally:
            running.clear()

    monkeypatch.setattr(memory, "_measured", measured)
    return work


def verified(text):
    Path("spec.accord").write_text(text)
    return accordant.verify("spec.accord", jobs=1, cache=False)


@pytest.mark.ci
def test_only_the_innermost_work_is_stopped(greedy):
    def outer():
        with pytest.raises(OutOfMemory):
            limited(None, greedy)
        return limited(None, lambda: sum(Deadline(1).remaining > 0 for _ in range(100_000)))

    assert limited(None, outer) == 100_000


@pytest.mark.ci
@pytest.mark.parametrize(("text", "status"), [(RIGHT, "proved"), (WRONG, "refuted")], ids="ab")
def test_the_proof_and_the_other_searches_go_on(monkeypatch, greedy, text, status):
    monkeypatch.setattr(NoveltySearch, "find", greedy)
    result = verified(text)
    assert result.status == status
    assert ["for lack of memory" in note for note in notes(result)] == [True]


@pytest.mark.ci
def test_a_counterexample_survives_its_shortening(monkeypatch, greedy):
    monkeypatch.setattr(NoveltySearch, "shown", greedy)
    result = verified(LONG)
    assert (result.status, len(notes(result))) == ("refuted", 1)


def test_an_interrupted_proof_names_the_limit(monkeypatch, greedy):
    monkeypatch.setattr(verify, "run_all", greedy)
    result = verified(RIGHT)
    assert (result.status, "the memory limit was reached" in result.text) == ("unknown", True)


@pytest.mark.ci
def test_an_exploration_names_the_limit(monkeypatch, greedy):
    monkeypatch.setattr(exhaustive, "_run", greedy)
    Path("spec.accord").write_text(RIGHT)
    assert "memory limit reached" in run("explore", "spec.accord", "--jobs", "1").out


GROWING = """
import z3
from accordant.deadline import Deadline, OutOfMemory, limited

def in_python():
    taken = []
    while len(taken) < 100_000:
        taken.append([Deadline(None) for _ in range(100)])

def in_the_solver():
    f, x = z3.Function("f", z3.IntSort(), z3.IntSort()), z3.Int("x")
    solver = z3.SimpleSolver()
    solver.set("qi.eager_threshold", 1e9, "qi.max_instances", 2**31, "max_memory", 1_000)
    solver.add(f(0) == 0, z3.ForAll(x, f(2 * x + 1) != f(2 * x + 2), patterns=[f(x)]))
    solver.check()
    while True:
        Deadline(None).check()

try:
    limited(200, {})
except OutOfMemory:
    print(z3.Z3_get_estimated_alloc_size() < 500 << 20)
"""


@pytest.mark.slow
@pytest.mark.parametrize("work_", ["in_python", "in_the_solver"])
def test_real_growth_is_stopped(monkeypatch, work_):
    monkeypatch.setenv(memory.VARIABLE, "100")
    command = [sys.executable, "-c", GROWING.format(work_)]
    assert subprocess.check_output(command, text=True) == "True\n"


@pytest.mark.parametrize(
    ("free", "container", "is_exhausted"),
    [(5, "max", False), (3, "max", True), (20, 7 << 30, True), (20, 9 << 30, False)],
)
def test_a_process_may_hold_as_much_as_is_free(monkeypatch, free, container, is_exhausted):
    monkeypatch.setattr(memory, "_CONTAINER", Path("limit"))
    monkeypatch.delitem(sys.modules, "z3.z3core")
    Path("limit").write_text(f"{container}\n")
    machine, own = psutil.virtual_memory(), psutil.Process().memory_info()
    monkeypatch.setattr(psutil, "virtual_memory", lambda: machine._replace(available=free << 30))
    gauge, sizes = memory._Gauge(), [4 << 30, 0]
    monkeypatch.setattr(psutil.Process, "memory_info", lambda _: own._replace(rss=sizes.pop()))
    gauge.read()
    gauge.read()
    assert gauge.is_exhausted == is_exhausted


def test_a_bad_limit_is_refused(monkeypatch):
    monkeypatch.setenv(memory.VARIABLE, "2G")
    result = run("verify", "once.accord")
    assert (result.code, "ACCORDANT_MEMORY_MB is `2G`" in result.err) == (2, True)


def test_a_model_check_names_the_limit(monkeypatch, greedy):
    monkeypatch.setattr("accordant.modelcheck.liveness.survey.surveying.Survey._verdict", greedy)
    result = verified(RIGHT + "eventually shines: Room.plugged leads to Room.lit\n")
    assert (result.status, "out of memory" in result.text) == ("unknown", True)
