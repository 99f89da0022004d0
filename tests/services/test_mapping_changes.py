"""Nodes on mapped tables, while migrations and upgrades change those."""

import asyncio
from contextlib import suppress

import accordant
import pytest
from accordant_runtime import ClientError, HostOptions, Rows, TaskEnded, Unavailable, start
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.mapping import connection as mapped

from tests.servers.postgresql import wait_until
from tests.services import test_mapping, test_mapping_exactness
from tests.services.mapped.support import built, opened, service_in, sql, unchecked
from tests.services.test_mapping import ITEMS, items, shop, together
from tests.services.test_mapping_exactness import SMALL, table_of

pytestmark = pytest.mark.ci

url = test_mapping.url
sqlite = test_mapping_exactness.sqlite

# --- migrations ---


@pytest.mark.slow(but=["sqlite-column"])
@pytest.mark.parametrize(
    ("away", "back", "reason"),
    [
        ("items RENAME TO gone", "gone RENAME TO items", "has no table items"),
        ("items RENAME stock TO gone", "items RENAME gone TO stock", "has no column stock"),
    ],
    ids=["table", "column"],
)
def test_a_node_says_what_is_missing_and_recovers(url, away, back, reason):
    module = shop().module
    with start(module, role="Front", services={"Store": items(url, ITEMS)}) as front:
        assert front.call(module.Add("a", 1), module.Level, timeout=30).n == 1
        sql(url, f"ALTER TABLE {away}")
        with pytest.raises(TaskEnded, match=reason):
            front.call(module.Add("b", 1), module.Level, timeout=30)
        [problem] = front.health().problems
        assert reason in problem
        sql(url, f"ALTER TABLE {back}")
        wait_until(lambda: front.health().ok)
        assert front.call(module.Add("c", 1), module.Level, timeout=30).n == 1
    assert sql(url, "SELECT id FROM items ORDER BY id") == [("a",), ("c",)]


@pytest.mark.slow
def test_a_task_that_repeats_its_call_gives_the_reason_and_goes_on(sqlite):
    module = shop().module
    options = {"services": {"Store": items(sqlite, ITEMS)}, "options": HostOptions(stop_timeout=0)}
    with start(module, role="Front", **options) as front:
        sql(sqlite, "ALTER TABLE items RENAME TO gone")
        with pytest.raises(ClientError, match=r"cannot run at present.*has no table items"):
            front.call(module.Insist("a", 1), module.Level, timeout=30)
        with pytest.raises(Unavailable, match=r"its turn did not come.*has no table items"):
            front.call(module.Insist("a", 1), module.Level, timeout=0.1, queue=True)
        sql(sqlite, "ALTER TABLE gone RENAME TO items")
        wait_until(lambda: sql(sqlite, "SELECT * FROM items") == [("a", 1)])


def test_a_table_that_comes_back_is_checked_again(sqlite):
    async def main(tables):
        async with opened(shop(), tables) as connection:
            sql(sqlite, "DROP TABLE items")
            for reason in "has no table items", "has no unique index":
                with pytest.raises(mapped.OutOfOrder, match=reason):
                    await connection.call("add", ("a", 1))
                sql(sqlite, "CREATE TABLE IF NOT EXISTS items (id text, stock int)")

    asyncio.run(main(items(sqlite, ITEMS)))


# --- upgrades ---

OLD = """\
protocol Holds
opaque Key
record Hold(stock: int)
request Add(key: Key)
service Store:
    holds: map Key to option Hold
    operation put(key: Key):
        holds[key] := some Hold(1)
role Front:
    async on request Add(key) by key:
        await Store.put(key)
"""
WITH_FIELD = OLD.replace("stock: int)", "stock: int, gift: bool = false)")
WITH_VARIABLE = SMALL.replace(
    "    operation", "    most: map Key to int = 5\n    operation"
).replace("return stock[key]", "return stock[key] + 0 * most[key]")


@pytest.mark.regression
@pytest.mark.parametrize(
    ("column", "rolls"),
    [
        ("boolean NOT NULL DEFAULT false", True),
        ("boolean NOT NULL DEFAULT true", False),
        ("boolean", False),
    ],
    ids=["its default", "another", "NULL"],
)
def test_an_added_field_rolls_if_new_rows_get_its_default(url, column, rolls):
    tables = unchecked(url, holds=Rows(table_of(url, f"stock int, gift {column}")))

    async def main():
        async with opened(service_in(built(OLD)), tables) as old:
            async with opened(service_in(built(WITH_FIELD, OLD)), tables):
                pass
            with suppress(ServiceError):
                await old.call("put", ("a",))

    asyncio.run(main())
    assert sql(url, "SELECT id, gift FROM items") == ([("a", False)] if rolls else [])


@pytest.fixture
def versions(sqlite):
    """Return two versions that cannot share their table, each with its mapping."""
    rows = Rows(table_of(sqlite, "stock int NOT NULL DEFAULT 0, most int NOT NULL DEFAULT 0"))
    old = service_in(built(SMALL)), unchecked(sqlite, stock=rows)
    new = service_in(built(WITH_VARIABLE, SMALL, rollback=True))
    together(old[1], service=old[0])
    return old, (new, unchecked(sqlite, stock=rows, most=rows))


@pytest.mark.regression
def test_a_version_whose_rollback_is_proved_starts_after_a_full_stop(versions, monkeypatch):
    monkeypatch.setattr(mapped, "FULL_STOP", 0.05)
    old, new = versions

    async def main():
        async with opened(*new) as canary:
            assert await canary.call("add", ("a", 1)) == 1
            async with opened(*old) as returned:
                assert await returned.call("add", ("a", 1)) == 2
                with pytest.raises(ServiceError, match="has been rolled back"):
                    await canary.call("add", ("a", 1))
                async with opened(*new) as again:
                    assert await again.call("add", ("a", 1)) == 3
                    with pytest.raises(ServiceError, match="stop all nodes to roll back"):
                        await returned.call("add", ("a", 1))

    asyncio.run(main())


def test_a_version_returns_with_a_variable_that_the_next_has_removed(url, monkeypatch):
    monkeypatch.setattr(mapped, "FULL_STOP", 0.05)
    rows = Rows(table_of(url, "stock int NOT NULL DEFAULT 0, most int NOT NULL DEFAULT 0"))
    old = service_in(built(WITH_VARIABLE)), unchecked(url, stock=rows, most=rows)
    new = service_in(built(SMALL, WITH_VARIABLE, rollback=True)), unchecked(url, stock=rows)
    for total, (service, tables) in enumerate([old, new, old, old, new], 1):
        assert together(tables, ("add", "a", 1), service=service) == [total]


def test_the_old_version_does_not_return_while_the_new_one_writes(versions):
    old, new = versions

    async def restart():
        async with opened(*old):
            pass

    async def main():
        async with opened(*new) as running:
            await running.call("add", ("a", 1))
            restarting = asyncio.create_task(restart())
            while not restarting.done():
                await running.call("add", ("a", 1))
            with pytest.raises(ServiceError, match="still writing"):
                restarting.result()

    asyncio.run(main())


def test_a_version_whose_rollback_is_not_proved_stays_out(versions):
    (old, old_tables), (_, new_tables) = versions
    together(new_tables, service=service_in(built(WITH_VARIABLE, SMALL)))
    with pytest.raises(ServiceError, match="no proof lets run beside it"):
        together(old_tables, service=old)


@pytest.mark.slow
def test_the_report_names_the_changes_that_may_not_roll_on_mapped_tables(tmp_path):
    claim = "safety kept: forall k in Store.holds: Store.holds[k].stock = 1\n"
    for name, text in ("old", OLD), ("new", WITH_FIELD):
        (tmp_path / f"{name}.accord").write_text(text + claim)
    result = accordant.verify(tmp_path / "new.accord", previous=[tmp_path / "old.accord"], jobs=1)
    assert "the change of Store.holds may need a full stop" in str(result)
