"""A public operation on the connection of Django or SQLAlchemy, beside the same transfer by hand.

    python -m benchmarks.in_transaction [--rounds 7] [--seconds 0.5] [--fsync off]

It starts a PostgreSQL. Both sides move money between two wallets, each call in a transaction of its
own, in short rounds that take turns. The operation is `move` in tests/services/mapped/bank.accord.
Its tables have the triggers, and the code by hand has a database of its own without any.
"""

import argparse
import multiprocessing
from collections.abc import Callable, Sequence
from importlib import import_module
from random import Random
from statistics import median
from time import perf_counter
from typing import Any, Final
from uuid import uuid4

from accordant_runtime import Tables, operations

from tests.servers.postgresql import PostgreSQL

type Move = Callable[[str, str, str, int], bool]

ROWS: Final = 10_000
LOADS: Final = ((1, ROWS), (4, ROWS), (4, 2))
"""So many processes use so many wallets."""

_support: Final[Any] = import_module("tests.services.mapped.support")
_sides: Final[dict[str, Sequence[Move]]] = {}
"""For each library, the code by hand and the operation. The processes inherit these."""


def _fill(url: str, prefix: str) -> None:
    numbers = f"FROM generate_series(0, {ROWS - 1}) AS n"
    _support.sql(
        url,
        f"INSERT INTO {prefix}wallet (name, balance) SELECT n, 1e9 {numbers}",
        f"INSERT INTO {prefix}done (ref) SELECT md5(n::text) {numbers}",
        "VACUUM ANALYZE",
    )


def _guarded(tables: Tables) -> Tables:
    return Tables(**tables.variables).waive("audit", "models")


def with_django(kind: Any, plain: str, guarded: str) -> Sequence[Move]:
    """Create and fill the tables in two databases, and return both sides."""
    bank: Any = import_module("tests.services.mapped.django_bank")
    db: Any = import_module("django.db")
    urls = {"default": plain, "guarded": guarded}
    databases = {alias: bank.django_database(url) for alias, url in urls.items()}
    bank.settings.configure(DATABASES=databases, USE_TZ=True)
    bank.django.setup()
    models = wallet, done, closed, _ = bank.bank_models()
    for alias, url in urls.items():
        with db.connections[alias].schema_editor() as editor:
            for model in models:
                editor.create_model(model)
        _fill(url, "bank_")
    db.connections.close_all()

    def by_hand(ref: str, source: str, target: str, amount: int) -> bool:
        with db.transaction.atomic():
            named = wallet.objects.select_for_update().filter(name__in=[source, target])
            wallets = {one.name: one for one in named.order_by("name")}
            if done.objects.filter(ref=ref).exists():
                return False
            if closed.objects.filter(name__in=[source, target]).exists():
                return False
            if wallets[source].balance < amount:
                return False
            wallets[source].balance -= amount
            wallets[target].balance += amount
            for one in wallets.values():
                one.save(update_fields=["balance"])
            done.objects.create(ref=ref)
            return True

    tables = _guarded(bank.bank_tables(*models))
    tables.database = "guarded"
    return by_hand, operations(kind, tables).move


def with_sqlalchemy(kind: Any, plain: str, guarded: str) -> Sequence[Move]:
    """Like `with_django`. Each call has a new session."""
    bank: Any = import_module("tests.services.mapped.bank")
    sql: Any = import_module("sqlalchemy")
    wallet, done, closed = bank.Wallet, bank.Done, bank.Closed
    sessions = []
    for url in plain, guarded:
        engine = bank.filled(url)
        _support.sql(url, "ALTER TABLE wallet DROP CONSTRAINT at_most")
        _fill(url, "")
        engine.dispose()
        sessions.append(sql.orm.sessionmaker(engine))
    tables = _guarded(bank.TABLES)

    def by_hand(ref: str, source: str, target: str, amount: int) -> bool:
        with sessions[0].begin() as session:
            named = sql.select(wallet).where(wallet.name.in_([source, target]))
            rows = session.scalars(named.order_by(wallet.name).with_for_update())
            wallets = {one.name: one for one in rows}
            if session.get(done, ref):
                return False
            if session.scalar(sql.select(closed.name).where(closed.name.in_([source, target]))):
                return False
            if wallets[source].balance < amount:
                return False
            wallets[source].balance -= amount
            wallets[target].balance += amount
            session.add(done(ref=ref))
            return True

    def by_operation(ref: str, source: str, target: str, amount: int) -> bool:
        with sessions[1].begin() as session:
            return bool(operations(kind, tables, session).move(ref, source, target, amount))

    return by_hand, by_operation


def rate(library: str, side: int, wallets: int, seconds: float) -> float:
    """Return the transfers per second of this process."""
    random = Random()
    began = perf_counter()
    done = 0
    while perf_counter() < began + seconds:
        source, target = random.sample(range(wallets), 2)
        if not _sides[library][side](uuid4().hex, str(source), str(target), 1):
            raise RuntimeError("a transfer was refused")
        done += 1
    return done / (perf_counter() - began)


def compare(library: str, processes: int, wallets: int, rounds: int, seconds: float) -> str:
    """Return the median rates of both sides, and the median of their ratios."""
    rates: list[list[float]] = [[], []]
    with multiprocessing.get_context("fork").Pool(processes) as pool:
        for _ in range(rounds + 1):
            for side, own in enumerate(rates):
                work = [(library, side, wallets, seconds)] * processes
                own.append(sum(pool.starmap(rate, work, 1)))
    first, second = (own[1:] for own in rates)  # the first round opens connections
    ratio = median(b / a for a, b in zip(first, second, strict=True))
    return f"{median(first):,.0f} | {median(second):,.0f} | {ratio:.2f}"


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--seconds", type=float, default=0.5)
    parser.add_argument("--fsync", choices=["on", "off"], default="on")
    options = parser.parse_args()
    kind = _support.service_in(_support.module_file("bank")).module.StoreOperations
    with PostgreSQL(fsync=options.fsync) as server:
        print("| library | processes | wallets | by hand, per s | operation, per s | ratio |")
        for library, set_up in ("Django", with_django), ("SQLAlchemy", with_sqlalchemy):
            _sides[library] = set_up(kind, server.database(), server.database())
            for processes, wallets in LOADS:
                found = compare(library, processes, wallets, options.rounds, options.seconds)
                print(f"| {library} | {processes} | {wallets:,} | {found} |", flush=True)


if __name__ == "__main__":
    main()
