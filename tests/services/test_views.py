"""The typed views of a service's variables, as a client of the database sees them."""

import asyncio
import json
import re
import sqlite3
from base64 import b64decode, b64encode
from contextlib import closing
from functools import cache
from random import Random
from uuid import UUID, uuid4

import psycopg
import pytest
import structlog
from accordant_runtime.payloads import pack
from accordant_runtime.plain_json import PlainCodec
from accordant_runtime.services import places
from accordant_runtime.services.connection import Caller
from accordant_runtime.services.engines import sqlite
from accordant_runtime.services.sql import database
from accordant_runtime.services.sql.tables import dumps
from accordant_runtime.services.sql_views import view_indexes
from accordant_runtime.services.sql_views.view_dialects import SQLiteViews, document

from tests.compiling import ROOT
from tests.servers.postgresql import shared
from tests.services import changes
from tests.services.test_change_deployments import modules
from tests.services.test_databases import call, declared, of_text, sql, upgraded
from tests.services.test_indexes import SMALL
from tests.upgrade.verified import edited

READABLE = (ROOT / "tests/services/specs/readable.accord").read_text()
ROW = {
    "order": "it's",
    "select": -3,
    "status": "Done",
    "paid": True,
    "gift": {"Card": {"worth": 2}},
    "address": {"city": "Zürich", "zip": 8001},
    "lines": [1, 2],
    "key": 7,
}


@pytest.fixture(params=["sqlite", pytest.param("postgresql", marks=pytest.mark.ci)])
def url(request, tmp_path):
    return f"sqlite:///{tmp_path}/s.db" if request.param == "sqlite" else shared().database()


@cache
def shop():
    return of_text(READABLE, "Shop")


def run(service, url, *calls):
    """Start a node, and make calls with arguments in plain JSON. Return what it has logged."""
    codec = PlainCodec(service.module)
    logger = structlog.testing.CapturingLogger()

    async def main():
        connection = await places.connect(service, url, Caller("n", logger))
        try:
            for name, *given in calls:
                shapes = service.operations[name].parameters.values()
                await connection.call(name, tuple(map(codec.decode, shapes, given)))
        finally:
            await connection.close()

    asyncio.run(main())
    return [one.kwargs for one in logger.calls]


def view(url, name):
    """Return the rows of a view by their columns' names, in a fixed order."""
    if url.startswith("sqlite"):
        client = closing(sqlite3.connect(url.removeprefix("sqlite:///")))
    else:
        client = psycopg.connect(url)
    with client as connection:
        cursor = connection.execute(f'SELECT * FROM "{name}"')
        names = [column[0] for column in cursor.description]
        return sorted((dict(zip(names, row, strict=True)) for row in cursor), key=str)


def values(url, variable):
    return [tuple(row.values()) for row in view(url, f"readable__shop__{variable}__view")]


def view_names(url):
    query = "SELECT viewname FROM pg_views WHERE schemaname = 'public'"
    if url.startswith("sqlite"):
        query = "SELECT name FROM sqlite_master WHERE type = 'view'"
    return {name for (name,) in sql(url, query) if not name.startswith("created$")}


@pytest.mark.slow
def test_a_record_has_a_typed_column_for_each_field(url):
    other = ROW | {"paid": False, "gift": "Nothing", "address": None}
    run(shop(), url, ("put", "a", ROW), ("put", "b", other))
    first = {
        "key": "a",
        "order": "it's",
        "select": -3,
        "status": "Done",
        "paid": True,
        "gift": "Card",
        "gift_card_worth": 2,
        "address_city": "Zürich",
        "address_zip": 8001,
        "lines": "[1,2]" if url.startswith("sqlite") else [1, 2],
        "key_2": 7,
    }
    absent = dict.fromkeys(("gift_card_worth", "address_city", "address_zip"))
    second = first | absent | {"key": "b", "paid": False, "gift": "Nothing"}
    assert view(url, "readable__shop__rows__view") == [first, second]
    query = 'SELECT sum("select") FROM readable__shop__rows__view WHERE paid AND address_zip > 900'
    assert sql(url, query) == [(-3,)]


@pytest.mark.slow
def test_collections_show_their_elements_and_initial_values(url):
    run(shop(), url)
    assert [values(url, one) for one in ("total", "statuses")] == [[(5,)], [("Open",)]]
    assert values(url, "primed") == [(0, 1), (1, 2)]
    run(shop(), url, ("note", "a", 10), ("note", "a", 9), ("note", "b", 8), ("advance", "a"))
    assert [values(url, one) for one in ("total", "statuses")] == [[(6,)], [("Done",)]]
    assert values(url, "primed") == [(0, 2), (1, 3)]
    assert values(url, "queue") == [(0, 9), (1, 8)]
    assert values(url, "open") == [("a",), ("b",)]
    assert values(url, "history") == [("a", 0, "a"), ("a", 1, "a"), ("b", 0, "b")]
    assert view(url, "readable__shop__stock__view")[0] == {"key_1": "a", "key_2": 10, "value": 10}
    shades = view(url, "readable__shop__shades__view")
    assert shades == [{"key_1": "a", "key_2": "Open", "present": False}]


@pytest.mark.slow
def test_text_stays_text(url):
    same = ["'; DROP TABLE x; --", '"\\', "123", "null", "{}", "", "$schema", "😀\n", "\\\\ud800"]
    escaped = {"a\0b": r"a\u0000b", "\ud800": r"\ud800", "\\\0": r"\\u0000"}
    run(shop(), url, *(("note", text, 1) for text in (*same, *escaped)))
    expected = sorted((*same, *escaped.values()))
    assert sorted(text for (text,) in values(url, "open")) == expected
    assert sorted(row[2] for row in values(url, "history")) == expected


@pytest.mark.slow
def test_a_uuid_is_shown_as_one(url):
    ids = [UUID(int=0), UUID(int=2**128 - 1), *(uuid4() for _ in range(20))]
    packed = [PlainCodec(shop().module)._codec.encode(pack(one)) for one in ids]
    run(shop(), url, *(("note", one, 1) for one in (*packed, {"bytes": "AAAA"})))
    *found, (other,) = sorted(values(url, "open"))
    assert found == sorted((str(one),) for one in ids)
    assert json.loads(other) == {"bytes": "AAAA"}


def test_no_integer_is_rounded(url):
    small = [0, 2**63 - 1, -(2**63) + 1]
    large = [2**63 + 1, -(10**40) - 1]
    huge = [-(2**3000) - 5, 2**2100 + 11]
    hexadecimal = [{"hex": f"{one:x}"} for one in huge]
    run(shop(), url, *(("note", "a", one) for one in (*small, *large, *hexadecimal)))
    if url.startswith("sqlite"):
        large = [*map(str, large)]
        huge = [json.dumps(one, separators=(",", ":")) for one in hexadecimal]
    assert [value for _, value in values(url, "queue")] == [*small, *large, *huge]


@pytest.mark.ci
def test_long_and_equal_names_get_columns_and_views(url):
    long = "n" * 70
    text = (
        f"protocol P\nrecord R({long}a: int, {long}b: int)\nrecord Twins(x: int, x_: int)\n"
        f"request Go\nservice S:\n    {long}: R = R(1, 2)\n    a: Twins = Twins(3, 4)\n"
        f"    a__view: int\n    operation f(): a__view += {long}.{long}a + a.x\n"
        "role N:\n    async on request Go: await S.f()\n"
    )
    assert run(of_text(text, "S"), url, ("f",)) == []
    rows = [row for name in view_names(url) for row in view(url, name)]
    assert len(rows) == 3
    assert {long[:63]: 1, f"{long[:61]}_2": 2} in rows
    assert {"value": 4} in rows
    assert {"value": "[3,4]" if url.startswith("sqlite") else [3, 4]} in rows


@pytest.mark.slow
def test_an_upgrade_can_add_a_variable_with_the_name_of_a_view(url):
    old = (
        "protocol P\nrequest Go\nservice Store:\n    a: int\n    operation f(): a += 1\n"
        "role N:\n    async on request Go: await Store.f()\n"
    )
    new = old.replace("    operation f(): a +=", "    a__view: int\n    operation f(): a__view -=")
    run(of_text(old), url, ("f",))
    assert run(upgraded(old, new), url, ("f",)) == []
    assert sorted(row["value"] for name in view_names(url) for row in view(url, name)) == [-1, 1]


@pytest.mark.ci
@pytest.mark.slow(but=["sqlite"])
def test_an_existing_database_gets_its_views(url, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(database, "refresh_views", lambda *_: None)
        run(shop(), url, ("note", "a", 1))
    assert view_names(url) == set()
    sql(url, "CREATE VIEW readable__shop__total__view AS SELECT 99 AS mine")
    (warning,) = run(shop(), url)
    assert warning["views"] == ["readable__shop__total__view"]
    assert (values(url, "open"), values(url, "total")) == ([("a",)], [(99,)])
    sql(url, "DROP VIEW readable__shop__total__view")
    assert (run(shop(), url), values(url, "total")) == ([], [(5,)])


@pytest.mark.slow
def test_the_views_follow_upgrades(url, tmp_path):
    signed = edited(
        changes.FIELD,
        ("boxes: int = 1", "boxes: int = 9"),
        ("Card(worth: int)", "Card(worth: int, signed: bool = true)"),
        ("Card(2)", "Card(2, true)"),
        ("tags", "labels"),
    )
    first, second, third = (
        declared(one, "Shop") for one in modules(tmp_path, changes.ORDERS, changes.FIELD, signed)
    )
    run(first, url, ("place", "a", 0), ("place", "b", 0))
    old = view(url, "orders__shop__orders__view")
    run(second, url, ("change", "b"))
    run(first, url)
    grown = [old[0] | {"boxes": 1}, old[1] | {"boxes": 3}]
    assert view(url, "orders__shop__orders__view") == grown
    assert [row["key_colour"] for row in view(url, "orders__shop__tags__view")] == [7, 7, 8]
    assert run(third, url) == []
    expected = [row | {"gift_card_signed": True} for row in grown]
    assert view(url, "orders__shop__orders__view") == expected
    sql(url, "DROP TABLE orders__shop__tags")
    assert "orders__shop__tags__view" not in view_names(url)


@pytest.mark.slow
def test_readers_keep_their_rights_and_never_stop_an_upgrade(tmp_path):
    url = shared().database()
    versions = modules(tmp_path, changes.ORDERS, changes.MIGRATION, proved="stop")
    old, new = (declared(one, "Shop") for one in versions)
    run(old, url, ("place", "a", 0))
    total = "orders__shop__total__view"
    reader = f"Reader {uuid4().hex}"
    sql(url, f'CREATE ROLE "{reader}"; GRANT SELECT ON {total} TO "{reader}"')
    sql(url, f"CREATE VIEW report AS SELECT * FROM {total}")
    (warning,) = run(new, url, ("place", "b", 0))
    assert (warning["views"], "depend" in warning["reason"]) == ([total], True)
    sql(url, "DROP VIEW report")
    with psycopg.connect(url) as busy:
        busy.execute(f"LOCK {total} IN ACCESS SHARE MODE")
        assert [one["views"] for one in run(new, url)] == [[total]]
    assert run(new, url) == []
    assert view(url, total) == [{"tenths": 20}]
    assert sql(url, f"SELECT has_table_privilege('{reader}', '{total}', 'SELECT')") == [(True,)]


# --- indexes ---

KEYED = """protocol P
opaque Id
union Gift: Nothing, Card(worth: int)
request Go(id: Id, n: int)
service S:
    named: map Id to int
    numbered: map int to int
    ledger: map Id to list int
    pairs: map (Id, int) to int
    gifts: set (Gift, bool)
    operation put(id: Id, n: int):
        named[id] := n
        numbered[n] := n
        ledger[id] += [n]
        pairs[id, n] := n
        gifts += (Card(n), true)
role N:
    async on request Go(id, n): await S.put(id, n)
"""


def scans(url, query):
    """Return the steps of a query's plan that read a whole table."""
    if url.startswith("sqlite"):
        steps = [row[-1] for row in sql(url, f"EXPLAIN QUERY PLAN {query}")]
        return [one for one in steps if one.startswith("SCAN p__s__") and "__view" not in one]
    return [one for (one,) in sql(url, f"EXPLAIN {query}") if "Seq Scan on p__s__" in one]


def load_rows(url, count):
    """Add rows with SQL, which is faster. Their ids are not those of a node."""
    numbers = f"WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < {count})"
    for table, key, value in (
        ("named", """'"c' || n || '"'""", "'1'"),
        ("numbered", "'' || n", "'1'"),
        ("ledger", """'["c' || (n / 2) || '",' || (n % 2) || ']'""", "'[1]'"),
        ("pairs", """'["c' || n || '",' || n || ']'""", "'1'"),
    ):
        sql(url, f"{numbers} INSERT INTO p__s__{table} SELECT 'x' || n, {key}, {value} FROM r")


@pytest.mark.slow
def test_a_query_by_key_uses_an_index(url):
    assert run(of_text(KEYED, "S"), url) == []
    load_rows(url, 3000)
    queries = {
        "SELECT value FROM p__s__named__view WHERE key = 'c7'": [(1,)],
        "SELECT value FROM p__s__numbered__view WHERE key = 7": [(1,)],
        "SELECT position FROM p__s__ledger__view WHERE key = 'c7'": [(0,), (1,)],
        "SELECT key_2 FROM p__s__pairs__view WHERE key_1 = 'c7'": [(7,)],
        "SELECT value FROM p__s__pairs__view WHERE key_1 = 'c7' AND key_2 = 8": [],
        "SELECT value FROM mine JOIN p__s__named__view ON key = name": [(1,)],
    }
    sql(url, "CREATE TABLE mine AS SELECT 'c9' AS name")
    for analysed in "mine", "":
        sql(url, f"ANALYZE {analysed}")
        for query, rows in queries.items():
            assert (sql(url, query), scans(url, query)) == (rows, []), query
    assert scans(url, "SELECT key FROM p__s__named__view WHERE value = 2")


@pytest.mark.slow
def test_a_query_within_a_group_uses_an_index(tmp_path):
    url = f"sqlite:///{tmp_path}/s.db"
    grouped = edited(KEYED, ("service S:", "service S by Id:"), ("await S.put", "await S[id].put"))
    run(of_text(grouped, "S"), url, ("put", "g", "a", 1), ("put", "g", 'b"', 2))
    for key, value in ("a", 1), ('b"', 2):
        query = f"SELECT key_1, value FROM p__s__named__view WHERE key_2 = '{key}'"
        assert (sql(url, query), scans(url, query)) == ([("g", value)], [])


def random_json(random, depth):
    if depth and random.random() < 0.7:
        parts = [random_json(random, depth - 1) for _ in range(random.randint(1, 3))]
        return random.choice([parts, dict(zip(random.sample("abc", 3), parts, strict=False))])
    uuid = {"bytes": b64encode(pack(UUID(int=random.getrandbits(128)))).decode()}
    text = "".join(random.choices(["é", '"a":', *'1-,[]"\\\0'], k=random.randrange(4)))
    large = random.choice([1, -1]) * (10 ** random.choice([19, 400]) + random.randrange(9))
    return random.choice([uuid, text, large, large, 2**63 - 1, -7, 0, 1.5, True, False, None])


@pytest.mark.slow
def test_sqlite_reads_keys_alike_for_views_and_indexes():
    random = Random(0)
    exact = SQLiteViews()
    for_index = exact.for_index()
    found = 0
    with closing(sqlite3.connect(":memory:")) as connection:
        for _ in range(1000):
            whole = part = random_json(random, 3)
            node = document(exact, "key")
            while isinstance(part, list | dict) and "bytes" not in part:
                step = random.choice([*part] if isinstance(part, dict) else range(len(part)))
                part = part[step]
                node = node.at(step)
            if isinstance(part, dict):
                part = str(UUID(bytes=b64decode(part["bytes"])[-16:]))
            elif isinstance(part, str):
                part = part.replace("\0", r"\u0000")
            elif isinstance(part, int) and abs(part) > 2**63:
                part = str(part)
            query = f"SELECT {exact.opaque(node)}, {for_index.opaque(node)} FROM (SELECT ? AS key)"
            [(shown, indexed)] = connection.execute(query, [dumps(whole)])
            assert shown == part, whole
            assert indexed in (part, None), whole
            found += indexed is not None
    assert found > 100


def json_functions(url):
    """Return what SQLite 3.40 refuses in a schema with `trusted_schema = OFF`."""
    texts = " ".join(text or "" for (text,) in sql(url, "SELECT sql FROM sqlite_master"))
    return set(re.findall(r"\bjson\w*(?=\()|->", texts)) - {"json_tree"}


@pytest.mark.regression
@pytest.mark.ci
def test_a_connection_that_distrusts_the_schema_is_not_harmed(tmp_path):
    url = f"sqlite:///{tmp_path}/s.db"
    run(shop(), url, ("note", "a", 10**30))
    assert call(of_text(SMALL), url, "waiting") == 0
    assert not json_functions(url)
    with closing(sqlite3.connect(tmp_path / "s.db", isolation_level=None)) as connection:
        connection.executescript("""
            PRAGMA trusted_schema = OFF;
            CREATE TABLE mine (a);
            ALTER TABLE mine RENAME TO orders;
            SELECT * FROM sqlite_master AS m, pragma_table_info(m.name);
            SELECT * FROM readable__shop__queue__view;
            DELETE FROM small__store__stage;
            VACUUM;
        """)


@pytest.mark.regression
@pytest.mark.ci
def test_any_node_repairs_the_indexes_and_triggers_of_0_3_0(tmp_path, monkeypatch):
    url = f"sqlite:///{tmp_path}/s.db"
    with monkeypatch.context() as patch:
        patch.setattr(database, "refresh_views", lambda *_: None)
        patch.setattr(sqlite, "note", "json_array({}, {}.key)".format)
        patch.setitem(sqlite._SQL, "note_delete", sqlite._trigger("DELETE", "OLD"))
        call(of_text(SMALL), url, "put", 'a"\\')
    key = "json_extract(replace(key, 'a', 'b'), '$')"
    sql(url, f'CREATE INDEX "view$1" ON small__store__stage ({key})')
    assert json_functions(url) == {"json_array", "json_extract"}
    assert run(shop(), url) == []
    assert not json_functions(url)
    assert call(of_text(SMALL), url, "waiting") == 1
    sql(url, "DELETE FROM small__store__stage")
    assert call(of_text(SMALL), url, "waiting") == 0


@pytest.mark.slow
def test_an_index_refuses_no_key(url):
    long = Random(0).randbytes(4000).hex()
    ids = [
        long,
        long[:397],
        long[:398],
        "\0\ud800",
        0.5,
        [1.2345e300 + n * 1e296 for n in range(25)],
    ]
    numbers = [1, 10**390, 10**600, {"hex": "f" * 600}]
    run(of_text(KEYED, "S"), url, *(("put", id, 1) for id in ids))
    run(of_text(KEYED, "S"), url, *(("put", "a", number) for number in numbers))
    assert sql(url, "SELECT count(*) FROM p__s__named__view") == [(len(ids) + 1,)]
    assert sql(url, "SELECT count(DISTINCT key) FROM p__s__numbered__view") == [(len(numbers),)]
    for id in ids[:3]:
        assert sql(url, f"SELECT value FROM p__s__ledger__view WHERE key = '{id}'") == [(1,)]
    # A migration can store keys of another type before the indexes are replaced.
    for table in "named", "numbered", "pairs", "gifts":
        for key in '"a"', '["a","b"]', '{"bytes":1}', "1.5":
            sql(url, f"INSERT INTO p__s__{table} VALUES ('other {key}', '{key}', '1')")


@pytest.mark.ci
@pytest.mark.slow(but=["sqlite"])
def test_the_index_of_a_large_table_is_left_to_a_person(url, monkeypatch):
    service = of_text(KEYED, "S")
    with monkeypatch.context() as patch:
        patch.setattr(database, "refresh_views", lambda *_: None)
        run(service, url, ("put", "a", 1), ("put", "a", 2))
    sql(url, 'CREATE INDEX "view$old" ON p__s__named (value)')
    monkeypatch.setattr(view_indexes, "MOST_ROWS", 1)
    (warning,) = run(service, url)
    assert not any("p__s__named" in statement for statement in warning["statements"])
    for statement in warning["statements"]:
        sql(url, statement)
    assert run(service, url) == []
    sql(url, 'CREATE INDEX "view$old" ON p__s__named (value)')  # the node has dropped it
