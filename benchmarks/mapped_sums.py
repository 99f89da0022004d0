"""A transfer that adds up an account's entries, beside the same in Django, written by hand.

    python -m benchmarks.mapped_sums [--rounds 9] [--calls 30]

It first builds the spec, and compares the CPU time of that with `accordant check`.

The transfers run on a PostgreSQL without fsync, each in a transaction of its own. The two sides
take turns on one table, and the result has the medians of their times and of the ratios.
"""

import argparse
import os
import subprocess
import sys
from collections.abc import Callable
from decimal import Decimal
from importlib import import_module
from pathlib import Path
from random import Random
from statistics import median
from tempfile import TemporaryDirectory
from time import perf_counter
from typing import Any, Final
from uuid import uuid4

from accordant_runtime import Converted, Rows, Tables, operations

from tests.servers.postgresql import PostgreSQL

_support: Final[Any] = import_module("tests.services.mapped.support")

type Transfer = Callable[[int, int], bool]

SIZES: Final = ((4_000, 10), (400_000, 1_000), (400_000, 10))
"""The numbers of entries and of accounts."""


def transfers(url: str, module: Any) -> tuple[Transfer, Transfer]:
    """Create the tables, and return the transfer by hand and the proved one."""
    databases = {"default": _support.django_database(url)}
    import_module("django.conf").settings.configure(DATABASES=databases)
    import_module("django").setup()
    db = import_module("django.db")
    models = import_module("django.db.models")

    def model(name: str, **fields: object) -> Any:
        meta = type("Meta", (), {"app_label": "books", "db_table": name.lower()})
        made = type(name, (models.Model,), {**fields, "Meta": meta, "__module__": __name__})
        with db.connection.schema_editor() as editor:
            editor.create_model(made)
        return made

    accounts = model("Account", id=models.IntegerField(primary_key=True))
    legs = model(
        "Leg",
        id=models.UUIDField(primary_key=True, default=uuid4),
        account=models.ForeignKey(accounts, models.PROTECT),
        credit=models.DecimalField(max_digits=13, decimal_places=2, null=True),
        debit=models.DecimalField(max_digits=13, decimal_places=2, null=True),
    )
    money = {name: Converted(name, places=2) for name in ("credit", "debit")}
    # The code by hand writes the same table.
    tables = Tables(legs=Rows(legs, value=money)).waive("audit", "guard", "models")
    store = operations(module.StoreOperations, tables)
    cent = Decimal("0.01")

    def by_hand(source: int, target: int) -> bool:
        with db.transaction.atomic():
            accounts.objects.select_for_update(no_key=True).get(pk=source)
            totals = {f"all_{name}": models.Sum(name, default=0) for name in money}
            found = legs.objects.filter(account=source).aggregate(**totals)
            if found["all_credit"] - found["all_debit"] < cent:
                return False
            legs.objects.create(account_id=source, debit=cent)
            legs.objects.create(account_id=target, credit=cent)
            return True

    return by_hand, lambda source, target: store.transfer(uuid4(), uuid4(), source, target, 1)


def fill(url: str, entries: int, accounts: int) -> None:
    """Give each account as many credits of 2 as debits of 1."""
    is_credit = f"n / {accounts} % 2 = 0"
    _support.sql(
        url,
        "TRUNCATE account, leg",
        f"INSERT INTO account SELECT generate_series(0, {accounts - 1})",
        f"INSERT INTO leg (id, account_id, credit, debit) SELECT gen_random_uuid(), n % {accounts},"
        f" CASE WHEN {is_credit} THEN 2 END, CASE WHEN NOT {is_credit} THEN 1 END"
        f" FROM generate_series(0, {entries - 1}) AS n",
        "VACUUM ANALYZE",
    )


def milliseconds(transfer: Transfer, accounts: int, calls: int, random: Random) -> float:
    """Return the mean time of some transfers."""
    began = perf_counter()
    for _ in range(calls):
        if not transfer(*random.sample(range(accounts), 2)):
            raise RuntimeError("a transfer was refused")
    return 1000 * (perf_counter() - began) / calls


def cpu_seconds(command: str, *options: str) -> float:
    """Run a command of Accordant on the spec, and return its CPU time."""
    spec = Path(__file__).with_suffix(".accord")
    before = os.times()
    words = [sys.executable, "-m", "accordant", command, str(spec), *options]
    subprocess.run(words, check=True, capture_output=True)
    after = os.times()
    return sum(after[2:4]) - sum(before[2:4])  # the user and system times of children


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--calls", type=int, default=30)
    options = parser.parse_args()
    random = Random(0)
    with TemporaryDirectory() as folder, PostgreSQL(fsync="off") as server:
        check = median(cpu_seconds("check") for _ in range(3))
        build = cpu_seconds("build", "--no-cache", "--jobs", "1", "--output", folder)
        print(f"check {check:.2f} s, build {build:.2f} s, ratio {build / check:.1f}")
        sys.path.append(folder)
        url = server.database()
        sides = transfers(url, import_module("mapped_sums"))
        print("| entries | accounts | by hand, ms | proved, ms | ratio |")
        for entries, accounts in SIZES:
            fill(url, entries, accounts)
            _, *rounds = (  # the first one starts the service and fills the caches
                [milliseconds(side, accounts, options.calls, random) for side in sides]
                for _ in range(options.rounds + 1)
            )
            times = " | ".join(f"{median(one):.1f}" for one in zip(*rounds, strict=True))
            ratio = median(proved / hand for hand, proved in rounds)
            print(f"| {entries:,} | {accounts:,} | {times} | {ratio:.2f} |", flush=True)


if __name__ == "__main__":
    main()
