"""Operations on models with related rows, parents and fields of their own."""

import pytest
import sqlalchemy as sa
from accordant_runtime import CallRefused, Rows, ServiceError, operations

from tests.services import test_mapping
from tests.services.mapped.support import built, in_own_process, service_in, sql, unchecked
from tests.services.mapped.with_sqlalchemy import engine_for

pytestmark = pytest.mark.ci

url = test_mapping.url

CARDS = """\
protocol Cards
opaque Id
service Store:
    cards: set Id
    pins: set Id
    public operation remove(id: Id, unpin: bool):
        cards -= id
        if unpin: pins -= id
"""
CAFES = """\
protocol Cafes
opaque Id
opaque Phone
record Place(phone: Phone)
record Cafe(opens: int)
service Store:
    places: map Id to option Place
    cafes: map Id to option Cafe
    public operation open(phone: Phone, at: int): Id:
        let id = fresh Id
        places[id] := some Place(phone)
        cafes[id] := some Cafe(at)
        return id
    public operation close(id: Id):
        cafes[id] := none
        places[id] := none
    public operation next(at: int): option Id = first c in cafes where cafes[c].opens >= at by cafes[c].opens
    public operation total(numbers: list int): int = sum(n for n in numbers)
"""  # noqa: E501


@pytest.mark.regression
def test_a_deletion_follows_on_delete_or_is_refused_at_once(url):
    in_own_process("tests.services.mapped.django_relations.deletions", url, built(CARDS))


@pytest.mark.slow
def test_inherited_fields_times_and_objects_of_own_classes(url):
    in_own_process("tests.services.mapped.django_relations.fields", url, built(CAFES))


def test_a_deferred_foreign_key_refuses_the_call_and_not_the_commit(url):
    card = test_mapping.reflected(
        url,
        "CREATE TABLE card (id integer PRIMARY KEY)",
        "CREATE TABLE note (id integer PRIMARY KEY, card int REFERENCES card ON DELETE CASCADE)",
        "CREATE TABLE vote (note integer REFERENCES note DEFERRABLE INITIALLY DEFERRED)",
    )["card"]
    rows = "card VALUES (1), (2)", "note VALUES (1, 1), (2, 2)", "vote VALUES (1)"
    sql(url, *(f"INSERT INTO {one}" for one in rows))
    engine = engine_for(url)
    if url.startswith("sqlite"):
        sa.event.listen(engine, "connect", lambda one, _: one.execute("PRAGMA foreign_keys = ON"))
    module = service_in(built(CARDS)).module
    with engine.begin() as connection:
        store = operations(module.StoreOperations, unchecked(engine, cards=Rows(card)), connection)
        with pytest.raises(CallRefused, match=r"a row of \S*vote refers"):
            store.remove(1, False)
        store.remove(2, False)
    engine.dispose()
    assert sql(url, "SELECT id FROM note") == [(1,)]


def test_a_development_database_is_reset_as_the_refusal_says(url):
    card = test_mapping.reflected(url, "CREATE TABLE card (id integer PRIMARY KEY)")["card"]
    sql(url, "INSERT INTO card VALUES (1), (2), (3)")
    engine = engine_for(url)

    def remove(text, id):
        module = service_in(built(text)).module
        tables = unchecked(engine, cards=Rows(card))
        operations(module.StoreOperations, tables, engine).remove(id, True)

    edited = CARDS.replace("if unpin", "if not unpin")
    remove(CARDS, 1)
    with pytest.raises(ServiceError, match="empty the tables that `add_models` has added"):
        remove(edited, 2)
    sql(url, "DELETE FROM cards__store", "DELETE FROM cards__store__pins")
    remove(edited, 2)
    engine.dispose()
    assert sql(url, "SELECT id FROM card") == [(3,)]
