"""Durable sets are written by element, also on top of the whole sets of older modules."""

import tempfile
from contextlib import closing
from pathlib import Path
from unittest.mock import patch

import pytest
from accordant.emit import emit
from accordant_runtime.node import keep
from accordant_runtime.storage.store import Identity, SqliteStore
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.emit.building import compiled, loaded, loaded_text

SPEC = "tests/emit/specs/sets.accord"
M = loaded(SPEC)
with patch("accordant.emit.code.handlers.without_copies", lambda node: node):
    COPYING = loaded_text(emit(compiled(SPEC), spec_path=SPEC, proved=False), "copying")
COLORS = st.sampled_from(M.Color)
STEPS = st.lists(st.tuples(st.sampled_from(list(M.REQUESTS)), st.booleans(), COLORS), min_size=5)
WHOLE = st.dictionaries(
    st.sampled_from([("plain", ()), ("filled", (True,)), ("filled", (False,))]),
    st.frozensets(COLORS),
)


def make(writes=(), module=M):
    return module.Node("n", module.Cluster(("n",)), writes)


def state(node):
    """Return the sets as text, in which True and 1 differ."""
    filled = [node.filled.get(key, {M.Color.RED, M.Color.GREEN}) for key in (False, True)]
    nested = [e for inner in node.nested.values() for elements in inner.values() for e in elements]
    return [sorted(map(repr, elements)) for elements in (node.plain, *filled, nested)]


def step(node, name, *fields):
    effects = node.request(M.REQUESTS[name](*fields)) or ()
    return [write for effect in effects for write in getattr(effect, "writes", ())]


@pytest.mark.slow
@given(WHOLE, STEPS)
def test_any_store_restores_the_sets(whole, steps):
    log, store = [M.Write(*place, value) for place, value in whole.items()], {}
    keep(store, log)
    node = make(log)
    for request in steps:
        writes = step(node, *request)
        log += writes
        keep(store, writes)
        assert state(make(log)) == state(make(reversed(store.values()))) == state(node)


@pytest.mark.slow
@settings(max_examples=10, deadline=None)
@given(WHOLE, STEPS, STEPS)
def test_sqlite_restores_the_sets(whole, first, second):
    old = [M.Write(*place, value) for place, value in whole.items()]
    node, identity = make(old), Identity("Sets", "", "n", "Node", "")
    with tempfile.TemporaryDirectory() as folder:
        with closing(SqliteStore(Path(folder), M, identity)) as store:
            store.commit(old)
        for steps in (first, second, ()):
            with closing(SqliteStore(Path(folder), M, identity)) as store:
                before, node = state(node), make(store.load())
                assert state(node) == before
                for request in steps:
                    store.commit(step(node, *request))


def test_only_changes_are_written_and_removed_elements_leave_the_store():
    node, store = make(), {}
    keep(store, step(node, "Add", True, M.Color.BLUE))
    assert len(store) == 3
    assert step(node, "Add", True, M.Color.BLUE) == []
    keep(store, step(node, "Remove", True, M.Color.BLUE))
    assert store == {}


@pytest.mark.ci
@given(STEPS)
def test_avoiding_copies_changes_no_result(steps):
    def run(module):
        node = make(module=module)
        for name, key, color in steps:
            effects = node.request(module.REQUESTS[name](key, module.Color(color.value)))
            told = [e.output.colors for e in effects or () if isinstance(e, module.Tell)]
            yield effects is None, [sorted(map(repr, colors)) for colors in told], state(node)

    assert list(run(M)) == list(run(COPYING))
