"""An audit passes only if it has read every row, and as the operations read it."""

from decimal import Decimal

import accordant
import pytest
from accordant import UsageError
from accordant_runtime import Rows
from accordant_runtime.payloads import pack
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.indexing.index_names import stored_name
from accordant_runtime.services.indexing.index_rows import building_row
from accordant_runtime.services.spellings.compared import Compared
from accordant_runtime.services.spellings.of_service import scan_mark
from accordant_runtime.services.sql.table_names import table_names

from tests.servers.postgresql import shared
from tests.services import test_audit, test_mapping
from tests.services.mapped.support import built, service_in, sql, unchecked
from tests.services.test_audit import COUNTING, PAYING, adapter, audit, counted, module, plant, spec
from tests.services.test_databases import call, declared
from tests.services.test_mapping import reflected, together

pytestmark = pytest.mark.ci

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


@pytest.mark.regression(only=["sqlite"])
@pytest.mark.slow(but=["sqlite"])
def test_a_row_without_a_key_is_not_skipped_in_silence(url, tmp_path):
    path = spec(tmp_path, POSITIVE)
    table = ledger(url)
    tables = unchecked(url, entries=Rows(table, key="ref"))
    assert audit(path, Store=tables).status == "holds"
    sql(url, "INSERT INTO entries VALUES (NULL, 'bob', -500)")
    with pytest.raises(UsageError, match=KEYLESS):
        audit(path, Store=tables)
    together(tables, service=service_in(built(POSITIVE)))  # it only looks up keys, so it starts
    with pytest.raises(UsageError, match=KEYLESS):
        audit(path, Store=tables)

    result = audit(path, Store=unchecked(url, entries=Rows(table, key="ref", skip_null_keys=True)))
    assert result.status == "holds"
    assert "the rows of entries with NULL in ref are no part of `entries`" in result.text


@pytest.mark.regression
def test_a_sum_does_not_begin_if_rows_may_lack_a_key(url):
    table = ledger(url)
    service = service_in(built(SUMMING))
    with pytest.raises(ServiceError, match=r"NULL in ref; make that NOT NULL.*skip_null_keys=True"):
        together(unchecked(url, entries=Rows(table, key="ref")), service=service)
    tables = unchecked(url, entries=Rows(table, key="ref", skip_null_keys=True))
    assert together(tables, ("post", "s", "ann", 1), service=service) == [None]
    sql(url, "INSERT INTO entries VALUES (NULL, 'ann', -5)")
    assert together(tables, ("post", "t", "ann", -6), service=service) == [None]
    assert sql(url, "SELECT count(*) FROM entries") == [(4,)]


@pytest.mark.parametrize(
    ("claim", "shown"),
    [
        ("forall a: Account: TOTAL.account = a) >= 0", "Store.entries for a = bob"),
        (
            "forall r: Ref, a: Account, n: int: Store.entries[r] = some Entry(a, n) implies "
            "n >= 0 or TOTAL.amount = n and Store.entries[e].account = a) > 0",
            "Store.entries[s] for a = bob, n = -500",
        ),
        (
            "forall p: option Account: p is some a implies TOTAL.account = a) >= 0",
            "Store.entries for p = some bob",
        ),
    ],
    ids=["account", "integer", "option"],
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
    assert any(value.endswith("bob") for value in values.values())


# --- what survives a restart ---

REMEMBERING = (
    COUNTING.replace("role Web:\n", "ROLE:\n    done: set Key\n").replace(
        "await Db.add(key)\n", "await Db.add(key)\n        done += key\n"
    )
    + "safety kept: forall w: Web, k: Key: k in w.done implies Db.count[k] > 0\n"
)


@pytest.mark.regression(only=["never crashes", "recovers"])
@pytest.mark.slow(only=["stops"])
@pytest.mark.parametrize(
    ("role", "after_a_crash"),
    [("role Web never crashes", "unknown"), ("role Web stops", "unknown"), ("role Web", "holds")],
    ids=["never crashes", "stops", "recovers"],
)
def test_what_a_restart_keeps_is_not_taken_as_empty(role, after_a_crash, tmp_path):
    path, _, url = counted(tmp_path, REMEMBERING.replace("ROLE", role))
    result = audit(path, Db=url)
    assert (result.data["proof"], result.status) == ("proved", "unknown")
    assert "`Web.done`, which was not read" in result.text
    assert ("pass --no-pauses" in result.text) == (after_a_crash == "holds")
    result = accordant.audit(path, {"Db": url}, pauses=False, jobs=1)
    assert result.status == after_a_crash
    assert ("as after a crash" in result.text) == (after_a_crash == "holds")


@pytest.mark.regression
def test_a_timer_that_a_pause_keeps_is_not_taken_as_stopped(tmp_path):
    text = COUNTING.replace("opaque Key", "clocks drift 1 percent\nopaque Key")
    text = text.replace("role Web:\n", "role Web:\n    timer Later(key: Key) after 10\n")
    later = "        arm Later(key)\n    on timeout Later(key):\n        output Added(key)\n"
    text = text.replace("await Db.add(key)\n", f"await Db.add(key)\n{later}")
    text += "safety timed: forall w: Web, k: Key: deadline(w.Later(k)) = none or Db.count[k] > 0\n"
    path, _, url = counted(tmp_path, text)
    assert audit(path, Db=url).properties["timed"] == "unknown"
    assert accordant.audit(path, {"Db": url}, pauses=False, jobs=1).status == "holds"


# --- the service's own tables ---

CLUB = """protocol Club
opaque Key
request Add(key: Key)
service Db:
    log: list Key
    primes: list int = [2, 3, 5]
    active: map Key to option bool
    operation add(key: Key):
        log += key
        primes += 7
        if not any(active[k] = some true for k in active): active[key] := some true
role Web:
    async on request Add(key):
        await Db.add(key)
safety one:
    forall a, b: Key: Db.active[a] = some true and Db.active[b] = some true implies a = b
"""


def club(url, directory):
    """Return a spec, its service, and its table of indexes, after three calls."""
    path = spec(directory, CLUB)
    service = declared(module(path), "Db")
    for key in "aBc":
        call(service, url, "add", key)
    return path, service, f'"{table_names(service, prefixed=True).indexes}"'


@pytest.mark.regression(only=["sqlite"])
@pytest.mark.slow(but=["sqlite"])
def test_rows_that_operations_would_read_differently_are_refused(url, tmp_path):
    path, _, indexes = club(url, tmp_path)
    last = "WHERE key = '2'"
    for table, change, problem in [
        (None, "DELETE FROM {} WHERE id LIKE '%\"a\"%'", "indexes disagree with its rows"),
        ("active", "UPDATE {} SET id = '\"a\"'", "give it the id '\"a\" '"),
        ("active", "UPDATE {} SET key = '\"b\"'", "give it the id '\"b\" '"),
        ("log", "DELETE FROM {} WHERE key = '1'", "has a gap"),
        ("log", f"UPDATE {{}} SET value = '[]' {last}", "has a gap"),
        ("primes", "DELETE FROM {} WHERE key = '3'", "has a gap"),
    ]:
        assert audit(path, Db=url).status == "holds"
        name = f"club__db__{table}" if table else indexes
        sql(url, f"CREATE TABLE saved AS SELECT * FROM {name}", change.format(name))
        with pytest.raises(UsageError, match=problem):
            audit(path, Db=url)
        sql(
            url,
            f"DELETE FROM {name}",
            f"INSERT INTO {name} SELECT * FROM saved",
            "DROP TABLE saved",
        )


def test_what_nodes_read_correctly_still_passes(tmp_path):
    url = f"sqlite:///{tmp_path}/db.db"
    path, service, indexes = club(url, tmp_path)
    sql(url, "DELETE FROM club__db__log WHERE key = '0'")
    plant(service, url, "primes", (0,), ())
    assert audit(path, Db=url).status == "holds"

    sql(url, f"DELETE FROM {indexes} WHERE id LIKE '%\"a\"%'")
    building = "INSERT OR REPLACE INTO {} VALUES ('{}', '{}', '{}')"
    sql(url, building.format(indexes, *building_row(stored_name(service), "active", '"a" ')))
    assert audit(path, Db=url).status == "holds"
    sql(url, building.format(indexes, *building_row(stored_name(service), "active", '"b" ')))
    with pytest.raises(UsageError, match="indexes disagree"):
        audit(path, Db=url)

    sql(
        url,
        f"DELETE FROM {indexes} WHERE id LIKE '%?build%'",
        "UPDATE club__db__active SET value = 'false'",
    )
    plant(service, url, "active", ("d",), True)  # whose trigger leaves work for the nodes
    assert audit(path, Db=url).status == "holds"


@pytest.mark.regression
def test_ids_that_sort_by_a_language_are_refused(tmp_path):
    path = spec(tmp_path, COUNTING)
    url = shared().database()
    for key in "aB":
        call(declared(module(path), "Db"), url, "add", key)
    sql(
        url,
        "DROP VIEW counting__db__count__view",
        'ALTER TABLE counting__db__count ALTER id TYPE text COLLATE "und-x-icu"',
    )
    with pytest.raises(UsageError, match='COLLATE "C"'):
        audit(path, Db=url)


@pytest.mark.regression
def test_a_key_that_calls_would_spell_differently_is_refused(tmp_path):
    path, service, url = counted(tmp_path, PAYING)
    compared = Compared(service.module, ["Db"])
    [key] = service.operations["add"].parameters.values()
    [(digest, other)] = compared.spellings([(key, pack(Decimal("1.00")))]).items()
    plant(service, url, "paid", (pack(Decimal("1.0")),), True)
    for name, entry in ((digest, other[0]), (scan_mark(compared), "done")):
        assert audit(path, Db=url).status == "holds"
        sql(url, f"INSERT INTO paying__db VALUES ('spelling {name}', 'null', '[\"{entry}\"]')")
        with pytest.raises(UsageError, match=f"delete the rows.*'spelling {name}'"):
            audit(path, Db=url)
        sql(url, f"DELETE FROM paying__db WHERE id = 'spelling {name}'")


@pytest.mark.regression
def test_own_tables_beside_mapped_ones_are_checked(tmp_path):
    url = f"sqlite:///{tmp_path}/app.db"
    text = CLUB.replace("Db", "Store").replace("    log:", "    open: set Key\n    log:")
    text = text.replace("primes += 7", "if not any(k != key for k in open): open += key")
    path = spec(tmp_path, text)
    service = service_in(built(text))
    tables = unchecked(
        url, open=Rows(reflected(url, "CREATE TABLE t (id text PRIMARY KEY NOT NULL)")["t"])
    )
    assert together(tables, ("add", "a"), service=service) == [None]
    plant(service, url, "log", (1,), (pack(Decimal("1.5")),))
    assert audit(path, Store=tables).status == "holds"
    plant(service, url, "log", (1,), (pack(Decimal("1.50")),))
    with pytest.raises(UsageError, match="trailing zeros"):
        audit(path, Store=tables)
    sql(url, "DELETE FROM club__store__log")
    indexes = table_names(service, prefixed=True).indexes
    sql(url, f'DELETE FROM "{indexes}" WHERE id LIKE \'%"a"%\'')
    with pytest.raises(UsageError, match="indexes disagree"):
        audit(path, Store=tables)
