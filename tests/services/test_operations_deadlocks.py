"""Calls that find their locks on the way, calls beside code that locks by hand, and many calls."""

import asyncio
import time
from concurrent.futures import ThreadPoolExecutor, wait
from itertools import count

import pytest
import sqlalchemy as sa
from accordant_runtime import Rows, ServiceError, operations
from accordant_runtime.services.mapping.locking import advisory
from accordant_runtime.services.mapping.locking.habits import Habits

from tests.servers.postgresql import wait_until
from tests.services.mapped import bank
from tests.services.mapped.crowd import engine_with, rows, together
from tests.services.mapped.support import built, opened, service_in, unchecked

pytestmark = pytest.mark.ci

SPEC = """\
protocol Groups
clocks drift 0 percent
opaque Id
opaque TrialId
opaque Study
record Address(customer: int, is_default: bool, rank: int)
record Slot(room: int, start: int, stop: int)
record Trial(study: Study, number: int, started: int)

service Store:
    addresses: map Id to option Address
    slots: map Id to option Slot
    booked: set Id
    trials: map TrialId to option Trial
    stamps: set int

    public operation make_default(id: Id):
        if id not in addresses: return
        let own = addresses[id].customer
        let before = (first a in addresses
            where addresses[a].customer = own and addresses[a].is_default by addresses[a].rank)
        if before is some a: addresses[a].is_default := false
        if id in addresses: addresses[id].is_default := true

    public operation make_default_of(own: int, id: Id):
        if id not in addresses or addresses[id].customer != own: return
        let before = (first a in addresses
            where addresses[a].customer = own and addresses[a].is_default by addresses[a].rank)
        if before is some a: addresses[a].is_default := false
        if id in addresses: addresses[id].is_default := true

    public operation confirm(room: int, id: Id): bool:
        if id not in slots or id in booked or slots[id].room != room: return false
        let own = slots[id]
        if 0 < sum(
            (1 if slots[r].start < own.stop and own.start < slots[r].stop and r in booked else 0)
            for r in slots where slots[r].room = room): return false
        booked += id
        return true

    public operation create(study: Study):
        let id = fresh TrialId
        trials[id] := some Trial(study, size({t in trials where trials[t].study = study}), now)

    public operation create_once(ref: Id, study: Study): bool:
        if ref in booked: return false
        let id = fresh TrialId
        trials[id] := some Trial(study, size({t in trials where trials[t].study = study}), 0)
        booked += ref
        return true

    public operation number(study: Study): int = size({t in trials where trials[t].study = study})

    public operation stamp(): int:
        stamps += now
        return now

    public operation move(id: TrialId, study: Study):
        if id in trials: trials[id].study := study
"""

WAITING = "SELECT 1 FROM pg_locks WHERE NOT granted"
LONG_WAITS = """SELECT pid FROM pg_stat_activity WHERE datname = current_database()
    AND wait_event_type = 'Lock' AND clock_timestamp() - query_start > interval '400ms'"""
METADATA = sa.MetaData()


def table(name, *columns, **others):
    key = sa.Column("id", sa.Integer, primary_key=True)
    return sa.Table(name, METADATA, key, *columns, *map(sa.Column, others, others.values()))


ADDRESS = table("address", customer=sa.Integer, is_default=sa.Boolean, rank=sa.Integer)
SLOT = table("slot", room=sa.Integer, start=sa.Integer, stop=sa.Integer)
BOOKING = table("booking", sa.Column("slot", sa.Integer, unique=True, nullable=False))
STUDY = table("study")
STAMP = table("stamp", sa.Column("at", sa.BigInteger, unique=True, nullable=False))
TRIAL = table(
    "trial", sa.Column("study", sa.ForeignKey("study.id")), number=sa.Integer, started=sa.BigInteger
)


def mapping(guarded_by=None):
    return unchecked(
        stamps=Rows(STAMP, key="at"),
        addresses=Rows(ADDRESS),
        slots=Rows(SLOT),
        booked=Rows(BOOKING, key="slot"),
        trials=Rows(TRIAL, guarded_by=guarded_by),
    )


def store(connection, tables):
    return operations(service_in(built(SPEC)).module.StoreOperations, tables, connection)


@pytest.fixture
def engine():
    service_in(built(SPEC))  # before threads race for it
    with engine_with(METADATA) as engine:
        with engine.begin() as connection:
            connection.execute(STUDY.insert(), [{"id": 1}, {"id": 2}])
        yield engine


@pytest.mark.parametrize("call", [("make_default",), ("make_default_of", 1)], ids=lambda c: c[0])
def test_calls_that_lock_their_row_and_then_its_group(engine, call):
    tables = mapping()
    with engine.begin() as connection:
        connection.execute(ADDRESS.insert(), [{"customer": 1, "is_default": False, "rank": 0}] * 5)
    name, *first = call
    together(engine, lambda c, id: getattr(store(c, tables), name)(*first, id), [1, 2, 3, 4, 5] * 8)
    assert rows(engine, "SELECT count(*) FROM address WHERE is_default") == [(1,)]


def test_a_call_frees_its_row_before_it_waits_for_an_earlier_one(engine):
    addresses = [{"customer": 1, "is_default": is_it, "rank": 0} for is_it in (True, False)]
    with engine.begin() as connection:
        connection.execute(ADDRESS.insert(), addresses)
    with ThreadPoolExecutor(1) as pool, engine.begin() as connection:
        connection.exec_driver_sql("SELECT FROM address WHERE id = 1 FOR UPDATE")
        calling = pool.submit(store(engine, mapping()).make_default, 2)
        wait_until(lambda: rows(engine, WAITING))
        connection.exec_driver_sql("SELECT FROM address WHERE id = 2 FOR UPDATE NOWAIT")
    calling.result()
    assert rows(engine, "SELECT id FROM address WHERE is_default") == [(2,)]


def test_calls_that_lock_their_missing_key_and_then_those_of_their_rivals(engine):
    tables = mapping()
    slots = [{"id": at, "room": at // 8 % 3, "start": 0, "stop": 1} for at in range(48)]
    with engine.begin() as connection:
        connection.execute(SLOT.insert(), slots)
    results = together(engine, lambda c, s: store(c, tables).confirm(s["room"], s["id"]), slots)
    assert sum(results) == 3


NUMBERS = "SELECT number FROM trial WHERE study = 1 ORDER BY number"


def test_calls_that_lock_the_clock_a_new_key_and_a_group(engine):
    tables = mapping()
    together(engine, lambda connection, _: store(connection, tables).create(1), range(40))
    assert rows(engine, NUMBERS) == [(number,) for number in range(40)]

    # A call also ends if its new key changes with the clock.
    statements = count()

    def delay(*_):
        time.sleep(0.001)  # as a network does, so that no two readings are equal
        assert next(statements) != 400

    sa.event.listen(engine, "before_cursor_execute", delay)
    now = store(engine, tables).stamp()
    assert rows(engine, "SELECT at FROM stamp") == [(now,)]


# --- beside code that locks by hand ---


def create_by_hand(connection, study):
    connection.execute(STUDY.select().where(STUDY.c.id == study).with_for_update())
    number = connection.scalar(sa.select(sa.func.count()).where(TRIAL.c.study == study))
    connection.execute(TRIAL.insert().values(study=study, number=number, started=0))


def test_calls_and_code_that_locks_the_guard_take_turns(engine):
    tables = mapping("study")

    def create(connection, at):
        return create_by_hand(connection, 1) if at % 2 else store(connection, tables).create(1)

    together(engine, create, range(40))
    assert rows(engine, NUMBERS) == [(number,) for number in range(40)]


def interleavings(engine, first, second):
    """Let `second` begin before each statement of `first`, and yield after both have committed."""

    def begin(other):
        with engine.begin() as connection:
            other(connection)

    with ThreadPoolExecutor(1) as pool:
        for at in count():
            statements, begun = count(), []

            def pause(*_, at=at, statements=statements, begun=begun):
                if next(statements) == at:
                    begun.append(pool.submit(begin, second))
                    while not (wait(begun, 0.002).done or rows(engine, WAITING)):
                        pass

            with engine.begin() as connection:
                connection.exec_driver_sql("DELETE FROM trial; DELETE FROM booking")
            with engine.begin() as connection:
                sa.event.listen(connection, "before_cursor_execute", pause)
                first(connection)
            if not begun:
                return
            begun[0].result()
            yield


@pytest.mark.parametrize("guarded_by", ["study", None])
def test_only_with_the_guard_is_each_interleaving_with_such_code_right(engine, guarded_by):
    tables = mapping(guarded_by)
    store(engine, tables).create(1)
    calls = lambda c: store(c, tables).create(1), lambda c: create_by_hand(c, 1)
    are_right = (rows(engine, NUMBERS) == [(0,), (1,)] for _ in interleavings(engine, *calls))
    assert all(are_right) == bool(guarded_by)


def test_a_key_that_was_missing_before_the_guard_is_read_again(engine, monkeypatch):
    monkeypatch.setattr(Habits, "needs", lambda *_: ())
    tables = mapping("study")
    store(engine, tables).create(1)

    def by_hand(connection):
        connection.execute(STUDY.select().with_for_update())
        if not connection.scalar(BOOKING.select()):
            connection.execute(BOOKING.insert().values(slot=7))
            create_by_hand(connection, 1)

    # The fixture fails if the unique index has had to refuse a row.
    for _ in interleavings(engine, lambda c: store(c, tables).create_once(7, 1), by_hand):
        assert rows(engine, NUMBERS) == [(0,)]


def test_a_query_waits_for_the_guard_of_its_group(engine):
    with ThreadPoolExecutor(1) as pool, engine.begin() as connection:
        create_by_hand(connection, 1)
        counting = pool.submit(store(engine, mapping("study")).number, 1)
        wait_until(lambda: counting.done() or rows(engine, WAITING))
    assert counting.result() == 1


@pytest.mark.parametrize("locked", [1, 2], ids=["old", "new"])
def test_a_row_that_moves_waits_for_the_guard_of_either_group(engine, locked):
    tables = mapping(TRIAL.c.study)
    store(engine, tables).create(1)
    with ThreadPoolExecutor(1) as pool, engine.begin() as connection:
        connection.execute(STUDY.select().where(STUDY.c.id == locked).with_for_update(read=True))
        moving = pool.submit(store(engine, tables).move, 1, 2)
        wait_until(lambda: moving.done() or rows(engine, WAITING))
        assert not moving.done()
    moving.result()


@pytest.mark.parametrize("place", ["sqlite", "postgresql"])
def test_a_guard_must_be_a_mapped_foreign_key(place, request, tmp_path):
    if place == "sqlite":
        engine = sa.create_engine(f"sqlite:///{tmp_path}/groups.db")
        METADATA.create_all(engine)
    else:
        engine = request.getfixturevalue("engine")
    for name, advice in ("number", "no foreign key on trial.number"), ("studdy", "id, study, num"):
        with pytest.raises(ServiceError, match=f"`guarded_by` of `trials`: .*{advice}"):
            store(engine, mapping(name)).move(1, 1)
    store(engine, mapping("study")).move(1, 1)
    engine.dispose()


# --- many calls ---


@pytest.mark.parametrize("calls", [30, pytest.param(5000, marks=pytest.mark.slow)])
def test_two_imports_run_side_by_side_within_the_limit_on_advisory_locks(calls):
    locks = """SELECT count(*) FROM pg_locks JOIN pg_database AS d ON database = d.oid
        WHERE locktype = 'advisory' AND datname = current_database() GROUP BY pid"""
    with engine_with(bank.Base.metadata) as engine:
        bank.store_on(engine).has("first")
        with engine.begin() as one, engine.begin() as other:
            stores = [*map(bank.store_on, (one, other))]
            for n in range(2 * calls):
                stores[n % 2].enter(f"ref {n}", f"account {n}", 1)
            assert rows(engine, locks) == [(advisory.LIMIT + 2,)] * 2  # the table's, and the flag
        assert rows(engine, "SELECT count(*) FROM entry") == [(2 * calls,)]
        assert rows(engine, "SELECT id FROM bank__store WHERE starts_with(id, 'lock')") == []


def test_a_call_that_waits_for_an_import_holds_up_no_other():
    def two_calls(n):
        with engine.begin() as connection:
            own = bank.store_on(connection)
            own.enter(f"own {n}", f"own account {n}", 1)
            own.enter(f"ref {size - 1 - n}", f"account {size - 1 - n}", 1)

    size = advisory.LIMIT + 4
    with engine_with(bank.Base.metadata) as engine, ThreadPoolExecutor(3) as pool:
        bank.store_on(engine).has("first")
        with engine.begin() as importing:
            for n in range(size):
                bank.store_on(importing).enter(f"ref {n}", f"account {n}", 1)
            calls = [pool.submit(two_calls, n) for n in range(2)]
            wait_until(lambda: len(rows(engine, LONG_WAITS)) == 2)
            assert pool.submit(bank.store_on(engine).has, "unrelated").result(20) is False
        assert [one.result() for one in calls] == [None, None]
        assert rows(engine, "SELECT count(*) FROM entry") == [(size + 2,)]


def test_a_node_with_many_locks_keeps_its_place_in_the_queue_for_one(monkeypatch):
    """If it only tried again, a steady stream of calls would keep it out."""

    async def beside(holder):
        async with opened(bank.bank(), unchecked(engine, **bank.ROWS)) as node:
            bank.store_on(holder).has("wanted")
            monkeypatch.setattr(advisory, "LIMIT", 0)
            call = asyncio.create_task(node.call("has", ("wanted",)))
            await asyncio.to_thread(wait_until, lambda: call.done() or rows(engine, LONG_WAITS))
            holder.commit()
            return await call

    with engine_with(bank.Base.metadata) as engine, engine.connect() as holder:
        assert asyncio.run(beside(holder)) is False
