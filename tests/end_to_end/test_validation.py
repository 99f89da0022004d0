"""The validator on random specs: it reads all that the emitter writes, and validates most."""

from itertools import islice

import pytest
from accordant.diagnostics import Source, SpecError
from accordant.emit import emit
from accordant.frontend import compile_source
from accordant.validation.validator import INTERNAL, validate

from tests.end_to_end.specs import specs


def checks_of(text):
    compiled = compile_source(Source("random.accord", text))
    module = emit(compiled.protocol, spec_path="random.accord", proved=False)
    return validate(module, compiled.protocol, compiled.model).checks


@pytest.mark.ci
@pytest.mark.slow(but=["2000010-5"])
@pytest.mark.parametrize(
    ("first", "count"),
    [
        (1000, 5),
        (2_000_010, 5),
        (1005, 60),
        pytest.param(2_000_015, 40, marks=pytest.mark.soak("test_random_specs_validate")),
    ],
)
def test_random_specs_validate(first, count):
    statuses = []
    for seed, text in islice(specs(first), count):
        try:
            checks = checks_of(text)
        except SpecError:  # too large to lower
            continue
        assert not [c for c in checks if c.status in ("differs", "unsupported")], seed
        assert not [c for c in checks if INTERNAL in c.reason], seed
        statuses += (check.status for check in checks)
    assert statuses.count("validated") >= 0.98 * len(statuses) > 0


def test_a_handler_of_a_message_that_is_never_sent_is_no_difference():
    """On a FIFO link its guard is false in the model, although the code would accept it."""
    text = """\
protocol P
request Go
message Note(number: option int) fifo
role Node:
    last: option int = none
    on request Go: send Note(some 1) to self
    on Note(number): last := number
"""
    assert {check.status for check in checks_of(text)} == {"validated"}
