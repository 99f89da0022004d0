"""A node takes a database in the form that the application has it, and shares it with Alembic."""

import re
import sqlite3
from collections import deque
from contextlib import closing
from pathlib import Path
from random import Random
from types import SimpleNamespace
from urllib.parse import quote

import psycopg
import pytest
import sqlalchemy
from accordant_runtime import HostOptions, ServiceError, alembic_filter, start
from accordant_runtime.cluster.services import absolute
from accordant_runtime.embedding import migration_tools
from accordant_runtime.services.engines.postgresql import parse_url
from accordant_runtime.services.sql.database_urls import as_url, sqlite_file
from accordant_runtime.services.sql.tables import owned_table_name
from accordant_runtime.services.sql.transaction import Unusable
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext
from psycopg.conninfo import conninfo_to_dict

from generated import job_queue as jobs
from tests.manual import block
from tests.servers import postgresql

PLAIN = "postgresql://app:pw@db:5432/shop"
PARSED = {"user": "app", "password": "pw", "host": "db", "port": "5432", "dbname": "shop"}
DJANGO = {
    "ENGINE": "django.db.backends.postgresql",
    "NAME": "shop",
    "USER": "app",
    "PASSWORD": "pw",
    "HOST": "db",
    "PORT": 5432,
}
ODD = "@/?&=% +é"


@pytest.mark.parametrize(
    ("place", "more"),
    [
        ("postgresql+psycopg://app:pw@db:5432/shop", {}),
        ("postgresql+asyncpg://app:pw@db:5432/shop?ssl=verify-full", {"sslmode": "verify-full"}),
        ("postgresql+psycopg2://app:pw@db:5432/shop?options=-c+jit%3Don", {"options": "-c jit=on"}),
        (f"{PLAIN}?password=a+b", {"password": "a+b"}),
        (f"{PLAIN}?ssl=true&pgbouncer=true&connection_limit=1", {"sslmode": "require"}),
        (f"{PLAIN}?sslmode=no-verify&supa=base-pooler.x", {"sslmode": "require"}),
        (f"{PLAIN}?sslmode=verify-full&ssl=true", {"sslmode": "verify-full"}),
        (f"{PLAIN}?ssl=true&sslmode=verify-ca", {"sslmode": "verify-ca"}),
        (f"{PLAIN}?host=a:1&host=b:2", {"host": "a,b", "port": "1,2"}),
        (f"{PLAIN}?host=a:1", {"host": "a", "port": "1"}),
        (f"{PLAIN}?host=::1", {"host": "::1"}),
        (f"{PLAIN}?schema=tenant", {"schema": "tenant"}),
        (f"{PLAIN}?user=sa@proj.iam", {"user": "sa@proj.iam"}),
        (sqlalchemy.make_url(PLAIN).set(password=ODD), {"password": ODD}),
        (
            sqlalchemy.make_url("postgresql+psycopg://app:pw@/shop?host=a:1&host=b:2"),
            {"host": "a,b", "port": "1,2"},
        ),
        (DJANGO | {"PASSWORD": ODD, "HOST": "/run/db"}, {"password": ODD, "host": "/run/db"}),
        (
            DJANGO | {"OPTIONS": {"pool": True, "sslmode": "require", "assume_role": "a b"}},
            {"sslmode": "require", "options": r"-crole=a\ b"},
        ),
    ],
)
def test_forms_for_postgresql(place, more):
    assert parse_url(as_url(place)) == PARSED | {"schema": None} | more


@pytest.mark.parametrize(
    ("place", "advice"),
    [
        (f"{PLAIN}?sslaccept=strict", "the option `sslaccept`"),
        (f"{PLAIN}?typo=secret&user=sa@proj.iam", "the option `typo`"),
        (DJANGO | {"PASSWORD": "secret", "OPTIONS": {"typo": 1}}, "the option `typo`"),
        (f"{PLAIN}?sslmode=verify-full&ssl=false", "both `ssl` and `sslmode`"),
        (f"{PLAIN}?sslmode=disable&ssl=true", "both `ssl` and `sslmode`"),
        (f"{PLAIN}?host=a:1&host=b:2&port=3", "ports in both"),
        ("postgresql+psycopg://db/shop?password=secret&password=b", "repeats the option"),
        ("postgresql://app:1/a?secret=b@db/shop", "write @ / "),
        ("postgresql://app:1/secret?user=b@db/shop", "write @ / "),
        ("postgresql://app:a@b?secret=c@db/shop", "write @ / "),
        ("postgresql://db/shop?password=a&secret=b", "write @ / "),
    ],
)
def test_a_refused_option_is_named_unless_it_may_be_part_of_a_password(place, advice):
    with pytest.raises(Unusable, match=advice) as caught:
        parse_url(as_url(place))
    assert "secret" not in str(caught.value)


def random_text(random):
    return "".join(random.choices(["a", "B", "é", "%", "%41", *" +@/?&=:#,"], k=3))


def random_url(random):
    """Return a `URL` that SQLAlchemy can render and read again."""
    query = random.choice(
        [
            {},
            {"host": random.choice(["a", "a:1", "a:", "/run/db", "/run/a:1", "::1", "a,b"])},
            {"host": random.choices(["a", "b:2", "/run/db", "/run/db:3"], k=random.choice([2, 3]))},
            {"host": "a,b", "port": random.choice(["1,2", ["1", "2"]])},
            {"host": "a", "port": "1"},
        ]
    )
    for name in random.sample(["application_name", "dbname", "options", "password"], 2):
        query[name] = random_text(random)
    user = random.choice([None, random_text(random)])
    return sqlalchemy.URL.create(
        "postgresql+psycopg",
        username=user,
        password=user and random.choice([None, random_text(random)]),
        host=random.choice([None, "db", "::1", "db,other"]),
        port=random.choice([None, 5433]),
        database=random_text(random),
        query=query,
    )


def normalized(options):
    """Return libpq's options as text, with a port for each host."""
    found = {name: str(value) for name, value in options.items() if value}
    ports = found.pop("port", "").split(",")
    if len(ports) == 1:
        ports *= len(found.get("host", "").split(","))
    return found | {"port": ports}


@pytest.mark.regression
@pytest.mark.ci
def test_generated_urls_mean_what_they_mean_to_sqlalchemy():
    random = Random(0)
    dialect = sqlalchemy.make_url("postgresql+psycopg://").get_dialect()()
    for _ in range(1000):
        url = random_url(random)
        text = url.render_as_string(hide_password=False) + random.choice(["", "&user="])
        _, expected = dialect.create_connect_args(sqlalchemy.make_url(text))
        assert normalized(parse_url(text)) == normalized(expected), text
        assert normalized(parse_url(as_url(url))) == normalized(expected), text


@pytest.mark.regression
@pytest.mark.ci
def test_generated_urls_mean_what_they_mean_to_libpq():
    random = Random(0)

    def part():
        return quote(random_text(random), safe="+")

    for _ in range(1000):
        user = random.choice(["", f"{part()}@", f"{part()}:{part()}@"])
        hosts = random.choice(["", "db", "db:1", "a,b:2", "a:1,[::1]:2", "%2Frun%2Fdb", ":1"])
        options = [f"{name}={part()}" for name in ("dbname", "dbname", "options", "password")]
        options += [random.choice(["host=a", "host=a,b", "host=/run/a:1", "host=::1", "host="])]
        options += ["port=3", "port=4", "user=", random.choice(["ssl=true", "sslmode=verify-ca"])]
        query = "&".join(random.sample(options, random.randrange(5)))
        text = f"postgresql://{user}{hosts}/{part()}?{query}"
        assert normalized(parse_url(text)) == normalized(conninfo_to_dict(text)), text


@pytest.mark.regression
@pytest.mark.ci
def test_generated_paths_mean_what_they_mean_to_sqlalchemy(tmp_path):
    random = Random(0)
    directory = tmp_path / "a%41?"
    for _ in range(300):
        name = random.choice(["", "x/", f"{tmp_path}/"]) + f"f{random_text(random)}.db"
        url = sqlalchemy.URL.create(random.choice(["sqlite", "sqlite+pysqlite"]), database=name)
        django = {"ENGINE": "django.db.backends.sqlite3", "NAME": name}
        encoded = f"{url.drivername}:///{quote(name, safe='')}"
        assert sqlalchemy.make_url(encoded) == url
        for text in (str(url), encoded, as_url(url), as_url(django)):
            assert sqlite_file(text, directory) == directory / name, text
            assert (
                sqlite_file(absolute({"": text}, directory)[""], Path("/")) == directory / name
            ), text


@pytest.mark.regression
@pytest.mark.ci
def test_a_file_with_a_percent_sign_in_its_name_is_not_abandoned(tmp_path):
    (tmp_path / "a%2Fb").mkdir()
    literal = tmp_path / "a%2Fb" / "caf%C3%A9.db"
    url = f"sqlite:///{literal}"
    assert sqlite_file(url, tmp_path) == literal.with_name("café.db")
    literal.touch()
    assert sqlite_file(url, tmp_path) == literal
    literal.with_name("café.db").touch()
    with pytest.raises(ServiceError, match="both exist") as refusal:
        front(url).open()
    advised = re.search("sqlite:///[^ ,]*", str(refusal.value))[0]
    assert sqlite_file(advised, tmp_path) == literal


def front(place, **options):
    return start(jobs, role="Front", services={"Database": place}, options=HostOptions(**options))


@pytest.mark.ci
def test_forms_for_sqlite(tmp_path):
    file = tmp_path / "a b%20.db"
    for place in (
        sqlalchemy.URL.create("sqlite", database=str(file)),
        f"sqlite+aiosqlite:///{file}?check_same_thread=false",
        {"ENGINE": "django.db.backends.sqlite3", "NAME": file},
    ):
        with (
            front(place, submissions=place) as node,
            closing(sqlite3.connect(file, timeout=60)) as connection,
        ):
            node.submit(jobs.Enqueue("job"), connection)
    assert [path.name for path in tmp_path.glob("*.db")] == [file.name]
    (empty := tmp_path / "empty").mkdir()  # beside `file`, any new path is refused
    for place, advice in [
        (f"sqlite:///{file}?nolock=1", "without the option `nolock`"),
        (sqlalchemy.make_url("sqlite://"), "in memory"),
        ("sqlite:///%3Amemory%3A", "in memory"),
        ({"ENGINE": "django.db.backends.sqlite3", "NAME": f"file:{file}"}, "the option `uri`"),
        (f"sqlite:///{empty}/{'n' * 250}.db", "too long.*shorter"),
        (f"sqlite:///{tmp_path}/{'n' * 300}/a.db", "too long"),
        (DJANGO | {"ENGINE": "django.db.backends.mysql"}, "its URL should be one of"),
    ]:
        with pytest.raises(ServiceError, match=advice):
            front(place).open()


@pytest.mark.slow
def test_a_url_with_a_driver_and_a_schema():
    url = postgresql.shared().database()
    given = sqlalchemy.make_url(f"{url}?schema=Shop&pgbouncer=true").set("postgresql+asyncpg")
    with pytest.raises(ServiceError, match="schema"):
        front(given).open()
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute('CREATE SCHEMA "Shop"')
        with front(given) as node:
            node.submit(jobs.Enqueue("job"), connection)
            assert next(node.outputs(timeout=60)).job == "job"
        assert not connection.execute("SELECT FROM pg_tables WHERE schemaname = 'public'").rowcount


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["sqlite", "postgresql"])
def test_alembic_changes_only_the_applications_tables(kind, tmp_path):
    url = f"sqlite:///{tmp_path}/app.db"
    if kind == "postgresql":
        url = postgresql.shared().database().replace(":", "+psycopg:", 1)
    with front(url):
        pass
    models = sqlalchemy.MetaData()
    for name in ("job_queue__kept", "job_queue__new"):
        sqlalchemy.Table(name, models, sqlalchemy.Column("id", sqlalchemy.Integer))
    options = {}
    engine = sqlalchemy.create_engine(url, poolclass=sqlalchemy.NullPool)
    with engine.connect() as connection:
        for name in ("job_queue__kept", "job_queues"):
            connection.exec_driver_sql(f"CREATE TABLE {name} (id integer)")
        names = {"context": SimpleNamespace(configure=options.update)}
        names |= {"connection": connection, "target_metadata": models}
        exec(block("docs/backend/web-applications.md", "python", "alembic_filter"), names)
        changes = compare_metadata(MigrationContext.configure(connection, opts=options), models)
    found = {(change, table.name) for change, table in changes}
    assert found == {("add_table", "job_queue__new"), ("remove_table", "job_queues")}


@pytest.mark.parametrize("sequence", [list, tuple, deque])
def test_the_filter_takes_a_sequence_of_metadata(sequence):
    models = sqlalchemy.MetaData()
    sqlalchemy.Table("job_queue__kept", models)
    include = alembic_filter(jobs, metadata=sequence([sqlalchemy.MetaData(), models]))
    assert include("job_queue__kept", "table", {})
    assert not include("job_queue__database", "table", {})


@pytest.mark.parametrize("protocol", ["Shop", "HTTPShop", "shop_2", "SqliteShop", "Long" * 20, "Ü"])
def test_the_filter_knows_names_with_a_hash(protocol, monkeypatch):
    monkeypatch.setattr(migration_tools, "load", lambda module, prefer_imported: module)
    include = alembic_filter(jobs, SimpleNamespace(PROTOCOL=protocol))
    for variable in ("", "requests", "indexes$", "Odd", "long" * 20):
        name = owned_table_name(protocol, "Store", variable)
        assert not include(name, "table", {})
        assert not include(name.removeprefix("_"), "table", {})
    assert include("orders", "table", {})
