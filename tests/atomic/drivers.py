"""A transfer on psycopg's connections, and on SQLAlchemy's sessions with each driver."""

from contextlib import closing, contextmanager

import psycopg
from psycopg.rows import dict_row
from sqlalchemy import NullPool, create_engine, text
from sqlalchemy.orm import Session

DRIVERS = ["connection", "autocommit", "psycopg", "psycopg2", "pg8000"]
PAY = "UPDATE accounts SET balance = balance - 1 WHERE id = 0"
GET = "UPDATE accounts SET balance = balance + 1 WHERE id = 0"


def engine(url, driver="psycopg", **options):
    named = url.replace("postgresql:", f"postgresql+{driver}:")
    return create_engine(named, poolclass=NullPool, **options)


def run(connection, statement):
    connection.execute(text(statement) if isinstance(connection, Session) else statement)


@contextmanager
def connected(bank, driver):
    def connect(url):
        if driver in ("connection", "autocommit"):
            return psycopg.connect(url, autocommit=driver == "autocommit", row_factory=dict_row)
        return Session(engine(url, driver))

    with closing(connect(bank.east)) as east, closing(connect(bank.west)) as west:
        yield east, west


@contextmanager
def transfer(databases, both):
    with databases.transaction(*both) as transaction:
        run(both[0], PAY)
        run(both[1], GET)
        yield transaction
