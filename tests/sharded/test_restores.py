"""Calling a restore off."""

import asyncio
import json
import sqlite3
from contextlib import closing
from itertools import count

import pytest
from accordant_runtime.sharded import AsyncStore, Damaged, DataLoss, Store, Unavailable
from accordant_runtime.sharded.backup import replaced, restoring
from accordant_runtime.sharded.command.main import main
from accordant_runtime.sharded.links import Link

from tests.sharded.stores import FULL, URL, Died, copy, everything, rows

pytestmark = pytest.mark.ci

NEWER = {name: 100 for name in FULL if name != "k3"} | {"k0": 70, "k1": 130, "k2": [2], "new": "x"}


@pytest.fixture(autouse=True)
def newer(store):
    store.backup("file")
    store.transfer("k0", "k1", 30, id="later")
    store.put("k2", [2])
    store.delete("k3")
    store.put("new", "x")


def assert_is_called_off(store):
    assert store.abort_restore()
    assert (store.check(), everything(store)) == ([], NEWER)
    assert store.outcome("k0", "later").amount == 30


def interrupt(store, monkeypatch, file="file"):
    """Let a restore die when it has written everything."""

    async def die(_):
        raise Died

    with monkeypatch.context() as patches:
        patches.setattr(restoring._Run, "end", die)
        with pytest.raises(Died):
            store.restore(file, accept_loss=True)


def test_a_restore_that_has_written_everything_is_called_off(store, monkeypatch):
    interrupt(store, monkeypatch)
    with pytest.raises(Damaged, match="restore --abort"):
        store.get("k0")
    with pytest.raises(DataLoss, match="not empty"):
        store.restore("file")
    assert_is_called_off(store)
    assert rows("a") == len(NEWER) + 2  # with the receipt, and the deleted balance
    assert not store.abort_restore()


@pytest.mark.slow
def test_a_restore_is_called_off_after_any_write_until_it_has_finished(store, monkeypatch):
    real = Link.call

    def dying_after(allowed):
        writes = count()

        def call(link, operation, *arguments):
            if operation in ("swap", "annotate") and next(writes) >= allowed:
                raise Died
            return real(link, operation, *arguments)

        return call

    store.add("b")
    for allowed in count():
        with monkeypatch.context() as patches:
            patches.setattr(Link, "call", dying_after(allowed))
            with pytest.raises(Died):
                store.restore("file", accept_loss=True)
        if not store.check():
            break
        assert_is_called_off(store)
    assert allowed > 8
    assert not store.abort_restore()
    assert everything(store) == FULL
    assert store.backup("after").receipts == 0


@pytest.mark.slow
def test_it_is_called_off_after_other_runs_a_move_and_a_dump(store, calls, monkeypatch):
    monkeypatch.setattr(replaced, "_ROW_BYTES", 1)
    with Store("sqlite:///other/directory.db") as other:
        other.create(slots=1)
        other.put("k5", "other")
        other.backup("second")
    store.add("b")
    store.close()
    copy("directory.db", "saved")
    interrupt(store, monkeypatch)
    interrupt(store, monkeypatch, "second")
    with calls.dying("swap", 3):
        store.abort_restore()
    store.close()
    copy("saved", "directory.db")
    store.remove("a")
    assert_is_called_off(store)


@pytest.mark.slow
def test_a_running_restore_is_stopped_and_called_off(store, calls):
    swaps = count()

    async def overtaken(run):
        if next(swaps) == 5:
            async with AsyncStore(URL) as operator:
                called_off.append(await operator.abort_restore())
        return await run()

    async def restore():
        async with AsyncStore(URL) as client:
            await client.restore("file", accept_loss=True)

    called_off = []
    calls.instead["swap"] = overtaken
    with pytest.raises(Unavailable, match="called off"):
        asyncio.run(restore())
    assert (called_off, store.check(), everything(store)) == ([True], [], NEWER)


def restore_and_abort(monkeypatch, owner, step, **options):
    """Try to call a restore off before one of its steps. Return how each of the two ends."""
    real = getattr(owner, step)
    ends = []

    async def overtaken(*arguments):
        monkeypatch.setattr(owner, step, real)
        async with AsyncStore(URL) as operator:
            try:
                ends.append(await operator.abort_restore(**options))
            except DataLoss:
                ends.append("refused")
        return await real(*arguments)

    async def restore():
        async with AsyncStore(URL) as client:
            try:
                await client.restore("file", accept_loss=True)
            except Unavailable:
                return "stopped"
        return "restored"

    monkeypatch.setattr(owner, step, overtaken)
    ends.append(asyncio.run(restore()))
    return ends


def test_an_abort_that_is_refused_lets_the_restore_go_on(store, monkeypatch):
    ends = restore_and_abort(monkeypatch, restoring._Run, "write", plan="another")
    assert (ends, everything(store)) == (["refused", "restored"], FULL)


def test_a_restore_that_is_still_reading_is_reported_as_called_off(store, monkeypatch):
    ends = restore_and_abort(monkeypatch, restoring._Run, "read")
    assert (ends, store.check(), everything(store)) == ([True, "stopped"], [], NEWER)


@pytest.mark.slow
def test_a_restore_that_is_cleaning_up_is_not_reported_as_called_off(store, monkeypatch):
    ends = restore_and_abort(monkeypatch, restoring, "_delete")
    assert (ends, store.check(), everything(store)) == ([False, "restored"], [], FULL)


@pytest.mark.slow
def test_what_a_finished_restore_has_left_is_hidden_and_never_comes_back(store, monkeypatch):
    async def die(*_):
        raise Died

    with monkeypatch.context() as patches:
        patches.setattr(restoring, "_delete", die)
        with pytest.raises(Died):
            store.restore("file", accept_loss=True)
    assert store.backup("after").receipts == 0
    store.put("k0", 5)
    interrupt(store, monkeypatch)
    assert store.abort_restore()
    assert everything(store) == FULL | {"k0": 5}


@pytest.mark.slow
def test_calling_off_the_restore_of_an_earlier_version_is_a_loss(store):
    store.close()
    table = "sharded_store__directory__layout"
    with closing(sqlite3.connect("directory.db")) as file, file:
        [(text,)] = file.execute(f"SELECT value FROM {table}")
        layout = json.loads(json.loads(text)) | {"restores": 1, "is_restoring": True}
        file.execute(f"UPDATE {table} SET value = ?", [json.dumps(json.dumps(layout))])
    with pytest.raises(DataLoss, match="has kept nothing"):
        store.abort_restore()
    assert store.abort_restore(accept_loss=True)
    assert everything(store) == NEWER


@pytest.mark.slow
def test_an_interrupted_restore_shows_in_the_metrics_and_in_warnings(store, calls, caplog):
    with calls.dying("swap"):
        main(["--directory", URL, "restore", "file", "--accept-loss"])
    assert 'state="ok"} 0' in store.metrics()
    assert main(["--directory", URL, "repair"]) == 0
    assert caplog.text.count("clients are refused, since a `restore` was interrupted") == 2
    store.abort_restore()
    assert 'state="ok"} 1' in store.metrics()
    assert "creates one" not in caplog.text
    assert main(["--data", "typo", "--slots", "1", "restore", "file"]) == 0
    assert "typo/directory.db, so this creates one" in caplog.text
