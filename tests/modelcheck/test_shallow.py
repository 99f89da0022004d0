"""Shallow bugs are found on the evaluator, and C is compiled only where that pays."""

from pathlib import Path

import pytest
from accordant.modelcheck.background import Beside, Question
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.explicit.reachability import Sweep
from accordant.modelcheck.explicit.searched import searched
from accordant.modelcheck.instances.needs import claim_needs
from accordant.modelcheck.instances.scope import Scope, Sizes
from accordant.modelcheck.novelty.search import NoveltySearch
from accordant.modelcheck.shallow import first_look
from accordant.native import build

from tests.compiling import model_of

ELECTION = """
protocol Election

request Stand
message Ask
message Vote
output Elected

quorum Majority of Voter: 2 * size > total

role Voter:
    durable voted: option Candidate

    on Ask from candidate when voted is none:
        voted := some candidate
        send Vote to candidate

role Candidate:
    votes: set Voter

    on request Stand: broadcast Ask to Voter

    on Vote from voter:
        votes += voter
        if votes includes Majority: output Elected

safety one_leader:
    forall a, b: Candidate: output Elected at a and output Elected at b implies a = b
"""

GROWING = """
protocol Growing

request Step

role Node single:
    clock: map Node to int
    seen: list map Node to int

    on request Step:
        seen += clock
        clock[self] += 1

safety counted: forall n: Node: n.clock[n] >= 0
"""


BESIDE_A_DEADLINE = """
protocol Booking

clocks drift 1 percent

request Open
request Book(amount: int)
record Entry(amount: int, due: int)

role Node single:
    opens: option int
    entry: option Entry
    total: int

    on request Open when opens is none: opens := some (now + 9)

    on request Book(amount) when entry is none and opens is some time and time <= now:
        entry := some Entry(amount, now + 9)

    on request Book(amount) when entry is some known: total := known.amount

safety credit: Node.total != SIGNED
"""


def specimen(name):
    return model_of((Path(__file__).parent / "shallow" / f"{name}.accord").read_text("utf-8"))


def smallest(model):
    return Scope(tuple(Sizes(1, 1, 3, 3, link=2, fresh=2, call=1).by_name(model).items()))


@pytest.fixture
def without_c(monkeypatch):
    def refuse():
        raise AssertionError("C was compiled")

    monkeypatch.setattr(build, "compiler", refuse)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "claim", "most_steps"),
    [
        ("checkout", "stock_never_negative", 9),
        ("blobs", "no_dangling", 19),
        ("stamps", "in_time", 13),
        ("reservations", "never_oversold", 9),
        ("seats", "one_at_a_time", 17),
    ],
)
def test_a_shallow_bug_of_a_service_is_found_with_little_work(name, claim, most_steps):
    model = specimen(name)
    found = next(NoveltySearch(model).violations([*claim_needs(model)], 4.0))
    assert confirmed(model, found).name == claim
    assert len(found.trace.steps) <= most_steps


def test_a_small_spec_gets_a_shortest_counterexample_without_c(without_c):
    model = model_of(ELECTION.replace("durable voted", "voted"))
    found = first_look(model, ["one_leader"])["one_leader"]
    assert len(found.trace.steps) == 7
    assert found.bound == "with 1 Voter, 2 Candidate, no execution has fewer steps"


def test_a_violated_invariant_does_not_end_the_look(without_c):
    text = ELECTION.replace("durable voted", "voted")
    model = model_of(f"{text}invariant nobody_votes: forall v: Voter: v.voted is none\n")
    assert [*first_look(model, ["nobody_votes", "one_leader"])] == ["one_leader", "nobody_votes"]


def test_a_right_small_spec_costs_little(without_c):
    model = model_of(ELECTION)
    search = NoveltySearch(model)
    assert first_look(model, ["one_leader"], begun=search) == {}
    assert 0 < search.work < 0.15


@pytest.mark.slow
def test_the_search_beside_inference_continues_the_first_look():
    model = model_of(ELECTION)
    search = NoveltySearch(model)
    first_look(model, ["one_leader"], begun=search)
    before = search.work
    with Beside(Question(model, ("one_leader",), 0.1), search) as beside:
        beside.wait(60)
    assert search.work > before


def test_values_that_grow_for_ever_are_finitely_many_facts():
    model = model_of(GROWING)
    search = NoveltySearch(model)
    assert search.violation("counted", 2.0) is None
    assert search.idle


@pytest.mark.parametrize("amount", ["-1", "1"])
def test_an_amount_beside_a_deadline_keeps_its_sign(amount):
    model = model_of(BESIDE_A_DEADLINE.replace("SIGNED", amount))
    assert NoveltySearch(model).violation("credit", 1.0) is not None


@pytest.mark.parametrize("name", ["stamps", "blobs"])
def test_readings_in_answers_and_arguments_have_zones(name):
    model = specimen(name)
    instance = searched(model, smallest(model), None)
    assert instance.without is None
    assert instance.zoned


@pytest.mark.slow
def test_zones_find_a_late_call_that_carries_a_reading():
    model = specimen("stamps")
    found = Sweep(model, [smallest(model)]).violation("in_time", 20)
    assert "readings of up to" in confirmed(model, found).bound


def test_an_instance_is_compiled_only_if_it_has_many_states(without_c):
    model = model_of(ELECTION)
    small = Sweep(model, [Scope((("Voter", 1), ("Candidate", 3)))])
    assert small.violation("one_leader", 5) is None
    assert small.whole[0].states > 30
    with pytest.raises(AssertionError, match="C was compiled"):
        Sweep(model, [Scope((("Voter", 4), ("Candidate", 3)))]).violation("one_leader", 5)
