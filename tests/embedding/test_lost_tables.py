"""A node does not create again what it has used, so that a restore can bring it back."""

import asyncio
import re

import pytest
from accordant_runtime import HostError, HostOptions, ServiceError, start
from accordant_runtime.host.calls import submissions

from tests.embedding.tallies import PATIENCE, Store, logged, tally
from tests.embedding.test_submit import KINDS, TABLE, Database
from tests.servers import postgresql

VERSIONS = "tally__store___versions"


@pytest.fixture(params=KINDS)
def database(request, tmp_path):
    return Database(request.param, tmp_path)


def tables(database):
    if database.kind == "sqlite":
        return database.sql("SELECT name FROM sqlite_master WHERE type = 'table'")
    return database.sql("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")


def lose(database):
    """Leave an empty database in PostgreSQL, and no file in SQLite."""
    if database.kind == "sqlite":
        for file in database.path.parent.glob(f"{database.path.name}*"):
            file.unlink()
    else:
        name = database.url.rpartition("/")[2]
        postgresql.shared().sql(f"DROP DATABASE {name} WITH (FORCE)")
        postgresql.shared().sql(f"CREATE DATABASE {name}")


def named(directory, store, **options):
    return start(
        tally(),
        "f1",
        data=directory / "f1",
        role="Front",
        services={"Store": store},
        options=HostOptions(**options),
    )


def refusal(directory, store, **options):
    """Return the option `rebind` that a node advises when it refuses to start."""
    with (
        pytest.raises(ServiceError, match="has used the instance") as refused,
        named(directory, store, **options),
    ):
        pass
    return dict(re.findall(r"--rebind (\S+)=(\w+)", str(refused.value)))


@pytest.mark.regression
def test_a_running_node_does_not_create_its_table_of_requests_again(database, monkeypatch):
    monkeypatch.setattr(submissions, "POLL", 0.01)

    async def main():
        async with start(tally(), role="Front", services={"Store": database.url}) as node:
            if database.kind == "sqlite":
                database.sql(f"DROP TABLE {TABLE}")
            else:
                lose(database)
            async with asyncio.timeout(PATIENCE):
                while node.host.is_running and (TABLE,) not in tables(database):
                    await asyncio.sleep(0.01)
            assert (TABLE,) not in tables(database)
            assert not node.health().ok
            with pytest.raises(HostError, match=r"no such table\. Correct the URL, or restore"):
                await node.wait()

    asyncio.run(main())


@pytest.mark.regression
@pytest.mark.ci
def test_a_restarted_node_creates_its_table_of_requests_only_on_purpose(database, tmp_path, capsys):
    with named(tmp_path, database.url):
        pass
    database.sql(f"DROP TABLE {TABLE}")
    rebind = refusal(tmp_path, database.url)
    assert refusal(tmp_path, database.url, rebind={"submissions": "other"}) == rebind
    assert (TABLE,) not in tables(database)
    with named(tmp_path, database.url, rebind=rebind):
        pass
    assert len(logged(capsys, "table rebound")) == 1
    with named(tmp_path, database.url) as node:
        database.submit(node, tally().Add("k"))
        assert next(node.outputs(timeout=PATIENCE)).key == "k"
    database.sql(f"DROP TABLE {TABLE}")
    assert refusal(tmp_path, database.url, rebind=rebind) != rebind


@pytest.mark.ci
@pytest.mark.parametrize(
    ("option", "names"),
    [("versions", ["versions.Store"]), ("submissions", ["versions.Store", "submissions"])],
)
def test_a_restarted_node_leaves_a_lost_database_empty(database, option, names, tmp_path):
    options = {option: database.url}
    with named(tmp_path, Store(), **options):
        pass
    created = sorted(tables(database))
    lose(database)
    rebind = refusal(tmp_path, Store(), **options)
    assert not database.path.exists()
    assert tables(database) == []
    assert refusal(tmp_path, Store(), **options) == rebind  # now SQLite has an empty file
    assert tables(database) == []
    if option == "submissions":
        rebind |= refusal(tmp_path, Store(), **options, rebind=rebind)
    assert list(rebind) == names
    with named(tmp_path, Store(), **options, rebind=rebind):
        pass
    assert (VERSIONS,) in created
    assert sorted(tables(database)) == created


@pytest.mark.ci
def test_no_file_is_made_for_a_lost_table_of_requests(tmp_path):
    database = Database("sqlite", tmp_path)
    store = f"sqlite:///{tmp_path}/store.db"
    with named(tmp_path, store, submissions=database.url):
        pass
    lose(database)
    assert list(refusal(tmp_path, store, submissions=database.url)) == ["submissions"]
    assert not database.path.exists()


@pytest.mark.ci
def test_a_rebound_service_gets_a_new_table_of_requests(database, tmp_path):
    with named(tmp_path, database.url):
        pass
    lose(database)
    rebind = refusal(tmp_path, database.url)
    assert list(rebind) == ["Store"]
    assert tables(database) == []
    with named(tmp_path, database.url, rebind=rebind):
        assert (TABLE,) in tables(database)
