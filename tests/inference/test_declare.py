"""Inferred invariants as text: it means what the lemmas mean, and is readable."""

from math import inf

import pytest
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.printing.declare import declarations, folded
from accordant.inference.printing.grouping import meanings
from accordant.model.formulas.forms import members
from accordant.model.term import conjunction, negation
from accordant.pipeline.proof.lemmas.declarations import extended
from accordant.prove.encoding.rules import Signature
from accordant.prove.lemmas.declaration import Declaration
from accordant.prove.obligations.generation import normal_form
from accordant.prove.solvers.blocking import BlockingInstantiation
from accordant.prove.solvers.instantiation import Instantiation

from tests.compiling import compile_spec
from tests.inference.specimens import random_lemmas


@pytest.mark.slow
@pytest.mark.parametrize("name", ["three_phase_commit", "primary_backup"])
def test_lemmas_that_are_said_together_say_no_more_and_no_less(name: str) -> None:
    one = compile_spec(f"specs/{name}.accord")
    atoms = [atom for atom in vocabulary(one.model) if atom.kind != "whole"]
    groups = [m.lemmas for m in meanings(random_lemmas(atoms, 150)) if len(m.lemmas) > 1]
    assert len(groups) > 10
    said: list[Declaration] = []
    for lemmas in groups:
        said += declarations(one.model, lemmas, [declaration.name for declaration in said])
    model = extended(one, said).model
    signature = Signature(model.symbols, (), members(model))
    singles = [axiom.formula for axiom in model.axioms if axiom.origin == "single"]
    for lemmas, property_ in zip(groups, model.properties[-len(said) :], strict=True):
        together = conjunction(lemma.formula for lemma in lemmas)
        directions = [
            (together, property_.formula),
            *((property_.formula, x.formula) for x in lemmas),
        ]
        for given, then in directions:
            formulas = [normal_form(x, members(model)) for x in (*singles, given, negation(then))]
            results = (
                kind(signature, formulas, []).run(inf)
                for kind in (BlockingInstantiation, Instantiation)
            )
            assert any(r.status == "unsat" for r in results), said[groups.index(lemmas)].text


def test_a_long_line_is_broken_after_a_quantifier() -> None:
    given = "            implies (forall t: Replica:"
    then = "t in Master.chain implies Master.place[t] <= Master.place[r] or t.ready)"
    assert folded(f"{given} {then}").splitlines() == [given, " " * 16 + then]


def test_a_line_without_a_connective_stays() -> None:
    line = "    implies " + "long_" * 30
    assert folded(line) == line
