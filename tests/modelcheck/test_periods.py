"""A run that repeats exactly refutes a claim, and one that only seems to does not."""

import pytest
from accordant.modelcheck.instances.initial_states import starts
from accordant.modelcheck.liveness.concrete.deadlines import with_deadlines
from accordant.modelcheck.liveness.concrete.events import Events
from accordant.modelcheck.liveness.concrete.periods import repeats_for_ever
from accordant.modelcheck.liveness.concrete.runs import Environment, Run
from accordant.modelcheck.liveness.survey import with_sets
from accordant.modelcheck.sizes.scope import Scope, Sizes, with_range

from tests.compiling import model_of

PHASES = """protocol Phases
ask ready(): bool
role Node single never crashes:
    open: bool
    done: bool
    count: int
    timer flip after {flip}
    timer look after {look}
    on start:
        arm flip
        arm look
    on timeout flip:
        open := not open
        arm flip
    on timeout look:
        {code}
        arm look
eventually ends when stable{provisos}: forall n: Node: not n.done leads to n.done
"""


def repeats(flip="100", look="200", code="if open: done := true", provisos=""):
    return repeats_in(PHASES.format(**locals()))


def repeats_in(text):
    model = with_deadlines(model_of(text))
    sizes = Sizes(1, 1, ordered=2).by_name(model)
    known = with_sets(model, with_range(model, Scope(tuple(sizes.items()))))
    start = next(starts(model, known, {}, offsets=False))
    run = Run(Events(model, model.eventualities[0]), start, {})
    environment = Environment((), {}, lambda values: values[0])
    run.settle(environment, ())
    (row,) = run.owed()
    return repeats_for_ever(run, row, environment)


@pytest.mark.ci
def test_timers_that_stay_in_step_miss_the_goal_for_ever():
    assert repeats()


@pytest.mark.parametrize(
    "change",
    [
        pytest.param({"look": "205"}, id="the timers drift apart"),
        pytest.param({"look": "200 to 400"}, id="a delay is random"),
        pytest.param({"code": "count += 1\n        done := count > 999"}, id="a count grows"),
        pytest.param(
            {"code": "if ask ready(): done := true", "provisos": " with fair ready"},
            id="a question is fair",
        ),
    ],
)
def test_a_goal_that_comes_later_is_not_missed(change):
    assert not repeats(**change)


REFUSED = """protocol Refused
ask ready(): bool
request Poke
role Node single never crashes:
    done: bool
    timer look after 100
    on start: arm look
    on {event} when ask ready(): done := true
    on timeout look: arm look
eventually ends when stable with fair {fair}: forall n: Node: not n.done leads to n.done
"""


@pytest.mark.regression
@pytest.mark.parametrize(
    ("event", "fair"),
    [("timeout look", "ready"), ("request Poke", "ready, Poke")],
    ids=["timeout", "request"],
)
def test_a_handler_does_not_refuse_for_ever_on_a_fair_answer(event, fair):
    assert not repeats_in(REFUSED.format(event=event, fair=fair))
