"""Facts about sets and their quorums get the verdict that evaluation on actual sets gives."""

import pytest
from accordant.finite.domains.rigid import rigid_structure, sized_carriers
from accordant.finite.reference.evaluator import evaluate
from accordant.model.sorts import IntegerSort, SetSort
from accordant.model.system import Model
from accordant.model.validate import validate
from accordant.prove.quorums.facts import prove_facts
from accordant.verdict import FactProved, FactRefuted

from tests.compiling import model_of
from tests.deciding import decide_claims

MEET = "(exists n: Node: n in p and n in q)"
TWO = "forall s, t: set Node, p: Majority of s, q: Majority of t:"


def with_fact(formula: str, threshold: str = "2 * size > total") -> Model:
    model = model_of(f"""protocol Facts
quorum Majority of Node: {threshold}
quorum Half of Node: 2 * size >= total
fact claim: {formula}
role Node
""")
    assert validate(model) == []
    return model


def holds(model: Model, nodes: int) -> bool:
    formula = model.facts[0].formula
    assert formula is not None
    structure = rigid_structure(model, sized_carriers(model, {"Node": nodes}))
    return bool(evaluate(formula, structure, {}))


@pytest.mark.slow(only=["formula3", "formula5"])
@pytest.mark.parametrize(
    "formula",
    [
        f"forall s: set Node, p, q: Majority of s: {MEET}",
        f"forall s: set Node, p: Majority of s, q: Half of s: {MEET}",
        f"{TWO} s = t implies {MEET}",
        f"{TWO} size(s - t) + size(t - s) <= 1 implies {MEET}",
        f"{TWO} s <= t and size(t) <= size(s) + 1 implies {MEET}",
        f"forall s: set Node, x: Node, p: Majority of s, q: Majority of s + {{x}}: {MEET}",
        f"forall p: Majority, q: Majority of Node: {MEET}",
        "forall s: set Node, q: Majority of s, n: Node: n in q implies n in s",
        "forall s: set Node, q: Majority of s: 2 * size(q) > size(s)",
        "forall s: set Node: s != {} implies (exists q: Majority of s: true)",
        "forall s: set Node: (forall n: Node: n in s) and (forall n: Node: n not in s) "
        "implies (exists q: Majority of s: true)",
        "forall s: set Node: size(s) = 2 implies (forall q: Majority of s: size(q) = 2)",
        "forall s, t: set Node: size(s + t) <= size(s) + size(t)",
    ],
)
def test_a_true_fact_is_proved(formula: str) -> None:
    model = with_fact(formula)
    assert all(isinstance(result.verdict, FactProved) for result in prove_facts(model))
    assert all(holds(model, nodes) for nodes in (1, 2, 3))


@pytest.mark.ci
@pytest.mark.slow(
    but=["*-1", "*Majority of t*", "forall s: set Node, q: Majority of s: size(q) = size(s)-3"]
)
@pytest.mark.parametrize(
    ("formula", "nodes"),
    [
        (f"{TWO} {MEET}", 2),
        (f"{TWO} s <= t and size(t - s) <= 2 implies {MEET}", 3),
        (f"{TWO} size(s - t) <= 1 and size(t - s) <= 1 implies {MEET}", 2),
        (f"{TWO} size(s) = size(t) and size(s) > 2 implies {MEET}", 4),
        (f"forall s: set Node, p: Majority of s, q: Majority: {MEET}", 3),
        ("forall s: set Node: exists q: Majority of s: true", 1),
        ("forall s: set Node, q: Majority of s: size(q) = size(s)", 3),
    ],
)
def test_a_false_fact_is_refuted_with_the_fewest_nodes(formula: str, nodes: int) -> None:
    model = with_fact(formula)
    verdict = prove_facts(model)[0].verdict
    assert isinstance(verdict, FactRefuted)
    assert verdict.quantities == {"Node": nodes}
    assert [holds(model, n) for n in range(1, nodes + 1)] == [True] * (nodes - 1) + [False]


def test_a_refutation_lists_the_sets() -> None:
    verdict = prove_facts(with_fact(f"{TWO} {MEET}"))[0].verdict
    assert isinstance(verdict, FactRefuted)
    assert verdict.explanation == (
        "with 2 nodes of Node, p = {2} is a Majority of {2} and q = {1} is a Majority of {1}, "
        "but claim does not hold"
    )


def test_a_threshold_must_be_monotone_in_sets_smaller_than_the_cluster() -> None:
    model = model_of("""protocol Odd
parameter f: total Node > 4
quorum Odd of Node: size = 1 and total = 2 or size > 3
fact claim: forall s: set Node, q: Odd of s: size(q) > 0
role Node
""")
    refuted = [r for r in prove_facts(model) if isinstance(r.verdict, FactRefuted)]
    assert [(result.kind, result.name) for result in refuted] == [("monotone", "Odd of a set")]


def test_a_fact_about_neighbours_needs_neither_integers_nor_a_sort_of_sets() -> None:
    model = with_fact(f"{TWO} size(s - t) + size(t - s) <= 1 implies {MEET}")
    assert not model.sorts_of(IntegerSort)
    assert not model.sorts_of(SetSort)


@pytest.mark.ci
@pytest.mark.parametrize(("assumed", "status"), [("founders != {}", "proved"), ("true", "refuted")])
def test_a_fact_about_all_sets_applies_to_a_shared_constant(assumed, status) -> None:
    model = model_of(f"""protocol Founded
quorum Majority of Node: 2 * size > total
const founders: set Node
assume someone: {assumed}
fact some_quorum: forall s: set Node: s != {{}} implies exists q: Majority of s: true
role Node:
    ready: bool = true
safety founded: exists q: Majority of founders: forall n in q: n.ready
""")
    assert decide_claims(model).status == status
