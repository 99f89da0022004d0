"""An audit passes only if it has read every row, and as the operations read it."""

import pytest
from accordant import UsageError
from accordant_runtime import Rows, Tables
from accordant_runtime.services.connection import ServiceError

from tests.services import test_audit, test_mapping
from tests.services.mapped.support import built, service_in, sql
from tests.services.test_audit import adapter, audit, module, spec
from tests.services.test_mapping import reflected, together

shared_proofs = test_audit.shared_proofs
url = test_mapping.url

LEDGER = """protocol Ledger
opaque Ref
opaque Account
record Entry(account: Account, amount: int)
request Post(ref: Ref, account: Account, amount: int)
service Store:
    entries: map Ref to option Entry
    operation post(ref: Ref, account: Account, amount: int):
        if ref not in entries and amount >= 0: entries[ref] := some Entry(account, amount)
role Web:
    async on request Post(ref, account, amount) by ref:
        await Store.post(ref, account, amount)
"""
POSITIVE = LEDGER + "safety positive: forall e in Store.entries: Store.entries[e].amount >= 0\n"
SUMMING = LEDGER.replace("amount >= 0", "sum(entries[e].amount for e in entries) + amount >= 0")
KEYLESS = "leaves out 1 of the rows of entries, which have NULL in ref.*skip_null_keys=True"


def ledger(url, *rows):
    create = "CREATE TABLE entries (ref text UNIQUE, account text NOT NULL, amount int NOT NULL)"
    inserts = (f"INSERT INTO entries VALUES {row}" for row in ("('r', 'ann', 5)", *rows))
    return reflected(url, create, *inserts)["entries"]


def test_a_row_without_a_key_is_not_skipped_in_silence(url, tmp_path):
    path = spec(tmp_path, POSITIVE)
    table = ledger(url)
    tables = Tables(url, entries=Rows(table, key="ref"))
    assert audit(path, Store=tables).status == "holds"
    sql(url, "INSERT INTO entries VALUES (NULL, 'bob', -500)")
    with pytest.raises(UsageError, match=KEYLESS):
        audit(path, Store=tables)
    together(tables, service=service_in(built(POSITIVE)))  # it only looks up keys, so it starts
    with pytest.raises(UsageError, match=KEYLESS):
        audit(path, Store=tables)

    result = audit(path, Store=Tables(url, entries=Rows(table, key="ref", skip_null_keys=True)))
    assert result.status == "holds"
    assert "the rows of entries with NULL in ref are no part of `entries`" in result.text


def test_a_sum_does_not_begin_on_rows_without_a_key(url):
    table = ledger(url, "(NULL, 'ann', -5)")
    service = service_in(built(SUMMING))
    tables = Tables(url, entries=Rows(table, key="ref"))
    for _ in range(2):  # a refused start does not count as the first
        with pytest.raises(ServiceError, match=KEYLESS):
            together(tables, service=service)
    together(Tables(url, entries=Rows(table, key="ref", skip_null_keys=True)), service=service)

    log = []
    assert together(tables, ("post", "s", "ann", 1), service=service, log=log) == [None]
    assert "rows have no key" in str(log)


@pytest.mark.parametrize(
    ("claim", "shown"),
    [
        ("forall a: Account: TOTAL.account = a) >= 0", "Store.entries for a = bob"),
        (
            "forall r: Ref, a: Account, n: int: Store.entries[r] = some Entry(a, n) implies "
            "TOTAL.amount <= n and Store.entries[e].account = a) >= 0",
            "Store.entries[s] for a = bob, n = -500",
        ),
    ],
    ids=["account", "integer"],
)
def test_a_violated_sum_names_what_it_is_about(claim, shown, tmp_path):
    total = "sum(Store.entries[e].amount for e in Store.entries where Store.entries[e]"
    path = spec(tmp_path, f"{LEDGER}safety covered: {claim.replace('TOTAL', total)}\n")
    entry = module(path).Entry
    rows = {"r": entry("ann", 100), "s": entry("bob", -500)}
    place = adapter(lambda: {"entries": rows})
    place.post = lambda ref, account, amount: None
    result = audit(path, Store=place)
    assert f"violated\n    at {shown}\n" in result.text
    [values] = result.data["properties"][0]["values"]
    assert "bob" in values.values()
