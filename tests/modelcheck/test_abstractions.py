"""Specs on which budgets, or a model without times, could give a wrong liveness verdict."""

from pathlib import Path

import pytest
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.liveness.eventually import decide_eventually as decide
from accordant.modelcheck.sizes.scope import DUPLICATES
from accordant.verdict import Cause, Possible, Reachable, Unknown

from tests.compiling import model_of


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("name", "sizes", "expected"),
    [
        ("assumed_answer", {}, Reachable),  # a reliable message waits for ever for its answer
        ("crowded", {DUPLICATES: 1}, Reachable),  # a timer does not wait for unrelated messages
        ("budget_question", {}, Possible),  # a spent budget is no answer to a fair question
        ("crowded_question", {DUPLICATES: 1}, Possible),  # nor is a crowded link
    ],
    ids=["assumed_answer", "crowded", "budget_question", "crowded_question"],
)
def test_verdict(name, sizes, expected):
    model = model_of((Path(__file__).with_name("abstractions") / f"{name}.accord").read_text())
    assert model.eventualities
    for claim in model.eventualities:
        assert isinstance(
            confirmed(model, decide(model, claim, 120, sizes=sizes).verdict), expected
        )


@pytest.mark.regression
@pytest.mark.parametrize(
    "name",
    [
        "half_linear",  # false: one branch of the lease's length is not linear
        "rtt_outlast",  # false: a late reply lengthens the lease
        "rival_guess",  # true: an earlier handler accepts in the end
        "zeno",  # true: no time passes in the only cycle
        "zeno2",
        "zeno3",  # true, but only since clocks are rounded
        "without_timer",  # only `timers late` makes the timer fire
        "stale_option",  # false: two readings that are long ago still differ
        "ghost_deadline",  # false, but true if no timer has a deadline
        "vacuous",  # the premise needs a timer to fire early
        "lost_race",  # false: the faster timer is always armed too late
        "cancelling",  # false: huge offsets add up to a lease that is renewed
        "long_option",  # false: an option still equals the huge literal that it was given
        "computed_option",  # so it does a value computed from a reading
        "new_readings",  # false: messages with ever new readings may all be lost
    ],
)
def test_a_claim_that_depends_on_time_is_refused(name):
    model = model_of((Path(__file__).with_name("abstractions") / f"{name}.accord").read_text())
    causes = {decide(model, claim, 120).verdict.cause for claim in model.eventualities}
    assert causes == {Cause.UNSUPPORTED}


@pytest.mark.parametrize(
    ("clause", "expected"), [(" with fair ok", Possible), (" when stable", Unknown)]
)
def test_a_message_that_waits_for_an_answer(clause, expected):
    text = (Path(__file__).with_name("abstractions") / "assumed_answer.accord").read_text()
    model = model_of(text.replace("ends:", f"ends{clause}:"))
    assert isinstance(decide(model, model.eventualities[0], 120).verdict, expected)


@pytest.mark.regression
@pytest.mark.ci
def test_links_are_not_collapsed_if_a_message_can_hold_up_others():
    model = model_of((Path(__file__).with_name("abstractions") / "held_up.accord").read_text())
    found = decide(model, model.eventualities[0], 120, states=20_000).verdict
    assert found.budget.startswith("up to 2 crashes")  # it stalls after nine
