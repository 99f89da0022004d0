"""A map to options stands for the set of its keys that have a value."""

import pytest

from benchmarks.without import without
from tests.features.data.tools import code_of, error_of, statuses, validation, verified
from tests.services.test_databases import call, of_text

STORE = """protocol Store
{declaration}
record Row(n: int, done: bool)
request Add(id: Id)
request Remove(id: Id)
request Finish
request Take
output Open(count: int, all: int)
output Taken(id: Id, n: int)
role Node single:
    durable rows: map Id to option Row
    on request Add(id) when id not in rows: rows[id] := some Row(2, false)
    on request Remove(id): rows[id] := none
    on request Finish:
        output Open(sum(rows[id].n for id in rows where not rows[id].done), size(rows))
        for id in rows: rows[id].done := true
    on request Take:
        pick id in rows where rows[id].done
        output Taken(id, rows[id].n)
safety twos: forall id in Node.rows: Node.rows[id].n = 2
safety taken: forall id: Id, n: int: output Taken(id, n) implies n = 2
safety few: not output Open(2, 2)
"""

KEYS = {
    "opaque": STORE.format(declaration="opaque Id"),
    "int": STORE.format(declaration="").replace("Id", "int"),
    "union": STORE.format(declaration="union Id: Guest, Member(admin: bool)"),
}


@pytest.mark.slow
@pytest.mark.parametrize("kind", KEYS)
def test_loops_sums_and_picks_see_the_keys_with_a_value(kind, tmp_path):
    found = statuses(KEYS[kind], tmp_path, "twos", "taken", "few")
    assert found == ["proved", "proved", "refuted"]


PICKED = """protocol Picked
union Id: Guest, Member(admin: bool)
request Add(id: KEY)
request Take
output Taken(id: KEY)
role Node single:
    durable rows: map KEY to option bool
    on request Add(id): rows[id] := some true
    on request Take:
        pick id in rows
        output Taken(id)
safety stored: forall id: KEY: output Taken(id) implies id in Node.rows
safety wrong: not output Taken(VALUE)
"""


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(("key", "value"), [("Id", "Guest"), ("list Id", "[Guest]")])
def test_the_proof_checker_confirms_a_pick_among_keys_with_cases(key, value, tmp_path):
    """The wrong claim keeps the prover from taking the keys to be opaque."""
    text = PICKED.replace("KEY", key).replace("VALUE", value)
    with without("search", "inference"):
        result = verified(text, tmp_path)
    checker = result.data["check"]["checker"]
    assert [result.claim(name).status for name in ("stored", "wrong")] == ["proved", "unknown"]
    assert checker["confirmed"] == checker["obligations"]
    assert validation(text) == "validated"


@pytest.mark.slow
def test_the_code_is_validated_and_a_wrong_set_of_keys_is_not():
    text = KEYS["opaque"]
    assert validation(text) == "validated"
    wrong = code_of(text).replace("_entry is not None", "_entry is None")
    assert validation(text, wrong) != "validated"


@pytest.mark.ci
def test_inner_maps_and_maps_in_messages_have_keys():
    text = """protocol Nested
opaque Id
record Row(n: int)
request Merge(id: Id, given: map (Id, bool) to option Row)
output Out(n: int, ids: set Id)
role Node single:
    rows: map Id to map Id to option Row
    on request Merge(id, given):
        output Out(sum(given[k, b].n for (k, b) in given), set(rows[id]))
        rows[id][id] := given[id, true]
"""
    assert validation(text) == "validated"


@pytest.mark.ci
def test_an_operation_lists_the_rows_of_a_database(tmp_path):
    service = of_text("""protocol Shop
record Row(price: int, quantity: int)
request Go
service Store:
    rows: map int to option Row
    operation put(id: int, price: int): rows[id] := some Row(price, 2)
    operation due(without: int): int:
        rows[without] := none
        for id in rows: rows[id].quantity += 1
        return sum(rows[id].price * rows[id].quantity for id in rows)
role Web:
    async on request Go:
        await Store.put(1, 1)
        await Store.due(1)
""")
    url = f"sqlite:///{tmp_path}/shop.db"
    for id_, price in enumerate((1, 10, 100)):
        call(service, url, "put", id_, price)
    assert call(service, url, "due", 1) == 303
    assert call(service, url, "due", 0) == 400


@pytest.mark.slow
def test_a_claim_about_the_keys_is_proved_across_a_migration(tmp_path):
    old = """protocol Rows
opaque Id
record Row(n: int)
request Add(id: Id)
role Node single:
    durable rows: map Id to option Row
    on request Add(id): rows[id] := some Row(1)
safety positive: forall id in Node.rows: Node.rows[id].n > 0
"""
    migration = """    on upgrade:
        for id in old(rows):
            if rows[id] is some: rows[id].seen := true
safety"""
    (tmp_path / "old.accord").write_text(old)
    new = old.replace("n: int)", "n: int, seen: bool = false)").replace("safety", migration)
    assert verified(new, tmp_path, previous=tmp_path / "old.accord").ok


def test_another_map_has_no_set_of_keys():
    text = "protocol P\nrole N:\n    m: map int to int\nsafety s: forall n: N, k in n.m: k > 0\n"
    assert "Make its values options" in error_of(text)
