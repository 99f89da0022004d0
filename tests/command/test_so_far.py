"""What `verify` says before it has finished: on a terminal, at Ctrl-C, and with `--quick`."""

import json
import os
import re
from pathlib import Path

import accordant
import pytest
from accordant.deadline import enter_phase, reporting, spend, working_on
from accordant.turns import Share, coroutine, interleave

from tests.command.running import LOCKSTEP, run
from tests.command.test_terminal import terminal

OPEN = LOCKSTEP + "safety trivial: Node.a >= 0\n"
"""`in_step` needs inference, and `trivial` nothing."""

TWICE = "invariant twice: Node.b = 2 * Node.a\n"

STEP = "Node.on_request_go does not preserve in_step:"


@pytest.fixture
def spec(work, monkeypatch):
    monkeypatch.setenv("ACCORDANT_CACHE", str(work / "cache"))  # it has no lemmas
    Path("spec.accord").write_text(OPEN)
    return "spec.accord"


def replace_inference(monkeypatch, error):
    def find(*_):
        raise error

    monkeypatch.setattr("accordant.inference.portfolio.find_in_parallel", find)


def screen(written):
    """Return the text that a terminal has after some output, with the lines that scrolled away."""
    lines, row = [""], 0
    for code, character in re.findall(r"\x1b\[([\d;?]*\w)|(.)", written, re.DOTALL):
        if character == "\n":
            row += 1
            lines += [""] * (row + 1 - len(lines))
        elif code == "1A":
            row -= 1
        elif code == "2K":
            lines[row] = ""
        elif character != "\r":
            lines[row] += character
    return "\n".join(lines).strip()


@pytest.mark.slow
def test_ctrl_c_prints_what_is_proved_and_the_failing_step(spec, monkeypatch):
    replace_inference(monkeypatch, KeyboardInterrupt())
    result = run("verify", spec, "--jobs", "1")
    assert result.code == 130
    assert re.search(r"trivial +proved\n  not decided in_step\n\nProvisional: ", result.out)
    assert STEP in result.out
    assert result.out.endswith("was interrupted; 1 claim not decided\n")


@pytest.mark.slow
def test_quick_says_what_it_left_out_and_uses_the_last_proof(spec, monkeypatch):
    with monkeypatch.context() as patch:
        replace_inference(patch, AssertionError("inference was tried"))
        result = run("verify", spec, "--quick", "--jobs", "1")
    assert result.code == 1
    assert STEP in result.out
    assert "\n    accordant verify spec.accord\n" in result.out
    left_out = "--quick left out inference and the long search for a counterexample"
    assert left_out in result.out.splitlines()[-1]

    previews = []

    def watch(event):
        if event.provisional is not None:
            previews.append(event.provisional())

    assert accordant.verify(spec, jobs=1, progress=watch).status == "proved"
    assert any(STEP in text and "  proved      trivial\n" in text for text in previews)
    assert previews[-1] == ""

    Path(spec).write_text(OPEN + "# another text, for which no report is stored\n")
    again = accordant.verify(spec, jobs=1, quick=True)
    assert again.status == "proved"
    assert "not_tried" not in again.data


@pytest.mark.ci
def test_the_verdict_on_an_upgrade_says_what_quick_left_out(spec):
    """The new version's invariant holds in the old one only because `c` stays zero."""
    new = OPEN.replace("    b: int\n", "    b: int\n    c: int\n")
    Path("old.accord").write_text(
        new.replace("b += 2", "b += 2 + c\n        c := 3 * c + b - 2 * a")
    )
    Path(spec).write_text(new + TWICE)
    result = run(
        "verify", spec, "--from", "old.accord", "--quick", "--search", "0.1", "--jobs", "1"
    )
    last = result.out.splitlines()[-1]
    assert "--quick left out inference and the long search for the upgrade" in last


def test_quick_has_nothing_to_add_to_a_refutation():
    (data,) = json.loads(run("verify", "forgetful.accord", "--quick", "--json").out)
    assert data["status"] == "refuted"
    assert "not_tried" not in data


UNPROVABLE = OPEN.replace("Node.a = 2 implies Node.b = 4", "Node.b != 1000001")
UNPROVABLE = UNPROVABLE.replace("a += 1", "a := 1")
"""Inference knows nothing of even numbers, so the searches last long enough to be watched."""


@pytest.mark.slow
def test_a_terminal_shows_the_step_early_and_ends_with_only_the_report(spec, work):
    Path(spec).write_text(UNPROVABLE)
    options = "--jobs", "1", "--infer-time", "5", "--search", "5"
    with terminal(work / "cache", "verify", spec, *options) as (process, _, until):
        early = screen(until(r"(?s)proved +trivial.*  after "))
        last = screen(until())
        assert process.wait() == 1
    assert re.search(rf"proved +trivial\n.*\nProvisional: [^\n]*\n{STEP}", early, re.DOTALL)
    assert last.startswith("spec.accord: Lockstep\n  proved      trivial")
    assert last.splitlines()[-1].startswith("not proved")
    assert last.count(STEP) == 1
    assert "Provisional" not in last


@pytest.mark.slow
def test_ctrl_c_on_a_terminal_leaves_the_step_once(spec, work):
    Path(spec).write_text(UNPROVABLE)
    with terminal(work / "cache", "verify", spec, "--jobs", "1") as (process, keyboard, until):
        until(STEP)
        os.write(keyboard, b"\x03")
        last = screen(until())
        assert process.wait() == 130
    assert last.startswith("spec.accord: ")
    assert last.count(STEP) == 1


def test_searches_that_take_turns_each_report_their_own_phase():
    shown = []

    def search(name):
        enter_phase(0, 1, name)
        for number in range(2):
            working_on(f"{name} {number}")
            spend(1.0)
            assert shown[-1] == f"{name}: {name} {number}"

    with reporting(lambda done, total, text: shown.append(text)):
        list(interleave(Share(coroutine(lambda name=name: search(name))) for name in "ab"))
    assert {"a: a 1", "b: b 1"} <= {*shown}
