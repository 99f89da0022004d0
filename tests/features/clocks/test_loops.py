"""With clocks, the timers after a loop must not depend on the order of its iterations."""

import pytest
from accordant.diagnostics import Code, SpecError

from tests.compiling import model_of

LOOP = """
protocol Loop
clocks drift 0
enum Key: x, y
request Go
role Node:
    timer one
    timer each(key: Key)
    procedure stop(): disarm one
    on request Go:
        for key in Key:
            if key = y: {first}
            if key = x: {second}
    on timeout one: stop()
    on timeout each(_): arm one
"""


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("arm one", "disarm one"),
        ("disarm one", "arm one if idle"),
        ("arm one", "stop()"),
        ("arm each(key)", "disarm each(y)"),
        ("arm each(x)", "disarm each(x)"),
    ],
)
def test_iterations_cannot_arm_and_disarm_the_same_timer(first, second):
    text = LOOP.format(first=first, second=second)
    with pytest.raises(SpecError) as refused:
        model_of(text)
    assert Code.LOOP_DEPENDENCE in [one.code for one in refused.value.diagnostics]
    assert model_of(text.replace("clocks drift 0", "")).clocks is None


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("arm each(key)", "disarm each(key)"),
        ("arm each(key)", "disarm one"),
        ("arm one", "arm one if idle"),
    ],
)
def test_iterations_that_commute_are_accepted(first, second):
    assert model_of(LOOP.format(first=first, second=second)).clocks is not None
