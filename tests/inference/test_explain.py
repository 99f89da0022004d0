"""Explanations: with and without a C compiler they hold in all states that are known."""

from array import array
from dataclasses import replace

import pytest
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.language.facts import Facts
from accordant.inference.language.lemma import Lemma
from accordant.inference.sampling.evidence import Evidence
from accordant.inference.search.explain import NEVER, Finder, _CompiledFinder, _PlainFinder, finder
from accordant.modelcheck.sizes.scope import carriers

from tests.inference.specimens import registration, smallest


def unreached() -> tuple[Evidence, Facts, bytes]:
    """Return a state that can't be reached: applicants have handles, and nothing was ever sent."""
    model = registration()
    scope = smallest(model)
    atoms = vocabulary(model)
    evidence = Evidence(model, atoms, seed=1, states=500)
    evidence.gather([scope])
    members = carriers(model, scope)
    facts = Facts.of(model, atoms, {sort: len(elements) for sort, elements in members.items()})
    texts = [str(atoms[fact.atom].term) for fact in facts.facts]
    return evidence, facts, bytes("Applicant.handles" in t and "sent" not in t for t in texts)


def asked(facts: Facts, truth: bytes) -> Finder:
    by = finder(facts, 1)
    cost = [facts.atoms[fact.atom].cost for fact in facts.facts]
    by.ask(truth, array("i", (NEVER if i in facts.empty else c for i, c in enumerate(cost))))
    return by


@pytest.fixture(params=[_CompiledFinder, _PlainFinder])
def kind(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> object:
    """The finder that there is, with a C compiler and without one."""
    if request.param is _PlainFinder:
        for module in ("search.explain", "sampling.table"):
            monkeypatch.setattr(f"accordant.inference.{module}.library", lambda: None)
    return request.param


def test_a_search_that_gives_up_says_so(kind: type[Finder]) -> None:
    evidence, facts, truth = unreached()
    by = asked(facts, truth)
    assert by.next(evidence.tables, patience=0) is None
    assert by.gave_up
    assert by.next(evidence.tables) is not None
    assert not by.gave_up


def test_what_has_no_cheapest_explanation_in_time_has_another() -> None:
    evidence, facts, truth = unreached()
    little = 1e-8
    while (found := asked(facts, truth).next(evidence.tables, patience=little)) is None:
        little *= 1.5
    assert asked(facts, truth).next(evidence.tables, 1_000, little) is None
    assert evidence.allows(Lemma.of(facts, found.facts, truth))


def test_that_there_is_one_more_node_explains_nothing(kind: type[Finder]) -> None:
    """It is so in every instance that is large enough, whatever was not seen in a smaller one."""
    model = registration()
    atoms, scope = vocabulary(model), smallest(model)
    evidence = Evidence(model, atoms, seed=1, states=500)
    evidence.gather([replace(scope, sizes=tuple((name, 1) for name, _ in scope.sizes))])
    sizes = {sort: len(elements) for sort, elements in carriers(model, scope).items()}
    facts = Facts.of(model, atoms, sizes)
    truth = bytes(len(facts.facts))  # nothing was sent, and no two elements are the same
    best = asked(facts, truth).next(evidence.tables)
    assert best is not None
    assert not Lemma.of(facts, best.facts, truth).has_idle()
    assert len(best.facts) == 3, "that two differ, and something of each"


def test_an_explanation_holds_and_needs_each_of_its_facts(kind: type[Finder]) -> None:
    evidence, facts, truth = unreached()
    by = asked(facts, truth)
    assert isinstance(by, kind)
    best = by.next(evidence.tables)
    assert best is not None
    assert evidence.allows(Lemma.of(facts, best.facts, truth))
    for fact in best.facts:
        assert not evidence.allows(Lemma.of(facts, {*best.facts} - {fact}, truth))
    by.ban(best.facts[0])
    other = by.next(evidence.tables)
    assert other is not None
    assert best.facts[0] not in other.facts
    assert other.price >= best.price
