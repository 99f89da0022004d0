"""A spec with the usual spellings of sums, its tables, and a comparison with memory."""

import asyncio
from random import Random
from unittest import mock

import sqlalchemy as sa
from accordant_runtime import Converted, Rows
from accordant_runtime.services.mapping import queries
from accordant_runtime.services.mapping.searching.selections import Selector

from tests.services.mapped.support import django_database, opened, service_in, unchecked
from tests.services.mapped.with_sqlalchemy import engine_for

_OWN = "for e in legs where legs[e].account = a"
IN_SQL = {
    "plain": f"sum(legs[e].amount {_OWN})",
    "hordak": f"sum(or_zero(legs[e].credit) - or_zero(legs[e].debit) {_OWN})",
    "credits": f"sum(c {_OWN} and legs[e].credit is some c)",
    "signed": f"sum(legs[e].amount if legs[e].kind = In else 0 - legs[e].amount {_OWN})",
    "not_out": f"sum(legs[e].amount {_OWN} and legs[e].kind != Out)",
    "inside": "sum(legs[e].amount if legs[e].account = a else 0 for e in legs)",
    "both_ends": "sum((legs[e].amount if legs[e].account = a else 0) "
    "- (legs[e].amount if legs[e].other = a else 0) for e in legs)",
    "scaled": f"sum(n * legs[e].amount + rate[a] {_OWN})",
    "bounded": f"sum(abs(legs[e].amount) {_OWN} and legs[e].amount < n and e > n - 5)",
    "halves": f"sum(1 if 2 * legs[e].amount >= n else 9 if 2 * e = n else 0 {_OWN})",
    "mine": "total({e in legs where legs[e].account = a})",
    "counted": f"sum(1 {_OWN})",
    "counted_if": f"sum(1 if legs[e].amount > n else 0 {_OWN})",
    "sized": "size({e in legs where legs[e].account = a and legs[e].kind = In})",
    "nested": "sum(bins[a][k].count for k in bins[a])",
    "nested_keys": "sum(k for k in bins[a] where bins[a][k].count > n)",
    "whole": "sum(legs[e].amount for e in legs)",
}
BY_ROWS = {
    "product": f"sum(legs[e].amount * e {_OWN})",
    "joined": f"sum(legs[e].amount * rate[legs[e].other] {_OWN} and rate[legs[e].other] > 0)",
    "rated": f"sum(legs[e].amount {_OWN} and rate[legs[e].other] != n)",
    "gains": f"sum(legs[e].amount {_OWN} and legs[e].amount > e)",
    "relative": f"sum(legs[e].amount if n in legs and legs[n].kind = legs[e].kind else 0 {_OWN})",
}
SUMS = IN_SQL | BY_ROWS
WRITES = ("put", "put", "put", "drop", "shelve", "set_rate", "put_and_add")


def spec(sums=SUMS):
    def operation(name, text):
        if text.startswith("total"):
            return (
                f"    operation {name}(a: Account, n: int): int:\n"
                f"        let own = {text.removeprefix('total')}\n"
                "        return sum(legs[e].amount for e in own)\n"
            )
        return f"    operation {name}(a: Account, n: int): int = {text}\n"

    return f"""\
protocol Ledger
opaque Account
enum Kind: In, Out
record Leg(
    account: Account, other: Account, kind: Kind, amount: int, credit: option int, debit: option int
)
record Bin(count: int)
request Go(a: Account, n: int)
function or_zero(x: option int): int = y if x is some y else 0
service Store:
    legs: map int to option Leg
    bins: map Account to map int to option Bin
    rate: map Account to int
    operation put(id: int, a: Account, b: Account, n: int):
        let credit = some n if n > 0 else none
        let debit = some (0 - n) if n < 2 else none
        legs[id] := some Leg(a, b, In if id < 3 else Out, n, credit, debit)
    operation drop(id: int):
        legs[id] := none
    operation shelve(a: Account, id: int, n: int):
        bins[a][id] := some Bin(n) if n != 0 else none
    operation set_rate(a: Account, n: int):
        rate[a] := n
    operation put_and_add(id: int, a: Account, n: int): int:
        let before = sum(legs[e].amount {_OWN})
        legs[id] := some Leg(a, a, In, n, none, none)
        return 1000 * before + sum(legs[e].amount {_OWN})
{"".join(operation(*one) for one in sums.items())}\
role Front:
    async on request Go(a, n) by a:
        await Store.put(n, a, a, n)
        await Store.drop(n)
        await Store.shelve(a, n, n)
        await Store.set_rate(a, n)
        await Store.put_and_add(n, a, n)
""" + "".join(f"        await Store.{name}(a, n)\n" for name in sums)


def _mapping(database, leg, bin_, **options):
    money = {name: Converted(name, places=2) for name in ("credit", "debit")}
    kind = Converted("kind", members={"In": "in", "Out": "out"})
    return unchecked(
        database,
        legs=Rows(leg, value={"kind": kind, **money, **options}),
        bins=Rows(bin_, key=("account", "number")),
    )


def with_sqlalchemy(url, account=sa.Text, **options):
    metadata = sa.MetaData()
    leg = sa.Table(
        "leg",
        metadata,
        sa.Column("id", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("account", account, index=True),
        sa.Column("other", sa.Text, index=True),
        sa.Column("kind", sa.Text),
        sa.Column("amount", sa.BigInteger),
        sa.Column("credit", sa.Numeric(12, 3)),
        sa.Column("debit", sa.Numeric(12, 2)),
    )
    bin_ = sa.Table(
        "bin",
        metadata,
        sa.Column("account", sa.Text, primary_key=True),
        sa.Column("number", sa.Integer, primary_key=True),
        sa.Column("count", sa.Integer, nullable=False),
    )
    engine = engine_for(url)
    metadata.create_all(engine)
    engine.dispose()
    return _mapping(url, leg, bin_, **options)


def with_django(url):
    import django
    from django.conf import settings
    from django.db import connection, models

    settings.configure(DATABASES={"default": django_database(url)})
    django.setup()

    class Leg(models.Model):
        id = models.IntegerField(primary_key=True)
        account = models.TextField(db_index=True)
        other = models.TextField(db_index=True)
        kind = models.TextField()
        amount = models.BigIntegerField()
        credit = models.DecimalField(max_digits=12, decimal_places=3, null=True)
        debit = models.DecimalField(max_digits=12, decimal_places=2, null=True)

        class Meta:
            app_label = "books"

    class Bin(models.Model):
        account = models.TextField()
        number = models.IntegerField()
        count = models.IntegerField()

        class Meta:
            app_label = "books"
            unique_together = (("account", "number"),)

    with connection.schema_editor() as editor:
        editor.create_model(Leg)
        editor.create_model(Bin)
    connection.close()
    return _mapping(None, Leg, Bin)


def compare(library, file, url, rounds):
    """Make random calls, none of which may read a whole table."""
    service = service_in(file)
    tables = with_django(url) if library == "django" else with_sqlalchemy(url)
    random = Random(0)
    values = {"a": "aAb", "b": "aAb", "id": range(6), "n": [*range(-3, 6), 29, 12345]}
    memory = service.code()
    results = {name: set() for name in SUMS}
    reading = mock.patch.object(
        Selector, "candidates", autospec=True, side_effect=Selector.candidates
    )

    async def together(connection, names):
        parameters = [service.operations[name].parameters for name in names]
        calls = [
            (one, tuple(random.choice(values[p]) for p in own))
            for one, own in zip(names, parameters, strict=True)
        ]
        answers = await asyncio.gather(*(connection.call(*call) for call in calls))
        for (name, arguments), answer in zip(calls, answers, strict=True):
            assert answer == service.run(memory, name, arguments).result, (name, arguments)
            results.get(name, set()).add(answer)

    async def main():
        async with opened(service, tables) as connection:
            with mock.patch.object(queries, "pages", side_effect=AssertionError), reading as rows:
                for _ in range(int(rounds)):
                    rows.reset_mock()
                    await together(connection, [*random.choices(WRITES, k=3), *IN_SQL])
                    await together(connection, [*IN_SQL])
                    assert not rows.called
                    await together(connection, [*random.choices(WRITES, k=2), *BY_ROWS])

    asyncio.run(main())
    assert all(len(seen) > 1 for seen in results.values()), results
