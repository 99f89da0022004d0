"""What each tool says of true and false outlines."""

from pathlib import Path

import accordant
import pytest
from accordant.editor.verdicts import claims, verdicts
from accordant.interpreter import Machine, search
from accordant.pipeline.checks.interpreted import spec_of
from accordant.upgrade.texts import Spec

from tests.command.running import run
from tests.compiling import compile_text
from tests.upgrade.verified import edited

BUSY = """protocol Busy
request Go(key: bool)
request Reset
request Arm
role Node:
    busy: set bool
    armed: bool
    async on request Go(key) by key:
        let before = armed
        busy += key
        invariant key in busy and (before implies armed)
        await sleep(10)
        busy -= key
    on request Arm: armed := true
    on request Reset when false: unreachable
"""
AT_ITS_LINE = "invariant at line 11"
WAITING = "invariant at line 11 while waiting"
RESET = "when false: unreachable"

FALSE = {
    "at its line": ([("        busy += key\n", "        pass\n")], AT_ITS_LINE),
    "after the next statement": (
        [("await sleep(10)", "busy := {}\n        await sleep(10)")],
        WAITING,
    ),
    "after another handler": ([(RESET, "when armed: armed := false")], WAITING),
    "after a task of another key": ([("busy -= key", "busy := {}")], WAITING),
    "at a later await": ([("busy -= key", "busy -= key\n        await sleep(10)")], WAITING),
    "after another node": (
        [
            ("let before = armed", "assume forall n: Node: not n.armed"),
            ("(before implies armed)", "forall n: Node: n = self or not n.armed"),
        ],
        WAITING,
    ),
}


@pytest.fixture(autouse=True)
def _here(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def verified(text, search=3, **options):
    Path("p.accord").write_text(text)
    return accordant.verify("p.accord", jobs=1, infer=False, search=search, **options)


def statuses(result):
    return {name: result.claim(name).status for name in (AT_ITS_LINE, WAITING)}


@pytest.mark.slow
@pytest.mark.parametrize("failure", ["", " stops"])
def test_a_true_outline_is_proved_and_has_a_certificate(failure):
    text = edited(BUSY, ("role Node", f"role Node{failure}"))
    if failure:  # the tasks of a node that has stopped do not wait
        text = edited(text, ("key in busy", "self is up and key in busy"))
    result = verified(text, certificate="p.cert")
    assert (result.status, statuses(result)) == (
        "proved",
        {AT_ITS_LINE: "proved", WAITING: "proved"},
    )
    assert accordant.check_proof("p.cert", spec="p.accord", jobs=1).exit_code == 0


@pytest.mark.parametrize("name", FALSE)
def test_the_interpreter_refutes_a_false_outline(name):
    edits, claim = FALSE[name]
    violation = search(Machine(spec_of(compile_text(edited(BUSY, *edits))))).violation
    assert violation.claim == claim or (claim == AT_ITS_LINE and "line 11" in violation.claim)


WITHOUT_CODE = {
    "an outline": ("if flags[2]: invariant true", False),
    "a ghost": ("if flags[2]: seen := true", False),
    "a last branch": ("if done: done := false\n        elif flags[2]: invariant true", False),
    "a match": (
        "match flags[2]:\n            case true: invariant true\n            case false: pass",
        False,
    ),
    "code in a later branch": ("if flags[2]: invariant true\n        else: done := true", True),
}


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("name", WITHOUT_CODE)
def test_the_interpreter_and_the_prover_agree_on_which_conditions_must_be_defined(name):
    body, is_code = WITHOUT_CODE[name]
    spec = compile_text(f"""protocol P
request Go
role Node:
    flags: list bool
    done: bool
    ghost seen: bool
    on request Go:
        {body}
""")
    names = [one.name for action in spec.model.actions for one in action.assertions]
    assert any("index in range" in name for name in names) == is_code
    assert (search(Machine(spec_of(spec))).violation is not None) == is_code


@pytest.mark.ci
@pytest.mark.slow(but=["at its line"])
@pytest.mark.parametrize("name", FALSE)
def test_a_false_outline_is_refuted_by_an_execution_that_the_interpreter_confirms(name):
    edits, claim = FALSE[name]
    result = verified(edited(BUSY, *edits), check=True)
    assert result.exit_code == 1
    assert statuses(result)[claim] == "refuted"
    assert (statuses(result)[AT_ITS_LINE] == "refuted") == (claim == AT_ITS_LINE)
    assert "of the report replayed" in result.text
    assert "  line 11     invariant key in busy and" in result.text
    found = verdicts(result.data)
    (shown,) = claims(Spec.of(compile_text(edited(BUSY, *edits))).tree, found)
    assert (found[shown[0]].title, shown[1].line) == ("refuted", 11)


@pytest.mark.slow
def test_an_outline_that_is_not_inductive_is_reported_with_the_step_that_breaks_it():
    text = edited(BUSY, (RESET, "when light = (true, true, false): armed := false"))
    text += "    on request Flip:\n        let (a, b, c) = light\n        light := (b, c, a)\n"
    result = verified(
        f"{text}    light: (bool, bool, bool) = (true, false, false)\nrequest Flip\n", search=0.2
    )
    assert statuses(result)[WAITING] == "unknown"
    assert f"Node.on_request_reset does not preserve {WAITING}:\n  line 11 " in result.text
    assert "n1: on request Reset  (line 15)" in result.text


@pytest.mark.slow
def test_the_simulator_checks_an_outline_while_its_task_waits():
    Path("p.accord").write_text(edited(BUSY, *FALSE["after a task of another key"][0]))
    result = accordant.simulate("p.accord", jobs=1, seeds=5)
    assert result.exit_code == 1
    assert f"`{WAITING}` does not hold" in result.text


def test_the_export_has_both_claims():
    Path("p.accord").write_text(BUSY)
    run("export", "--tla", "p.accord")
    assert f'"{AT_ITS_LINE}"' in Path("Busy.tla").read_text()
    assert "INVARIANT invariant_at_line_11_while_waiting" in Path("Busy.cfg").read_text()


ANSWERS = """protocol Answers
request Go
request Reset
request Flip
service Db:
    ready: bool
    light: (bool, bool, bool) = (true, false, false)
    operation prepare(): ready := true
    operation flip():
        let (a, b, c) = light
        light := (b, c, a)
    operation reset():
        if light = (true, true, false): ready := false
role Node:
    async on request Go:
        await Db.prepare()
        invariant Db.ready
    async on request Reset: await Db.reset()
    async on request Flip: await Db.flip()
"""


@pytest.mark.ci
def test_an_outline_after_a_call_is_reported_with_the_step_that_comes_before_the_answer():
    text = verified(ANSWERS, search=0.2).text
    assert "Db.reset" in text.partition("does not preserve invariant at line 17 while")[0]
    assert "n1.Go awaits Db.prepare in line 16, which has run" in text
    assert "derived_" not in text
    assert ".answered" not in text.partition("invariant NAME")[0]  # only the advice is a formula


GREETING = """protocol Greeting
request Go
message Hello
role Node never crashes:
    greeted: bool
    heard: set Node
    on request Go:
        greeted := true
        broadcast Hello to Node
    on Hello from peer: heard += peer
safety honest: forall a, b: Node: b in a.heard implies b.greeted
"""


@pytest.mark.slow
@pytest.mark.parametrize("options", [(), ("--only", "honest"), ("--details",)])
def test_only_details_list_the_derived_lemmas(options):
    Path("p.accord").write_text(GREETING)
    out = run("verify", "p.accord", "--no-infer", "--jobs", "1", *options).out
    assert "1 lemma derived from the code" in out
    assert ("derived_sent_hello" in out) == ("--details" in options)


def test_derived_lemmas_are_not_reported_as_claims_of_the_spec(tmp_path):
    path = tmp_path / "greeting.accord"
    path.write_text(GREETING)
    data = accordant.verify(path, infer=False, jobs=1).data
    assert data["status"] == "proved"
    assert data["inferred"]
    assert [one["name"] for one in data["properties"] if one["name"] not in data["inferred"]] == [
        "honest"
    ]


CLEANUP = """protocol Upload

opaque File
request Go

service Store:
    files: set File
    head: option File
    operation put(file: File): files += file
    operation delete(file: File): files -= file
    operation commit(file: File): bool:
        if head != none: return false
        head := some file
        return true

role Worker:
    async on request Go:
        let file = fresh File
        await Store.put(file)
        invariant file in Store.files
        let won = await Store.commit(file)
        if not won:
            end invariant
            invariant Store.head != some file
            await Store.delete(file)

safety head_exists: forall f: File: Store.head = some f implies f in Store.files
"""


@pytest.mark.ci
def test_an_ended_outline_need_not_hold_during_the_cleanup():
    def violation(text):
        return search(Machine(spec_of(compile_text(text))), work=60_000).violation

    assert violation(CLEANUP) is None
    unended = edited(CLEANUP, ("end invariant", "pass"))
    assert violation(unended).claim == "invariant at line 20 while waiting"


@pytest.mark.slow
def test_a_task_with_a_cleanup_is_proved_and_has_a_certificate():
    assert verified(CLEANUP, certificate="p.cert").status == "proved"
    assert accordant.check_proof("p.cert", spec="p.accord", jobs=1).exit_code == 0
    assert verified(edited(CLEANUP, ("if not won:", "if won:")), search=8).status == "refuted"
