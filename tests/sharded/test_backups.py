"""A backup is of one moment, although writes go on while it reads."""

import asyncio
import json
from contextlib import ExitStack
from pathlib import Path
from random import Random

import pytest
from accordant_runtime.sharded import AsyncStore, Store, Unavailable
from accordant_runtime.sharded.backup import backups, snapshots
from accordant_runtime.sharded.placement import moves, slot_and_page

from tests.servers import postgresql
from tests.sharded.stores import FULL, NAMES, URL

pytestmark = pytest.mark.ci

IN_B = moves(dict.fromkeys(range(4), "a"), ["a", "b"])
KEY = {IN_B.get(slot_and_page(name, 4)[0], "a"): name for name in NAMES}
"""A key of each group."""


def saved(file):
    lines = map(json.loads, Path(file).read_text().splitlines())
    return {line["key"]: line["value"] for line in lines if "key" in line}


@pytest.mark.slow
def test_writes_go_on_while_a_backup_reads(store):
    reports = []

    def write(*report):
        reports.append(report)
        with Store(URL, timeout=2) as client:
            client.transfer("k0", "k1", 1)

    store.backup("file", progress=write)
    assert (saved("file"), reports[-1], store.get("k0")) == (FULL, (4, 4), 96)


@pytest.mark.slow(but=["3"])
@pytest.mark.parametrize("taken", range(4))
def test_a_transfer_that_is_resolved_between_snapshots_counts_once(
    store, calls, monkeypatch, taken
):
    async def in_turn(work, readers):
        for reader in readers:
            if len(begun) == taken:
                async with AsyncStore(URL) as client:
                    await client.get(KEY["b"])
            await work(reader)
            begun.append(reader)

    store.add("b")
    with calls.dying("unlock"):
        store.transfer(KEY["b"], KEY["a"], 30)
    begun = []
    monkeypatch.setattr(snapshots, "each", in_turn)
    store.backup("file")
    assert saved("file") == FULL | {KEY["b"]: 70, KEY["a"]: 130}


@pytest.mark.slow
@pytest.mark.parametrize("scanned", ["a", "b"])
@pytest.mark.parametrize(("death", "paid"), [("decide", 0), ("unlock", 30), ("forget", 30)])
def test_a_transfer_spans_groups_with_and_without_snapshots(
    store, calls, monkeypatch, scanned, death, paid
):
    store.add("b")
    with calls.dying(death):
        store.transfer(KEY["b"], KEY["a"], 30)
    monkeypatch.setattr(backups, "has_snapshots", lambda url: f"group-{scanned}" not in url)
    store.backup("file")
    assert saved("file") == FULL | {KEY["b"]: 100 - paid, KEY["a"]: 100 + paid}


def test_a_snapshot_of_a_copy_is_not_used(store, monkeypatch, caplog):
    with Store("sqlite:///other/directory.db") as other:
        other.create(slots=4)
    real = snapshots._snapshot
    elsewhere = f"sqlite:///{Path.cwd()}/other/group-a.db"
    monkeypatch.setattr(snapshots, "_snapshot", lambda reading, _: real(reading, elsewhere))
    store.backup("file")
    assert saved("file") == FULL
    assert "does not show the pause" in caplog.text


@pytest.mark.slow
def test_a_snapshot_that_breaks_leaves_no_file(caplog):
    server = postgresql.shared()
    url = server.database()

    def disconnect(*_):
        server.sql(
            "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity "
            f"WHERE datname = '{url.rpartition('/')[2]}' AND state = 'idle in transaction'"
        )

    with Store(URL) as store:
        store.create("a", url, slots=2)
        store.put("k0", 1)
        with pytest.raises(Unavailable, match="cannot read the group a"):
            store.backup("file", progress=disconnect)
    assert (Path("file").exists(), caplog.text) == (False, "")


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["sqlite", "postgresql", "pgbouncer"])
def test_totals_are_exact_under_concurrent_transfers(engine, caplog, monkeypatch):
    async def pay(client, random):
        while True:
            await client.transfer(*random.sample(names, 2), random.randint(1, 9))

    async def run(urls):
        async with AsyncStore(URL) as client, AsyncStore(URL) as operator:
            await client.create("a", urls[0], slots=4)
            await client.add("b", urls[1])
            for name in names:
                await client.put(name, 100)
            payers = [asyncio.create_task(pay(client, Random(seed))) for seed in range(6)]
            for number in range(6):
                await asyncio.sleep(0.1)
                assert (await operator.backup(f"{number}")).balances == 100 * len(names)
            assert all(payer.cancel() for payer in payers)
            await asyncio.wait(payers)

    monkeypatch.setenv("PGPASSWORD", postgresql.PASSWORD)
    names = [*NAMES, "$schema's", "zoë\\" * 30]
    with ExitStack() as servers:
        urls = [None, None]
        if engine != "sqlite":
            urls = [postgresql.shared().database() for _ in urls]
        if engine == "pgbouncer":
            pooler = servers.enter_context(postgresql.PgBouncer(postgresql.shared()))
            urls = [*map(pooler.url, urls)]
        asyncio.run(run(urls))
    assert saved("0") != saved("5")
    assert "writes wait" not in caplog.text
