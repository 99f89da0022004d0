"""An endless exchange on a stable network that only two older messages keep going."""

import pytest
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.liveness.eventually import decide_eventually as decide
from accordant.modelcheck.sizes.scope import OLDER
from accordant.verdict import Reachable

from tests.compiling import model_of

PAIR = """
protocol Pair
message Ping
message Pong
role Node single never crashes:
    pinged: bool
    done: bool
    timer t
    on start:
        send Ping to self
        send Pong to self
        arm t
    on Ping when not pinged:
        pinged := true
        send Ping to self
    on Pong when pinged:
        pinged := false
        send Pong to self
    on timeout t: done := true
eventually ends when stable: true leads to Node.done
"""


def verdict(text, sizes):
    model = model_of(text)
    return confirmed(model, decide(model, model.eventualities[0], 120, sizes=sizes).verdict)


@pytest.mark.regression
@pytest.mark.ci
def test_the_verdict_names_the_bound_that_hides_the_exchange():
    assert verdict(PAIR, {}).budget == "up to 1 older message in an endless exchange"
    assert isinstance(verdict(PAIR, {OLDER: 2}), Reachable)
