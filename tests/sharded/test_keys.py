"""Values, listing and transfers."""

import asyncio
import multiprocessing
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from accordant_runtime.sharded import MISSING, AsyncStore, OutcomeUnknown, Store, UsageError

from tests.manual import block
from tests.sharded.stores import FULL, NAMES, URL, everything, rows

pytestmark = pytest.mark.ci

VALUES = [None, True, 0, -(10**30), 1.0, "", "5", "\0\ud800é", [], {"a": [1, {"b": None}]}]


@pytest.mark.slow
def test_values_keep_their_types_through_a_move_and_a_backup(store):
    for name, value in zip(NAMES, VALUES, strict=False):
        store.put(name, value)
    store.add("b")
    store.remove("a")
    store.backup("saved")
    with Store("sqlite:///other/directory.db") as other:
        other.create(slots=3)
        other.restore("saved")
        assert repr([other.get(name, MISSING) for name in NAMES[: len(VALUES)]]) == repr(VALUES)


def test_what_would_not_come_back_is_refused(store):
    endless = []
    endless.append(endless)
    for value in ({1: 2}, float("nan"), b"x", {1}, 10**1000, "x" * 2**20, endless):
        with pytest.raises(UsageError):
            store.put("k0", value)
    for key in ("", "\tk0\tid", 5):
        with pytest.raises(UsageError):
            store.put(key, 1)
    assert everything(store) == FULL


def test_compare_and_set_and_delete(store):
    assert store.compare_and_set("new", MISSING, {"a": 1, "b": 2})
    assert not store.compare_and_set("new", MISSING, 1)
    assert store.compare_and_set("new", {"b": 2, "a": 1}, None)
    assert not store.compare_and_set("k0", 100.0, 1)
    assert [store.delete(key) for key in ("new", "new", "k0")] == [True, False, True]
    assert store.get("k0", MISSING) is MISSING
    assert rows("a") == len(NAMES)


def test_threads_lose_no_update(store):
    def increment(_):
        while not store.compare_and_set("k0", seen := store.get("k0"), seen + 1):
            pass

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(increment, range(20)))
    assert store.get("k0") == 120


def test_a_page_begins_after_the_given_key(store):
    keys = store.keys()
    assert store.keys(after=keys[0]) == keys[1:]
    assert store.keys(after=keys[-1]) == []


def test_pages_list_each_key_once_while_slots_move(store):
    store.transfer("k0", "k1", 1, id="has a receipt")
    found = store.keys(limit=5)
    store.delete(found[-1])
    store.add("b")
    while page := store.keys(after=found[-1], limit=5):
        found += page
    assert sorted(found) == sorted(NAMES)


def test_an_id_pays_once_until_it_is_pruned(store):
    assert not store.transfer("k0", "new", 101, id="order")
    assert store.transfer("k0", "new", 100, id="order")
    store.add("b")
    store.remove("a")
    assert store.transfer("k0", "new", 100, id="order")
    with pytest.raises(UsageError, match="has used the id order to transfer 100 to new"):
        store.transfer("k0", "k1", 100, id="order")
    assert store.outcome("k0", "order").payee == "new"
    assert everything(store) == FULL | {"k0": 0, "new": 100}
    assert [store.prune(1), store.prune(0)] == [0, 1]
    assert store.outcome("k0", "order") is None


def test_a_document_is_no_balance(store):
    store.put("k1", "text")
    for pair in (("k0", "k1"), ("k1", "k0")):
        with pytest.raises(UsageError, match="k1 is no integer"):
            store.transfer(*pair, 1)
    assert everything(store) == FULL | {"k1": "text"}


@pytest.mark.parametrize("has_run", [False, True])
@pytest.mark.parametrize("operation", ["examine", "prepare", "decide", "unlock", "forget"])
def test_a_transfer_outlasts_any_lost_call(store, calls, operation, has_run):
    calls.lose(operation, has_run=has_run)
    assert store.transfer("k0", "k1", 30)
    assert not calls.instead
    assert everything(store) == FULL | {"k0": 70, "k1": 130}
    store.close()
    assert rows("a") == len(NAMES)


@pytest.mark.slow
def test_pruning_does_not_make_a_retry_pay_again(store, calls):
    async def prune_meanwhile(run):
        del calls.instead["decide"]
        await run()
        async with AsyncStore(URL) as other:
            await other.prune(0)
        raise OutcomeUnknown("lost")

    calls.instead["decide"] = prune_meanwhile
    assert store.transfer("k0", "k1", 30)
    assert store.get("k0") == 70


@pytest.mark.slow
def test_a_late_commit_counts_although_the_payee_has_become_a_document(store, calls):
    async def prepare(run):
        if "decide" not in calls.instead:
            await calls.late()
            async with AsyncStore(URL) as other:
                await other.put("k1", "closed")
        return await run()

    calls.instead["prepare"] = prepare
    calls.lose("decide", has_run=False)
    assert store.transfer("k0", "k1", 30)
    assert store.get("k0") == 70


def test_a_put_is_not_repeated(store, calls):
    calls.lose("swap", has_run=False)
    with pytest.raises(OutcomeUnknown, match="may still take effect"):
        store.put("k0", 1)
    assert store.get("k0") == 100


def test_no_late_call_contradicts_an_outcome(store, calls, request):
    late = []
    clock = pytest.MonkeyPatch()
    request.addfinalizer(clock.undo)

    async def delay(run):
        late.append(run)
        clock.setattr("accordant_runtime.sharded.waiting.Patience.waited", 3600)
        raise OutcomeUnknown("delayed")

    async def scenario():
        async with AsyncStore(URL) as client:
            calls.instead["decide"] = delay
            with pytest.raises(OutcomeUnknown) as unknown:
                await client.transfer("k0", "new", 30)
            calls.instead.clear()
            clock.undo()
            assert await client.outcome("k0", unknown.value.id) is None
            assert await late[0]() is False

    asyncio.run(scenario())
    assert everything(store) == FULL


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_forked_child_and_its_parent_both_work(store):
    child = multiprocessing.get_context("fork").Process(target=store.put, args=("k0", 1))
    child.start()
    child.join(60)
    assert (child.exitcode, store.get("k0")) == (0, 1)


@pytest.mark.slow
def test_the_manuals_web_application_needs_no_compiler():
    with Store("sqlite:///sharded-store/directory.db") as store:
        store.create(slots=2)
    program = f"""
import sys
sys.modules["accordant"] = None
{block("docs/products/sharding.md", "python", "Flask")}
client = app.test_client()
client.put("/carts/ada", json=["tea"])
print(client.get("/carts/ada").json, client.get("/carts/bob").json)
"""
    assert subprocess.check_output([sys.executable, "-c", program], text=True) == "['tea'] []\n"
