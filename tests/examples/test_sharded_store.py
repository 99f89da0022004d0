"""The program `sharded_store`: its commands, its placement, and its guarantees under crashes."""

import asyncio
import json
import re
import shlex
import shutil
import sys
from collections import Counter
from contextlib import AsyncExitStack, suppress
from functools import partial
from itertools import count
from random import Random
from subprocess import PIPE

import psycopg
import pytest
from accordant_runtime import start
from accordant_runtime.sharded.command.layout import Layout, write_layout
from accordant_runtime.sharded.placement import SLOTS, moves, slot_and_page

from examples import sharded_store
from generated import sharded_store as first_version
from tests.command.running import run
from tests.manual import blocks, session
from tests.servers import postgresql
from tests.servers.raft import RaftServers, in_thread

pytestmark = pytest.mark.ci


@pytest.fixture(autouse=True)
def directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def store(capsys):
    def command(line, code=0):
        result = sharded_store.main(shlex.split(line))
        printed = capsys.readouterr()
        assert result == code, printed
        # A slow machine also shows the progress of a move.
        return (printed.out + re.sub(r"(?m)^moving slots: .*\n", "", printed.err)).strip()

    return command


def test_only_the_share_of_a_new_or_removed_group_moves():
    owners = dict.fromkeys(range(SLOTS))
    groups = []
    for number in range(1, 101):
        groups.append(f"g{number}")
        moved = moves(owners, groups)
        assert Counter(moved.values()) == {groups[-1]: SLOTS // number}
        owners |= moved
        assert not moves(owners, groups)
    assert {owners[slot] for slot in moves(owners, groups[1:])} == {"g1"}


@pytest.mark.slow
def test_the_manuals_session(store):
    for text in blocks("docs/products/sharding.md", "console"):
        for command, shown in session(text):
            line = command.removeprefix("accordant store ")
            assert store(line).splitlines() == shown


@pytest.mark.slow
def test_commands_and_mistakes_lose_nothing(store, tmp_path):
    assert "there is no store" in store("get ada", 2)
    assert store("--slots 4 put zoe\u0308 100") == "stored"
    assert store("add b") == "moved 2 of 4 slots"
    assert store("transfer zoë bob 30") == "transferred"
    assert store("transfer bob zoë 31", 1) == "declined: bob has less than 31"
    assert store("remove a") == "moved 2 of 4 slots"
    for line, message in {
        "remove b": "the last group",
        "remove a": "no such group",
        "add ../c": "a group's name",
        "add c sqlite:///sharded-store/group-a.db": "the state of the group `a`",
        "add a sqlite:///empty.db": "leads to no state",
        "add b sqlite:///other.db": "another URL",
        "--slots 5 get bob": "cannot change",
        "--data other --slots 1 add b sqlite:///sharded-store/group-b.db": "another store",
        "transfer bob zoë -1": "1 or more",
        "put bob 1,5": "neither an integer nor JSON",
        "put bob 0.10000000000000000001": "does not fit a float",
    }.items():
        assert message in store(line, 2)
    (tmp_path / "sharded-store/group-a.db").unlink()
    (tmp_path / "sharded-store").rename("moved")
    assert store("--data moved status") == "b: 4 slots"
    assert [store(f"--data moved get {name}") for name in ("zoë", "bob")] == ["70", "30"]


@pytest.mark.slow
def test_a_lost_group_is_to_be_restored(store, tmp_path):
    store("--slots 1 put ada 1")
    file = tmp_path / "sharded-store/group-a.db"
    file.rename("saved.db")
    message = store("get ada", 2)
    assert "Restore its database" in message
    assert "--rebind" not in message
    assert "a: 1 slots, damaged" in store("status", 2)
    (tmp_path / "saved.db").rename(file)
    assert store("get ada") == "1"


@pytest.mark.regression
def test_an_edited_layout_hides_no_balance(store, tmp_path):
    store("--slots 4 put ada 1")
    file = tmp_path / "sharded-store/layout.json"
    original = file.read_text()
    for slots, message in {"3": "has more", "5": "has fewer", "4 // few": "line 3"}.items():
        file.write_text(original.replace('"slots": 4', f'"slots": {slots}'))
        assert message in store("put ada 2", 2)
    file.write_text(original, "utf-8-sig", newline="\r\n")
    assert store("get ada") == "1"


@pytest.mark.slow
def test_a_write_to_a_group_that_is_down_has_no_effect(store):
    with postgresql.PostgreSQL() as server:
        store(f"--slots 1 add a {server.url()}")
        store("put ada 1")
        server.stop()
        message = store("--timeout 5 put ada 2", 3)
        assert message.startswith("unknown: cannot reach the group a")
        assert "; it had no effect" in message  # a line of progress may follow
        assert "a: 1 slots, unreachable" in store("status")
        server.start()
        assert store("get ada") == "1"


@pytest.mark.regression
def test_an_old_copy_of_the_layout_brings_no_group_back(store):
    store("--slots 4 --directory sqlite:///d.db add a sqlite:///a.db")
    store("add b sqlite:///b.db")
    shutil.copytree("sharded-store", "stale")
    store("remove b")
    store("--data stale add c sqlite:///c.db")
    assert store("--data none --directory sqlite:///d.db status") == "a: 2 slots\nc: 2 slots"


@pytest.fixture
def batch(store, tmp_path, monkeypatch):
    def run_lines(data, code=0):
        (tmp_path / "input").write_bytes(data)
        with (tmp_path / "input").open() as file:
            monkeypatch.setattr(sys, "stdin", file)
            return store("--slots 1 batch", code)

    return run_lines


@pytest.mark.slow(but=["utf-8"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_batch_reads_names_and_values_as_written(batch, store, encoding):
    lines = [
        r"put CORP\ada 7",
        "put O'Brien 5",
        r"put new\ york\'s 1",
        "transfer O'Brien D'Arcy 2",
        """put 'zoë b' {"a": "it's \\" so"}""",
    ]
    batch("\r\n".join(lines).encode(encoding))
    assert {key: store(shlex.join(["get", key])) for key in store("keys").splitlines()} == {
        r"CORP\ada": "7",
        "O'Brien": "3",
        "new york's": "1",
        "D'Arcy": "2",
        "zoë b": """{"a": "it's \\" so"}""",
    }


@pytest.mark.slow(but=["get -h"])
@pytest.mark.parametrize("line", [b"get -h", b"-h", rb"put a\\b 1", b"put 'a 1", b"put \xe9 1"])
def test_batch_fails_at_a_line_that_it_cannot_run(batch, store, line):
    assert "error: line 2: " in batch(b"put ada 1\n%s\nput ada 2\n" % line, 2)
    assert (store("keys"), store("get ada")) == ("ada", "1")


@pytest.mark.slow
def test_batch_answers_each_line_for_a_lost_group(batch, tmp_path):
    batch(b"put ada 1")
    (tmp_path / "sharded-store/group-a.db").unlink()
    assert batch(b"get ada\nget bob", 2).count("error: the group a is missing") == 2


async def fill_first_version(layout, balances):
    """Give each group one slot, and store some balances, as a program of `sharded_store` does."""
    spec = first_version
    services = {"Directory": layout.directory, "Store": layout.groups}
    node = partial(start, spec, services=services, log_level="error")
    async with node(role="Mover") as mover, asyncio.timeout(120):
        for slot, group in enumerate(layout.groups):
            while (await mover.call(spec.Move(slot, group), spec.Located)).route.boundary is None:
                await asyncio.sleep(0.05)
    async with node(role="Router") as router, asyncio.timeout(120):
        for name, value in balances.items():
            slot, page = slot_and_page(name, layout.slots)
            put = spec.Put(name, spec.Key(slot, spec.Page(page), name), value)
            while await router.call(put, (spec.Stored, spec.Retry)) != spec.Stored(name):
                await asyncio.sleep(0.05)


@pytest.mark.slow
def test_a_store_of_the_first_version_opens_whole(store, tmp_path):
    server = postgresql.shared()
    balances = {f"k{number}": number for number in range(16)}
    with in_thread(RaftServers("sharded_store", "Store", tmp_path / "raft", 1)) as raft:
        groups = {"a": f"sqlite:///{tmp_path}/a.db", "b": server.database(), "c": raft.url}
        layout = Layout(server.database(), len(groups), groups, is_ready=True)
        write_layout(tmp_path, layout)
        asyncio.run(fill_first_version(layout, balances))
    with in_thread(RaftServers("sharded_store,sharded_documents", "Store", tmp_path / "raft", 1)):
        assert {name: int(store(f"--data . get {name} --strict")) for name in balances} == balances
        store("--data . remove a")
        store("--data . remove b")
        assert store("--data . backup file") == "saved keys: 16, receipts: 0, sum of balances: 120"


# --- under crashes -------------------------------------------------------------------------------

ONE_DATABASE = """\
protocol Balances
opaque Name

service Bank:
    balance: map Name to int
    operation put(name: Name, value: int): balance[name] := value
    operation get(name: Name): int = balance[name]
    operation transfer(payer: Name, payee: Name, amount: int): bool:
        if balance[payer] < amount: return false
        balance[payer] -= amount
        balance[payee] += amount
        return true
"""
ACCOUNTS = [f"account{number}" for number in range(12)]
REGISTERS = [f"register{number}" for number in range(48)]
"""Only these get puts, so the sum of the accounts is constant. They fill the pages of the slots."""
RESULTS = {"stored": None, "transferred": True, "declined:": False}


async def kill(process):
    with suppress(ProcessLookupError):
        process.kill()
    await process.wait()


class Trial:
    """Processes of the program on one store, and the history of their commands."""

    def __init__(self, cleanup):
        self.cleanup = cleanup
        self.history = []
        self.answered = Counter()
        self.numbers = count()
        self.routers = []
        self.is_loaded = False
        self.is_router_doomed = False

    async def spawn(self, *arguments):
        command = sys.executable, sharded_store.__file__, "--timeout", "120", *arguments
        process = await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE)
        self.cleanup.push_async_callback(kill, process)
        return process

    async def say(self, router, *words):
        self.routers[router].stdin.write(f"{shlex.join(map(str, words))}\n".encode())
        return (await self.routers[router].stdout.readline()).decode()

    async def operate(self, router, name, *values):
        """Run and record an operation; return its event. A transfer is repeated, as one."""
        event = {"process": next(self.numbers), "f": name}
        self.history.append(
            event | {"type": "invoke", "value": values if values[1:] else values[0]}
        )
        if name == "transfer":
            word = await self.transfer(router, *values, "--id", event["process"])
        else:
            word, *_ = (await self.say(router, name, *values)).split()
        if word == "unknown:":
            event["type"] = "info"
        else:
            event |= {"type": "ok", "value": RESULTS[word] if word in RESULTS else int(word)}
            self.answered[word] += 1
        self.history.append(event)
        return event

    async def transfer(self, router, *words):
        if self.is_router_doomed:
            self.is_router_doomed = False
            cut_short = asyncio.create_task(self.say(router, "transfer", *words))
            await asyncio.sleep(Random(words[-1]).uniform(0.003, 0.03))
            await kill(self.routers[router])
            await cut_short
            self.routers[router] = await self.spawn("batch")
        word, *_ = (await self.say(router, "transfer", *words)).split()
        if word == "transferred":
            assert await self.say(router, "transfer", *words) == "transferred\n"
        return word

    async def command(self, *words, code=0):
        process = await self.spawn(*words)
        printed, _ = await process.communicate()
        assert process.returncode == code, printed
        return printed.decode()

    async def load(self, router):
        random = Random(next(self.numbers))
        while self.is_loaded:
            transfer = "transfer", *random.sample(ACCOUNTS, 2), random.randint(1, 60)
            for operation in (
                transfer,
                ("get", random.choice(ACCOUNTS)),
                ("put", random.choice(REGISTERS), next(self.numbers)),
                ("get", random.choice(REGISTERS)),
            ):
                await self.operate(router, *operation)
            assert self.routers[router].returncode is None
            await asyncio.sleep(0.1)

    async def more_transfers(self):
        wanted = self.answered["transferred"] + 5
        while self.answered["transferred"] < wanted:
            await asyncio.sleep(0.02)

    async def change_under_load(self, change, is_moving, fault):
        """Kill a mover during its change, and a router; then finish the change, and back up."""
        self.is_loaded = True
        async with asyncio.TaskGroup() as clients:
            for router in range(len(self.routers)):
                clients.create_task(self.load(router))
            await self.more_transfers()
            mover = await self.spawn(*change)
            while not is_moving():
                assert mover.returncode is None
                await asyncio.sleep(0.005)
            await kill(mover)
            self.is_router_doomed = True
            await fault()
            await self.command("rebalance")
            self.is_router_doomed = True
            await self.command("backup", f"after-{change[0]}.jsonl")
            await self.more_transfers()
            self.is_loaded = False

    async def total(self):
        """The first round of reads decides the transfers whose routers have died."""
        for _ in range(2):
            values = [(await self.operate(0, "get", name))["value"] for name in ACCOUNTS]
        return sum(values)


@pytest.mark.slow
def test_it_stays_linearizable_while_groups_change_and_processes_die(tmp_path):
    server = postgresql.shared()

    async def exercise(cleanup):
        trial = Trial(cleanup)
        three = RaftServers("sharded_documents", "Store", tmp_path / "three")
        one = RaftServers("sharded_documents", "Store", tmp_path / "one", 1)
        for servers in (three, one):
            await cleanup.enter_async_context(servers)
            await servers.leader()
        url = server.database()
        directory = cleanup.enter_context(psycopg.connect(url, autocommit=True))

        def is_moving():
            return directory.execute("TABLE sharded_store__directory__moving").fetchall()

        async def kill_leader():
            leader = await three.leader()
            await three.kill(leader)
            await three.leader()
            await three.restart(leader)

        trial.routers.append(await trial.spawn("--directory", url, "--slots", "8", "batch"))
        for group, place in {"a": server.database(), "b": one.url, "c": server.database()}.items():
            assert "moved" in await trial.say(0, "add", group, place)
        for name in ACCOUNTS + REGISTERS:
            assert (await trial.operate(0, "put", name, 100))["type"] == "ok"
        trial.routers += [await trial.spawn("batch") for _ in range(2)]
        for change in (("add", "d", three.url), ("remove", "b")):
            await trial.change_under_load(change, is_moving, kill_leader)
            assert await trial.total() == 100 * len(ACCOUNTS)
        await one.kill(one.members[0])  # nobody needs the removed group, even with a stale route
        for number, name in enumerate(ACCOUNTS + REGISTERS):
            assert (await trial.operate(number % 3, "get", name))["type"] == "ok"
        history = trial.history.copy()  # a loss and a restore are not operations of one database

        for member in three.members:
            await three.kill(member)
        assert "abandon d" in await trial.command("check", code=1)
        await trial.command("abandon", "d", code=2)
        await trial.command("abandon", "d", "--accept-loss")
        assert 0 < len((await trial.command("keys")).split()) < len(ACCOUNTS + REGISTERS)
        await trial.command("restore", "after-remove.jsonl", "--accept-loss")
        await trial.command("check")
        assert sorted((await trial.command("keys")).split()) == sorted(ACCOUNTS + REGISTERS)
        assert await trial.total() == 100 * len(ACCOUNTS)
        return history

    async def bounded():
        async with AsyncExitStack() as cleanup, asyncio.timeout(900):
            return await exercise(cleanup)

    def check(history):
        (tmp_path / "history.jsonl").write_text("\n".join(map(json.dumps, history)))
        return run("check-history", "history.jsonl", "--spec", "balances.accord")

    history = asyncio.run(bounded())
    (tmp_path / "balances.accord").write_text(ONE_DATABASE)
    checked = check(history)
    assert checked.code == 0, checked
    first_read = next(one for one in history if (one["f"], one["type"]) == ("get", "ok"))
    first_read["value"] = -1
    assert check(history).code == 1
