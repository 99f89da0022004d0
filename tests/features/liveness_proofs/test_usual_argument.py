"""`verify` proves that no job of a right queue gets stuck, without a written proof."""

import json
from pathlib import Path

import accordant
import pytest
from accordant.describe.proofs.liveness_proof import proof_text
from accordant.errors import InternalError
from accordant.inference.liveness.usual.oracle import Oracle
from accordant.inference.liveness.usual.queue import Queue
from accordant.inference.liveness.usual.tables import Tables
from accordant.model.added_steps import FoundStep
from accordant.model.claims import assertions_of
from accordant.model.liveness.found_steps import with_found_steps
from accordant.model.term import TRUE
from accordant.model.term_json import to_json
from accordant.pipeline.proof.liveness.concrete_refutation import ConcreteRefutation
from accordant.pipeline.proof.liveness.liveness_claims import Liveness
from accordant.pipeline.proof.liveness.usual_proof import UsualProof
from accordant.proofcheck.certificate import Refused
from accordant.proofcheck.check import Verdict, _Checker
from accordant.proofcheck.subjects import of_liveness
from accordant.verdict import EventualityResult, Possible, Unknown

from tests.compiling import model_of

from .test_rule import edited

QUEUES = {
    path.stem: path.read_text("utf-8") for path in (Path(__file__).parent / "queues").iterdir()
}
ROWS = QUEUES["leased_rows"]
COLUMNS = QUEUES["leased_columns"]

STUCK = {
    "the last lease ends": edited(
        COLUMNS, "due[job] <= now by", "due[job] <= now and attempts[job] < MAX_ATTEMPTS by"
    ),
    "attempts are not counted": edited(COLUMNS, "            attempts[job] += 1\n", ""),
    "new jobs go first": edited(COLUMNS, "due[job] := now\n", "due[job] := -1\n"),
    "the reaper skips the last attempt": edited(
        QUEUES["reaper"], "> age:", "> age and jobs[job].attempt < limit:"
    ),
    "nothing is restored": edited(
        QUEUES["visibility"], "                ready += job\n", "                pass\n"
    ),
    "a parent is forgotten": edited(
        QUEUES["flows"],
        "                move_parent(job, Failed)\n            else:",
        "            else:",
    ),
}

WRITTEN = """    proof:
        meanwhile j in Db.jobs and Db.jobs[j].status = Open
        shrinks n: int where j in Db.jobs and Db.jobs[j].attempts < n and n <= MAX_ATTEMPTS
        shrinks j in Db.jobs and Db.now <= Db.jobs[j].due
        never j in Db.jobs and Db.now <= Db.jobs[j].due
        shrinks k: Job where k in Db.jobs and j in Db.jobs and Db.jobs[k].status = Open
            and Db.jobs[k].due <= Db.jobs[j].due
        never exists w: Worker: w.every.awaits = Db.claim
        never exists w: Worker: armed(w.every)
        never exists w: Worker: w.every.awaits = Db.finish
"""


@pytest.fixture
def without_model_checking(monkeypatch):
    def undecided(self, claim, *checks):
        return EventualityResult(claim, Unknown("it is not model checked"))

    monkeypatch.setattr(Liveness, "_checked", undecided)
    monkeypatch.setattr(ConcreteRefutation, "_turn", lambda self, work: None)


def verified(tmp_path, text, **options):
    spec = tmp_path / "queue.accord"
    spec.write_text(text, "utf-8")
    return accordant.verify(spec, cache=False, jobs=1, timeout=900, **options)


def statuses(result):
    return {one["status"] for one in result.data["eventualities"]}


LONG = ["flows", "reaper", "redelivery"]
"""Their proofs count the attempts of all jobs ahead. The checker runs out of time on `reaper`."""


@pytest.mark.slow
@pytest.mark.parametrize("name", LONG)
def test_a_queue_with_many_statuses_is_proved(name, tmp_path, without_model_checking):
    assert statuses(verified(tmp_path, QUEUES[name])) == {"proved"}


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted(QUEUES.keys() - LONG))
def test_a_right_queue_is_proved_and_rechecked(name, tmp_path, without_model_checking):
    result = verified(tmp_path, QUEUES[name], check=True)
    assert statuses(result) == {"proved"}
    assert result.exit_code == 0


@pytest.mark.slow
@pytest.mark.parametrize("name", STUCK)
def test_a_stuck_queue_gets_an_outline_that_compiles(name, tmp_path, without_model_checking):
    result = verified(tmp_path, STUCK[name])
    (claim,) = result.data["eventualities"]
    assert (claim["status"], claim["proof"]) == ("unknown", None)
    assert "# The next step fails for " in claim["outline"]
    assert "proof:" not in result.text
    assert (
        len(result.text.partition("  eventually\n")[2].partition("\n  assumed")[0].splitlines())
        <= 25
    )
    (finished,) = model_of(STUCK[name] + claim["outline"]).eventualities
    assert "never" in {step.kind for step in finished.proof}


@pytest.mark.slow
def test_an_outline_is_saved_without_model_checking(tmp_path, monkeypatch):
    monkeypatch.delattr(Liveness, "_checked")
    monkeypatch.setattr(ConcreteRefutation, "_turn", lambda self, work: None)
    result = verified(tmp_path, STUCK["new jobs go first"], save_outlines=tmp_path, details=True)
    (claim,) = result.data["eventualities"]
    assert (claim["status"], result.exit_code) == ("unknown", 3)
    assert (tmp_path / "queue-ends.outline").read_text("utf-8") == claim["outline"]
    assert "append this outline to the claim" in result.text
    assert claim["unshown"]["step"].startswith("shrinks k: Job")
    assert "the call of Db.submit" in claim["unshown"]["reason"]


@pytest.mark.slow
def test_the_advised_invariant_is_about_the_item_that_is_passed_over(
    tmp_path, without_model_checking
):
    text = STUCK["the last lease ends"]
    (claim,) = verified(tmp_path, text).data["eventualities"]
    assert claim["unshown"]["state"] == ["j in Db.jobs", "Db.status[j] = Open"]
    lines = claim["unshown"]["advice"][0]["lines"]
    assert lines[-1].endswith("implies Db.attempts[j] < 3")
    (found, *_) = verified(tmp_path, "\n".join([text, *lines, ""])).data["properties"]
    assert (found["name"], found["status"]) == ("ends_is_served", "refuted")


@pytest.mark.slow
def test_the_advised_outline_finishes_the_proof(tmp_path, without_model_checking):
    text = (Path(__file__).parent / "outbox.accord").read_text("utf-8")
    (claim,) = verified(tmp_path, text).data["eventualities"]
    assert "m not in Db.unsent" in claim["unshown"]["state"]
    first = claim["unshown"]["advice"][0]
    assert first["lines"] == ["invariant mail in Smtp.accepted"]
    lines = text.splitlines()
    line = int(first["text"].removesuffix(":").rpartition(" ")[2])
    lines.insert(line - 1, " " * 12 + first["lines"][0])
    assert statuses(verified(tmp_path, "\n".join([*lines, ""]))) == {"proved"}


@pytest.mark.ci
@pytest.mark.parametrize(("key", "is_time"), [("priority", False), ("now + 5", True)])
def test_only_a_key_that_comes_from_the_clock_is_taken_for_a_time(key, is_time):
    text = edited(ROWS, "due: int)", "due: int, rank: int)")
    text = edited(text, "Row(Open, 0, now)", f"Row(Open, 0, now, {key})")
    text = edited(text, "    jobs: map", "    priority: int\n    jobs: map")
    model = model_of(edited(text, "by jobs[job].due", "by jobs[job].rank"))
    queue = Queue(model, Tables(model), model.eventualities[0].variables[0])
    assert len(queue.deadlines) == (2 if is_time else 1)


@pytest.mark.ci
def test_the_prover_has_the_last_word_on_the_steps(tmp_path, monkeypatch, without_model_checking):
    monkeypatch.setattr(Oracle, "check", lambda self, guess, known, ended=(): frozenset())
    assert statuses(verified(tmp_path, STUCK["the last lease ends"])) == {"unknown"}


@pytest.mark.slow
@pytest.mark.parametrize("name", ["leased_rows", "draining", "visibility", "reaper"])
def test_the_text_of_a_found_proof_is_a_proof(name, tmp_path):
    text = QUEUES[name].partition("\neventually ends_despite_faults")[0]
    model = model_of(text)
    usual = UsualProof(model, model.eventualities[0], (), 100)
    assert usual.search().is_complete
    assert statuses(verified(tmp_path, text + proof_text(model, usual.outline))) == {"proved"}


@pytest.mark.slow
def test_one_claim_is_proved_without_the_others(tmp_path):
    text = f"{ROWS}safety wrong: forall j: Job: j not in Db.jobs\n"
    result = verified(tmp_path, text, only=["ends"], check=True)
    assert statuses(result) == {"proved"}
    assert result.exit_code == 0


def checker_answers(monkeypatch, status):
    """Make the checker give this verdict on the obligations of `ends`."""
    usual = _Checker._verdict

    def verdict(self, number):
        name = self.names[number]
        return Verdict(name, status, "a test") if "ends" in name else usual(self, number)

    monkeypatch.setattr(_Checker, "_verdict", verdict)


@pytest.mark.ci
@pytest.mark.slow(only=["build"])
@pytest.mark.parametrize("command", ["recheck", "build"])
def test_an_unconfirmed_found_proof_leaves_the_claim_to_model_checking(
    command, tmp_path, monkeypatch, without_model_checking
):
    def passed(self, claim, *checks):
        return EventualityResult(claim, Possible(()))

    monkeypatch.setattr(Liveness, "_checked", passed)
    checker_answers(monkeypatch, "undecided")
    if command == "recheck":
        result = verified(tmp_path, COLUMNS, check=True)
        assert statuses(result) == {"holds"}
    else:
        spec = tmp_path / "queue.accord"
        spec.write_text(COLUMNS, "utf-8")
        result = accordant.build(spec, output=tmp_path, cache=False, jobs=1)
    assert result.exit_code == 0
    assert result.data["check"]["checker"]["undecided"] == []


@pytest.mark.slow
def test_a_rejected_found_proof_is_an_error(tmp_path, monkeypatch, without_model_checking):
    checker_answers(monkeypatch, "rejected")
    with pytest.raises(InternalError, match="rejects"):
        verified(tmp_path, COLUMNS, check=True)


RAISING = {
    "pick": "pick other in jobs where jobs[other].attempts < 0",
    "divisor": "share := 100 // (2 - jobs[job].attempts)",
    "assert": "assert jobs[job].attempts < 2",
}


def raising(name):
    counted = "jobs[job].attempts += 1\n"
    text = edited(ROWS, counted, f"{counted}            {RAISING[name]}\n")
    return edited(text, "    jobs: map", "    share: int\n    jobs: map")


@pytest.mark.ci
@pytest.mark.slow(but=["divisor"])
@pytest.mark.parametrize("name", RAISING)
def test_one_claim_is_not_proved_if_an_operation_raises(name, tmp_path, without_model_checking):
    assert statuses(verified(tmp_path, raising(name), only=["ends"])) == {"unknown"}


def test_a_certificate_with_found_steps_may_not_omit_an_assertion():
    model = model_of(raising("divisor"))
    omitted = [one.name for one in assertions_of(model) if "divisor" in one.name]
    with pytest.raises(Refused, match="assumes `non-zero divisor"):
        of_liveness(model, "ends", omitted, ["ends"], found=[FoundStep("always", to_json(TRUE))])


@pytest.mark.slow
def test_a_written_proof_may_count_rows_and_omit_the_facts_about_every(tmp_path):
    certificate = tmp_path / "proof.json"
    assert statuses(verified(tmp_path, ROWS + WRITTEN, certificate=certificate)) == {"proved"}
    data = json.loads(certificate.read_text())
    assert (data["version"], len(data["additions"]["ends"]["timers"])) == (6, 2)


@pytest.mark.slow
def test_a_deadline_passes_while_another_field_of_its_row_changes(tmp_path):
    text = edited(ROWS, "due: int)", "due: int, is_seen: bool)")
    text = edited(text, "Row(Open, 0, now)", "Row(Open, 0, now, false)")
    seen = "if job in jobs: jobs[job].is_seen := true\n        else: jobs"
    text = edited(text, "if job not in jobs: jobs", seen)
    assert statuses(verified(tmp_path, text + WRITTEN)) == {"proved"}


@pytest.mark.slow
def test_a_certificate_has_the_steps_and_needs_them(tmp_path):
    certificate = tmp_path / "proof.json"
    verified(tmp_path, COLUMNS, certificate=certificate)
    spec = tmp_path / "queue.accord"
    assert accordant.check_proof(certificate, spec=spec).exit_code == 0
    data = json.loads(certificate.read_text())
    assert data["version"] == 6
    steps = data["additions"]["ends"]["proof"]
    del steps[[step["kind"] for step in steps].index("shrinks")]
    certificate.write_text(json.dumps(data))
    assert accordant.check_proof(certificate, spec=spec).exit_code != 0


STRAY = ["apply", "Db.jobs", ["apply", "Db.the"], ["variable", "k", "Job"]]


@pytest.mark.parametrize(
    "step",
    [
        FoundStep("always", STRAY),
        FoundStep("always", STRAY, (("k", "Job"),)),
        FoundStep("shrinks", STRAY, (("k", "Job"), ("k", "Job"))),
        FoundStep("shrinks", STRAY, (("k", "Worker"),)),
        FoundStep("always", 1),
    ],
)
def test_a_malformed_step_is_refused(step):
    model = model_of(COLUMNS)
    with pytest.raises(ValueError, match=r"variable|formula"):
        with_found_steps(model, model.eventualities[0], [step])


def test_a_found_step_cannot_choose_the_claims_variable_again():
    model = model_of(COLUMNS)
    (claim,) = model.eventualities
    again = FoundStep("choose", True, (("j", "Job"),))
    first, second = with_found_steps(model, claim, [again, again]).proof
    assert len({one.name for one in (*claim.variables, *first.variables, *second.variables)}) == 3


@pytest.mark.slow
def test_infer_writes_the_proof(tmp_path):
    spec = tmp_path / "queue.accord"
    spec.write_text(COLUMNS, "utf-8")
    assert accordant.infer(spec, write=True, cache=False, jobs=1).exit_code == 0
    assert "shrinks n: int where Db.attempts[j] < n and n <= 3" in spec.read_text("utf-8")


@pytest.mark.slow
def test_the_checker_confirms_what_infer_writes_about_rows(tmp_path):
    spec = tmp_path / "queue.accord"
    spec.write_text(ROWS, "utf-8")
    assert accordant.infer(spec, write=True, cache=False, jobs=1).exit_code == 0
    assert verified(tmp_path, spec.read_text("utf-8"), check=True).exit_code == 0
