"""A sum over a mapped table is a query, with exactly the result of the generated code."""

import accordant
import pytest
import sqlalchemy as sa
from accordant_runtime import Rows
from accordant_runtime.cluster.faults.steered_calls import _Scanning
from accordant_runtime.services.connection import CallRefused
from accordant_runtime.services.indexing.index_names import stored_name
from accordant_runtime.services.indexing.index_upkeep import _Unlisted
from accordant_runtime.services.indexing.indexes import Searcher

from tests.features.data.tools import validation
from tests.services import test_mapping
from tests.services.mapped import ledger
from tests.services.mapped.support import built, in_own_process, service_in, sql, unchecked
from tests.services.mapped.with_sqlalchemy import engine_for
from tests.services.test_indexes import with_operation
from tests.services.test_mapping import together

url = test_mapping.url

FEW = ledger.spec({name: ledger.SUMS[name] for name in ("plain", "hordak", "not_out")})


def total(url, name, *rows, log=None, **options):
    """Return a sum for the account `a`, among rows of account, kind, amount and credit."""
    tables = ledger.with_sqlalchemy(url, **options)
    insert = "INSERT INTO leg (id, other, account, kind, amount, credit) VALUES"
    sql(url, "DELETE FROM leg", *(f"{insert} ({at}, 'x', {row})" for at, row in enumerate(rows)))
    [outcome] = together(tables, (name, "a", 0), service=service_in(built(FEW)), log=log)
    return outcome


@pytest.mark.slow
@pytest.mark.parametrize("library", ["sqlalchemy", "django"])
def test_sums_answer_as_memory_does(library, url):
    in_own_process(ledger.compare, library, built(ledger.spec()), url, 40)


@pytest.mark.ci
def test_a_sum_sees_the_writes_of_its_transaction(url):
    calls = ("put", 1, "a", "b", 5), ("put", 2, "a", "b", 7)
    later = ("put", 2, "b", "b", 7), ("put_and_add", 1, "a", 3)
    tables = ledger.with_sqlalchemy(url)
    together(tables, *calls, service=service_in(built(FEW)))
    assert together(tables, *later, service=service_in(built(FEW))) == [None, 5003]


def test_a_sum_does_not_overflow(url):
    most = 2**63 - 1
    rows = [f"'a', 'in', {amount}, NULL" for amount in (most, most, most, -most - 1, -7)]
    assert total(url, "plain", *rows) == 2 * most - 8


@pytest.mark.ci
def test_decimals_add_up_exactly(url):
    rows = [
        f"'a', 'in', 0, {one}" for one in ("0.1 + 0.2", "0.29", "-1.15", "999999999.99", "NULL")
    ]
    assert total(url, "hordak", *rows) == 30 + 29 - 115 + 99999999999


@pytest.mark.ci
@pytest.mark.slow(but=["sqlite-member", "sqlite-null"])
@pytest.mark.parametrize(
    ("name", "row", "column"),
    [
        ("plain", "'in', NULL, NULL", "amount"),
        ("hordak", "'in', 1, 1.005", "credit"),
        ("not_out", "'pending', 1, NULL", "kind"),
        ("not_out", "NULL, 1, NULL", "kind"),
    ],
    ids=["null", "places", "member", "no member"],
)
def test_a_row_that_does_not_fit_refuses_the_sums_of_its_account(url, name, row, column):
    good = "'a', 'in', 5, 0.05"
    assert total(url, name, good, f"'b', {row}") == 5
    refusal = total(url, name, good, f"'a', {row}")
    assert isinstance(refusal, CallRefused)
    assert f"leg.{column}" in str(refusal)


@pytest.mark.ci
@pytest.mark.parametrize(
    ("name", "values"),
    [("plain", "1.5, 0"), ("plain", "'x', 0"), ("hordak", "0, 'x'"), ("hordak", "0, 1.00002")],
)
def test_sqlite_adds_up_no_value_of_another_type(tmp_path, name, values):
    outcome = total(f"sqlite:///{tmp_path}/app.db", name, f"'a', 'in', {values}")
    assert isinstance(outcome, CallRefused)


def test_a_collation_that_ignores_case_does_not_merge_accounts(url):
    collation = "NOCASE"
    if url.startswith("postgresql"):
        options = "provider = icu, locale = 'und-u-ks-level2', deterministic = false"
        sql(url, f'CREATE COLLATION "NOCASE" ({options})')
    rows = "'a', 'in', 1, NULL", "'A', 'in', 2, NULL"
    assert total(url, "plain", *rows, account=sa.Text(collation=collation)) == 1


@pytest.mark.ci
def test_a_node_warns_of_a_sum_only_if_it_lacks_an_index(tmp_path):
    url = f"sqlite:///{tmp_path}/app.db"
    log = []
    total(url, "plain", log=log)
    assert not [one for one in log if "advice" in one]
    sql(url, "DROP INDEX ix_leg_account")
    total(url, "plain", log=log)
    assert "add an index on (account)" in [one.get("advice") for one in log]


@pytest.mark.ci
def test_a_sum_leaves_the_stored_indexes_as_they_are():
    search = "any(due[k] <= n for k in open)"
    texts = search, f"sum(due[k] for k in open where rank[k] = n) > 0 and {search}"
    assert len({stored_name(service_in(built(with_operation(one)))) for one in texts}) == 1


def test_every_other_searcher_declines_a_sum():
    for searcher in Searcher, _Unlisted, _Scanning:
        assert searcher.find(None, "sum", list, abs) is False
        assert searcher.find(None, "rows", list) is False


@pytest.mark.slow
def test_the_validator_confirms_every_spelling():
    assert validation(ledger.spec()) == "validated"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "status"),
    [
        ("", "", "validated"),
        ("lambda _element: self.due", "lambda _element: self.rank", "differs"),
        ("(-1, [n], ", "(-1, [n + 1], ", "differs"),
    ],
    ids=["unchanged", "summand", "query"],
)
def test_an_edit_that_only_a_query_sees_is_not_validated(old, new, status, tmp_path):
    spec = tmp_path / "p.accord"
    module = tmp_path / "p.py"
    spec.write_text(with_operation("sum(due[k] for k in open where rank[k] = n) > 0"))
    accordant.build(spec, output=tmp_path, unproved=True)
    assert old in module.read_text()
    module.write_text(module.read_text().replace(old, new))
    assert accordant.validate(module).status == status


@pytest.mark.ci
def test_a_summand_that_compares_a_whole_collection_reads_the_rows(url):
    text = """\
protocol Tags
service Store:
    tags: set int
    operation only(n: int): int = sum(k if tags = {n} else 0 for k in tags)
"""
    table = test_mapping.reflected(url, "CREATE TABLE tag (id integer PRIMARY KEY)")["tag"]
    sql(url, "INSERT INTO tag VALUES (7)")
    tables = unchecked(engine_for(url), tags=Rows(table))
    assert together(tables, ("only", 7), ("only", 8), service=service_in(built(text))) == [7, 0]
