"""A lemma is no requirement: an edit that breaks one is decided without it, or stays open."""

import json
from pathlib import Path

import pytest
from accordant.modelcheck.bugs.detours import violation_near
from accordant.modelcheck.scenarios.check import decide
from accordant.pipeline.coverage import mutants

from tests.command.running import run
from tests.compiling import compile_text

from .specs import covered, written


def verdict(text, edit, **options):
    """Return the outcome of one edit, and what it breaks."""
    (found,) = (one for one in covered(text, **options).data["edits"] if one["text"] == edit)
    return found["outcome"], found["by"]


ARCHIVE = """\
protocol Archive
opaque User
request Promote(user: User)
request Delete(user: User)
role Server single never crashes:
    admins: set User
    deleted_by: option User
    on request Promote(user): admins += user
    on request Delete(user):
        require user in admins
        require deleted_by is none
        deleted_by := some user
safety stays: forall u: User: old(Server.deleted_by) = some u implies Server.deleted_by = some u
invariant helper: forall u: User: Server.deleted_by = some u implies u in Server.admins
scenario a_deletion:
    Server: request Promote(u)
    Server: request Delete(u)
    expect Server.deleted_by = some u
"""


@pytest.mark.ci
def test_a_check_that_only_an_invariant_needs_fails_strict():
    result = covered(ARCHIVE, strict=True, search=0.01)
    assert (result.status, result.exit_code) == ("findings", 1)
    assert "treat `user in admins` as true (breaks only helper)" in result.text


DOCS = """\
protocol Docs
opaque User
request Create(user: User)
request Delete(user: User)
service Db:
    owner: option User
    deleted: bool
    operation create(user: User):
        if owner is none: owner := some user
    operation owner_of(): option User = owner
    operation delete(user: User): deleted := true
role Api:
    async on request Create(user): await Db.create(user)
    async on request Delete(user):
        let found = await Db.owner_of()
        if found is none: return
        if found != some user: return
        await Db.delete(user)
safety deleted_existed: Db.deleted implies Db.owner is some
"""


@pytest.mark.slow
def test_a_check_that_only_a_derived_lemma_needs_is_unclaimed():
    assert verdict(DOCS, "treat `found != some user` as false", search=0.01)[0] == "unclaimed"


@pytest.mark.ci
def test_a_claim_whose_proof_needs_new_lemmas_does_not_catch_an_edit():
    text = DOCS.replace("deleted := true", "\n        if owner = some user: deleted := true")
    text = text.replace("        if found != some user: return\n", "")
    assert verdict(text, "treat `owner = some user` as true", search=0.01) == ("unclaimed", None)


OUTLINE = """\
protocol P
request Go
request Dec
service S:
    z: int
    operation nop(): z := 0
role Node:
    n: int
    on request Dec when (n >
                         1): n -= 1
    async on request Go:
        n := 1
        invariant n > 0
        invariant S.z = 0
        await S.nop()
safety c: S.z = 0
"""


@pytest.mark.regression
@pytest.mark.ci
def test_a_broken_outline_is_dropped_and_named():
    outcome, by = verdict(OUTLINE, "treat `n > 1` as true", search=0.01)
    assert outcome == "unclaimed"
    assert "13" in by


SHOWN = """\
protocol Flag
request Raise
request Show
role Pole single never crashes:
    up: bool
    seen: bool
    shown: bool
    on request Raise:
        up := true
        seen := true
    on request Show when up: shown := true
safety s: Pole.shown implies Pole.seen
invariant both: Pole.up implies Pole.seen
scenario shows:
    Pole: request Raise
    Pole: request Show
    expect Pole.shown
"""


@pytest.mark.ci
@pytest.mark.parametrize("skipped", ["_violations", "_deep_violations"])
def test_either_search_catches_an_edit_that_first_breaks_a_lemma(skipped, monkeypatch):
    monkeypatch.setattr(mutants._Mutant, skipped, lambda *_: ())
    assert verdict(SHOWN, "delete `seen := true`") == ("caught", "s")


@pytest.fixture
def blind(monkeypatch):
    """No search finds anything, as if the bug were deep."""
    monkeypatch.setattr(mutants._Mutant, "_violations", lambda *_: ())
    monkeypatch.setattr(mutants._Mutant, "_deep_violations", lambda *_: ())


@pytest.mark.ci
@pytest.mark.usefixtures("blind")
def test_an_edit_that_stays_open_exits_with_3_if_strict():
    lenient = covered(SHOWN)
    assert (lenient.status, lenient.exit_code) == ("weak findings", 0)
    assert {edit.outcome for edit in lenient.edits} == {"lemma only"}
    assert "delete `seen := true` (both)" in lenient.text
    strict = covered(SHOWN, strict=True)
    assert (strict.status, strict.exit_code) == ("unknown", 3)


@pytest.mark.ci
@pytest.mark.usefixtures("blind")
def test_the_reports_say_that_a_mark_hides_an_undecided_edit():
    spec = written(SHOWN.replace("seen := true", "seen := true  # unclaimed: only for display"))
    text = run("coverage", spec, "--jobs", "1", "--strict", "--sarif", "a.sarif")
    assert text.code == 0
    assert "only for display (warning: this mark hides 1 undecided edit)" in text.out
    assert "line 10: delete `seen := true` (undecided)" in text.out
    assert "1 undecided edit hidden by a mark" in text.out.splitlines()[-1]
    assert "hides 1 undecided edit" in Path("a.sarif").read_text("utf-8")
    (mark,) = json.loads(run("coverage", spec, "--jobs", "1", "--json").out)["marks"]
    assert (mark["accepts"], mark["undecided"]) == (1, 1)


CHAIN = """\
protocol Chain
request Next
role R single never crashes:
    a: bool
    b: bool
    c: bool
    d: bool
    on request Next:
        d := c
        c := b
        b := a
        a := false
safety never_d: not R.d
invariant never_c: not R.c
invariant never_b: not R.b
invariant never_a: not R.a
"""


@pytest.mark.ci
@pytest.mark.usefixtures("blind")
def test_a_lemma_that_depends_on_a_broken_one_is_not_assumed():
    assert verdict(CHAIN, "change `false` to `true`") == ("lemma only", "never_a")


SAVINGS = """\
protocol Savings
request Deposit(amount: int)
request Withdraw
role Bank single never crashes:
    step: int
    open: bool
    paid: bool
    on request Deposit(amount) when amount = 100 * step + 7: step += 1
    on request Withdraw when step = 3 and open: paid := true
safety nothing_is_paid: not Bank.paid
invariant closed: not Bank.open
scenario three_deposits:
    Bank: request Deposit(7)
    Bank: request Deposit(107)
    Bank: request Deposit(207)
    expect Bank.step = 3
"""


def test_the_search_continues_from_the_states_of_a_scenario():
    model = compile_text(SAVINGS.replace(" and open:", ":")).model
    trace = decide(model, model.scenarios[0], 10).verdict.trace
    found = violation_near(model, [trace], ["nothing_is_paid"], 1)
    assert found.name == "nothing_is_paid"
    assert violation_near(compile_text(SAVINGS).model, [trace], ["nothing_is_paid"], 0.01) is None


DEAD_HANDLER = """\
protocol Docs
request Submit
request Archive
request Reset
request Delete(is_owner: bool)
role Forum single never crashes:
    submitted: bool
    published: bool
    archived: bool
    deleted: bool
    timer publish
    on request Submit when not submitted:
        submitted := true
        arm publish
    on timeout publish when submitted: published := true
    on request Archive when published: archived := true
    on request Reset when archived and not submitted:
        disarm publish
        unreachable
    on request Delete(is_owner) when is_owner: deleted := true
safety ordered: Forum.published or Forum.archived implies Forum.submitted
eventually appears: Forum.submitted leads to Forum.published
"""


@pytest.mark.ci
def test_a_handler_that_is_proved_unreachable_catches_no_edit():
    assert verdict(DEAD_HANDLER, "treat `is_owner` as true")[0] == "unclaimed"
