"""Public operations in PostgreSQL: every interleaving of two calls has a serial order's outcome."""

import asyncio
import json
import threading
import time
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import AsyncExitStack, contextmanager
from functools import partial
from itertools import count, product

import pytest
import sqlalchemy as sa
from accordant_runtime import CallRefused, Rows, ServiceError, operations
from accordant_runtime.services.mapping.locking import advisory, plan, row_locks, transaction
from accordant_runtime.services.mapping.locking.habits import Habits
from accordant_runtime.services.mapping.locking.locks import Scope
from accordant_runtime.services.sql.database import QueuedCall

from tests.servers.postgresql import shared
from tests.services.mapped.bank import FILLING, ROWS, bank, filled, store_on
from tests.services.mapped.support import application, built, opened, service_in, sql, unchecked
from tests.services.mapped.with_sqlalchemy import engine_for
from tests.services.test_mapping import reflected

pytestmark = pytest.mark.ci

MOVES = [
    ("move", "r1", "ann", "bob", 7),
    ("move", "r1", "bob", "ann", 1),
    ("move", "r2", "ann", "new", 7),
    ("move", "r3", "ann", "cat", 1),
    ("close", "new"),
    ("close", "cat"),
    ("post", "e1", "ann", -7),
    ("post", "e2", "ann", -7),
]
OTHERS = [
    [("begin", "r1"), ("begin", "r2"), ("pay", "ann", 7), MOVES[0]],
    [
        ("post", "e1", "ann", -7),
        ("enter", "e0", "ann", 1),
        ("enter", "e1", "ann", 1),
        ("double", "ann"),
    ],
    [("visit", "ann"), ("elect", "ann"), ("elect", "bob"), ("vote", "ann")],
    [
        ("book", "l1", "ann", 1),
        ("book", "l2", "ann", 2),
        ("book", "l1", "bob", 4),
        ("assign", "l0", "bob", "l1"),
        ("drop", "l0"),
    ],
    [("note", "r1"), ("note", "r2")],
]
PAIRS = [pair for calls in (MOVES, *OTHERS) for pair in product(calls, repeat=2)]
NEEDED_BY = {
    "row": (("pay", "ann", 7), ("pay", "ann", 6)),
    "absent key": (("close", "new"), MOVES[2]),
    "value": (MOVES[6], MOVES[7]),
    "value of a sum": (("book", "l1", "ann", 1), ("book", "l2", "ann", 2)),
    "table": (("begin", "r1"), ("begin", "r2")),
    "own key": (("visit", "ann"), ("visit", "ann")),
    "own table": (("elect", "ann"), ("elect", "bob")),
}
"""For each kind of lock, two calls that nothing else keeps apart."""

OWN = [f"bank__store__{name}" for name in ("visits", "votes", "journal")]
STATE = ["wallet", "done", "closed", "entry", "leg", *OWN]
WAITING = (
    "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"
)


class Rig:
    """Makes calls `direct`ly or through a `node`, and `pause`s before each of their statements."""

    def __init__(self, url, engine, connection, loop, watcher, pool):
        self.url, self.engine, self.watcher, self.pool = url, engine, watcher, pool
        self.pauses = {}
        self._connection, self._loop = connection, loop
        database = connection._inner._database
        run = database.run
        database.run = lambda statements: (self.pause("node"), run(statements))[1]
        sa.event.listen(
            engine, "before_cursor_execute", lambda *_: self.pause(threading.get_ident())
        )

    def pause(self, who):
        self.pauses.get(who, lambda: None)()

    def direct(self, operation, *arguments):
        with self.engine.begin() as connection:
            result = getattr(store_on(connection), operation)(*arguments)
            self.pause(threading.get_ident())
            return result

    def crowded(self, operation, *arguments):
        """Make a direct call in a transaction that has no room for more advisory locks."""
        with self.engine.begin() as connection:
            crowd(connection)
            result = getattr(store_on(connection), operation)(*arguments)
            self.pause(threading.get_ident())
            return result

    def node(self, operation, *arguments):
        call = self._connection.call(operation, arguments)
        return asyncio.run_coroutine_threadsafe(call, self._loop).result()

    def together(self, *calls):
        """Have the node make some calls in one transaction."""
        inner = self._connection._inner
        queued = [QueuedCall(Future(), call[0], call[1:]) for call in calls]
        asking = inner._ask(lambda: inner._run_calls(queued))
        return asyncio.run_coroutine_threadsafe(asking, self._loop).result()

    def alone(self, operation, *arguments):
        """Have the node make one attempt at a call."""
        inner = self._connection._inner
        asking = inner._ask(lambda: inner._run_alone(QueuedCall(Future(), operation, arguments)))
        return asyncio.run_coroutine_threadsafe(asking, self._loop).result()

    def reset(self):
        self.watcher.execute(";".join([*(f"DELETE FROM {name}" for name in STATE), *FILLING]))

    def state(self):
        queries = (f"SELECT '{name}', one::text FROM {name} AS one" for name in STATE)
        return sorted(self.watcher.execute(" UNION ALL ".join(queries)))

    def serial(self, *calls):
        self.reset()
        return [self.direct(*call) for call in calls], self.state()

    def begin(self, function, *arguments):
        """Call a function in another thread, until it returns or waits for a lock."""
        future = self.pool.submit(function, *arguments)
        while not (wait([future], 0.002).done or self.watcher.execute(WAITING).fetchall()):
            pass
        return future

    def schedules(self, first, second, ways=("direct", "direct")):
        """Yield whether the outcome is right, for each point at which `second` can begin."""
        answers, state = self.serial(second, first)
        allowed = [self.serial(first, second), (answers[::-1], state)]
        who = "node" if ways[0] == "node" else threading.get_ident()
        for at in count():
            self.reset()
            statements, other = count(), []

            def pause(at=at, statements=statements, other=other):
                if next(statements) == at:
                    other.append(self.begin(answer, getattr(self, ways[1]), *second))

            self.pauses = {who: pause}
            got = answer(getattr(self, ways[0]), *first)
            self.pauses = {}
            if not other:
                return
            yield ([got, other[0].result()], self.state()) in allowed


def crowd(connection):
    held = json.dumps([(1, number, True) for number in range(advisory.LIMIT)])
    connection.exec_driver_sql(f"SET LOCAL accordant.held = '{held}'")


def answer(way, *call):
    try:
        return way(*call)
    except CallRefused as error:
        return error


@contextmanager
def rigged():
    url = shared().database()
    sql(url, f"ALTER DATABASE {url.rpartition('/')[2]} SET deadlock_timeout = '30ms'")
    engine = filled(url, "psycopg2")  # which sends one statement at a time
    loop = asyncio.new_event_loop()
    stack = AsyncExitStack()
    with ThreadPoolExecutor(3) as pool, application(url) as watcher:
        pool.submit(loop.run_forever)
        try:
            opening = stack.enter_async_context(opened(bank(), unchecked(url, **ROWS)))
            connection = asyncio.run_coroutine_threadsafe(opening, loop).result()
            yield Rig(url, engine, connection, loop, watcher, pool)
        finally:
            asyncio.run_coroutine_threadsafe(stack.aclose(), loop).result()
            loop.call_soon_threadsafe(loop.stop)
            engine.dispose()
    loop.close()


@pytest.fixture(scope="module")
def lasting():
    with rigged() as rig:
        yield rig


@pytest.fixture
def rig(lasting):
    lasting.reset()
    return lasting


WAYS = [("direct", "direct"), ("direct", "node"), ("node", "direct")]
WITH_ENTRIES = [("crowded", "direct"), ("direct", "crowded"), ("crowded", "crowded")]


@pytest.mark.parametrize("kind", NEEDED_BY)
def test_two_calls_that_need_a_lock_are_kept_apart(rig, kind):
    assert set(rig.schedules(*NEEDED_BY[kind])) == {True}


@pytest.mark.parametrize("kind", NEEDED_BY)
def test_a_lock_that_was_not_foreseen_is_taken_when_it_is_needed(rig, kind, monkeypatch):
    monkeypatch.setattr(Habits, "needs", lambda *_: ())
    assert set(rig.schedules(*NEEDED_BY[kind])) == {True}


@pytest.mark.parametrize("kind", NEEDED_BY)
def test_a_node_takes_the_same_locks(rig, kind):
    assert set(rig.schedules(*NEEDED_BY[kind], ("node", "direct"))) == {True}


@pytest.mark.parametrize("ways", [*WITH_ENTRIES, ("crowded", "node")], ids="-".join)
def test_an_entry_and_an_advisory_lock_exclude_each_other(rig, ways):
    assert set(rig.schedules(*NEEDED_BY["absent key"], ways)) == {True}


@pytest.mark.slow
@pytest.mark.parametrize("ways", WAYS + WITH_ENTRIES, ids="-".join)
@pytest.mark.parametrize("foresees", [True, False], ids=["foreseen", "on demand"])
def test_all_interleavings_have_a_serial_outcome(rig, ways, foresees, record_property, monkeypatch):
    if not foresees:
        monkeypatch.setattr(Habits, "needs", lambda *_: ())
    outcomes = {pair: [*rig.schedules(*pair, ways)] for pair in PAIRS}
    record_property("schedules", sum(map(len, outcomes.values())))
    assert [pair for pair, found in outcomes.items() if set(found) != {True}] == []


@pytest.mark.parametrize("kind", NEEDED_BY)
def test_without_one_kind_of_lock_some_interleaving_is_wrong(rig, kind, monkeypatch):
    def kind_of(scope):
        if scope.name.count(",") == 1 and any(name in scope.name for name in OWN):
            return "own key" if scope.shapes else "own table"
        if scope.name.endswith("'entry', 'account')"):
            return "value"
        if scope.name.endswith("'leg', 'account')"):
            return "value of a sum"
        return "absent key" if scope.shapes else "table"

    def add(self, needs, add=plan.Plan.add):
        add(self, (n for n in needs if not isinstance(n[0], Scope) or kind_of(n[0]) != kind))

    monkeypatch.setattr(plan.Plan, "add", add)
    if kind == "row":
        monkeypatch.setattr(row_locks, "LOCKING", "")
        monkeypatch.setattr(transaction, "_NO_WAIT", "")
    assert not all(rig.schedules(*NEEDED_BY[kind]))


@pytest.mark.parametrize("summed", ["ann", "bob"], ids=["old", "new"])
def test_a_row_that_moves_waits_for_a_sum_of_either_value(rig, summed):
    with rig.engine.begin() as connection:
        store_on(connection).book("l1", summed, 1)
        moving = rig.begin(rig.direct, "assign", "l0", "bob", "l0")
        assert not moving.done()
    assert moving.result()


def test_a_row_that_a_query_has_found_is_locked_before_it_is_written(rig):
    with application(rig.url) as other, other.transaction():
        other.execute("UPDATE entry SET amount = amount + 5")
        doubling = rig.begin(rig.direct, "double", "ann")
    doubling.result()
    assert sql(rig.url, "SELECT amount FROM entry") == [(30,)]


def test_a_row_that_other_code_inserts_meanwhile_is_not_taken_for_ours(rig):
    with application(rig.url) as other, other.transaction():
        other.execute("INSERT INTO done VALUES ('r1')")
        moves = [rig.begin(rig.direct, *MOVES[0])]
    with application(rig.url) as other, other.transaction():
        other.execute("INSERT INTO done VALUES ('r3')")
        moves.append(rig.begin(rig.node, *MOVES[3]))
    assert [move.result() for move in moves] == [False, False]


def test_a_row_that_a_batch_deletes_and_creates_again_is_never_missing_afterwards(rig):
    assert not rig.direct("has", "other")  # so the next call locks its key before it reads
    database = rig._connection._inner._database
    run, asking = database.run, []

    def before_commit(statements):
        if statements[-1][0] == "COMMIT" and len(statements) > 3:
            asking.append(rig.begin(rig.direct, "has", "l0"))
        return run(statements)

    database.run = before_commit
    rig.together(("drop", "l0"), ("book", "l0", "ann", 1))
    database.run = run
    assert [one.result() for one in asking] == [True]


def test_a_node_goes_on_with_other_calls_while_a_caller_has_a_lock(rig):
    with rig.engine.begin() as connection:
        store_on(connection).visit("ann")
        waiting = rig.begin(rig.node, "visit", "ann")
        assert rig.node("visit", "bob") == 1
    assert waiting.result() == 2


@pytest.mark.parametrize("way", ["direct", "node"])
def test_now_is_read_after_the_last_wait(rig, way):
    with application(rig.url) as other, other.transaction():
        other.execute("SELECT FROM entry FOR UPDATE")
        stamping = rig.begin(getattr(rig, way), "stamp", "ann")
        time.sleep(0.005)
        released = int(time.time() * 1000)
    assert stamping.result() >= released


def test_now_is_read_after_a_lock_that_was_only_tried(rig, monkeypatch):
    times = []

    def selecting(*arguments, selecting=transaction.LockingTransaction.selecting):
        time.sleep(0.005)
        times.append(int(time.time() * 1000))
        selecting(*arguments)

    monkeypatch.setattr(Habits, "needs", lambda *_: ())
    monkeypatch.setattr(transaction.LockingTransaction, "selecting", selecting)
    assert rig.direct("stamp", "ann") >= times[0]


def test_now_never_decreases(rig):
    later = int(time.time() * 1000) + 60_000
    rig.direct("stamp", "ann")
    rig.watcher.execute(f"UPDATE bank__store SET value = '{later}' WHERE id = 'clock'")
    assert rig.direct("stamp", "ann") == later
    rig.watcher.execute("DELETE FROM bank__store WHERE id = 'clock'")


def test_a_deadlock_through_the_callers_own_lock_ends_with_the_librarys_error(rig):
    with rig.engine.begin() as connection, application(rig.url) as other:
        connection.exec_driver_sql("UPDATE wallet SET balance = 11 WHERE name = 'cat'")
        other.execute("SET deadlock_timeout = '1h'; BEGIN")
        other.execute("UPDATE wallet SET balance = 1 WHERE name = 'bob'")
        waiting = rig.begin(other.execute, "SELECT FROM wallet WHERE name = 'cat' FOR UPDATE")
        with pytest.raises(sa.exc.OperationalError, match="deadlock"):
            store_on(connection).move("r", "ann", "bob", 1)
        assert store_on(connection).move("r", "cat", "ann", 11)
        connection.commit()
        waiting.result()


def test_opposite_transfers_never_deadlock(rig):
    errors = []
    note = errors.append
    sa.event.listen(rig.engine, "handle_error", note)

    def moving(source, target):
        return [rig.direct("move", f"{source} {n}", source, target, 1) for n in range(5)]

    results = [rig.pool.submit(moving, *pair) for pair in (("ann", "bob"), ("bob", "ann"))]
    assert [one.result() for one in results] == [[True] * 5] * 2
    sa.event.remove(rig.engine, "handle_error", note)
    assert errors == []


@pytest.mark.parametrize("level", ["REPEATABLE READ", "SERIALIZABLE"])
def test_a_caller_with_a_snapshot_is_refused(rig, level):
    with rig.engine.connect().execution_options(isolation_level=level) as connection:
        with pytest.raises(ServiceError, match=f"is {level}.*READ COMMITTED"):
            store_on(connection).close("cat")
        assert connection.exec_driver_sql("SELECT count(*) FROM closed").scalar() == 0


@pytest.mark.parametrize("way", ["direct", "node"])
def test_a_call_that_has_restarted_too_often_takes_the_whole_service(rig, way, monkeypatch):
    monkeypatch.setattr(plan, "RESTARTS", 1)
    monkeypatch.setattr(Habits, "needs", lambda *_: ())
    modes = "SELECT mode FROM pg_locks WHERE NOT granted AND relation = 'bank__store'::regclass"
    with rig.engine.begin() as connection:
        store_on(connection).visit("ann")
        visiting = rig.begin(getattr(rig, way), "visit", "ann")
        assert rig.watcher.execute(modes).fetchall() == [("ExclusiveLock",)]
    assert visiting.result() == 2
    assert set(rig.schedules(*NEEDED_BY["absent key"], (way, "direct"))) == {True}


def test_a_waiting_call_does_not_keep_an_entry_from_its_owner(rig):
    with rig.engine.begin() as connection:
        crowd(connection)
        assert store_on(connection).visit("ann") == 1
        visiting = rig.pool.submit(rig.direct, "visit", "ann")
        assert not wait([visiting], 0.1).done
        assert store_on(connection).visit("ann") == 2
    assert visiting.result() == 3


def test_locks_that_a_savepoint_has_freed_are_taken_again(rig):
    for is_crowded in False, True:
        with rig.engine.begin() as connection:
            if is_crowded:
                crowd(connection)
            with connection.begin_nested() as savepoint:
                store_on(connection).visit("ann")
                savepoint.rollback()
            own = store_on(connection).visit("ann")
            visiting = rig.begin(rig.direct, "visit", "ann")
        assert visiting.result() == own + 1


def test_a_node_that_gives_up_waiting_leaves_no_error_in_the_log(rig):
    log = shared().directory / "log"
    before = log.read_text().count("ERROR")
    with rig.engine.begin() as connection:
        store_on(connection).pay("ann", 1)
        [(_, outcome)] = rig.alone("pay", "ann", 1)
    assert "a row is locked" in str(outcome)
    assert log.read_text().count("ERROR") == before


def test_calls_on_other_keys_do_not_wait(rig):
    calls = [("move", "r", "ann", "new", 1), ("post", "e", "ann", 1), ("visit", "ann")]
    calls.append(("book", "l1", "ann", 1))
    others = [("move", "s", "bob", "cat", 1), ("post", "e", "bob", 1), ("visit", "bob")]
    others.append(("book", "l2", "bob", 1))
    with rig.engine.begin() as connection:
        for operation, *arguments in calls:
            getattr(store_on(connection), operation)(*arguments)
        assert [rig.begin(rig.direct, *call).done() for call in others] == [True] * 4


# --- several equalities ---

CLAIMS = """\
protocol Claims
opaque Kind
record Claim(zone: int, kind: Kind, used: int)
service Store:
    claims: map int to option Claim
    public operation put(id: int, zone: int, kind: Kind): claims[id] := some Claim(zone, kind, 1)
    public operation used(zone: int, kind: Kind): int = sum(claims[c].used for c in claims where {})
"""
ZONE = "claims[c].zone = zone"
KIND = "claims[c].kind = kind"
CLAIM = "CREATE TABLE claim (id int PRIMARY KEY, zone int, kind text, used int)"


class Claims:
    """A new database for the versions of that spec."""

    def __init__(self):
        self.url = shared().database()
        self.engine = engine_for(self.url)
        self.tables = unchecked(claims=Rows(reflected(self.url, CLAIM)["claim"]))

    def version(self, *texts):
        """Start a version, and return a function from a connection to its operations."""
        kind = service_in(built(*map(CLAIMS.format, texts))).module.StoreOperations
        operations(kind, self.tables, self.engine).used(0, "")
        return partial(operations, kind, self.tables)

    def kept_out(self, reader, writer):
        """Return the new rows that must wait for a sum over the zone 1 and the kind `cpu`."""
        waiting = []
        with self.engine.connect() as one, self.engine.connect() as other:
            reader(one).used(1, "cpu")
            for row in product((1, 2), ("cpu", "disk")):
                other.exec_driver_sql("SET LOCAL lock_timeout = '20ms'")
                try:
                    writer(other).put(7, *row)
                except sa.exc.OperationalError:
                    waiting.append(row)
                other.rollback()
        return waiting


@pytest.mark.parametrize("tests", [(ZONE, KIND), (KIND, ZONE)], ids=["zone", "kind"])
def test_two_equalities_lock_their_combination_in_either_order(tests):
    claims = Claims()
    store = claims.version(" and ".join(tests))
    assert claims.kept_out(store, store) == [(1, "cpu")]


@pytest.mark.parametrize("order", [1, -1], ids=["more", "fewer"])
def test_versions_that_select_by_other_columns_exclude_each_other(order):
    before, after = [ZONE, f"{KIND} and {ZONE}"][::order]
    claims = Claims()
    old, new = claims.version(before), claims.version(after, before)
    of_zone, of_both = [old, new][::order]
    assert {(1, "cpu"), (1, "disk")} <= {*claims.kept_out(of_zone, of_both)}
    assert (1, "cpu") in claims.kept_out(of_both, of_zone)


def test_a_running_process_follows_the_locks_that_another_has_stored():
    claims = Claims()
    store = claims.version(f"{KIND} and {ZONE}")
    identity = "SELECT value FROM claims__store WHERE id = 'identity'"
    stored = json.loads(sql(claims.url, identity)[0][0])
    for listed, expected in [
        (["zone"], [(1, "cpu"), (1, "disk")]),
        (["kind", ["kind", "zone"]], [(1, "cpu")]),
        ([["kind", "zone"], ["kind", "unmapped"]], [*product((1, 2), ("cpu", "disk"))]),
    ]:
        stored["founding"]["locked values"] = json.dumps({"claim": listed})
        with application(claims.url) as other:
            text = "UPDATE claims__store SET value = %s WHERE id = 'identity'"
            other.execute(text, [json.dumps(stored, separators=(",", ":"))])
        store(claims.engine).used(0, "")
        assert claims.kept_out(store, store) == expected
