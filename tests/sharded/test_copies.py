"""A copy of a store's directory or group never changes the original."""

import shutil
import socket

import pytest
from accordant_runtime.sharded import Damaged, DataLoss, Store, UsageError
from accordant_runtime.sharded.command.main import main
from accordant_runtime.sharded.session import Session

from tests.manual import blocks, session, shell_in
from tests.servers.copying import Clone, on, promoted
from tests.servers.postgresql import PASSWORD, PgBouncer, PostgreSQL
from tests.sharded.stores import FULL, NAMES, Died, everything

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


def test_an_unclear_origin_warns_clients_and_stops_destructive_commands(monkeypatch, caplog):
    monkeypatch.setattr(socket, "gethostname", lambda: "elsewhere")
    shutil.rmtree("one")
    with Store(COPY) as store:
        assert everything(store) == LATER
        assert "it is unclear whether the directory" in caplog.text
        with pytest.raises(DataLoss, match="may be a copy"):
            store.restore("monday.jsonl", accept_loss=True)
    restore = ["--directory", COPY, "restore", "monday.jsonl", "--accept-loss"]
    assert main(restore) == main(["--directory", COPY, "remove", "b"]) == 2
    assert held_by(COPY) == LATER
    assert main([*restore, "--accept-unclear"]) == 0
    assert main(["--directory", COPY, "confirm"]) == 0
    caplog.clear()
    assert held_by(COPY) == FULL
    assert "unclear" not in caplog.text


@pytest.mark.slow
def test_on_postgresql_a_clone_is_detached_and_a_failover_needs_no_step(monkeypatch, caplog):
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
    assert "unclear" not in caplog.text


@pytest.mark.slow
def test_the_manuals_drill(tmp_path):
    [text] = blocks("docs/copies.md", "console")
    with shell_in(tmp_path) as shell:
        for command, shown in session(text):
            assert shell.run(command).splitlines() == shown
