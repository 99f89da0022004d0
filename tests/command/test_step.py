"""`accordant step`: what it offers, what it does with a line, and the scenario of a path."""

import io
import random
from pathlib import Path

import pytest
from accordant.describe.counterexamples.scenario import scenario_text
from accordant.diagnostics import Source
from accordant.frontend import Compiled, compile_file, compile_source
from accordant.modelcheck.explore import interactive as by_hand
from accordant.modelcheck.scenarios.check import decide
from accordant.verdict import Reachable

from tests.command.running import ROOT, Result, run


@pytest.fixture
def step(monkeypatch: pytest.MonkeyPatch) -> object:
    """Return what runs the command with some lines as its input."""

    def typed(*lines: str, spec: str = "forgetful.accord", size: str = "") -> Result:
        monkeypatch.setattr("sys.stdin", io.StringIO("".join(f"{line}\n" for line in lines)))
        return run("step", spec, "--size", size)

    return typed


@pytest.mark.ci
def test_a_path_to_a_violation_is_saved_as_a_scenario(step: object, work: Path) -> None:
    assert callable(step)
    result = step("s1 put(v0)", "s1 crash", "1", "back", "s1 put(v1)", "path", "save lost")
    assert (result.code, result.err) == (0, "")
    lines = result.out.splitlines()
    assert "1. s1: on request Put(v0)" in lines
    assert "     s1.kept = some v0  (was none)" in lines
    assert "   holds: one_value, 1 invariant" in lines
    assert "1 step back, 2 steps left" in lines
    assert "   violated: one_value, what_is_told_is_kept" in lines
    assert " 2  X crash" in lines
    text = (work / "forgetful.accord").read_text()
    assert text.endswith(
        "\n\nscenario lost:\n"
        "    with s1, s2: Store\n"
        "    s1: request Put(v0)\n"
        "    s1: crash\n"
        "    s1: request Put(v1)\n"
        "    expect violation of one_value\n"
    )
    assert "happens (3 steps)" in run("verify", "forgetful.accord", "--only", "lost").out


@pytest.mark.ci
def test_what_can_not_be_done_changes_nothing(step: object, work: Path) -> None:
    assert callable(step)
    before = (work / "forgetful.accord").read_text()
    for line, answer in {
        "0": "there is no step 0; there are ",
        "99": "there is no step 99; there are ",
        "fly": "no step matches `fly`",
        "back": "0 steps back, 0 steps left",
        "back far": "`back` takes a number of steps",
        "save": "a scenario needs a name",
        "save lost": "no step was taken",
        "put": "    1  s1: on request Put(v0)",
        "quit": "",
    }.items():
        result = step(line, "state")
        assert (result.code, answer in result.out) == (0, True), line
        assert ("as in the initial state" in result.out) == (line != "quit")
    assert (work / "forgetful.accord").read_text() == before
    taken = step("1", "save one_value")  # a property has that name
    assert "this path cannot be written as a scenario: `one_value` is declared twice" in taken.out
    assert "accordant library --copy paxos" in step("1", "save it", spec="paxos").out
    assert step(size="Shop=1").code == 2


@pytest.mark.slow
@pytest.mark.parametrize("name", ["paxos", "two_phase_commit", "reliable_broadcast"])
def test_any_path_is_a_scenario_that_happens(name: str) -> None:
    one: Compiled = compile_file(ROOT / f"specs/{name}.accord")
    path = by_hand.Path(one.model, by_hand.small_scope(one.model, {}))
    chance = random.Random(1)
    for _ in range(7):
        path.take(chance.choice([offer for offer in path.offers if path.changes(offer)]))
    text = scenario_text(one.model, path.trace, "by_hand", None)
    model = compile_source(Source("x.accord", f"{one.source.text}\n{text}")).model
    result = decide(model, model.scenarios[-1], 60)
    assert isinstance(result.verdict, Reachable), text
    assert len(result.verdict.trace.steps) == 7


def test_constant_sets_have_something_in_them() -> None:
    """With nothing to hand out, the owner of a set would never have a step to offer."""
    text = """\
protocol Seats

opaque Seat

request Sit
output Sat(seat: Seat)

role Usher single:
    const seats: set Seat
    durable taken: set Seat
    on request Sit:
        pick seat in seats where seat not in taken
        taken += seat
        output Sat(seat)
"""
    model = compile_source(Source("seats.accord", text)).model
    path = by_hand.Path(model, by_hand.small_scope(model, {}))
    assert len([offer for offer in path.offers if path.changes(offer)]) == 2


def test_ticks_are_offered_with_their_readings(step: object, work: Path) -> None:
    assert callable(step)
    lease = ROOT / "tests" / "features" / "clocks" / "specs" / "lease.accord"
    (work / "lease.accord").write_text(lease.read_text())
    result = step("acquire", "ask", "9900.9901", "save late", spec="lease.accord", size="Client=1")
    assert (result.code, result.err) == (0, "")
    assert "9900.9901 ms pass, until s1.now = 10000.000001, c1.now = 9801.980199" in result.out
    assert "a scenario does not say how much time passes" in result.out
    assert "expect true" not in (work / "lease.accord").read_text()
