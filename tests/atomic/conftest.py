"""Two real servers. The decisions are in a database of their own, on the eastern one."""

import pytest

from tests.atomic.bank import ACCOUNTS, Bank, sql
from tests.servers.postgresql import PostgreSQL


@pytest.fixture(scope="session")
def servers():
    with (
        PostgreSQL(max_prepared_transactions=20) as east,
        PostgreSQL(max_prepared_transactions=20) as west,
    ):
        yield {"east": east, "west": west}


@pytest.fixture(scope="session")
def urls(servers):
    return servers["east"].database(), servers["west"].database(), servers["east"].database()


@pytest.fixture
def bank(servers, urls):
    for server in servers.values():
        server.start()
    for url in urls:
        query = "SELECT gid FROM pg_prepared_xacts WHERE database = current_database()"
        for (name,) in sql(url, query):
            sql(url, f"ROLLBACK PREPARED '{name}'")
        sql(
            url,
            f"""DROP SCHEMA public CASCADE; CREATE SCHEMA public;
            GRANT ALL ON SCHEMA public TO PUBLIC;
            CREATE TABLE accounts (id int PRIMARY KEY, balance int);
            INSERT INTO accounts SELECT generate_series(0, {ACCOUNTS - 1}), 100""",
        )
    return Bank(*urls)


@pytest.fixture
def databases(bank):
    with bank.databases() as databases:
        yield databases
