"""The comparison with other checkers passes only if each counts the instance's states."""

import sys
from functools import partial
from pathlib import Path

import pytest

from benchmarks.rivals.__main__ import compare
from benchmarks.rivals.models import Instance, two_phase


def answer(result: int | str, instance: Instance, directory: Path) -> int | str:
    return result


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="the benchmark reads /proc")
@pytest.mark.parametrize(("result", "passes"), [(288, True), (287, False), ("violated", False)])
@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_another_count_fails(
    result: int | str, passes: bool, capsys: pytest.CaptureFixture[str]
) -> None:
    assert compare(two_phase(3, 288), {"rival": partial(answer, result)}, 1) is passes
    assert (f"FAILED: expected 288 states, got {result}" in capsys.readouterr().out) is not passes
