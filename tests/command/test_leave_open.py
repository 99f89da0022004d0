"""`build --leave-open` lets a named liveness claim stay undecided, and nothing else."""

import json
from pathlib import Path

import accordant
import pytest
from accordant.deadline import OutOfTime, time_left
from accordant.pipeline.proof.liveness.liveness_claims import Liveness
from accordant.verdict import EventualityResult, Unknown
from accordant_runtime.host.caveats import caveats

from tests.command.running import run

SAFE = """
protocol OneStep
role Node never crashes:
    done: bool
    begun: bool
    timer tick
    on start: arm tick
    on timeout tick:
        begun := true
        done := true
safety in_order: forall n: Node: n.done implies n.begun
"""
NEVER_DONE = SAFE.replace("done := true", "done := false").replace("implies n", "implies not n")
FINISHES = "eventually finishes: forall n: Node: true leads to n.done\n"
PROOF = """eventually finishes:
    forall n: Node: true leads to n.done
    proof:
        inductive not n is new and not n.done implies armed(n.tick)
        never armed(n.tick)
"""
CITES = """eventually begins:
    forall n: Node: true leads to n.begun
    proof:
        by finishes(n)
"""
MODULE = Path("generated/spec.py")


def build(text: str, *options: str):
    Path("spec.accord").write_text(text, "utf-8")
    return run("build", "spec.accord", "--jobs=1", *options)


@pytest.fixture
def undecided(monkeypatch):
    """Let model checking decide nothing. Return the seconds that each check was given."""
    given = []

    def checked(self, claim, decide, work):
        given.append(time_left())
        return EventualityResult(claim, Unknown("it is not model checked"))

    monkeypatch.setattr(Liveness, "_checked", checked)
    return given


@pytest.mark.ci
def test_a_named_claim_stays_open_only_with_the_option(undecided):
    told = build(SAFE + FINISHES, "--leave-open=finishes")
    assert told.code == 0
    assert "left open, neither proved nor refuted: finishes" in told.out
    header = "Proved: yes, except for 1 liveness claim.\nLeft open: `finishes` is neither proved"
    assert header in MODULE.read_text("utf-8")
    assert undecided[0] <= 300 / 2
    [caveat] = caveats(accordant.load(MODULE))
    assert caveat == "the claim `finishes` is neither proved nor refuted"

    same = accordant.build("spec.accord", check=True, leave_open="finishes", jobs=1)
    assert (same.status, same.ok, same.open, same.left_open) == ("current", True, (), ("finishes",))
    assert same.data["left_open"] == ["finishes"]
    without = accordant.build("spec.accord", check=True, jobs=1)
    assert (without.status, without.ok, without.open) == ("stale", False, ("finishes",))
    assert "or build with --leave-open finishes" in without.text


@pytest.mark.ci
def test_no_proof_rests_on_an_open_claim(undecided):
    failing = PROOF.replace("        never armed(n.tick)\n", "")
    told = build(SAFE + failing + CITES, "--leave-open=finishes", "--json")
    assert told.code == 3
    (report,) = json.loads(told.out)
    assert (report["left_open"], report["open"]) == (["finishes"], ["begins"])


def test_a_refuted_claim_stops_the_build():
    told = build(NEVER_DONE + FINISHES, "--leave-open=finishes")
    assert told.code == 2
    assert "`finishes` is refuted" in told.err
    assert not MODULE.exists()


@pytest.mark.slow
@pytest.mark.parametrize("claims", [PROOF + CITES, FINISHES], ids=["proved", "holds"])
def test_the_option_changes_nothing_for_a_claim_that_passes(claims):
    assert build(SAFE + claims).code == 0
    plain = MODULE.read_text("utf-8")
    told = build(SAFE + claims, "--leave-open=finishes")
    assert (told.code, MODULE.read_text("utf-8")) == (0, plain)
    assert "left open" not in told.out


@pytest.mark.slow
def test_a_module_with_an_open_claim_is_valid(undecided):
    assert build(SAFE + FINISHES, "--leave-open=finishes").code == 0
    assert run("validate", str(MODULE)).code == 0


@pytest.mark.parametrize(
    ("option", "message"),
    [
        ("--leave-open=in_order", "`in_order` is not a liveness claim"),
        ("--leave-open=finish", "did you mean `finishes`?"),
        ("--leave-open=other", "the liveness claims are: finishes"),
        ("--leave-open=later", "`later` is `on demand`"),
        ("--unproved", "cannot be combined with --unproved"),
    ],
)
def test_only_liveness_claims_can_be_named(option, message):
    later = FINISHES.replace("finishes", "later on demand")
    told = build(SAFE + FINISHES + later, "--leave-open=finishes", option)
    assert told.code == 2
    assert message in told.err


def test_verify_says_what_to_try_for_an_undecided_claim(undecided):
    Path("spec.accord").write_text(SAFE + FINISHES, "utf-8")
    told = run("verify", "spec.accord", "--jobs=1")
    assert told.code == 3
    assert "append a `proof:`" in told.out
    assert "--leave-open finishes" in told.out


NEEDS_A_LEMMA = SAFE.replace(
    "role Node never crashes:", "message Begun\nrole Node never crashes:"
).replace(
    "        done := true",
    "        send Begun to self\n    on Begun from other when other = self: done := true",
)


@pytest.mark.parametrize(
    "safe",
    [SAFE, pytest.param(NEEDS_A_LEMMA, marks=pytest.mark.slow)],
    ids=["written", "with a lemma"],
)
def test_a_refusal_for_lack_of_time_names_the_option(safe, monkeypatch):
    def late(self, claim, decide, work):
        raise OutOfTime

    monkeypatch.setattr(Liveness, "_checked", late)
    told = build(safe + FINISHES)
    assert told.code == 2
    assert "--leave-open finishes" in told.err
