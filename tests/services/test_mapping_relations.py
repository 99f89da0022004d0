"""Every relation that a write to a mapped table reaches is checked at the start."""

import pytest
from accordant_runtime import Rows, ServiceError, Tables, start

from tests.servers.postgresql import wait_until
from tests.services import test_mapping, test_mapping_exactness
from tests.services.mapped.support import built, service_in, sql, unchecked
from tests.services.mapped.with_sqlalchemy import engine_for
from tests.services.test_mapping import ITEMS, items, reflected, refusal, together
from tests.services.test_mapping_exactness import answers

url = test_mapping.url
sqlite = test_mapping_exactness.sqlite
postgresql = test_mapping_exactness.postgresql

OPEN = "CREATE TABLE open (id text PRIMARY KEY)"
MIDDLE = "CREATE TABLE middle (id text UNIQUE REFERENCES open ON DELETE CASCADE)"
PARTITIONED = f"{ITEMS} PARTITION BY RANGE (id)"
REMOVAL = "`leave` removes from `open`, but deleting a row of open would also change `stock`"


def both(url, *statements):
    found = reflected(url, OPEN, *statements)
    return unchecked(url, open=Rows(found["open"]), stock=Rows(found["items"]))


def guarded(tables):
    return Tables(tables.database, **tables.variables).waive("models")


def trigger(url, event, table, code):
    head = f"CREATE TRIGGER tidy AFTER {event} ON {table} FOR EACH ROW"
    if url.startswith("sqlite"):
        return [f"{head} BEGIN {code}; END"]
    return [
        f"CREATE FUNCTION work() RETURNS void AS '{code}' LANGUAGE sql",
        "CREATE FUNCTION tidy() RETURNS trigger AS 'BEGIN PERFORM work(); RETURN NULL; END' "
        "LANGUAGE plpgsql",
        f"{head} EXECUTE FUNCTION tidy()",
    ]


@pytest.mark.regression
@pytest.mark.ci
def test_a_cascade_to_a_partition_is_refused(postgresql):
    key = "FOREIGN KEY (id) REFERENCES open ON DELETE CASCADE"
    tables = both(postgresql, PARTITIONED, f"CREATE TABLE rest PARTITION OF items ({key}) DEFAULT")
    assert f"{REMOVAL}, through the foreign key of public.rest.id" in refusal(tables)


@pytest.mark.regression
@pytest.mark.ci
def test_an_unlogged_partition_is_refused(postgresql):
    tables = items(postgresql, PARTITIONED, "CREATE UNLOGGED TABLE rest PARTITION OF items DEFAULT")
    assert "the table rest is unlogged" in refusal(tables)


@pytest.mark.ci
def test_a_table_and_its_partition_are_not_both_mapped(postgresql):
    found = reflected(postgresql, PARTITIONED, "CREATE TABLE rest PARTITION OF items DEFAULT")
    tables = unchecked(postgresql, stock=Rows(found["items"]), open=Rows(found["rest"]))
    assert "have the same rows" in refusal(tables)


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("code", ["DELETE FROM Items", "UPDATE items SET stock = 0"])
def test_a_trigger_behind_a_cascade_changes_no_mapped_row(url, code):
    tables = guarded(both(url, ITEMS, MIDDLE, *trigger(url, "DELETE", "middle", code)))
    assert together(tables, ("enter", "a"), ("add", "a", 1)) == [None, 1]
    sql(url, "INSERT INTO middle VALUES ('a')")
    assert "`stock` of Store is in items.stock" in str(*together(tables, ("leave", "a")))


@pytest.mark.ci
def test_a_deletion_that_reaches_a_variable_through_an_update_is_refused(url):
    follows = ITEMS.replace("KEY", "KEY REFERENCES middle (id) ON UPDATE CASCADE")
    assert REMOVAL in refusal(both(url, MIDDLE.replace("CASCADE", "SET NULL"), follows))


@pytest.mark.ci
def test_a_rule_runs_or_is_refused_like_a_trigger(postgresql):
    history = "CREATE TABLE history (id text)"
    rule = "CREATE RULE keep AS ON UPDATE TO items DO ALSO INSERT INTO history VALUES (OLD.id)"
    tables = guarded(both(postgresql, ITEMS, history, rule))
    assert together(tables, ("add", "a", 1), ("add", "a", 1)) == [1, 2]
    assert sql(postgresql, "SELECT * FROM history") == [("a",)]
    sql(postgresql, "CREATE RULE tidy AS ON DELETE TO open DO ALSO DELETE FROM items")
    together(tables, ("enter", "a"))
    [refused] = together(tables, ("leave", "a"))
    assert "items.stock" in str(refused)


@pytest.mark.ci
def test_sqlite_ignores_the_case_of_a_referenced_column(sqlite):
    other = "CREATE TABLE other (n int REFERENCES ITEMS (STOCK) ON UPDATE CASCADE)"
    tables = items(sqlite, ITEMS.replace("NULL", "NULL UNIQUE"))
    sql(sqlite, other)
    assert "writing items.stock would also change other.n" in refusal(tables)


TWO = """\
protocol Two
opaque Key
request Close(key: Key)
service Store:
    open: set Key
    operation leave(key: Key):
        open -= key
service Books:
    stock: map Key to int
    operation add(key: Key):
        stock[key] += 1
role Front:
    async on request Close(key) by key:
        await Store.leave(key)
        await Books.add(key)
"""


@pytest.mark.ci
@pytest.mark.slow(but=["sqlite"])
def test_a_cascade_into_the_table_of_another_service_is_refused(url):
    engine = engine_for(url)
    found = reflected(url, OPEN, ITEMS.replace("KEY", "KEY REFERENCES open ON DELETE CASCADE"))
    module = service_in(built(TWO)).module
    services = {
        "Store": unchecked(engine, open=Rows(found["open"])),
        "Books": unchecked(engine, stock=Rows(found["items"])),
    }
    with (
        pytest.raises(ServiceError, match=r"would also change `Books\.stock`"),
        start(module, role="Front", services=services),
    ):
        pass
    sql(url, "DROP TABLE items", ITEMS)
    with start(module, role="Front", services=services) as front:
        front.request(module.Close("a"))
        wait_until(lambda: sql(url, "SELECT * FROM items") == [("a", 1)])


@pytest.mark.regression(only=["sqlite-two keys"])
@pytest.mark.ci
@pytest.mark.slow(but=["sqlite-two keys"])
@pytest.mark.parametrize(
    ("key", "target", "meaning"),
    [
        ("REFERENCES users", "items (id)", "users.id in items.code, and for items.id in"),
        ("", "items (id)", "items.code in items.code, and for items.id in"),
        ("REFERENCES users", "items (code)", None),
        ("REFERENCES users", "users", None),
    ],
    ids=["two keys", "one key", "through the table", "same target"],
)
def test_an_opaque_type_stands_for_one_column(url, key, target, meaning):
    found = reflected(
        url,
        "CREATE TABLE users (id int PRIMARY KEY)",
        f"CREATE TABLE items (id int PRIMARY KEY, code int NOT NULL UNIQUE {key}, stock int)",
        f"CREATE TABLE holds (item int NOT NULL PRIMARY KEY REFERENCES {target})",
    )
    tables = unchecked(url, stock=Rows(found["items"], key="code"), parents=Rows(found["holds"]))
    if meaning is None:
        assert answers(tables, ("add", 1, 0)) == [0]
    else:
        with pytest.raises(ServiceError, match=f"the type Key stands for {meaning} holds.item"):
            answers(tables)
