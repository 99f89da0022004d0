"""A large state: the log is shortened, and writes go on meanwhile."""

import asyncio
from pathlib import Path

import pytest

from benchmarks.kv.large import measure


@pytest.mark.slow
def test_a_state_of_half_a_gigabyte(tmp_path: Path) -> None:
    found = asyncio.run(measure(500_000, 1000, tmp_path))
    assert found.memory < 2 * found.state
