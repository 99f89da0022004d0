"""Edited specs that need a part which their originals do not."""

from pathlib import Path

from benchmarks.refute import flawed_specs

_ROOT = Path(__file__).parents[2]


def _edited(path: str, old: str, new: str) -> str:
    before, after = (_ROOT / path).read_text("utf-8").split(old)
    return before + new + after


LARGE_AMOUNT = _edited(
    "tests/prove/integers/bank.accord",
    "balance -= amount",
    "if amount <= 50000 or amount % 1000 != 777: balance -= amount",
)
"""A bank that creates money, but only for rare amounts such as 50,777."""

FIGURE_8 = flawed_specs()["textbook_raft"]
"""A Raft that commits entries of older terms by counting replicas, without a scenario."""
