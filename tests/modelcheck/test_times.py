"""`eventually` in specs with clocks. A model that left their times out would get many wrong.

The first line of each spec says whether its claim is true, if that is known.
"""

from pathlib import Path

import pytest
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.liveness.eventually import decide_eventually as decide
from accordant.verdict import Cause, Possible, Reachable, Unknown

from tests.compiling import model_of

SPECS = Path(__file__).with_name("times")
UNTIMED = {
    "alternating_options": Possible,
    "distant_timers": Possible,
    "drifting_timers": Unknown,
    "new_optional_job": Reachable,
}
"""In these, nothing that matters reads a clock."""


def case(path):
    return pytest.param(path, id=path.stem, marks=[pytest.mark.ci] * (path.stem in UNTIMED))


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("path", [case(path) for path in sorted(SPECS.glob("*.accord"))])
def test_verdict(path):
    model = model_of(path.read_text())
    verdict = confirmed(model, decide(model, model.eventualities[0], 600).verdict)
    assert isinstance(verdict, UNTIMED.get(path.stem, Unknown))
    assert path.stem in UNTIMED or verdict.cause is Cause.UNSUPPORTED
