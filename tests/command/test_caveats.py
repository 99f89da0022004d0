"""A module whose build has left something open says so wherever it runs."""

import asyncio
import json
from pathlib import Path

import accordant
import pytest
import sqlalchemy as sa
from accordant.certify.evidence import Finder
from accordant.proofcheck.check import NoEvidence
from accordant.validation import validator
from accordant_runtime import Rows, Tables, operations, start

from tests.command.running import run

pytestmark = pytest.mark.ci

STOCK = """protocol Stock
opaque Sku
request Add(sku: Sku)
service Store:
    stock: map Sku to int
    public operation add(sku: Sku): stock[sku] += 1
role Clerk:
    async on request Add(sku): await Store.add(sku)
safety counted: forall sku: Sku: Store.stock[sku] >= 0
"""


@pytest.fixture(autouse=True)
def spec(work):
    Path("stock.accord").write_text(f"## Validated: NO\n{STOCK}")


def logged(capsys):
    return [json.loads(line) for line in capsys.readouterr().err.splitlines()]


def started(capsys):
    """Return the caveats in the first line of a node's log, and its health."""

    async def main():
        module, services = accordant.load("generated/stock.py"), {"Store": "sqlite:///stock.db"}
        async with start(module, role="Clerk", services=services, log_level="info") as node:
            return node.health()

    health = asyncio.run(main())
    return logged(capsys)[0].get("caveats", []), health


def without_validator(monkeypatch):
    monkeypatch.setattr(validator, "validate", None)


def without_evidence(monkeypatch):
    real = Finder.__call__

    def offered(self, obligation, *more):
        if obligation.step.action is None:
            raise NoEvidence
        return real(self, obligation, *more)

    monkeypatch.setattr(Finder, "__call__", offered)


@pytest.mark.regression
def test_an_unproved_module(capsys):
    assert run("build", "stock.accord", "--unproved").code == 0
    first, health = started(capsys)
    assert "it is not proved: it was built with --unproved" in first
    assert (health.ok, [*health.caveats]) == (True, first)


@pytest.mark.regression
@pytest.mark.parametrize(
    ("failure", "last", "caveats"),
    [
        (None, "", []),
        (without_validator, "warning: not validated", ["its code is not validated"]),
        (without_evidence, "warning: not rechecked", ["a part of its proof is not rechecked"]),
    ],
    ids=["confirmed", "validation", "recheck"],
)
def test_a_proved_module(monkeypatch, capsys, failure, last, caveats):
    if failure is not None:
        failure(monkeypatch)
    result = run("build", "stock.accord", "--no-cache", "--jobs", "1")
    assert (result.code, last in result.out.splitlines()[-1]) == (0, True)
    assert ("warning: not" in result.out) == bool(last)
    first, health = started(capsys)
    assert first == [*health.caveats] == caveats


def test_operations_warn_once(capsys):
    module = accordant.load(accordant.build("stock.accord", unproved=True))
    columns = sa.Column("sku", sa.String, primary_key=True), sa.Column("count", sa.Integer)
    table, engine = sa.Table("stock", sa.MetaData(), *columns), sa.create_engine("sqlite://")
    for _ in range(2):
        tables = Tables(stock=Rows(table, key="sku", value="count"))
        operations(module.StoreOperations, tables, engine)
    assert [line["event"] for line in logged(capsys)] == ["the module is not confirmed"]
