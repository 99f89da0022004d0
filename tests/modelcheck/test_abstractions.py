"""Specs on which budgets and zones could give a wrong liveness verdict."""

from pathlib import Path

import pytest
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.instances.scope import DUPLICATES
from accordant.modelcheck.liveness.eventually import decide
from accordant.verdict import Possible, Reachable, Unknown

from tests.compiling import model_of


@pytest.mark.ci
@pytest.mark.parametrize(
    ("name", "sizes", "expected"),
    [
        ("half_linear", {}, Reachable),  # one branch of the lease's length is not linear
        ("extended", {}, Possible),  # such a lease still ends
        ("rtt_outlast", {}, Reachable),  # a late reply lengthens the lease
        ("fenced", {}, Reachable),  # each lease, with a greater token, ends before its work
        ("rival_guess", {}, Possible),  # an earlier handler accepts in the end
        ("zeno", {}, Possible),  # no time passes in the only cycle
        ("zeno2", {"Client": 1}, Possible),
        ("zeno3", {}, Unknown),  # true, but only since clocks are rounded
        ("without_timer", {}, Unknown),  # only `timers late` makes the timer fire
        ("assumed_answer", {}, Reachable),  # a reliable message waits for ever for its answer
        ("crowded", {DUPLICATES: 1}, Reachable),  # a timer does not wait for unrelated messages
        ("budget_question", {}, Possible),  # a spent budget is no answer to a fair question
        ("crowded_question", {DUPLICATES: 1}, Possible),  # nor is a crowded link
        ("stale_option", {}, Reachable),  # two readings that are long ago still differ
        ("ghost_deadline", {}, Unknown),  # false, but true if no timer has a deadline
        ("once_reading", {}, Possible),  # a lease in a message that arrives at most once
        ("vacuous", {}, Unknown),  # the premise needs a timer to fire early
        ("lost_race", {}, Unknown),  # false: the faster timer is always armed too late
        ("forever", {}, Possible),  # a lease of 31 years ends too
        ("listed", {}, Possible),  # a lease from a growing list of readings
        ("carried", {}, Reachable),  # a message with a set renews the lease for ever
        ("scaled", {}, Possible),  # the clock passes multiples and quotients of a reading
        ("outrun", {}, Reachable),  # the first poll comes too late, and so do all others
        ("cancelling", {}, Reachable),  # huge offsets add up to a lease that is renewed
        ("long_option", {}, Reachable),  # an option still equals the huge literal that it was given
        ("computed_option", {}, Reachable),  # so it does a value computed from a reading
    ],
)
def test_verdict(name, sizes, expected):
    model = model_of((Path(__file__).with_name("abstractions") / f"{name}.accord").read_text())
    assert model.eventualities
    for claim in model.eventualities:
        assert isinstance(
            confirmed(model, decide(model, claim, 120, sizes=sizes).verdict), expected
        )


@pytest.mark.parametrize(
    ("clause", "expected"), [(" with fair ok", Possible), (" when stable", Unknown)]
)
def test_a_message_that_waits_for_an_answer(clause, expected):
    text = (Path(__file__).with_name("abstractions") / "assumed_answer.accord").read_text()
    model = model_of(text.replace("ends:", f"ends{clause}:"))
    assert isinstance(decide(model, model.eventualities[0], 120).verdict, expected)


@pytest.mark.ci
@pytest.mark.parametrize(("reading", "expected"), [("now", Reachable), ("1", Possible)])
def test_messages_with_ever_new_readings_may_all_be_lost(reading, expected):
    text = (Path(__file__).with_name("abstractions") / "new_readings.accord").read_text()
    model = model_of(text.replace("Ask(now)", f"Ask({reading})"))
    verdict = decide(model, model.eventualities[0], 120).verdict
    assert isinstance(confirmed(model, verdict), expected)


@pytest.mark.ci
def test_links_are_not_collapsed_if_a_message_can_hold_up_others():
    model = model_of((Path(__file__).with_name("abstractions") / "held_up.accord").read_text())
    found = decide(model, model.eventualities[0], 120, states=20_000).verdict
    assert found.budget.startswith("up to 2 crashes")  # it stalls after nine


@pytest.mark.ci
def test_messages_that_a_tick_could_merge_pass_only_if_collapsed():
    model = model_of((Path(__file__).with_name("abstractions") / "two_readings.accord").read_text())
    (instance,) = decide(model, model.eventualities[0], 120).verdict.instances
    assert "any link capacity" in instance.sizes
