"""Specs that are proved with derived lemmas alone, and their false twins."""

from pathlib import Path

import accordant
import pytest
from accordant.cache import Cache
from accordant.deadline import Deadline
from accordant.inference.derived.analysis.flow import Flow
from accordant.inference.derived.preconditions import preconditions
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pipeline.proof.lemmas.declarations import keep, remembered, with_those_that_compile
from accordant.pipeline.proof.stages import selection
from accordant.pipeline.proof.stages.of_spec import prove_without_inference
from accordant.prove.lemmas.declaration import Declaration
from accordant.verdict import Refuted

from tests.compiling import compile_text
from tests.inference.derived.specs import (
    FACTS,
    GROWING,
    GUARD,
    INTERFERENCE,
    LATE_CALL,
    PARTS,
    RULES,
)
from tests.upgrade.verified import edited

HERE = Path(__file__).parent
CASES = FACTS | RULES | PARTS
PROOF_ONLY = VerifyOptions(timeout=3000, search=False, instances=False, vacuity=False)

GUARDS = {
    "checkout": ("if status[id] = Expired:", "if status[id] = Reserved:"),
    "two_winners": ("if expected != version: return false", "if version < expected: return false"),
    "watermark_outline": ("min(in_flight, default=next)", "next"),
    "elector_outline": ("if leader is some and now < expires: return none", "pass"),
    "idle_task_answered": ("if uncommitted[position] is none: rows", "rows"),
    "ricart_agrawala_one_lemma_missing": (" and ts = my_ts", ""),
    "bucket_log_outline": (
        "if floor <= at: return found = some entry",
        "return found = some entry",
    ),
}


def is_proved(report):
    return all(result.status == "proved" for result in report.properties)


def derived(text):
    return prove_without_inference(compile_text(text), PROOF_ONLY)


@pytest.mark.ci
@pytest.mark.slow(but=["a late call", "one writer"])
@pytest.mark.parametrize("name", CASES)
def test_a_spec_is_proved_with_derived_lemmas(name):
    report = derived(CASES[name][0])
    assert is_proved(report)
    assert report.inferred.derived


@pytest.mark.ci
@pytest.mark.slow(but=["a failed match", "an unused option in an answer"])
@pytest.mark.parametrize("name", CASES)
def test_its_false_twin_is_not_proved(name):
    text, edit = CASES[name]
    assert not is_proved(derived(edited(text, edit)))


@pytest.mark.ci
def test_a_step_property_adds_no_paths_and_no_candidates_for_unrelated_steps():
    plain = """protocol Unrelated
request Bump
request Ping
service Store:
    low: int
    high: int
    operation bump():
        low += 1
        high += 1
    operation ping(): bool = true
role Client:
    async on request Bump: await Store.bump()
    async on request Ping: await Store.ping()
"""
    claim = "safety apart: old(Store.low) < Store.high + 1 or Store.low > old(Store.high) + 2\n"
    before = Flow(compile_text(plain).model, Deadline(3000))
    after = Flow(compile_text(plain + claim).model, Deadline(3000))
    assert [path.literals for path in after.paths] == [path.literals for path in before.paths]
    assert [*preconditions(after, ())] == []


def test_a_written_proof_is_not_derived(monkeypatch):
    monkeypatch.delattr(selection, "select")
    report = derived(GUARD.replace("value := n", "value := max(n, 0)"))
    assert is_proved(report)
    assert not report.inferred.text


@pytest.mark.slow
def test_only_the_needed_lemmas_are_reported():
    report = derived(GROWING)
    used = {name for result in report.obligations for name in result.uses}
    assert {*report.inferred.derived} <= used
    assert "Bump" not in report.inferred.text


@pytest.mark.slow
def test_a_broken_outline_shows_the_step_that_interferes():
    report = derived(INTERFERENCE)
    spans = {claim.name: claim.span for claim in report.model.properties}
    broken = [r.obligation for r in report.obligations if isinstance(r.verdict, Refuted)]
    assert {obligation.action.handler.partition("_")[0] for obligation in broken} == {"clear"}
    assert {spans[obligation.name].line for obligation in broken} == {14}
    assert is_proved(derived(INTERFERENCE + "invariant stays_even: Db.turns % 2 = 0\n"))


@pytest.mark.slow
def test_the_proof_checker_confirms_them_and_the_next_run_finds_them(tmp_path, monkeypatch):
    path = tmp_path / "p.accord"
    path.write_text(LATE_CALL)
    options = {"jobs": 1, "infer": False, "cache": tmp_path / "cache"}
    assert accordant.verify(path, certificate=tmp_path / "proof", **options).status == "proved"
    assert "derived_late_db_store" in (tmp_path / "proof").read_text()
    monkeypatch.delattr(selection, "select")
    assert accordant.verify(path, check=True, **options).status == "proved"


@pytest.mark.ci
def test_infer_has_nothing_to_add_to_derived_lemmas(tmp_path):
    (tmp_path / "p.accord").write_text(GUARD)
    result = accordant.infer(tmp_path / "p.accord", jobs=1, cache=False)
    assert result.status == "proved"
    assert not result.invariants


@pytest.mark.slow
@pytest.mark.parametrize("name", GUARDS)
def test_a_protocol_is_proved_as_written_but_not_without_its_guard(name):
    text = (HERE / f"{name}.accord").read_text()
    assert is_proved(derived(text))
    assert not is_proved(derived(edited(text, GUARDS[name])))


def test_a_candidate_that_does_not_compile_is_left_out():
    good = Declaration("good", "invariant good:\n    Db.value >= 0\n")
    unguarded = Declaration("bad", "invariant bad:\n    forall i: int: i < Db.value\n")
    assert with_those_that_compile(compile_text(GUARD), [unguarded, good])[1] == [good]


def test_the_cache_remembers_which_lemmas_are_derived(tmp_path):
    one, cache = compile_text(GUARD), Cache(tmp_path)
    own = Declaration("own", "invariant own:\n    Db.value >= 0\n")
    bookkeeping = Declaration("more", "invariant more:\n    Db.value >= -1\n", derived=True)
    keep(one.model, [own, bookkeeping], cache)
    assert [found.derived for found in remembered(one, cache)] == [False, True]
