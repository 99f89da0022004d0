"""Random executions: their states can be reached, and the rare ones are among them."""

import pytest
from accordant.finite.steps.successors import machine
from accordant.inference.sampling import sizes
from accordant.inference.sampling.columns import Columns
from accordant.inference.sampling.samples import initial_states
from accordant.model.system import Model
from accordant.native.roam import Roamer
from accordant.prove.quorums.facts import prove_facts, usable
from msgspec.structs import replace

from benchmarks.sample_instance import instance
from tests.compiling import ROOT, model_of
from tests.inference.specimens import ELECTION, registration, smallest

pytestmark = pytest.mark.ci


def false_in_a_sample(model: Model, steps: int, *, free: bool = False) -> set[str]:
    """Return the names of the properties that a state breaks."""
    scope = sizes.with_free_quorums(model, smallest(model)) if free else smallest(model)
    sample = initial_states(model, scope, 1).discover(steps, 20_000, 1).sample()
    columns = Columns(model, sample)
    return {p.name for p in model.properties if columns.formula(p.formula)() != sample.all}


def test_they_come_to_the_states_that_the_evaluator_comes_to() -> None:
    model = registration()
    start = instance(model, {"Handle": 1})
    roamer = Roamer(model, start)
    states, reached = [start], {roamer.pack([start])}
    for state in states:
        for _, _, after in machine(model).successors(state):
            states += [after] * (roamer.pack([after]) not in reached)
            reached.add(roamer.pack([after]))
    found = roamer.discover(1, roamer.pack([start]), 200_000, 1_000)
    assert found == roamer.discover(1, roamer.pack([start]), 200_000, 1_000)
    found += roamer.roam(1, found, 8, 1, 1_000)
    assert {found[i : i + roamer.size] for i in range(0, len(found), roamer.size)} == reached


@pytest.mark.slow
def test_a_large_set_is_sent_and_a_leader_fills_a_gap() -> None:
    """All that is proved holds in these states, too."""
    text = (
        (ROOT / "specs/previous/multi_paxos_1.accord").read_text("utf-8")
        + """
invariant few_votes:
    forall s: set Vote, i, j: Slot, b, c: Ballot, v, w: Command:
        sent Promise(_, s) and Vote(i, b, v) in s and Vote(j, c, w) in s implies i = j or b = c

invariant no_gaps: forall v: Command: sent Accept(_, _, v) implies requested Submit(v)
"""
    )
    assert false_in_a_sample(model_of(text), 400_000) == {"few_votes", "no_gaps"}


@pytest.mark.slow
def test_of_free_quorums_the_facts_are_true_and_no_more() -> None:
    model = model_of(
        ELECTION + "invariant two: forall c: Candidate: c.won implies "
        "exists v, w: Voter: v != w and v in c.votes and w in c.votes\n"
    )
    known = replace(model, axioms=(*model.axioms, *usable(model, prove_facts(model, None))))
    assert false_in_a_sample(known, 20_000) == set()
    assert false_in_a_sample(known, 20_000, free=True) == {"two"}
    assert false_in_a_sample(model, 20_000, free=True) == {"two", "one_winner"}
