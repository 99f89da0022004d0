"""Inferred invariants about tasks are printed and written as outlines."""

import re
from pathlib import Path

import accordant
import pytest
from accordant.cache import Cache, default_directory
from accordant.emit.identity import spec_hash
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pipeline.proof.lemmas.declarations import keep
from accordant.pipeline.proof.outlining.awaits import awaits_of, inserted
from accordant.pipeline.proof.outlining.clauses import clauses_of
from accordant.pipeline.proof.outlining.restating import outlines_for
from accordant.pipeline.proof.outlining.selection import outlined
from accordant.prove.lemmas.declaration import Declaration, text_of

from tests.compiling import compile_spec, compile_text
from tests.features.liveness_proofs.test_additions import READS_BACK
from tests.inference.patiently import infer
from tests.upgrade.verified import edited

SPEC = """protocol Files
opaque File
counter Version
request Put(file: File)
request Drop(file: File)
output Done(file: File)
service Db:
    files: set File
    version: Version
    operation add(file: File): Version:
        files += file
        return version
    operation touch(file: File): version += 1
role Node:
    busy: bool
    async on request Put(file) by file:
        let seen = await Db.add(file)
        await sleep(5)
        if seen = 0: output Done(file)
    async on request Drop(file): await Db.touch(file)
"""

CASES = {
    "n.Put.awaits[f] = sleep implies f in Db.files": [(18, False, "file in Db.files")],
    "n.Put.awaits[f] = Db.add and n.Put.answered[f] implies n.Put.add_answer[f] <= Db.version": [
        (17, True, "seen <= Db.version")
    ],
    "n.Put.seen[f] <= Db.version or n.busy": [(18, False, "seen <= Db.version or busy")],
    "n.Drop.awaits != none and n.Drop.file = some f implies f in Db.files": [
        (20, False, "file in Db.files")
    ],
    "delayed(Db.touch(f)) implies not output Done(f)": [(20, False, "not output Done(file)")],
    "n.Drop.awaits = Db.touch and f in Db.files implies n.busy": [
        (20, False, "forall f: File: f in Db.files implies busy")
    ],
    "n.Put.awaits[f] = none implies not n.busy": [],
    "n.Put.awaits[f] = sleep and n.Drop.awaits != none implies n.busy": [],
    "n.Put.awaits[f] = Db.add and n.Put.answered[f] and n.Drop.awaits != none implies n.busy": [
        (17, True, "self.Drop.awaits != none implies busy")
    ],
}


def restated(body):
    text = f"invariant lemma:\n    forall n: Node, f: File:\n        {body}\n"
    (clause,) = clauses_of(Declaration("lemma", text))
    return outlines_for(clause, list(awaits_of(compile_text(SPEC))))


@pytest.mark.parametrize("body", CASES)
def test_a_clause_becomes_outlines_that_compile_and_change_no_code(body):
    outlines = restated(body)
    assert [(one.line, one.after, one.formula) for one in outlines] == CASES[body]
    written = compile_text(inserted(SPEC, outlines)[0])
    assert len(written.model.outlines) == len(outlines)
    assert spec_hash(written.protocol) == spec_hash(compile_text(SPEC).protocol)


PAIR = """protocol Pair
request Go
service Db:
    low: int
    high: int
    operation bounds(): (int, int) = (low, high)
role Node:
    async on request Go:
        let (least, most) = await Db.bounds()
        await sleep(5)
"""


def test_an_answer_that_the_code_takes_apart_is_restated_with_the_names_of_its_parts():
    text = """invariant lemma:
    forall n: Node:
        n.Go.awaits = Db.bounds and n.Go.answered and n.Go.bounds_answer is (_, b) and b > 0
            implies n.Go.bounds_answer is (a, _) and a <= b
"""
    (clause,) = clauses_of(Declaration("lemma", text))
    (outline,) = outlines_for(clause, list(awaits_of(compile_text(PAIR))))
    assert (outline.line, outline.after, outline.formula) == (
        9,
        True,
        "most > 0 implies least <= most",
    )


def test_the_answer_to_a_single_node_is_restated():
    text = """invariant lemma:
    Node.Go.awaits = Db.bounds and Node.Go.answered implies Db.low <= Db.high
"""
    (clause,) = clauses_of(Declaration("lemma", text))
    spec = compile_text(edited(PAIR, ("role Node:", "role Node single:")))
    (outline,) = outlines_for(clause, list(awaits_of(spec)))
    assert (outline.line, outline.after, outline.formula) == (9, True, "Db.low <= Db.high")


PAID = """protocol Paid
opaque Job
request Do(job: Job)
service Db:
    paid: set Job
    done: set Job
    operation pay(job: Job): paid += job
    operation finish(job: Job): done += job
role Node:
    async on request Do(job):
        await Db.pay(job)
        await Db.finish(job)
safety done_is_paid: forall j: Job: j in Db.done implies j in Db.paid
"""
BOOKKEEPING = {
    "idle": "n.Do.answered implies n.Do.awaits = Db.pay or n.Do.awaits = Db.finish",
    "waiting": "n.Do.awaits = Db.finish and n.Do.job = some j implies j in Db.paid",
    "answer": "n.Do.awaits = Db.pay and n.Do.answered and n.Do.job = some j implies j in Db.paid",
    "late": "delayed(Db.finish(j)) implies j in Db.paid",
    "kept": "n.Do.awaits != none implies n.Do.job != none",
}


def declarations(claims):
    return [
        Declaration(name, f"invariant {name}:\n    forall n: Node, j: Job: {claim}\n")
        for name, claim in claims.items()
    ]


@pytest.mark.ci
def test_the_copies_of_one_fact_become_one_outline():
    options = VerifyOptions(600, 1, search=False, instances=False)
    proof = outlined(compile_text(PAID), declarations(BOOKKEEPING), options, 600)
    assert [(one.line, one.formula) for one in proof.outlines] == [(12, "job in Db.paid")]
    assert proof.invariants == ()


@pytest.mark.ci
def test_infer_writes_no_derived_lemma_for_a_liveness_proof(tmp_path):
    path = tmp_path / "spec.accord"
    text = f"{READS_BACK}safety read: Node.done implies Db.held\n"
    path.write_text(text)
    assert accordant.infer(path, jobs=1, write=True, cache=False).exit_code == 0
    assert not re.search(r"\.answered|_answer", path.read_text())
    assert accordant.verify(path, jobs=1, infer=False).claim("ends").status == "proved"


@pytest.mark.slow
def test_what_two_winning_answers_would_mean_is_left_to_the_derivation():
    one = compile_spec("tests/services/specs/commit.accord")
    options = VerifyOptions(600, 1, search=False, instances=False)
    proof = outlined(one, infer(one.model).invariants, options, 600)
    assert not re.search(r"\.answered|_answer", text_of(proof.invariants))


@pytest.mark.slow
def test_infer_prints_and_writes_the_outlines_that_hold_at_all_later_awaits(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("ACCORDANT_CACHE", str(tmp_path / "cache"))
    text = edited(
        PAID,
        ("role Node:\n", "role Node:\n    resting: bool\n"),
        ("await Db.pay(job)", "resting := false\n        await Db.pay(job)"),
        ("finish(job)\n", "finish(job)\n        resting := true\n        await sleep(5)\n"),
    )
    Path("paid.accord").write_text(text)
    waiting = (
        "n.Do.awaits = Db.finish and n.Do.job = some j implies (j in Db.paid iff not n.resting)"
    )
    early = "n.Do.awaits = Db.pay or n.Do.awaits = Db.finish implies not n.resting"
    lemmas = declarations(BOOKKEEPING | {"waiting": waiting, "early": early})
    keep(compile_text(text).model, lemmas, Cache(default_directory()))  # as after a search
    result = accordant.infer("paid.accord", jobs=1, write=True)
    assert "is proved with 1 inferred outline and 1 inferred invariant." in result.text
    assert (
        "# Before line 14, `await Db.finish(job)`:\n#     invariant job in Db.paid\n" in result.text
    )
    assert [*result.invariants] == [lemma.name for lemma in lemmas]
    written = Path("paid.accord").read_text()
    assert "        invariant job in Db.paid\n        await Db.finish(job)\n" in written
    assert re.findall(r"(?m)^invariant (\w+)", written) == ["waiting"]
    assert accordant.verify("paid.accord", jobs=1, infer=False).status == "proved"
