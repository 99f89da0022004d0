"""Fixtures for model-based tests."""

import pytest
from accordant.pipeline.simulation.play import ModelBasedTest


@pytest.fixture
def no_scenarios(monkeypatch):
    """Leave out the model checker's searches, which take most of a short test's time."""
    monkeypatch.setattr(ModelBasedTest, "_executions", lambda *_: iter(()))
