"""Inference for specs with services: its atoms paste back, and proofs need no written invariant."""

from pathlib import Path

import pytest
from accordant.deadline import Deadline
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.derived_seeds import seeds
from accordant.inference.language.atom import NEVER
from accordant.inference.printing.declare import declarations
from accordant.inference.printing.formulas import FormulaPrinter, name_variables
from accordant.inference.simplify import simplifications
from accordant.model.term import INT
from accordant.pipeline.proof.lemmas.declarations import extended

from tests.compiling import compile_text, model_of
from tests.deciding import decide_claims
from tests.inference.patiently import CHECK, infer
from tests.inference.test_round_trip import round_trip

SPECS = Path(__file__).with_name("specs")

KEYED = """protocol Keyed
opaque Name
opaque Id
union Order: Put(id: Id), Drop
request Submit(name: Name)
output Done(name: Name)
service Store:
    orders: map Name to option Order
    operation swap(name: Name, old: option Id, order: Order): option Order:
        let before = orders[name]
        orders[name] := some order
        return before
role Client:
    async on request Submit(name) by name:
        let id = fresh Id
        await sleep(1, 2)
        let before = await Store.swap(name, none, Put(id))
        if before is none: output Done(name)
safety once: forall n: Name: not repeated(output Done(n))
"""


def text_of(name):
    return (SPECS / f"{name}.accord").read_text(encoding="utf-8")


def said(model):
    """Return the text of each atom of a model."""
    phrases = FormulaPrinter(model)
    return {w: phrases.render(w.term, name_variables(w.formals, ())) for w in vocabulary(model)}


@pytest.mark.ci
def test_lemmas_about_tasks_compile_and_keep_their_meaning():
    round_trip(text_of("commit"))


@pytest.mark.slow
def test_so_do_those_about_keyed_tasks_and_unions():
    round_trip(KEYED)


@pytest.mark.ci
def test_atoms_use_the_syntax_of_formulas():
    text = "".join(said(model_of(KEYED)).values())
    assert "c.Submit.awaits[n]" in text
    assert "c.Submit.swap_answer[n]" in text
    assert "delayed(Store.swap(n, _, _))" in text
    assert "delayed(Store.swap(_, _, _), c)" in text
    assert "Client.Submit" not in text


@pytest.mark.ci
def test_which_values_are_used_is_derived_and_not_searched_for():
    model = model_of(KEYED)
    derived = [one.text for one in declarations(model, seeds(model, Deadline(None)))]
    assert any("Submit.id[" in text and "Id.used" in text for text in derived)
    assert any("Store.orders[" in text and "Id.used" in text for text in derived)
    assert "Id.used" not in "".join(said(model).values())


def test_an_answer_is_mentioned_only_once_it_has_come_and_is_never_negated():
    atoms = said(model_of(text_of("commit")))
    answers = {word: text for word, text in atoms.items() if "Publish.swap_answer" in text}
    assert answers
    assert all("Publish.answered" in text and "Table.swap" in text for text in answers.values())
    assert all(word.neg_cost >= NEVER for word, text in atoms.items() if "Publish." in text)


@pytest.mark.ci
def test_a_lease_that_safety_does_not_need_is_left_out():
    simple = next(simplifications(model_of(text_of("jobs")))).model
    assert simple.clocks is None
    assert all(symbol.result != INT for symbol in simple.symbols)


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    ["commit", "jobs", "icechunk_fixed", "sequence", "fencing", "outbox", "idempotent_counter"],
)
def test_safety_is_proved_with_no_written_invariant(name):
    one = compile_text(text_of(name))
    found = infer(one.model)
    assert found.complete
    report = decide_claims(extended(one, found.invariants).model.without_instances, CHECK)
    assert {result.status for result in report.properties} == {"proved"}
