"""A bug in a search or in advice costs no verdict, unless the evaluator disagrees with a search."""

import re
import tempfile
from pathlib import Path

import accordant
import pytest
from accordant import heuristics
from accordant.heuristics import ReplayError
from accordant.inference import portfolio
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.liveness import probe
from accordant.modelcheck.small_instance.bounded_search import SymbolicSearch

from benchmarks.without import without
from tests.command.running import run
from tests.verdicts.test_bounded import batch, claim_of, verified, without_amounts

pytestmark = pytest.mark.ci

LAMP = """protocol Lamp
request Plug
request Press
role Room single never crashes:
    plugged: bool
    pressed: bool
    lit: bool
    on request Plug: plugged := true
    on request Press {when}: pressed := true
    on request Press when pressed: lit := true
safety powered: Room.lit implies Room.plugged
"""
RIGHT = LAMP.format(when="when plugged and not pressed")
WRONG = LAMP.format(when="when not pressed")


@pytest.fixture(autouse=True)
def as_for_users(monkeypatch, tmp_path):
    monkeypatch.setattr(heuristics, "is_strict", lambda: False)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))


def failing(error):
    def fail(*_, **__):
        raise error

    return fail


def notes(result):
    return [one["message"] for one in result.data["findings"] if one["kind"] == "failed_search"]


@pytest.mark.parametrize(
    ("text", "status"), [(RIGHT, "proved"), (WRONG, "refuted")], ids=["right", "wrong"]
)
def test_the_other_searches_and_the_proof_go_on(tmp_path, monkeypatch, text, status):
    monkeypatch.setattr(NoveltySearch, "find", failing(TypeError("no such term")))
    result = verified(tmp_path, text)
    assert result.data["status"] == status
    note, *_ = notes(result)
    assert "has failed (TypeError: no such term), and the run went on without it" in note
    assert note in result.text
    saved = Path(re.search(r"the traceback in (.*)", note)[1]).read_text("utf-8")
    assert saved.startswith("Traceback")
    assert saved.endswith("TypeError: no such term\n")


@pytest.mark.slow
def test_a_failure_of_inference_leaves_a_report(tmp_path, monkeypatch):
    monkeypatch.setattr(portfolio, "find_in_parallel", failing(KeyError("atom")))
    monkeypatch.setattr(SymbolicSearch, "violation", failing(KeyError("layer")))
    with without("derived-lemmas"):
        result = verified(tmp_path, RIGHT, search=4)
    assert result.exit_code in (1, 3)
    assert any(note.startswith("inference has failed") for note in notes(result))
    assert "inference has failed" in result.text


@pytest.mark.slow
def test_a_claim_does_not_pass_without_its_search_from_deep_states(tmp_path, monkeypatch):
    monkeypatch.setattr(probe, "Stalls", failing(IndexError("row")))
    result = verified(tmp_path, without_amounts(batch("open")))
    assert (claim_of(result)["cause"], result.exit_code, len(notes(result))) == ("not_probed", 3, 1)


def test_a_disagreement_with_the_evaluator_ends_the_run(tmp_path, monkeypatch):
    monkeypatch.setattr(NoveltySearch, "find", failing(ReplayError("it does not replay")))
    with pytest.raises((ReplayError, accordant.InternalError), match="it does not replay"):
        verified(tmp_path, RIGHT)


UNPROVED = """protocol Counter
request Add(amount: int)
role N single never crashes:
    low: int
    high: int
    on request Add(amount) when amount >= 0:
        assert low <= high + amount and amount >= 0
        low += amount
        high += amount + amount
safety positive: N.high >= 0
"""


def verdicts(result):
    return result.status, {one["name"]: one["status"] for one in result.data["properties"]}


def test_the_advice_names_the_conjunct_of_an_assertion(tmp_path):
    result = verified(tmp_path, UNPROVED, infer=False)
    assert notes(result) == []
    assert "on the conjunct `self.low <= self.high + amount`" in result.data["failure"]["advice"]


@pytest.mark.regression
@pytest.mark.parametrize(
    ("text", "part"),
    [
        (UNPROVED, "describe.proofs.failure.failing_conjunct"),
        (UNPROVED, "describe.proofs.failure._what_to_run"),
        (UNPROVED, "describe.proofs.verify.relevant"),
        (UNPROVED, "describe.proofs.verify.counterexample_data"),
        (UNPROVED, "pipeline.proof.finishing.with_excluding_lemma"),
        (WRONG, "describe.proofs.verify.trace_data"),
        (WRONG, "describe.proofs.verify.witness"),
        (WRONG, "describe.proofs.verify.exclusions"),
    ],
    ids=lambda given: given.rpartition(".")[2] if "\n" not in given else given.split()[1],
)
def test_an_error_in_an_optional_part_of_a_report_loses_no_verdict(
    tmp_path, monkeypatch, text, part
):
    expected = verdicts(verified(tmp_path, text, infer=False))
    monkeypatch.setattr(f"accordant.{part}", failing(KeyError("self")))
    result = verified(tmp_path, text, infer=False)
    assert verdicts(result) == expected
    assert any("has failed (KeyError: 'self')" in note for note in notes(result))
    assert "has failed" in result.text


@pytest.mark.parametrize("part", ["api.results.text", "command.output.part_of"])
def test_an_error_in_printing_a_report_loses_no_verdict(tmp_path, monkeypatch, part):
    (spec := tmp_path / "lamp.accord").write_text(WRONG, "utf-8")
    monkeypatch.setattr(f"accordant.{part}", failing(KeyError("self")))
    result = run("verify", spec, "--jobs", "1", "--report", tmp_path / "report.html")
    assert result.code == 1
    assert "powered" in result.out
    assert result.out.splitlines()[-1].startswith("refuted: ")
    assert "has failed (KeyError: 'self')" in result.out + result.err
