"""A scenario that `step` saves is the path that was taken, or the file stays as it was."""

import io
import json
from pathlib import Path

import pytest

from tests.command.running import ROOT, run

GATE = """\
protocol Gate
enum Colour: Red, Green, Blue
request Knock
request Leave
output Painted(colour: Colour)
ask welcome(): bool

role Door single:
    const width: int
    open: bool
    left: bool
    on request Knock:
        if ask welcome(): open := true
    on request Leave:
        pick colour in Colour
        output Painted(colour)
        left := true

safety is_sane: Door.open or not Door.open
"""


@pytest.fixture
def step(monkeypatch: pytest.MonkeyPatch, tmp_path: Path):
    monkeypatch.chdir(tmp_path)

    def typed(text: str, *lines: str) -> str:
        Path("spec.accord").write_text(text)
        monkeypatch.setattr("sys.stdin", io.StringIO("".join(f"{line}\n" for line in lines)))
        result = run("step", "spec.accord")
        assert (result.code, result.err) == (0, "")
        return result.out

    return typed


def confirmed_choices() -> list[str]:
    result = run("verify", "spec.accord", "--only", "mine", "--jobs", "1", "--json")
    (scenario,) = json.loads(result.out)[0]["scenarios"]
    return [choice for step in scenario["execution"]["steps"] for choice in step["choices"]]


@pytest.mark.regression
@pytest.mark.parametrize(("answer", "colour"), [("true", "Blue"), ("false", "Green")])
def test_answers_and_picks_are_kept(step, answer: str, colour: str) -> None:
    assert "written" in step(GATE, f"knock {answer}", f"leave {colour}", "save mine")
    assert "with Door.width = " in Path("spec.accord").read_text()
    assert confirmed_choices() == [f"ask welcome = {answer}", f"pick colour = {colour}"]


@pytest.mark.regression
def test_an_answer_that_leaves_no_trace_is_never_replaced_by_another(step) -> None:
    refused = 0
    for answer in ("true", "false"):
        out = step(GATE, f"knock {answer}", "leave red", "crash", "save mine")
        if "would confirm another path, which differs at `d1: on request Knock" in out:
            refused += 1
            assert Path("spec.accord").read_text() == GATE
        else:
            assert confirmed_choices()[0] == f"ask welcome = {answer}"
    assert refused == 1


def test_a_violation_keeps_the_choices_that_it_does_not_need(step) -> None:
    text = GATE + "safety stays: not Door.left\n"
    step(text, "leave blue", "save mine")
    assert "# A bug, which violates stays." in Path("spec.accord").read_text()
    assert confirmed_choices() == ["pick colour = Blue"]


@pytest.mark.slow
def test_a_path_with_ticks_is_found_again_with_its_times(step) -> None:
    text = (ROOT / "specs" / "timed_lease.accord").read_text()
    step(text, "4", "4", "1950 pass", "1950 pass", "c1 acquire", "claim", "save mine")
    result = run("verify", "spec.accord", "--only", "mine", "--jobs", "1")
    assert result.code == 0
    assert "Server: on Claim(3941) from c1" in result.out


STAMPS = """\
protocol Stamps
clocks drift 1 percent
request Go
message Stamp(time: int)
message Count(number: int)
role Client single never crashes:
    on request Go:
        send Stamp(now) to Server
        send Count(0) to Server
        send Count(1) to Server
role Server single never crashes:
    last: int
    sum: int
    late: bool
    on Count(number): sum += number + 1
    on Stamp(time):
        if now > time + 700: late := true
        last := now
"""

WAIT = ["700 pass"] * 2
"""With drift, the clocks then have readings that the search for a scenario does not try."""


@pytest.mark.ci
def test_times_that_verify_would_not_try_are_left_open(step) -> None:
    assert "written" in step(STAMPS, *WAIT, "go", "count(0)", *WAIT, "stamp", "save mine")
    saved = Path("spec.accord").read_text().removeprefix(STAMPS)
    assert "Server: Count(0) from Client\n    Server: Stamp(_) from Client" in saved
    result = run("verify", "spec.accord", "--only", "mine", "--jobs", "1")
    assert (result.code, "late = true" in result.out) == (0, True)


@pytest.mark.ci
def test_open_times_never_lead_into_another_branch(step) -> None:
    text = STAMPS.replace("late := true\n        last", "last")
    out = step(text, *WAIT, "go", *WAIT, "stamp", "save mine")
    assert "would confirm another path, which differs at `s1: on Stamp(1414)" in out
    assert Path("spec.accord").read_text() == text


@pytest.mark.regression
def test_a_path_that_is_not_found_again_is_not_written(step) -> None:
    """A scenario has one value of a type of which it names none, and this path needs two."""
    text = """\
protocol Pair
opaque Key
ask left(): Key
ask right(): Key
request Go
role Node single:
    done: bool
    on request Go:
        if ask left() != ask right(): done := true
"""
    assert "`verify` would not find it again" in step(text, "1", "save mine")
    assert Path("spec.accord").read_text() == text


def test_the_text_before_a_saved_scenario_stays_as_it_is(step) -> None:
    text = GATE + "# the end  \n\n\n"
    step(text, "leave red", "save mine")
    assert Path("spec.accord").read_text().startswith(text + "scenario mine:")


def test_a_path_without_effects_is_not_written(step) -> None:
    text = "protocol Idle\nrequest Go\nrole Node:\n    on request Go: pass\n"
    assert "no effect that a scenario could expect" in step(text, "n1 go", "save mine")
    assert Path("spec.accord").read_text() == text


def test_outputs_that_no_claim_mentions_are_shown_each_time(step) -> None:
    out = step(GATE, "leave red", "leave red", "path")
    assert out.count("output Painted(Red) at d1") == 4


def test_equal_steps_are_offered_once(step) -> None:
    text = GATE.replace("ask welcome(): bool", "setting patience: 1000 to 3000 default 2000")
    out = step(text.replace("ask welcome()", "patience > 1500"), "all")
    offers = [line.split(None, 1)[1] for line in out.rpartition("    1  ")[2].splitlines()[1:]]
    assert len(offers) == len({*offers})
    assert sum("Knock" in offer for offer in offers) > 1


def test_the_verdict_says_that_a_scenario_recorded_a_fixed_bug(step) -> None:
    text = GATE + "safety shut: not Door.open\n"
    step(text, "knock true", "save mine")
    file = Path("spec.accord")
    file.write_text(file.read_text().replace("open := true", "open := false"))
    last = run("verify", file, "--jobs", "1", "--report", "page.html").out.splitlines()[-1]
    hint = "mine expects a violation of shut: if it recorded a bug that is now fixed, delete it"
    assert hint in last
    assert f"Scenario {hint}." in Path("page.html").read_text()
