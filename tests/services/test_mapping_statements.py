"""The user's library builds the statements on mapped tables, with the SQL of its types."""

import asyncio
import itertools
from decimal import Decimal
from functools import partial

import pytest
import sqlalchemy as sa
from accordant_runtime import Converted, Rows
from accordant_runtime.payloads import pack
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.mapping.orms.sqlalchemy_statements import SQLAlchemyBuilder
from sqlalchemy.dialects.postgresql import TSVECTOR

from tests.servers.postgresql import PgBouncer, shared
from tests.services import test_mapping, test_mapping_exactness
from tests.services.mapped.support import built, in_own_process, opened, service_in, sql, unchecked
from tests.services.mapped.with_sqlalchemy import engine_for
from tests.services.test_mapping import SECRET, together
from tests.services.test_mapping_exactness import REFUSED, VALUES, answers, created, outcomes

url = test_mapping.url
sqlite = test_mapping_exactness.sqlite
postgresql = test_mapping_exactness.postgresql


def converting(base, write=None, read=None):
    class Converting(sa.TypeDecorator):
        impl = base
        cache_ok = True

        def bind_expression(self, value):
            return write and write(value)

        def column_expression(self, column):
            return read and read(column)

    return Converting


MARKED = converting(
    sa.Text,
    lambda value: sa.literal("%").concat(sa.func.upper(value)),
    lambda column: sa.func.lower(sa.func.substr(column, 2)),
)
"""It is stored in upper case after a `%`, and read in lower case."""


@pytest.mark.ci
def test_a_type_that_converts_in_sql_works_as_in_the_application(url):
    engine = engine_for(url)
    table = created(engine, sa.Column("kept", MARKED), sa.Column("name", MARKED, default="new"))
    with engine.begin() as connection:
        connection.execute(table.insert().values(id="old", kept="y", name="old"))
    tables = unchecked(engine, kept=Rows(table))
    puts = ("put", "a", "x"), ("put", "b", "it's"), ("put", "old", "z")
    assert answers(tables, ("get", "old"), *puts) == ["y", None, None, None]
    assert answers(tables, ("has", "x"), ("has", "y"), ("has", "%X")) == [True, False, False]
    stored = [("a", "%X", "%NEW"), ("b", "%IT'S", "%NEW"), ("old", "%Z", "%OLD")]
    assert sql(url, "SELECT * FROM items ORDER BY id") == stored


@pytest.mark.ci
def test_a_value_that_its_sql_does_not_bring_back_is_refused(url):
    tables = unchecked(url, kept=Rows(created(engine_for(url), sa.Column("kept", MARKED))))
    refused, answer = outcomes(tables, ("put", "a", "X"), ("put", "b", "x"))
    assert "items.kept does not keep" in str(refused)
    assert (answer, sql(url, "SELECT * FROM items")) == (None, [("b", "%X")])


@pytest.mark.ci
def test_a_search_follows_the_order_of_converted_numbers(url):
    negated = converting(sa.Integer, lambda value: -value, lambda column: -column)
    table = created(engine_for(url), sa.Column("price", negated))
    sql(url, "INSERT INTO items VALUES ('a', -1), ('b', -2), ('c', -3), ('d', NULL)")
    assert answers(unchecked(url, price=Rows(table)), ("up_to", 2), ("exactly", 3)) == [2, True]


def test_a_key_that_converts_in_sql_is_refused(sqlite):
    table = created(engine_for(sqlite), sa.Column("stock", sa.Integer), key=MARKED)
    with pytest.raises(ServiceError, match=r"items\.id: .* in SQL.* another column as the key"):
        answers(unchecked(sqlite, stock=Rows(table)))


@pytest.mark.ci
@pytest.mark.parametrize("side", ["write", "read"])
def test_sql_that_the_node_cannot_run_is_refused_at_the_start(url, side):
    type_ = converting(sa.Text, **{side: sa.func.only_in_the_application})
    table = created(engine_for(url), sa.Column("kept", type_))
    with pytest.raises(ServiceError, match=r"items\.kept: .*only_in_the_application.*in Python"):
        answers(unchecked(url, kept=Rows(table)))


@pytest.mark.ci
def test_a_conversion_may_change_the_type_and_its_secret_stays_a_parameter(postgresql):
    def lock(value):
        text = sa.func.concat(SECRET, sa.type_coerce(value, sa.String))
        return sa.func.convert_to(text, sa.literal_column("'UTF8'"))

    def unlock(column):
        return sa.func.replace(
            sa.func.convert_from(column, sa.literal_column("'UTF8'")), SECRET, ""
        )

    cents = converting(
        sa.Integer,
        lambda value: sa.type_coerce(value, sa.Numeric) * 100,
        lambda column: sa.cast(column, sa.Numeric) / 100,
    )
    words = converting(TSVECTOR, sa.func.to_tsvector)
    table = created(
        engine_for(postgresql),
        sa.Column("kept", converting(sa.LargeBinary, lock, unlock)),
        sa.Column("price", cents),
        sa.Column("words", words, default="lamp"),
    )
    sql(postgresql, "INSERT INTO items (id, price) VALUES ('old', 150)")
    price = Rows(table, value=Converted("price", places=2))

    async def main(tables):
        async with opened(service_in(built(VALUES)), tables) as connection:
            database = connection._inner._database
            run = database.run
            database.run = lambda batch: texts.extend(text for text, _ in batch) or run(batch)
            await connection.call("put", ("a", "x"))
            return await connection.call("get", ("a",)), await connection.call("cost", ("old",))

    texts = []
    assert asyncio.run(main(unchecked(postgresql, kept=Rows(table), price=price))) == ("x", 150)
    assert "convert_to" in str(texts)
    assert SECRET not in str(texts)
    stored = sql(postgresql, "SELECT kept, words::text FROM items WHERE id = 'a'")
    assert stored == [(f"{SECRET}x".encode(), "'lamp':1")]


@pytest.mark.ci
def test_a_default_in_sql_keeps_its_parameters(url):
    numbers = itertools.count()
    fresh = sa.bindparam("fresh", callable_=lambda: next(numbers), type_=sa.Integer)
    listed = sa.case((sa.literal(2).in_([1, 2]), "100%"), else_="no")
    table = created(
        engine_for(url),
        sa.Column("stock", sa.Integer, onupdate=0),
        sa.Column("number", sa.Integer, default=fresh + 1),
        sa.Column("listed", sa.Text, default=listed),
        sa.Column("plain", sa.Text, default=sa.text("'%s 1'")),
    )
    tables = unchecked(url, stock=Rows(table))
    assert answers(tables, ("add", "a", 1), ("add", "b", 1)) == [1, 1]
    assert answers(tables, ("add", "a", 1)) == [2]
    counts = "SELECT count(DISTINCT number), listed, plain FROM items GROUP BY listed, plain"
    assert sql(url, counts) == [(2, "100%", "%s 1")]


def odd_table(url):
    table = sa.Table(
        'Ä "100%" $schema',
        sa.MetaData(),
        sa.Column("%s $1 ?", sa.Text, key="id", primary_key=True),
        sa.Column("it's :a {b} $literal", sa.Integer, key="stock"),
    )
    sql(
        url,
        'CREATE TABLE "Ä ""100%"" $schema" ("%s $1 ?" text PRIMARY KEY, '
        '"it\'s :a {b} $literal" int)',
    )
    return Rows(table)


def check_odd_names(tables):
    assert answers(tables, ("add", "a", 1), ("add", "b", 2)) == [1, 2]
    assert answers(tables, ("add", "a", 1), ("add", "b", 2)) == [2, 4]
    assert answers(tables, ("add", "a", 1)) == [3]


@pytest.mark.ci
def test_odd_names_stay_names(url):
    check_odd_names(unchecked(url, stock=odd_table(url)))


@pytest.mark.slow
def test_odd_names_and_several_rows_work_behind_a_pooler(postgresql):
    rows = odd_table(postgresql)
    with PgBouncer(shared(), default_pool_size=1) as pooler:
        check_odd_names(unchecked(pooler.url(postgresql), stock=rows))


@pytest.mark.ci
def test_a_shape_of_statement_is_built_once(sqlite, monkeypatch):
    build = SQLAlchemyBuilder.build
    requests = []

    async def main(tables):
        async with opened(service_in(built(VALUES)), tables) as connection:
            for n in range(1, 5):
                for call in ("add", (str(n), n)), ("add", (str(n), n)), ("up_to", (n,)):
                    await connection.call(*call)
                counts.append(len(requests))

    counts = []
    monkeypatch.setattr(SQLAlchemyBuilder, "build", lambda *a: requests.append(a) or build(*a))
    columns = sa.Column("stock", sa.Integer), sa.Column("price", sa.Integer)
    rows = Rows(created(engine_for(sqlite), *columns))
    asyncio.run(main(unchecked(sqlite, stock=rows, price=rows)))
    assert counts[0] == counts[-1] > 0


@pytest.mark.parametrize(
    "url",
    [
        pytest.param("sqlite", marks=pytest.mark.ci),
        pytest.param("postgresql", marks=pytest.mark.slow),
    ],
    indirect=True,
)
def test_djangos_fields_convert_in_sql(url):
    in_own_process("tests.services.mapped.converting.check", built(VALUES), url)


# --- SQLite's own conversions ---


@pytest.mark.ci
def test_an_integer_that_a_column_turns_into_a_float_is_refused(sqlite):
    sql(sqlite, "CREATE TABLE items (id text PRIMARY KEY, stock real)")
    table = sa.Table(
        "items",
        sa.MetaData(),
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("stock", sa.Integer),
    )
    assert answers(unchecked(sqlite, stock=Rows(table)), ("add", "a", 1)) == [REFUSED]
    assert sql(sqlite, "SELECT * FROM items") == []


@pytest.mark.ci
def test_a_decimal_that_a_column_turns_into_an_integer_is_kept(sqlite):
    table = created(engine_for(sqlite), sa.Column("kept", sa.Numeric(8, 2)))
    two = pack(Decimal(2))
    assert answers(unchecked(sqlite, kept=Rows(table)), ("put", "a", two), ("get", "a")) == [
        None,
        two,
    ]


def test_a_text_among_integers_that_are_searched_is_refused(sqlite):
    table = created(engine_for(sqlite), sa.Column("price", sa.Integer))
    sql(sqlite, "INSERT INTO items VALUES ('a', 'many')")
    with pytest.raises(ServiceError, match=r"a search would go wrong.*items\.price"):
        answers(unchecked(sqlite, price=Rows(table)))


# --- the start ---

JOBS = """\
protocol Jobs
opaque Key
record Job(tries: int, due: int)
service Store:
    jobs: map Key to option Job
    public operation reset(key: Key):
        if key in jobs: jobs[key] := some Job(0, 0)
    public operation retry(key: Key):
        if jobs[key] is some job: jobs[key] := some Job(job.tries + 1, 0)
    public operation drop(key: Key):
        jobs[key] := none
"""


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("creating", ["put", "offer", "draw", None])
def test_an_operation_that_cannot_create_its_row_is_refused_at_the_start(sqlite, creating):
    bodies = {
        "put": "jobs[key] := some Job(0, 0)",
        "offer": "if key in jobs: return\n        jobs[key] := some Job(0, 0)",
        "draw": "let id = fresh Key\n        if key in jobs: jobs[id] := some Job(0, 0)",
    }
    text = JOBS
    if creating:
        text += f"    public operation {creating}(key: Key):\n        {bodies[creating]}\n"
    columns = (sa.Column(name, sa.Integer, nullable=False) for name in ("tries", "due", "owner"))
    table = created(engine_for(sqlite), *columns)
    start = partial(together, service=service_in(built(text)))
    if creating:
        advice = f"`{creating}` adds to `jobs`, but a new row needs a value for items.owner"
        with pytest.raises(ServiceError, match=advice):
            start(unchecked(sqlite, jobs=Rows(table)))
    assert start(unchecked(sqlite, jobs=Rows(table, others_may=["insert"] * bool(creating)))) == []
