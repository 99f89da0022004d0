"""Equal payloads are one key, and the rows of earlier releases stay reachable and apart."""

import asyncio
import sqlite3
from contextlib import closing, contextmanager
from dataclasses import dataclass
from datetime import datetime, time
from decimal import Decimal
from itertools import product
from pathlib import Path

import pytest
from accordant.pipeline.files.modules import emitted, module_of
from accordant_runtime import HostOptions, TaskEnded, start
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.load import load
from accordant_runtime.payloads import PREFIX, pack
from accordant_runtime.services.spellings import compared, of_service
from accordant_runtime.services.spellings.of_node import NodeSpellings
from accordant_runtime.services.spellings.splitting import joined, split

from tests.compiling import compile_text
from tests.embedding.tallies import PATIENCE, Store, front, logged, tally, until
from tests.servers import postgresql
from tests.servers.minio import s3  # noqa: F401
from tests.servers.raft import RaftServers, in_thread

WARNING = "equal values are stored as different keys"


@dataclass(frozen=True)
class Line:
    amount: object
    day: datetime = datetime(2026, 1, 1)


DECIMALS = (
    "1",
    "1.0",
    "1.00",
    "10",
    "1E+1",
    "0",
    "-0.00",
    "-1",
    "Inf",
    f"1.{'0' * 40}1",
    "1E+999999",
)
MOMENTS = (
    "2026-01-01T00:30Z",
    "2025-12-31T19:30-05:00",
    "2026-01-01T00:30",
    "0001-01-01T00:00+01:00",
)
TIMES = "12:00Z", "13:00+01:00", "12:00", "23:30Z", "00:30+01:00"
SCALARS = [
    *map(Decimal, DECIMALS),
    *map(datetime.fromisoformat, MOMENTS),
    *map(time.fromisoformat, TIMES),
]
NESTINGS = [
    lambda value: value,
    lambda value: ("a", [value, -0.0, 2**70]),
    lambda value: {"line": Line(value)},
    lambda value: {value, Decimal("0.5"), Decimal(77)},
    lambda value: {value: 1, Decimal("0.5"): frozenset({value, None})},
]


@pytest.mark.ci
def test_payloads_have_one_value_exactly_if_python_finds_them_equal():
    for nested, one, other in product(NESTINGS, SCALARS, SCALARS):
        first = split(pack(nested(one)))
        second = split(pack(nested(other)))
        if first is None or second is None:
            assert (pack(nested(one)) == pack(nested(other))) == (one == other)
        else:
            assert (first.value == second.value) == (one == other)
            assert joined(*first) == pack(nested(one))
    assert split(PREFIX + b"\xd5\x09\xa1x") is None


@pytest.fixture(scope="module")
def path():
    text = Path(__file__).with_name("equal_keys.accord").read_text()
    with emitted(compile_text(text).protocol) as file:
        yield file


@pytest.fixture(scope="module")
def module(path):
    return load(path)


@contextmanager
def earlier_release():
    """Up to 0.6.0, nodes compared and stored the bytes that they were given."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(compared, "may_vary", lambda payload: False)
        yield


def caller(module, url, **options):
    options = HostOptions(call_timeout=PATIENCE, submissions=False, **options)
    return start(module, role="Front", services={"Store": url}, options=options)


def first_note(node, key, note):
    request = node.module.Put if node.host.role == "Front" else node.module.Keep
    return node.call(request(key, note), node.module.Has, timeout=PATIENCE).first


@pytest.fixture(
    params=[
        *(
            pytest.param(one, marks=pytest.mark.ci)
            for one in ("node", "sqlite", "file", "postgresql", "raft")
        ),
        pytest.param("s3", marks=pytest.mark.slow),
    ]
)
def new_node(request, module, path, tmp_path):
    if request.param == "node":
        yield lambda: start(module, "k", data=tmp_path / "k", role="Keeper")
    elif request.param == "raft":
        with in_thread(RaftServers(path, "Store", tmp_path, log_bytes=1000)) as servers:
            yield lambda: caller(module, servers.url)
    else:
        url = {
            "sqlite": lambda: f"sqlite:///{tmp_path}/store.db",
            "file": lambda: f"file:{tmp_path}",
            "postgresql": lambda: postgresql.shared().database(),
            "s3": lambda: request.getfixturevalue("s3").url(),
        }[request.param]()
        yield lambda: caller(module, url)


@pytest.mark.slow(but=["node", "sqlite"])
def test_equal_keys_have_one_row_and_old_rows_are_kept(new_node, capsys):
    with earlier_release(), new_node() as node:
        for text in "2.50", "3.0", "3.00":
            assert first_note(node, Decimal(text), text) == text
    with new_node() as node:
        assert first_note(node, Decimal("2.5"), "new") == "2.50"
        for text in "2.50", "3.0", "3.00":
            assert first_note(node, Decimal(text), "new") == text
        assert len(logged(capsys, WARNING)) == 1
        pairs = [
            (Decimal("1.00"), Decimal("1.0")),
            (-0.0, 0),
            [[Line(datetime.fromisoformat(text))] for text in MOMENTS[:2]],
        ]
        # The notes are equal too, but only passed along.
        for (one, other), note in zip(pairs, ("7.0", "7.00", "7"), strict=True):
            assert str(first_note(node, one, Decimal(note))) == note
            assert str(first_note(node, other, "again")) == note
    with earlier_release(), new_node() as node:
        assert first_note(node, Decimal("1.00"), "old") == 7
        assert first_note(node, Decimal("4.0"), "old") == "old"
    with new_node() as node:
        assert first_note(node, Decimal(1), "new") == 7
        assert first_note(node, Decimal(4), "new") == "old"


@pytest.mark.slow
def test_raft_keeps_its_register_in_snapshots(module, path, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(of_service, "_LARGE", 0)  # so that no later scan repairs the register

    def restart(names):
        for name in everyone:
            servers.run(servers.kill(name))
        for name in names:
            servers.run(servers.restart(name))

    with in_thread(RaftServers(path, "Store", tmp_path, log_bytes=1000)) as servers:
        everyone = [status.id for status in servers.run(servers.status())]
        with caller(module, servers.url) as node:
            assert first_note(node, Decimal("1.0"), "first") == "first"
            assert first_note(node, Decimal("1.00"), "again") == "first"
            for number in range(50):  # until the log is compacted
                first_note(node, number, "x" * 200)
        assert len(logged(capsys, "stored keys scanned")) == 1
        restart(everyone[1:])
        with caller(module, servers.url) as node:
            assert first_note(node, Decimal(1), "again") == "first"
        assert not logged(capsys, "stored keys scanned")


@pytest.mark.ci
def test_a_node_merges_no_keys_of_a_map_that_it_gets(capsys):
    text = """protocol Sums
opaque Key
request Load(given: map Key to int)
role Adder:
    sums: map Key to int
    on request Load(given): sums := given
"""
    spec = module_of(compile_text(text).protocol)
    spellings = NodeSpellings(spec, "Adder", node_logger("a"))
    spellings.begin(spec.Adder("a", spec.Cluster(("a",))), tuple)
    request = spec.Load({pack(Decimal("1.0")): 1, pack(Decimal("1.00")): 2})
    assert spellings.admit(request) == request
    assert len(logged(capsys, WARNING)) == 1


@pytest.mark.slow
def test_nodes_that_race_agree_on_a_spelling(module):
    url = postgresql.shared().database()

    def notes(node, zeros):
        requests = (module.Put(Decimal(f"{number}.{zeros}"), zeros) for number in range(30))
        return asyncio.gather(*(node.call(one, module.Has, timeout=PATIENCE) for one in requests))

    async def main():
        async with caller(module, url) as one, caller(module, url) as other:
            first, second = await asyncio.gather(notes(one, "0"), notes(other, "00"))
        assert first == second
        assert [str(answers[1].key) for answers in (first, second)] == ["1.0", "1.00"]

    asyncio.run(main())


@pytest.mark.ci
def test_a_large_state_is_scanned_once_unless_that_is_asked_for(
    module, tmp_path, monkeypatch, capsys
):
    monkeypatch.setattr(of_service, "_LARGE", 2)
    monkeypatch.setattr("accordant_runtime.services.sql.spelling_rows._PAGE", 2)
    url = f"sqlite:///{tmp_path}/store.db"
    with earlier_release(), caller(module, url) as node:
        for number in range(5):
            first_note(node, Decimal(f"{number}.0"), "old")
    for scan_keys, scans in (False, 1), (False, 0), (True, 1):
        with caller(module, url, scan_keys=scan_keys) as node:
            assert {first_note(node, Decimal(number), "new") for number in range(5)} == {"old"}
        assert len(logged(capsys, "stored keys scanned")) == scans


@pytest.mark.ci
def test_equal_keys_have_one_task_and_an_adapter_gets_each_as_given():
    spec = tally()

    async def main():
        store = Store()
        async with front(store) as node:
            await node.request(spec.Add(Decimal("1.0")))
            running = await store.next()
            await node.call(spec.Add(Decimal("1.00")), spec.Busy)
            queued = asyncio.create_task(node.call(spec.Add(Decimal(1)), spec.Added, queue=True))
            await until(lambda: node.host.turns.waiting)
            running.answer.set_result(1)
            following = await store.next()
            following.answer.set_result(2)
            assert (await queued).total == 2
            assert [str(running.key), str(following.key)] == ["1.0", "1"]

    asyncio.run(main())


@pytest.mark.ci
def test_a_comparison_finds_equal_payloads_equal(module, tmp_path):
    assert module.COMPARED == {"Keeper": ["Price"]}
    with start(
        module, "k", data=tmp_path, role="Keeper", answers={"offer": Decimal("1.0")}
    ) as node:
        assert node.call(module.Match(Decimal("1.00")), module.Matched).same
        assert not node.call(module.Match(Decimal("1.01")), module.Matched).same


@pytest.mark.ci
def test_a_restored_backup_makes_no_second_row(module, tmp_path):
    url = f"sqlite:///{tmp_path}/store.db"
    with earlier_release(), caller(module, url) as node:
        first_note(node, Decimal("2.0"), "old")
    with (
        caller(module, url, stop_on_older_state=False) as node,
        closing(sqlite3.connect(tmp_path / "store.db")) as live,
        closing(sqlite3.connect(":memory:")) as backup,
    ):
        live.backup(backup)
        first_note(node, Decimal("1.0"), "lost")
        backup.backup(live)
        first_note(node, "any call", "notices the restore")
        assert first_note(node, Decimal("2.00"), "new") == "old"
        with caller(module, url) as other:
            first_note(other, Decimal("1.00"), "other")
        assert first_note(node, Decimal("1.0"), "new") == "other"


ANSWERS = """protocol Answers
opaque Key
request Set(key: Key, number: int)
request Get(key: Key)
request Take(id: int, key: Key)
output Got(key: Key, number: int)
output Won(key: Key)
output Lost(id: int)
service Store:
    taken: set Key
    operation take(key: Key): option Key:
        if key in taken: return none
        taken += {key}
        return some key
    operation free(key: Key): taken -= {key}
role Front:
    async on request Take(id, key) by id:
        if id = 0:
            await Store.free(key)
            output Lost(id)
        else:
            let won = await Store.take(key)
            if won is some own: output Won(own)
role Keeper:
    durable numbers: map Key to int
    timer look(key: Key) after 1 to 1
    on request Set(key, number): numbers[key] := number
    on request Get(key): arm look(key)
    on timeout look(key): output Got(key, numbers[key])
"""


@pytest.mark.ci
def test_calls_for_two_old_rows_each_get_their_own_answer(tmp_path):
    spec = module_of(compile_text(ANSWERS).protocol)
    with earlier_release(), start(spec, "k", data=tmp_path, role="Keeper") as node:
        node.request(spec.Set(Decimal("3.0"), 1))
        node.request(spec.Set(Decimal("3.00"), 2))

    async def main():
        async with start(spec, "k", data=tmp_path, role="Keeper") as node:
            requests = (spec.Get(Decimal(text)) for text in ("3.0", "3.00", "3"))
            return await asyncio.gather(*(node.call(one, spec.Got) for one in requests))

    assert [answer.number for answer in asyncio.run(main())] in ([1, 2, 1], [1, 2, 2])


@pytest.mark.ci
def test_an_output_in_the_services_spelling_answers_only_its_own_request(tmp_path):
    spec = module_of(compile_text(ANSWERS).protocol)

    async def main():
        async with caller(spec, f"sqlite:///{tmp_path}/store.db") as node:
            await node.call(spec.Take(0, Decimal("1.0")), spec.Lost)
            calls = (node.call(spec.Take(id, Decimal("1.00")), spec.Won) for id in (1, 2))
            return await asyncio.gather(*calls, return_exceptions=True)

    assert {type(one) for one in asyncio.run(main())} == {spec.Won, TaskEnded}


SWAPS = """protocol Swaps
opaque Price
request Put(price: Price)
output Done(price: Price, won: bool)
service Store:
    held: option Price
    operation get(): option Price = held
    operation swap(old: option Price, new: Price): bool:
        if held != old: return false
        held := some new
        return true
role Front:
    async on request Put(price) by price:
        let old = await Store.get()
        let won = await Store.swap(old, price)
        output Done(price, won)
"""


@pytest.mark.ci
def test_a_module_of_an_earlier_release_swaps_what_it_has_read(tmp_path, monkeypatch):
    spec = module_of(compile_text(SWAPS).protocol)
    monkeypatch.delattr(spec, "COMPARED")
    with caller(spec, f"sqlite:///{tmp_path}/store.db") as node:
        for text in "1.0", "1.00", "1.00":
            assert node.call(spec.Put(Decimal(text)), spec.Done, timeout=PATIENCE).won
