"""A copy of a store's directory or group never changes the original."""

import os
import pty
import shutil
import socket
import sys
from functools import partial
from pathlib import Path

import pytest
from accordant_runtime.sharded import Damaged, DataLoss, Store, UsageError
from accordant_runtime.sharded.command.main import main
from accordant_runtime.sharded.session import Session

from tests.manual import blocks, session, shell_in
from tests.servers.copying import Clone, dumped, on, promoted
from tests.servers.postgresql import PASSWORD, PgBouncer, PostgreSQL
from tests.sharded.stores import FULL, NAMES, Died, everything
from tests.sharded.stores import copy as copy_database

pytestmark = pytest.mark.ci

ORIGINAL = "sqlite:///one/directory.db"
COPY = "sqlite:///two/directory.db"
LATER = dict.fromkeys(NAMES, 7)


def fill(store, values):
    for name, value in values.items():
        store.put(name, value)


def die(*_):
    raise Died


def held_by(url, **options):
    with Store(url, **options) as store:
        return everything(store)


@pytest.fixture(autouse=True)
def copied():
    """The group b is outside the folder, so the copy's directory lists the original."""
    with Store(ORIGINAL) as store:
        store.create(slots=4)
        store.add("b", "sqlite:///b.db")
        fill(store, FULL)
        store.backup("monday.jsonl")
        fill(store, LATER)
    shutil.copytree("one", "two")
    shutil.copy("b.db", "copy-of-b.db")


def test_a_restore_on_a_copy_is_refused_until_that_is_detached(monkeypatch):
    urls = {"b": "sqlite:///copy-of-b.db"}
    with Store(COPY) as copy:
        with pytest.raises(Damaged, match=r"the directory at .* is a copy"):
            copy.restore("monday.jsonl", accept_loss=True)
        with pytest.raises(UsageError, match="add b=URL"):
            copy.detach()
        with pytest.raises(UsageError, match="is an original"):
            copy.detach({"b": "sqlite:///b.db"}, accept_unclear=True)
        with monkeypatch.context() as dying:
            dying.setattr(Session, "update", die)
            with pytest.raises(Died):
                copy.detach(urls)
    with Store(COPY) as copy:
        assert [group.state for group in copy.status()] == ["ok", "damaged"]
        assert (copy.detach(urls), copy.detach(urls)) == (True, False)
        copy.restore("monday.jsonl", accept_loss=True)
        assert (everything(copy), copy.check()) == (FULL, [])
    with Store(ORIGINAL) as store:
        with pytest.raises(UsageError, match="is an original"):
            store.detach({"b": "sqlite:///b.db"}, accept_unclear=True)
        with pytest.raises(UsageError, match="detached"):
            store.set_url("b", urls["b"])
        assert everything(store) == LATER


def test_the_plan_of_a_copy_is_not_carried_out_on_the_original():
    with Store(COPY) as copy, Store(ORIGINAL) as store:
        with pytest.raises(UsageError, match=r"the directory at .* is an original"):
            store.detach()
        assert (copy.detach({"b": "sqlite:///copy-of-b.db"}), copy.detach()) == (True, False)
        with pytest.raises(DataLoss, match=r"for the store at .*two/directory\.db") as refusal:
            copy.restore("monday.jsonl")
        with pytest.raises(DataLoss, match="no longer"):
            store.restore("monday.jsonl", plan=refusal.value.plan)
        assert everything(store) == LATER


@pytest.fixture
def unclear(copied, monkeypatch):
    """Another machine has the directory's inode at another path, and reaches the group b."""
    monkeypatch.setattr(socket, "gethostname", lambda: "elsewhere")
    shutil.rmtree("two")
    os.rename("one", "two")


@pytest.mark.regression
def test_an_unclear_origin_stops_clients_and_destructive_commands(unclear):
    with Store(COPY) as store:
        for use in partial(everything, store), partial(fill, store, FULL), store.rebalance:
            with pytest.raises(Damaged, match="it is unclear whether the directory"):
                use()
        with pytest.raises(DataLoss, match="may be a copy"):
            store.restore("monday.jsonl", accept_loss=True)
    restore = ["--directory", COPY, "restore", "monday.jsonl", "--accept-loss"]
    assert main(restore) == main(["--directory", COPY, "remove", "b"]) == 2
    assert held_by(COPY, accept_unclear=True) == LATER
    assert main([*restore, "--accept-unclear"]) == 0
    assert main(["--directory", COPY, "confirm"]) == 0
    assert held_by(COPY) == FULL


def test_a_refused_restore_on_an_unclear_copy_pauses_no_original_group(unclear, calls):
    calls.instead["set_pause"] = die
    with Store(COPY) as store, pytest.raises(DataLoss, match="may be a copy"):
        store.restore("monday.jsonl", accept_loss=True)


def test_a_group_that_has_moved_since_the_copy_is_not_detached(monkeypatch):
    shutil.copy("b.db", "successor.db")
    os.remove("b.db")
    with Store(ORIGINAL) as store:
        store.set_url("b", "sqlite:///successor.db")
    monkeypatch.setattr(socket, "gethostname", lambda: "elsewhere")
    # With the original's inode, the copy is only unclear.
    copy_database("two/directory.db", "one/directory.db")
    shutil.rmtree("two")
    os.rename("one", "two")
    with Store(COPY) as copy, pytest.raises(UsageError, match=r"group b at .* is an original"):
        copy.detach({"b": "sqlite:///successor.db"}, accept_unclear=True)


def test_set_url_on_an_unclear_copy_tells_no_original_group(unclear):
    with Store(COPY) as store, pytest.raises(DataLoss, match="may be a copy"):
        store.set_url("a", f"sqlite:///{next(Path('two').glob('*a.db'))}")


@pytest.mark.slow
@pytest.mark.parametrize(
    "command",
    [
        "add c",
        "remove a",
        "rebalance",
        "prune 0",
        "set-url b sqlite:///moved.db --accept-loss",
        "abandon a --accept-loss",
        "repair --accept-loss",
        "restore monday.jsonl --accept-loss",
    ],
)
def test_each_destructive_command_asks_if_the_origin_is_unclear(unclear, command, capsys):
    if command.startswith("set-url"):
        os.symlink("b.db", "moved.db")
    elif command.startswith("abandon"):
        os.remove(next(Path("two").glob("*a.db")))
    elif command.startswith("repair"):
        with Store(COPY, accept_unclear=True) as store:
            copy_database("two/directory.db", "before.db")
            store.add("c", "sqlite:///c.db")
        copy_database("before.db", "two/directory.db")
    assert main(["--directory", COPY, *command.split()]) == 2
    assert "repeat the command with --accept-unclear" in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize(
    ("typed", "code", "held"), [("y\n", 0, FULL), ("\n", 2, LATER), ("\x04", 2, LATER)]
)
def test_the_question_at_a_terminal(unclear, monkeypatch, capsys, typed, code, held):
    ours, theirs = pty.openpty()
    with open(ours, "wb", buffering=0) as keyboard, open(theirs) as terminal:
        keyboard.write(typed.encode())
        monkeypatch.setattr(sys, "stdin", terminal)
        assert main(["--directory", COPY, "restore", "monday.jsonl", "--accept-loss"]) == code
    assert capsys.readouterr().err.count("Do you want to run `restore` anyway? [y/N]") == 1
    assert held_by(COPY, accept_unclear=True) == held


@pytest.mark.slow
def test_on_postgresql_a_clone_is_detached_and_a_failover_needs_no_step(monkeypatch):
    monkeypatch.setenv("PGPASSWORD", PASSWORD)
    with PostgreSQL() as server, PgBouncer(server) as pooler:
        original = server.database()
        with Store(original) as store:
            store.create(slots=4)
            store.add("b", "sqlite:///group.db")
            fill(store, LATER)
        shutil.copy("group.db", "copy-of-group.db")
        with Clone(server) as clone, Store(on(clone, original)) as copy:
            with pytest.raises(Damaged, match="is a copy"):
                copy.restore("monday.jsonl", accept_loss=True)
            assert copy.detach({"a": on(clone, original), "b": "sqlite:///copy-of-group.db"})
            copy.restore("monday.jsonl", accept_loss=True)
            assert everything(copy) == FULL
        server.restart()
        assert held_by(pooler.url(original)) == LATER
        with promoted(server) as standby:
            server.stop()
            with Store(on(standby, original)) as store:
                store.set_url("a", on(standby, original))
                assert everything(store) == LATER


@pytest.mark.slow
def test_the_manuals_drill(tmp_path):
    [text] = blocks("docs/operators/copies.md", "console")
    folder = tmp_path / "drill"
    folder.mkdir()
    with shell_in(folder) as shell:
        for command, shown in session(text):
            assert shell.run(command).splitlines() == shown


@pytest.mark.slow
def test_a_directory_that_moved_from_a_server_with_a_password_can_be_confirmed(monkeypatch):
    monkeypatch.setenv("PGPASSWORD", PASSWORD)
    with PostgreSQL() as old, PostgreSQL() as new:
        original = old.database()
        with Store(original) as store:
            store.create("a", "sqlite:///group.db", slots=4)
            fill(store, LATER)
        moved = dumped(original, new)
        old.sql("DROP DATABASE test_0 WITH (FORCE)")
        with pytest.raises(Damaged, match="store confirm"):
            held_by(moved)
        assert main(["--directory", moved, "confirm", "--accept-unclear"]) == 0
        assert held_by(moved) == LATER
