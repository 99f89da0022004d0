"""Versions of the ledger, built once."""

from types import SimpleNamespace

import pytest

from tests.features.live_upgrades.versions import LEDGER, LEDGER_2, build


@pytest.fixture(scope="session")
def ledger(tmp_path_factory: pytest.TempPathFactory) -> SimpleNamespace:
    """The `old` module, and the new one as `new` (also reversible), `stop` and `unproved`."""
    directory = tmp_path_factory.mktemp("ledger")
    return SimpleNamespace(
        directory=directory,
        old=build(directory, "old", LEDGER),
        new=build(directory, "new", LEDGER_2, "old", rollback=True),
        stop=build(directory, "stop", LEDGER_2, "old", proved="stop"),
        unproved=build(directory, "unproved", LEDGER_2, "old", proved=None),
    )
