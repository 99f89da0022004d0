"""A store on SQLite in the test's folder."""

import pytest
from accordant_runtime.sharded import Store, session

from tests.sharded.stores import NAMES, URL, Calls


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(session, "FRESH", 0.1)


@pytest.fixture
def store():
    with Store(URL) as store:
        store.create(slots=4)
        for name in NAMES:
            store.put(name, 100)
        yield store


@pytest.fixture
def other():
    """Another client."""
    with Store(URL) as store:
        yield store


@pytest.fixture
def calls(monkeypatch):
    return Calls(monkeypatch)
