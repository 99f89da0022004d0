"""A proof knows that a task's local has its default outside its scope."""

import accordant
import pytest
from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.inference.derived import scopes

pytestmark = pytest.mark.ci

SWEEP = """\
protocol Sweep
opaque Job
service Db:
    open: set Job
    done: set Job
    public operation add(job: Job): open += job
    operation read(): set Job = open
    operation finish(job: Job): done += job
role Worker:
    every 1000:
        let jobs = await Db.read() until answered
        for job in jobs:
            await Db.finish(job) until answered
"""
CLAIM = "safety only_in_the_loop: forall w: Worker, j: Job: {} implies w.every.awaits = Db.{}\n"


def verified(tmp_path, text):
    path = tmp_path / "sweep.accord"
    path.write_text(text, "utf-8")
    return accordant.verify(path, jobs=1, infer=False, cache=False, check=True)


def test_only_the_locals_that_a_formula_reads_get_a_lemma():
    def count(text):
        return len([*scopes.lemmas(compile_source(Source("sweep.accord", text)).model)])

    assert (count(SWEEP), count(SWEEP + CLAIM.format("j in w.every.remaining", "finish"))) == (0, 1)


@pytest.mark.slow
@pytest.mark.parametrize("read", ["j in w.every.remaining", "w.every.job = some j"])
def test_a_claim_can_rely_on_the_default(tmp_path, read):
    # While `Db.read` is awaited, the step that starts the task must not bring a stale local along.
    claim = f"safety fresh_start: forall w: Worker, j: Job: {read} implies not "
    assert verified(tmp_path, f"{SWEEP}{claim}(w.every.awaits = Db.read)\n").ok


@pytest.mark.slow
def test_a_local_in_scope_is_not_taken_for_its_default(tmp_path):
    result = verified(tmp_path, SWEEP + CLAIM.format("j in w.every.remaining", "read"))
    assert result.data["status"] == "refuted"


@pytest.mark.slow
def test_a_liveness_proof_can_rely_on_the_default(tmp_path):
    claim = """\
eventually ends:
    forall w: Worker: true leads to w.every.awaits != Db.finish
    proof:
        shrinks j: Job where w.every.job = some j or j in w.every.remaining
        never w.every.awaits = Db.finish
"""
    step = "        always forall v: Worker, j: Job: j in v.every.remaining implies "
    step += "v.every.awaits = Db.finish\n"
    text = SWEEP + claim.replace("    proof:\n", f"    proof:\n{step}")
    result = verified(tmp_path, text)
    assert (result.ok, result.claim("ends").status) == (True, "proved")
