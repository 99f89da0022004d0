"""A phase that never looks at the clock still ends at the time limit, and never in a pass."""

import json
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

import accordant
import pytest
from accordant import deadline, frontend
from accordant.command.main import main
from accordant.deadline import OutOfTime, budget, limited, time_left
from accordant.model.term import BOOL, Iff, Var, symbols_of
from accordant.pipeline import verify as proof
from accordant.pipeline.checks import independent_checks
from accordant.pipeline.proof.obligations.time_limit import TimeLimit
from accordant.prove.obligations.observer import NOBODY

SPEC = """protocol Lamp
request Press
role Bulb:
    durable lit: bool
    on request Press: lit := true
safety asked: forall b: Bulb: b.lit implies requested Press at b
possible shines: exists b: Bulb: b.lit
"""


def endless(*_, **__):
    """Walk a term of exponential size, and swallow ordinary errors."""
    term = Var("x", BOOL)
    for _ in range(100):
        term = Iff(term, term)
    with suppress(Exception):
        symbols_of(term)


@pytest.fixture
def spec(tmp_path, monkeypatch):
    monkeypatch.setenv("ACCORDANT_CACHE", str(tmp_path / "cache"))
    path = tmp_path / "lamp.accord"
    path.write_text(SPEC)
    return str(path)


def hang_in(monkeypatch, phase):
    """Let time run out in this phase, however fast or slow the machine is."""

    def hang(*_, **__):
        watchdog = signal.getsignal(signal.SIGVTALRM)
        assert isinstance(watchdog, threading.Thread), "the phase runs without a limit"
        with monkeypatch.context() as patch:
            patch.setattr(watchdog, "_due", deadline.Deadline(0))
            signal.setitimer(signal.ITIMER_VIRTUAL, 0.01, 0.01)
            try:
                endless()
            finally:
                signal.setitimer(signal.ITIMER_VIRTUAL, 0)

    monkeypatch.setattr(f"accordant.{phase}", hang)


@pytest.mark.parametrize(
    "work",
    [endless, lambda: deadline.in_threads(2, [endless] * 3), lambda: threading.Event().wait()],
)
def test_computing_and_waiting_are_interrupted(monkeypatch, work):
    monkeypatch.setattr(deadline, "GRACE", 0.0)
    handler = signal.getsignal(signal.SIGVTALRM)
    with pytest.raises(OutOfTime), budget(0.01):
        limited(1e6, work)
    assert signal.getsignal(signal.SIGVTALRM) == handler
    assert time_left() == float("inf")


def test_an_inner_limit_does_not_end_the_outer_work(monkeypatch):
    monkeypatch.setattr(deadline, "GRACE", 0.0)

    def work():
        with pytest.raises(OutOfTime):
            limited(0.01, endless)
        return "continued"

    assert limited(1e6, work) == "continued"


@pytest.mark.ci
@pytest.mark.slow(
    only=[
        "modelcheck.liveness.possible.decide_possible-proved",
        "pipeline.proof.obligations.induction.prove_facts-unknown",
        "pipeline.proof.obligations.induction.work_of-unknown",
    ]
)
@pytest.mark.parametrize(
    ("phase", "safety"),
    [
        ("pipeline.proof.obligations.induction.prove_facts", "unknown"),
        ("pipeline.proof.obligations.induction.work_of", "unknown"),
        ("pipeline.proof.obligations.induction.solve", "unknown"),
        ("pipeline.proof.stages.written.remembered", "unknown"),
        ("pipeline.proof.lemmas.claims.vacuity_of_whole", "proved"),
        ("modelcheck.liveness.possible.decide_possible", "proved"),
    ],
)
def test_an_interrupted_verification_is_unknown(spec, monkeypatch, capsys, tmp_path, phase, safety):
    junit = tmp_path / "junit.xml"
    with monkeypatch.context() as patch:
        hang_in(patch, phase)
        assert main(["verify", spec, "--json", "--junit", str(junit)]) == 3
        (report,) = json.loads(capsys.readouterr().out)
        assert [p["status"] for p in report["properties"]] == [safety]
        assert "the time limit was reached" in junit.read_text()
        assert main(["verify", spec, "--report", str(tmp_path / "report.html")]) == 3
        assert main(["build", spec, "--output", str(tmp_path)]) == 2
        assert not (tmp_path / "lamp.py").exists()
    assert main(["verify", spec]) == 0


@pytest.mark.parametrize(
    ("command", "phase"),
    [
        ("verify", "frontend.lower"),
        ("build", "frontend.lower"),
        ("infer", "frontend.lower"),
        ("infer", "inference.counterexample_sources.vocabulary"),
        ("explore", "modelcheck.explore.searched.begin"),
        ("explore", "modelcheck.explore.searched.NativeVisit"),
    ],
)
def test_other_phases_obey_the_limit(spec, monkeypatch, command, phase):
    hang_in(monkeypatch, phase)
    assert main([command, spec]) == 3


@pytest.fixture
def wait(monkeypatch):
    """Return a function that moves the clock forward."""
    clock = time.monotonic
    skipped = []
    monkeypatch.setattr(time, "monotonic", lambda: clock() + sum(skipped))
    return skipped.append


def takes(monkeypatch, wait, module, name, seconds):
    """Make a function slow. Return a list of the seconds that are left at each of its calls."""
    real = getattr(module, name)
    left = []

    def slow(*arguments, **keywords):
        left.append(time_left())
        result = real(*arguments, **keywords)
        wait(seconds)
        return result

    monkeypatch.setattr(module, name, slow)
    return left


@pytest.fixture
def specs(spec, monkeypatch):
    monkeypatch.chdir(Path(spec).parent)
    names = ["first.accord", "second.accord"]
    for name in names:
        Path(name).write_text(SPEC.partition("possible")[0])
    return names


@pytest.mark.ci
@pytest.mark.slow(only=["build"])
@pytest.mark.parametrize("command", ["verify", "build"])
def test_all_specs_and_phases_share_a_limit_that_is_given(specs, monkeypatch, wait, command):
    takes(monkeypatch, wait, frontend, "compile_file", 1000)
    left = takes(monkeypatch, wait, proof, "run_stages", 3000)
    assert main([command, *specs, "--timeout", "10000", "--jobs", "1"]) == 0
    assert [round(seconds, -3) for seconds in left] == [8000, 5000]


@pytest.mark.ci
@pytest.mark.slow(only=["build"])
@pytest.mark.parametrize("command", ["verify", "build"])
def test_each_spec_has_the_default_limit_for_all_of_its_phases(specs, monkeypatch, wait, command):
    takes(monkeypatch, wait, frontend, "compile_file", 100)
    left = takes(monkeypatch, wait, proof, "run_stages", 120)
    assert main([command, *specs, "--jobs", "1"]) == 0
    assert [round(seconds, -2) for seconds in left] == [200, 200]


@pytest.mark.slow
def test_no_module_is_written_if_the_time_runs_out_for_one(specs, monkeypatch, wait, capsys):
    # The clock jumps past the usual grace, so the watchdog would race with the cached proof.
    monkeypatch.setattr(deadline, "GRACE", 100_000)
    real = proof.run_stages

    def slow(one, options, observer, *more):
        if one.source.path == specs[1]:
            observer.progress(0, 1, "a slow phase")
            wait(10000)
        return real(one, options, observer, *more)

    monkeypatch.setattr(proof, "run_stages", slow)
    assert main(["build", *specs, "--timeout", "1000", "--jobs", "1"]) == 3
    assert "second.py: unknown: the time limit was reached" in capsys.readouterr().out
    assert not Path("generated").exists()


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("function", "doing"),
    [("certify", "checking the proof"), ("interpret", "running the interpreter")],
)
def test_an_interrupted_check_passes_nothing(specs, monkeypatch, capsys, function, doing):
    hang_in(monkeypatch, f"pipeline.checks.independent_checks.{function}")
    message = f"the time limit was reached while {doing}"
    assert main(["build", specs[0], "--jobs", "1"]) == 3
    assert message in capsys.readouterr().out
    assert not Path("generated").exists()
    assert main(["verify", specs[0], "--recheck", "--certificate", "proof", "--jobs", "1"]) == 3
    assert message in capsys.readouterr().out
    assert not Path("proof").exists()


@pytest.mark.ci
def test_a_module_that_is_not_generated_in_time_is_refused(specs, monkeypatch, capsys):
    hang_in(monkeypatch, "pipeline.build.emit")
    assert main(["build", specs[0], "--jobs", "1"]) == 2
    assert "the time limit was reached while generating the module" in capsys.readouterr().err
    assert not Path("generated/first.py").exists()


@pytest.mark.regression
@pytest.mark.ci
def test_a_build_whose_proof_checker_runs_out_of_time_does_not_pass(specs, monkeypatch):
    monkeypatch.setattr(independent_checks, "_SHARE", 0)
    result = accordant.build(specs[0], jobs=1)
    assert (result.status, result.exit_code, result.validated) == ("not written", 3, False)
    assert result.out_of_time is result.data["out_of_time"] is True
    assert not result.path.exists()
    with pytest.raises(accordant.UsageError, match="not written"):
        accordant.load(result)
    assert "the time limit was reached before the proof was rechecked" in result.junit()


@pytest.mark.ci
def test_a_process_that_cannot_be_interrupted_ends(spec):
    program = """
import time
from accordant import deadline
from accordant import frontend
from accordant.command import main
deadline.GRACE = deadline.STUCK = 0.1
frontend.load = lambda path: time.sleep(1e6)
main.main()
"""
    line = [sys.executable, "-c", program, "verify", spec, "--timeout", "0.5"]
    done = subprocess.run(line, capture_output=True, text=True, check=False, timeout=300)
    assert done.returncode == 3
    assert done.stderr.startswith("unknown: the time limit was reached")


def test_a_late_part_of_a_proof_names_the_last_phase_that_began(spec):
    model = frontend.compile_file(Path(spec)).model

    def message():
        with budget(0):
            (finding,) = TimeLimit(NOBODY).interrupted(model, ()).findings
        return finding.message

    with TimeLimit(NOBODY).enclosing() as advance:
        advance(0, 1, "proving the obligations")
        assert message() == "the time limit was reached (proving the obligations)"
    assert message() == "the time limit was reached (before the proof began)"
