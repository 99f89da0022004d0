"""The triggers refuse what other code would change, however it gets there, and nothing else."""

import sqlite3
import subprocess
import threading
from contextlib import closing
from datetime import datetime
from decimal import Decimal
from textwrap import indent

import psycopg
import pytest
import sqlalchemy as sa
from accordant_runtime import CallRefused, Rows, ServiceError, Tables, load_module, operations
from accordant_runtime.services.mapping.locking import direct
from alembic import command
from alembic.config import Config

from tests.manual import block
from tests.servers.postgresql import PostgreSQL, shared, wait_until
from tests.services import test_mapping, test_mapping_defaults
from tests.services.mapped.support import (
    application,
    built,
    in_own_process,
    module_file,
    service_in,
    sql,
)
from tests.services.mapped.with_sqlalchemy import engine_for
from tests.services.test_mapping import reflected, together
from tests.services.test_mapping_defaults import OWN, Theatre, add_trigger, seats

pytestmark = [pytest.mark.ci, pytest.mark.regression]

url = test_mapping.url
file = test_mapping_defaults.file

REFUSED = sqlite3.IntegrityError, psycopg.IntegrityError
STATE = "SELECT (SELECT count(*) FROM tickets), (SELECT credit FROM guests WHERE name = 'ann')"


@pytest.fixture
def server():
    return shared().database()


def module_of(text):
    return load_module(built(text))


def store():
    return service_in(module_file("theatre"))


def booked(url, **options):
    theatre = Theatre(url, **options)
    assert theatre.store.top_up("p", "ann", 5)
    assert theatre.store.book("t", "a", "ann")
    return theatre


def refused(url, statement, message):
    with pytest.raises(REFUSED, match=message):
        sql(url, statement)


def test_djangos_migrations_keep_the_triggers(url, tmp_path):
    in_own_process("tests.services.mapped.django_migrations.main", url, tmp_path)


def test_raw_sql_changes_no_mapped_value(url):
    booked(url)
    upsert = "INSERT INTO seats VALUES ('a', 'x', false) ON CONFLICT (name) DO"
    writes = [
        ("UPDATE guests SET credit = 6", r'`credit` of Store is in guests.credit.*\["update"\]'),
        ("UPDATE guests SET name = 'bob'", "guests.name"),
        ("UPDATE tickets SET guest = 'Ann'", "is in tickets.guest,"),
        ("DELETE FROM seats", r'seats.taken.*\["delete"\]'),
        ("DELETE FROM tickets", "tickets.seat, tickets.guest"),
        ("INSERT INTO tickets VALUES ('u', 'a', 'bob')", r'create a row.*\["insert"\]'),
        ("INSERT INTO guests VALUES ('bob', 0), ('cat', -1)", "guests.credit.*initial value"),
        (f"{upsert} UPDATE SET taken = excluded.taken", "seats.taken"),
    ]
    if url.startswith("sqlite"):
        writes += [
            ("REPLACE INTO seats VALUES ('a', '', false)", "seats.taken"),
            ("UPDATE OR IGNORE guests SET credit = 6", "guests.credit"),
        ]
    else:
        writes += [("TRUNCATE seats", "seats.taken")]
    for statement, message in writes:
        refused(url, statement, message)
    sql(
        url,
        f"{upsert} NOTHING",
        f"{upsert} UPDATE SET label = excluded.label",
        "UPDATE seats SET taken = taken, name = name",
        "INSERT INTO guests VALUES ('bob', 0), ('cat', 0)",
        "UPDATE guests SET name = 'dan' WHERE name = 'cat'",
        "DELETE FROM guests WHERE name = 'bob'",
    )
    assert sql(url, "SELECT * FROM seats") == [("a", "x", True)]
    assert sql(url, "SELECT * FROM guests ORDER BY name") == [("ann", 5), ("dan", 0)]


@pytest.mark.parametrize("allowed", ["insert", "update", "delete"])
def test_others_may_make_only_the_writes_that_are_named(url, allowed):
    theatre = booked(url, tickets={"others_may": [allowed]})
    writes = {
        "insert": "INSERT INTO tickets VALUES ('u', 'b', 'bob')",
        "update": "UPDATE tickets SET guest = 'cat'",
        "delete": "DELETE FROM tickets",
    }
    for use in writes.keys() - {allowed}:
        refused(url, writes[use], use)
    sql(url, writes[allowed])
    refused(url, "DELETE FROM seats", "seats.taken")
    assert theatre.store.book("v", "c", "ann")
    theatre.store.cancel("v")


def test_a_call_leaves_nothing_open_for_the_rest_of_its_transaction(url):
    theatre = booked(url)
    with theatre.engine.connect() as connection:
        assert theatre.on(connection).top_up("q", "ann", 1)
        connection.exec_driver_sql("INSERT INTO guests VALUES ('bob', 0)")
        with pytest.raises(sa.exc.IntegrityError, match="only operations may change it"):
            connection.exec_driver_sql("UPDATE guests SET credit = 9")


@pytest.mark.parametrize("others_may", [[], ["update"]])
@pytest.mark.parametrize("row", ["NEW.name", "'ann'"])
def test_a_trigger_that_a_call_fires_changes_no_row_of_its_table(url, row, others_may):
    theatre = booked(url, credit={"others_may": others_may})
    add_trigger(url, f"UPDATE guests SET credit = -1 WHERE name = {row};", "guests")
    with pytest.raises(CallRefused, match=r"changes guests\.credit during a call of Store"):
        theatre.store.top_up("q", "bob", 1)
    [refusal] = together(theatre.tables, ("top_up", "q", "bob", 1), service=store())
    assert "changes guests.credit during a call" in str(refusal)
    assert sql(url, "SELECT * FROM guests") == [("ann", 5)]


def test_triggers_may_do_what_other_code_may(url):
    theatre = booked(url)
    add_trigger(
        url,
        "INSERT INTO guests VALUES (NEW.guest, 0); INSERT INTO seats VALUES ('new', '', false); "
        "UPDATE seats SET label = NEW.guest WHERE name = NEW.seat;",
    )
    assert theatre.store.book("u", "b", "bob")
    assert sql(url, "SELECT label FROM seats WHERE name = 'b'") == [("bob",)]


FEE = "UPDATE guests SET credit = credit - 100"


def function(when, body):
    return (
        f"CREATE FUNCTION t() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN {body}; RETURN NEW; "
        f"END $$; CREATE TRIGGER t {when} FOR EACH ROW EXECUTE FUNCTION t()"
    )


@pytest.mark.parametrize(
    "definition",
    [
        function("BEFORE UPDATE ON guests", "NEW.credit := -1"),
        function("AFTER UPDATE ON seats", "EXECUTE format('UPDATE %I SET credit = -1', 'guests')"),
        function("AFTER UPDATE ON seats", FEE).replace("TRIGGER t", "CONSTRAINT TRIGGER t"),
        "CREATE VIEW accounts AS SELECT * FROM guests;"
        + function("AFTER UPDATE ON seats", FEE.replace("guests", "accounts")),
        f"CREATE RULE fee AS ON UPDATE TO seats DO ALSO {FEE}",
        f"CREATE FUNCTION fee() RETURNS bool AS '{FEE} RETURNING true' LANGUAGE sql;"
        "ALTER TABLE seats ADD CHECK (fee()) NOT VALID",
    ],
    ids=["before", "dynamic", "constraint", "view", "rule", "check"],
)
def test_no_code_in_the_database_gets_past_them(server, definition):
    theatre = booked(server)
    sql(server, "INSERT INTO seats VALUES ('b', '', false)", definition)
    refused(server, "UPDATE seats SET label = 'x'; UPDATE guests SET name = name", "guests.credit")

    def write_both_tables():
        with theatre.engine.begin() as connection:
            theatre.on(connection).top_up("q", "ann", 1)
            theatre.on(connection).book("u", "b", "ann")

    with pytest.raises(CallRefused, match=r"guests\.credit"):
        write_both_tables()
    assert sql(server, STATE) == [(1, 5)]


ITEMS = """\
protocol Items
opaque Key
service Store:
    stock: map Key to int = 7
    note: map Key to option int
    public operation add(key: Key): option int:
        stock[key] += 1
        return note[key]
"""
COLUMNS = "number int PRIMARY KEY, id text UNIQUE, stock int, note int, code int UNIQUE"


def items(url, *statements):
    table = reflected(url, *statements)["items"]
    rows = Rows(table, key="id")
    tables = Tables(engine_for(url), stock=rows, note=rows).waive("audit", "models")
    kind = module_of(ITEMS).StoreOperations
    return operations(kind, tables, tables.database)


def test_rows_with_initial_values_or_without_a_key_are_free(url):
    first = "INSERT INTO items VALUES (1, 'a', 7, NULL, 1)"
    items(url, f"CREATE TABLE items ({COLUMNS})", first).add("a")
    sql(url, "INSERT INTO items VALUES (2, 'b', 7, NULL, 2), (3, NULL, 1, 1, 3)")
    sql(url, "UPDATE items SET stock = 2 WHERE id IS NULL")
    refused(url, "UPDATE items SET id = 'c' WHERE id IS NULL", r"items\.id")
    refused(url, "INSERT INTO items VALUES (4, 'd', 0, NULL, 4)", r"items\.stock")
    refused(url, "INSERT INTO items VALUES (4, 'd', NULL, NULL, 4)", r"items\.stock")
    refused(url, "INSERT INTO items VALUES (4, 'd', 7, 0, 4)", r"items\.note")
    if url.startswith("sqlite"):
        refused(url, "REPLACE INTO items VALUES (4, 'd', 7, NULL, 1)", "delete")
        refused(url, "REPLACE INTO items VALUES (1, NULL, 7, NULL, 4)", "delete")
        refused(url, "UPDATE OR REPLACE items SET code = 1 WHERE id = 'b'", "delete")
        sql(url, "INSERT OR IGNORE INTO items VALUES (4, 'd', 7, NULL, 1)")
        sql(url, "UPDATE items SET code = 9 WHERE id = 'a'")
        sql(url, "REPLACE INTO items VALUES (4, 'd', 7, NULL, 2)")
    sql(url, "DELETE FROM items WHERE id IS NULL OR id <> 'a'")
    assert sql(url, "SELECT stock FROM items") == [(8,)]


def test_an_initial_value_that_only_callers_know_allows_no_row(file):
    module = module_of(ITEMS.replace("= 7", "= usual") + "const usual: int\n")
    table = reflected(file, "CREATE TABLE items (id text PRIMARY KEY, stock int)")["items"]
    tables = Tables(engine_for(file), stock=Rows(table))
    tables.add_models(module, "Store", table.metadata)
    table.metadata.create_all(tables.database)
    operations(module.StoreOperations, tables, tables.database, constants={"usual": 3}).add("a")
    refused(file, "INSERT INTO items VALUES ('b', 3)", "create a row")


def values(url, kind):
    """Return an operation that stores a value in a column of some type."""
    module = module_of(
        "protocol P\nopaque K\nopaque V\nservice Store:\n    v: map K to option V\n"
        "    public operation put(k: K, x: V):\n        v[k] := some x\n"
        "    public operation has(k: K): bool = k in v\n"
    )
    metadata = sa.MetaData()
    table = sa.Table("t", metadata, sa.Column("k", sa.Text, primary_key=True), sa.Column("v", kind))
    tables = Tables(engine_for(url), v=Rows(table))
    tables.add_models(module, "Store", metadata)
    metadata.create_all(tables.database)
    return operations(module.StoreOperations, tables, tables.database).put


def test_a_type_or_a_collation_hides_no_change(url):
    is_sqlite = url.startswith("sqlite")
    values(url, sa.Text(collation="NOCASE") if is_sqlite else sa.JSON())("a", "x")
    other, none = ("'X'", "NULL") if is_sqlite else ("""'"X"'""", "'null'")
    refused(url, f"UPDATE t SET v = {other}", r"t\.v")
    sql(url, f"INSERT INTO t VALUES ('b', {none})", "UPDATE t SET v = v")


def test_partitions_are_guarded_and_schemas_can_be_renamed(server):
    stock = items(
        server,
        "CREATE TABLE items (id text PRIMARY KEY, stock int, note int) PARTITION BY RANGE (id)",
        "CREATE TABLE early PARTITION OF items FOR VALUES FROM ('a') TO ('m')",
    )
    stock.add("a")
    sql(server, "CREATE TABLE rest PARTITION OF items DEFAULT")
    stock.add("z")
    for statement in "TRUNCATE early", "DELETE FROM rest", "UPDATE items SET id = id || 'z'":
        refused(server, statement, "only operations")
    sql(server, "ALTER TABLE rest DISABLE TRIGGER USER")
    with pytest.raises(ServiceError, match="disabled"):
        stock.add("z")
    sql(server, "ALTER TABLE items ALTER stock TYPE int8", "ALTER SCHEMA public RENAME TO moved")
    refused(server, "UPDATE moved.early SET stock = 0", "only operations")


@pytest.mark.parametrize(
    ("kind", "first", "second"),
    [
        (sa.Numeric(10, 2), Decimal("1.5"), Decimal("1.5")),
        (sa.Numeric(), Decimal("1.5"), Decimal("1.50")),
        (sa.DateTime(timezone=True), *[datetime.fromisoformat("2030-01-01 12:00+02:00")] * 2),
    ],
    ids=["decimal", "scale", "time"],
)
def test_a_call_may_write_the_value_that_a_row_has(server, kind, first, second):
    put = values(server, kind)
    put("a", first)
    put("a", second)
    [(stored,)] = sql(server, "SELECT v FROM t")
    assert stored == second
    assert isinstance(stored, datetime) or str(stored) == "1.50"


def test_a_listener_can_choose_the_tenant_on_its_cursor(server):
    tenant = ["public"]
    sql(server, "CREATE SCHEMA other")
    first = Theatre(server)
    engine = sa.create_engine(first.engine.url, poolclass=sa.StaticPool)

    def choose(_connection, cursor, *_):
        cursor.execute(f"SET search_path = {tenant[0]}")

    sa.event.listen(engine, "before_cursor_execute", choose)
    for tenant[0] in "other", "public":
        first.metadata.create_all(engine)
    tables = Tables(**first.tables.variables)
    store = operations(seats().StoreOperations, tables.waive("models"), engine)
    for tenant[0] in "public", "other":
        assert [store.top_up(payment, "ann", 1) for payment in "ppq"] == [True, False, True]
    engine.dispose()
    assert (
        sql(server, "SELECT credit FROM guests UNION ALL SELECT credit FROM other.guests")
        == [(2,)] * 2
    )


def test_a_listener_can_rewrite_each_statement(server):
    theatre = Theatre(server)

    def rewrite(_connection, _cursor, statement, values, *_):
        return statement.replace("SELECT", "select"), values

    sa.event.listen(theatre.engine, "before_cursor_execute", rewrite, retval=True)
    assert [theatre.store.top_up("p", "ann", 1) for _ in range(2)] == [True, False]


# --- the schema ---


def test_open_connections_go_on_after_a_change_of_type(server):
    theatre = booked(server)
    with theatre.engine.connect() as connection:
        assert theatre.on(connection).top_up("q", "ann", 1)
        connection.commit()
        sql(server, "ALTER TABLE guests ALTER credit TYPE bigint")
        with pytest.raises(ServiceError, match="create_triggers"):
            theatre.on(connection).top_up("r", "ann", 1)
        connection.rollback()
        sql(server, "ALTER TABLE seats RENAME taken TO booked")
        with pytest.raises(psycopg.ProgrammingError, match="call its `create_triggers`"):
            sql(server, "UPDATE seats SET label = 'x'")
        sql(server, "ALTER TABLE seats RENAME booked TO taken")
        theatre.tables.create_triggers(seats(), "Store")
        assert theatre.on(connection).top_up("r", "ann", 1)


def test_an_old_version_runs_with_the_triggers_of_a_new_one_and_leaves_them(file):
    old = (
        "protocol Shop\nopaque Key\nservice Store:\n    stock: map Key to int\n"
        "    public operation put(key: Key, n: int):\n        stock[key] := n\n"
    )
    new = old.replace("    public", "    open: set Key\n    public") + (
        "        if stock[key] > 0: open += key\n"
    )
    found = reflected(file, test_mapping.ITEMS, "CREATE TABLE open (id text PRIMARY KEY)")
    engine = engine_for(file)

    def deploy(module, **rows):
        tables = Tables(engine, stock=Rows(found["items"]), **rows)
        tables.add_models(module, "Store", metadata := sa.MetaData())
        metadata.create_all(engine)
        return operations(load_module(module).StoreOperations, tables, engine)

    deploy(built(old)).put("a", 1)
    newer = deploy(built(new, old), open=Rows(found["open"]))
    newer.put("b", 1)
    deploy(built(old)).put("a", 2)
    refused(file, "DELETE FROM open", "open.id")
    newer.put("b", 2)


def test_a_server_that_checks_no_function_is_not_taken_for_a_restore(server):
    theatre = Theatre(server)
    with theatre.engine.connect() as connection:
        connection.exec_driver_sql("SET check_function_bodies = off")
        assert theatre.on(connection).top_up("p", "ann", 1)
        with pytest.raises(sa.exc.IntegrityError):
            connection.exec_driver_sql("UPDATE guests SET credit = 9")


def test_a_row_with_the_id_minus_one_is_in_nobodys_way(file):
    columns = COLUMNS.replace("number int", "number integer")
    first = "INSERT INTO items VALUES (-1, 'a', 1, NULL, 1)"
    items(file, f"CREATE TABLE items ({columns})", first).add("b")
    sql(file, "INSERT INTO items (id, stock) VALUES ('c', 7)")
    refused(file, "REPLACE INTO items (number, id, stock) VALUES (-1, 'd', 7)", "delete")


def drop_one(url, theatre):
    if url.startswith("sqlite"):
        names = "SELECT name FROM sqlite_master WHERE tbl_name = 'guests' AND name LIKE '%before%'"
        sql(url, f"DROP TRIGGER {sql(url, names)[0][0]}")
    else:
        sql(url, "ALTER TABLE guests DISABLE TRIGGER USER")


def drop_all(url, theatre):
    theatre.tables.drop_triggers(seats(), "Store")


def allow_more(url, theatre):
    Theatre(url, credit={"others_may": ["update"]})


def copy_table(url, theatre):
    sql(url, "CREATE TABLE new AS SELECT * FROM guests", "DROP TABLE guests")
    sql(url, "ALTER TABLE new RENAME TO guests", "CREATE UNIQUE INDEX guest ON guests (name)")


@pytest.mark.parametrize("change", [drop_one, drop_all, allow_more, copy_table])
def test_a_service_without_its_triggers_stops_until_they_are_created(url, change, monkeypatch):
    theatre = booked(url)
    if change is allow_more:  # these still fire, so only the fingerprint shows the change
        monkeypatch.setattr(direct, "_RECHECK", 0)
    change(url, theatre)
    advice = r"has (no )?triggers? .*tables\.create_triggers"
    with pytest.raises(ServiceError, match=advice):
        theatre.store.top_up("q", "ann", 1)
    for tables in theatre.tables, Theatre(url, models=False).tables.waive("models"):
        with pytest.raises(ServiceError, match=advice):
            together(tables, service=store())
    theatre.tables.create_triggers(seats(), "Store")
    assert theatre.store.top_up("q", "ann", 1)
    refused(url, "UPDATE guests SET credit = 0", "guests.credit")


ENVIRONMENT = """\
from alembic import context

engine, store, credit = context.config.attributes["given"]
target_metadata = None
with engine.connect() as connection:
{}
    with context.begin_transaction():
        context.run_migrations()
"""
REVISION = """\
import sqlalchemy as sa
from alembic import op

revision, down_revision = {!r}, {!r}

def upgrade():
    {}
"""


def test_alembic_creates_them_after_each_revision(url, tmp_path):
    theatre = booked(url)
    theatre.tables.drop_triggers(seats(), "Store")  # as in the database of an earlier release
    configure = block("docs/reference/runtime/mapped-tables.md", "python", "on_version_apply")
    (tmp_path / "env.py").write_text(ENVIRONMENT.format(indent(configure, "    ")))
    (tmp_path / "versions").mkdir()
    copying = 'with op.batch_alter_table("seats") as t: t.alter_column("label", type_=sa.String(9))'
    freeing = 'op.execute("UPDATE seats SET taken = false")'
    for name, before, code in ("a", None, "pass"), ("b", "a", f"{copying}\n    {freeing}"):
        (tmp_path / f"versions/{name}.py").write_text(REVISION.format(name, before, code))
    config = Config(attributes={"given": (theatre.engine, theatre.tables, seats())})
    config.set_main_option("script_location", str(tmp_path))
    command.upgrade(config, "a")
    assert not theatre.store.book("u", "a", "bob")
    with pytest.raises(sa.exc.IntegrityError, match=r"seats\.taken"):
        command.upgrade(config, "b")
    assert sql(url, "SELECT taken FROM seats") == [(True,)]


def test_a_variable_that_is_no_longer_mapped_loses_its_triggers(url):
    theatre = booked(url)
    del theatre.tables.variables["credit"]
    theatre.tables.create_triggers(seats(), "Store")
    sql(url, "UPDATE guests SET credit = 0")
    refused(url, "UPDATE seats SET taken = false", "seats.taken")


def test_two_services_can_share_a_table_but_no_column(url):
    def other(name, column):
        module = module_of(
            f"protocol {name}\nopaque Key\nservice Store:\n    level: map Key to int\n"
            "    public operation add(key: Key):\n        level[key] += 1\n"
        )
        tables = Tables(theatre.engine, level=Rows(guests, value=column))
        return module, tables.waive("audit", "models")

    theatre = booked(url)
    guests = reflected(url, "ALTER TABLE guests ADD visits int NOT NULL DEFAULT 0")["guests"]
    module, tables = other("Fees", "credit")
    with pytest.raises(ServiceError, match=r"guests\.credit belongs to Store, whose own table"):
        operations(module.StoreOperations, tables, theatre.engine).add("ann")
    module, tables = other("Visits", "visits")
    operations(module.StoreOperations, tables, theatre.engine).add("ann")
    assert theatre.store.top_up("q", "bob", 1)
    assert sql(url, "SELECT * FROM guests ORDER BY name") == [("ann", 5, 1), ("bob", 1, 0)]


def test_a_waiver_holds_at_once_and_only_for_the_librarys_connections(url):
    theatre = booked(url)
    theatre.tables.waive("guard")
    with theatre.engine.begin() as connection:
        connection.execute(sa.update(theatre.Guest).values(credit=9))
        assert theatre.on(connection).top_up("q", "ann", 1)
        assert connection.scalar(sa.delete(theatre.Ticket).returning(theatre.Ticket.name)) == "t"
    assert sql(url, STATE) == [(0, 10)]
    refused(url, "UPDATE guests SET credit = 0", "guests.credit")


def test_a_repair_lifts_them_as_the_manual_says(url):
    booked(url)
    repair = "UPDATE guests SET credit = 1"
    if url.startswith("sqlite"):
        lift = f"INSERT INTO {OWN} VALUES ('unguarded', 'null', 'null')"
        sql(url, "BEGIN", lift, repair, f"DELETE FROM {OWN} WHERE id = 'unguarded'", "COMMIT")
    else:
        sql(url, "BEGIN", f"SET LOCAL accordant.unguarded = '{OWN}'", repair, "COMMIT")
    assert sql(url, STATE) == [(1, 1)]
    refused(url, "UPDATE guests SET credit = 0", "guests.credit")


def test_the_first_start_waits_for_a_write_that_the_triggers_have_let_pass(server):
    theatre = Theatre(server)
    waiting = "SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND datname = "
    with closing(application(server)) as other:
        other.execute("BEGIN; INSERT INTO tickets VALUES ('old', 'a', 'ann')")

        def commit():
            wait_until(lambda: sql(server, f"{waiting}current_database()"))
            other.execute("COMMIT")

        committing = threading.Thread(target=commit, daemon=True)
        committing.start()
        with pytest.raises(ServiceError, match="tickets has rows"):
            theatre.store.book("t", "a", "bob")
        committing.join()


# --- whole databases ---


def test_tables_are_copied_and_emptied_in_sqlalchemys_order(url, tmp_path):
    source = booked(f"sqlite:///{tmp_path}/source.db")
    target = booked(url)
    with source.engine.connect() as reading, target.engine.begin() as writing:
        for table in reversed(target.metadata.sorted_tables):
            writing.execute(table.delete())
        for table in target.metadata.sorted_tables:
            for row in reading.execute(table.select()).mappings():
                writing.execute(table.insert(), row)
    assert not Theatre(url).store.top_up("p", "ann", 1)
    refused(url, "DELETE FROM tickets", "tickets.seat")


@pytest.mark.parametrize("options", [[], ["--data-only"], ["--clean", "--jobs=2"]], ids=str)
def test_pg_restore_loads_a_whole_dump_but_no_part_of_one(server, options, tmp_path):
    booked(server)
    dump, target = tmp_path / "dump", shared().database()
    subprocess.run(["pg_dump", "-Fc", "-f", dump, server], check=True)
    if options:
        (booked if "--clean" in options else Theatre)(target)
    restore = ["pg_restore", "--exit-on-error", "-d", target, dump]
    subprocess.run([*restore, *options], check=True)
    assert sql(target, STATE) == [(1, 5)]
    refused(target, "DELETE FROM tickets", "tickets.seat")
    Theatre(target, models=False).store.cancel("t")
    part = subprocess.run([*restore, "-a", "-t", "tickets"], capture_output=True, text=True)
    assert "only operations may create a row" in part.stderr


def test_a_dump_of_sqlite_loads(file, tmp_path):
    booked(file)
    target = f"sqlite:///{tmp_path}/copy.db"
    with closing(application(file)) as source, closing(application(target)) as copy:
        copy.executescript("\n".join(source.iterdump()))
    refused(target, "DELETE FROM tickets", "tickets.seat")
    assert not Theatre(target, models=False).store.top_up("p", "ann", 1)


def test_a_logical_replica_applies_the_calls():
    with PostgreSQL(wal_level="logical") as primary:
        source, target = primary.database(), shared().database()
        theatre = booked(source)
        Theatre(target)
        sql(source, "CREATE PUBLICATION everything FOR ALL TABLES")
        sql(target, f"CREATE SUBSCRIPTION copy CONNECTION '{source}' PUBLICATION everything")
        try:
            assert theatre.store.top_up("q", "ann", 1)
            wait_until(lambda: sql(target, STATE) == [(1, 6)] and sql(target, f"TABLE {OWN}"))
            assert theatre.store.top_up("r", "ann", 1)
            wait_until(lambda: sql(target, STATE) == [(1, 7)])
        finally:
            sql(target, "DROP SUBSCRIPTION copy")
    refused(target, "DELETE FROM tickets", "tickets.seat")
