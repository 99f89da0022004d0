"""`eventually` with inputs that meet a clock, with drift and rounding, and with equal readings.

The first line of each spec gives its verdict.
"""

from pathlib import Path

import pytest
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.liveness.eventually import decide
from accordant.verdict import Possible, Reachable, Unknown

from tests.compiling import model_of

SPECS = Path(__file__).with_name("times")
VERDICTS = {"holds": Possible, "refuted": Reachable, "unknown": Unknown}
SLOW = {
    "any_parameter",
    "enough_margin",
    "least_parameter",
    "limited_by_reading",
    "passed_once",
    "resent_reading",
    "same_question",
}


def verdict(name, **options):
    model = model_of((SPECS / f"{name}.accord").read_text())
    return confirmed(model, decide(model, model.eventualities[0], 600, **options).verdict)


def case(path):
    mark = pytest.mark.slow if path.stem in SLOW else pytest.mark.ci
    return pytest.param(path, id=path.stem, marks=mark)


@pytest.mark.parametrize("path", [case(path) for path in sorted(SPECS.glob("*.accord"))])
def test_verdict(path):
    expected = path.read_text().removeprefix("# ").partition(":")[0]
    assert isinstance(verdict(path.stem), VERDICTS[expected])


@pytest.mark.ci
def test_a_lasso_names_the_parameter_that_the_solver_chose():
    assert dict(verdict("long_parameter").trace.parameters)["term"] > 200


@pytest.mark.ci
def test_a_parameter_that_is_given_has_only_that_value():
    (instance,) = verdict("long_parameter", sizes={"term": 200}).instances
    assert "term = 200" in instance.sizes
