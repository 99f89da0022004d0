"""What a failed proof says of its lemmas, and that its failing step agrees with them."""

import json
import re
from pathlib import Path

import accordant
import pytest
from accordant.frontend import compile_file
from accordant.inference.find import Found, Options, find
from accordant.inference.patience import STALLED
from accordant.pipeline.proof.lemmas import unfinished_report as unfinished
from accordant.pipeline.proof.lemmas.declarations import extended
from accordant.pipeline.proof.stages import inference
from accordant.prove.lemmas.declaration import Declaration

from tests.inference.derived.specs import INTERFERENCE
from tests.slow_machine import slow_while

pytestmark = pytest.mark.ci

SHOP = """protocol Shop
request Buy(n: int)
message Restock(n: int)
role Store single never crashes:
    stock: int = 0
    sold: int = 0
    on request Buy(n) when n > 0: send Restock(n) to Store
    on Restock(n): stock += n * 2
safety in_stock: Store.stock >= 0
"""
"""The guard excludes a restock that is not positive, and a derived lemma says so."""

RELAY = """protocol Relay
request Go
message First
message Second
role Node never crashes:
    done: bool
    on request Go: send First to Node - self
    on First: reply Second
    on Second: done := true
safety caused: forall n: Node: n.done implies requested Go
"""


def invariant(name, formula):
    return Declaration(name, f"invariant {name}:\n    {formula}\n")


OTHERS = invariant("others", "forall n, o: Node: sent First from n to o implies n != o")
NO_ECHO = invariant("no_echo", "forall n, o: Node: sent Second from n to o implies n != o")
SECOND = invariant("second", "sent Second implies requested Go")


def written(text):
    Path("spec.accord").write_text(text)
    return Path("spec.accord")


def after_inference(monkeypatch, text, found, **options):
    """Return the result of `verify` if inference ends with what is `found`."""
    monkeypatch.setattr(inference, "find", lambda *_: found)
    return accordant.verify(written(text), search=0.1, jobs=1, cache=False, **options)


def gave_up(*invariants, reason="the search made no progress", **fields):
    return Found(invariants, False, reason, **fields)


@pytest.mark.slow
def test_the_step_after_inference_satisfies_the_derived_lemmas_which_are_listed(monkeypatch):
    unrelated = invariant("unrelated", "Store.sold <= 5")
    text = SHOP.replace(">= 0", ">= 0 and Store.stock != 3")
    result = after_inference(monkeypatch, text, gave_up(unrelated))
    failure = result.data["failure"]
    assert int(re.search(r"Restock\((-?\d+)\)", failure["relevant"]["step"])[1]) > 0
    assert failure["lemmas"][0]["name"] == "unrelated"
    assert any(re.search(r"sent Restock\(.* implies", one["text"]) for one in failure["lemmas"])
    assert not any(lemma["name"] in result.text for lemma in failure["lemmas"])


@pytest.mark.slow
@pytest.mark.usefixtures("without_derived_lemmas")
def test_the_step_satisfies_the_likely_lemmas_that_leave_one(monkeypatch):
    model = extended(compile_file(written(RELAY)), [SECOND, NO_ECHO]).model
    likely = tuple(claim.formula for claim in model.properties if claim.span is None)
    plain = after_inference(monkeypatch, RELAY, gave_up())
    assert plain.data["failure"]["relevant"]["step"] == "n1: on Second from n1"
    result = after_inference(monkeypatch, RELAY, gave_up(likely=likely))
    node, sender = re.findall(r"n\d", result.data["failure"]["relevant"]["step"])
    assert node != sender


@pytest.mark.slow
@pytest.mark.usefixtures("without_derived_lemmas")
def test_without_inference_the_step_has_no_number_that_samples_exclude():
    text = SHOP.replace("n * 2", "n").replace("Restock(n) to", "Restock(2 * n) to")
    text = text.replace(">= 0", ">= 0 and Store.stock != 5")
    result = accordant.verify(written(text), quick=True, search=0.1, jobs=1, cache=False)
    assert int(re.search(r"Restock\((-?\d+)\)", result.data["failure"]["relevant"]["step"])[1]) > 0


@pytest.mark.slow
def test_failed_inference_gives_the_candidates_that_hold_in_its_samples():
    model = compile_file(written(RELAY + "safety idle: forall n: Node: not n.done\n")).model
    found = find(model, Options(seconds=300))
    assert not found.complete
    assert found.likely


def test_lemmas_that_complete_the_derived_ones_are_a_proof(monkeypatch):
    text = SHOP.replace("n * 2", "n - sold * 2").replace("message", "request Sell\nmessage")
    text = text.replace("    on Restock", "    on request Sell: sold := sold * 2\n    on Restock")
    assert accordant.verify(written(text), infer=False, search=0.1, jobs=1).status != "proved"
    result = after_inference(monkeypatch, text, gave_up(invariant("zero", "Store.sold = 0")))
    assert result.status == "proved"


@pytest.mark.slow
def test_the_claim_in_other_words_is_not_offered():
    reworded = invariant("reworded", "not requested Go implies not exists m: Node: m.done")
    weaker = invariant("weaker", "(forall n: Node: n.done) implies requested Go")
    by_a_lemma = invariant(
        "by_a_lemma", "forall n: Node: n.done or sent First from n to n implies requested Go"
    )
    found = gave_up(OTHERS, nearly=(reworded, weaker, by_a_lemma, SECOND))
    kept = unfinished.worth_stating(compile_file(written(RELAY)), found, 0, lambda *_: None)
    assert kept.nearly == (SECOND,)


@pytest.mark.slow
@pytest.mark.usefixtures("without_derived_lemmas")
def test_a_long_list_of_lemmas_is_whole_only_with_details(monkeypatch):
    many = [
        invariant(f"own_{n}", "sent First implies " + "not not " * n + "requested Go")
        for n in range(1, 13)
    ]
    short = after_inference(monkeypatch, RELAY, gave_up(*many, reason=STALLED, stalled=True))
    assert "sent First implies" not in short.text
    assert "own_" not in short.text
    assert "gave up: nothing had improved for a while" in short.text
    assert "--timeout" not in short.data["failure"]["command"]
    long = after_inference(monkeypatch, RELAY, gave_up(*many), details=True)
    assert all(lemma.text.splitlines()[1].strip() in long.text for lemma in many)


@pytest.mark.slow
def test_a_selection_that_runs_out_of_time_asks_for_time(monkeypatch):
    slow_while(monkeypatch, "deriving lemmas", 250)
    spec = written(SHOP)
    result = accordant.verify(spec, infer=False, search=0.1, jobs=1, cache=False)
    failure = result.data["failure"]
    assert "The time limit ended the selection of derived lemmas" in failure["advice"]
    assert "--timeout" in failure["command"]


def test_reports_for_ci_name_the_step_that_breaks_an_outline():
    result = accordant.verify(written(INTERFERENCE), infer=False, search=0.1, jobs=1)
    alerts = json.loads(result.sarif())["runs"][0]["results"]
    (alert,) = (one for one in alerts if "does not preserve" in one["message"]["text"])
    assert re.match(
        r"invariant at line \d+ is not proved: not inductive; the call of Db\.\w+ in line \d+ "
        r"does not preserve invariant at line \d+ while the answer to a call is under way",
        alert["message"]["text"],
    )
    assert alert["relatedLocations"]
    assert "<failure " in result.junit()
    assert "an unproved claim" not in result.junit()
