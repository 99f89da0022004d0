"""What the queue's code does step by step, and that its claims notice wrong queues."""

import re

import accordant
import pytest
from accordant.diagnostics import Source
from accordant.emit.indexing.scans import scans
from accordant.frontend import compile_source
from accordant_runtime.membership import make_cluster

from generated import job_queue as queue
from tests.compiling import ROOT, compile_spec
from tests.features.liveness_proofs.steps import failures
from tests.upgrade.verified import edited

SPEC = ROOT / "specs/job_queue.accord"
ALONE = re.sub(r"upgrades from .*", "", SPEC.read_text())


@pytest.mark.slow
def test_only_the_lists_of_dead_letters_read_a_whole_collection():
    assert [name for _, name, _, _ in scans(compile_spec(SPEC).protocol)] == ["dead", "pages"]


def test_a_worker_claims_again_at_once_until_nothing_is_due():
    cluster = make_cluster(queue)
    worker = queue.Worker(cluster.worker[0], cluster)
    claim = queue.Tell(queue.WorkerDatabaseClaimCall(0, 500, 3))

    def after(request):
        return worker.request(request, now=0)

    def claimed(result):
        return after(queue.WorkerDatabaseClaimAnswered(0, 500, 3, result))

    assert worker.timeout(queue.WorkTimer(0), {"lease": 500, "max_attempts": 3}, now=0) == [claim]
    assert claimed(queue.GaveUp()) == [claim]
    claimed(queue.Claimed("a"))
    after(queue.WorkerPaymentsChargeUnknown(0, "a"))
    assert after(queue.WorkerDatabaseReportFailureAnswered(0, "a")) == [claim]
    claimed(queue.Claimed("b"))
    after(queue.WorkerPaymentsChargeAnswered(0, "b", queue.Outcome.PAID))
    assert after(queue.WorkerDatabaseRecordAnswered(0, "b", queue.Outcome.PAID)) == [claim]
    assert claimed(queue.NothingDue()) == []


def test_only_the_last_slot_at_work_claims_a_suspect_and_no_other_starts_meanwhile():
    cluster = make_cluster(queue)
    worker = queue.Worker(cluster.worker[0], cluster)

    def begin(slot):
        return worker.timeout(queue.WorkTimer(slot), {"lease": 500, "max_attempts": 3}, now=0)

    def claimed(slot, result):
        return worker.request(queue.WorkerDatabaseClaimAnswered(slot, 500, 3, result), now=0)

    assert begin(0)
    assert begin(1)
    assert claimed(0, queue.SuspectIsNext()) == []
    assert begin(0) is None
    alone = queue.Tell(queue.WorkerDatabaseClaimAloneCall(1, 500, 3))
    assert claimed(1, queue.SuspectIsNext()) == [alone]
    worker.request(queue.WorkerDatabaseClaimAloneAnswered(1, 500, 3, "a"), now=0)
    assert begin(0) is None
    worker.request(queue.WorkerPaymentsChargeAnswered(1, "a", queue.Outcome.PAID), now=0)
    worker.request(queue.WorkerDatabaseRecordAnswered(1, "a", queue.Outcome.PAID), now=0)
    claimed(1, queue.Claimed("b"))
    assert begin(0)


@pytest.mark.slow
def test_a_queue_that_reports_a_dead_letter_as_refused_is_refuted(tmp_path):
    """A lease here is no reading plus a fixed offset, so only a simulation gets to its end."""
    change = "dead += job", "result[job] := some Refused"
    short_runs = ("default 25", "default 1"), ("default 5000", "default 100")
    (claim,) = re.findall(r"safety books_agree:\n.*\n", ALONE)
    spec = tmp_path / "wrong.accord"
    code = re.sub(r"(?m)^ +assert .*\n", "", ALONE.partition("safety ")[0])
    spec.write_text(edited(code, change, *short_runs) + claim)
    run = accordant.simulate(
        spec, nodes={"Front": 1, "Worker": 1}, seeds=1000, jobs=1, save=tmp_path / "run.json"
    )
    assert "`books_agree` does not hold" in run.text


STALLING = {
    "new jobs are due at 0": ("leased[job] := now\n", "leased[job] := 0\n", "shrinks k: Job"),
    "no limit on attempts": ("zero: failures[job] += 1", "zero: pass", "shrinks Database.now"),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", STALLING)
def test_the_proof_of_progress_fails_for_a_queue_that_can_stall(name):
    old, new, step = STALLING[name]

    def fails(text):
        model = compile_source(Source(str(SPEC), text)).model
        (claim,) = model.eventualities
        line = text.count("\n", 0, text.index(step)) + 1
        return bool(failures(model, claim, sum(one.span.line <= line for one in claim.proof)))

    # `verify` derives this lemma, but a single step is checked without derived ones.
    call = "        return await Database.claim_alone("
    right = edited(ALONE, (call, f"        invariant length > 0 and limit <= 100\n{call}"))
    assert fails(edited(right, (old, new)))
    assert not fails(right)
