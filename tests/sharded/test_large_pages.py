"""Pages that do not fit into one call, and moves that are stuck."""

import asyncio
import json
from contextlib import contextmanager
from itertools import count, islice

import pytest
from accordant_runtime.replicated.spec_services import client as raft_client
from accordant_runtime.services import places
from accordant_runtime.services.connection import CallTooLarge
from accordant_runtime.sharded import (
    AsyncStore,
    Damaged,
    OutcomeUnknown,
    Store,
    Unavailable,
    UsageError,
    rebalancing,
)
from accordant_runtime.sharded.placement import moves, slot_and_page
from accordant_runtime.sharded.protocol import spec
from accordant_runtime.sharded.session import Session

from tests.servers.raft import RaftServers, in_thread
from tests.sharded.stores import FULL, URL, Died, everything, rows

pytestmark = pytest.mark.ci

LIMIT = 5000
SLOT = min(moves(dict.fromkeys(range(4), "a"), ["a", "b"]))


class Limited:
    """A connection whose calls are limited, as on Raft."""

    def __init__(self, connection, declaration):
        self._connection = connection
        self._codec = declaration.codec

    def __getattr__(self, name):
        return getattr(self._connection, name)

    def check_size(self, value):
        if len(json.dumps(self._codec.encode(value))) > LIMIT:
            raise CallTooLarge("too large")

    async def call(self, operation, arguments):
        self.check_size(tuple(arguments))
        return await self._connection.call(operation, arguments)


@pytest.fixture(autouse=True)
def limited(monkeypatch):
    """The groups with a limit."""
    groups = {"b"}
    real = places.connect

    async def connect(declaration, *arguments):
        connection = await real(declaration, *arguments)
        return Limited(connection, declaration) if declaration.group in groups else connection

    monkeypatch.setattr(places, "connect", connect)
    return groups


def fill(store, page):
    """Overfill a page of `SLOT`, and return all that the store then has."""
    names = (f"large{number}" for number in count())
    inside = (name for name in names if slot_and_page(name, 4) == (SLOT, page))
    large = dict.fromkeys(islice(inside, 3), "x" * 2000)
    for name, value in large.items():
        store.put(name, value)
    return FULL | large


@contextmanager
def as_an_earlier_version(monkeypatch):
    """It measures no page, and gives up with the page frozen."""

    async def nothing(*_, **__):
        pass

    async def die(*_):
        raise Died

    with monkeypatch.context() as patches:
        patches.setattr(Session, "require_room", nothing)
        patches.setattr(rebalancing, "_call_off", die)
        with pytest.raises(Died):
            yield


@pytest.mark.slow
def test_a_large_page_stays_or_goes_where_it_fits(store):
    expected = fill(store, 5)
    assert store.add("b") == 2
    assert rows("a") + rows("b") == len(expected)
    with pytest.raises(UsageError, match=f"slot {SLOT} is too large .* largest are 'large"):
        store.remove("a")
    assert (store.check(), everything(store)) == ([], expected)
    store.add("c")
    assert [group.name for group in store.status()] == ["b", "c"]
    assert everything(store) == expected


@pytest.mark.slow
@pytest.mark.parametrize("way_out", ["repair", "rebalance", "remove"])
@pytest.mark.parametrize("page", [0, 5, 31])
def test_a_move_that_was_left_stuck_is_reported_and_called_off(store, monkeypatch, page, way_out):
    expected = fill(store, page)
    with as_an_earlier_version(monkeypatch):
        store.add("b")
    [problem] = store.check()
    assert f"slot {SLOT} is stuck: a page" in problem
    with pytest.raises(Damaged, match="`repair` calls it off"):
        store.keys()
    if way_out == "remove":
        store.remove("b")
    else:
        getattr(store, way_out)()
    assert (store.check(), everything(store)) == ([], expected)


@pytest.mark.slow
@pytest.mark.parametrize("installs", range(5))
def test_calling_off_outlasts_its_death(store, calls, monkeypatch, installs):
    expected = fill(store, 0)
    with as_an_earlier_version(monkeypatch):
        store.add("b")
    with calls.dying("install", installs):
        store.repair()
    store.repair()
    assert (store.check(), everything(store)) == ([], expected)


def test_a_late_install_has_no_effect_after_a_repair_in_two_runs(store, calls, monkeypatch):
    async def install_late():
        async with AsyncStore(URL) as client:
            await client._session.read()
            await client._session.ask("b", "install", SLOT, 2, spec.Page(31), {})

    expected = fill(store, 31)
    with as_an_earlier_version(monkeypatch):
        store.add("b")
    with calls.dying("install", 1):
        store.repair()
    store.repair()
    asyncio.run(install_late())
    assert (store.check(), everything(store)) == ([], expected)


def test_a_page_that_grows_during_a_move_is_not_frozen(store, calls):
    async def begin_move():
        async with AsyncStore(URL) as client:
            await client._session.read()
            await rebalancing.move(client._session, SLOT, "b")

    with calls.dying("begin"):
        store.add("b")
    with calls.dying("ping"):
        asyncio.run(begin_move())
    expected = fill(store, 0)
    with pytest.raises(Damaged, match="stuck"):
        store.keys()
    assert {name: store.get(name) for name in expected} == expected
    assert "stuck" in store.check()[0]


@pytest.mark.slow
def test_a_page_that_neither_end_can_install_goes_to_a_third_group(store, limited, monkeypatch):
    expected = fill(store, 0)
    limited.add("a")
    store.close()
    with as_an_earlier_version(monkeypatch):
        store.add("b")
    with pytest.raises(UsageError, match="`add` a group"):
        store.repair()
    store.add("c")
    assert (store.check(), everything(store)) == ([], expected)


@pytest.mark.slow
def test_a_move_is_stuck_only_if_it_cannot_go_on(store, calls):
    async def full_disk(run):
        raise OutcomeUnknown("the disk is full")

    def repair_without_the_fault(plan):
        del calls.instead["install"]

    with calls.dying("install"):
        store.add("b")
    assert store.check() == []
    calls.instead["install"] = full_disk
    with Store(URL, timeout=0.1) as hasty, pytest.raises(Unavailable, match="disk is full"):
        hasty.rebalance()
    assert "stuck: the disk is full" in store.check()[0]
    assert store.repair(show=repair_without_the_fault) == 1
    assert (store.check(), everything(store), rows("b")) == ([], FULL, 0)


@pytest.mark.slow
def test_a_large_page_on_raft(store, limited, monkeypatch, tmp_path):
    limited.clear()
    monkeypatch.setattr(raft_client, "LARGEST_CALL", LIMIT)
    expected = fill(store, 5)
    with in_thread(RaftServers("sharded_documents", "Store", tmp_path / "raft", 1)) as servers:
        with as_an_earlier_version(monkeypatch):
            store.add("b", servers.url)
        assert "too large" in store.check()[0]
        store.rebalance()
        assert [group.slots for group in store.status()] == [2, 2]
        assert store.backup("file").keys == len(expected)
        assert (store.check(), everything(store)) == ([], expected)
        store.close()
