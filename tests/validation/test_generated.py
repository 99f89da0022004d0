"""Whatever the generator writes, the validator reads: random constants and random searches."""

from random import Random

import pytest

from tests.end_to_end.test_validation import checks_of
from tests.fuzz.constant_specs import spec_of_seed
from tests.services.test_random_searches import spec_of


def assert_read(texts):
    statuses = []
    for text in texts:
        checks = checks_of(text)
        assert not [c for c in checks if c.status in ("differs", "unsupported")], text
        statuses += (check.status for check in checks)
    assert statuses.count("validated") >= 0.98 * len(statuses) > 0


@pytest.mark.slow
@pytest.mark.parametrize(
    "seeds",
    [
        pytest.param((*range(8), 151), id="few"),
        pytest.param(range(8, 400), marks=pytest.mark.soak("test_constants"), id="many"),
    ],
)
def test_constants(seeds):
    assert_read(map(spec_of_seed, seeds))


@pytest.mark.slow
@pytest.mark.parametrize(
    "seeds",
    [
        pytest.param(range(1), id="few"),
        pytest.param(range(1, 100), marks=pytest.mark.soak("test_searches"), id="many"),
    ],
)
def test_searches(seeds):
    assert_read(spec_of(Random(seed), 5) for seed in seeds)


def test_a_lookup_in_a_constant_map():
    text = """protocol ConstantMap
opaque Key
opaque Range
const range_of: map Key to Range
request Touch(key: Key)
role Node:
    durable touched: set Range
    on request Touch(key): touched += range_of[key]
"""
    assert {check.status for check in checks_of(text)} == {"validated"}
