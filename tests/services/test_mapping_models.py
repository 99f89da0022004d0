"""A node follows the rules of the application's models, or refuses them."""

import datetime
import time
import uuid
from decimal import Decimal

import pytest
import sqlalchemy as sa
from accordant_runtime import Rows
from accordant_runtime.payloads import pack
from accordant_runtime.services.connection import CallRefused, ServiceError
from sqlalchemy.ext.compiler import compiles
from sqlalchemy.orm import (
    DeclarativeBase,
    Mapped,
    MappedAsDataclass,
    Session,
    declarative_base,
    mapped_column,
    relationship,
)
from sqlalchemy.orm.exc import StaleDataError

from tests.services import test_mapping, test_mapping_exactness
from tests.services.mapped.support import built, in_own_process, sql, unchecked
from tests.services.mapped.with_sqlalchemy import engine_for
from tests.services.test_mapping import SHOP, call, items, refusal
from tests.services.test_mapping_exactness import REFUSED, VALUES, answers, created, outcomes

url = test_mapping.url
sqlite = test_mapping_exactness.sqlite
postgresql = test_mapping_exactness.postgresql


# --- updates ---


def versioned(engine, **options):
    version = sa.Column("version", sa.Integer)

    class Item(declarative_base()):
        __table__ = created(engine, sa.Column("stock", sa.Integer), version)
        __mapper_args__ = {"version_id_col": version, **options}

    with Session(engine) as session, session.begin():
        session.add(Item(id="a", stock=1, version=1))
    return Item


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("given", ["class", "table"])
def test_an_update_raises_the_version_counter(url, given):
    engine = engine_for(url)
    item = versioned(engine)
    tables = unchecked(engine, stock=Rows(item if given == "class" else item.__table__))
    assert answers(tables, ("add", "a", -1), ("add", "b", 1), ("add", "b", 1)) == [0, 1, 2]
    assert sql(url, "SELECT * FROM items ORDER BY id") == [("a", 0, 2), ("b", 2, 1)]


@pytest.mark.ci
def test_an_object_that_an_operation_has_changed_is_stale(postgresql):
    engine = engine_for(postgresql)
    item = versioned(engine)
    with Session(engine) as session:
        loaded = session.get(item, "a")
        assert answers(unchecked(engine, stock=Rows(item)), ("add", "a", -1)) == [0]
        loaded.stock += 10
        with pytest.raises(StaleDataError):
            session.commit()


@pytest.mark.ci
def test_a_generator_of_versions_gets_the_present_one(url):
    item = versioned(engine_for(url), version_id_generator=lambda old: (old or 0) + 10)
    assert answers(unchecked(url, stock=Rows(item)), ("add", "a", 1)) == [2]
    assert sql(url, "SELECT version FROM items") == [(20,)]


@pytest.mark.ci
@pytest.mark.parametrize("order", [1, -1])
def test_a_second_model_of_a_table_hides_no_rule_of_the_first(sqlite, order):
    item = versioned(engine_for(sqlite))
    sql(sqlite, "ALTER TABLE items ADD price int")
    columns = sa.Column("id", sa.Text, primary_key=True), sa.Column("price", sa.Integer)
    rows = [("stock", Rows(item)), ("price", Rows(sa.Table("items", sa.MetaData(), *columns)))]
    assert answers(unchecked(sqlite, **dict(rows[::order])), ("add", "a", 1), ("add", "b", 1)) == [
        2,
        1,
    ]
    assert sql(sqlite, "SELECT id, version FROM items ORDER BY id") == [("a", 2), ("b", 1)]


@pytest.mark.ci
def test_a_version_that_only_the_application_sets_must_be_raised_by_the_operation(sqlite):
    item = versioned(engine_for(sqlite), version_id_generator=False)
    assert "`add` assigns to `stock`, but the application itself sets" in refusal(
        unchecked(sqlite, stock=Rows(item))
    )
    mapped = unchecked(sqlite, stock=Rows(item), price=Rows(item, value="version"))
    [refused] = outcomes(mapped, ("add", "a", 1))
    assert "items.version is the model's version counter" in str(refused)


@pytest.mark.ci
def test_an_update_sets_what_the_model_sets(url):
    count = sa.Column("count", sa.Integer, default=0)
    columns = (
        sa.Column("stock", sa.Integer, onupdate=0),
        sa.Column("state", sa.Text, default="new", onupdate=lambda: "changed"),
        count,
        sa.Column("before", sa.Integer, onupdate=count + 5),
    )
    tables = unchecked(url, stock=Rows(created(engine_for(url), *columns)))
    assert answers(tables, ("add", "a", 1), ("add", "b", 1)) == [1, 1]
    assert answers(tables, ("add", "a", 1), ("add", "b", 0)) == [2, 1]
    rows = [("a", 2, "changed", 0, 5), ("b", 1, "new", 0, None)]
    assert sql(url, "SELECT * FROM items ORDER BY id") == rows


# --- new and deleted rows ---


@pytest.mark.regression
@pytest.mark.ci
def test_a_new_row_gets_the_defaults_of_a_dataclass(sqlite):
    class Base(MappedAsDataclass, DeclarativeBase):
        pass

    class Item(Base):
        __tablename__ = "items"
        id: Mapped[str] = mapped_column(primary_key=True)
        stock: Mapped[int]
        token: Mapped[str | None] = mapped_column("code", default_factory=lambda: "made")
        channel: Mapped[str | None] = mapped_column(default="web")
        note: Mapped[str | None] = mapped_column(default=None)

    Base.metadata.create_all(engine_for(sqlite))
    assert answers(unchecked(sqlite, stock=Rows(Item)), ("add", "a", 1)) == [1]
    assert sql(sqlite, "SELECT * FROM items") == [("a", 1, "made", "web", None)]


def test_a_deletion_that_only_the_orm_would_cascade_is_refused(sqlite):
    base = declarative_base()

    class Address(base):
        __tablename__ = "addresses"
        id = sa.Column(sa.Text, primary_key=True)

    class Order(base):
        __tablename__ = "orders"
        id = sa.Column(sa.Text, primary_key=True)
        address_id = sa.Column(sa.ForeignKey(Address.id))
        address = relationship(Address, cascade="all")

    base.metadata.create_all(engine_for(sqlite))
    assert "Order.address cascades deletions" in refusal(unchecked(sqlite, open=Rows(Order)))


@pytest.mark.ci
def test_a_deletion_from_the_table_of_a_child_class_is_refused(sqlite):
    class Place(declarative_base()):
        __tablename__ = "places"
        id = sa.Column(sa.Text, primary_key=True)

    class Cafe(Place):
        __tablename__ = "cafes"
        id = sa.Column(sa.ForeignKey(Place.id), primary_key=True)

    Place.metadata.create_all(engine_for(sqlite))
    assert "cafes inherits from Place" in refusal(unchecked(sqlite, open=Rows(Cafe.__table__)))
    assert call(unchecked(sqlite, open=Rows(Place)), "leave", "a") is None


@pytest.mark.ci
def test_a_model_whose_relatives_are_not_imported_yet_works(sqlite):
    base = declarative_base()

    class Order(base):
        __tablename__ = "orders"
        id = sa.Column(sa.Text, primary_key=True)
        lines = relationship("Line", cascade="all")

    base.metadata.create_all(engine_for(sqlite))
    assert call(unchecked(sqlite, open=Rows(Order)), "enter", "a") is None

    class Line(base):
        __tablename__ = "lines"
        id = sa.Column(sa.ForeignKey(Order.id), primary_key=True)

    assert Order(id="b").lines == []
    assert call(unchecked(sqlite, open=Rows(Order)), "leave", "a") is None


# --- values ---


@pytest.mark.regression
def test_local_times_are_refused(url, monkeypatch):
    monkeypatch.setattr(time, "tzname", ("JST", "JST"))
    engine = engine_for(url)
    default = datetime.datetime.now
    if url.startswith("postgresql"):
        engine = sa.create_engine(engine.url, connect_args={"options": "-ctimezone=Japan"})
        default = sa.func.now()
    table = created(engine, sa.Column("stock", sa.DateTime, default=default))
    assert "stores local times there (J" in refusal(unchecked(engine, stock=Rows(table)))
    engine.dispose()


@pytest.mark.ci
@pytest.mark.parametrize(
    ("default", "is_local"),
    [
        ("CURRENT_TIMESTAMP(3)", True),
        ("date_trunc('milliseconds', clock_timestamp())", True),
        ("now() AT TIME ZONE 'utc'", False),
        ("timezone('utc', now())", False),
    ],
)
def test_any_expression_on_the_sessions_clock_shows_local_times(postgresql, default, is_local):
    url = f"{postgresql}?options=-ctimezone%3DJapan"
    tables = items(
        url, f"CREATE TABLE items (id text PRIMARY KEY, stock timestamp DEFAULT ({default}))"
    )
    if is_local:
        assert "stores local times there (Japan)" in refusal(tables)
    else:
        assert call(tables, "add", "a", 1) == 1


@pytest.mark.ci
@pytest.mark.parametrize(
    ("default", "is_local"),
    [(lambda: datetime.datetime.now(), True), (lambda: datetime.datetime.now(datetime.UTC), False)],
    ids=["local", "UTC"],
)
def test_a_function_around_the_clock_may_show_local_times(sqlite, monkeypatch, default, is_local):
    monkeypatch.setattr(time, "tzname", ("JST", "JST"))
    column = sa.Column("stock", sa.DateTime, default=default)
    tables = unchecked(sqlite, stock=Rows(created(engine_for(sqlite), column)))
    if is_local:
        assert "stores local times there (JST)" in refusal(tables)
    else:
        assert call(tables, "add", "a", 1) == 1


def test_sqlites_local_clock_shows_local_times(sqlite, monkeypatch):
    monkeypatch.setattr(time, "tzname", ("JST", "JST"))
    column = sa.Column("stock", sa.DateTime, default=sa.func.datetime("now", "localtime"))
    tables = unchecked(sqlite, stock=Rows(created(engine_for(sqlite), column)))
    assert "stores local times there (JST)" in refusal(tables)


@pytest.mark.ci
def test_a_default_may_have_sql_for_only_one_database(sqlite):
    class UtcNow(sa.sql.expression.FunctionElement):
        type = sa.DateTime()
        inherit_cache = True

    compiles(UtcNow, "sqlite")(lambda *_, **__: "CURRENT_TIMESTAMP")
    columns = sa.Column("stock", sa.Integer), sa.Column("at", sa.DateTime, default=UtcNow())
    tables = unchecked(sqlite, stock=Rows(created(engine_for(sqlite), *columns)))
    assert call(tables, "add", "a", 1) == 1


@pytest.mark.ci
def test_jsons_null_is_none(url):
    engine = engine_for(url)
    table = created(engine, sa.Column("kept", sa.JSON))
    with engine.begin() as connection:
        connection.execute(table.insert().values(id="a", kept=None))
    calls = ("get", "a"), ("put", "a", "x"), ("get", "a")
    assert answers(unchecked(engine, kept=Rows(table)), *calls) == [None, None, "x"]


@pytest.mark.ci
def test_a_domain_has_the_values_of_its_type(postgresql):
    domains = "CREATE DOMAIN whole AS integer", "CREATE DOMAIN quantity AS whole CHECK (VALUE >= 0)"
    columns = "id text PRIMARY KEY, stock whole, price quantity"
    rows = Rows(
        test_mapping.reflected(postgresql, *domains, f"CREATE TABLE items ({columns})")["items"]
    )
    sql(postgresql, "INSERT INTO items VALUES ('a', 1, 2)")
    tables = unchecked(postgresql, stock=rows, price=rows)
    assert answers(tables, ("add", "a", 1), ("cost", "a"), ("up_to", 2)) == [2, 2, 1]


@pytest.mark.ci
def test_the_least_integer_of_a_column_can_be_stored(url):
    tables = items(url, "CREATE TABLE items (id text PRIMARY KEY, stock bigint)")
    assert answers(tables, ("add", "a", -(2**63))) == [-(2**63)]
    assert answers(tables, ("add", "a", -1)) == [REFUSED]


@pytest.mark.ci
def test_sqlite_ignores_the_case_of_a_column(sqlite):
    sql(sqlite, "CREATE TABLE Items (ID text PRIMARY KEY, Stock int)")
    columns = sa.Column("id", sa.Text, primary_key=True), sa.Column("stock", sa.Integer)
    tables = unchecked(sqlite, stock=Rows(sa.Table("items", sa.MetaData(), *columns)))
    assert [call(tables, "add", "a", 1) for _ in range(2)] == [1, 2]


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("type_", "key", "form"),
    [
        (sa.DateTime, datetime.datetime.fromisoformat("2027-03-01 12:00"), "'2027-03-01 12:00:00'"),
        (sa.Time, datetime.time(12), "'12:00:00'"),
        (sa.Uuid(as_uuid=False), str(uuid.UUID(int=10)), f"'{uuid.UUID(int=10)}'"),
        (sa.Numeric(8, 2), Decimal("0.3"), "0.1 + 0.2"),
    ],
    ids=["moment", "time", "uuid", "decimal"],
)
def test_a_key_in_another_form_gets_no_second_row(sqlite, type_, key, form):
    table = created(engine_for(sqlite), sa.Column("stock", sa.Integer), key=type_)
    sql(sqlite, f"INSERT INTO items VALUES ({form}, 5)")
    with pytest.raises(CallRefused, match=r"items\.id is not written as the model writes it"):
        call(unchecked(sqlite, stock=Rows(table)), "add", pack(key), 1)
    assert sql(sqlite, "SELECT stock FROM items") == [(5,)]


def test_a_key_that_no_lookup_would_find_is_refused_at_the_start(sqlite):
    table = created(engine_for(sqlite), sa.Column("stock", sa.Integer), key=sa.DateTime)
    sql(sqlite, "INSERT INTO items VALUES ('2027-03-01 13:00:00+01:00', 5)")
    with pytest.raises(ServiceError, match=r"a lookup would go wrong.*items\.id"):
        answers(unchecked(sqlite, stock=Rows(table)))


# --- Django ---


@pytest.mark.regression
@pytest.mark.ci
def test_djangos_functions_times_children_and_choices(sqlite):
    check = "tests.services.mapped.django_rules.in_sqlite"
    in_own_process(check, built(VALUES), built(SHOP), sqlite)


@pytest.mark.regression
@pytest.mark.ci
def test_djangos_own_backend_and_adapters(postgresql):
    in_own_process("tests.services.mapped.django_rules.in_postgresql", built(VALUES), postgresql)


@pytest.mark.slow
def test_djangos_db_default_applies_in_any_database(sqlite):
    check = "tests.services.mapped.django_rules.without_default_database"
    in_own_process(check, built(SHOP), sqlite)
