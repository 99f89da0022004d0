"""A `Converted` with a pair of functions passes only the values for which they undo each other."""

import pytest
from accordant_runtime import Converted, Rows
from accordant_runtime.services.connection import ServiceError

from tests.manual import block
from tests.services import test_mapping
from tests.services.mapped import ledger
from tests.services.mapped.support import built, service_in, sql, unchecked
from tests.services.test_mapping import reflected, together
from tests.services.test_mapping_exactness import REFUSED, answers, outcomes
from tests.services.test_mapping_sums import total

url = test_mapping.url

SECONDS = {"read": lambda seconds: round(seconds * 1000), "write": lambda time: time / 1000}
NEGATED = {"read": lambda value: -value, "write": lambda value: -value}


def mapped(url, variable, type_, *rows, key="id", **functions):
    table = reflected(
        url,
        f"CREATE TABLE IF NOT EXISTS t (id text PRIMARY KEY NOT NULL, value {type_})",
        *(f"INSERT INTO t VALUES ({row})" for row in rows),
    )["t"]
    return unchecked(url, **{variable: Rows(table, key=key, value=Converted("value", **functions))})


def test_a_float_holds_a_time(url):
    shown = eval(block("docs/reference/runtime/mapped-tables.md", "python", "next_run_time"))
    rows = "'a', 1700000000.25", "'b', 0.0000004"
    tables = mapped(url, "stock", "float", *rows, read=shown.read, write=shown.write)
    assert answers(tables, ("add", "a", 1), ("add", "b", 1)) == [1700000000250001, REFUSED]
    assert sql(url, "SELECT value FROM t WHERE id = 'a'") == [(1700000000.250001,)]


def test_a_value_that_either_function_would_round_is_refused(url):
    tables = mapped(url, "stock", "float", "'a', 0.0004", "'b', 0", **SECONDS)
    calls = ("add", "a", 1), ("add", "b", 2**60 + 1), ("add", "b", 10**400), ("add", "b", 2)
    assert answers(tables, *calls) == [REFUSED, REFUSED, REFUSED, 2]
    assert sql(url, "SELECT value FROM t ORDER BY id") == [(0.0004,), (0.002,)]


def test_a_function_must_return_the_type_of_the_spec(url):
    tables = mapped(url, "stock", "float", "'a', 1", read=float, write=float)
    [refusal] = outcomes(tables, ("add", "a", 0))
    assert "gets float from `read`, and the spec needs int" in str(refusal)


def test_no_search_relies_on_the_order_of_the_column(url):
    tables = mapped(url, "price", "int", "'a', -1", "'b', -5", "'c', -7", **NEGATED)
    assert answers(tables, ("up_to", 5), ("exactly", 5), ("exactly", -5)) == [2, True, False]


@pytest.mark.ci
def test_no_sum_adds_up_the_column(url):
    amount = Converted("amount", read=lambda n: n + 1, write=lambda n: n - 1)
    assert total(url, "plain", "'a', 'in', 1, 0", "'a', 'in', 2, 0", amount=amount) == 5


def test_a_key_and_an_opaque_value_have_one_form_each(url):
    upper = {"read": str.lower, "write": str.upper}
    key = Converted("id", **upper)
    tables = mapped(url, "kept", "text", "'A', 'X'", "'B', 'y'", key=key, **upper)
    calls = ("get", "a"), ("get", "A"), ("get", "b"), ("has", "x"), ("put", "c", "Z")
    assert answers(tables, *calls) == ["x", REFUSED, REFUSED, True, REFUSED]


@pytest.mark.ci
@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ({"amount": Converted("amount", read=int)}, "two functions"),
        ({"credit": Converted("credit", places=2, **NEGATED)}, "take the other options out"),
        ({"kind": Converted("kind", read=str, write=str)}, "give `members`"),
    ],
)
def test_wrong_options_get_advice(tmp_path, options, advice):
    tables = ledger.with_sqlalchemy(f"sqlite:///{tmp_path}/app.db", **options)
    with pytest.raises(ServiceError, match=advice):
        together(tables, service=service_in(built(ledger.spec({}))))
