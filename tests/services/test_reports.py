"""Reports on specs with services speak of calls, and not of the handlers that stand for them."""

import io
import json
import re
from pathlib import Path

import pytest
from accordant.command.main import main
from accordant.describe.counterexamples.calls import CallEvent, Moment, folded, title
from accordant.describe.counterexamples.executions import counterexample_text, trace_text
from accordant.describe.counterexamples.outcomes import needed
from accordant.describe.counterexamples.relevant import relevant
from accordant.frontend import compile_file
from accordant.modelcheck.scenarios.check import decide
from accordant.prove.obligations.counterexample import Context, CounterexampleFinder
from accordant.report.text.calls import call_text
from accordant.verdict import Obligation
from msgspec.structs import replace

from tests.command.test_json import assert_valid
from tests.compiling import model_of

SPECS = Path(__file__).with_name("specs")
LATE = SPECS / "late_write.accord"
REWRITE = re.compile(
    r"\.(runs|answered|unknown|delayed|lands)\(|_of_\w+_runs|ask fresh|\.used|\bCall\b"
)

LOCK = """protocol P
request Go
output Done
service Lock:
    held: bool
    operation acquire(): bool:
        if held: return false
        held := true
        return true
role Worker single never crashes:
    async on request Go:
        while true:
            let got = await Lock.acquire() until answered
            if got: break
            await sleep(10, 20)
        output Done
"""


def verified(tmp_path, capsys, text, *options):
    (path := tmp_path / "p.accord").write_text(text)
    main(["verify", str(path), "--jobs", "1", *map(str, options)])
    out = capsys.readouterr().out
    assert "--json" in options or not REWRITE.search(out)
    return out


def steps(out):
    return re.findall(r"^ +\d+\. (.*)", out, re.MULTILINE)


@pytest.mark.ci
def test_a_late_effect_is_shown_as_late(tmp_path, capsys):
    text = (
        LATE.read_text()
        + """
scenario late:
    Operator: request Open
    Operator: Valve.set_open(true) delayed
    Operator: Valve.set_open(true) unknown
    Operator: Valve.set_open_2(false) runs
    Operator: Valve.set_open_2(false) answered
    Operator: Valve.set_open(true) lands
    expect violation of stays_closed
"""
    )
    out = verified(tmp_path, capsys, text, "--only", "late")
    assert [step.partition(": ")[2] for step in steps(out)] == [
        "on request Open",
        "line 19: await Valve.set_open(true) → timed out, and it may still run",
        "line 21: await Valve.set_open(false)",
        "late effect of Valve.set_open(true), called by Operator in line 19 (step 2)",
    ]
    assert "|................>|" in out
    assert "happens (4 steps)" in out


@pytest.mark.slow
def test_simulate_shows_lists_in_brackets(tmp_path, capsys, monkeypatch):
    (path := tmp_path / "p.accord").write_text(
        """protocol P
request Go
service Log:
    entries: list int
    operation add(more: list int): list int:
        entries := entries + more
        return entries
role Worker single never crashes:
    pair: option (list int, int)
    async on request Go:
        let all = await Log.add([7]) until answered
        pair := some (all + [8], 1)
safety never: Worker.pair is none
"""
    )
    monkeypatch.chdir(tmp_path)  # where the schedule is saved
    assert main(["simulate", str(path), "--faults", "none", "--jobs", "1"]) == 1
    out = capsys.readouterr().out
    assert "Log.add([7]) → [7]" in out
    assert "Log.entries = [7]" in out
    assert ".pair = some ([7, 8], 1)" in out


@pytest.mark.ci
def test_all_formats_have_the_same_steps(tmp_path, capsys):
    page, itf = tmp_path / "p.html", tmp_path / "itf"
    out = verified(tmp_path, capsys, LATE.read_text(), "--json", "--report", page, "--itf", itf)
    (document,) = json.loads(out)
    assert_valid(document)
    (claim,) = document["properties"]
    shown = claim["execution"]["steps"]
    (late,) = (n for n, s in enumerate(shown, 1) if s.get("call", {}).get("outcome") == "late")
    assert shown[shown[late - 1]["call"]["since"] - 1]["call"]["effect"] == "pending"
    assert claim["notes"][0].startswith(f"this execution needs the late effect in step {late}.")
    (trace,) = (json.loads(path.read_text()) for path in itf.iterdir())
    assert [s["accordant::step"] for s in trace["states"][1:]] == steps(claim["execution"]["text"])
    assert trace["states"][-1]["Valve.is_open"] == {"#map": [["Valve", True]]}
    assert "late effect of Valve.set_open(true)" in page.read_text(encoding="utf-8")
    assert [one["place"]["line"] for one in document["assumptions"]] == [13, 8, 8, 8]


def calls(*events, cuts=()):
    """Fold steps such as `a runs` and `a answered!`, where the last is not quiet."""
    site = compile_file(LATE).model.calls[0]
    moments = []
    for node, kind in map(str.split, events):
        own, at = kind.rstrip("!"), node if kind.startswith(("answered", "unknown")) else "Valve"
        event = CallEvent(site, own, None if own == "lands" else node, (), ("true",))
        plain = Moment(node, crashes=kind == "crash")
        moments.append(plain if kind in ("step", "crash") else Moment(at, event, own == kind))
    return [
        (*one.steps, call_text(one.call).partition("(true)")[2].strip() if one.call else None)
        for one in folded(moments, cuts)
    ]


def test_an_outcome_joins_its_call_only_if_the_order_stays_true():
    ran, answered = "runs, not yet answered", "is answered (it ran in step 1)"
    assert calls("a runs", "a answered!") == [(0, 1, "")]
    assert calls("a runs", "b step", "a answered", "b step")[0] == (0, 2, "")
    assert calls("a runs", "b step", "a answered!", "b step")[::2] == [(0, ran), (2, answered)]
    assert calls("a runs", "a step", "a answered", "b step")[::2] == [(0, ran), (2, answered)]
    assert calls("a runs", "b step", "a answered")[::2] == [(0, ran), (2, answered)]
    assert calls("a runs", "a answered", cuts=[1]) == [(0, ran), (1, answered)]


def test_an_unknown_outcome_says_what_became_of_the_call():
    assert calls("a unknown") == [(0, "→ timed out, and it never runs")]
    assert calls("a runs", "a unknown") == [(0, 1, "→ timed out, although it ran")]
    assert calls("a runs", "a crash", "a unknown")[2] == (2, "→ timed out, and it never runs")
    assert calls("a delayed", "b step", "a unknown") == [
        (1, None),
        (0, 2, "→ timed out, and it may still run"),
    ]
    assert calls("a delayed", "a lands", "a unknown") == [(0, 1, 2, "→ timed out, although it ran")]
    assert calls("a delayed", "a crash", "a lands") == [
        (0, "is delayed"),
        (1, None),
        (2, ", called by a in line 19 (step 1)"),
    ]


def test_an_unknown_outcome_that_is_not_needed_gets_no_note(tmp_path):
    (path := tmp_path / "p.accord").write_text(
        LOCK
        + """safety never_done: not output Done
scenario retried:
    Worker: request Go
    Worker: Lock.acquire() unknown
    Worker: Lock.acquire() runs
    Worker: Lock.acquire() answered
    expect violation of never_done
"""
    )
    model = compile_file(path).model
    found = decide(model, model.scenarios[0], 60).verdict
    assert not list(needed(model, replace(found, name="never_done")))


def test_an_answer_with_an_output_keeps_its_place():
    """No claim mentions the output, so no state shows it."""
    model = model_of(
        LOCK.replace("single ", "")
        + """scenario slow:
    with a, b: Worker
    a: request Go
    a: Lock.acquire() runs
    b: request Go
    a: Lock.acquire() answered
    b: Lock.acquire() runs
    expect Lock.held
"""
    )
    shown = steps(trace_text(model, decide(model, model.scenarios[0], 60).verdict.trace))
    assert shown[3] == "a: line 13: await Lock.acquire() → true (it ran in step 2)"


@pytest.mark.slow
def test_a_lasso_counts_the_steps_that_are_shown(tmp_path, capsys):
    claim = "eventually done when stable: requested Go leads to output Done\n"
    out = verified(tmp_path, capsys, LOCK + claim)
    assert "await Lock.acquire() → timed out, although it returned true" in out
    assert "line 15: await sleep(10, 20) ends" in out
    assert re.search(rf"steps \d+ to {len(steps(out))} repeat", out)


@pytest.mark.slow
def test_a_history_counts_the_steps_that_are_shown(tmp_path, capsys):
    text = """protocol P
request Add
output Added(first: bool)
object Once:
    added: bool
    on request Add:
        let first = not added
        added := true
        output Added(first)
linearizable atomic: Once
service Cell:
    value: bool
    operation get(): bool = value
    operation put(): value := true
role Client never crashes:
    async on request Add:
        let seen = await Cell.get()
        await Cell.put()
        output Added(not seen)
"""
    out = verified(tmp_path, capsys, text)
    shown = steps(out)
    operations = re.findall(r"(\w+): Add -> Added\(true\) in steps (\d+) to (\d+)", out)
    assert len(operations) == 2
    for node, first, last in operations:
        assert shown[int(first) - 1].startswith(f"{node}: on request Add  (line ")
        assert shown[int(last) - 1].startswith(f"{node}: line 18: await Cell.put()")


@pytest.mark.ci
def test_a_failed_induction_is_written_as_formulas():
    text = """protocol P
opaque Job
request Run(job: Job)
service Jobs:
    open: set Job
    done: set Job
    operation add(job: Job): open += job
    operation finish(job: Job): done += job
role Worker:
    async on request Run(job) by job:
        await Jobs.add(job)
        await Jobs.finish(job)
safety was_open: forall j: Job: j in Jobs.done implies j in Jobs.open
invariant waits: forall w: Worker, j: Job: w.Run.awaits[j] = Jobs.finish implies j in Jobs.open
"""
    model = model_of(text)
    finder = CounterexampleFinder(Context(model, model.properties, ()))
    actions = {title(model, action): action for action in model.actions}
    late = "delayed(Jobs.finish(j0))"
    waiting = "w1.Run[j0] awaits Jobs.add in line 11, which has run"
    for name, action, state, words in (
        ("was_open", "a late effect of Jobs.finish", late, late),
        ("waits", "the code after Jobs.add in line 11", "w1.Run.answered[j0] = true", waiting),
    ):
        obligation = Obligation("preserved", name, actions[action])
        found = finder.find(obligation, work=60)
        assert f"\n  {words}\n" in counterexample_text(model, found)
        before = relevant(model, obligation, found).before
        assert state in before
        model_of(f"{text}invariant pasted: forall w1: Worker, j0: Job: {' and '.join(before)}\n")


@pytest.mark.slow
def test_an_await_that_is_never_reached_is_one_note(tmp_path, capsys):
    text = """protocol P
request Go
service Cell:
    value: bool
    operation clear(): value := false
role Worker:
    const wrong: bool
    async on request Go:
        if wrong and not wrong: await Cell.clear()
safety off: not Cell.value
invariant idle: forall w: Worker: w.Go.awaits = none
"""
    out = verified(tmp_path, capsys, text)
    assert re.findall(r"(?:note|error): (?!\w+ follows)(.*)", out) == [
        "the `await` in line 9 is never reached"
    ]
    assert "\nproved: P" in out


@pytest.mark.ci
def test_a_path_with_calls_becomes_a_scenario(capsys, monkeypatch):
    words = "open\ndelayed\nunknown\nruns\nanswered\nlate\nscenario late\n"
    monkeypatch.setattr("sys.stdin", io.StringIO(words))
    assert main(["step", str(LATE)]) == 0
    out = capsys.readouterr().out
    assert (
        "\n4. Valve: late effect of Valve.set_open(true), called by o1 in line 19 (step 2)" in out
    )
    assert "    Operator: Valve.set_open(true) lands\n    expect violation of stays_closed" in out
    assert "could not be reproduced" not in out
    assert not REWRITE.search(out)


@pytest.mark.slow
def test_a_simulated_violation_has_a_transcript(tmp_path, capsys, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert main(["build", "--unproved", str(SPECS / "commit_cleans_up.accord")]) == 0
    module = "generated/commit_cleans_up.py"
    assert main(["simulate", module, "--seeds", "50", "--jobs", "1", "--report", "p.html"]) == 1
    out = capsys.readouterr().out
    assert re.search(r"\d\+\d+\. w\d: line 31: await Table.put\(\S+\)\n +Table.files = ", out)
    assert main(["simulate", module, "--replay", out.split()[-1]]) == 1
    again = capsys.readouterr().out
    assert "line 31: await Table.put" in again
    assert not REWRITE.search(out + again)
    assert "line 31: await Table.put" in Path("p.html").read_text(encoding="utf-8")
