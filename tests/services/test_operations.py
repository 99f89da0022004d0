"""Public operations in the caller's own transaction, with each library, driver and database."""

import asyncio
import gc
import json
import shlex
import weakref
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import pytest
import sqlalchemy as sa
from accordant_runtime import (
    CallRefused,
    ConfigError,
    Rows,
    ServiceError,
    operations,
)
from accordant_runtime.services import places
from accordant_runtime.services.snapshots import Reading
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Session, scoped_session, selectinload, sessionmaker

from tests.manual import block, shell_in
from tests.servers.postgresql import shared
from tests.services import test_mapping, test_row_numbers
from tests.services.mapped import comparison
from tests.services.mapped.bank import ROWS, TABLES, Wallet, bank, filled, store_on
from tests.services.mapped.support import (
    ROOT,
    built,
    in_own_process,
    opened,
    service_in,
    sql,
    unchecked,
)
from tests.services.mapped.with_sqlalchemy import engine_for
from tests.services.test_mapping import ITEMS, reflected

url = test_mapping.url
BALANCES = "SELECT balance FROM wallet ORDER BY name"
UNCHANGED = [(10,), (5,), (0,)]
MOVED = [(3,), (12,), (0,)]


def case(driver):
    return pytest.param(driver, marks=[] if driver == "sqlite" else pytest.mark.ci)


@pytest.fixture(params=map(case, ["sqlite", "psycopg", "psycopg2", "pg8000"]))
def place(request, tmp_path):
    url = f"sqlite:///{tmp_path}/app.db" if request.param == "sqlite" else shared().database()
    engine = filled(url, request.param)
    yield url, engine
    engine.dispose()


@pytest.fixture
def engine(url):
    engine = filled(url)
    yield engine
    engine.dispose()


@pytest.mark.ci
@pytest.mark.slow(but=["sqlite"])
def test_a_call_commits_and_rolls_back_with_its_caller(place):
    url, engine = place
    for end, expected in ("rollback", UNCHANGED), ("commit", MOVED):
        with Session(engine) as session:
            store = store_on(session)
            assert store.move("r", "ann", "bob", 7) is True
            assert store.move("r", "bob", "ann", 1) is False
            assert [store.visit("a%s :b ?'\\\""), store.note("r"), store.note("s")] == [1, 1, 2]
            assert store.post("e1", "ann", -7)
            assert not store.post("e2", "ann", -7)
            assert store.stamp("ann") > 0
            assert sql(url, BALANCES) == UNCHANGED
            getattr(session, end)()
        assert sql(url, BALANCES) == expected
    state = asyncio.run(places.read(Reading(bank().module, "Store"), unchecked(engine, **ROWS)))
    assert (state.visits, [*state.journal]) == ({"a%s :b ?'\\\"": 1}, ["r", "s"])


@pytest.mark.ci
def test_a_refusal_leaves_nothing_and_the_transaction_goes_on(place):
    url, engine = place
    with engine.begin() as connection:
        connection.exec_driver_sql("INSERT INTO wallet VALUES ('rich', 1000)")
        with pytest.raises(CallRefused, match=r"Store\.move was refused") as refused:
            store_on(connection).move("r", "ann", "rich", 1)
        assert isinstance(refused.value.__cause__, sa.exc.DBAPIError)
        assert store_on(connection).move("r", "ann", "bob", 7)
    assert sql(url, BALANCES) == [*MOVED, (1000,)]


@pytest.mark.ci
def test_without_a_transaction_each_call_is_one(place):
    url, engine = place
    sql(url, "INSERT INTO wallet VALUES ('rich', 1000)")
    with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
        assert store_on(connection).move("r", "ann", "bob", 3)
        with pytest.raises(CallRefused):
            store_on(connection).move("s", "ann", "rich", 1)
        assert sql(url, BALANCES)[:2] == [(7,), (8,)]
    assert store_on(engine).move("s", "ann", "bob", 4)
    assert sql(url, BALANCES)[:3] == MOVED


@pytest.mark.ci
def test_threads_never_overdraw(url, engine):
    with ThreadPoolExecutor(4) as pool:
        moved = pool.map(lambda n: store_on(engine).move(str(n), "ann", "bob", 3), range(8))
    assert (sum(moved), sql(url, BALANCES)) == (3, [(1,), (14,), (0,)])


@pytest.mark.ci
def test_a_session_is_flushed_before_and_expired_afterwards(engine):
    session = scoped_session(sessionmaker(engine, autoflush=False))
    store = store_on(session)
    ann, bob = session.get(Wallet, "ann"), session.get(Wallet, "bob")
    session.add(new := Wallet(name="new", balance=1))
    ann.balance = 100
    assert store.move("r", "ann", "new", 50)
    assert "balance" in vars(bob)
    assert (ann.balance, new.balance, len(ann.entries)) == (50, 51, 1)
    assert store.post("e1", "ann", 1)
    assert len(ann.entries) == 2
    session.remove()


@pytest.mark.ci
def test_a_session_forgets_a_call_whose_savepoint_is_rolled_back(engine):
    with Session(engine) as session:
        ann = session.get(Wallet, "ann")
        store_on(session).has("r")  # so that SQLite's transaction begins before the savepoint
        savepoint = session.begin_nested()
        assert store_on(session).move("r", "ann", "bob", 7)
        bob = session.get(Wallet, "bob")
        assert (ann.balance, bob.balance) == (3, 12)
        savepoint.rollback()
        assert (ann.balance, bob.balance) == (10, 5)


@pytest.mark.ci
def test_an_object_is_expired_if_its_subclass_has_a_column_named_like_the_key(tmp_path):
    class Base(DeclarativeBase):
        pass

    class Item(Base):
        __tablename__ = "item"
        id = sa.Column(sa.Integer, primary_key=True)
        code = sa.Column(sa.Text, unique=True, nullable=False)
        stock = sa.Column(sa.Integer, nullable=False)

    class Book(Item):
        __tablename__ = "book"
        id = sa.Column(sa.ForeignKey("item.id"), primary_key=True)
        isbn = sa.Column("code", sa.Text)

    engine = engine_for(f"sqlite:///{tmp_path}/app.db")
    Base.metadata.create_all(engine)
    with Session(engine) as session:
        session.add(book := Book(code="a", isbn="b", stock=0))
        adding(unchecked(stock=Rows(Item, key="code")), built(PUBLIC), session).add("a")
        assert book.stock == 1


def test_a_call_does_not_commit_a_transaction_that_was_begun_with_sql(place):
    url, engine = place
    with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
        connection.exec_driver_sql("BEGIN")
        assert store_on(connection).move("r", "ann", "bob", 7)
        assert sql(url, BALANCES) == UNCHANGED
        connection.exec_driver_sql("ROLLBACK")


@pytest.mark.slow
@pytest.mark.parametrize("driver", ["asyncpg", "psycopg"])
def test_asynchronous_sessions_and_connections(driver):
    url = shared().database()
    filled(url).dispose()
    kind = bank().module.AsyncStoreOperations

    async def main():
        engine = create_async_engine(url.replace("postgresql:", f"postgresql+{driver}:"))
        async with AsyncSession(engine) as session:
            ann = await session.get(Wallet, "ann", options=[selectinload(Wallet.entries)])
            store = operations(kind, TABLES, session)
            assert await store.move("r", "ann", "bob", 7)
            assert await store.post("e1", "ann", 1)
            assert (ann.balance, len(ann.entries), await store.note("r")) == (3, 2, 1)
            with pytest.raises(CallRefused):
                await store.pay("ann", -1000)
        async with engine.begin() as connection:
            assert await operations(kind, TABLES, connection).move("r", "ann", "bob", 1)
        store = operations(kind, TABLES, engine)
        moved = await asyncio.gather(*(store.move(str(n), "ann", "bob", 2) for n in range(8)))
        await engine.dispose()
        return sum(moved)

    assert asyncio.run(main()) == 4
    assert sql(url, BALANCES) == [(1,), (14,), (0,)]


@pytest.mark.ci
def test_django(url):
    in_own_process("tests.services.mapped.django_bank.main", url)


@pytest.mark.slow
@pytest.mark.parametrize("library", ["django", "sqlalchemy"])
def test_random_calls_with_all_kinds_of_column_agree_with_memory(url, library):
    [spec] = ROOT.glob("tests/services/*/warehouse.accord")
    text = spec.read_text("utf-8").replace("    operation ", "    public operation ")
    in_own_process(comparison.compare_public, library, built(text), url, 400)


@pytest.mark.ci
def test_new_rows_get_the_databases_numbers(url):
    tables = test_row_numbers.shop(url)
    engine = engine_for(url)
    kind = service_in(built(test_row_numbers.ORDERS)).module.StoreOperations
    assert [operations(kind, tables, engine).place() for _ in range(2)] == [(1, 1, 2), (2, 3, 4)]
    assert sql(url, "SELECT * FROM orders ORDER BY id") == [(1, 1), (2, 3)]


@pytest.mark.ci
def test_nothing_keeps_the_callers_connection():
    engine = filled(shared().database(), poolclass=sa.NullPool)
    with engine.begin() as connection:
        assert store_on(connection).pay("ann", 1)
        kept = [*map(weakref.ref, (connection, connection.connection.driver_connection))]
    del connection
    gc.collect()
    assert not any(one() for one in kept)


@pytest.mark.ci
def test_a_database_in_memory():
    for _ in range(2):
        engine = filled("sqlite://")
        with Session(engine) as session:
            assert store_on(session).move("r", "ann", "bob", 7)
        engine.dispose()


@pytest.mark.ci
def test_the_mapping_is_checked_again_after_a_migration(url, engine):
    assert store_on(engine).pay("ann", 1)
    sql(url, "ALTER TABLE wallet RENAME TO gone")
    with pytest.raises(ServiceError, match="has no table wallet"):
        store_on(engine).pay("ann", 1)
    sql(url, "ALTER TABLE gone RENAME TO wallet")
    assert store_on(engine).pay("ann", 9)


@pytest.mark.ci
def test_each_call_follows_the_search_path_of_its_transaction():
    url = shared().database()
    engine = filled(url)
    copies = (
        f"CREATE TABLE b.{name} (LIKE {name} INCLUDING ALL)" for name in Wallet.metadata.tables
    )
    sql(url, "CREATE SCHEMA b", *copies)
    for schema, expected in ("public", (True, 1)), ("b", (False, 1)), ("public", (True, 2)):
        with engine.begin() as connection:
            connection.exec_driver_sql(f"SET LOCAL search_path = {schema}")
            store = store_on(connection)
            assert (store.pay("ann", 1), store.visit("ann")) == expected
    engine.dispose()


@pytest.mark.ci
def test_a_caller_from_whom_a_policy_hides_rows_is_refused():
    url = shared().database()
    engine = filled(url)
    with engine.connect() as connection:
        for text in (
            "CREATE ROLE limited",
            "GRANT ALL ON SCHEMA public TO limited",
            "GRANT ALL ON ALL TABLES IN SCHEMA public TO limited",
            "ALTER TABLE done ENABLE ROW LEVEL SECURITY",
            "SET LOCAL ROLE limited",
        ):
            connection.exec_driver_sql(text)
        with pytest.raises(ServiceError, match="may hide rows of done"):
            store_on(connection).close("cat")
    engine.dispose()


@pytest.mark.parametrize("amount", ["1", 1.5, True, None])
def test_an_argument_of_another_type_is_refused_before_any_statement(amount):
    with pytest.raises(TypeError, match=r"Store\.pay: the argument `amount`"):
        store_on(Session()).pay("ann", amount)


def test_a_row_in_place_of_its_key_gets_advice():
    with pytest.raises(TypeError, match="give the key of the Wallet, and not the object"):
        store_on(Session()).pay(Wallet(), 1)


def test_wrong_uses_get_advice():
    module = bank().module
    for arguments, advice in [
        ((module.Store, TABLES, Session()), "such as `StoreOperations`"),
        ((module.StoreOperations, "sqlite:///a.db"), "has the `Rows`"),
        ((module.StoreOperations, TABLES), "is the session or the connection"),
        ((module.AsyncStoreOperations, TABLES, Session()), "the class StoreOperations"),
        ((module.StoreOperations, TABLES, AsyncSession()), "the class AsyncStoreOperations"),
    ]:
        with pytest.raises(ConfigError, match=advice):
            operations(*arguments)


@pytest.mark.slow
def test_the_reference_runs_as_shown(tmp_path):
    page = "docs/reference/runtime/operations.md"
    (tmp_path / "generated").mkdir()  # or the shell would link to the repository's
    with shell_in(tmp_path) as shell:
        shell.environment["PYTHONPATH"] = "."
        shell.write("wallets.accord", block(page, "accord", "protocol Wallets"))
        shell.run("accordant build wallets.accord")
        program = block(page, "python", "operations(")
        assert shell.run(shlex.join(["python", "-c", program])) == "True False 30\n"


# --- constants, versions and nodes ---

PRIVATE = """\
protocol Shop
opaque Key
const most: int
request Add(key: Key)
output Level(key: Key, n: int)
service Store:
    stock: map Key to int
    operation add(key: Key): int:
        if stock[key] < most:
            stock[key] += 1
        return stock[key]
    operation clear(key: Key):
        stock[key] := 0
role Front:
    async on request Add(key) by key:
        let level = await Store.add(key)
        output Level(key, level)
"""
PUBLIC = PRIVATE.replace("operation add", "public operation add")


@pytest.fixture
def shop(url):
    engine = sa.create_engine(url.replace("postgresql:", "postgresql+psycopg:"))
    yield unchecked(engine, stock=Rows(reflected(url, ITEMS)["items"]))
    engine.dispose()


def adding(tables, file, session=None, most=2):
    kind = service_in(file).module.StoreOperations
    return operations(kind, tables, session or tables.database, constants={"most": most})


def test_all_callers_have_the_same_constants(shop):
    store = adding(shop, built(PUBLIC))
    assert [store.add("a") for _ in range(3)] == [1, 2, 2]
    assert not hasattr(store, "clear")
    with pytest.raises(ServiceError, match="was made with `most` = 2"):
        adding(shop, built(PUBLIC), most=3).add("a")
    with pytest.raises(ConfigError, match="`most` needs a value"):
        operations(type(store), shop, shop.database)


@pytest.mark.ci
def test_a_version_that_takes_no_locks_is_kept_out(url, shop):
    old, new = service_in(built(PRIVATE)), built(PUBLIC, PRIVATE)
    identity = "SELECT value FROM shop__store WHERE id = 'identity'"

    async def main():
        async with opened(old, shop) as node:
            await node.call("add", ("a",))
            assert json.loads(sql(url, identity)[0][0])["format"] == 5
            adding(shop, new, most=old.cluster.most).add("a")
            assert json.loads(sql(url, identity)[0][0])["format"] == 7
            with pytest.raises(ServiceError, match="use the newer module"):
                await node.call("add", ("a",))

    asyncio.run(main())


@pytest.mark.ci
def test_a_version_that_takes_locks_is_kept_out_by_one_that_does_not(url, shop):
    new = service_in(built(PRIVATE, PUBLIC))
    store = adding(shop, built(PUBLIC), most=new.cluster.most)
    store.add("a")
    test_mapping.together(shop, ("add", ("a",)), service=new)
    with pytest.raises(ServiceError, match="use the newer module"):
        store.add("a")


@pytest.mark.ci
def test_equal_keys_have_one_lock():
    url = shared().database()
    engine = sa.create_engine(url.replace("postgresql:", "postgresql+psycopg:"))
    table = reflected(url, ITEMS.replace("id text", "id numeric"))["items"]
    tables = unchecked(engine, stock=Rows(table))
    held = []
    for key in "1.0", "1.000":
        with engine.connect() as connection:
            adding(tables, built(PUBLIC), connection).add(Decimal(key))
            query = "SELECT classid, objid FROM pg_locks WHERE locktype = 'advisory' AND pid = "
            held.append({*connection.exec_driver_sql(query + "pg_backend_pid()")})
    engine.dispose()
    assert held[0] == held[1] != set()


@pytest.mark.ci
def test_an_operation_that_counts_nodes_is_refused_where_they_are_unknown():
    def store(text):
        kind = service_in(built(text)).module.StoreOperations
        return operations(kind, TABLES, Session(), constants={"most": 2})

    with pytest.raises(ConfigError, match="line 9 of the spec depends on which nodes"):
        store(PUBLIC.replace("< most", "< size(Front)"))
    private = PUBLIC.replace(":= 0", ":= size(Front)") + "        await Store.clear(key)\n"
    assert hasattr(store(private), "add")


@pytest.mark.ci
def test_a_call_takes_over_from_nodes_that_have_indexes(url, shop):
    searching = "    seen: set Key\n    operation count(): int = size(seen)\nrole Front"
    old = PRIVATE.replace("role Front", searching) + "        let n = await Store.count()\n"
    new = built(old.replace("operation add", "public operation add"), old)
    nodes = service_in(built(old))
    assert test_mapping.together(shop, ("count",), service=nodes) == [0]
    assert '"seen"]}' in sql(url, "SELECT value FROM shop__store WHERE id = 'identity'")[0][0]
    assert adding(shop, new, most=nodes.cluster.most).add("a") == min(nodes.cluster.most, 1)


# --- deletions ---

FAMILY = """\
protocol Family
service Store:
    parents: set int
    operation drop(id: int): parents -= id
service Other:
    children: set int
    operation has(id: int): bool = id in children
"""


def family(tmp_path, *, enforced):
    url = f"sqlite:///{tmp_path}/app.db"
    tables = reflected(
        url,
        "CREATE TABLE parent (id integer PRIMARY KEY)",
        "CREATE TABLE child (id integer PRIMARY KEY REFERENCES parent ON DELETE CASCADE)",
        *(f"INSERT INTO {name} VALUES (1), (2)" for name in ("parent", "child")),
    )
    engine = sa.create_engine(url, poolclass=sa.NullPool)
    sa.event.listen(engine, "connect", lambda c, _: c.execute(f"PRAGMA foreign_keys = {enforced}"))
    module = service_in(built(FAMILY.replace("Family", f"Family{enforced}"))).module
    store = operations(module.StoreOperations, unchecked(parents=Rows(tables["parent"])), engine)
    other = unchecked(children=Rows(tables["child"]))
    return store, lambda: operations(module.OtherOperations, other, engine)


@pytest.mark.ci
def test_a_deletion_must_not_cascade_to_another_service(tmp_path):
    store, other = family(tmp_path, enforced=True)
    store.drop(1)
    assert other().has(2)
    with pytest.raises(ServiceError, match=r"would also change `Other\.children`"):
        store.drop(2)


@pytest.mark.ci
def test_a_deletion_needs_foreign_keys_to_be_enforced(tmp_path):
    store, _ = family(tmp_path, enforced=False)
    with pytest.raises(CallRefused, match="PRAGMA foreign_keys = ON"):
        store.drop(1)
