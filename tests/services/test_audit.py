"""`accordant audit` evaluates the whole invariant of a proof on the rows of services."""

import json
from decimal import Decimal
from functools import cache
from pathlib import Path
from types import SimpleNamespace

import accordant
import pytest
from accordant import library
from accordant.conformance.audit.search import Searches
from accordant.deadline import OutOfTime
from accordant.pipeline.files.modules import module_of
from accordant_runtime.membership import make_cluster
from accordant_runtime.payloads import pack
from accordant_runtime.services import places
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.sql.tables import tables_of

from tests.command.running import run
from tests.features.live_upgrades.versions import build
from tests.manual import block
from tests.servers.postgresql import shared
from tests.services.test_databases import call, declared, sql
from tests.services.test_state_command import files

STOCK = Path(__file__).parent / "checked" / "stock.accord"

COUNTING = """protocol Counting
opaque Key
request Add(key: Key)
output Added(key: Key)
service Db:
    count: map Key to int
    operation add(key: Key):
        count[key] += 1
role Web:
    async on request Add(key) by key:
        await Db.add(key)
safety positive: forall k: Key: Db.count[k] >= 0
"""

COPYING = """protocol Copying
opaque Key
request Add(key: Key)
service First:
    keys: set Key
    operation add(key: Key): keys += key
service Second:
    keys: set Key
    operation add(key: Key): keys += key
role Web:
    async on request Add(key) by key:
        await First.add(key) until answered
        invariant key in First.keys
        await Second.add(key)
safety copied: forall k: Key: k in Second.keys implies k in First.keys
"""


FILING = """protocol Filing
request Add(key: int)
service Files: Bucket of int to int
role Web:
    async on request Add(key) by key:
        let next = await Files.next_key(some key)
        if next is none: await Files.put(key, 1)
safety listed: forall k: int: k in Files.objects implies k in Files.keys
"""


@pytest.fixture(autouse=True)
def shared_proofs(tmp_path_factory, monkeypatch):
    monkeypatch.setenv("ACCORDANT_CACHE", str(tmp_path_factory.getbasetemp() / "audited"))


@cache
def module(path):
    return module_of(accordant.compile_file(path).protocol)


def spec(directory, text):
    path = directory / "spec.accord"
    path.write_text(text)
    return path


def plant(service, url, variable, keys, value):
    """Write a row as another program would."""
    table = tables_of(service)[variable]
    columns = "', '".join((table.id(keys), *table.encode(keys, value)))
    sql(url, f"DELETE FROM {table.name} WHERE id = '{table.id(keys)}'")
    sql(url, f"INSERT INTO {table.name} (id, key, value) VALUES ('{columns}')")


def audit(path, **services):
    return accordant.audit(path, services, jobs=1)


def reason(result, name):
    return next(one["reason"] for one in result.data["properties"] if one["name"] == name)


def stocked(url):
    store = declared(module(STOCK))
    call(store, url, "restock", "lamp", "delivery-1", 3)
    call(store, url, "reserve", "lamp", "order-1", 2)
    call(store, url, "confirm", "order-1")
    return store


def counted(directory, text=COUNTING):
    """Return a spec, its service `Db`, and the URL of a database in which `a` was added."""
    path = spec(directory, text)
    service = declared(module(path), "Db")
    url = f"sqlite:///{directory}/db.db"
    call(service, url, "add", "a")
    return path, service, url


@pytest.mark.ci
def test_a_row_that_breaks_only_a_derived_lemma_is_not_covered(tmp_path):
    url = f"sqlite:///{tmp_path}/shop.db"
    store = stocked(url)
    before = files(tmp_path)
    good = run("audit", STOCK, "Store", url, "--jobs", "1")
    assert (good.code, files(tmp_path)) == (0, before), good.out + good.err
    assert "Stock: 4 rows of Store" in good.out
    assert "no earlier call is still under way" in good.out

    held = store.module.Hold("lamp", -3, store.module.Status.HELD)
    plant(store, url, "holds", ("return-1",), held)
    bad = run("audit", STOCK, "Store", url, "--jobs", "1", "--json")
    data = json.loads(bad.out)
    (lemma,) = (one for one in data["properties"] if one["status"] != "holds")
    assert (bad.code, data["status"], lemma["kind"]) == (1, "not covered", "lemma")
    assert lemma["examples"] == [[{"variable": "Store.holds", "keys": ["return-1"]}]]
    assert "Store.holds[o] = some Hold(" in lemma["formula"]
    shown = block("docs/operators/audit.md", "text", "Stock").rpartition(" (")[0]
    assert audit(STOCK, Store=url).text.startswith(shown)

    plant(store, url, "shipments", ("order-2",), 1)
    result = audit(STOCK, Store=url)
    assert (result.status, result.exit_code) == ("violation", 1)
    assert result.properties["ships_what_was_sold"] == "violated"
    assert result.properties["never_oversold"] == "holds"
    assert "Store.shipments[order-2]" in result.text
    assert "ships_what_was_sold" in result.junit()


@pytest.mark.slow
def test_a_claim_about_requests_is_unknown_and_a_copy_without_it_holds(tmp_path):
    asked = "safety asked: forall k: Key: Db.count[k] > 0 implies requested Add(k)\n"
    path, _, url = counted(tmp_path, COUNTING + asked)
    result = audit(path, Db=url)
    assert (result.properties["asked"], result.exit_code) == ("unknown", 3)
    assert audit(spec(tmp_path, COUNTING), Db=url).status == "holds"


@pytest.mark.ci
def test_postgresql_is_audited_in_a_session_that_cannot_write(tmp_path):
    path = spec(tmp_path, COUNTING)
    service = declared(module(path), "Db")
    url = shared().database()
    call(service, url, "add", "a")
    plant(service, url, "count", ("b",), -1)
    sql(url, f"ALTER DATABASE {url.rpartition('/')[2]} SET default_transaction_read_only = on")
    assert "at Db.count[b]" in audit(path, Db=url).text


@pytest.mark.ci
def test_many_offences_are_counted_and_few_are_shown(tmp_path):
    path, service, url = counted(tmp_path)
    for number in range(7):
        plant(service, url, "count", (f"k{number}",), -1)
    events = []
    result = accordant.audit(path, {"Db": url}, jobs=1, progress=events.append)
    assert "at Db.count[k4]\n    and 2 more\n" in result.text
    assert {"reading Db", "evaluating positive"} <= {event.message for event in events}


def test_verify_lists_the_assumption_that_an_audit_replaces(tmp_path):
    result = accordant.verify(spec(tmp_path, COUNTING), jobs=1)
    assert "Db begins in its initial state, or with rows that pass `accordant audit`" in result.text


@pytest.mark.ci
def test_a_module_stands_for_its_spec_while_that_is_unchanged(tmp_path):
    path, _, url = counted(tmp_path)
    built = build(tmp_path, "spec", COUNTING)
    assert audit(built, Db=url).status == audit(built.__file__, Db=url).status == "holds"
    path.write_text(COUNTING.replace("+= 1", "+= 2"))
    with pytest.raises(accordant.UsageError, match="built of another spec"):
        audit(built, Db=url)
    with pytest.raises(accordant.UsageError, match="belongs to version"):
        audit(path, Db=url)


@pytest.mark.ci
def test_a_spec_that_is_not_proved_never_passes(tmp_path):
    path, _, url = counted(tmp_path, COUNTING.replace(">= 0", "<= 1"))
    result = audit(path, Db=url)
    assert (result.properties, result.exit_code) == ({"positive": "holds"}, 3)
    assert "the spec is not proved" in result.text


@pytest.mark.ci
def test_an_audit_in_which_nothing_could_fail_says_so(tmp_path):
    path, _, url = counted(tmp_path)
    sql(url, "DELETE FROM counting__db__count")
    result = audit(path, Db=url)
    assert (result.exit_code, "there are no rows" in result.text) == (4, True)


def test_a_clause_that_runs_out_of_time_is_unknown(tmp_path, monkeypatch):
    def late(*_):
        raise OutOfTime

    path, _, url = counted(tmp_path)
    monkeypatch.setattr(Searches, "offences", late)
    result = audit(path, Db=url)
    assert (result.exit_code, "raise --timeout" in reason(result, "positive")) == (3, True)


@pytest.mark.ci
def test_a_failure_that_earlier_outputs_may_explain_is_unknown(tmp_path):
    text = COUNTING.replace("+= 1\n", "+= 1\n        output Added(key)\n")
    text += "safety reported: forall k: Key: Db.count[k] > 0 implies output Added(k)\n"
    text += "safety stored: forall k: Key: output Added(k) implies Db.count[k] > 0\n"
    path, _, url = counted(tmp_path, text)
    result = audit(path, Db=url)
    expected = {"positive": "holds", "reported": "unknown", "stored": "reads no row"}
    assert (result.properties, result.exit_code) == (expected, 3)
    assert "`output Added`" in reason(result, "reported")


@pytest.mark.ci
def test_the_durable_variables_of_nodes_are_not_assumed_to_be_empty(tmp_path):
    text = COUNTING.replace("role Web:\n", "role Web:\n    durable done: set Key\n")
    text = text.replace("await Db.add(key)\n", "await Db.add(key)\n        done += key\n")
    text += "safety kept: forall w: Web, k: Key: k in w.done implies Db.count[k] > 0\n"
    path, _, url = counted(tmp_path, text)
    result = audit(path, Db=url)
    assert (result.data["proof"], result.exit_code) == ("proved", 3)
    assert "`Web.done`, which was not read; the audit reads only" in reason(result, "kept")


@pytest.mark.ci
def test_a_stored_time_is_compared_with_the_present(tmp_path):
    text = COUNTING.replace("opaque Key", "clocks drift 1 percent\nopaque Key")
    text = text.replace("+= 1", ":= now").replace(">= 0", "<= Db.now")
    path, service, url = counted(tmp_path, text)
    result = audit(path, Db=url)
    assert (result.status, "`now` in Db is not behind" in result.text) == ("holds", True)
    plant(service, url, "count", ("b",), 10**15)
    assert audit(path, Db=url).status == "unknown"


@pytest.mark.ci
def test_several_services_must_all_be_read_and_stand_still(tmp_path, monkeypatch):
    path = spec(tmp_path, COPYING)
    first, second = (declared(module(path), name) for name in ("First", "Second"))
    urls = {name: f"sqlite:///{tmp_path}/{name}.db" for name in ("First", "Second")}
    call(first, urls["First"], "add", "a")
    call(second, urls["Second"], "add", "a")
    assert audit(path, **urls).status == "holds"
    assert "`Second.keys`, which was not read" in audit(path, First=urls["First"]).text

    read = places.read

    async def read_between_writes(reading, place):
        code = await read(reading, place)
        plant(first, urls["First"], "keys", ("b",), True)
        plant(second, urls["Second"], "keys", ("b",), True)
        return code

    with monkeypatch.context() as patch:
        patch.setattr(places, "read", read_between_writes)
        assert "First changed meanwhile" in reason(audit(path, **urls), "copied")
    plant(second, urls["Second"], "keys", ("c",), True)
    assert audit(path, **urls).status == "violation"


@pytest.mark.ci
@pytest.mark.parametrize("groups", ["enum Group: East, West", "opaque Group"])
def test_groups_that_were_not_read_are_not_taken_as_empty_in_silence(groups, tmp_path):
    text = COUNTING.replace("opaque Key", f"opaque Key\n{groups}")
    text = text.replace("Db:", "Db by Group:").replace("Add(key: Key)", "Add(key: Key, g: Group)")
    text = text.replace("Add(key)", "Add(key, g)").replace("Db.", "Db[g].")
    path = spec(tmp_path, text.replace("forall k", "forall g: Group, k"))
    east = Declaration(module(path), "Db.East", make_cluster(module(path)))
    group = module(path).Group("East") if groups.startswith("enum") else "East"
    url = f"sqlite:///{tmp_path}/east.db"
    call(east, url, "add", group, "a")
    result = audit(path, Db={"East": url})
    if groups.startswith("enum"):
        assert (result.exit_code, "the rest of Db" in result.text) == (3, True)
    else:
        assert (result.exit_code, "no other group of Db has rows" in result.text) == (0, True)
    plant(east, url, "count", (group, "b"), -1)
    assert "violated\n    at Db.count[East][b]" in audit(path, Db={"East": url}).text


@pytest.mark.ci
def test_a_bucket_has_the_keys_that_no_place_stores(tmp_path):
    path = spec(tmp_path, FILING)
    url = f"file:{tmp_path}/bucket"
    call(declared(module(path), "Files"), url, "put", 7, 1)
    result = audit(path, Files=url)
    assert (result.status, result.properties["listed"]) == ("holds", "holds"), result.text


@pytest.mark.slow
def test_the_starter_passes_with_its_tasks_outputs_and_counter(tmp_path):
    path = spec(tmp_path, (Path(library.__file__).parent / "starters/jobs.accord").read_text())
    urls = {name: f"sqlite:///{tmp_path}/{name}.db" for name in ("Database", "Payments")}
    database, payments = (declared(module(path), name) for name in urls)
    call(database, urls["Database"], "enqueue", "a")
    call(payments, urls["Payments"], "charge", "a")
    call(database, urls["Database"], "finish", "a")
    result = audit(path, **urls)
    assert result.status == "holds", result.text
    assert "unrecorded outputs count only from now on" in result.text


@pytest.mark.parametrize(
    ("arguments", "advice"),
    [
        (["Db"], "SPEC SERVICE URL"),
        (["postgresql://me:secret@127.0.0.1:1/db", "Db"], "SPEC SERVICE URL"),
        (["Store", "sqlite:///db.db"], "Db"),
        (["Db", "a", "Db", "b"], "given twice"),
        (["Db", "mysql://me:secret@127.0.0.1:1/db"], "should be one of"),
        (["Db", "sqlite:///absent.db"], "give the URL that its nodes have used"),
        (["Db", "sqlite:///db.db", "--parameters", "f=1"], "no parameter `f`"),
        (["Db", "sqlite:///db.db", "--constants", "absent.toml"], "absent.toml"),
    ],
)
def test_bad_input_gets_advice_and_creates_nothing(arguments, advice, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    path = spec(tmp_path, COUNTING)
    result = run("audit", path, *arguments, "--jobs", "1")
    assert (result.code, advice in result.err) == (2, True), result.err
    assert "secret" not in result.out + result.err
    assert list(files(tmp_path)) == [path]


def test_a_python_file_that_is_no_module_gets_advice(tmp_path):
    (tmp_path / "other.py").write_text("x = 1\n")
    for name, advice in (("other.py", "accordant build"), ("absent.py", "cannot be read")):
        result = run("audit", tmp_path / name, "Db", f"sqlite:///{tmp_path}/db.db")
        assert (result.code, advice in result.err) == (2, True), result.err


def adapter(state, outputs=None):
    """Return an adapter of `Db` whose `read_state` calls a function."""
    methods = {"add": lambda key: pytest.fail("the audit made a call"), "read_state": state}
    if outputs is not None:
        methods["recorded_outputs"] = outputs
    return SimpleNamespace(**methods)


@pytest.mark.ci
def test_an_adapter_is_read_with_its_outputs(tmp_path):
    text = COUNTING.replace("+= 1\n", "+= 1\n        output Added(key)\n")
    text += "safety reported: forall k: Key: Db.count[k] > 0 implies output Added(k)\n"
    path = spec(tmp_path, text)
    added = module(path).Added

    def state():
        return {"count": {"a": 1, "b": 2}}

    assert audit(path, Db=adapter(state)).status == "unknown"
    assert audit(path, Db=adapter(state, lambda: [added("a"), added("b")])).status == "holds"
    result = audit(path, Db=adapter(state, lambda: [added("a")]))
    assert "violated\n    at Db.count[b], output Added[b]" in result.text


def test_an_adapter_that_cannot_be_read_does_not_pass(tmp_path):
    def failing():
        raise OSError("password=secret")

    path = spec(tmp_path, COUNTING)
    result = audit(path, Db=adapter(failing))
    assert (result.exit_code, "raised OSError" in result.text) == (3, True)
    assert "secret" not in json.dumps(result.data)
    with pytest.raises(accordant.UsageError, match="give it a method `read_state"):
        audit(path, Db=adapter(None))


@pytest.mark.ci
def test_constants_are_recorded_or_given_and_never_guessed(tmp_path):
    text = COUNTING.replace("opaque Key", "opaque Key\nconst most: int\nassume natural: most >= 0")
    text = text.replace("count[key] += 1", "if count[key] < most: count[key] += 1")
    path = spec(tmp_path, text.replace("count[k] >= 0", "count[k] <= most"))
    place = adapter(lambda: {"count": {"a": 2}})
    assert "give it with --constants" in reason(audit(path, Db=place), "positive")
    for most, status in ((1, "violation"), (2, "holds")):
        file = tmp_path / "constants.toml"
        file.write_text(f"[constants]\nmost = {most}\n")
        assert accordant.audit(path, {"Db": place}, constants=file, jobs=1).status == status

    service = Declaration(module(path), "Db", make_cluster(module(path), {}, {"most": 1}))
    url = f"sqlite:///{tmp_path}/db.db"
    call(service, url, "add", "a")
    assert audit(path, Db=url).status == "holds"
    plant(service, url, "count", ("a",), 2)
    assert audit(path, Db=url).status == "violation"


PAYING = """protocol Paying
opaque Key
request Add(key: Key)
service Db:
    paid: set Key
    due: set Key
    operation add(key: Key):
        due -= key
        paid += key
role Web:
    async on request Add(key) by key:
        await Db.add(key)
safety settled: forall k: Key: k in Db.paid implies k not in Db.due
"""


@pytest.mark.ci
def test_two_spellings_of_a_value_are_one_key(tmp_path):
    place = adapter(lambda: {"paid": {Decimal("1.0")}, "due": {Decimal("1.00"), Decimal(2)}})
    result = audit(spec(tmp_path, PAYING), Db=place)
    assert "violated\n    at Db.paid[1.0], Db.due[1.0]\n\n" in result.text


@pytest.mark.ci
def test_equal_keys_that_a_service_stores_apart_do_not_pass(tmp_path):
    path, service, url = counted(tmp_path, PAYING)
    plant(service, url, "paid", (pack(Decimal("1.0")),), True)
    assert audit(path, Db=url).status == "holds"
    plant(service, url, "due", (pack(Decimal("1.00")),), True)
    assert "stored as different keys" in reason(audit(path, Db=url), "settled")
