"""Makes the same random calls of warehouse.accord on mapped tables and in memory."""

import asyncio
import json
from decimal import Decimal
from importlib import import_module
from random import Random
from uuid import UUID

import pytest
from accordant_runtime import operations
from accordant_runtime.payload_boundary import converted
from accordant_runtime.payloads import pack, unpack
from accordant_runtime.services import places
from accordant_runtime.services.connection import CallRefused
from accordant_runtime.services.snapshots import Reading
from accordant_runtime.services.spellings.splitting import canonical
from accordant_runtime.services.state_rows import rows_in

from tests.services.mapped.support import opened, service_in, sql

VALUES = {
    "sku": ["a", "A", "a ", "", "é'\"\\\n%", "1"],
    "site": [0, 1, 2],
    "text": ["x", "X", "", "$1 \U0001f600"],
    "job": [pack(UUID(int=number << 100)) for number in range(7)],
    "fee": [pack(Decimal(text)) for text in ("1.5", "1.50", "100", "1E+2", "0", "-0.001")],
    "n": [*range(-3, 9), 1000, 1001],
    "flag": [False, True, True],
}
INITIAL = {"limit": 5}


def entries(service, code):
    """Return the entries that differ from their initial values."""
    rows = rows_in(service, code, service.variables).items()
    return {
        row: value for row, value in rows if (value or 0) != INITIAL.get(row[0], 0) or value == ""
    }


def compare(library, file, url, seed, rounds):
    service = service_in(file)
    tables = import_module(f"tests.services.mapped.with_{library}").warehouse(url)
    asyncio.run(_compare(service, tables, Random(int(seed)), int(rounds)))
    asyncio.run(_refuse(service, tables))
    for name, extra, created in sql(url, "SELECT name, CAST(extra AS text), created FROM product"):
        assert (name, json.loads(extra)) == ("100% new", {"a": [1]})
        assert created is not None


def compare_public(library, file, url, calls):
    """Make the calls on the application's connection, with a module that offers all operations."""
    service = service_in(file)
    models = import_module(f"tests.services.mapped.with_{library}")
    tables = models.warehouse(url)
    session = None if library == "django" else models.engine_for(url)
    store = operations(service.module.StoreOperations, tables, session)
    memory, random = service.code(), Random(0)
    for name in random.choices([*sorted(service.operations), "put", "take"], k=int(calls)):
        operation = service.operations[name]
        arguments = [random.choice(VALUES[one]) for one in operation.parameters]
        expected = service.run(memory, name, tuple(map(canonical, arguments))).result
        expected = converted(operation.result, unpack, expected) if operation.result else None
        assert getattr(store, name)(*map(unpack, arguments)) == expected, (name, arguments)
    read = asyncio.run(places.read(Reading(service.module, "Store"), tables))
    assert entries(service, read) == entries(service, memory)


async def _compare(service, tables, random, rounds):
    memory = service.code()
    outputs = []
    names = [*sorted(service.operations), "put", "put", "take", "take"]
    async with opened(service, tables, keep_outputs=True) as connection:
        for _ in range(rounds):
            # Calls that wait together share a transaction, and run in this order.
            calls = [
                (name, tuple(random.choice(VALUES[p]) for p in service.operations[name].parameters))
                for name in random.choices(names, k=random.choice([1, 1, 3, 10]))
            ]
            answers = await asyncio.gather(*(connection.call(*call) for call in calls))
            for (name, arguments), answer in zip(calls, answers, strict=True):
                ran = service.run(memory, name, tuple(map(canonical, arguments)))
                assert answer == ran.result, (name, arguments)
                outputs += ran.outputs
        state = await connection.state()
    assert outputs
    assert state.outputs == outputs
    assert entries(service, state.code) == entries(service, memory)
    read = await places.read(Reading(service.module, "Store"), tables)
    assert entries(service, read) == entries(service, memory)


async def _refuse(service, tables):
    job = VALUES["job"][0]
    fee = VALUES["fee"][0]
    async with opened(service, tables) as connection:
        before = entries(service, (await connection.state()).code)
        for column, *call in (
            ("product.sku", "restock", (1, 1)),
            ("bin.site", "shelve", ("1", "a", 1)),
            ("bin.quantity", "shelve", (1, "a", 1 << 64)),
            ("product.price", "reprice", ("a", 10**30 + 1)),
            ("product.note", "annotate", ("a", "\ud800", True)),
            ("job.id", "put", (str(UUID(int=0)), "x", 1, fee)),
            ("job.fee", "put", (job, "x", 1, pack(Decimal("0.0001")))),
            ("job.fee", "put", (job, "x", 1, 1.5)),
            ("job.due", "put", (job, "x", 1 << 60, fee)),
        ):
            with pytest.raises(CallRefused, match=column):
                await connection.call(*call)
        assert entries(service, (await connection.state()).code) == before
