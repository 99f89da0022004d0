"""The application's library opens the connections to mapped tables, for nodes and readers."""

import asyncio
import datetime
import json
import sqlite3
import ssl
import subprocess
from contextlib import closing
from itertools import chain, repeat

import pytest
import sqlalchemy as sa
from accordant_runtime import Rows, start
from accordant_runtime.payloads import pack
from accordant_runtime.services import places
from accordant_runtime.services.connection import ServiceError, Unknown
from accordant_runtime.services.snapshots import Reading
from psycopg_pool import ConnectionPool
from sqlalchemy.dialects.postgresql import HSTORE
from sqlalchemy.ext.asyncio import create_async_engine

from tests.servers.postgresql import PgBouncer, PostgreSQL, SynchronousPair, shared, wait_until
from tests.services import test_mapping, test_mapping_exactness
from tests.services.mapped.support import application, built, opened, service_in, sql, unchecked
from tests.services.test_mapping import ITEMS, SECRET, call, reflected, refusal, shop, together
from tests.services.test_mapping_exactness import SMALL, VALUES, answers, created
from tests.services.test_mapping_statements import converting

url = test_mapping.url
sqlite = test_mapping_exactness.sqlite
postgresql = test_mapping_exactness.postgresql

DRIVERS = ["psycopg", "psycopg_async", "psycopg2", "asyncpg", "pg8000"]


def engine_of(url, driver="psycopg", **options):
    address = url.replace("postgresql:", f"postgresql+{driver}:")
    create = create_async_engine if "async" in driver else sa.create_engine
    return create(address, poolclass=sa.NullPool, **options)


def listen(engine, event, function):
    sa.event.listen(getattr(engine, "sync_engine", engine), event, function)


def stock(schema=None, name="items"):
    columns = sa.Column("id", sa.Text, primary_key=True), sa.Column("stock", sa.Integer)
    return Rows(sa.Table(name, sa.MetaData(), *columns, schema=schema))


def read(tables, service=None):
    return asyncio.run(places.read(Reading((service or shop()).module, "Store"), tables))


def with_tenants(url, *names):
    for name in names:
        sql(url, f"CREATE SCHEMA {name}", ITEMS.replace("items", f"{name}.items"))


# --- where a connection leads ---


@pytest.mark.regression(only=["psycopg"])
@pytest.mark.slow(but=["psycopg"])
@pytest.mark.ci
@pytest.mark.parametrize("driver", DRIVERS)
def test_an_event_chooses_the_database_of_nodes_readers_and_submissions(postgresql, driver):
    real = shared().database()
    for one in postgresql, real:
        sql(one, ITEMS)
    sql(real, "INSERT INTO items VALUES ('a', 100)")
    engine = engine_of(postgresql, driver)
    option = "dbname" if "psycopg" in driver else "database"
    listen(engine, "do_connect", lambda *given: given[-1].update({option: real.rpartition("/")[2]}))
    tables = unchecked(engine, stock=stock())
    if "psycopg" not in driver:
        assert "database or user is not its URL's" in refusal(tables)
    else:
        module = shop().module
        with start(module, role="Front", services={"Store": tables}) as front:
            assert front.call(module.Add("a", 1), module.Level, where=bool).n == 101
            with closing(application(real)) as connection:
                front.submit(module.Add("b", 3), connection)
            wait_until(lambda: sql(real, "SELECT 1 FROM items WHERE id = 'b'"))
        assert read(tables).stock == {"a": 101, "b": 3}
    assert [*reflected(postgresql, "SELECT 1")] == ["items"]
    assert sql(postgresql, "SELECT * FROM items") == []


@pytest.mark.regression(only=["asyncpg"])
@pytest.mark.slow(but=["asyncpg"])
@pytest.mark.ci
@pytest.mark.parametrize("driver", DRIVERS)
def test_a_node_has_the_settings_of_the_applications_sessions(postgresql, driver):
    sql(postgresql, ITEMS)
    with_tenants(postgresql, "tenant")
    default = "current_setting('app.user', true) || current_setting('timezone')"
    sql(postgresql, f"ALTER TABLE tenant.items ADD made text DEFAULT {default}")
    engine = engine_of(postgresql, driver)

    def on_connect(connection):
        connection.exec_driver_sql("SET search_path = tenant")
        connection.commit()

    listen(engine, "engine_connect", on_connect)
    local = "SELECT set_config('app.user', 'ann in ', true), set_config('timezone', 'Japan', true)"
    listen(engine, "begin", lambda connection: connection.exec_driver_sql(local))
    tables = unchecked(engine, stock=stock())
    assert call(tables, "add", "a", 1) == 1
    assert sql(postgresql, "SELECT * FROM tenant.items") == [("a", 1, "ann in Japan")]
    assert (read(tables).stock, read(tables).total) == ({"a": 1}, 1)
    assert [*reflected(postgresql, "SELECT 1")] == ["items"]


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("driver", ["psycopg", "asyncpg"])
def test_a_role_that_a_policy_confines_is_refused(postgresql, driver):
    role = f"confined_{driver}"
    sql(
        postgresql,
        ITEMS,
        f"CREATE ROLE {role} IN ROLE pg_read_all_data, pg_write_all_data",
        f"GRANT ALL ON SCHEMA public TO {role}",
        "ALTER TABLE items ENABLE ROW LEVEL SECURITY",
    )
    arguments = {"options": f"-crole={role}"}
    if driver == "asyncpg":
        arguments = {"server_settings": {"role": role}}
    tables = unchecked(engine_of(postgresql, driver, connect_args=arguments), stock=stock())
    assert "row-level security" in refusal(tables)
    with pytest.raises(ServiceError, match="row-level security"):
        read(tables)


@pytest.mark.regression
@pytest.mark.ci
def test_a_node_verifies_the_server_as_the_application_does():
    def set_tls(value):
        server.sql(f"ALTER SYSTEM SET ssl = {value}")
        server.stop()
        server.start()

    async def main(tables):
        async with opened(shop(), tables) as connection:
            await connection.call("add", ("a", 1))
            await asyncio.to_thread(set_tls, "off")
            with pytest.raises(Unknown, match="does not support SSL"):
                await connection.call("add", ("a", 1))

    with PostgreSQL() as server:
        command = "openssl req -new -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1"
        command += " -subj /CN=127.0.0.1 -addext subjectAltName=IP:127.0.0.1"
        command += " -keyout data/server.key -out data/server.crt"
        subprocess.run(command.split(), check=True, capture_output=True, **server._options)
        root = str(server.data / "server.crt")
        server.sql(ITEMS)
        for driver in "psycopg", "psycopg2":
            set_tls("on")
            arguments = {"sslmode": "verify-full", "sslrootcert": root}
            engine = engine_of(server.url(), driver, connect_args=arguments)
            asyncio.run(main(unchecked(engine, stock=stock())))
        assert server.sql("SELECT stock FROM items") == [(2,)]
        set_tls("on")
        for driver, option in ("asyncpg", "ssl"), ("pg8000", "ssl_context"):
            arguments = {option: ssl.create_default_context(cafile=root)}
            engine = engine_of(server.url(), driver, connect_args=arguments)
            assert "verifies the server's certificate" in refusal(unchecked(engine, stock=stock()))


@pytest.mark.regression
@pytest.mark.ci
def test_a_reader_has_the_time_zone_of_the_application(postgresql):
    local = converting(sa.DateTime(True), lambda v: v, lambda c: sa.cast(c, sa.DateTime(True)))
    sql(postgresql, "CREATE TABLE items (id text PRIMARY KEY, kept timestamp)")
    sql(postgresql, "INSERT INTO items VALUES ('a', '2027-07-01 12:00')")
    columns = sa.Column("id", sa.Text, primary_key=True), sa.Column("kept", local)
    engine = engine_of(postgresql, connect_args={"options": "-ctimezone=Asia/Tokyo"})
    tables = unchecked(engine, kept=Rows(sa.Table("items", sa.MetaData(), *columns)))
    moment = pack(datetime.datetime(2027, 7, 1, 3, tzinfo=datetime.UTC))
    assert answers(tables, ("get", "a")) == [moment]
    assert read(tables, service_in(built(VALUES))).kept == {"a": moment}


def test_an_error_of_the_library_is_reported_without_its_text(url):
    def fail(*_):
        raise ValueError(SECRET)

    engine = engine_of(url)
    listen(engine, "do_connect", fail)
    message = refusal(unchecked(engine, stock=stock()))
    assert "the application's connection has raised ValueError" in message
    assert SECRET not in message


@pytest.mark.slow
def test_an_engine_works_behind_a_pooler_and_on_a_standby():
    with SynchronousPair() as pair, PgBouncer(pair.primary, default_pool_size=1) as pooler:
        pair.primary.sql(ITEMS)
        for total, driver in enumerate(DRIVERS[:3], 1):
            engine = engine_of(pooler.url(pair.primary.url()), driver)
            assert call(unchecked(engine, stock=stock()), "add", "a", 1) == total
        wait_until(lambda: pair.standby.sql("SELECT stock FROM items") == [(3,)])
        for driver in "psycopg", "psycopg2":
            on_standby = unchecked(engine_of(pair.standby.url(), driver), stock=stock())
            assert read(on_standby).stock == {"a": 3}
            assert "session is read-only" in refusal(on_standby)


@pytest.mark.ci
def test_a_relative_path_names_the_file_that_the_engine_opens(tmp_path, monkeypatch):
    for folder in "first", "second":
        (tmp_path / folder).mkdir()
        sql(f"sqlite:///{tmp_path}/{folder}/app.db", ITEMS)
    monkeypatch.chdir(tmp_path / "first")
    engine = engine_of("sqlite:///app.db")
    monkeypatch.chdir(tmp_path / "second")
    assert call(unchecked(engine, stock=stock()), "add", "a", 1) == 1
    with engine.connect() as connection:
        assert connection.exec_driver_sql("SELECT * FROM items").all() == [("a", 1)]


def test_an_engine_that_changes_its_file_is_refused(sqlite, tmp_path):
    sql(sqlite, ITEMS)
    files = chain([sqlite.removeprefix("sqlite:///")], repeat(tmp_path / "other.db"))
    engine = engine_of(
        sqlite, creator=lambda: sqlite3.connect(next(files), check_same_thread=False)
    )
    assert "the application now opens" in refusal(unchecked(engine, stock=stock()))


# --- adapters and functions ---


@pytest.mark.ci
def test_a_node_has_the_functions_but_not_the_converters_of_sqlite(sqlite, monkeypatch):
    monkeypatch.setitem(sqlite3.converters, "INTEGER", bytes)
    engine = engine_of(sqlite, connect_args={"detect_types": sqlite3.PARSE_DECLTYPES})
    listen(engine, "connect", lambda raw, _: raw.create_function("is_small", 1, lambda n: n < 5))
    with engine.begin() as connection:
        connection.exec_driver_sql(ITEMS.replace(")", " CHECK (is_small(stock)))"))
    for total in 1, 2:
        assert call(unchecked(engine, stock=stock()), "add", "a", 1) == total


@pytest.mark.ci
def test_an_engine_whose_connections_are_bound_to_their_threads_works(sqlite):
    sql(sqlite, ITEMS)
    engine = engine_of(sqlite, connect_args={"check_same_thread": True})
    assert call(unchecked(engine, stock=stock()), "add", "a", 1) == 1


@pytest.mark.ci
@pytest.mark.parametrize(
    ("url", "driver"),
    [("sqlite", ""), *(test_mapping.only("postgresql", one) for one in ("psycopg", "psycopg2"))],
    indirect=["url"],
)
def test_json_goes_through_the_engines_serializer(url, driver):
    engine = engine_of(url, driver, json_serializer=lambda value: json.dumps(value, default=str))
    history = sa.Column("history", sa.JSON, default=lambda: [datetime.date(2027, 1, 1)])
    table = created(engine, sa.Column("stock", sa.Integer), history)
    assert answers(unchecked(engine, stock=Rows(table)), ("add", "a", 1)) == [1]
    assert sql(url, "SELECT CAST(history AS text) FROM items") == [('["2027-01-01"]',)]


@pytest.mark.ci
@pytest.mark.parametrize("driver", ["psycopg", "psycopg2"])
def test_an_hstore_is_the_value_that_the_application_has(postgresql, driver):
    sql(postgresql, "CREATE EXTENSION hstore")
    table = created(engine_of(postgresql), sa.Column("kept", HSTORE))
    value = pack({"a": "b"})
    tables = unchecked(engine_of(postgresql, driver), kept=Rows(table))
    assert answers(tables, ("put", "k", value)) == [None]
    assert answers(tables, ("get", "k"), ("has", value)) == [value, True]


@pytest.mark.ci
def test_a_function_with_a_standard_body_has_the_applications_setting(postgresql):
    sql(
        postgresql,
        "CREATE FUNCTION actor() RETURNS text RETURN current_setting('app.user', true)",
        "CREATE TABLE items (id text PRIMARY KEY, stock int, actor text DEFAULT actor())",
    )
    engine = engine_of(postgresql)
    listen(engine, "begin", lambda own: own.connection.execute("SET LOCAL \"app.user\" = 'ann'"))
    assert call(unchecked(engine, stock=stock()), "add", "a", 1) == 1
    assert sql(postgresql, "SELECT actor FROM items") == [("ann",)]


@pytest.mark.ci
def test_a_setting_of_the_server_that_a_function_reads_is_not_set_again(postgresql):
    name = postgresql.rpartition("/")[2]
    reads = "SELECT current_setting('plpgsql.variable_conflict')"  # only a superuser may set it
    sql(
        postgresql,
        ITEMS,
        f"CREATE FUNCTION reads() RETURNS text LANGUAGE sql AS $${reads}$$",
        f"ALTER DATABASE {name} SET session_preload_libraries = plpgsql",
        f"CREATE ROLE of_{name}",
        f"GRANT ALL ON items TO of_{name}",
        f"GRANT ALL ON SCHEMA public TO of_{name}",
    )
    engine = engine_of(postgresql, connect_args={"options": f"-crole=of_{name}"})
    assert call(unchecked(engine, stock=stock()), "add", "a", 1) == 1


def test_a_node_leaves_the_applications_attached_files_alone(sqlite, tmp_path):
    other = tmp_path / "other.db"
    sql(sqlite, ITEMS)
    sql(f"sqlite:///{other}", "CREATE TABLE notes (text text)")
    engine = sa.create_engine(
        sqlite, poolclass=sa.NullPool, connect_args={"check_same_thread": False}
    )
    listen(engine, "connect", lambda driver, _: driver.execute("ATTACH ? AS other", [str(other)]))
    assert call(unchecked(engine, stock=stock()), "add", "a", 1) == 1
    assert sql(f"sqlite:///{other}", "PRAGMA journal_mode") == [("delete",)]


def test_a_node_never_takes_the_only_connection_of_an_engine(url):
    sql(url, ITEMS)
    with closing(application(url)) as own:
        address = url.replace("postgresql:", "postgresql+psycopg:")
        engine = sa.create_engine(address, poolclass=sa.StaticPool, creator=lambda: own)
        tables = unchecked(engine, stock=stock())
        if url.startswith("sqlite"):
            assert call(tables, "add", "a", 1) == 1
        else:
            assert "a node needs a connection of its own" in refusal(tables)
        assert own.execute("SELECT 1").fetchall() == [(1,)]


@pytest.mark.ci
def test_a_connection_from_psycopgs_pool_is_given_back(postgresql):
    sql(postgresql, ITEMS)
    with ConnectionPool(postgresql, min_size=1, max_size=1, timeout=10, open=True) as pool:
        tables = unchecked(engine_of(postgresql, creator=pool.getconn), stock=stock())
        assert [call(tables, "add", "a", 1) for _ in range(2)] == [1, 2]
        with pool.connection() as own:
            assert own.execute("SHOW row_security").fetchall() == [("on",)]


# --- tenants ---


@pytest.mark.regression
@pytest.mark.ci
def test_tenants_with_other_tables_do_not_share_unmapped_variables(url):
    sql(url, ITEMS, ITEMS.replace("items", "others"))
    other = unchecked(url, stock=stock(name="others"))
    assert call(unchecked(url, stock=stock()), "add", "a", 1) == 1
    assert "but the stored `open` belongs with" in refusal(other)
    with pytest.raises(ServiceError, match="Give each tenant its own"):
        read(other)
    sql(url, "ALTER TABLE items RENAME stock TO former_stock")
    assert call(other, "calls") == 1


@pytest.mark.ci
def test_tenants_by_schema_need_a_search_path_each(postgresql):
    def tenant(name, **arguments):
        engine = engine_of(postgresql, connect_args=arguments)
        return unchecked(engine.execution_options(schema_translate_map={None: name}), stock=stock())

    with_tenants(postgresql, "a", "b")
    assert call(tenant("a"), "add", "x", 1) == 1
    assert "to b.items, but the stored `open` belongs with a.items" in refusal(tenant("b"))
    assert call(tenant("b", options="-csearch_path=b"), "calls") == 0
    assert call(tenant("a", options="-csearch_path=a"), "calls") == 1


def test_tenants_without_unmapped_variables_do_not_share_submitted_requests(sqlite):
    sql(sqlite, ITEMS, ITEMS.replace("items", "others"))
    service = service_in(built(SMALL))
    together(unchecked(sqlite, stock=stock()), service=service)
    other = {"Store": unchecked(sqlite, stock=stock(name="others"))}
    with start(service.module, role="Front", services=other) as front:
        front.request(service.module.Add("a"))
        wait_until(lambda: sql(sqlite, "SELECT * FROM others"))
    assert not any("requests" in name for name in reflected(sqlite, "SELECT 1"))


@pytest.mark.regression
@pytest.mark.ci
def test_a_state_that_the_url_alone_has_led_to_is_kept(postgresql):
    with_tenants(postgresql, "app")
    assert call(unchecked(postgresql, stock=stock("app")), "add", "a", 1) == 1
    unrecorded = "(value::jsonb #- '{founding,table of stock}')::text"
    sql(postgresql, f"UPDATE shop__store SET value = {unrecorded} WHERE id = 'identity'")
    engine = engine_of(postgresql, connect_args={"options": "-csearch_path=app"})
    assert call(unchecked(engine, stock=stock("app")), "calls") == 1
    sql(postgresql, "ALTER TABLE app.items RENAME TO goods")
    assert call(unchecked(engine, stock=stock("app", "goods")), "calls") == 1
