"""After ALTER TABLE has rewritten a table, PostgreSQL shows it as empty to older snapshots."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial

import pytest
from accordant_runtime import Rows
from accordant_runtime.services import places
from accordant_runtime.services.engines.postgresql import open_database
from accordant_runtime.services.snapshots import Reading

from tests.servers.postgresql import shared, wait_until
from tests.services.mapped.support import application, opened, sql, unchecked
from tests.services.test_mapping import ITEMS, call, items, reflected, shop

pytestmark = pytest.mark.ci

WAITING = """SELECT 1 FROM pg_locks WHERE NOT granted
    AND database = (SELECT oid FROM pg_database WHERE datname = current_database())"""


def rewrite(table):
    return f"ALTER TABLE {table} ADD token uuid DEFAULT gen_random_uuid()"


def during_migration(url, statements, work):
    """Return the result of work that begins after the first statement, and waits for a lock."""
    with ThreadPoolExecutor(1) as thread, closing(application(url)) as migration:
        with migration.transaction():
            migration.execute(statements[0])
            result = thread.submit(work)
            wait_until(lambda: result.done() or sql(url, WAITING))
            for text in statements[1:]:
                migration.execute(text)
        return result.result()


def call_during_migration(url, place, statements, *words):
    async def main():
        loop = asyncio.get_running_loop()
        async with opened(shop(), place) as connection:

            def work():
                return asyncio.run_coroutine_threadsafe(connection.call(*words), loop).result()

            return await asyncio.to_thread(during_migration, url, statements, work)

    return asyncio.run(main())


@pytest.mark.regression
@pytest.mark.parametrize("table", ["items", "shop__store__total"])
def test_a_call_sees_the_rows_of_a_table_that_is_being_rewritten(table):
    url = shared().database()
    tables = items(url, ITEMS)
    assert call(tables, "add", "a", 5) == 5
    words = ("add", ("a", 0)) if table == "items" else ("calls", ())
    answer = call_during_migration(url, tables, [rewrite(table)], *words)
    assert answer == (5 if table == "items" else 1)


@pytest.mark.regression
def test_a_query_that_is_repeated_sees_the_rows_of_a_table_that_is_being_rewritten():
    url = shared().database()
    sql(url, ITEMS, "INSERT INTO items VALUES ('a', 1)")
    with closing(open_database(url, ["items"])) as server:
        query = partial(server.run, [("SELECT id FROM items", ())])
        assert query() == during_migration(url, [rewrite("items")], query) == [[("a",)]]


@pytest.mark.regression
@pytest.mark.parametrize("table", ["items", "shop__store__stock"])
def test_a_reader_sees_the_rows_of_a_table_that_is_being_rewritten(table):
    url = shared().database()
    place = items(url, ITEMS) if table == "items" else url
    call(place, "add", "a", -5)
    reading = Reading(shop().module, "Store")
    code = during_migration(url, [rewrite(table)], lambda: asyncio.run(places.read(reading, place)))
    assert code.stock == {"a": -5}


@pytest.mark.regression
def test_a_call_gives_way_to_a_migration_of_several_tables():
    url = shared().database()
    found = reflected(url, ITEMS, "CREATE TABLE open (id text PRIMARY KEY)")
    tables = unchecked(url, stock=Rows(found["items"]), open=Rows(found["open"]))
    # By then the server has looked for a deadlock on the node's behalf, which it does only once.
    statements = [rewrite("open"), "SELECT pg_sleep(1.2)", rewrite("items")]
    assert call_during_migration(url, tables, statements, "add", ("a", 1)) == 1


@pytest.mark.slow
def test_a_start_gives_way_to_a_migration_of_several_tables():
    url = shared().database()
    found = reflected(url, ITEMS, "CREATE TABLE open (id text PRIMARY KEY)")
    tables = unchecked(url, stock=Rows(found["items"]), open=Rows(found["open"]))
    statements = [rewrite("open"), "SELECT pg_sleep(1.2)", rewrite("items")]
    assert during_migration(url, statements, partial(call, tables, "add", "a", 1)) == 1
