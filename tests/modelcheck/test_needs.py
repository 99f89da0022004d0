"""The sizes that claims need, and the order in which a search takes instances."""

from itertools import islice
from pathlib import Path

import pytest
from accordant.deadline import Deadline, spend
from accordant.frontend import compile_file
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.modelcheck.circuits.transition import State
from accordant.modelcheck.instances.enumeration import growing_scopes
from accordant.modelcheck.instances.needs import (
    claim_needs,
    is_inductive,
    minimum_sizes,
)
from accordant.modelcheck.sizes.agenda import Agenda
from accordant.modelcheck.sizes.scope import uniform_scopes, with_parameters
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.turns import interleave
from msgspec.structs import replace

from tests.compiling import compile_spec, model_of
from tests.deciding import decide_claims

TERMS = Path(__file__).parents[2] / "benchmarks/broken/terms_broken.accord"

SHELF = """protocol Shelf
opaque Item
ordered Rank
request Put(item: Item, rank: Rank)
role Node:
    durable items: set Item
    durable ranks: set Rank
    durable last: option Item
    durable top: Rank
    on request Put(item, rank):
        items += item
        ranks += rank
        last := some item
        top := rank
"""
THREE = (
    "forall n: Node, a, b, c: Item: "
    "a in n.items and b in n.items and c in n.items implies a = b or b = c or a = c"
)


NOTES = """        broadcast Note to Node
    on Note: pass
safety claim: forall n: Node: n.top = zero
"""


def shelf(formula):
    return model_of(f"{SHELF}safety claim: {formula}\n")


def scope_of(model, **sizes):
    return next(growing_scopes(model, sizes))


@pytest.mark.parametrize(
    ("formula", "needs"),
    [
        ("forall n: Node, a: Item: a in n.items", {}),
        ("forall n: Node, a, b: Item: a in n.items and b in n.items implies a = b", {"Item": 2}),
        ("forall m, n: Node: m.top = n.top", {"Node": 2, "Rank": 2}),
        ("forall n: Node: n.top = zero", {"Rank": 2}),
        (THREE, {"Item": 3}),
        ("not exists m, n: Node, a: Item: m != n and a in m.items and a in n.items", {"Node": 2}),
        ("forall n: Node, a, b: Rank: zero < a and a < b implies b in n.ranks", {"Rank": 3}),
        ("forall m: Node: exists n: Node: m != n", {}),
        ("forall m, n: Node: m = n or m != n", {}),
    ],
)
def test_a_formula_gives_least_sizes(formula, needs):
    assert claim_needs(shelf(formula)) == {"claim": needs}


def test_several_claims_need_what_each_of_them_needs():
    model = model_of(
        f"{SHELF}safety three: {THREE}\n"
        "safety same: forall m, n: Node, a, b: Item: a in m.items and b in n.items implies a = b\n"
    )
    assert minimum_sizes(model, ["three"]) == {"Item": 3}
    assert minimum_sizes(model) == {"Item": 2}


def test_an_assertion_has_needs():
    model = model_of(f"{SHELF}        assert forall other in items: other = item\n")
    assert [*claim_needs(model).values()] == [{"Item": 2}]


@pytest.mark.ci
@pytest.mark.parametrize("name", ["paxos", "shard_transfer", "raft_election"])
def test_the_solver_finds_no_violating_state_below_the_least_sizes(name):
    model = replace(compile_spec(f"specs/{name}.accord").model, actions=())
    usual, needs, checked = next(uniform_scopes(model, 3)), claim_needs(model), 0
    for sort, size in {pair for own in needs.values() for pair in own.items()}:
        for scope in with_parameters(model, usual.resized(sort, size - 1).sizes):
            state = State(model, scope)
            state.circuit.require(state.clauses)
            for claim in (p for p in model.properties if needs[p.name].get(sort) == size):
                broken = -state.before.closed(claim.formula)
                assert not state.circuit.solve([broken], Deadline(None)), claim.name
                checked += 1
    assert checked


def test_a_bug_that_needs_more_values_than_usual_is_found():
    found = ViolationSearch(shelf(THREE)).find_violation("claim", 120)
    assert len(found.trace.steps) == 3


def test_a_bug_may_need_sizes_that_the_formula_does_not_show():
    model = model_of(
        SHELF
        + "        crowded := exists a, b, c in items: a != b and b != c and a != c\n"
        + "    durable crowded: bool\n"
        + "safety claim: forall n: Node: not n.crowded\n"
    )
    assert claim_needs(model) == {"claim": {}}
    assert is_inductive(model, scope_of(model, Item=2), None, 600) is True
    assert is_inductive(model, scope_of(model, Item=3), None, 600) is False
    report = decide_claims(model, VerifyOptions(counterexample_seconds=120))
    assert report.status == "refuted"


def test_a_violated_initial_state_or_assertion_is_not_inductive():
    for model in (
        shelf("forall n: Node, a: Item: a in n.items"),
        model_of(f"{SHELF}        assert rank = zero\n"),
    ):
        assert is_inductive(model, scope_of(model), None, 600) is False


def attempts(is_small, scopes):
    """Yield the instances of an agenda whose attempts each take one unit of work."""

    def search(scope):
        while True:
            spend(1.0)
            agenda.entries[scope].end_attempt(is_small(scope))
            yield scope

    agenda = Agenda(search, scopes)
    return interleave((), lambda _: agenda.choose())


def test_instances_are_taken_in_order_while_they_finish():
    planned = [*islice(growing_scopes(compile_file(TERMS).model), 6)]
    assert [*attempts(lambda scope: True, planned)] == planned


def test_a_small_unfinished_instance_gets_more_attempts_than_a_large_one():
    small, large = (scope_of(shelf("true"), Item=n) for n in (2, 3))
    taken = [*islice(attempts(lambda scope: False, [large, small]), 30)]
    assert taken[:2] == [large, small]
    assert taken.count(small) == 2 * taken.count(large)


def test_a_third_node_is_tried_before_longer_links():
    model = model_of(SHELF.replace("\n", "\nnetwork fifo\nmessage Note\n", 1) + NOTES)
    link = model.positions.name
    planned = [
        dict(scope.sizes) for scope in islice(growing_scopes(model, {"Item": 1, "Rank": 2}), 12)
    ]
    assert planned.index({**planned[0], "Node": 3}) < planned.index({**planned[0], link: 2})
