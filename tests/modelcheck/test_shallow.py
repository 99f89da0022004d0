"""Shallow bugs are found on the evaluator, and C is compiled only where that pays."""

from pathlib import Path

import pytest
from accordant.modelcheck.bugs.bug_search import steps_for, work_of_steps
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.explore.exhaustive import ExploreOptions, look
from accordant.modelcheck.explore.searched import searched
from accordant.modelcheck.instances.needs import claim_needs
from accordant.modelcheck.sizes.scope import Scope, Sizes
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


def test_the_first_steps_of_a_small_spec_need_no_c(without_c):
    wrong, right = model_of(ELECTION.replace("durable voted", "voted")), model_of(ELECTION)
    steps = steps_for(right).first
    assert NoveltySearch(wrong).find(["one_leader"], work_of_steps(steps), steps) is not None
    assert NoveltySearch(right).find(["one_leader"], work_of_steps(steps), steps) is None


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
    found = look(model, smallest(model), ExploreOptions(claims=["in_time"]), None).found
    assert "readings of up to" in confirmed(model, found).bound
