"""The rate of transfers between two PostgreSQL servers, beside SQLAlchemy's `twophase=True`.

    python -m benchmarks.atomic_commit [--rounds 9] [--transfers 300] [--threads 1]

It starts both servers, whose programs must be on PATH, with `fsync` on. Each transfer updates one
row on each server. The contestants take turns in each round, and a ratio is the median of those
within a round. The sweeper runs, and purges the decisions as they are made.
"""

import argparse
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from statistics import median
from time import perf_counter
from typing import Any

import psycopg
from accordant_runtime.atomic import Databases
from sqlalchemy import Column, Integer, MetaData, Table, create_engine
from sqlalchemy.orm import Session

from tests.servers.postgresql import PostgreSQL

BASELINE = "SQLAlchemy, twophase=True"


def contestants(
    urls: dict[str, str], threads: int, stack: ExitStack
) -> dict[str, Callable[[int], None]]:
    """Return functions that make one transfer. Each thread has an account of its own."""
    binds: dict[Any, Any] = {}
    for url in urls.values():
        engine = create_engine(url.replace(":", "+psycopg:", 1), pool_size=threads)
        stack.callback(engine.dispose)
        table = Table(
            "accounts",
            MetaData(),
            Column("id", Integer, primary_key=True),
            Column("balance", Integer),
        )
        with engine.begin() as connection:
            table.create(connection)
            connection.execute(table.insert(), [{"id": n, "balance": 0} for n in range(threads)])
        binds[table] = engine
    databases = stack.enter_context(Databases(urls, decisions=urls["east"], retention=5))
    connections = [
        [stack.enter_context(psycopg.connect(url)) for url in urls.values()] for _ in range(threads)
    ]

    def move(session: Session, account: int) -> None:
        for table, change in zip(binds, (-1, 1), strict=True):
            update = table.update().where(table.c.id == account)
            session.execute(update.values(balance=table.c.balance + change))

    def two_phase(account: int) -> None:
        with Session(binds=binds, twophase=True) as session, session.begin():
            move(session, account)

    def on_session(account: int) -> None:
        with Session(binds=binds) as session, databases.transaction(session):
            move(session, account)

    def on_connections(account: int) -> None:
        update = "UPDATE accounts SET balance = balance + %s WHERE id = %s"
        with databases.transaction(*connections[account]):
            for connection, change in zip(connections[account], (-1, 1), strict=True):
                connection.execute(update, [change, account])

    return {
        BASELINE: two_phase,
        "Accordant, the same session": on_session,
        "Accordant, psycopg connections": on_connections,
    }


def rate(transfer: Callable[[int], None], transfers: int, threads: int) -> float:
    """Return the transfers per second."""
    each = max(transfers // threads, 1)

    def repeat(account: int) -> None:
        for _ in range(each):
            transfer(account)

    began = perf_counter()
    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(repeat, range(threads)))
    return each * threads / (perf_counter() - began)


def main() -> None:
    """Print a table."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--transfers", type=int, default=300)
    parser.add_argument("--threads", type=int, default=1)
    options = parser.parse_args()
    with ExitStack() as stack:
        settings = {"fsync": "on", "max_prepared_transactions": 100}
        urls = {
            name: stack.enter_context(PostgreSQL(**settings)).database()
            for name in ("east", "west")
        }
        ways = contestants(urls, options.threads, stack)
        for transfer in ways.values():
            rate(transfer, 20 * options.threads, options.threads)
        rounds = [
            {name: rate(way, options.transfers, options.threads) for name, way in ways.items()}
            for _ in range(options.rounds)
        ]
    print("| | transfers per second | of SQLAlchemy's rate |\n| --- | --- | --- |")
    for name in ways:
        ratio = median(one[name] / one[BASELINE] for one in rounds)
        print(f"| {name} | {median(one[name] for one in rounds):,.0f} | {ratio:.2f} |")


if __name__ == "__main__":
    main()
