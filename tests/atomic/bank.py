"""Accounts in two databases, and an application that can die between any two calls.

python -m tests.atomic.bank EAST WEST DECISIONS CALLS
"""

import os
import signal
import sys
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import count

import psycopg
from accordant_runtime.atomic import Databases
from accordant_runtime.atomic.protocol import Node

ACCOUNTS = 4
TOTAL = 2 * ACCOUNTS * 100
CALLS = ("prepare east", "prepare west", "decide", "finish east", "finish west")


def sql(url, text):
    with psycopg.connect(url, autocommit=True) as connection:
        cursor = connection.execute(text)
        return cursor.fetchall() if cursor.description else []


def reset(url):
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


@dataclass
class Bank:
    east: str
    west: str
    decisions: str

    def databases(self, **options):
        urls = {"east": self.east, "west": self.west}
        defaults = {"decisions": self.decisions, "grace": 0, "sweep": False}
        return Databases(urls, **defaults | options)

    def arguments(self):
        return [f"east={self.east}", f"west={self.west}", "--decisions", self.decisions]

    @contextmanager
    def connections(self, **options):
        with (
            psycopg.connect(self.east, **options) as east,
            psycopg.connect(self.west, **options) as west,
        ):
            yield east, west

    def transfer(self, databases, account=0):
        """Move 1 from the east to the west, and return the transaction's id."""
        with self.connections() as (east, west), databases.transaction(east, west) as transaction:
            move(east, west, account)
        return transaction.id

    def moved(self):
        """Return what the east has paid, and what the west has got."""
        query = f"SELECT sum(balance) - {TOTAL // 2} FROM accounts"
        return -sql(self.east, query)[0][0], sql(self.west, query)[0][0]

    def prepared(self):
        query = "SELECT gid FROM pg_prepared_xacts WHERE database = current_database()"
        return [name for url in (self.east, self.west) for (name,) in sql(url, query)]

    def kept(self):
        """Return the number of decisions."""
        query = "SELECT count(*) FROM prepared_commit__decisions WHERE began >= 0"
        return sql(self.decisions, query)[0][0]


def move(east, west, account=0):
    east.execute("UPDATE accounts SET balance = balance - 1 WHERE id = %s", [account])
    west.execute("UPDATE accounts SET balance = balance + 1 WHERE id = %s", [account])


@contextmanager
def after_calls(number, action):
    """Run an action once, when the writer has made so many of its `CALLS`."""
    original = Node._outcome
    calls = count(1)

    def outcome(node, call):
        if call.caller != "Writer":
            return original(node, call)
        position = next(calls)
        if number == 0 and position == 1:
            action()
        result = original(node, call)
        if position == number:
            action()
        return result

    Node._outcome = outcome
    try:
        yield
    finally:
        Node._outcome = original


class Died(BaseException):
    """To the protocol, this is a crash."""


def abandon(bank, databases, calls, account=0):
    """Leave a transfer after so many calls, without starting a process. Return its id."""

    def die():
        raise Died

    with after_calls(calls, die), bank.connections() as (east, west):
        try:
            with databases.transaction(east, west) as transaction:
                move(east, west, account)
        except Died:
            return transaction.id
    raise AssertionError("it has not died")


if __name__ == "__main__":
    bank = Bank(*sys.argv[1:4])
    with (
        after_calls(int(sys.argv[4]), lambda: os.kill(os.getpid(), signal.SIGKILL)),
        bank.connections() as (east, west),
        bank.databases().transaction(east, west) as transaction,
    ):
        print(transaction.id, flush=True)
        move(east, west)
