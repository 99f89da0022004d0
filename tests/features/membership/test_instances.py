"""Quorums of a set and shared constants in finite structures, and in conformance checking."""

import random
from dataclasses import replace
from itertools import combinations, product
from operator import eq, ge, gt, le, lt, ne
from typing import Any

import pytest
from accordant.conformance import Monitor
from accordant.finite.domains.set_quorums import Pairs
from accordant.finite.domains.structure import Structure
from accordant.finite.fast.compiled import compile_formula
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.steps.successors import initial_structure, rigid_structure, sized_carriers
from accordant.model.system import Model
from accordant.model.term import BOOL, Sort
from accordant.modelcheck.instances.initial_states import are_all, starts
from accordant.native.symmetry import symmetric_sorts
from accordant_runtime.membership import make_cluster
from accordant_runtime.simulation.simulator import simulate

from tests.compiling import ROOT, compile_spec, model_of
from tests.flawed.cases import compiled, module

SPECS = "tests/features/membership/specs"


def model_with(formula: str) -> Model:
    return model_of(f"""protocol Sets
ghost a: set Node
ghost b: set Node
quorum Majority of Node: 2 * size > total
fact used: forall s: set Node, q: Majority of s, n: Node: n in q implies n in s
safety claim: {formula}
role Node
""")


def state(model: Model, nodes: int, a: Any, b: Any) -> Structure:
    start = initial_structure(model, rigid_structure(model, sized_carriers(model, {"Node": nodes})))
    given = {"ghost.a": a, "ghost.b": b}
    rows = {
        symbol: frozenset((f"Node{place}",) for place in given[symbol.name])
        for symbol in model.symbols
        if symbol.name in given
    }
    return replace(start, relations={**start.relations, **rows})


def subsets(nodes: int) -> list[set[int]]:
    return [set(c) for size in range(nodes + 1) for c in combinations(range(nodes), size)]


@pytest.mark.parametrize(
    ("formula", "meaning"),
    [
        ("a includes Majority of b", lambda a, b: 2 * len(a & b) > len(b)),
        ("a includes Majority of Node", lambda a, b: len(a) > 1),
        ("a includes Majority of {}", lambda a, b: False),
        ("a includes Majority of b - a", lambda a, b: False),
        ("forall q: Majority of b: exists n in q: n in a", lambda a, b: 2 * len(b - a) <= len(b)),
        (
            "exists q: Majority of b: exists m: Node: forall n in q: n in a and n != m",
            lambda a, b: any(2 * len(a & b - {m}) > len(b) for m in range(3)),
        ),
        ("exists q: Majority of b: size(q) = 2", lambda a, b: len(b) >= 2),
        *(
            (
                f"size(a - b) + size(b - a) {sign} {bound}",
                lambda a, b, compare=compare, bound=bound: compare(len(a ^ b), bound),
            )
            for (sign, compare), bound in product(
                {"<": lt, "<=": le, "=": eq, "!=": ne, ">": gt, ">=": ge}.items(), (0, 2)
            )
        ),
        ("size(a) + size(b) + 1 <= 3", lambda a, b: len(a) + len(b) <= 2),
        ("2 - size(a) < size(a - b)", lambda a, b: 2 - len(a) < len(a - b)),
    ],
)
def test_both_evaluators_give_a_formula_its_meaning(formula: str, meaning: Any) -> None:
    model = model_with(formula)
    term = model.properties[0].formula
    quick = compile_formula(term)
    for a, b in product(subsets(3), repeat=2):
        counted = state(model, 3, a, b)
        listed = replace(counted, relations={s: frozenset(r) for s, r in counted.relations.items()})
        assert {evaluate(term, counted, {}), quick(counted), quick(listed)} == {meaning(a, b)}


def test_a_large_structure_lists_no_quorum() -> None:
    model, chance = model_with("a includes Majority of b"), random.Random(0)
    quick = compile_formula(model.properties[0].formula)
    for _ in range(5):
        a, b = (set(chance.sample(range(9), 6)) for _ in range(2))
        structure = state(model, 9, a, b)
        assert quick(structure) == (2 * len(a & b) > len(b))
        assert "listed" not in vars(structure.carriers[Sort("Majority of a set")])


@pytest.mark.slow
def test_a_run_of_nine_nodes_conforms_without_listing_quorums(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.delattr(Pairs, "listed")
    path = ROOT / "specs/logless_reconfiguration.accord"
    code, monitor = module(path), Monitor(compiled(path).model)
    run = simulate(code, make_cluster(code, {"Node": 9}), 1, steps=300, observer=monitor)
    assert monitor.violations == []
    assert run.outputs


@pytest.mark.slow
@pytest.mark.parametrize("name", ["first_holder", "view_leader", "joint_election"])
def test_the_generated_code_conforms(name: str) -> None:
    path = ROOT / SPECS / f"{name}.accord"
    code, monitor = module(path), Monitor(compiled(path).model)
    for seed in range(4):
        simulate(code, make_cluster(code, {"Node": 5}), seed, steps=150, observer=monitor)
        assert monitor.violations == []


@pytest.mark.parametrize(
    ("name", "sizes", "classes", "named"),
    [
        ("single_change", {"Node": 3}, 6, 24),
        ("joint_election", {"Node": 3}, 20, 64),
        ("view_leader", {"Node": 3, "View": 3}, 5, 27),
    ],
)
def test_instances_begin_with_one_value_per_symmetry_class(
    name: str, sizes: dict[str, int], classes: int, named: int
) -> None:
    model = compile_spec(f"{SPECS}/{name}.accord").model
    carriers = {BOOL: (False, True), **sized_carriers(model, sizes)}
    assert are_all(model, carriers, {})
    assert len(list(starts(model, carriers, {}))) == classes
    assert len(list(starts(model, carriers, {}, faulty={}))) == named


def test_nodes_are_symmetric_unless_a_constant_tells_them_apart() -> None:
    model = compile_spec(f"{SPECS}/joint_election.accord").model
    carriers = {BOOL: (False, True), **sized_carriers(model, {"Node": 3})}
    sets = [symbol for symbol in model.symbols if symbol.declared in ("before", "after")]
    for start in starts(model, carriers, {}):
        alike = all(len(start.relations[symbol]) in (0, 3) for symbol in sets)
        assert symmetric_sorts(model, start) == ((Sort("Node"),) if alike else ())
