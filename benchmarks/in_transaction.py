"""A public operation on Django's connection, beside the same transfer in hand-written Django.

    python -m benchmarks.in_transaction [--rounds 7] [--seconds 0.5] [--fsync off]

It starts a PostgreSQL. Both sides move money between two wallets, each call in a transaction of its
own, in short rounds that take turns. The operation is `move` in tests/services/mapped/bank.accord.
"""

import argparse
import multiprocessing
from collections.abc import Callable
from importlib import import_module
from random import Random
from statistics import median
from time import perf_counter
from typing import Any, Final
from uuid import uuid4

from accordant_runtime import operations

from tests.servers.postgresql import PostgreSQL

type Move = Callable[[str, str, str, int], bool]

ROWS: Final = 10_000
LOADS: Final = ((1, ROWS), (4, ROWS), (4, 2))
"""So many processes use so many wallets."""

_sides: Final[list[Move]] = []
"""The processes inherit these."""


def set_up(url: str) -> None:
    """Create and fill the tables, and make both sides."""
    bank: Any = import_module("tests.services.mapped.django_bank")
    db: Any = import_module("django.db")
    bank.settings.configure(DATABASES={"default": bank.django_database(url)}, USE_TZ=True)
    bank.django.setup()
    models = wallet, done, closed, _ = bank.bank_models()
    with db.connection.schema_editor() as editor:
        for model in models:
            editor.create_model(model)
    wallet.objects.bulk_create(wallet(name=str(n), balance=10**9) for n in range(ROWS))
    done.objects.bulk_create(done(ref=uuid4().hex) for _ in range(ROWS))
    db.connection.cursor().execute("VACUUM ANALYZE")
    db.connection.close()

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

    module = bank.service_in(bank.module_file("bank")).module
    _sides.extend([by_hand, operations(module.StoreOperations, bank.bank_tables(*models)).move])


def rate(side: int, wallets: int, seconds: float) -> float:
    """Return the transfers per second of this process."""
    random = Random()
    began = perf_counter()
    done = 0
    while perf_counter() < began + seconds:
        source, target = random.sample(range(wallets), 2)
        if not _sides[side](uuid4().hex, str(source), str(target), 1):
            raise RuntimeError("a transfer was refused")
        done += 1
    return done / (perf_counter() - began)


def compare(processes: int, wallets: int, rounds: int, seconds: float) -> str:
    """Return the median rates of both sides, and the median of their ratios."""
    rates: list[list[float]] = [[], []]
    with multiprocessing.get_context("fork").Pool(processes) as pool:
        for _ in range(rounds + 1):
            for side, own in enumerate(rates):
                own.append(sum(pool.starmap(rate, [(side, wallets, seconds)] * processes, 1)))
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
    with PostgreSQL(fsync=options.fsync) as server:
        set_up(server.database())
        print("| processes | wallets | by hand, per s | operation, per s | ratio |")
        for processes, wallets in LOADS:
            found = compare(processes, wallets, options.rounds, options.seconds)
            print(f"| {processes} | {wallets:,} | {found} |", flush=True)


if __name__ == "__main__":
    main()
