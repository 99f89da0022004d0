"""What `verify` and `build` say of the claims themselves."""

import json
from pathlib import Path

import accordant
import pytest
from accordant.upgrade.review import changes

from tests.command.running import run
from tests.compiling import compile_text
from tests.upgrade.verified import edited

from .specs import FLAG, HERE, TILL, written

TICKETS = (HERE / "premise_never_holds.accord").read_text("utf-8")


def verified(text, **options):
    return accordant.verify(written(text), jobs=1, **options)


@pytest.mark.ci
def test_a_claim_that_is_true_of_any_code_fails_and_is_not_built():
    path = HERE / "empty_claim.accord"
    result = run("verify", path, "--sarif", "a.sarif")
    assert result.code == 1
    assert run("verify", path, "--certificate", "c.json").code == 1
    assert not Path("c.json").exists()
    assert "vacuous: one_leader is true of any code" in result.out.splitlines()[-1]
    (alert,) = json.loads(Path("a.sarif").read_text())["runs"][0]["results"]
    assert alert["level"] == "error"
    refused = run("build", path)
    assert (refused.code, Path("generated").exists()) == (2, False)
    assert "`one_leader` is true of any code" in refused.err


STATE = """\
protocol P
enum Color: Red, Green
request Go
role R:
    const limit: int
    x: int
    color: Color = Red
    owner: option R
    log: list int
    seen: set R
    on request Go: x += 1
assume positive: forall r: R: r.limit > 0
safety real: forall r: R: r.x >= 0
"""

TAUTOLOGIES = [
    "true",
    "forall r: R: r.x > 3 implies r.x > 2",
    "forall r: R: r.color = Red or r.color = Green",
    "forall r, a, b: R: r.owner = some a and r.owner = some b implies a = b",
    "forall r: R: len(r.log) >= 0",
    "forall r: R: len(r.seen) >= 0",
    "forall r: R: r.limit >= 0",
    "forall r: R: r.x = old(r.x) implies r.x >= old(r.x)",
]


@pytest.mark.slow
@pytest.mark.parametrize("formula", TAUTOLOGIES)
def test_only_a_safety_claim_has_to_say_something(formula):
    result = verified(f"{STATE}safety empty: {formula}\n")
    assert result.status == "vacuous"
    assert (result.claim("empty").status, result.claim("real").status) == ("vacuous", "proved")
    assert verified(f"{STATE}invariant empty: {formula}\n").status == "proved"


@pytest.mark.slow
@pytest.mark.parametrize(
    "formula",
    [
        "forall r: R: r.x > -5",  # it follows from another claim
        "forall r: R: r.color = Red",  # no step touches it
        "forall r: R: r.x >= 0 and r.x = r.x",
        "forall r: R: r.color = old(r.color)",
    ],
)
def test_a_claim_that_other_code_could_break_is_proved(formula):
    result = verified(f"{STATE}safety weak: {formula}\n")
    assert result.status == "proved"
    assert "warning" not in result.text


@pytest.mark.slow
def test_an_undecided_liveness_claim_does_not_let_a_vacuous_one_be_built():
    text = f"{FLAG}safety empty: true\npossible p: exists p: Pole: p.up\n"
    with pytest.raises(accordant.SpecError, match="true of any code"):
        accordant.build(written(text), liveness_states=1, jobs=1)


@pytest.mark.ci
@pytest.mark.parametrize(
    "formula",
    [
        "d.stage[id] = Late implies id in d.refunded",
        "d.stage[id] != Late or id in d.refunded",
        "not (d.stage[id] = Late and id not in d.refunded)",
        "id not in d.refunded implies (d.stage[id] = Late implies d.stage[id] = Paid)",
        "(d.stage[id] = Paid implies id not in d.refunded) and (d.stage[id] = Late implies false"
        " or id in d.refunded)",
    ],
)
def test_a_premise_that_never_holds_gets_a_warning_however_it_is_spelled(formula):
    result = verified(TICKETS.replace("d.stage[id] = Late implies id in d.refunded", formula))
    assert result.ok
    assert "      warning: its premise about `stage` never holds\n" in result.text
    assert "a premise of late_is_refunded never holds" in result.text.splitlines()[-1]
    assert "unmet_premise" in result.sarif()


def test_a_premise_that_can_hold_gets_none():
    text = TICKETS.replace(":= Expired", ":= Late\n    on start: pass")
    text = text.replace(
        ": stage[id] := Late", ":\n        stage[id] := Late\n        refunded += id"
    )
    result = verified(text)
    assert (result.status, result.data["properties"][0].get("warnings")) == ("proved", None)


@pytest.mark.slow
@pytest.mark.parametrize("premise", ["", "n > 2 implies "])
def test_that_an_event_is_never_repeated_is_no_premise(premise):
    once = TILL.replace("role Till:", "role Till single:").replace("amount > 0", "amount > 2")
    result = verified(f"{once}safety once: forall n: int: {premise}not repeated(output Sold(n))\n")
    assert (result.status, "warning" in result.text) == ("proved", False)


def test_a_proof_names_the_outputs_that_no_claim_mentions():
    result = verified(TILL)
    assert "no claim mentions the output Sold; `accordant coverage`" in result.text
    assert result.data["unclaimed_outputs"] == ["Sold"]
    claim = "safety positive: forall n: int: output Sold(n) implies n > 0\n"
    assert "coverage" not in verified(TILL + claim).text


def test_a_header_names_the_claims_and_not_the_lemmas():
    lemma = "invariant both: forall p: Pole: p.up iff p.seen\n"
    built = accordant.build(written(FLAG + lemma), unproved=True)
    assert "\nClaims: `never_lowered`.\n" in built.source


OLD = """\
protocol Counter
request Add
const MOST = 3
enum Mode: Fast, Slow
role Node:
    durable count: int
    durable mode: Mode = Fast
    on request Add when count < 3: count += 1
definition small(n: Node): n.count <= MOST
safety stays_small: forall n: Node: small(n) and n.mode != Slow
possible full: exists n: Node: n.count = 3
"""

CHANGED = "the formula of `stays_small` has changed (spec.accord:10, was old.accord:10)"
CHANGES = {
    "the claim": (("small(n) and n.mode != Slow", "small(n)"), CHANGED),
    "a definition": (("n.count <= MOST", "n.count <= MOST + 1"), CHANGED),
    "a constant": (("MOST = 3", "MOST = 99"), CHANGED),
    "liveness": (("n.count = 3", "n.count >= 1"), "the formula of `full` has changed"),
    "no liveness": (("possible full", "# possible full"), "only the old version claims `full`"),
    "an assumption": (
        (" count += 1", "\n        assume count >= 0\n        count += 1"),
        "only the new version assumes this (spec.accord:9): count >= 0",
    ),
    "a local name": (("n: Node: small(n) and n.mode", "m: Node:  small(m) and m.mode"), None),
    "a type": (("Fast, Slow", "Fast, Slow, Idle"), None),
}


@pytest.mark.ci
@pytest.mark.slow(but=["a definition"])
@pytest.mark.parametrize("change", CHANGES)
def test_an_upgrade_names_what_may_weaken_the_proof(change):
    edit, note = CHANGES[change]
    result = verified(OLD.replace(*edit), previous=written(OLD, "old.accord"), mode="stop")
    notes = [one for one in result.data["upgrade"]["notes"] if "formula" in one or "only" in one]
    assert [one[: len(note or "")] for one in notes] == ([note] if note else [])


@pytest.mark.ci
def test_an_old_version_may_have_a_vacuous_claim():
    old = written(f"{FLAG}safety empty: true\n", "old.accord")
    assert verified(FLAG, previous=old).status == "safe to roll"


REVIEWED = """\
protocol P
const CAP = 100
record Row(a: int)
request Set(v: int)
request Put(v: int)
message A fifo
message B fifo
role Node:
    n: int
    row: Row = Row(0)
    on request Set(v):
        assume v < CAP
        assert n < 100
        broadcast A to Node
    on request Put(v):
        if v < CAP: broadcast B to Node
    on A: pass
    on B: pass
invariant small: forall x: Node: x.row.a <= 3
scenario sets:
    with x: Node
    x: request Set(1)
    expect x.n = 0
"""

REVIEWS = {
    "a constant in an assumption": ([("CAP = 100", "CAP = 1")], "assumes this"),
    "the same assumption elsewhere": ([("if v < CAP:", "assume v < CAP\n       ")], "assumes this"),
    "a stronger link": ([("B fifo", "B fifo, reliable")], "assumes this"),
    "the only invariant": ([("<= 3", "<= 30")], "`small` has changed"),
    "an assert": ([("n < 100", "n < 1000")], "claims this"),
    "a scenario": ([("x.n = 0", "true")], "`sets` has changed"),
    "a new field": ([("(a: int)", "(z: int, a: int)"), ("Row(0)", "Row(0, 0)")], None),
    "a weaker link": ([("B fifo", "B")], None),
    "spaces": ([("assume v < CAP", "assume v<CAP")], None),
}


@pytest.mark.parametrize("change", REVIEWS)
def test_versions_are_compared_by_what_they_say(change):
    edits, words = REVIEWS[change]
    notes = [*changes(compile_text(REVIEWED), compile_text(edited(REVIEWED, *edits)))]
    assert [words in note for note in notes] == ([True] if words else [])


@pytest.mark.ci
def test_a_history_includes_the_present_whatever_the_code():
    claim = "history h(r: R): r.x > 0\nsafety empty: forall r: R: r.x > 0 implies h(r)\n"
    assert verified(STATE + claim).claim("empty").status == "vacuous"


@pytest.mark.slow
def test_infer_does_not_call_a_vacuous_spec_proved():
    result = accordant.infer(written(f"{FLAG}safety empty: true\n"), jobs=1)
    assert not result.ok
    assert "empty is true of any code" in result.text
