"""Mapped tables: what is refused at the start and in a call, and what happens to the rows."""

import asyncio
import json
import re
import warnings
from contextlib import closing
from datetime import datetime
from decimal import Decimal

import pytest
import sqlalchemy as sa
from accordant_runtime import ClientError, Converted, HostOptions, Rows, TaskEnded, start
from accordant_runtime.payloads import pack
from accordant_runtime.services import places
from accordant_runtime.services.connection import CallRefused, ServiceError
from accordant_runtime.services.mapping import queries
from accordant_runtime.services.snapshots import Reading
from accordant_runtime.services.spellings.splitting import canonical, split

from tests.servers.postgresql import PgBouncer, PostgreSQL, shared, wait_until
from tests.services.mapped import comparison, with_sqlalchemy
from tests.services.mapped.support import (
    application,
    built,
    module_file,
    opened,
    service_in,
    sql,
    unchecked,
)

SHOP = """\
protocol Shop
clocks drift 1 percent
opaque Key
enum Status: Queued, Done
record Task(status: Status, due: int)
request Add(key: Key, n: int)
request Insist(key: Key, n: int)
request Rest(key: Key)
output Level(key: Key, n: int)
service Store:
    stock: map Key to int
    open: set Key
    tasks: map Key to option Task
    total: int
    operation add(key: Key, n: int): int:
        stock[key] += n
        total += 1
        return stock[key]
    operation calls(): int = total
    operation enter(key: Key):
        open += key
    operation leave(key: Key):
        open -= key
    operation plan(key: Key):
        tasks[key] := some Task(Queued, now)
    operation take(): option Key:
        let found = (first k in tasks
            where tasks[k].status = Queued and tasks[k].due <= now by tasks[k].due)
        if found is some k:
            tasks[k].status := Done
        return found
    operation is_planned(key: Key): bool = key in tasks
role Front:
    async on request Add(key, n) by key:
        let level = await Store.add(key, n)
        output Level(key, level)
    async on request Insist(key, n) by key:
        let level = await Store.add(key, n) until answered
        output Level(key, level)
    async on request Rest(key) by key:
        await Store.calls()
        await Store.enter(key)
        await Store.leave(key)
        await Store.plan(key)
        await Store.take()
        await Store.is_planned(key)
"""
ITEMS = "CREATE TABLE items (id text PRIMARY KEY, stock integer NOT NULL)"
TASKS = """CREATE TABLE tasks (
    id text PRIMARY KEY NOT NULL, status text NOT NULL, due timestamp NOT NULL)"""
STATUS = Converted("status", members={"Queued": "q", "Done": "d"})
SECRET = "s3cr3t-key"


@pytest.fixture(params=["sqlite", pytest.param("postgresql", marks=pytest.mark.ci)])
def url(request, tmp_path):
    return f"sqlite:///{tmp_path}/app.db" if request.param == "sqlite" else shared().database()


def shop():
    return service_in(built(SHOP))


def reflected(url, *statements):
    """Run statements, and return all tables by name."""
    sql(url, *statements)
    metadata = sa.MetaData()
    with warnings.catch_warnings(action="ignore"):  # about types and indexes that it cannot read
        metadata.reflect(with_sqlalchemy.engine_for(url))
    return metadata.tables


def items(url, *statements, **options):
    return unchecked(url, stock=Rows(reflected(url, *statements)["items"], **options))


def together(tables, *calls, log=None, service=None):
    """Return the results or exceptions of calls that wait at the same time."""

    async def main():
        async with opened(service or shop(), tables, log) as connection:
            running = (connection.call(name, tuple(arguments)) for name, *arguments in calls)
            return await asyncio.gather(*running, return_exceptions=True)

    return asyncio.run(main())


def call(tables, *words):
    [outcome] = together(tables, words)
    if isinstance(outcome, Exception):
        raise outcome
    return outcome


def refusal(tables):
    with pytest.raises(ServiceError) as refused:
        together(tables)
    return str(refused.value)


def only(database, *values):
    return pytest.param(database, *values, marks=[pytest.mark.ci] if database != "sqlite" else [])


# --- the start ---


@pytest.mark.parametrize(
    ("url", "columns", "options", "message"),
    [
        only("sqlite", "id text, stock int", {"key": "id"}, r"no unique index on exactly \(id\)"),
        only("postgresql", "id text, stock int", {"key": "id"}, "add a unique constraint"),
        only("postgresql", "id text PRIMARY KEY DEFERRABLE, stock int", {}, "nor deferrable"),
        only("postgresql", "id char(4) PRIMARY KEY, stock int", {}, r"items.id \(character\(4\)\)"),
        only("sqlite", "id text PRIMARY KEY COLLATE NOCASE, stock int", {}, "items.id.*collation"),
        only("sqlite", "id text PRIMARY KEY, n int", {}, "`stock` is no column.*one of id, n"),
        only("sqlite", "id text PRIMARY KEY, stock text", {}, "items.stock: it holds text"),
        only("sqlite", "id text PRIMARY KEY, stock numeric(8, 2)", {}, "items.stock.*places=2"),
        only("sqlite", "id int PRIMARY KEY", {"value": "id"}, "items.id is mapped twice"),
        only("sqlite", "a int, b int, stock int, PRIMARY KEY (a, b)", {}, "1 parts, and 2 columns"),
        only("sqlite", "id int PRIMARY KEY, stock int AS (id + 1)", {}, "items.stock.*computes"),
    ],
    indirect=["url"],
)
def test_a_mapping_that_does_not_fit_is_refused(url, columns, options, message):
    tables = items(url, f"CREATE TABLE items ({columns})", **options)
    assert re.search(f"Store: `stock`: .*{message}", refusal(tables))
    assert [*reflected(url, "SELECT 1")] == ["items"]


def test_a_database_that_differs_from_the_models_is_refused(url):
    tables = items(url, ITEMS)
    sql(url, "ALTER TABLE items RENAME stock TO amount")
    assert "items has no column stock; run the application's migrations" in refusal(tables)
    if url.startswith("postgresql"):
        sql(url, "ALTER TABLE items ADD stock real")
        assert "items.stock: it has the type real" in refusal(tables)
        sql(url, "ALTER TABLE items ALTER stock TYPE int", "ALTER TABLE items SET UNLOGGED")
        assert "is unlogged" in refusal(tables)
    sql(url, "DROP TABLE items")
    assert "has no table items" in refusal(tables)


def test_wrong_declarations_get_advice(tmp_path):
    url = f"sqlite:///{tmp_path}/app.db"
    numbers = "CREATE TABLE numbers (id int PRIMARY KEY)"
    found = reflected(url, ITEMS, TASKS, numbers)
    stock = Rows(found["items"])
    tasks = Rows(found["tasks"], value={"status": STATUS})
    for place, message in (
        (unchecked(url), "one or more variables"),
        (unchecked(url, stock=found["items"]), "the `Rows` of"),
        (unchecked(stock=stock), "first argument of `Tables` is the engine"),
        (unchecked(url, stock=Rows("items")), "must be a `Table`"),
        (unchecked("mysql://db/app", stock=stock), "PostgreSQL or SQLite"),
        (unchecked(f"{url}x", stock=stock), "does not exist"),
        (unchecked(url, stok=stock), "no variable `stok`; there are: stock"),
        (unchecked(url, total=stock), "only a map or a set"),
        (
            unchecked(url, stock=Rows(found["items"], key=found["tasks"].c.id)),
            "is no column of items",
        ),
        (unchecked(url, tasks=Rows(found["tasks"])), "members={'Queued': …, 'Done': …}"),
        (unchecked(url, tasks=Rows(found["tasks"], value="due")), "has the parts status, due"),
        (unchecked(url, tasks=tasks, open=Rows(found["tasks"])), "would decide which rows"),
        (unchecked(url, open=Rows(found["items"])), "`enter` adds to `open`, but a new row needs"),
        (unchecked(url, stock=stock, open=Rows(found["numbers"])), "the type Key is in items.id"),
        ("tables:nowhere:store", "no module `nowhere`"),
        ("tables:json:loads", "json has no `Tables`"),
        ("tables:", "tables:package.module:name"),
    ):
        assert message in refusal(place)


def test_a_deletion_that_would_cascade_to_a_variable_is_refused(url):
    found = reflected(
        url,
        "CREATE TABLE open (id text PRIMARY KEY)",
        "CREATE TABLE middle (id text PRIMARY KEY REFERENCES open ON DELETE CASCADE)",
        ITEMS.replace("KEY", "KEY REFERENCES middle ON DELETE CASCADE"),
    )
    tables = unchecked(url, open=Rows(found["open"]), stock=Rows(found["items"]))
    assert re.search("`leave` removes from `open`.*change `stock`.*items.id", refusal(tables))


@pytest.mark.ci
def test_a_variable_stays_where_it_was_first_stored(url):
    found = reflected(url, ITEMS, "CREATE TABLE open (id text PRIMARY KEY)")
    stock = Rows(found["items"])
    assert call(unchecked(url, stock=stock), "add", "a", 1) == 1
    [(identity,)] = sql(url, "SELECT value FROM shop__store WHERE id = 'identity'")
    assert (json.loads(identity)["format"], json.loads(identity)["mapped"]) == (5, ["stock"])
    assert "shop__store__stock" not in reflected(url, "SELECT 1")
    assert "keeps `stock` in the application's tables" in refusal(url)
    with pytest.raises(ServiceError, match="keeps `stock` in the application's tables"):
        asyncio.run(places.read(Reading(shop().module, "Store"), url))
    both = unchecked(url, stock=stock, open=Rows(found["open"]))
    assert "`open` has a table of its own" in refusal(both)
    with pytest.raises(ServiceError, match="belongs to version"):
        together(both, service=service_in(built(SHOP.replace("total += 1", "total += 2"))))


def test_a_node_cannot_leave_out_a_mapped_variable(url):
    found = reflected(url, ITEMS, "CREATE TABLE open (id text PRIMARY KEY)")
    stock = Rows(found["items"])
    together(unchecked(url, stock=stock, open=Rows(found["open"])))
    assert "its nodes have mapped `open`" in refusal(unchecked(url, stock=stock))


def test_a_service_with_tables_of_its_own_cannot_be_mapped(url):
    tables = items(url, ITEMS)
    assert call(url, "add", "a", 1) == 1
    assert "has run in this database without `Tables`" in refusal(tables)


@pytest.mark.ci
def test_an_upgrade_can_add_a_mapped_variable_but_runs_no_migration(url):
    found = reflected(url, ITEMS, "CREATE TABLE extra (id text PRIMARY KEY)")
    old = unchecked(url, stock=Rows(found["items"]))
    new = unchecked(url, stock=Rows(found["items"]), extra=Rows(found["extra"]))
    text = SHOP.replace("    total: int", "    total: int\n    extra: set Key")
    text = text.replace("total += 1", "total += 1\n        extra += key")
    migrating = text.replace("role Front", "    on upgrade:\n        total := 0\nrole Front")
    assert call(old, "add", "a", 1) == 1
    with pytest.raises(ServiceError, match="`on upgrade` cannot run"):
        together(new, service=service_in(built(migrating, SHOP)))
    upgraded = service_in(built(text, SHOP))
    assert together(new, ("add", "a", 1), ("calls",), service=upgraded) == [2, 2]
    assert call(old, "add", "a", 1) == 3
    code = asyncio.run(places.read(Reading(upgraded.module, "Store"), new))
    assert (code.stock, code.extra, code.total) == ({"a": 3}, {"a"}, 3)


def test_the_rows_can_be_read_before_any_node_has_started(url):
    tables = items(url, ITEMS, "INSERT INTO items VALUES ('a', 4)")
    code = asyncio.run(places.read(Reading(shop().module, "Store"), tables))
    assert (code.stock, code.total) == ({"a": 4}, 0)
    assert [*reflected(url, "SELECT 1")] == ["items"]


# --- rows ---


def test_a_stock_of_zero_keeps_its_row_and_its_other_columns(url):
    columns = "id text PRIMARY KEY, stock int NOT NULL, name text NOT NULL"
    tables = items(url, f"CREATE TABLE items ({columns})", "INSERT INTO items VALUES ('a', 2, 'A')")
    assert together(tables, ("add", "a", -2), ("add", "b", 0)) == [0, 0]
    with pytest.raises(CallRefused, match=r"a new row needs a value for items\.name"):
        call(tables, "add", "b", 1)
    assert sql(url, "SELECT * FROM items") == [("a", 0, "A")]


def test_no_row_is_created_under_a_key_that_the_database_numbers(url):
    table = sa.Table(
        "items",
        sa.MetaData(),
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("stock", sa.Integer),
    )
    table.create(with_sqlalchemy.engine_for(url))
    with pytest.raises(CallRefused, match=r"a key has no row.*the database numbers items\.id"):
        call(unchecked(url, stock=Rows(table)), "add", 1, 1)


@pytest.mark.ci
def test_variables_that_share_a_row_do_not_change_each_other(url):
    table = reflected(url, ITEMS.replace(")", ", name text DEFAULT 'new')"))["items"]
    tables = unchecked(url, stock=Rows(table), open=Rows(table))
    with pytest.raises(CallRefused, match="`stock` has a value for a key that `open` lacks"):
        call(tables, "add", "a", 1)
    assert together(tables, ("enter", "a"), ("add", "a", 1)) == [None, 1]
    with pytest.raises(CallRefused, match="`stock` has a value for a key that `open` lacks"):
        call(tables, "leave", "a")
    sql(url, "UPDATE items SET name = 'old', stock = 0")
    assert together(tables, ("leave", "a"), ("enter", "a")) == [None, None]
    assert sql(url, "SELECT * FROM items") == [("a", 0, "new")]


def test_a_row_that_does_not_fit_is_named_and_fails_only_its_calls(url):
    rows = f"INSERT INTO items VALUES ('{SECRET}', NULL)"
    tables = items(url, ITEMS.replace(" NOT NULL", ""), rows)
    refused, answer = together(tables, ("add", SECRET, 1), ("add", "b", 1))
    assert (type(refused), answer) == (CallRefused, 1)
    assert "items.stock is NULL" in str(refused)
    assert SECRET not in str(refused)
    assert refused.detail == f"the row with id = {SECRET}"
    with pytest.raises(ServiceError, match=f"items.stock is NULL.*{SECRET}"):
        asyncio.run(places.read(Reading(shop().module, "Store"), tables))


@pytest.mark.ci
@pytest.mark.slow(
    but=["sqlite-CHECK (stock >= 0)--1", "sqlite-FOREIGN KEY (stock) REFERENCES amounts-9"]
)
@pytest.mark.parametrize(
    ("constraint", "amount"),
    [
        ("CHECK (stock >= 0)", -1),
        ("UNIQUE (stock)", 7),
        ("FOREIGN KEY (stock) REFERENCES amounts", 9),
        ("FOREIGN KEY (stock) REFERENCES amounts DEFERRABLE INITIALLY DEFERRED", 9),
    ],
)
def test_a_violated_constraint_refuses_only_its_call(url, constraint, amount):
    tables = items(
        url,
        "CREATE TABLE amounts (n int PRIMARY KEY)",
        "INSERT INTO amounts VALUES (1), (2), (7)",
        ITEMS.replace(")", f", {constraint})"),
        "INSERT INTO items VALUES ('old', 7)",
    )
    first, refused, last = together(
        tables, ("add", "a", 1), ("add", SECRET, amount), ("add", "b", 2)
    )
    assert (first, type(refused), last) == (1, CallRefused, 2)
    assert "constraint" in str(refused)
    assert SECRET not in str(refused)
    assert call(tables, "calls") == 2
    assert sql(url, "SELECT id FROM items ORDER BY id") == [("a",), ("b",), ("old",)]


def test_a_value_that_a_trigger_changes_is_refused(url):
    cap = "UPDATE items SET stock = 5 WHERE stock > 5;"
    trigger = [f"CREATE TRIGGER cap AFTER INSERT ON items BEGIN {cap} END"]
    if url.startswith("postgresql"):
        trigger = [
            f"CREATE FUNCTION cap() RETURNS trigger AS 'BEGIN {cap} RETURN NULL; END' "
            "LANGUAGE plpgsql",
            "CREATE TRIGGER cap AFTER INSERT ON items FOR EACH ROW EXECUTE FUNCTION cap()",
        ]
    tables = items(url, ITEMS, *trigger, accept=["cap"])
    kept, refused = together(tables, ("add", "a", 5), ("add", "b", 6))
    assert kept == 5
    assert "items.stock does not keep what the operation has written" in str(refused)
    assert sql(url, "SELECT * FROM items") == [("a", 5)]


@pytest.mark.ci
def test_a_value_beyond_its_column_is_refused_with_the_column():
    url = shared().database()
    tables = items(url, "CREATE TABLE items (id varchar(2) PRIMARY KEY, stock smallint)")
    for column, *arguments in ("stock", "a", 1 << 15), ("id", "ab ", 1), ("id", "a\0", 1):
        with pytest.raises(CallRefused, match=rf"a value for items\.{column} "):
            call(tables, "add", *arguments)
    assert sql(url, "SELECT * FROM items") == []


def test_two_keys_never_name_one_row_through_a_conversion(url):
    class Lower(sa.TypeDecorator):
        impl = sa.Text
        cache_ok = True

        def process_bind_param(self, value, dialect):
            return value.lower()

    sql(url, ITEMS)
    columns = sa.Column("id", Lower, primary_key=True), sa.Column("stock", sa.Integer)
    tables = unchecked(url, stock=Rows(sa.Table("items", sa.MetaData(), *columns)))
    assert call(tables, "add", "a", 1) == 1
    with pytest.raises(CallRefused, match="would not be read back"):
        call(tables, "add", "A", 1)


def test_equal_decimals_are_one_key(url):
    tables = items(url, "CREATE TABLE items (id numeric(6, 2) PRIMARY KEY, stock int)")
    calls = [("add", pack(Decimal(text)), 1) for text in ("10", "10.0", "1E+1")]
    assert together(tables, *calls) == [1, 2, 3]
    assert call(tables, "add", pack(Decimal("10.000")), 1) == 4


@pytest.mark.parametrize(
    "equal",
    [
        [Decimal("100"), Decimal("1E+2"), Decimal("100.00")],
        [Decimal("0"), Decimal("-0.00")],
        [*map(datetime.fromisoformat, ("2020-01-01T01:00+01:00", "2020-01-01T00:00Z"))],
        [
            datetime.fromisoformat(f"2020-01-01T{t}").timetz()
            for t in ("00:30+01:00", "01:30+02:00")
        ],
        [
            datetime.fromisoformat(f"2020-01-01T{t}").timetz()
            for t in ("23:30-01:00", "22:30-02:00")
        ],
    ],
)
def test_equal_payloads_have_one_canonical_spelling(equal):
    [spelled] = {canonical(pack([value])) for value in equal}
    assert split(spelled).value == split(pack([equal[0]])).value


# --- times and searches ---


def tasks(url, due, *rows):
    found = reflected(url, TASKS, *(f"INSERT INTO tasks VALUES {row}" for row in rows))
    return unchecked(url, tasks=Rows(found["tasks"], value={"status": STATUS, "due": due}))


def test_a_table_of_jobs_is_served_by_its_due_times(url):
    due = Converted("due", truncate=True)
    tables = tasks(
        url,
        due,
        "('future', 'q', '2999-01-01 00:00:00')",
        "('second', 'q', '2001-01-01 00:00:00.001500')",
        "('first', 'q', '2001-01-01 00:00:00')",
        "('done', 'd', '2000-01-01 00:00:00')",
    )
    answers = together(tables, ("plan", "new"), *[("take",)] * 4)
    assert answers == [None, "first", "second", "new", None]
    [(kept,)] = sql(url, "SELECT CAST(due AS text) FROM tasks WHERE id = 'second'")
    assert kept.startswith("2001-01-01 00:00:00.0015")


@pytest.mark.ci
def test_a_fraction_of_a_millisecond_and_an_unknown_member_are_refused(url):
    tables = tasks(
        url, "due", "('a', 'q', '2001-01-01 00:00:00.0015')", "('b', '?', '2001-01-01 00:00:00')"
    )
    with pytest.raises(CallRefused, match=r"tasks\.due has a fraction.*truncate=True"):
        call(tables, "take")
    with pytest.raises(CallRefused, match=r"tasks\.status stands for none of Queued, Done"):
        call(tables, "is_planned", "b")


@pytest.mark.ci
def test_exactly_the_operations_that_are_named_read_a_whole_table(url, monkeypatch):
    service = service_in(module_file("warehouse"))
    tables = with_sqlalchemy.warehouse(url)
    pages = queries.pages
    whole = []

    def noting(table, shares):
        whole.extend([] if shares else [table.stored.name])
        return pages(table, shares)

    async def main():
        async with opened(service, tables, log) as connection:
            for name in ("put", *service.operations):
                parameters = service.operations[name].parameters
                whole.clear()
                await connection.call(name, tuple(comparison.VALUES[p][-1] for p in parameters))
                scanning.update((f"Store.{name}", table) for table in whole)

    log = []
    scanning = set()
    monkeypatch.setattr(queries, "pages", noting)
    asyncio.run(main())
    named = {
        (one["operation"], one["table"]): one["advice"]
        for one in log
        if one["event"] == "operation reads a whole table"
    }
    on_sqlite = {("Store.overtried", "job")} if url.startswith("sqlite") else set()
    assert scanning == {("Store.everything", "job")} | on_sqlite
    assert {at for at, advice in named.items() if "add an index" not in advice} == scanning
    assert named["Store.unowned", "job"] == "add an index on (worker, due)"
    assert ("Store.take", "job") not in named


@pytest.mark.ci
def test_tables_in_another_schema_work_behind_a_pooler():
    direct = shared().database()
    sql(direct, "CREATE SCHEMA app", ITEMS, ITEMS.replace("items", "app.items"))
    sql(direct, "ALTER TABLE app.items ADD CHECK (stock >= 0)")
    table = reflected(direct, "SELECT 1")["items"]
    with PgBouncer(shared(), default_pool_size=1) as pooler:
        tables = unchecked(f"{pooler.url(direct)}?schema=app", stock=Rows(table))
        stored, refused = together(tables, ("add", "it's $1", 1), ("add", "b", -1))
    assert (stored, type(refused)) == (1, CallRefused)
    assert sql(direct, "SELECT * FROM app.items") == [("it's $1", 1)]
    assert sql(direct, "SELECT * FROM public.items") == []


@pytest.mark.ci
def test_a_call_reads_few_rows_of_a_large_table():
    url = shared().database()
    numbers = "FROM generate_series(1, 5000) AS n"
    found = reflected(
        url,
        ITEMS,
        TASKS,
        f"INSERT INTO items SELECT n, n {numbers}",
        f"INSERT INTO tasks SELECT n, 'q', timestamp '2001-01-01' + n * interval '1 s' {numbers}",
        "CREATE INDEX ON tasks (due) WHERE status = 'q'",
        "ANALYZE",
    )
    jobs = Rows(found["tasks"], value={"status": STATUS})
    tables = unchecked(url, stock=Rows(found["items"]), tasks=jobs)

    def rows_read():
        """A session reports its counts before it ends."""
        others = "datname = current_database() AND pid <> pg_backend_pid()"
        wait_until(lambda: not sql(url, f"SELECT 1 FROM pg_stat_activity WHERE {others}"))
        counts = "SELECT sum(seq_tup_read + idx_tup_fetch) FROM pg_stat_user_tables"
        return sql(url, f"{counts} WHERE relname IN ('items', 'tasks')")[0][0]

    before = rows_read()
    assert together(tables, ("add", "77", 1), ("take",), ("take",)) == [78, "1", "2"]
    assert 0 < rows_read() - before < 100


# --- nodes ---


@pytest.mark.ci
def test_a_violated_constraint_reaches_the_caller_and_not_the_log(url, capfd):
    module = shop().module
    tables = items(url, ITEMS.replace(")", ", CONSTRAINT positive CHECK (stock >= 0))"))
    sql(url, f"INSERT INTO items VALUES ('{SECRET}', 0)")
    with start(module, role="Front", services={"Store": tables}) as front:
        with pytest.raises(TaskEnded, match="positive"):
            front.call(module.Add(SECRET, -1), module.Level, timeout=60)
        assert front.call(module.Add(SECRET, 2), module.Level, timeout=60).n == 2
        with closing(application(url)) as connection:
            front.submit(module.Add("b", 3), connection)
        wait_until(lambda: sql(url, "SELECT 1 FROM items WHERE id = 'b'"))
    options = {"services": {"Store": tables}, "options": HostOptions(stop_timeout=0)}
    with (
        start(module, role="Front", **options) as front,
        pytest.raises(ClientError, match=r"repeats a call that is refused.*positive"),
    ):
        front.call(module.Insist(SECRET, -3), module.Level, timeout=60)
    refusals = [line for line in capfd.readouterr().err.splitlines() if "call refused" in line]
    assert len(refusals) == 3
    assert not any(SECRET in line for line in refusals)


@pytest.mark.ci
def test_values_reach_neither_statements_nor_the_servers_log():
    settings = {"log_statement": "all", "log_parameter_max_length": 0, "logging_collector": "on"}
    with PostgreSQL(**settings) as server:
        url = server.database()
        tables = items(url, ITEMS.replace(")", ", CHECK (stock >= 0))"))
        stored, refused = together(tables, ("add", SECRET, 1), ("add", SECRET, -2))
        assert (stored, type(refused)) == (1, CallRefused)
        sql(url, "SELECT 'the end'")

        def log():
            return "".join(file.read_text() for file in (server.data / "log").iterdir())

        wait_until(lambda: "the end" in log())
        assert 'INSERT INTO "public"."items"' in log()
        assert SECRET not in log()
