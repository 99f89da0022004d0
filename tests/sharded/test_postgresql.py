"""What needs a server: passwords, and groups that hang or are read-only."""

import psycopg
import pytest
from accordant_runtime.sharded import Store, UsageError
from accordant_runtime.sharded.urls import Urls

from tests.command.running import run
from tests.servers import postgresql


@pytest.mark.parametrize(
    "url",
    [
        "postgresql://u:s%40cret@h/d?sslmode=require",
        "postgresql://u@h/d?password=s%40cret&sslmode=require",
    ],
)
def test_a_password_stays_with_its_client_and_its_server(url):
    urls = Urls("postgresql://u:other@elsewhere/d", {})
    public = urls.public(url)
    assert public == urls.private("a", public) == "postgresql://u@h/d?sslmode=require"
    urls.remember("a", url)
    assert urls.private("a", public) == f"{public}&password=s%40cret"


def test_groups_on_the_directorys_server_are_recognized():
    urls = Urls("postgresql://ada:secret@db:5432/directory", {})
    assert urls.is_with_directory("postgresql+psycopg://bob@DB/a?sslmode=require")
    assert not urls.is_with_directory("postgresql://ada@db:5433/directory")


@pytest.mark.slow
def test_the_command_puts_no_group_into_a_file_that_other_machines_cannot_reach(tmp_path):
    server = postgresql.shared()
    store = "store", "--data", tmp_path, "--directory", server.database(), "--slots", "2"
    assert run(*store, "add", "a").code == 0
    refusal = run(*store, "add", "b")
    assert refusal.code == 2
    assert "give a URL: `add b URL`" in refusal.err
    assert list(tmp_path.glob("*.db")) == []
    assert run(*store, "add", "b", server.database()).out == "moved 1 of 2 slots\n"


@pytest.mark.slow
def test_status_and_metrics_show_the_groups_that_take_no_writes():
    server = postgresql.shared()
    directory = server.database()
    urls = {name: server.database() for name in "bc"}
    with Store(directory) as store:
        store.create(slots=3)
        with pytest.raises(UsageError, match="give a URL"):
            store.add("b")
        for name, url in urls.items():
            store.add(name, url)
    with psycopg.connect(directory) as connection:
        stored = str(connection.execute("TABLE sharded_store__directory__layout").fetchall())
    assert f"//{postgresql.USER}@127.0.0.1" in stored
    assert postgresql.PASSWORD not in stored
    database = urls["b"].rpartition("/")[2]
    server.sql(f"ALTER DATABASE {database} SET default_transaction_read_only = on")
    with Store(directory) as store, psycopg.connect(urls["c"]) as blocker:
        assert [group.state for group in store.status()] == ["ok", "read-only", "ok"]
        blocker.execute("LOCK sharded_store__store__rows")
        assert 'accordant_sharded_group_state{group="c",state="hanging"} 1' in store.metrics()
