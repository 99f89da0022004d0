"""Writing candidate lemmas as declarations."""

import pytest
from accordant.deadline import Deadline
from accordant.inference.derived.analysis.flow import Flow
from accordant.inference.derived.derivation import further
from accordant.inference.derived.stating import declarations

from tests.compiling import compile_spec


@pytest.mark.slow
def test_an_option_in_a_row_is_not_split_into_cases_for_ever():
    model = compile_spec("benchmarks/broken/late_call_frees_locker.accord").model
    assert declarations(model, further(Flow(model, Deadline(None)), Deadline(None)))
