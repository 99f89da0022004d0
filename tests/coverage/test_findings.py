"""Each finding is certain, and every kind of claim can catch an edit."""

from functools import partial

import accordant
import pytest
from accordant.pipeline.coverage import mutants

from tests.compiling import ROOT

from .specs import CONSERVED, FLAG, HERE, TILL, covered, found, outcomes, written


def assert_certain(result):
    """`verify` knows nothing of the original, and proves every obligation of the edited text."""
    edits = [edit for edit in result.edits if edit.outcome == "unclaimed"]
    assert edits
    for edit in edits:
        assert accordant.verify(written(edit.edited, "edited.accord"), jobs=1).ok, edit


def test_a_claim_closes_the_holes_that_are_listed():
    weak = covered(TILL)
    assert weak.outputs == ("Sold",)
    assert {"delete `stock -= amount`", "delete `durable` from `sold`"} <= found(weak)
    assert outcomes(weak)["treat `amount <= stock` as true"] == "caught"
    assert found(covered(TILL + CONSERVED)) == {
        "delete `durable` from `stage`",
        "treat `amount > 0` as true",
        "delete `stage := Shut`",
        "change `Shut` to `Open`",
    }


@pytest.mark.slow
def test_verify_proves_each_edit_that_is_listed():
    assert_certain(covered(TILL))


@pytest.mark.slow
def test_the_shop_is_proved_without_debiting_its_stock():
    result = covered((HERE / "stock_is_never_debited.accord").read_text("utf-8"))
    assert "delete `stock -= quantity`" in found(result)
    assert outcomes(result)["treat `quantity > stock` as false"] == "caught"
    (edit,) = (edit for edit in result.edits if edit.text == "delete `stock -= quantity`")
    assert accordant.verify(written(edit.edited, "edited.accord"), jobs=1).status == "proved"


@pytest.mark.slow
@pytest.mark.parametrize(
    "path",
    [HERE / "stock_is_never_debited.accord", ROOT / "specs/two_phase_commit.accord"],
    ids=lambda path: path.stem,
)
def test_verify_proves_each_edit_of_a_larger_spec(path):
    assert_certain(covered(path.read_text("utf-8")))


CLAIMS = {
    "scenario": "scenario s:\n    with p: Pole\n    p: request Raise\n    expect p.seen\n",
    "assert": "role Other:\n    on start: assert forall p: Pole: p.up implies p.seen\n",
    "possible": "possible s: exists p: Pole: p.seen\n",
    "eventually": (
        "role Clerk never crashes:\n    done: bool\n    timer t after 5\n"
        "    on start: arm t\n    on timeout t: done := true\n"
        "eventually s: forall c: Clerk: true leads to c.done\n"
    ),
}


@pytest.mark.ci
@pytest.mark.slow(but=["possible"])
@pytest.mark.parametrize("kind", CLAIMS)
def test_each_kind_of_claim_can_catch_an_edit(kind):
    variable = "done" if kind == "eventually" else "seen"
    assert outcomes(covered(FLAG + CLAIMS[kind]))[f"delete `{variable} := true`"] == "caught"


@pytest.mark.ci
def test_without_those_claims_the_edit_is_listed():
    assert "delete `seen := true`" in found(covered(FLAG))


TIMER = """\
protocol Timer
role Node never crashes:
    waiting: bool
    done: bool
    timer t after 10
    on start:
        waiting := true
        arm t
    on timeout t: done := true
eventually ends:
    forall n: Node: n.waiting leads to n.done
    proof:
        meanwhile n.waiting
        inductive n.waiting and not n.done implies armed(n.t)
        never armed(n.t)
"""


@pytest.mark.regression
@pytest.mark.ci
def test_a_liveness_proof_catches_an_edit_that_breaks_it_or_makes_it_vacuous():
    result = covered(TIMER)
    assert outcomes(result)["delete `done := true`"] == "caught"
    assert outcomes(result)["delete `waiting := true`"] == "caught"


@pytest.mark.ci
def test_invariants_are_the_claims_of_a_spec_without_safety():
    text = FLAG[: FLAG.index("safety")] + "invariant both: forall p: Pole: p.up iff p.seen\n"
    assert covered(text).status == "no findings"


@pytest.mark.ci
def test_a_function_that_only_claims_call_is_not_edited():
    function = "function fine(a: bool, b: bool): bool = (a or not b) and (b or not a)\n"
    result = covered(f"{FLAG}{function}safety s: forall p: Pole: fine(p.up, p.seen)\n")
    assert {edit["unit"] for edit in result.data["edits"]} == {"Pole", "Pole, on request Raise"}


@pytest.mark.ci
def test_an_edit_that_is_not_decided_is_no_finding_and_no_pass(monkeypatch):
    unknown = mutants.EditResult("undecided", "never_lowered")
    monkeypatch.setattr(mutants._Mutant, "_safety", lambda *_: unknown)
    lenient = covered(FLAG, search=0.01)
    assert (lenient.edits, lenient.exit_code) == ((), 0)
    assert "edits undecided" in lenient.text.splitlines()[-1]
    strict = covered(FLAG, strict=True, search=0.01)
    assert (strict.status, strict.exit_code) == ("unknown", 3)


@pytest.mark.regression
@pytest.mark.ci
def test_a_model_check_with_too_many_states_does_not_catch_an_edit(monkeypatch):
    monkeypatch.setattr(mutants, "VerifyOptions", partial(mutants.VerifyOptions, liveness_states=1))
    result = covered(FLAG + CLAIMS["possible"], strict=True)
    assert outcomes(result)["delete `up := true`"] == "undecided"
    assert not result.ok


@pytest.mark.regression
@pytest.mark.ci
def test_a_proof_that_needs_a_law_of_lists_does_not_catch_every_edit():
    text = """\
protocol P
request Go(n: int)
role R single:
    log: list int
    size: int
    copy: int
    x: int
    on request Go(n) when n > 0 and n < 9: x := copy + n
safety s: R.x >= 0
invariant sized: R.size = len(R.log)
invariant copied: R.copy = R.size
"""
    edits = outcomes(covered(text))
    assert edits["treat `n < 9` as true"] == "unclaimed"
    assert edits["treat `n > 0` as true"] == "caught"


# Each of these has an edit after which `verify` fails, though no obligation of a claim does.
ENABLING = """\
protocol P
request Go
request Fin
role Node:
    b: bool
    c: bool
    on request Go: b := true
    on request Fin when b: c := true
safety s: forall n: Node: n.c implies requested Go at n
"""
SHARED = """\
protocol P
request Set(v: int)
function valid(v: int): bool = v >= 0 and v <= 9
role Node:
    n: int
    on request Set(v) when valid(v): n := v
safety ok: forall a: Node: valid(a.n)
safety low: forall a: Node: a.n >= 0 implies valid(a.n)
"""
OF_STEPS = """\
protocol P
request Set(v: int)
function later(a: int, b: int): bool = a <= b and a - 1 <= a
role Node:
    durable n: int
    on request Set(v) when later(n, v): n := v
safety ok: forall a: Node: later(old(a.n), a.n)
"""


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("text", "edit"),
    [
        (ENABLING, "delete `b := true`"),
        (SHARED, "treat `v <= 9` as true"),
        (OF_STEPS, "treat `a <= b` as true"),
    ],
    ids=["an unreachable handler", "a vacuous claim", "with old"],
)
def test_an_edit_that_verify_would_notice_is_not_unclaimed(text, edit):
    assert outcomes(covered(text))[edit] == "caught"


@pytest.mark.regression
@pytest.mark.ci
def test_an_early_refusal_before_an_answer_is_edited():
    text = """\
protocol P
request Read(admin: bool)
output Got(v: int)
service Vault:
    secret: int
    operation read(admin: bool): option int:
        if not admin: return none
        return some secret
role Node:
    async on request Read(admin):
        let r = await Vault.read(admin)  # unclaimed: only passed on
        if r is some s: output Got(s)
safety right: forall s: int: output Got(s) implies s = Vault.secret
"""
    assert "treat `not admin` as false" in found(covered(text))


def test_a_spec_without_code_to_edit_does_not_pass():
    result = covered("protocol P\nrole R:\n    x: int\nsafety s: forall r: R: r.x = 0\n")
    assert (result.status, result.exit_code) == ("nothing checked", 4)


CHECKOUT = """\
protocol P
request Go(cards: set int)
role R single never crashes:
    paid: set int
    async on request Go(cards):
        for card in cards:
            await sleep(1, 2)
            paid += card
            break
safety stays_paid: forall c: int: old(c in R.paid) implies c in R.paid
"""


@pytest.mark.ci
def test_a_break_that_no_claim_needs_is_a_finding():
    assert "delete `break`" in found(covered(CHECKOUT))
