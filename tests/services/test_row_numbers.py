"""`fresh` in a public operation gives the key of a new row, which the database may number."""

import asyncio
from pathlib import Path
from uuid import UUID

import pytest
import sqlalchemy as sa
from accordant.modelcheck.liveness import eventually
from accordant.verdict import Unknown
from accordant_runtime import Rows, ServiceError
from accordant_runtime.services.connection import CallRefused

from tests.command.running import run
from tests.features.data.tools import error_of
from tests.fuzz.cases import compiled
from tests.fuzz.services import Comparison, Outcome
from tests.services import test_mapping, test_mapping_exactness, test_public_operations
from tests.services.mapped.support import built, opened, service_in, sql, unchecked
from tests.services.mapped.with_sqlalchemy import engine_for
from tests.services.test_mapping import reflected, together

url = test_mapping.url
sqlite = test_mapping_exactness.sqlite
postgresql = test_mapping_exactness.postgresql
verify = test_public_operations.verify

ORDERS = """\
protocol Orders
opaque OrderId
opaque LineId
record Order(first: option LineId)
record Line(parent: OrderId)
output Placed(order: OrderId)
service Store:
    orders: map OrderId to option Order
    lines: map LineId to option Line
    banned: set OrderId
    operation place(): (OrderId, LineId, LineId):
        let order = fresh OrderId
        let line = fresh LineId
        let other = fresh LineId
        assert order not in orders and line != other
        orders[order] := some Order(some line)
        lines[line] := some Line(order)
        lines[other] := some Line(order)
        output Placed(order)
        return (order, line, other)
    operation put(order: OrderId): orders[order] := some Order(none)
    operation ban(order: OrderId): banned += order
safety no_orphans: forall l in Store.lines: Store.lines[l].parent in Store.orders
"""
NAMING = """\
protocol Naming
opaque Id
output Placed(id: Id)
output Missed(id: Id)
service Store:
    rows: set Id
    {}operation place():
        let id = fresh Id
        rows += id
        output Placed(id)
    public operation cancel(id: Id):
        if id not in rows: output Missed(id)
role Idle:
    unused: bool
safety never_named_before: forall i: Id: output Missed(i) implies i not in Store.rows
"""


def shop(url, key=None):
    """The foreign keys are checked at once, and in a circle."""
    if url.startswith("sqlite"):
        key = key or "integer PRIMARY KEY"
        first, later = "REFERENCES lines", []
    else:
        key = key or "bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY"
        first, later = "", ["ALTER TABLE orders ADD FOREIGN KEY (first) REFERENCES lines"]
    found = reflected(
        url,
        f"CREATE TABLE orders (id {key}, first integer {first})",
        f"CREATE TABLE lines (id {key}, parent integer NOT NULL REFERENCES orders)",
        *later,
    )
    return unchecked(url, orders=Rows(found["orders"]), lines=Rows(found["lines"]))


def results(tables, *calls, text=ORDERS):
    return together(tables, *calls, service=service_in(built(text)))


def refusal(tables, text=ORDERS):
    with pytest.raises(Exception, match="Store: ") as refused:
        results(tables, text=text)
    return str(refused.value)


def test_new_rows_get_numbers_and_refer_to_each_other(url):
    tables = shop(url)
    sql(url, "INSERT INTO orders (first) VALUES (NULL)")
    assert results(tables, ("place",), ("place",)) == [(2, 1, 2), (3, 3, 4)]
    assert sql(url, "SELECT * FROM orders ORDER BY id") == [(1, None), (2, 1), (3, 3)]
    assert sql(url, "SELECT * FROM lines ORDER BY id") == [(1, 2), (2, 2), (3, 3), (4, 3)]
    assert sql(url, "INSERT INTO orders (first) VALUES (NULL) RETURNING id") == [(4,)]


def test_a_number_that_an_unmapped_variable_has_is_skipped(url):
    assert results(shop(url), ("ban", 1), ("place",)) == [None, (2, 1, 2)]


def test_a_row_with_a_number_that_was_not_drawn_is_refused(url):
    [outcome] = results(shop(url), ("put", 7))
    assert isinstance(outcome, CallRefused)
    assert "must come from `fresh`" in str(outcome)
    assert sql(url, "SELECT * FROM orders") == []


def test_autoincrement_never_repeats_a_number(sqlite):
    tables = shop(sqlite, "integer PRIMARY KEY AUTOINCREMENT")
    sql(sqlite, "INSERT INTO orders VALUES (8, NULL)", "DELETE FROM orders")
    assert results(tables, ("place",)) == [(9, 1, 2)]


@pytest.mark.ci
def test_a_sequence_that_is_behind_overwrites_no_row(postgresql):
    tables = shop(postgresql, "serial PRIMARY KEY")
    sql(postgresql, "INSERT INTO orders SELECT generate_series(1, 3)")
    assert results(tables, ("place",)) == [(4, 1, 2)]
    sql(postgresql, "INSERT INTO orders SELECT generate_series(5, 500)")
    assert "set it to the greatest" in str(results(tables, ("place",))[0])


def one_table(url, column):
    table = sa.Table("orders", sa.MetaData(), column, sa.Column("first", sa.Integer))
    table.metadata.create_all(engine_for(url))
    return unchecked(url, orders=Rows(table))


WITHOUT_LINES = ORDERS.replace("Order(some line)", "Order(none)")


@pytest.mark.ci
def test_a_sequence_that_only_the_model_names(postgresql):
    column = sa.Column("id", sa.Integer, sa.Sequence("Order's", start=50), primary_key=True)
    [(order, *_)] = results(one_table(postgresql, column), ("place",), text=WITHOUT_LINES)
    assert order == 50


def test_a_key_that_is_a_uuid(url):
    tables = one_table(url, sa.Column("id", sa.Uuid, primary_key=True))
    results(tables, ("place",), text=WITHOUT_LINES)
    [(stored,)] = sql(url, "SELECT id FROM orders")
    assert UUID(str(stored)).version == 4


def test_what_has_no_numbers_is_refused_at_the_start(sqlite):
    tables = one_table(sqlite, sa.Column("id", sa.Integer, primary_key=True, autoincrement=False))
    assert "which the database does not number" in refusal(tables)


def test_one_type_has_one_sequence(sqlite):
    text = "protocol P\nopaque Id\nservice Store:\n    orders: set Id\n    lines: set Id\n"
    text += "    operation f():\n        let id = fresh Id\n        orders += id\n"
    assert "declare an opaque type for each" in refusal(shop(sqlite), text)


@pytest.mark.ci
def test_an_operation_that_is_not_public_draws_no_number(sqlite):
    text = f"{ORDERS}role Web:\n    async on start: await Store.place()\n"
    with pytest.raises(ServiceError, match="with `fresh` in a `public operation`"):
        results(shop(sqlite), text=text)


def test_other_stores_draw_uuids(sqlite):
    async def main():
        async with opened(service_in(built(ORDERS)), sqlite) as connection:
            return await connection.call("place", ())

    assert len({UUID(one) for one in asyncio.run(main())}) == 3


@pytest.mark.regression
@pytest.mark.ci
def test_a_caller_may_have_named_a_number_before_it_is_drawn(verify):
    result = verify(NAMING.format("public "))
    assert result.code == 1
    assert "other code calls Store.place(), fresh Id = " in result.out


@pytest.mark.slow
def test_a_number_is_in_no_row_but_may_have_been(verify):
    once = "safety once: forall o: OrderId: not repeated(output Placed(o))\n"
    kept = "invariant kept: forall o: OrderId: output Placed(o) implies o in Store.orders\n"
    assert verify(ORDERS + once + kept).code == 0
    deleting = ORDERS.replace("some Order(none)", "none").partition("safety")[0]
    assert verify(deleting + once).code == 1


ROWS = """\
protocol Rows
opaque Id
service Store:
    rows: set Id
    public operation add():
        let id = fresh Id
        rows += id
"""
THREE = "(exists a, b, c in Store.rows: a != b and b != c and a != c)"
ADDING = """\
output Done
role Worker single never crashes:
    async on start:
        await Store.add() until answered
        output Done
"""


@pytest.mark.ci
def test_the_end_of_the_numbers_refutes_no_possibility(verify):
    assert verify(f"{ROWS}possible three: {THREE}\n", "--size", "Id=2").code == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("guard", "goal"), [("", "not Store.shut"), ("        if shut: return\n", THREE)]
)
def test_a_state_that_no_number_helps_is_stuck(verify, guard, goal):
    text = ROWS.replace("        let id", f"{guard}        let id")
    text += f"    shut: bool\n    public operation close(): shut := true\npossible goal: {goal}\n"
    assert verify(text).code == 1


@pytest.mark.ci
def test_a_call_that_lacks_a_number_lets_no_claim_pass():
    """The goal is missed only by a second row, for which this instance has no number."""
    text = ROWS.replace("add():", "add(): bool:") + "        return size(rows) < 2\n"
    text += ADDING.replace("await", "let first = await").replace("  output", "  if first: output")
    model = compiled(text + "eventually done: true leads to output Done\n").model
    verdict = eventually.decide_eventually(
        model, model.eventualities[0], 10, sizes={"Id": 1}
    ).verdict
    assert isinstance(verdict, Unknown)
    assert "needs another Id" in verdict.reason


@pytest.mark.slow
def test_a_pass_says_that_the_numbers_were_bounded(verify):
    claim = "eventually done when stable: true leads to output Done\n"
    result = verify(ROWS + ADDING + claim)
    assert (result.code, "sizes bound the values of Id" in result.out) == (0, True)


@pytest.mark.parametrize("steps", ["    Store: request add()\n" * 3, "    ...\n"], ids=["3", "any"])
def test_a_scenario_has_the_numbers_that_it_needs(verify, steps):
    assert "happens (3 steps)" in verify(f"{ROWS}scenario s:\n{steps}    expect {THREE}\n").out


@pytest.mark.slow
def test_simulated_callers_name_the_rows_that_were_inserted(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    text = (Path(__file__).parent / "mapped/oauth.accord").read_text()
    Path("right.accord").write_text(text)
    Path("rotating.accord").write_text(
        text + "safety never: forall r: RefreshId: not output Rotated(r)\n"
    )
    options = "--seeds", "10", "--jobs", "1"
    assert run("simulate", "right.accord", *options).code == 0
    result = run("simulate", "rotating.accord", *options)
    assert (result.code, "property `never`" in result.out) == (1, True)
    [schedule] = tmp_path.rglob("*.json")
    assert "property `never`" in run("simulate", "rotating.accord", "--replay", schedule).out


def test_a_type_is_not_drawn_in_both_ways():
    text = NAMING.format("public ").replace("    unused: bool", "    on start: let id = fresh Id")
    assert "could equal a value from `fresh Id` in a public operation" in error_of(text)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
def test_the_engines_agree(seed):
    web = "request Go\nrole Web:\n    async on request Go: await Store.place()\n"
    text = ORDERS.replace("    operation", "    public operation") + web if seed % 2 else ORDERS
    comparison = Comparison(compiled(text), Outcome(seed))
    for check in ("lockstep", "search", "prover", "code", "validator"):
        getattr(comparison, check)()
