"""Every relation that a write to a mapped table reaches is checked at the start."""

import pytest
from accordant_runtime import Rows, ServiceError, start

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
def test_a_trigger_behind_a_cascade_that_deletes_mapped_rows_is_refused(url):
    tables = both(url, ITEMS, MIDDLE, *trigger(url, "DELETE", "middle", "DELETE FROM Items"))
    assert f"{REMOVAL}, through tidy on " in refusal(tables)


@pytest.mark.ci
def test_a_deletion_in_a_function_with_a_standard_body_is_refused(postgresql):
    _, *calling = trigger(postgresql, "DELETE", "open", "")
    work = "CREATE FUNCTION work() RETURNS void BEGIN ATOMIC DELETE FROM items; END"
    assert f"{REMOVAL}, through tidy on " in refusal(both(postgresql, ITEMS, work, *calling))


def test_an_insert_whose_trigger_deletes_mapped_rows_is_refused(url):
    tables = both(url, ITEMS, *trigger(url, "INSERT", "open", "DELETE FROM items"))
    assert "`enter` adds to `open`, but creating a row of open would also" in refusal(tables)


def test_the_message_of_a_trigger_is_no_deletion(sqlite):
    code = "SELECT RAISE(ABORT, 'do not delete from items') WHERE NEW.stock < 0"
    tables = items(sqlite, ITEMS, *trigger(sqlite, "UPDATE", "items", code))
    assert together(tables, ("add", "a", 1), ("add", "a", 1)) == [1, 2]


@pytest.mark.ci
def test_a_trigger_behind_a_cascade_must_be_accepted(url):
    code = "UPDATE items SET stock = 0"
    tables = both(url, ITEMS, MIDDLE, *trigger(url, "DELETE", "middle", code))
    assert "accept=['tidy']" in refusal(tables)


@pytest.mark.ci
def test_a_deletion_that_reaches_a_variable_through_an_update_is_refused(url):
    follows = ITEMS.replace("KEY", "KEY REFERENCES middle (id) ON UPDATE CASCADE")
    assert REMOVAL in refusal(both(url, MIDDLE.replace("CASCADE", "SET NULL"), follows))


@pytest.mark.ci
def test_a_rule_runs_or_is_refused_like_a_trigger(postgresql):
    history = "CREATE TABLE history (id text)"
    rule = "CREATE RULE keep AS ON UPDATE TO items DO ALSO INSERT INTO history VALUES (OLD.id)"
    tables = both(postgresql, ITEMS, history, rule)
    assert together(tables, ("add", "a", 1), ("add", "a", 1)) == [1, 2]
    assert sql(postgresql, "SELECT * FROM history") == [("a",)]
    sql(postgresql, "CREATE RULE tidy AS ON DELETE TO open DO ALSO DELETE FROM items")
    assert f"{REMOVAL}, through tidy on public.open" in refusal(tables)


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
        f"CREATE TABLE holds (item int PRIMARY KEY REFERENCES {target})",
    )
    tables = unchecked(url, stock=Rows(found["items"], key="code"), parents=Rows(found["holds"]))
    if meaning is None:
        assert answers(tables, ("add", 1, 0)) == [0]
    else:
        with pytest.raises(ServiceError, match=f"the type Key stands for {meaning} holds.item"):
            answers(tables)
