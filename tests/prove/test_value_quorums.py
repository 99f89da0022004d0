"""Quorums of values other than nodes, whose sort may be finite or infinite."""

from itertools import combinations

import pytest
from accordant.conformance import Monitor
from accordant.finite.domains.listed_quorums import listed
from accordant.finite.domains.structure import Structure
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.steps.successors import (
    initial_structure,
    machine,
    rigid_structure,
    sized_carriers,
)
from accordant.model.system import Model
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.prove.obligations.counterexample import Context, CounterexampleFinder
from accordant.prove.quorums.facts import prove_facts
from accordant.verdict import Cause, FactProved, FactRefuted, FactResult, Obligation, Unknown
from accordant_runtime.membership import make_cluster
from accordant_runtime.simulation.simulator import simulate

from tests.compiling import ROOT
from tests.deciding import decide_claims
from tests.end_to_end.compiling import Built, build

STOCK = (ROOT / "tests/specs/stock.accord").read_text()


def built(text: str) -> Built:
    found = build(text)
    assert found is not None, text
    return found


def facts(*formulas: str) -> list[FactResult]:
    """Return the verdicts on formulas about sets of orders and of colours."""
    text = """protocol Things
opaque Order
enum Colour: Red, Green, Blue
parameter stock
quorum TooMany of Order: size > stock
quorum Full of Order: size >= stock
quorum Some of Order: size >= 1
quorum Most of Colour: 2 * size > total
role Shop
"""
    text += "".join(f"fact f{i}: {formula}\n" for i, formula in enumerate(formulas))
    return [result for result in prove_facts(built(text).model) if result.kind == "fact"]


@pytest.mark.slow
def test_facts_that_follow_from_thresholds_alone() -> None:
    found = facts(
        "forall p: TooMany: exists o: Order: o in p",
        "forall p: TooMany, o: Order: exists q: Full: forall r: Order:"
        " r in q implies r in p and r != o",
        "forall o: Order: exists p: Some: o in p",
        "forall p, q: Most: exists c: Colour: c in p and c in q",
    )
    assert [result.verdict for result in found] == [FactProved()] * 4


@pytest.mark.ci
@pytest.mark.parametrize(
    ("formula", "explanation"),
    [
        (
            "forall p, q: TooMany: exists o: Order: o in p and o in q",
            "with 2 of Order and stock = 0, {1 value} and {1 other value} are both a TooMany and "
            "are disjoint",
        ),
        ("exists p: TooMany: exists o: Order: o in p", "with 1 of Order and stock = 1"),
        ("forall p: Some: exists o: Order: o not in p", "with 1 of Order"),
        ("forall p: Most: forall c: Colour: c in p", "with 3 of Colour"),
    ],
)
def test_facts_that_depend_on_how_many_there_are(formula: str, explanation: str) -> None:
    (result,) = facts(formula)
    assert isinstance(result.verdict, FactRefuted)
    assert explanation in result.verdict.explanation


@pytest.mark.ci
def test_what_holds_of_any_number_need_not_hold_without_end() -> None:
    """All of any number of orders are a set; where there is no end of them no set has them all."""
    (result,) = facts("exists p: Some: forall o: Order: o in p")
    assert result.verdict == Unknown(
        "it does not hold if there are infinitely many Order", cause=Cause.UNSUPPORTED
    )


@pytest.mark.ci
def test_what_is_claimed_of_each_quorum() -> None:
    text = """protocol Sizes
opaque Order
enum Colour: Red, Green
quorum Few of Order: size < 3
quorum Never of Order: size < 0
quorum Three of Colour: size > 2
role Shop
"""
    found = {(r.kind, r.name): r.verdict for r in prove_facts(built(text).model)}
    refuted = {key: v.explanation for key, v in found.items() if isinstance(v, FactRefuted)}
    assert refuted == {
        ("monotone", "Few"): "0 values are a Few and 3 values are not",
        ("available", "Never"): "no number of Order is a Never",
        ("available", "Three"): "no number of Colour is a Three",
    }


def test_a_quorum_that_depends_on_a_member_of_another() -> None:
    """A state with few of the quorums that there are is no counterexample."""
    text = """protocol Inner
enum Colour: Red, Green
parameter f: 2 * f < total Shop
quorum Enough of Colour: size >= f
role Shop
safety one_will_do: exists q: Enough: exists c in q: {c} includes Enough
"""
    model = built(text).model
    finder = CounterexampleFinder(Context(model, model.properties))
    assert finder.find(Obligation("initial", "one_will_do", None)) is None


@pytest.mark.ci
def test_no_more_is_sold_than_there_is() -> None:
    assert decide_claims(built(STOCK).model, VerifyOptions(timeout=60.0)).status == "proved"


@pytest.mark.ci
def test_a_proof_does_not_take_it_that_there_are_enough() -> None:
    text = STOCK + "safety some_left:\n    exists many: TooMany: forall o: Order: o = o\n"
    report = decide_claims(built(text).model, VerifyOptions(timeout=60.0, search_seconds=60.0))
    # Nor is it refuted, since only an instance runs out of orders.
    assert [p.status for p in report.properties] == ["proved", "unknown"]


@pytest.mark.ci
def test_a_run_is_held_to_it_whatever_has_been_sold() -> None:
    for sold, broken in (("sold + order", False), ("sold", True)):
        spec = built(STOCK.replace("sold + order", sold))
        cluster = make_cluster(spec.module(), {"stock": 20})
        monitor = Monitor(spec.model)
        simulate(spec.module(), cluster, 0, steps=300, observer=monitor)
        assert [violation.name for violation in monitor.violations] == ["never_oversold"] * broken


FORMULAS = (
    "forall q: Two: exists i: Item: i in q and i not in Shop.a",
    "exists q: Two: forall i: Item: i in q implies i in Shop.a or i in Shop.b",
    "forall q: Two: (forall i: Item: i in q implies i in Shop.a)"
    " implies exists i: Item: i in q and i in Shop.b",
    "forall q: Two, i: Item: i in q and i in Shop.a implies exists j: Item: j in q and j in Shop.b",
    "exists q: Two, i: Item: i in Shop.a and i not in q"
    " and forall j: Item: j in q implies j in Shop.b",
    "forall p, q: Three: exists i: Item: i in p and i in q and i in Shop.a",
    "exists q: Two: exists i in q: i in Shop.b and (Shop.a - {i} includes Two)",
    "exists q: Two: exists i in q: not (Shop.a - {i} includes Two)",
    "Shop.a + Shop.b includes Two iff not (Shop.a - Shop.b includes Two)",
)


def states(model: Model) -> list[Structure]:
    """Return states with all sets of four items in two variables."""
    start = initial_structure(
        model, rigid_structure(model, sized_carriers(model, {"Item": 4}), parameters={})
    )
    names = {symbol.name: symbol for symbol in model.symbols}
    (shop,) = (sort for sort in start.carriers if sort.name == "Shop")
    (node,) = start.carriers[shop]
    items = next(elements for sort, elements in start.carriers.items() if sort.name == "Item")
    sets = [frozenset((node, i) for i in few) for n in range(5) for few in combinations(items, n)]
    return [
        Structure(
            start.carriers,
            {**start.relations, names["Shop.a"]: a, names["Shop.b"]: b},
            start.functions,
        )
        for a in sets
        for b in sets
    ]


@pytest.mark.slow
def test_counting_finds_what_trying_every_set_finds() -> None:
    text = "protocol Sets\nopaque Item\n"
    text += "quorum Two of Item: size >= 2\nquorum Three of Item: size >= 3\n"
    text += "role Shop single:\n    a: set Item\n    b: set Item\n"
    text += "".join(f"safety s{i}: {formula}\n" for i, formula in enumerate(FORMULAS))
    model = built(text).model
    found = states(model)
    for property_ in model.properties:
        holds = machine(model).compile(property_.formula)
        values = [holds(state) for state in found]
        assert values == [evaluate(property_.formula, state, {}) for state in found]
        assert len(set(values)) == 2, "the formula says nothing"
    assert [quorum.sort.name for quorum in listed(model)] == ["Two", "Three"]
