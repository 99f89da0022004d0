"""Databases that go back or are lost, backups, and commands that die."""

import asyncio
import subprocess
import sys
import time
from pathlib import Path

import pytest
from accordant_runtime.sharded import (
    AsyncStore,
    Damaged,
    DataLoss,
    Store,
    Unavailable,
    UsageError,
    locking,
    rebalancing,
    repairing,
    session,
    waiting,
)
from accordant_runtime.sharded.backup import snapshots
from accordant_runtime.sharded.placement import moves

from tests.sharded.stores import FULL, NAMES, URL, copy, destroy, everything, rows

pytestmark = pytest.mark.ci


async def down(run):
    raise Unavailable("down")


def assert_is_whole(store, expected):
    """The store has these values, and can still move all its slots."""
    assert store.check() == []
    assert everything(store) == expected
    old = [group.name for group in store.status()]
    store.add("last")
    for name in old:
        store.remove(name)
        assert rows(name) == 0
    assert everything(store) == expected


@pytest.mark.regression
@pytest.mark.parametrize("is_finished", [True, False])
def test_a_restored_directory_is_refused_and_then_repaired(store, calls, is_finished):
    store.close()
    copy("directory.db", "saved")
    if is_finished:
        store.add("b")
    else:
        with calls.dying("drop", 2):
            store.add("b")
    copy("saved", "directory.db")
    for command in (lambda: store.add("c"), store.rebalance, lambda: store.backup("file")):
        with pytest.raises(Damaged, match="set-url b URL"):
            command()
    with pytest.raises(Damaged, match="disagree"):
        list(map(store.get, NAMES))
    with pytest.raises(DataLoss, match="set-url b URL"):
        store.repair()
    store.set_url("b", "sqlite:///group-b.db")
    assert store.repair() > 0
    assert_is_whole(store, FULL)


@pytest.mark.regression
def test_a_group_itself_refuses_to_hand_a_slot_over_twice(store):
    async def move(target):
        async with AsyncStore(URL, timeout=1) as client:
            await client._session.read()
            routes = await client._session.routes()
            slot = [route.target for route in routes].index("a")
            await rebalancing.move(client._session, slot, target)

    store.add("b")
    store.add("c")
    store.close()
    copy("directory.db", "saved")
    asyncio.run(move("b"))
    copy("saved", "directory.db")
    with pytest.raises(Unavailable, match="freeze has raised"):
        asyncio.run(move("c"))
    assert store.repair() == 1
    assert_is_whole(store, FULL)


@pytest.mark.regression
@pytest.mark.parametrize("is_running", [True, False])
def test_a_group_that_goes_back_is_refused_by_all_clients(store, other, is_running):
    copy("group-a.db", "saved")
    store.put("k0", 1)
    if not is_running:
        store.close()
    copy("saved", "group-a.db")
    for client in (store, other):
        with pytest.raises(Damaged, match="gone back"):
            client.get("k0")
    assert "gone back" in store.check()[0]
    with pytest.raises(DataLoss, match="latest writes to the group a"):
        store.repair()
    store.repair(accept_loss=True)
    assert_is_whole(store, FULL)


@pytest.mark.slow
def test_damage_is_reported_although_finding_it_outlasts_the_timeout(store, monkeypatch):
    copy("group-a.db", "saved")
    store.put("k0", 1)
    copy("saved", "group-a.db")
    monkeypatch.setattr(waiting.Patience, "waited", 3600)
    with pytest.raises(Damaged, match="gone back"):
        store.get("k0")


@pytest.mark.regression
def test_a_group_that_goes_back_with_the_directory_is_refused(other):
    with Store(URL) as store:
        store.create("a", URL, slots=2)
        store.add("b")
        for name in NAMES:
            store.put(name, 100)
        store.close()
        copy("directory.db", "saved")
        for _ in range(2):  # the second time, the directory also forgets the repair
            for name in NAMES:
                store.put(name, 7)
            store.close()
            copy("saved", "directory.db")
            with other, pytest.raises(Damaged, match="group a has gone back"):
                list(map(other.get, NAMES))
            assert "group a has gone back" in store.check()[0]
            store.repair(accept_loss=True)
            assert store.check() == []
            assert list(everything(store).values()).count(7) == rows("b")


@pytest.mark.regression
@pytest.mark.parametrize("first", ["get", "keys", "backup", "check"])
def test_a_directory_that_goes_back_is_reminded_of_a_restore(store, other, calls, first):
    store.backup("file")
    store.transfer("k0", "k1", 30, id="later")
    assert other.get("k0") == 70
    store.close()
    copy("directory.db", "saved")
    with calls.dying("swap", 1):
        store.restore("file", accept_loss=True)
    store.close()
    copy("saved", "directory.db")
    if first == "check":
        assert other.check() == [
            "a `restore` was interrupted; run it again, or call it off with `restore --abort`"
        ]
    else:
        with pytest.raises(Damaged, match="`restore` was interrupted"):
            other.keys() if first == "keys" else getattr(other, first)("k0")
    store.restore("file", accept_loss=True)
    store.close()
    copy("saved", "directory.db")
    assert (store.check(), everything(store)) == ([], FULL)


@pytest.mark.slow
def test_the_later_state_ends_the_alarm(store):
    copy("group-a.db", "saved")
    store.put("k0", 1)
    copy("group-a.db", "later")
    copy("saved", "group-a.db")
    assert store.status()[0].state == "damaged"
    store.set_url("a", "sqlite:///later")
    assert store.get("k0") == 1


@pytest.mark.regression(only=["death1"])
@pytest.mark.slow(but=["death1"])
@pytest.mark.parametrize("death", [None, ("install", 1), ("drop", 1), ("begin", 1)])
def test_an_old_copy_of_a_slot_never_wins(store, calls, death):
    copy("group-a.db", "saved")
    store.add("b")
    for name in NAMES:
        store.put(name, 7)
    in_b = rows("b")
    copy("saved", "group-a.db")
    if death:
        with calls.dying(*death):
            store.repair(accept_loss=True)
        with pytest.raises(Damaged, match="`repair` was interrupted"):
            store.get("k0")
    store.repair(accept_loss=True)
    found = everything(store)
    assert (len(found), list(found.values()).count(7)) == (len(NAMES), in_b)
    assert_is_whole(store, found)


@pytest.mark.slow
@pytest.mark.parametrize("operation", ["freeze", "install", "drop"])
def test_a_target_that_got_nothing_is_removed_without_loss(store, calls, operation):
    with calls.dying(operation):
        store.add("b")
    destroy("b")
    store.remove("b")
    assert_is_whole(store, FULL)


@pytest.mark.slow
@pytest.mark.parametrize(("lost", "left"), ["ab", "ba"])
@pytest.mark.parametrize("pages", [0, 2])
def test_abandoning_one_end_of_a_move_keeps_the_others_keys(store, calls, lost, left, pages):
    with calls.dying("advance", pages):
        store.add("b")
    with calls.dying("install"):  # so the directory lags behind the source
        store.rebalance()
    with pytest.raises(UsageError, match="answers"):
        store.abandon(lost, accept_loss=True)
    kept = rows(left)
    destroy(lost)
    with pytest.raises(Damaged, match="abandon"):
        store.remove(lost)
    with pytest.raises(DataLoss, match="gives up about"):
        store.abandon(lost)
    store.abandon(lost, accept_loss=True)
    assert 0 < len(store.keys()) == kept < len(NAMES)
    with pytest.raises(UsageError, match="was abandoned"):
        store.add(lost)
    assert_is_whole(store, dict.fromkeys(store.keys(), 100))


def test_a_url_changes_under_a_running_client_but_not_to_a_live_copy(store):
    copy("group-a.db", "old")
    store.put("k0", 1)
    store.close()
    copy("group-a.db", "new")
    assert store.get("k0") == 1
    with Store(URL) as operator:
        with pytest.raises(UsageError, match="original still takes writes"):
            operator.set_url("a", "sqlite:///new")
        with pytest.raises(UsageError, match="no state"):
            operator.set_url("a", "sqlite:///typo")
        copy("group-a.db", "new")
        destroy("a")
        with pytest.raises(DataLoss, match="older state"):
            operator.set_url("a", "sqlite:///old")
        operator.set_url("a", "sqlite:///new")
    assert store.get("k0") == 1


@pytest.mark.slow
def test_a_backup_completes_transfers_and_a_restore_keeps_their_ids(store, calls):
    store.add("b")
    with calls.dying("unlock"):
        store.transfer("k0", "k1", 30, id="decided")
    with calls.dying("decide"):
        store.transfer("k2", "new", 30, id="undecided")
    assert store.backup("saved").balances == 1600
    store.transfer("k3", "new", 5, id="later")
    with pytest.raises(DataLoss, match="not empty"):
        store.restore("saved")
    with calls.dying("swap", 1):
        store.restore("saved", accept_loss=True)
    with pytest.raises(Damaged, match="`restore` was interrupted"):
        store.get("k0")
    store.restore("saved", accept_loss=True)
    assert store.transfer("k0", "k1", 30, id="decided")
    assert store.outcome("k3", "later") is None
    assert everything(store) == FULL | {"k0": 70, "k1": 130}


def test_a_stalled_backup_blocks_nobody_and_leaves_no_file(store, monkeypatch):
    take = snapshots.Snapshots.take

    async def stall(self):
        with Store(URL, timeout=0.5) as hasty, pytest.raises(Unavailable, match="no effect"):
            hasty.put("k0", 2)
        later = locking.time() + locking.LEASE
        monkeypatch.setattr("accordant_runtime.sharded.layout.time", lambda: later)
        store.put("k0", 1)
        await take(self)

    monkeypatch.setattr(snapshots.Snapshots, "take", stall)
    with Store(URL) as operator, pytest.raises(Unavailable, match="lost its lock"):
        operator.backup("saved")
    assert (store.get("k0"), Path("saved").exists()) == (1, False)


def test_only_whole_backups_are_read_and_no_file_is_overwritten(store):
    store.backup("saved")
    text = Path("saved").read_text()
    for wrong in ("", "[]", text.rpartition("{")[0], text.replace("100", "101", 1)):
        Path("wrong").write_text(wrong)
        with pytest.raises(UsageError, match=r"not a backup|incomplete"):
            store.restore("wrong", accept_loss=True)
    Path("notes").write_text("mine")
    with pytest.raises(UsageError, match="exists"):
        store.backup("notes")
    Path("saved").write_text(text, "utf-8-sig", newline="\r\n")
    assert store.restore("saved", accept_loss=True).keys == len(NAMES)


@pytest.mark.regression
def test_a_client_that_was_idle_during_a_loss_notices_it(store):
    copy("group-a.db", "saved")
    with Store(URL) as other:
        other.put("k0", 1)
    copy("saved", "group-a.db")
    time.sleep(session.FRESH)
    with pytest.raises(Damaged, match="gone back"):
        store.put("k1", 1)


@pytest.mark.regression
def test_a_note_that_has_failed_is_repeated(store, calls, monkeypatch):
    store.close()
    copy("group-a.db", "saved")
    monkeypatch.setattr(session, "_REPORT_AFTER", 0.01)
    calls.lose("configure", has_run=False)
    store.put("k0", 1)
    while calls.instead:
        time.sleep(0.01)
    store.close()
    copy("saved", "group-a.db")
    assert "gone back" in store.check()[0]


@pytest.mark.regression
def test_a_directory_that_goes_back_is_reminded_that_a_restore_has_ended(store, calls):
    store.backup("file")
    with calls.dying("annotate", 1):
        store.restore("file", accept_loss=True)
    copy("directory.db", "saved")
    store.restore("file", accept_loss=True)
    store.put("later", 5)
    store.close()
    copy("saved", "directory.db")
    with pytest.raises(DataLoss, match="not empty"):
        store.restore("file")
    assert store.get("later") == 5


@pytest.mark.regression
def test_a_directory_that_goes_back_is_reminded_of_a_url(store):
    store.add("b")
    store.close()
    copy("directory.db", "saved")
    copy("group-a.db", "new")
    destroy("a")
    store.set_url("a", "sqlite:///new")
    store.close()
    copy("new", "group-a.db")
    copy("saved", "directory.db")
    store.check()
    assert store.status()[0].url == f"sqlite:///{Path.cwd()}/new"


@pytest.mark.regression
def test_a_forgotten_group_brings_no_old_rows_back(store):
    store.close()
    copy("directory.db", "saved")
    store.add("b")
    store.add("c")
    store.remove("b")
    store.close()
    copy("saved", "directory.db")
    store.repair(accept_loss=True)
    for name in "bc":
        with pytest.raises(UsageError, match=r"was abandoned|does not know of"):
            store.add(name)
    assert store.check() == []


@pytest.mark.regression
def test_remove_keeps_a_group_that_gets_data_while_it_seems_lost(store, calls, monkeypatch):
    real = repairing._survey

    async def survey_and_move_on(*arguments):
        monkeypatch.setattr(repairing, "_survey", real)
        states = await real(*arguments)
        copy("away", "group-b.db")
        async with AsyncStore(URL) as client:
            await client.keys()
        return states

    with calls.dying("install"):
        store.add("b")
    store.close()
    copy("group-b.db", "away")
    destroy("b")
    monkeypatch.setattr(repairing, "_survey", survey_and_move_on)
    with pytest.raises(Damaged, match="b is missing"):
        store.remove("b")
    assert rows("b") > 0
    assert (store.check(), everything(store)) == ([], FULL)


@pytest.mark.slow
def test_a_client_finishes_the_move_that_keeps_its_lock_from_being_resolved(store, calls):
    async def begin_move(slot):
        async with AsyncStore(URL) as client:
            await client._session.read()
            owner = (await client._session.route(slot)).target
            await rebalancing.move(client._session, slot, "a" if owner == "b" else "b")

    store.add("b")
    payee, *_, payer = store.keys()  # the payer's page is the first of its slot to move
    with calls.dying("unlock"):
        store.transfer(payer, payee, 30)
    with calls.dying("install"):
        asyncio.run(begin_move(3))
    assert store.get(payee) == 130


def test_a_repair_outlasts_its_death_and_its_late_call(store, calls):
    store.add("b")
    store.remove("b")
    store.close()
    copy("directory.db", "saved")
    store.add("b")
    copy("saved", "directory.db")
    assert "set-url b" in store.check()[0]
    store.set_url("b", "sqlite:///group-b.db")
    with calls.dying("install", 2):
        store.repair()

    async def repair():
        async with AsyncStore(URL) as client:
            calls.lose("begin", has_run=False)
            await client.repair()
            await calls.late()

    asyncio.run(repair())
    assert_is_whole(store, FULL)


@pytest.mark.slow
def test_an_idle_client_forgets_that_the_directory_was_down(store, other, calls):
    store.backup("saved")
    other.get("k0")
    time.sleep(2 * session.FRESH)
    calls.instead["describe"] = down
    assert other.get("k0") == 100
    del calls.instead["describe"]
    with calls.dying("annotate", 1):
        store.restore("saved", accept_loss=True)
    with pytest.raises(Damaged, match="interrupted"):
        other.put("k0", 5)


@pytest.mark.regression
def test_one_failed_read_of_the_directory_hides_no_loss(store, other, calls, monkeypatch):
    async def slow(run):
        await asyncio.sleep(0.4)
        return await run()

    async def lost(run):
        calls.instead["describe"] = slow
        await down(run)

    monkeypatch.setattr(session, "FRESH", 1.0)
    store.close()
    other.get("k0")
    copy("group-a.db", "saved")
    store.put("k0", 1)
    store.close()
    copy("saved", "group-a.db")
    time.sleep(1.1 * session.FRESH)
    calls.instead["describe"] = lost
    with pytest.raises(Damaged, match="gone back"):
        other.compare_and_set("k0", 100, 5)


@pytest.mark.slow
def test_a_closing_client_gives_up_on_a_directory_that_is_down(calls):
    attempts = []

    async def counted(run):
        attempts.append(run)
        await down(run)

    with Store(URL) as store:
        store.create("a", URL, slots=2)
        store.add("b")
        calls.instead["configure"] = counted
        for name in NAMES:
            store.put(name, 1)
        attempts.clear()
    assert 1 <= len(attempts) <= 5


@pytest.mark.regression
def test_a_dump_from_the_middle_of_a_repair_accepts_no_later_loss(store, calls):
    def share(group):
        return moves(dict.fromkeys(range(4), "a"), ["a", group]).keys()

    later = next(group for group in "cdefghijklmnopqrstuvw" if share(group) == share("b"))
    store.add("b")
    store.backup("file")
    store.close()
    destroy("b")
    with calls.dying("install"):
        store.abandon("b", accept_loss=True)
    store.close()
    copy("directory.db", "saved")
    store.repair()
    store.restore("file", accept_loss=True)
    store.add(later)
    store.close()
    copy("saved", "directory.db")
    with pytest.raises(DataLoss, match=f"set-url {later} URL"):
        store.repair()
    store.set_url(later, f"sqlite:///group-{later}.db")
    store.repair()
    assert (store.check(), everything(store)) == ([], FULL)


@pytest.mark.regression
def test_a_forgotten_group_does_not_silently_replace_later_writes(store):
    store.close()
    copy("directory.db", "saved")
    for new, old in ("ba", "cb", "dc"):
        store.add(new)
        store.remove(old)
    store.close()
    copy("saved", "directory.db")
    store.repair(accept_loss=True)
    store.put("k0", 7)
    store.set_url("d", "sqlite:///group-d.db")
    with pytest.raises(DataLoss, match=r"deletes those of a .* run `abandon d`"):
        store.repair()
    store.close()
    destroy("d")
    store.abandon("d")
    assert (store.check(), everything(store)) == ([], {"k0": 7})


@pytest.mark.regression
def test_no_store_is_created_beside_the_groups_of_a_lost_directory(store):
    store.close()
    Path("directory.db").unlink()
    with pytest.raises(Damaged, match="is a store's group"):
        store.create()
    assert not Path("directory.db").exists()


@pytest.mark.slow
def test_no_slot_moves_without_assertions(store):
    program = f"from accordant_runtime.sharded import Store; Store({URL!r}).add('b')"
    done = subprocess.run([sys.executable, "-O", "-c", program], capture_output=True, text=True)
    assert "slots do not move under `python -O`" in done.stderr
    assert len(store.status()) == 1
