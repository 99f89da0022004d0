"""Services on SQLite and PostgreSQL: the generated code's meaning, its cost, and stored state."""

import asyncio
import re
import sqlite3
import threading
import time
import traceback
from collections import Counter
from contextlib import asynccontextmanager, closing, nullcontext
from functools import cache
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from types import SimpleNamespace
from unittest.mock import patch

import accordant
import msgspec
import psycopg
import pytest
from accordant.emit import Previous, emit
from accordant.emit.indexing.scans import scans
from accordant.pipeline.files.modules import module_of
from accordant.upgrade import migrations
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.load import load
from accordant_runtime.membership import make_cluster
from accordant_runtime.payloads import pack
from accordant_runtime.random_values import Pool, drawer
from accordant_runtime.roster import by_role
from accordant_runtime.services.connection import Caller, ServiceError, Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import INSTANCE_OF, admit
from accordant_runtime.services.places import connect
from accordant_runtime.services.sql import database
from accordant_runtime.services.sql.tables import table_name
from accordant_runtime.services.sql.transaction import Transaction
from accordant_runtime.types import MapShape

from tests.compiling import ROOT, compile_spec, compile_text
from tests.fuzz.services import spec_of_seed
from tests.servers.postgresql import PASSWORD, PostgreSQL, shared
from tests.servers.proxy import Proxy, Rule
from tests.upgrade.versions import versions

VARIABLES = "tests/services/specs/variables.accord"

ODD_KEYS = (
    *(1, 1.0, True, "1", b"1", (1,), (1.0, None), 0, -0.0, 0.5, 1e300, pack(10**700)),
    *("", " ", "a", 'a" "b', "a\\", "\0", "é", "\ud83d", "\ud83d\ude00", "\U0001f600", "\\ud83d"),
    *("'); DROP TABLE x; --", "{NULL}", pack({"a": [1]}), Random(0).randbytes(9000)),
)

COUNTER = """\
protocol Tally
request Go
service Store:
    total: int
    left: bool
    right: bool
    operation add(): int:
        total += 1
        return total
    operation go_left():
        if not right: left := true
    operation go_right():
        if not left: right := true
role Client:
    async on request Go:
        await Store.add()
        await Store.go_left()
        await Store.go_right()
"""


@pytest.fixture(params=["sqlite", pytest.param("postgresql", marks=pytest.mark.ci)])
def url(request, tmp_path):
    return f"sqlite:///{tmp_path}/s.db" if request.param == "sqlite" else shared().database()


def declared(module, name="Store", **sizes):
    return Declaration(module, name, make_cluster(module, sizes))


@cache
def variables():
    return declared(module_of(compile_spec(VARIABLES).protocol))


@cache
def of_text(text=COUNTER, name="Store", **sizes):
    return declared(module_of(compile_text(text).protocol), name, **sizes)


def opening(service, url, logger=None, **options):
    return connect(service, url, Caller("n1", logger or node_logger("n1"), **options))


@asynccontextmanager
async def opened(service, url, **options):
    connection = await opening(service, url, **options)
    try:
        yield connection
    finally:
        await connection.close()


def call(service, url, operation, *arguments, **options):
    async def main():
        async with opened(service, url, **options) as connection:
            return await connection.call(operation, arguments)

    return asyncio.run(main())


def released(*, earlier):
    """Return a context in which services keep to PostgreSQL's serializability if `earlier`."""
    without = patch.object(database.DatabaseConnection, "_with_overlaps", lambda *a, **_: a[-1])
    return without if earlier else nullcontext()


def created(service, *, earlier):
    """Return the URL of a service that this or an `earlier` release has created in PostgreSQL."""

    async def main():
        async with opened(service, url):
            pass

    url = shared().database()
    with released(earlier=earlier):
        asyncio.run(main())
    return url


def sql(url, text):
    if url.startswith("sqlite"):
        with closing(sqlite3.connect(url.removeprefix("sqlite:///"), isolation_level=None)) as file:
            return file.execute(text).fetchall()
    with psycopg.connect(url, autocommit=True) as server:
        cursor = server.execute(text)
        return cursor.fetchall() if cursor.description else []


def drop(url, table):
    sql(url, f"DROP TABLE {table}" if url.startswith("sqlite") else f"DROP TABLE {table} CASCADE")


class Gate:
    """Stops a connection's thread before its next commit."""

    def __init__(self, connection):
        self.reached, self.open = threading.Event(), threading.Event()
        run = connection._database.run

        def waiting(statements):
            if statements and statements[-1][0] == "COMMIT":
                self.reached.set()
                assert self.open.wait(60)
            return run(statements)

        connection._database.run = waiting

    async def wait(self):
        assert await asyncio.to_thread(self.reached.wait, 60)


# --- the same meaning as in memory ---


class Keys(Pool):
    def __init__(self, keys):
        super().__init__(3)
        self.keys = keys

    def opaque(self, random, initial):
        return random.choice(self.keys)


def same(shape, one, other, initial):
    """Whether two values of a variable are equal; a missing entry has the `initial` value."""
    if not isinstance(shape, MapShape):
        return one == other
    absent = {} if isinstance(shape.value, MapShape) else initial
    pairs = ((one.get(key, absent), other.get(key, absent)) for key in {*one, *other})
    return all(same(shape.value, *pair, initial) for pair in pairs)


async def compare(service, url, random, calls, pool, monkeypatch):
    """Make random calls, some of them together, and the same ones on the plain code."""
    run, nodes = Declaration.run, by_role(service.module, service.cluster)
    writes, outputs, times = [], [], {}

    def repeatable(self, code, name, arguments, now=0, **_):
        times[name, arguments] = now
        return run(self, code, name, arguments, now=now, fresh=lambda: "fresh")

    monkeypatch.setattr(Declaration, "run", repeatable)
    async with opened(service, url, keep_outputs=True) as connection:
        code = service.code()
        while calls > 0:
            chosen = random.choices(list(service.operations.values()), k=random.choice((1, 1, 8)))
            batch = [
                (one.name, tuple(drawer(s, nodes, pool)(random) for s in one.parameters.values()))
                for one in chosen
            ]
            calls -= len(batch)
            busy = threading.Event()  # so that they make one transaction
            held = asyncio.ensure_future(connection._ask(busy.wait))
            futures = [asyncio.ensure_future(connection.call(*one)) for one in batch]
            await asyncio.sleep(0)
            busy.set()
            _, *results = await asyncio.gather(held, *futures, return_exceptions=True)
            for one, result in zip(batch, results, strict=True):
                try:
                    ran = run(service, code, *one, now=times[one], fresh=lambda: "fresh")
                except Exception:
                    assert isinstance(result, Unknown), one
                    code = service.code(writes)
                else:
                    assert result == ran.result, one
                    writes += ran.writes
                    outputs += ran.outputs
        state = await connection.state()
    assert state.outputs == outputs
    initials = {w.variable: w.value for w in writes if w.initial}
    for name, shape in service.variables.items():
        initial = initials.get(name)
        for helper in ("_sets", "_lists"):
            initial = getattr(getattr(code, helper, None), "initial", {}).get(name, initial)
        values = (getattr(one, code.VARIABLES[name]) for one in (code, state.code))
        assert same(shape, *values, initial), name
    monkeypatch.undo()
    return len(writes)


@pytest.mark.slow
@pytest.mark.parametrize("keys", ["abc", ODD_KEYS], ids=["few", "odd"])
def test_calls_do_what_the_code_does_in_memory(url, keys, monkeypatch):
    assert asyncio.run(compare(variables(), url, Random(1), 700, Keys(keys), monkeypatch)) > 300


@pytest.mark.slow
def test_so_do_long_runs_and_random_specs(tmp_path, monkeypatch):
    def writes(service, seed, calls, keys):
        url = f"sqlite:///{tmp_path}/{seed}-{calls}.db"
        return asyncio.run(compare(service, url, Random(seed), calls, Keys(keys), monkeypatch))

    assert all(writes(variables(), seed, 2000, "abcdef"[: 2 + seed]) for seed in range(5))
    modules = [module_of(spec_of_seed(seed, Counter()).protocol) for seed in range(40)]
    services = [declared(module, name) for module in modules for name in module.SERVICES]
    found = [writes(one, n, 60, "abc") for n, one in enumerate(services) if one.operations]
    assert sum(map(bool, found)) >= 10


@pytest.mark.slow
def test_keys_are_equal_exactly_when_they_are_in_python(url):
    async def main():
        async with opened(variables(), url) as connection:
            totals = Counter()
            for key in ODD_KEYS:
                totals[key] += 1
                assert await connection.call("bump", (key, 1)) == 3
                known = frozenset({key, 2}) in map(frozenset, ((k, 2) for k in seen))
                assert await connection.call("group", (frozenset({key, 2}),)) == known
                seen.append(key)
            for number in (2**64, 2**64 + 1, -(10**1000)):
                await connection.call("number", (number, number % 7))
            state = (await connection.state()).code
            assert state.totals == totals
            assert state.numbered == {n: n % 7 for n in (2**64, 2**64 + 1, -(10**1000))}

    seen = []
    asyncio.run(main())


MEMBERS = """\
protocol Members
opaque Key
request Go(key: Key)
service Store:
    keys: set Key
    operation add(key: Key): keys += key
    operation drop(key: Key): set Key:
        keys -= key
        return keys
role Client:
    async on request Go(key):
        await Store.add(key)
        await Store.drop(key)
"""


@pytest.mark.ci
def test_an_operation_no_longer_sees_a_stored_element_that_it_has_removed(tmp_path):
    service, url = of_text(MEMBERS), f"sqlite:///{tmp_path}/s.db"
    for key in "ab":
        call(service, url, "add", key)
    assert call(service, url, "drop", "a") == {"b"}


def test_an_operation_that_raises_leaves_nothing(url):
    async def main():
        async with opened(variables(), url) as connection:
            gate = Gate(connection)
            first = asyncio.ensure_future(connection.call("add", ("a",)))
            await gate.wait()
            calls = ("bump", ("b", 1)), ("fail", ("b", 5)), ("add", ("c",)), ("has", ("b",))
            tasks = [asyncio.ensure_future(connection.call(*one)) for one in calls]
            await asyncio.sleep(0)
            tasks[2].cancel()  # it has not started, so it never runs
            gate.open.set()
            _, bumped, failed, _, has = await asyncio.gather(first, *tasks, return_exceptions=True)
            assert (bumped, type(failed), has) == (3, Unknown, False)
            state = (await connection.state()).code
            assert (state.keys, state.totals) == ({"a"}, {"b": 1})

    asyncio.run(main())


@pytest.mark.slow
def test_tables_are_readable(url):
    jobs = load(ROOT / "generated" / "job_queue.py")
    service = declared(jobs, "Database")
    call(service, url, "enqueue", "käse")
    call(service, url, "record", call(service, url, "claim", 500, 1).job, jobs.Outcome.PAID)
    assert sql(url, "SELECT key, value FROM job_queue__database__result") == [('"käse"', '"Paid"')]
    assert sql(url, "SELECT * FROM job_queue__database__open") == []
    assert call(declared(jobs, "Payments"), url, "charge", "käse") in jobs.Outcome


@pytest.mark.slow
def test_names_of_tables_do_not_collide(url):
    owners = ("A", "Ab", "AB", "A_b", "ab", "A__b", "Sqlite", "SqliteA", "A" * 70, "A" * 71)
    names = [
        table_name(SimpleNamespace(module=SimpleNamespace(PROTOCOL=protocol), name=service), name)
        for protocol in owners
        for service in owners
        for name in ("", "_outputs", "outputs", "b", "B", "b__b", "b" * 70, "b" * 71, "é", "è")
    ]
    assert len(set(names)) == len(names)
    assert all(re.fullmatch("(?!sqlite_)[a-z0-9_$]{1,63}", name) for name in names)
    text = COUNTER.replace("Tally", "Sqlite").replace("left:", "total_pkey: int\n    left:", 1)
    assert call(of_text(text), url, "add") == 1


# --- cost ---


@pytest.mark.slow
def test_only_the_operations_that_build_names_scan(tmp_path, monkeypatch):
    service, url = variables(), f"sqlite:///{tmp_path}/s.db"
    scanned, scan, run = set(), Transaction.scan, Declaration.run

    def running(self, code, name, *arguments, **options):
        running.name = name
        return run(self, code, name, *arguments, **options)

    def scanning(self, table, prefix):
        scanned.add((running.name, table.variable))
        return scan(self, table, prefix)

    async def main():
        async with opened(service, url) as connection:
            await asyncio.gather(*(connection.call("push", (k, n)) for k in "ab" for n in range(3)))
            for name, one in list(service.operations.items()) * 3:
                await connection.call("add", ("a",))
                await connection.call("append", ("a",))
                values = (drawer(s, {}, Keys("ab"))(random) for s in one.parameters.values())
                await asyncio.gather(connection.call(name, (*values,)), return_exceptions=True)

    random = Random(0)
    monkeypatch.setattr(Declaration, "run", running)
    monkeypatch.setattr(Transaction, "scan", scanning)
    asyncio.run(main())
    notes = scans(compile_spec(VARIABLES).protocol)
    assert scanned == {(re.match(r"`Store\.(\w+)", note)[1], name) for _, name, _, note in notes}


@pytest.mark.ci
def test_build_prints_the_scans(tmp_path):
    spec = tmp_path / "tally.accord"
    text = COUNTER.replace("    left: bool", "    left: bool\n    seen: set int")
    spec.write_text(text.replace("return total", "return sum(n for n in seen)"))
    result = accordant.build(spec, output=tmp_path, unproved=True)
    [note] = (note for note in result.data["notes"] if note["kind"] == "scan")
    assert "n in seen" in spec.read_text().splitlines()[note["line"] - 1]
    assert f"{note['line']}: note: `Store.add` scans `seen`" in result.text
    assert "in memory" not in result.text


@pytest.mark.slow
def test_the_cost_of_a_call_does_not_grow_with_the_state(url):
    service, few = variables(), frozenset(range(5))
    points = {"add": (1,), "has": (2,), "bump": (3, 1), "cell": (1, 2), "join": (1, 2), "at": (2,)}
    points |= {"append": (1,), "newest": (), "missing": (few,), "sum_of": (few,)}
    loops = {"sum_up": (), "sizes": (), "count_numbered": ()}

    async def costs(size):
        async with opened(service, url) as connection:
            calls = [("add", (n,)) for n in range(size)] + [("append", (n,)) for n in range(size)]
            calls += [(name, (n, 1)) for name in ("bump", "cell", "join") for n in range(size)]
            calls += [("join", (1, 2)), ("cell", (1, 2))]
            await asyncio.gather(*(connection.call(*one) for one in calls))
            run, found = connection._database.run, {}

            def counting(statements):
                results = run(statements)
                rows = [row for result in results for row in result if "writer " not in str(row)]
                found[name] += Counter(trips=1, rows=len(rows))  # marks have their own bound
                return results

            connection._database.run, connection._habits = counting, {}
            for name, arguments in (points | loops).items():
                found[name] = Counter()
                await connection.call(name, arguments)
            return found

    small, large = asyncio.run(costs(10)), asyncio.run(costs(200))
    assert [small[name] for name in points] == [large[name] for name in points]
    assert max(large[name]["rows"] for name in points) < 10
    assert [large[name]["trips"] for name in loops] == [small[name]["trips"] for name in loops]
    assert max(one["trips"] for one in large.values()) < 10


def test_keys_inside_an_argument_are_read_in_advance(url):
    service = of_text("""\
protocol Grid
record Place(x: int, y: int)
request Go(place: option Place)
service Store:
    cells: map (int, int) to int
    operation bump(place: option Place): int:
        if place is none: return 0
        cells[place.x, place.y] += 1
        return cells[place.x, place.y]
role Client:
    async on request Go(place): await Store.bump(place)
""")
    place = service.module.Place

    async def main():
        async with opened(service, url) as connection:
            await connection.call("bump", (place(1, 2),))
            with patch.object(connection._database, "run", wraps=connection._database.run) as run:
                assert await connection.call("bump", (place(3, 4),)) == 1
            assert run.call_count == 2
            return [await connection.call("bump", (one,)) for one in (None, place(1, 2))]

    assert asyncio.run(main()) == [0, 2]


# --- several processes ---


@pytest.mark.ci
def test_ten_start_at_once_and_lose_no_update(url):
    async def main():
        connections = await asyncio.gather(*(opening(of_text(), url) for _ in range(10)))

        async def add(connection):
            return [await connection.call("add", ()) for _ in range(10)]

        totals = await asyncio.gather(*map(add, connections))
        await asyncio.gather(*(connection.close() for connection in connections))
        assert len({connection.instance for connection in connections}) == 1
        assert sorted(total for some in totals for total in some) == list(range(1, 101))

    asyncio.run(main())


@pytest.mark.ci
@pytest.mark.parametrize("earlier", [False, True])
def test_there_is_no_write_skew(earlier):
    url = created(of_text(), earlier=earlier)

    async def main():
        async with opened(of_text(), url) as one, opened(of_text(), url) as other:
            gate = Gate(one)
            left = asyncio.ensure_future(one.call("go_left", ()))
            await gate.wait()
            await other.call("go_right", ())
            gate.open.set()
            await left
            state = (await one.state()).code
            assert (state.left, state.right) == (False, True)

    with released(earlier=earlier):
        asyncio.run(main())


@pytest.mark.slow
def test_now_never_decreases(url):
    """The second connection's clock is an hour behind, and the first call writes no variable."""

    async def main():
        async with opened(variables(), url) as one, opened(variables(), url) as late:
            own = re.sub(r' FROM (?=["$])', " - 3600000000 FROM ", late._database.sql["rows"])
            late._database.sql = {**late._database.sql, "rows": own}
            gate, before = Gate(one), time.time() * 1000
            first = asyncio.ensure_future(one.call("time", ()))
            await gate.wait()
            second = asyncio.ensure_future(late.call("time", ()))
            assert not (await asyncio.wait([second], timeout=0.1))[0]
            gate.open.set()
            assert before - 1 <= await first == await second <= time.time() * 1000

    with released(earlier=True):  # so that `now` locks the service, as with mapped tables
        asyncio.run(main())


@pytest.mark.slow
def test_a_locked_sqlite_file_makes_calls_unknown(tmp_path, monkeypatch):
    async def main():
        async with opened(of_text(), f"sqlite:///{tmp_path}/s.db") as connection:
            with closing(sqlite3.connect(tmp_path / "s.db")) as paused:
                paused.execute("BEGIN IMMEDIATE")
                monkeypatch.setattr(database, "PATIENCE", 0.01)
                with pytest.raises(Unknown, match="paused"):
                    await connection.call("add", ())
            assert await connection.call("add", ()) == 1

    asyncio.run(main())


# --- faults of PostgreSQL ---


@pytest.mark.ci
def test_a_lost_commit_is_unknown_and_not_repeated():
    server = shared()
    name = server.database().rpartition("/")[2]

    async def main(proxy):
        async with opened(of_text(), server.url(name, port=proxy.port)) as connection:
            assert await connection.call("add", ()) == 1
            proxy.rules.append(Rule("drop", rb"COMMIT\b", times=1))
            with pytest.raises(Unknown):
                await connection.call("add", ())
            proxy.rules.append(Rule("drop", b"BEGIN", times=1))  # that has no effect
            assert await connection.call("add", ()) == 3

    with Proxy(server.port) as proxy:
        asyncio.run(main(proxy))
    assert proxy.counts["dropped"] == 2


@pytest.mark.ci
def test_answered_calls_survive_a_hung_and_a_killed_server(monkeypatch):
    server = shared()
    url = server.database()
    sql(url, f"ALTER DATABASE {url.rpartition('/')[2]} SET synchronous_commit = off")

    async def main():
        async with opened(of_text(), f"{url}?connect_timeout=2") as connection:
            assert [await connection.call("add", ()) for _ in range(20)][-1] == 20
            server.kill()
            try:
                with pytest.raises(Unknown):
                    await connection.call("add", ())
            finally:
                server.start()
            assert await connection.call("add", ()) == 21
            server.pause()
            try:
                monkeypatch.setattr(database, "PATIENCE", 0.05)
                with pytest.raises(Unknown):
                    await connection.call("add", ())
            finally:
                monkeypatch.undo()
                server.resume()
            assert await connection.call("add", ()) == 22

    asyncio.run(main())


@pytest.mark.ci
def test_a_paused_client_loses_its_locks():
    url = shared().database()
    hasty = f"{url}?options=-c%20idle_in_transaction_session_timeout%3D500"

    async def main():
        async with opened(variables(), hasty) as paused, opened(variables(), url) as other:
            show = [("SHOW idle_in_transaction_session_timeout", ())]
            assert await other._ask(lambda: other._database.run(show)) == [[("5s",)]]
            gate = Gate(paused)
            marked = asyncio.ensure_future(paused.call("mark", ()))
            await gate.wait()
            now = await other.call("time", ())
            gate.open.set()
            with pytest.raises(Unknown):
                await marked
            assert await paused.call("mark", ()) >= now

    with released(earlier=True):  # so that `now` locks the service
        asyncio.run(main())


@pytest.mark.ci
def test_a_wrong_url_stops_the_start_and_shows_no_password():
    server = shared()
    url, at = server.database(), f"127.0.0.1:{server.port}"
    name, readonly = url.rpartition("/")[2], server.database()
    sql(url, f"CREATE ROLE guest LOGIN PASSWORD '{PASSWORD}'")
    sql(url, f"ALTER DATABASE {readonly.rpartition('/')[2]} SET default_transaction_read_only = on")
    sql(url, "CREATE DATABASE latin ENCODING LATIN1 TEMPLATE template0")

    def refused(place, advice):
        with pytest.raises(ServiceError, match=advice) as caught:
            call(of_text(), place, "add")
        error, texts = caught.value, traceback.format_exception(caught.value)
        while error := error.__context__:
            texts.append(repr(error))
        assert "secret" not in "".join(texts)

    refused(server.url(name, password="wrong-secret"), "authentication failed.*check the URL")
    refused(server.url("missing"), "does not exist")
    refused(readonly, "read-only.*default_transaction_read_only")
    refused(server.url("latin"), "UTF8")
    refused(server.url(name, user="guest"), "first start and an upgrade also need CREATE")
    for password in ("a@secret", "secret/a", "1/secret", "secret%zz", "a?secret"):
        refused(f"postgresql://accordant:{password}@{at}/{name}", "write @ / ")
    refused(f"postgresql://{at}/{name}?password=a&secret=b", "libpq's options")
    call(of_text(), url, "add")
    sql(url, "GRANT ALL ON ALL TABLES IN SCHEMA public TO guest")
    assert call(of_text(), server.url(name, user="guest"), "add") == 2
    sql(url, "REVOKE DELETE ON tally__store__left FROM guest")
    refused(
        server.url(name, user="guest"), "permission denied for table tally__store__left.*DELETE"
    )


@pytest.mark.slow
def test_a_standby_is_refused():
    with PostgreSQL() as server:
        assert call(of_text(), server.url(), "add") == 1
        server.stop()
        (server.data / "standby.signal").touch()
        server.start()
        assert sql(server.url(), "SELECT value FROM tally__store__total") == [("1",)]
        with pytest.raises(ServiceError, match="read-only"):
            call(of_text(), server.url(), "add")


# --- whose state it is ---


@pytest.mark.ci
def test_a_wrong_sqlite_url_stops_the_start(tmp_path):
    (tmp_path / "text").write_text("no database" * 100)
    for place in ("sqlite://u:secret@host/a", "sqlite:///", "sqlite:///:memory:", "sqlite:///a?b"):
        with pytest.raises(ServiceError, match=r"^Store: its URL should be sqlite:///FILE"):
            call(of_text(), place, "add", directory=tmp_path)
    for name in ("text", "missing/s.db", "."):
        with pytest.raises(ServiceError, match=r"must be an intact SQLite file.* permission"):
            call(of_text(), f"sqlite:///{name}", "add", directory=tmp_path)
    assert [path.name for path in tmp_path.iterdir()] == ["text"]


@pytest.mark.ci
def test_other_state_is_refused(url):
    sized = COUNTER.replace("request Go", "parameter step: step > 0\nrequest Go", 1)
    sized = sized.replace("+= 1", "+= step")
    service = of_text(sized, step=1)
    with pytest.raises(ServiceError, match="leads to no state"):
        call(service, url, "add", instance="abc")
    assert call(service, url, "add") == 1
    with pytest.raises(ServiceError, match="has used the instance abc"):
        call(service, url, "add", instance="abc")
    with pytest.raises(ServiceError, match="`step` = 1, and this node has 2"):
        call(of_text(sized, step=2), url, "add")
    with pytest.raises(ServiceError, match="build NEW --from OLD"):
        call(of_text(), url, "add")
    sql(url, "UPDATE tally__store__total SET value = 'x'")
    with pytest.raises(ServiceError, match="tally__store__total is damaged"):
        call(service, url, "add")
    drop(url, "tally__store__left")
    with pytest.raises(ServiceError, match="tally__store__left"):
        call(service, url, "go_right")
    sql(url, """UPDATE tally__store SET value = replace(value, '"format":4', '"format":9')""")
    with pytest.raises(ServiceError, match="has the format 9"):
        call(service, url, "add")
    sql(url, "DROP TABLE tally__store")
    with pytest.raises(ServiceError, match="tally__store has been dropped"):
        call(service, url, "add")


def test_a_running_node_notices_replaced_state(url):
    async def main():
        async with opened(of_text(), url) as connection:
            for name in ("", "___outputs", "__total", "__left", "__right"):
                drop(url, f"tally__store{name}")
            with pytest.raises(ServiceError, match="has been dropped") as refusal:
                async with opened(of_text(), url):
                    pass
            for statement in str(refusal.value).rpartition("run: ")[2].split("; "):
                sql(url, statement)
            async with opened(of_text(), url):
                pass
            with pytest.raises(ServiceError, match="has used the instance"):
                await connection.call("add", ())

    asyncio.run(main())


def test_concurrent_changes_of_the_identity_are_all_kept(url):
    def adding(name):
        return lambda old: msgspec.structs.replace(old, founding=old.founding | {name: ""})

    def refusing(old):
        raise ServiceError("refused")

    async def main():
        async with opened(of_text(), url) as one, opened(of_text(), url) as other:
            await asyncio.gather(
                *(
                    c.update_identity(adding(n))
                    for c, n in zip([one, other] * 3, "abcdef", strict=True)
                )
            )
            with pytest.raises(ServiceError, match="refused"):
                await one.update_identity(refusing)
            assert await one.call("add", ()) == 1

    asyncio.run(main())
    [(stored,)] = sql(url, "SELECT value FROM tally__store WHERE id = 'identity'")
    assert set(msgspec.json.decode(stored)["founding"]) == {*"abcdef", f"{INSTANCE_OF}Store"}


def having(name):
    """Return `COUNTER` with one more variable, and an operation that counts in it."""
    more = f"    {name}: int\n    operation add_{name}(): int:\n"
    more += f"        {name} += 1\n        return {name}\n    operation add("
    return COUNTER.replace("    operation add(", more) + f"        await Store.add_{name}()\n"


@cache
def upgraded(*texts, proved="rolling"):
    """Return the last version, as if the upgrade through all these were proved."""
    old, new = versions(*texts[-2:])
    earlier = tuple(of_text(text).module.SPEC_SHA256 for text in texts[:-2])
    moves = migrations(old, new).moves
    previous = Previous(old.protocol, proved, "", False, moves, None, earlier)
    with TemporaryDirectory() as directory:
        path = Path(directory, "version.py")
        path.write_text(emit(new.protocol, spec_path="a", proved=False, upgrades=[previous]))
        return declared(load(path))


@pytest.mark.slow
def test_upgrades_admit_the_versions_that_the_proof_covers(url):
    first, second, third = COUNTER, having("a"), having("b")

    async def refused(service, advice):
        with pytest.raises(ServiceError, match=advice):
            await opening(service, url)

    async def main():
        async with opened(of_text(first), url) as one:
            assert await one.call("add", ()) == 1
            await refused(upgraded(first, second, proved=None), "Prove the upgrade")
            async with opened(upgraded(first, second), url, instance=one.instance) as two:
                assert (await two.call("add", ()), await two.call("add_a", ())) == (2, 1)
                assert await one.call("add", ()) == 3
                async with opened(of_text(first), url) as restarted:
                    assert await restarted.call("add", ()) == 4
                await refused(upgraded(first, third), "Prove the upgrade")
                await refused(upgraded(second, third), "omits the state's earlier")
                last = upgraded(first, second, third, proved="stop")
                async with opened(last, url) as three:
                    for old in (one, two):
                        with pytest.raises(ServiceError, match="use the newer module"):
                            await old.call("add", ())
                    assert (await three.call("add", ()), await three.call("add_b", ())) == (5, 1)
        await refused(of_text(second), "use the newer module")
        back = having("a").replace("total += 1", "total += 2")
        await refused(upgraded(first, second, third, back), "had a variable `a`")
        assert sql(url, "SELECT value FROM tally__store__a") == [("1",)]

    asyncio.run(main())


@pytest.mark.slow
def test_a_third_version_keeps_the_first_out():
    texts = COUNTER, having("a"), having("b")
    stored = None
    for service in (of_text(), upgraded(*texts[:2]), upgraded(*texts)):
        identity, is_new = admit(service, stored, None)
        stored = identity.text
        assert is_new
    assert admit(of_text(texts[1]), stored, identity.instance) == (identity, False)
    with pytest.raises(ServiceError, match="use the newer module"):
        admit(of_text(), stored, None)


@pytest.mark.slow
def test_a_failed_migration_changes_nothing(url):
    call(of_text(), url, "add")
    sql(url, "CREATE TABLE tally__store__a (other int)")
    with pytest.raises(ServiceError, match="already exists"):
        call(upgraded(COUNTER, having("a"), proved="stop"), url, "add")
    assert call(of_text(), url, "add") == 2


@pytest.mark.slow
def test_a_bucket_lists_what_a_version_without_next_key_has_stored(url):
    old = "protocol Log\ncounter Seq\nrequest Go(seq: Seq)\nservice Store: Bucket of Seq to int\n"
    old += "role Client:\n    async on request Go(seq):\n        await Store.put(seq, 1)\n"
    old += "        await Store.delete(seq)\n"
    new = upgraded(old, old + "        await Store.next_key(none)\n")
    call(of_text(old), url, "put", 10, 0)
    call(new, url, "put", 9, 1)
    call(new, url, "put", 11, 1)
    call(of_text(old), url, "delete", 11)
    assert [call(new, url, "next_key", after) for after in (None, 9, 10)] == [9, 10, None]


@pytest.mark.slow
def test_a_built_upgrade_migrates_the_state(tmp_path):
    url, specs = f"sqlite:///{tmp_path}/s.db", []
    for number, text in enumerate((COUNTER, having("a"), having("b"))):
        spec = tmp_path / f"tally_{number}.accord"
        spec.write_text(f"{text}safety counts: Store.total >= 0\n")
        assert accordant.build(spec, output=tmp_path, previous=specs, jobs=1).proved
        assert call(declared(load(spec.with_suffix(".py"))), url, "add") == number + 1
        specs.append(spec)
