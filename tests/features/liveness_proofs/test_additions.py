"""A liveness proof about tasks speaks only of awaits and locals, and may use derived lemmas."""

import json
import re
from pathlib import Path

import accordant
import pytest
from accordant.diagnostics import SpecError
from accordant.model.added_steps import Addition
from accordant.model.liveness.additions import extended
from accordant.model.term import BOOL, Var

from tests.compiling import model_of

from .test_rule import edited

SWEEP = """protocol Sweep
opaque Item
request Add(item: Item)
service Db:
    open: set Item
    closed: bool
    operation add(item: Item):
        if not closed: open += item
    operation close(): closed := true
    operation take(): option Item:
        if open = {}: return none
        pick item in open
        return some item
    operation drop(item: Item): open -= item
role Node single never crashes:
    async on request Add(item): await Db.add(item)
    async on request Close: await Db.close()
    every 10:
        let found = await Db.take()
        if found is some item: await Db.drop(item)
request Close
eventually empties when stable:
    forall i: Item: Db.closed and i in Db.open leads to i not in Db.open
    proof:
        inductive not Node is new and Node.every.awaits = none implies armed(Node.every)
        shrinks k: Item where k in Db.open
        always Node.every.awaits = Db.drop implies Node.every.item is some k and k in Db.open
        never Node.every.awaits = Db.drop
        never Node.every.awaits = Db.take
        never armed(Node.every)
"""

READS_BACK = """protocol ReadsBack
service Db:
    held: bool
    operation put(x: bool): held := x
    operation get(): bool = held
role Node single never crashes:
    done: bool
    async on start:
        await Db.put(true) until answered
        let held = await Db.get() until answered
        done := held
eventually ends: true leads to Node.done
    proof:
        inductive Node.start.awaits = Db.get implies Db.held
        inductive Node is new or Node.done or Node.start.awaits != none
        never Node.start.awaits = Db.get
        never Node.start.awaits = Db.put
"""

DRAINS = """protocol Drains
service Db:
    left: int = 3
    operation pop(): bool:
        if left <= 0: return false
        left -= 1
        return true
role Node single never crashes:
    rang: bool
    timer bell
    async on request Drain:
        while true:
            let more = await Db.pop()
            if not more: return
    on start: arm bell
    on timeout bell: rang := true
request Drain
eventually rings when stable: true leads to Node.rang
    proof:
        inductive Node is new or Node.rang or armed(Node.bell)
        every Drain shrinks k: int where 0 < k and k <= Db.left
        never armed(Node.bell)
"""

HANDLERS = """protocol Handlers
message Ping(loud: bool) reliable
role Node single never crashes:
    done: bool
    on start: send Ping(true) to self
    on Ping(loud): done := loud
eventually ends: true leads to Node.done
    proof:
        inductive Node is new or Node.done or pending Ping(_)
        never pending Ping(_)
"""

POLLS = """protocol Polls
service Db:
    ready: bool = true
    operation get(): bool = ready
role Node single never crashes:
    done: bool
    async on start:
        while not done:
            let ready = await Db.get() until answered
            done := ready
eventually ends: true leads to Node.done
    proof:
        inductive Db.ready and (Node is new or Node.done or Node.start.awaits = Db.get)
        never Node.start.awaits = Db.get
"""

SLOTS = """protocol Slots
setting concurrency: 1 to 100 default 10
service Db:
    due: bool = true
    operation any_due(): bool = due
role Node single never crashes:
    done: bool
    timer work(slot: int) after 0 to 0
    async on start:
        if await Db.any_due() until answered:
            for slot in range(concurrency): arm work(slot) if idle
    on timeout work(slot): done := true
eventually ends: true leads to Node.done
    proof:
        inductive Db.due
        inductive Node is new or Node.done or Node.start.awaits != none or armed(Node.work(0))
        never armed(Node.work(0))
        never Node.start.awaits = Db.any_due
"""
"""The job queue's way to start its slots. Its false twin stalls only with the least setting."""

PROVED = {
    "slots": SLOTS,
    "sweep": SWEEP,
    "reads_back": READS_BACK,
    "polls": POLLS,
    "drains": DRAINS,
    "handlers": HANDLERS,
}
FALSE = {
    "slots": edited(SLOTS, "range(concurrency)", "range(concurrency - 1)"),
    "takes_nothing": edited(SWEEP, "return some item", "return none"),
    "reads_back": edited(READS_BACK, "bool = held", "bool = not held"),
    "polls": edited(POLLS, "bool = ready", "bool = not ready"),
    "drains": edited(DRAINS, "if left <= 0: return false", "if left <= 0: return true"),
}


def verified(tmp_path, text, **options):
    path = tmp_path / "spec.accord"
    path.write_text(text)
    return accordant.verify(path, jobs=1, cache=False, infer=False, **options)


def checked(certificate):
    return accordant.check_proof(certificate, spec=certificate.with_name("spec.accord"), jobs=1)


def proof_of(result):
    (claim,) = result.data["eventualities"]
    return claim["status"], claim["proof"]["failure"]


@pytest.mark.ci
@pytest.mark.slow(but=["polls"])
@pytest.mark.parametrize("name", PROVED)
def test_a_proof_is_completed_and_confirmed(name, tmp_path):
    certificate = tmp_path / "proof.json"
    assert proof_of(verified(tmp_path, PROVED[name], certificate=certificate)) == ("proved", None)
    data = json.loads(certificate.read_text())
    assert (data["version"], len(data["additions"])) == (3, 1)
    assert checked(certificate).exit_code == 0


@pytest.mark.ci
@pytest.mark.slow(but=["polls"])
@pytest.mark.parametrize("name", FALSE)
def test_additions_do_not_prove_a_false_claim(name, tmp_path):
    status, failure = proof_of(verified(tmp_path, FALSE[name], search=1))
    assert status != "proved"
    assert " in line " in failure
    assert "answered" not in failure


@pytest.mark.slow
def test_a_failed_added_step_has_advice_for_both_causes(tmp_path):
    _, failure = proof_of(verified(tmp_path, FALSE["takes_nothing"], search=1))
    assert "the spec has a bug" in failure
    assert "on the state before the call" in failure


@pytest.mark.slow
def test_a_failing_state_satisfies_the_derived_lemmas(tmp_path):
    text = edited(SWEEP, " when stable", "")
    (claim,) = verified(tmp_path, text, search=1).data["eventualities"]
    state = claim["proof"]["counterexample"]
    assert "(item = some i0) awaits Db.drop" in state


@pytest.mark.ci
def test_a_certificate_cannot_assume_its_additions(tmp_path):
    certificate = tmp_path / "proof.json"
    verified(tmp_path, HANDLERS, certificate=certificate)
    good = json.loads(certificate.read_text())
    lemmas = good["additions"]["ends"]["lemmas"]
    wrong = [
        {},
        {"lemmas": "invariant absurd: Node.done\n"},
        {"lemmas": f"{lemmas}invariant absurd: not Node.done\n"},
        {"lemmas": "fact absurd: false\n"},
        {"lemmas": lemmas, "steps": [{"kind": "dead end", "step": 9, "answers": ["none"]}]},
        {"lemmas": lemmas, "steps": [{"kind": "precondition", "step": 1, "answers": ["none"]}]},
    ]
    for added in wrong:
        certificate.write_text(json.dumps({**good, "additions": {"ends": added}}))
        try:
            code = checked(certificate).exit_code
        except accordant.UsageError as error:
            code = error
        assert code != 0, added


@pytest.mark.ci
def test_additions_change_only_the_proof():
    model = model_of(SWEEP)
    (claim,) = model.eventualities
    added = Addition("precondition", 3, ("Node.every_after_take",))
    longer, origins = extended(model, claim, [added])
    assert origins == (1, 2, added, 3, 4, 5, 6)
    assert (longer.before, longer.after, longer.provisos) == (
        claim.before,
        claim.after,
        "when stable",
    )
    with pytest.raises(SpecError, match="unbound variable"):
        extended(model, claim, [], [Var("stray", BOOL)])


ROOT = Path(__file__).parents[3]
STARTERS = ROOT / "compiler" / "accordant" / "library" / "starters"


def test_the_manual_shows_the_proof_of_the_starter():
    starter = (STARTERS / "jobs.accord").read_text("utf-8")
    proof = re.sub(r"(?m)^ *#.*\n", "", starter[starter.index("    proof:") :])
    page = (ROOT / "docs/backend/progress.md").read_text("utf-8")
    assert proof in re.sub(r"(?m)^ *#.*\n", "", page)


def test_only_a_loop_of_calls_speaks_of_an_answer_under_way():
    """The added steps do not cover an answer that leads to the same call, as the queue's claim.

    The sharded store is too large for derived lemmas, so it writes all of its bookkeeping.
    In `prepared_commit`, a writer relies on its one proposal not having run yet, and a sweeper's
    answer from before a branch was prepared leads to the same call again.
    """
    paths = (*STARTERS.glob("*.accord"), *(ROOT / "specs").rglob("*.accord"))
    words = re.compile(r"\.\w+\.(answered|delayed|\w+_answer)\b")
    found = [path.stem for path in paths if words.search(path.read_text("utf-8"))]
    assert sorted(found) == [
        "job_queue",
        "job_queue_2",
        "prepared_commit",
        "sharded_documents",
        "sharded_store",
    ]
