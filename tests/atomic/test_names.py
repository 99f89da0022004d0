"""The names of prepared transactions are stored, and decide which ones a sweeper may touch."""

import pytest
from accordant_runtime.atomic import names
from accordant_runtime.atomic.protocol import spec

LOG = "0123456789abcdef"
TX = spec.Tx(1700000000000, "f" * 32)
STORED = f"accordant:{LOG}-1700000000000-{'f' * 32}:east"


def test_a_branch_keeps_its_stored_name():
    assert names.branch_name(LOG, TX, "east") == STORED
    assert names.read_branch_name(STORED) == (LOG, TX, "east")


@pytest.mark.parametrize(
    "name",
    ["_sa_1234", "accordant:1:east", f"my_{STORED}", f"{STORED}'", STORED.replace("-17", "-017")],
)
def test_any_other_name_is_not_ours(name):
    assert names.read_branch_name(name) is None
