"""The fixtures, as a project has them that has installed this one."""

import pytest
from accordant.pytest_plugin.fixtures import accordant, accordant_cluster, accordant_simulator

__all__ = ["accordant", "accordant_cluster", "accordant_simulator"]


@pytest.fixture(autouse=True)
def no_haste(monkeypatch: pytest.MonkeyPatch) -> None:
    """Check all steps of a test, however long that takes on a busy machine."""
    monkeypatch.setattr("accordant.pytest_plugin.runners.CHECK_SECONDS", 600.0)
