"""With the default settings, ordinary use of mapped tables breaks no proved claim.

Each test that meets a refusal follows its advice, and goes on.
"""

import asyncio
import sqlite3
import subprocess
import sys
import threading
from contextlib import closing
from dataclasses import replace
from functools import partial

import accordant
import pytest
import sqlalchemy as sa
from accordant_runtime import (
    CallRefused,
    RequestError,
    Rows,
    ServiceError,
    Tables,
    load_module,
    operations,
    start,
)
from alembic.autogenerate import produce_migrations
from alembic.migration import MigrationContext
from sqlalchemy.dialects import sqlite
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

from tests.servers.postgresql import shared
from tests.services import test_mapping
from tests.services.mapped.support import (
    ROOT,
    application,
    built,
    in_own_process,
    module_file,
    service_in,
    sql,
)
from tests.services.mapped.with_sqlalchemy import engine_for

pytestmark = pytest.mark.ci

url = test_mapping.url

SPEC = ROOT / "tests/services/mapped/theatre.accord"
OWN = "seats__store"


def seats():
    return service_in(module_file("theatre")).module


class Theatre:
    """New models of theatre.accord in a database, with further `options` for some `Rows`."""

    def __init__(self, url, *, models=True, **options):
        class Base(DeclarativeBase):
            pass

        class Seat(Base):
            __tablename__ = "seats"
            name: Mapped[str] = mapped_column(primary_key=True)
            label: Mapped[str] = mapped_column(default="")
            is_taken: Mapped[bool] = mapped_column("taken", default=False)

        class Ticket(Base):
            __tablename__ = "tickets"
            name: Mapped[str] = mapped_column(primary_key=True)
            seat: Mapped[str]
            guest: Mapped[str]

        class Guest(Base):
            __tablename__ = "guests"
            name: Mapped[str] = mapped_column(primary_key=True)
            credit: Mapped[int]

        self.Seat, self.Ticket, self.Guest, self.metadata = Seat, Ticket, Guest, Base.metadata
        self.engine = engine_for(url)
        rows = {"taken": Rows(Seat), "tickets": Rows(Ticket), "credit": Rows(Guest)}
        rows = {name: replace(one, **options.get(name, {})) for name, one in rows.items()}
        self.tables = Tables(self.engine, **rows)
        if models:
            self.tables.add_models(seats(), "Store", self.metadata)
        self.metadata.create_all(self.engine)
        self.store = self.on(self.engine)

    def on(self, session):
        return operations(seats().StoreOperations, self.tables, session)

    def audit(self):
        return accordant.audit(SPEC, {"Store": self.tables}, jobs=1)


@pytest.fixture
def file(tmp_path):
    return f"sqlite:///{tmp_path}/app.db"


@pytest.mark.regression
def test_djangos_models_forms_and_commands(url, tmp_path):
    in_own_process("tests.services.mapped.django_defaults.main", url, tmp_path)


# --- one connection ---


@pytest.mark.regression
@pytest.mark.parametrize("driver", ["asyncpg", "psycopg"])
def test_tasks_that_share_a_session_take_turns(driver):
    url = shared().database()
    theatre = Theatre(url)

    async def book_twice():
        engine = create_async_engine(url.replace(":", f"+{driver}:", 1))
        async with AsyncSession(engine) as session, session.begin():
            store = operations(seats().AsyncStoreOperations, theatre.tables, session)
            await store.top_up("p", "ann", 1)
            results = await asyncio.gather(*(store.book(ticket, "a", "ann") for ticket in "tu"))
        await engine.dispose()
        return results

    assert asyncio.run(book_twice()) == [True, False]
    assert sql(url, "SELECT name FROM tickets") == [("t",)]


@pytest.mark.regression
def test_a_thread_is_refused_while_another_calls_on_its_connection(url):
    theatre = Theatre(url)
    arguments = {"check_same_thread": False} if url.startswith("sqlite") else {}
    engine = sa.create_engine(theatre.engine.url, connect_args=arguments, poolclass=sa.NullPool)
    refusals = []

    def book_too():
        with pytest.raises(ServiceError, match="another call is running") as refusal:
            store.book("u", "a", "bob")
        refusals.append(refusal)

    def interrupt(_connection, _cursor, statement, *_):
        if "INSERT INTO" in statement and "tickets" in statement and not refusals:
            other = threading.Thread(target=book_too)
            other.start()
            other.join()

    with engine.begin() as connection:
        store = theatre.on(connection)
        store.top_up("p", "ann", 1)
        sa.event.listen(connection, "before_cursor_execute", interrupt)
        assert store.book("t", "a", "ann")
        assert refusals
        assert not store.book("u", "a", "bob")
    assert sql(url, "SELECT name FROM tickets") == [("t",)]


@pytest.mark.regression
def test_a_session_with_two_binds_is_refused(file, tmp_path):
    theatre = Theatre(file)
    first, second = theatre.engine, engine_for(f"sqlite:///{tmp_path}/other.db")
    theatre.metadata.create_all(second)
    binds = {theatre.Seat: first, theatre.Ticket: first, theatre.Guest: second}
    with Session(binds=binds) as session, pytest.raises(ServiceError, match="bind them to one"):
        theatre.on(session).top_up("p", "ann", 100)
    with Session(first, binds=dict.fromkeys(binds, second)) as session, session.begin():
        assert theatre.on(session).top_up("p", "ann", 100)
        assert session.get(theatre.Guest, "ann").credit == 100


BARRED = (
    "CREATE TRIGGER barred BEFORE INSERT ON tickets WHEN NEW.guest = 'eve' "
    "BEGIN SELECT RAISE(ROLLBACK, 'barred'); END"
)


@pytest.mark.regression
@pytest.mark.parametrize("by_call", [True, False])
def test_a_transaction_that_sqlite_has_rolled_back_cannot_commit(file, by_call):
    theatre = Theatre(file)
    sql(file, BARRED)
    with Session(theatre.engine) as session:
        store = theatre.on(session)
        assert store.book("t", "a", "ann")
        insert = sa.text("INSERT INTO tickets VALUES ('u', 'b', 'eve')")
        with pytest.raises((CallRefused, sa.exc.DBAPIError)):
            store.book("u", "b", "eve") if by_call else session.execute(insert)
        with pytest.raises(ServiceError, match="roll back, and repeat"):
            store.book("v", "c", "bob")
        session.add(theatre.Seat(name="d"))
        with pytest.raises(ServiceError, match="roll back, and repeat"):
            session.commit()
        session.rollback()
        assert sql(file, "SELECT name FROM seats") == []
        assert store.book("t", "a", "ann")
        session.commit()
    assert sql(file, "SELECT name FROM tickets") == [("t",)]


@pytest.mark.regression
def test_a_node_is_not_called_inside_a_transaction(file):
    theatre = Theatre(file)
    module = seats()
    with start(module, role="Desk", services={"Store": theatre.tables}) as desk:
        request = module.Pay("p", "ann")
        with theatre.engine.begin(), pytest.raises(RequestError, match="nothing was sent"):
            desk.call(request, module.Paid)
        with Session(theatre.engine) as session:
            session.add(theatre.Seat(name="a"))
            with pytest.raises(RequestError, match="after the commit"):
                desk.request(request)
            session.commit()
            assert session.get(theatre.Guest, "ann") is None  # a mere read begins one too
            assert desk.call(request, module.Paid).ok
        with theatre.engine.begin():
            assert desk.call(module.Pay("q", "ann"), module.Paid, independent=True).ok
    assert sql(file, "SELECT credit FROM guests") == [(200,)]


@pytest.mark.regression
def test_a_transaction_that_began_before_the_first_node_is_noticed(file):
    subprocess.run([sys.executable, "-c", NEW_NODE, module_file("theatre"), file], check=True)


NEW_NODE = """
import sys
from accordant_runtime import RequestError, load_module, start

assert "sqlalchemy" not in sys.modules
import sqlalchemy as sa

module = load_module(sys.argv[1])
with sa.create_engine("sqlite://").connect() as connection:
    connection.exec_driver_sql("CREATE TABLE orders (id integer)")
    with start(module, role="Desk", services={"Store": sys.argv[2]}) as desk:
        try:
            sys.exit(desk.call(module.Pay("p", "ann"), module.Paid))
        except RequestError:
            connection.commit()
        assert desk.call(module.Pay("p", "ann"), module.Paid).ok
"""


# --- the ORM's writes ---


def freeing(session, theatre):
    Seat = theatre.Seat  # noqa: N806
    update = sa.update(Seat).values(is_taken=False)
    upsert = sqlite.insert(Seat).values(name="a", is_taken=False)
    return {
        "attribute": lambda: setattr(session.get(Seat, "a"), "is_taken", False),
        "key": lambda: setattr(session.get(Seat, "a"), "name", "b"),
        "merge": lambda: session.merge(Seat(name="a", is_taken=False)),
        "bulk": lambda: session.execute(sa.update(Seat), [{"name": "a", "is_taken": False}]),
        "statement": lambda: session.execute(update),
        "returning": lambda: session.scalars(
            sa.select(Seat).from_statement(update.returning(Seat))
        ).all(),
        "query": lambda: session.query(Seat).update({"is_taken": False}),
        "upsert": lambda: session.execute(
            upsert.on_conflict_do_update(index_elements=["name"], set_={"taken": False})
        ),
        "replace": lambda: session.execute(upsert.prefix_with("OR REPLACE")),
        "delete": lambda: session.delete(session.get(Seat, "a")),
    }


@pytest.mark.regression
@pytest.mark.parametrize("others_may", [[], ["update", "delete"]])
def test_the_orm_changes_no_mapped_row_unless_the_mapping_says_so(file, others_may):
    theatre = Theatre(file, taken={"others_may": others_may})
    assert theatre.store.book("t", "a", "ann")
    with Session(theatre.engine) as session:

        def commit(write):
            write()
            session.commit()

        for name, write in freeing(session, theatre).items():
            if others_may:
                write()
                assert not session.scalar(sa.select(theatre.Seat.is_taken).filter_by(name="a"))
            else:
                word = "delete" if name in ("delete", "replace") else "update"
                with pytest.raises(sa.exc.IntegrityError, match=rf'others_may=\["{word}"\]'):
                    commit(write)
            session.rollback()
    assert not theatre.store.book("u", "a", "bob")


@pytest.mark.regression
def test_stale_objects_undo_no_call(file):
    theatre = Theatre(file)
    with Session(theatre.engine, expire_on_commit=False) as session:
        session.add(seat := theatre.Seat(name="a"))
        session.commit()
        assert theatre.store.book("t", "a", "ann")
        seat.label = "window"
        session.execute(sa.update(theatre.Seat).where(theatre.Seat.name == "a").values(label="x"))
        session.execute(sa.update(theatre.Seat), [{"name": "a", "label": "window"}])
        ticket = session.get(theatre.Ticket, "t")
        session.commit()
    theatre.store.cancel("t")
    with Session(theatre.engine) as session, session.begin():
        session.merge(theatre.Seat(name="a", label="window"))
    with Session(theatre.engine) as session:
        session.merge(ticket)
        with pytest.raises(sa.exc.IntegrityError, match="only operations may create"):
            session.commit()
    assert sql(file, "SELECT * FROM seats") == [("a", "window", True)]
    assert sql(file, "SELECT * FROM tickets") == []


@pytest.mark.regression
@pytest.mark.parametrize(("before", "after"), [(1, True), (False, 0), (1, 1.0), ([1], [True])])
def test_json_keeps_equal_values_of_other_types_apart(url, before, after):
    text = (
        "protocol Options\nopaque Id\nopaque Json\nservice Store:\n"
        "    value: map Id to option Json\n"
        "    public operation put(id: Id, json: Json):\n        value[id] := some json\n"
    )
    module, engine, metadata = service_in(built(text)).module, engine_for(url), sa.MetaData()
    columns = (
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("value", sa.JSON, nullable=False),
    )
    table = sa.Table("options", metadata, *columns)
    kind = "text" if url.startswith("sqlite") else "json"  # SQLite's JSON has numeric affinity
    sql(url, f"CREATE TABLE options (id text PRIMARY KEY, value {kind} NOT NULL)")
    tables = Tables(engine, value=Rows(table))
    tables.add_models(module, "Store", metadata)
    metadata.create_all(engine)
    for value in before, after:
        operations(module.StoreOperations, tables, engine).put("a", value)
        with engine.connect() as connection:
            assert repr(connection.scalar(sa.select(table.c.value))) == repr(value)


# --- the first start ---


@pytest.mark.regression
def test_rows_that_were_there_need_a_passed_audit(url):
    theatre = Theatre(url)
    sql(url, "INSERT INTO tickets VALUES ('old', 'a', 'ann')")

    def refusal():
        with pytest.raises(ServiceError, match="run `accordant audit") as caught:
            theatre.store.book("new", "a", "bob")
        return str(caught.value)

    assert "tickets has rows" in refusal()
    assert theatre.audit().status == "not covered"
    assert "tickets has rows" in refusal()
    sql(url, "INSERT INTO seats VALUES ('a', '', true)")
    assert theatre.audit().status == "holds"
    sql(url, "UPDATE seats SET taken = false")
    assert "changed since the audit" in refusal()
    sql(
        url,
        "UPDATE seats SET taken = true, label = 'window'",
        "INSERT INTO guests VALUES ('bob', 0)",
    )
    assert [theatre.store.book("new", seat, "bob") for seat in "ab"] == [False, True]


@pytest.mark.regression(only=["sqlite"])
@pytest.mark.slow(but=["sqlite"])
def test_a_further_tenant_with_rows_needs_a_passed_audit(url, tmp_path):
    spec = tmp_path / "shop.accord"
    spec.write_text(
        "protocol Shop\nopaque Key\nservice Store:\n    stock: map Key to int\n"
        "    public operation add(key: Key):\n        stock[key] += 1\n"
        "safety in_stock: forall k: Key: Store.stock[k] >= 0\n"
    )
    module = service_in(built(spec.read_text())).module
    names = "items", "empty", "filled"
    found = test_mapping.reflected(url, *(test_mapping.ITEMS.replace("items", n) for n in names))
    engine = engine_for(url)

    def tables(name):
        return Tables(engine, stock=Rows(found[name])).waive("models")

    def add(name):
        operations(module.StoreOperations, tables(name), engine).add("a")

    add("items")
    with engine.connect() as connection:
        store = operations(module.StoreOperations, tables("empty"), connection)
        for end in connection.rollback, connection.commit:
            store.add("a")
            end()
    add("empty")
    add("empty")
    sql(url, "INSERT INTO filled SELECT * FROM items")
    with pytest.raises(ServiceError, match="accordant audit"):
        add("filled")
    accordant.audit(spec, {"Store": tables("filled")}, jobs=1)
    add("filled")
    add("filled")
    assert sql(url, "SELECT stock FROM filled") == [(3,)]


@pytest.mark.regression
def test_an_audit_counts_only_for_its_constants(file, tmp_path):
    spec, constants = tmp_path / "shop.accord", tmp_path / "constants.toml"
    spec.write_text(
        "protocol Shop\nopaque Key\nconst most: int\nassume natural: most >= 0\n"
        "service Store:\n    stock: map Key to int\n"
        "    public operation add(key: Key):\n        if stock[key] < most: stock[key] += 1\n"
        "safety fits: forall k: Key: Store.stock[k] <= most\n"
    )
    constants.write_text("[constants]\nmost = 9\n")
    kind = load_module(built(spec.read_text())).StoreOperations
    items = test_mapping.reflected(file, test_mapping.ITEMS)["items"]
    engine = engine_for(file)
    tables = Tables(engine, stock=Rows(items)).waive("models")
    sql(file, "INSERT INTO items VALUES ('a', 5)")
    accordant.audit(spec, {"Store": tables}, constants=constants, jobs=1)
    with pytest.raises(ServiceError, match="another value of `most`"):
        operations(kind, tables, engine, constants={"most": 2}).add("a")
    operations(kind, tables, engine, constants={"most": 9}).add("a")
    assert sql(file, "SELECT stock FROM items") == [(6,)]


@pytest.mark.regression
def test_a_node_needs_the_audit_too_or_a_waiver(file):
    theatre = Theatre(file)
    sql(file, f"""INSERT INTO {OWN}__paid VALUES ('"p" ', '"p"', 'true')""")
    module = seats()
    with pytest.raises(Exception, match="paid has rows that the proof may not cover"):
        start(module, role="Desk", services={"Store": theatre.tables}).open()
    with start(module, role="Desk", services={"Store": theatre.tables.waive("audit")}) as desk:
        assert not desk.call(module.Pay("p", "ann"), module.Paid).ok


def test_an_audit_says_if_it_cannot_record_its_pass(file):
    theatre = Theatre(file, models=False)
    sql(file, "INSERT INTO guests VALUES ('ann', 5)")
    assert "cannot start yet" in theatre.audit().data["reason"]
    theatre.tables.waive("models")
    assert theatre.audit().data["reason"] is None
    assert theatre.store.top_up("p", "ann", 1)


@pytest.mark.regression
def test_the_services_tables_must_be_in_the_schema(url):
    theatre = Theatre(url, models=False)
    with pytest.raises(ServiceError, match="add_models"):
        theatre.store.top_up("p", "ann", 100)
    theatre.tables.add_models(seats(), "Store", theatre.metadata)
    with pytest.raises(ServiceError, match="run your migrations"):
        theatre.store.top_up("p", "ann", 100)
    theatre.metadata.create_all(theatre.engine)
    assert [theatre.store.top_up("p", "ann", 100) for _ in range(2)] == [True, False]
    with theatre.engine.connect() as connection:
        steps = produce_migrations(MigrationContext.configure(connection), theatre.metadata)
    assert steps.upgrade_ops.as_diffs() == []


@pytest.mark.regression
@pytest.mark.parametrize("lost", [["__paid"], ["", "___outputs", "__paid"]])
def test_a_lost_table_is_not_replaced(url, lost):
    theatre = Theatre(url)
    theatre.tables.waive("audit")
    assert theatre.store.top_up("p", "ann", 100)
    sql(url, *(f"ALTER TABLE {OWN}{name} RENAME TO lost{name}" for name in lost))
    with pytest.raises(ServiceError, match="restore it with its rows"):
        theatre.store.top_up("p", "ann", 100)
    sql(url, *(f"ALTER TABLE lost{name} RENAME TO {OWN}{name}" for name in lost))
    assert not theatre.store.top_up("p", "ann", 100)


@pytest.mark.regression(only=["sqlite"])
@pytest.mark.slow(but=["sqlite"])
@pytest.mark.filterwarnings("ignore:Skipped unsupported reflection")
def test_submitted_requests_are_in_the_schema_too(url):
    theatre, module, requests = Theatre(url), seats(), "seats__desk__requests"
    desk = partial(start, module, role="Desk", services={"Store": theatre.tables})
    sql(url, f"ALTER TABLE {requests} RENAME TO lost")
    refused = pytest.raises(RequestError, match="restore it with its rows")
    with desk() as node, theatre.engine.begin() as connection, refused:
        node.submit(module.Pay("p", "ann"), connection)
    sql(url, f"ALTER TABLE lost RENAME TO {requests}")
    with desk() as node, theatre.engine.begin() as connection:
        node.submit(module.Pay("p", "ann"), connection)
    with theatre.engine.connect() as connection:
        options = {"compare_server_default": not url.startswith("sqlite")}  # it has no IDENTITY
        context = MigrationContext.configure(connection, opts=options)
        steps = produce_migrations(context, theatre.metadata).upgrade_ops.ops
    assert [step for step in steps if step.table_name == requests] == []


@pytest.mark.regression
def test_tables_that_accordant_has_created_can_join_the_schema(url):
    before = Theatre(url, models=False)
    before.tables.waive("models")
    assert before.store.top_up("p", "ann", 100)
    assert not Theatre(url, models=False).store.top_up("p", "ann", 100)
    assert not Theatre(url).store.top_up("p", "ann", 100)


@pytest.mark.regression
def test_an_upgrade_maps_no_table_that_has_rows(file):
    old = (
        "protocol Shop\nopaque Key\nservice Store:\n    stock: map Key to int\n"
        "    public operation add(key: Key):\n        stock[key] += 1\n"
    )
    new = old.replace("    public", "    open: set Key\n    public") + "        open += key\n"
    found = test_mapping.reflected(
        file, test_mapping.ITEMS, "CREATE TABLE open (id text PRIMARY KEY)"
    )
    engine = engine_for(file)

    def add(module, **rows):
        tables = Tables(stock=Rows(found["items"]), **rows).waive("models")
        operations(service_in(module).module.StoreOperations, tables, engine).add("a")

    add(built(old))
    sql(file, "INSERT INTO open VALUES ('b')")
    with pytest.raises(ServiceError, match="maps open, which has rows"):
        add(built(new, old), open=Rows(found["open"]))
    sql(file, "DELETE FROM open")
    add(built(new, old), open=Rows(found["open"]))
    assert sql(file, "SELECT stock FROM items") == [(2,)]


# --- changes while a process runs ---

DEBIT = "UPDATE guests SET credit = credit - 10 WHERE name = NEW.guest;"


def add_trigger(url, code, table="tickets"):
    if url.startswith("sqlite"):
        sql(url, f"CREATE TRIGGER debit AFTER INSERT ON {table} BEGIN {code} END")
    else:
        sql(
            url,
            f"CREATE FUNCTION debit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN {code} "
            "RETURN NULL; END $$",
            f"CREATE TRIGGER debit AFTER INSERT ON {table} FOR EACH ROW EXECUTE FUNCTION debit()",
        )


@pytest.mark.regression
def test_a_trigger_that_writes_a_mapped_table_is_refused_also_later(url):
    theatre = Theatre(url)
    assert theatre.store.top_up("p", "ann", 5)
    add_trigger(url, DEBIT)
    for store in theatre.store, Theatre(url).store:
        with pytest.raises(CallRefused, match=r"guests\.credit, so only operations"):
            store.book("t", "a", "ann")
    sql(url, "DROP TRIGGER debit" + ("" if url.startswith("sqlite") else " ON tickets"))
    assert theatre.store.book("t", "a", "ann")
    assert sql(url, "SELECT credit FROM guests") == [(5,)]


@pytest.mark.regression
def test_a_policy_that_is_added_later_is_noticed():
    url = shared().database()
    theatre = Theatre(url)
    role = f"of_{theatre.engine.url.database}"
    sql(url, f"CREATE ROLE {role}", f"GRANT ALL ON ALL TABLES IN SCHEMA public TO {role}")

    def book(ticket):
        with theatre.engine.begin() as connection:
            connection.exec_driver_sql(f"SET ROLE {role}")
            return theatre.on(connection).book(ticket, "a", "ann")

    assert book("t")
    sql(url, f"ALTER TABLE {OWN}__paid ENABLE ROW LEVEL SECURITY")
    with pytest.raises(ServiceError, match="row-level security"):
        book("u")
    sql(url, f"ALTER TABLE {OWN}__paid DISABLE ROW LEVEL SECURITY")
    assert not book("u")
    sql(url, "ALTER TABLE seats ENABLE ROW LEVEL SECURITY")
    with pytest.raises(ServiceError, match="row-level security"):
        book("u")
    sql(url, "CREATE POLICY everything ON seats USING (true)", f"ALTER ROLE {role} BYPASSRLS")
    assert not book("u")


@pytest.mark.regression
def test_a_restore_is_noticed_but_no_rollback_is_taken_for_one(url):
    theatre = Theatre(url)
    assert theatre.store.top_up("p", "ann", 1)
    with theatre.engine.connect() as connection:
        store = theatre.on(connection)
        assert store.top_up("q", "ann", 1)
        connection.rollback()
        assert not store.top_up("p", "ann", 1)
        savepoint = connection.begin_nested()
        assert store.top_up("q", "ann", 1)
        savepoint.rollback()
        connection.commit()
    names = [OWN, f"{OWN}__paid", "guests"]
    sql(url, *(f"CREATE TABLE old_{name} AS SELECT * FROM {name}" for name in names))
    assert theatre.store.top_up("q", "ann", 1)
    sql(url, *(f"DELETE FROM {name}" for name in names))
    sql(url, *(f"INSERT INTO {name} SELECT * FROM old_{name}" for name in reversed(names)))
    with pytest.raises(ServiceError, match="as after a restore"):
        theatre.store.top_up("q", "ann", 1)
    assert Theatre(url).store.top_up("q", "ann", 1)
    with pytest.raises(ServiceError, match="as after a restore"):
        theatre.store.top_up("r", "ann", 1)
    theatre.tables.waive("audit")
    assert theatre.store.top_up("r", "ann", 1)


@pytest.mark.regression
def test_a_restore_is_noticed_if_calls_have_written_only_mapped_rows(file):
    theatre = Theatre(file)
    assert theatre.store.book("t", "a", "ann")
    with closing(application(file)) as live, closing(sqlite3.connect(":memory:")) as backup:
        live.backup(backup)
        assert theatre.store.book("u", "b", "ann")
        backup.backup(live)
    with pytest.raises(ServiceError, match="as after a restore"):
        theatre.store.book("v", "b", "bob")
