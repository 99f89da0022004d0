"""Mapped tables whose types, rules or settings could set a service against its application."""

import asyncio
import itertools
import threading
from datetime import UTC, datetime
from uuid import UUID

import pytest
import sqlalchemy as sa
from accordant_runtime import Converted, Rows, start
from accordant_runtime.payloads import pack
from accordant_runtime.services.connection import CallRefused, ServiceError
from sqlalchemy.orm import Session, declarative_base

from tests.servers.postgresql import shared
from tests.services import test_mapping
from tests.services.mapped.support import built, opened, service_in, sql, unchecked
from tests.services.mapped.with_sqlalchemy import engine_for
from tests.services.test_mapping import ITEMS, SECRET, items, reflected

url = test_mapping.url

VALUES = """\
protocol Values
opaque Key
opaque Value
request Go(key: Key, value: Value, n: int)
service Store:
    stock: map Key to int
    kept: map Key to option Value
    parents: set Key
    parent: map Key to option Key
    price: map Key to option int
    flag: map Key to bool
    operation add(key: Key, n: int): int:
        stock[key] += n
        return stock[key]
    operation put(key: Key, value: Value):
        kept[key] := some value
    operation get(key: Key): option Value = kept[key]
    operation has(value: Value): bool = exists k in kept: kept[k] = some value
    operation found(key: Key):
        parents += key
    operation adopt(key: Key, by_whom: Key):
        parent[key] := some by_whom
    operation family(a: Key, old: Key, b: Key, young: Key):
        parent[a] := some old
        parents += young
        parent[b] := some young
    operation cost(key: Key): option int = price[key]
    operation up_to(n: int): int = size({k in price where price[k] is some p and p <= n})
    operation exactly(n: int): bool = exists k in price: price[k] = some n
    operation is_flagged(key: Key): bool = flag[key]
    operation least(): option Key = first k in parents by stock[k]
role Front:
    async on request Go(key, value, n) by key:
        await Store.add(key, n)
        await Store.put(key, value)
        await Store.get(key)
        await Store.has(value)
        await Store.found(key)
        await Store.adopt(key, key)
        await Store.family(key, key, key, key)
        await Store.cost(key)
        await Store.up_to(n)
        await Store.exactly(n)
        await Store.is_flagged(key)
        await Store.least()
"""
REFUSED = object()


@pytest.fixture
def sqlite(tmp_path):
    return f"sqlite:///{tmp_path}/app.db"


@pytest.fixture
def postgresql():
    return shared().database()


def outcomes(tables, *calls):
    """Return the results or exceptions of calls that certainly share a transaction."""

    async def main():
        async with opened(service_in(built(VALUES)), tables) as connection:
            return await sharing(connection, calls)

    return asyncio.run(main())


async def sharing(connection, calls):
    queued = threading.Event()
    is_busy = threading.Event()
    busy = asyncio.create_task(connection._inner._ask(lambda: (is_busy.set(), queued.wait(60))))
    await asyncio.to_thread(is_busy.wait, 60)
    running = [asyncio.create_task(connection.call(name, tuple(rest))) for name, *rest in calls]
    await asyncio.sleep(0)
    queued.set()
    await busy
    return await asyncio.gather(*running, return_exceptions=True)


def answers(tables, *calls):
    return [REFUSED if type(one) is CallRefused else one for one in outcomes(tables, *calls)]


def table_of(url, columns, *rows):
    inserts = (f"INSERT INTO items VALUES {row}" for row in rows)
    return reflected(
        url, f"CREATE TABLE items (id text PRIMARY KEY NOT NULL, {columns})", *inserts
    )["items"]


def created(engine, *columns, key=sa.Text):
    table = sa.Table("items", sa.MetaData(), sa.Column("id", key, primary_key=True), *columns)
    table.create(engine)
    return table


# --- rules ---


@pytest.mark.ci
@pytest.mark.parametrize("rule", ["CHECK (stock >= 0)", "UNIQUE"])
def test_a_later_call_hides_no_violated_constraint(url, rule):
    tables = unchecked(url, stock=Rows(table_of(url, f"stock int {rule}", "('a', 1)", "('b', 0)")))
    amount = -1 if rule == "UNIQUE" else -5
    assert answers(tables, ("add", "a", amount), ("add", "a", 5), ("add", "a", 1)) == [
        REFUSED,
        6,
        7,
    ]
    assert answers(tables, ("add", "a", 1), ("add", "c", 2), ("add", "a", 1)) == [8, 2, 9]
    assert sql(url, "SELECT stock FROM items ORDER BY id") == [(9,), (0,), (2,)]


def families(url, option=""):
    found = reflected(
        url,
        "CREATE TABLE parents (id text PRIMARY KEY NOT NULL)",
        "CREATE TABLE children (id text PRIMARY KEY NOT NULL, "
        f"parent text REFERENCES parents {option})",
        "INSERT INTO parents VALUES ('old')",
    )
    return unchecked(url, parents=Rows(found["parents"]), parent=Rows(found["children"]))


@pytest.mark.ci
def test_a_later_call_hides_no_violated_deferred_foreign_key(url):
    tables = families(url, "DEFERRABLE INITIALLY DEFERRED")
    calls = ("adopt", "a", "new"), ("found", "new"), ("adopt", "b", "new")
    assert answers(tables, *calls) == [REFUSED, None, None]
    assert answers(tables, ("found", "x"), ("family", "c", "y", "d", "y")) == [None, None]


def test_statements_follow_the_order_of_assignment(url):
    assert answers(families(url), ("family", "a", "old", "b", "new")) == [None]
    assert sql(url, "SELECT * FROM children ORDER BY id") == [("a", "old"), ("b", "new")]


# --- values ---


@pytest.mark.ci
def test_a_value_that_its_type_rounds_or_rewrites_is_refused(postgresql):
    cases = {
        "real": (0.5, 1.0, 0.123456789012, 16777217.0),
        "jsonb": ({"a": [1.5]}, {"a": 1, "bb": 2}, {"n": 1.2345678e30}),
        "macaddr": ("08:00:2b:01:02:03", "08:00:2b:01:02:04", "08-00-2B-01-02-03", SECRET),
        "money": ("$1.00", "$2.50", "1.005"),
    }
    for type_, (first, second, *changed) in cases.items():
        sql(postgresql, "DROP TABLE IF EXISTS items")
        tables = unchecked(postgresql, kept=Rows(table_of(postgresql, f"kept {type_}")))
        puts = (("put", "a", pack(value)) for value in (first, second, *changed))
        one, other, *refusals, kept = outcomes(tables, *puts, ("get", "a"))
        assert (one, other, kept) == (None, None, pack(second)), type_
        assert {type(refused) for refused in refusals} == {CallRefused}, type_
        assert SECRET not in str(refusals)


@pytest.mark.ci
def test_a_key_that_its_enum_lacks_refuses_only_its_call(postgresql):
    sql(postgresql, "CREATE TYPE letter AS ENUM ('a')", ITEMS.replace("text", "letter"))
    columns = sa.Column("id", sa.String, primary_key=True), sa.Column("stock", sa.Integer)
    tables = unchecked(postgresql, stock=Rows(sa.Table("items", sa.MetaData(), *columns)))
    refused, answer = outcomes(tables, ("add", SECRET, 1), ("add", "a", 1))
    assert (type(refused), answer) == (CallRefused, 1)
    assert "items.id" in str(refused)
    assert SECRET not in str(refused)


@pytest.mark.ci
def test_a_text_that_is_not_utf8_refuses_only_its_call(sqlite):
    rows = f"('a', CAST(x'{SECRET.encode().hex()}e9' AS text))", "('b', 'x')"
    tables = unchecked(sqlite, kept=Rows(table_of(sqlite, "kept text", *rows)))
    refused, answer = outcomes(tables, ("get", "a"), ("get", "b"))
    assert (type(refused), answer) == (CallRefused, "x")
    assert SECRET not in str(refused)


# --- upgrades ---

SMALL = """\
protocol Small
opaque Key
request Add(key: Key)
service Store:
    stock: map Key to int
    operation add(key: Key, n: int): int:
        stock[key] += n
        return stock[key]
role Front:
    async on request Add(key) by key:
        await Store.add(key, 1)
"""


@pytest.mark.ci
@pytest.mark.parametrize("change", ["added", "removed"])
def test_versions_that_share_rows_unknowingly_do_not_run_together(sqlite, change):
    rows = Rows(table_of(sqlite, "stock int NOT NULL DEFAULT 0, most int NOT NULL DEFAULT 0"))
    more = SMALL.replace("    operation", "    most: map Key to int = 5\n    operation")
    more = more.replace("return stock[key]", "return stock[key] + 0 * most[key]")
    versions = [
        (SMALL, unchecked(sqlite, stock=rows)),
        (more, unchecked(sqlite, stock=rows, most=rows)),
    ]
    (old, old_tables), (new, new_tables) = versions if change == "added" else versions[::-1]

    async def main():
        async with (
            opened(service_in(built(old)), old_tables) as first,
            opened(service_in(built(new, old)), new_tables, log) as second,
        ):
            with pytest.raises(ServiceError, match="use the newer module"):
                await first.call("add", ("a", 1))
            assert await second.call("add", ("a", 2)) == 2

    log = []
    asyncio.run(main())
    assert any("`most`" in one.get("reason", "") for one in log)


# --- the application's sessions ---


@pytest.mark.ci
def test_translated_schemas_apply_to_tables_and_sequences(postgresql):
    sql(postgresql, "CREATE SCHEMA tenant")
    engine = engine_for(postgresql).execution_options(schema_translate_map={None: "tenant"})
    number = sa.Column("number", sa.Integer, sa.Sequence("numbers"))
    table = created(engine, sa.Column("stock", sa.Integer), number)
    assert answers(unchecked(engine, stock=Rows(table)), ("add", "a", 5)) == [5]
    assert sql(postgresql, "SELECT * FROM tenant.items") == [("a", 5, 1)]


@pytest.mark.ci
def test_a_default_with_a_time_zone_is_stored_as_the_application_stores_it(postgresql):
    options = {"options": "-ctimezone=Asia/Tokyo"}
    engine = sa.create_engine(engine_for(postgresql).url, connect_args=options)
    made = sa.Column("made", sa.DateTime, default=datetime(2020, 1, 1, 20, tzinfo=UTC))
    table = created(engine, sa.Column("stock", sa.Integer), made)
    with engine.begin() as connection:
        connection.execute(table.insert().values(id="b"))
    engine.dispose()
    assert answers(unchecked(engine, stock=Rows(table)), ("add", "a", 1)) == [1]
    assert sql(postgresql, "SELECT made::text FROM items") == [("2020-01-02 05:00:00",)] * 2


# --- models ---


def test_a_key_whose_form_varies_is_refused(sqlite):
    class Salted(sa.TypeDecorator):
        impl = sa.Text
        cache_ok = True

        def process_bind_param(self, value, dialect):
            return f"{next(salts)} {value}"

        def process_result_value(self, value, dialect):
            return value.partition(" ")[2]

    salts = itertools.count()
    table = created(engine_for(sqlite), sa.Column("stock", sa.Integer), key=Salted)
    assert answers(unchecked(sqlite, stock=Rows(table)), ("add", "a", 1)) == [REFUSED]
    assert sql(sqlite, "SELECT * FROM items") == []


@pytest.mark.ci
@pytest.mark.parametrize("identity", ["item", None])
def test_a_new_row_gets_its_discriminator_and_version(sqlite, identity):
    kind = sa.Column("kind", sa.Text)
    version = sa.Column("version", sa.Integer)
    engine = engine_for(sqlite)
    options = {"polymorphic_on": kind, "polymorphic_identity": identity, "version_id_col": version}

    class Item(declarative_base()):
        __table__ = created(engine, sa.Column("stock", sa.Integer), kind, version)
        __mapper_args__ = options

    [answer] = answers(unchecked(engine, stock=Rows(Item)), ("add", "a", 2))
    with Session(engine) as session:
        rows = [(one.stock, one.kind, one.version) for one in session.query(Item)]
    assert (answer, rows) == ((2, [(2, "item", 1)]) if identity else (REFUSED, []))


@pytest.mark.ci
@pytest.mark.parametrize("numbered", ["serial", "int GENERATED BY DEFAULT AS IDENTITY"])
def test_no_row_is_created_under_a_numbered_key_besides_the_primary_one(postgresql, numbered):
    columns = f"id uuid PRIMARY KEY DEFAULT gen_random_uuid(), n {numbered} UNIQUE, stock int"
    tables = items(postgresql, f"CREATE TABLE items ({columns})", key="n")
    [refused] = outcomes(tables, ("add", 1, 1))
    assert "the database numbers items.n" in str(refused)


@pytest.mark.ci
def test_a_timestamp_without_milliseconds_is_refused_at_the_start(postgresql):
    table = table_of(postgresql, "stock timestamp(0), price timestamptz(3)")
    with pytest.raises(ServiceError, match=r"items\.stock: .* a precision of 3"):
        answers(unchecked(postgresql, stock=Rows(table)))
    assert answers(unchecked(postgresql, price=Rows(table)), ("cost", "a")) == [None]


# --- searches ---


@pytest.mark.ci
def test_searches_agree_with_reads_of_decimals_that_have_drifted(sqlite):
    table = table_of(sqlite, "price decimal(10, 2)", "('a', 0.1 + 0.2)", "('b', 0.7 + 0.1)")
    tables = unchecked(sqlite, price=Rows(table, value=Converted("price", places=2)))
    assert answers(tables, ("cost", "a"), ("cost", "b")) == [30, 80]
    assert answers(tables, *(("up_to", n) for n in (29, 30, 79, 80))) == [0, 1, 1, 2]
    assert answers(tables, *(("exactly", n) for n in (30, 79, 80))) == [True, False, True]


@pytest.mark.ci
@pytest.mark.parametrize(
    ("type_", "form"),
    [
        (sa.Numeric(10, 2), "1.006"),
        (sa.DateTime, "'1970-01-01T00:00:01'"),
        (sa.DateTime, "'1970-01-01 01:00:01+01:00'"),
        (sa.Uuid, f"'{UUID(int=1)}'"),
    ],
    ids=["digits", "letter", "offset", "dashes"],
)
def test_a_form_that_searches_would_misjudge_is_refused(sqlite, type_, form):
    table = created(engine_for(sqlite), sa.Column("price", type_))
    rows = Rows(table, value=Converted("price", places=2 if form == "1.006" else None))
    name, read = ("kept", "get") if type_ is sa.Uuid else ("price", "cost")
    tables = unchecked(sqlite, **{name: rows})

    async def main():
        async with opened(service_in(built(VALUES)), tables) as connection:
            sql(sqlite, f"INSERT INTO items VALUES ('a', {form})")
            with pytest.raises(CallRefused, match=r"in a row, items\.price"):
                await connection.call(read, ("a",))

    asyncio.run(main())
    with pytest.raises(ServiceError, match=r"a search would go wrong.*items\.price"):
        answers(tables)


@pytest.mark.ci
def test_a_boolean_other_than_0_or_1_is_refused(sqlite):
    table = table_of(sqlite, "flag boolean", "('a', 'f')", "('b', -1)", "('c', 1)")
    calls = (("is_flagged", key) for key in "abc")
    assert answers(unchecked(sqlite, flag=Rows(table)), *calls) == [REFUSED, REFUSED, True]


@pytest.mark.ci
def test_an_opaque_time_is_found_in_any_of_its_forms(sqlite):
    table = table_of(sqlite, "kept datetime", "('a', '2001-01-01 00:00:00')")
    time = pack(datetime.fromisoformat("2001-01-01"))
    assert answers(unchecked(sqlite, kept=Rows(table)), ("has", time)) == [True]


@pytest.mark.ci
def test_a_search_passes_over_null_in_a_column_that_it_only_sorts(url):
    rows = Rows(table_of(url, "stock int", "('a', NULL)", "('b', 1)"))
    tables = unchecked(url, parents=rows, stock=rows)
    assert answers(tables, ("least",)) == ["b"]
    sql(url, "DELETE FROM items WHERE id = 'b'")
    assert answers(tables, ("least",)) == [None]


# --- triggers ---


@pytest.mark.ci
def test_any_error_of_a_trigger_refuses_only_its_call(postgresql):
    codes = ["23514", "45000", "42501", "42P01", "P0004"]
    tables = items(
        postgresql,
        ITEMS,
        """CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            RAISE 'no stock for %', NEW.id USING ERRCODE = left(NEW.id, 5); END $$""",
        "CREATE TRIGGER refuse AFTER INSERT ON items FOR EACH ROW WHEN (NEW.stock < 0) "
        "EXECUTE FUNCTION refuse()",
    )
    calls = [("add", code + SECRET, -1) for code in codes]
    *refusals, answer = outcomes(tables, *calls, ("add", "a", 1))
    assert answer == 1
    for code, refused in zip(codes, refusals, strict=True):
        assert (type(refused), refused.detail) == (CallRefused, f"no stock for {code}{SECRET}")
        assert code in str(refused)
        assert SECRET not in str(refused)


def test_a_failing_statement_in_a_trigger_refuses_only_its_call(sqlite):
    trigger = "CREATE TRIGGER parse AFTER INSERT ON items BEGIN SELECT json(NEW.id); END"
    tables = items(sqlite, ITEMS, trigger)
    assert answers(tables, ("add", "{", 1), ("add", "{}", 1)) == [REFUSED, 1]


@pytest.mark.ci
def test_a_trigger_keeps_its_own_conflict_clause(sqlite):
    tables = items(
        sqlite,
        ITEMS,
        "CREATE TABLE dirty (id text PRIMARY KEY NOT NULL)",
        "INSERT INTO dirty VALUES ('a')",
        *(
            f"CREATE TRIGGER on_{event} AFTER {event} ON items "
            "BEGIN INSERT OR IGNORE INTO dirty VALUES (NEW.id); END"
            for event in ("insert", "update")
        ),
    )
    assert answers(tables, ("add", "a", 1), ("add", "a", 1)) == [1, 2]


@pytest.mark.ci
def test_a_tables_conflict_clause_deletes_no_other_row(sqlite):
    table = table_of(sqlite, "stock int UNIQUE ON CONFLICT REPLACE", "('a', 1)")
    assert answers(unchecked(sqlite, stock=Rows(table)), ("add", "b", 1)) == [REFUSED]
    assert sql(sqlite, "SELECT * FROM items") == [("a", 1)]


# --- tasks ---

TWICE = """\
protocol Twice
opaque Key
request Both(key: Key)
output Done(key: Key)
service Store:
    stock: map Key to int
    operation take(key: Key, n: int):
        stock[key] -= n
role Front:
    async on request Both(key) by key:
        try: await Store.take(key, 1)
        except Unknown: pass
        try: await Store.take(key, 2)
        except Unknown: pass
        output Done(key)
"""


@pytest.mark.ci
def test_two_different_refused_calls_are_no_repetition(sqlite):
    module = service_in(built(TWICE)).module
    tables = unchecked(sqlite, stock=Rows(table_of(sqlite, "stock int CHECK (stock >= 0)")))
    with start(module, role="Front", services={"Store": tables}) as front:
        assert front.call(module.Both("a"), module.Done, timeout=30) == module.Done("a")
