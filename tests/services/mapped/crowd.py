"""Eight callers of public operations on PostgreSQL, and what the server logs meanwhile."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import sqlalchemy as sa

from tests.servers.postgresql import shared

CALLERS = 8


@contextmanager
def engine_with(metadata):
    """Yield an engine for a new database with some tables. The server must log no error."""
    log = shared().directory / "log"
    url = shared().database().replace("postgresql:", "postgresql+psycopg:")
    engine = sa.create_engine(url, pool_size=CALLERS + 1)
    metadata.create_all(engine)
    earlier = len(log.read_text())
    try:
        yield engine
    finally:
        engine.dispose()
    logged = log.read_text()[earlier:]
    assert "ERROR" not in logged, logged[logged.index("ERROR") :][:3000]


def together(engine, call, arguments):
    """Give a function a connection and each of some arguments, in a transaction for each."""

    def in_transaction(argument):
        with engine.begin() as connection:
            return call(connection, argument)

    with ThreadPoolExecutor(CALLERS) as pool:
        return [*pool.map(in_transaction, arguments)]


def rows(engine, query):
    with engine.begin() as connection:
        return [*map(tuple, connection.exec_driver_sql(query))]
