"""Compiling a spec is linear in its handlers, measured in calls of the compiler's functions."""

import cProfile
import gc

import pytest
from accordant.frontend import compile_source

from benchmarks.compiling import KINDS, spec


def calls(kind: str, handlers: int) -> dict[object, int]:
    gc.collect()  # or the destructors of what other tests have left would be counted
    with cProfile.Profile() as profile:
        compile_source(spec(kind, handlers))
    return {entry.code: entry.callcount for entry in profile.getstats()}


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_no_function_is_called_quadratically_often(kind: str) -> None:
    small, large = calls(kind, 12), calls(kind, 24)
    often = {code: count for code, count in large.items() if count > 200}
    assert len(often) > 20
    assert [code for code, count in often.items() if count > 3 * small.get(code, 0)] == []
