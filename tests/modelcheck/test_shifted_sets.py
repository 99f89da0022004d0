"""Livelocks whose ever greater values travel in sets."""

import pytest
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.liveness.eventually import decide_eventually as decide
from accordant.modelcheck.liveness.fairness.labels import labelled
from accordant.modelcheck.liveness.graphs.livelock import can_shift_all, shiftable
from accordant.verdict import Reachable

from tests.compiling import model_of

STALE = """protocol Stale
network fifo, reliable
counter Round
request Go
message Try(rounds: set Round)
message Ok(rounds: set Round)
role Client single never crashes:
    wanted: bool
    done: bool
    round: Round
    on request Go when not wanted:
        wanted := true
        send Try({round}) to Server
        round := round.next
    on Ok(rounds) when round in rounds: done := true
    on Ok(_):
        send Try({round}) to Server
        round := round.next
role Server single never crashes:
    on Try(rounds): reply Ok(rounds)
eventually finishes: Client.wanted leads to Client.done
"""
ACCEPTED = "when round in rounds"


def verdict_on(text):
    model = model_of(text)
    return confirmed(model, decide(model, model.eventualities[0], 600.0, states=5_000).verdict)


def labelled_model(text):
    model = model_of(text)
    return labelled(model, model.eventualities[0])


@pytest.mark.slow
def test_an_answer_that_is_always_stale_is_a_livelock():
    assert verdict_on(STALE).endless.raised == ("Round",)


@pytest.mark.slow
def test_a_set_whose_members_end_the_wait_late_is_no_livelock():
    late = f"when any(r{'.previous' * 6} > zero for r in rounds)"
    assert not isinstance(verdict_on(STALE.replace(ACCEPTED, late)), Reachable)


def test_no_pass_relies_on_the_shifts_of_sets():
    asked = labelled_model(STALE)
    assert shiftable(asked, in_sets=True)
    assert not can_shift_all(asked)


def test_a_set_from_outside_may_measure_a_gap():
    text = STALE.replace("request Go\n", "request Go\nrequest Show(rounds: set Round)\n").replace(
        "    on Ok(_):",
        "    on request Show(rounds) when size(rounds) > 9: done := true\n    on Ok(_):",
    )
    assert not shiftable(labelled_model(text), in_sets=True)
