"""Fixtures for the tests of `coverage`."""

import pytest


@pytest.fixture(autouse=True)
def work(tmp_path, monkeypatch):
    """Each test has a directory and a cache of its own, since results of edits are cached."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("ACCORDANT_CACHE", str(tmp_path / "cache"))
