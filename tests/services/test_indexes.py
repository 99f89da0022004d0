"""Indexes give what scans give, on every place and beside other modules, at a cost that stays."""

import asyncio
import json
import re
import threading
from collections import Counter
from contextlib import AsyncExitStack
from itertools import count
from random import Random

import accordant
import pytest
from accordant.emit.indexing.scans import scans
from accordant_runtime.replicated.spec_services import commands
from accordant_runtime.replicated.spec_services.rows import decoded
from accordant_runtime.replicated.spec_services.service_machine import Machine
from accordant_runtime.roster import by_role
from accordant_runtime.services.connection import Unknown
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import admit
from accordant_runtime.services.indexing import counted_tree, index_rows, index_upkeep
from accordant_runtime.services.indexing.index_positions import key_text, tie_text
from accordant_runtime.services.indexing.indexes import Indexes, Searcher
from accordant_runtime.services.sql.database import DatabaseConnection
from accordant_runtime.services.sql.transaction import Transaction

from tests.compiling import compile_text
from tests.features.data.tools import validation
from tests.services.indexed import SEARCHES, Scanning, built, random_call
from tests.services.test_databases import call, of_text, opened, sql, upgraded
from tests.services.test_databases import url as url

PLAIN = "abcdefg", range(-3, 9)
LONG = ("x" * 300 + "a", "x" * 300 + "b", "x" * 300, "é", "\0", "~", 7, b"7", ("a", 1))
HUGE = (*range(-2, 3), 2**64, -(2**64), 16**400, 16**400 + 1, 16**400 + 2, -(16**400))
VALUES = {"plain": PLAIN, "long": (LONG, HUGE)}


class Arguments(tuple):
    """Those of one call, with the clock and the picks of its last run."""

    ran = ()


class Observed:
    """The clock and picks of each run of an operation, and the operations that have scanned."""

    def __init__(self, monkeypatch):
        self.scanning = set()
        self.run = run = Declaration.run
        find = Searcher.find

        def running(service, code, name, arguments, **options):
            self.name = name
            ran = run(service, code, name, arguments, **options)
            if isinstance(arguments, Arguments):
                arguments.ran = options["now"], ran.picked
            return ran

        def finding(searcher, kind, queries, *summand):
            found = find(searcher, kind, queries, *summand)
            if not found and kind != "rows":  # which only mapped tables answer
                self.scanning.add(self.name)
            return found

        monkeypatch.setattr(Declaration, "run", running)
        monkeypatch.setattr(Searcher, "find", finding)

    async def compare(self, connection, memory, batch):
        """Make calls in one transaction, and then on the scanning code.

        Those that have to wait for the indexes take effect later, in the order of the answers.
        """
        answered = []

        async def make(name, arguments):
            try:
                answered.append((name, arguments, await connection.call(name, arguments)))
            except Unknown as error:
                answered.append((name, arguments, error))

        busy = threading.Event()
        held = asyncio.ensure_future(connection._ask(busy.wait))
        futures = [asyncio.ensure_future(make(name, Arguments(given))) for name, given in batch]
        await asyncio.sleep(0)
        busy.set()
        await asyncio.gather(held, *futures)
        for name, arguments, result in answered:
            found = memory.run(name, arguments, *arguments.ran, run=self.run)
            expected = AssertionError if isinstance(result, Unknown) else result
            assert found == expected, (name, arguments, result)


def batch_of(service, random, values):
    return [random_call(service, random, *values) for _ in range(random.choice((1, 1, 12)))]


@pytest.mark.slow
@pytest.mark.parametrize("values", VALUES)
def test_indexed_calls_return_what_scans_do(url, values, monkeypatch):
    service = built()
    random = Random(1)
    observed = Observed(monkeypatch)

    async def main():
        memory = Scanning(service)
        async with opened(service, url) as connection:
            for _ in range(120):
                await observed.compare(
                    connection, memory, batch_of(service, random, VALUES[values])
                )

    asyncio.run(main())
    assert not observed.scanning


def identity_of(url, table="searches__store"):
    return json.loads(sql(url, f"SELECT value FROM {table} WHERE id = 'identity'")[0][0])


SHARING = SEARCHES.replace(
    "where due[k] <= n by due[k]\n        if", "by (rank[k], due[k])\n        if"
)
NEXT = SHARING.replace("by (rank[k], due[k])\n        if", "by (due[k], rank[k])\n        if")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("most_work", "newer", "sets"),
    [(10_000, NEXT, 2), (3, NEXT, None), (10_000, SHARING, 1)],
    ids=["kept", "dropped", "shared"],
)
def test_they_are_built_and_stay_right_beside_other_modules(
    url, most_work, newer, sets, monkeypatch
):
    """An earlier build of the spec has no indexes, and the next version has others or the same."""
    monkeypatch.setattr(index_rows, "WORK_AT_ONCE", 4)
    monkeypatch.setattr(index_upkeep, "MOST_WORK", most_work)
    services = built(indexes=False), built(), upgraded(SEARCHES, newer)
    random = Random(2)
    observed = Observed(monkeypatch)
    listed = []

    async def main():
        connections = []
        writes = []
        async with AsyncExitStack() as stack:
            for service in services:
                connections.append(await stack.enter_async_context(opened(service, url)))
                for _ in range(8):
                    at = random.randrange(len(connections))
                    memory = Scanning(services[at])
                    memory.writes = [decoded(services[at], *one) for one in writes]
                    memory.code = services[at].code(memory.writes)
                    observed.scanning.clear()
                    for _ in range(3):
                        batch = batch_of(services[at], random, PLAIN)
                        await observed.compare(connections[at], memory, batch)
                    assert at == 0 or not observed.scanning
                    writes = [portable(services[at], one) for one in memory.writes]
                    await connections[at]._ask(lambda: None)
                    listed.append(len(identity_of(url).get("indexes", ())))

    asyncio.run(main())
    assert listed[0] == 0
    assert (listed[-1] if listed == sorted(listed) else None) == sets
    assert identity_of(url)["format"] == 4


def portable(service, write):
    return write.variable, service.codec.encode(write.keys), service.codec.encode(write.value)


SMALL = """protocol Small
opaque Key
enum Stage: Waiting, Done
request Go(key: Key)
service Store:
    stage: map Key to option Stage
    operation put(key: Key): stage[key] := some Waiting
    operation waiting(): int = size({k in stage where stage[k] = some Waiting})
role Client:
    async on request Go(key):
        await Store.put(key)
        await Store.waiting()
"""


@pytest.mark.ci
def test_a_version_that_cannot_read_a_newer_row_never_answers_without_it(url):
    newer = SMALL.replace("Waiting, Done", "Waiting, Done, Held").replace(
        ":= some Waiting", ":= some Held"
    )

    async def main():
        async with opened(of_text(SMALL), url) as old:
            await old.call("put", ("a",))
            async with opened(upgraded(SMALL, newer), url) as new:
                assert await old.call("waiting", ()) == 1
                await new.call("put", ("a",))
                with pytest.raises(Exception, match="newer version"):
                    await old.call("waiting", ())
                await old.call("put", ("a",))
                await old.call("put", ("b",))
                assert await old.call("waiting", ()) == await new.call("waiting", ()) == 2

    asyncio.run(main())


@pytest.mark.slow
def test_rows_that_are_written_by_hand_reach_the_indexes(url):
    table = "small__store__stage"
    everything = "DELETE FROM" if url.startswith("sqlite") else "TRUNCATE"

    async def main():
        async with opened(of_text(SMALL), url) as connection:
            await connection.call("put", ("a",))
            indexes = connection._upkeep.layout.table
            assert sql(url, f"""SELECT id FROM "{indexes}" WHERE id LIKE '%?%'""") == []
            for change, waiting in (
                (f"""INSERT INTO {table} VALUES ('"b" ', '"b"', '"Waiting"')""", 2),
                (f"""INSERT INTO {table} VALUES ('"c" ', '"c"', '"Waiting"')""", 3),
                (f"""UPDATE {table} SET value = '"Done"' WHERE key = '"a"'""", 2),
                (f"""DELETE FROM {table} WHERE key = '"b"'""", 1),
                (f"{everything} {table}", 0),
            ):
                sql(url, change)
                assert await connection.call("waiting", ()) == waiting

    asyncio.run(main())


TWO_SETS = """protocol Two
opaque Key
request Go(key: Key)
service Store:
    open: set Key
    done: set Key
    operation put(key: Key):
        open += key
        done += key
    operation sizes(): (int, int) = (size(open), size(done))
role Client:
    async on request Go(key):
        await Store.put(key)
        await Store.sizes()
"""


def load_both_sets(url):
    """Add the same key to both sets; in PostgreSQL, in one transaction."""
    row = """('"a" ', '"a"', 'true')"""
    inserts = [f"INSERT INTO two__store__{name} VALUES {row}" for name in ("open", "done")]
    for text in inserts if url.startswith("sqlite") else ["; ".join(inserts)]:
        sql(url, text)


@pytest.mark.regression
@pytest.mark.ci
def test_one_load_can_write_a_key_in_several_tables(url):
    assert call(of_text(TWO_SETS), url, "sizes") == (0, 0)
    load_both_sets(url)
    assert call(of_text(TWO_SETS), url, "sizes") == (1, 1)


@pytest.mark.regression
def test_no_key_that_is_written_by_hand_passes_for_other_work(url):
    call(of_text(SMALL), url, "put", "?build ")
    sql(url, "DELETE FROM small__store__stage")
    assert call(of_text(SMALL), url, "waiting") == 0


@pytest.mark.ci
def test_several_connections_share_the_work(url, monkeypatch):
    monkeypatch.setattr(index_rows, "WORK_AT_ONCE", 5)
    rows = ", ".join(f"""('"{n}" ', '"{n}"', '"Waiting"')""" for n in range(100))

    async def main():
        async with AsyncExitStack() as stack:
            connections = [
                await stack.enter_async_context(opened(of_text(SMALL), url)) for _ in range(3)
            ]
            sql(url, f"INSERT INTO small__store__stage VALUES {rows}")
            return await asyncio.gather(*(one.call("waiting", ()) for one in connections))

    monkeypatch.delattr(Transaction, "scan")
    assert asyncio.run(main()) == [100, 100, 100]


def test_a_node_starts_while_others_keep_leaving_work(tmp_path, monkeypatch):
    url = f"sqlite:///{tmp_path}/s.db"
    call(of_text(SMALL), url, "put", "a")
    index_work = DatabaseConnection._index_work
    steps = count()

    def after_a_write(*arguments):
        n = next(steps)
        assert n < 10
        sql(url, f"""INSERT INTO small__store__stage VALUES ('"{n}" ', '"{n}"', '"Waiting"')""")
        return index_work(*arguments)

    monkeypatch.setattr(DatabaseConnection, "_index_work", after_a_write)
    assert call(of_text(SMALL), url, "waiting") == 1 + next(steps)


def test_an_identity_of_the_first_format_is_migrated_when_it_is_opened(tmp_path):
    url = f"sqlite:///{tmp_path}/s.db"
    call(of_text(), url, "add")
    new = identity_of(url, "tally__store")
    assert new["format"] == 4
    sql(url, """UPDATE tally__store SET value = replace(value, '"format":4', '"format":1')""")
    assert identity_of(url, "tally__store")["format"] == 1
    assert call(of_text(), url, "add") == 2
    assert identity_of(url, "tally__store") == new


# --- Raft ---


def machine_of(*services):
    machine = Machine({one.module.SPEC_SHA256: one.module for one in services}, "Store", 0)
    stored = None
    for service in services:
        identity, _ = admit(service, stored, None)
        stored = identity.text
    nodes = by_role(service.module, service.cluster)
    machine.become(commands.About(identity, nodes), [], nodes if services[1:] else None)
    return machine


def served(machine, service, name, arguments):
    head = service.module.SPEC_SHA256, machine.about.identity.instance, False
    encoded = [[name, service.codec.encode(arguments)]]
    return machine._serve(commands.Write(*head, encoded), b"", True)


@pytest.mark.slow
@pytest.mark.parametrize("keys", ["abcdefghijkl", (1, 1.0, True, 2, "2", 10, ("a",))])
def test_replicas_with_and_without_indexes_stay_equal(keys, monkeypatch):
    monkeypatch.setattr(counted_tree, "WIDEST", 3)
    random = Random(3)
    observed = Observed(monkeypatch)
    indexed = machine_of(built())
    scanning = machine_of(built(indexes=False))
    scanning._indexes._searcher.failed = True
    for step in range(700):
        one = random_call(built(), random, keys)
        expected = served(scanning, built(indexes=False), *one)
        observed.scanning.clear()
        assert repr(served(indexed, built(), *one)) == repr(expected), one
        assert not observed.scanning
        if step % 200 == 199:  # as from a snapshot
            indexed.become(indexed.about, list(indexed.encoded_rows()), None)


@pytest.mark.ci
def test_on_raft_they_follow_the_writes_of_the_previous_version(monkeypatch):
    services = built(), upgraded(SEARCHES, NEXT)
    random = Random(4)
    observed = Observed(monkeypatch)
    indexed = machine_of(*services)
    scanning = machine_of(*services)
    scanning._indexes._searcher.failed = True
    for _ in range(500):
        service = random.choice(services)
        one = random_call(service, random, *PLAIN)
        expected = served(scanning, service, *one)
        observed.scanning.clear()
        assert served(indexed, service, *one) == expected, one
        assert not observed.scanning


@pytest.mark.ci
def test_a_counted_tree_agrees_with_a_sorted_list(monkeypatch):
    monkeypatch.setattr(counted_tree, "WIDEST", 3)
    random = Random(5)
    tree = counted_tree.CountedTree()
    ranks = {}
    for step in range(3000):
        text, start, stop = (f"{random.randrange(200):03}" for _ in range(3))
        if text in ranks:
            tree.remove(text)
            del ranks[text]
        elif step % 1000 < 600:
            ranks[text] = str(random.random())
            tree.add(text, ranks[text])
        inside = sorted(one for one in ranks if start <= one < stop)
        assert tree.count(start, stop) == len(inside)
        assert tree.first(start, stop) == next(iter(inside), None)
        assert tree.best(start, stop) == min(inside, key=ranks.get, default=None)


def test_positions_sort_as_their_values():
    numbers = [*HUGE, 15, 16, 255, 256, -15, -16, 16**15, 16**16, -(16**15), -(16**16)]
    texts = ["", "\0", "a", "a\0", "ab", "b", "é", "\ud83d", "\uffff", "\U0001f600"]
    pairs = [(number, text) for number in numbers for text in texts]
    assert sorted(pairs, key=key_text) == sorted(pairs)
    lists = [(), (0,), (0, 0), (0, 1), (1,), (-1, 5)]
    assert sorted(lists, key=tie_text) == sorted(lists)


# --- cost ---


@pytest.mark.slow
def test_a_search_reads_few_of_many_rows(url, monkeypatch):
    service = built()
    scanned = set()
    stage = service.module.Stage.WAITING
    version = service.module.Version(1)
    scan = Transaction.scan

    def scanning(rows, table, prefix):
        scanned.add(table.variable)
        return scan(rows, table, prefix)

    async def costs(connection, keys):
        tasks = []
        for key in keys:
            writes = ("add", (key, key)), ("put", (key, 0, stage, key)), ("join", (0, key))
            writes += ("pair", (key, 1)), ("cell", (key, 1)), ("rate", (key, key, version))
            tasks += [asyncio.ensure_future(connection.call(*one)) for one in writes]
        await asyncio.gather(*tasks)
        run = connection._database.run
        found = Counter()

        def counting(statements):
            results = run(statements)
            found[name] += sum(map(len, results))
            return results

        connection._database.run = counting
        random = Random(0)
        for _ in range(150):
            name, arguments = random_call(service, random, range(4))
            if name not in ("reset", "fail"):
                found[name, "calls"] += 1
                await connection.call(name, arguments)
        connection._database.run = run
        return max(found[n] / found[n, "calls"] for n in service.operations if found[n, "calls"])

    async def main():
        async with opened(service, url) as connection:
            assert await costs(connection, range(300)) < 60

    monkeypatch.setattr(Transaction, "scan", scanning)
    asyncio.run(main())
    assert scanned == {"needs"}  # only the entry of one element


CHANGING = """protocol Changing
request Go(n: int)
service Store:
    numbers: set int
    rank: map int to int
    ties: map int to int
    groups: map int to set int
    logs: map int to list int
    operation grow(n: int): int:
        numbers += size(numbers)
        return size(numbers)
    operation group(n: int): int:
        groups[size(groups[0]) % 2] += n
        groups[1] := {size(groups[1]), n}
        return size(groups[0]) + size(groups[1])
    operation log(n: int): int:
        logs[n] += [size({k in numbers where len(logs[k]) = 0})]
        return size({k in numbers where len(logs[k]) = 0})
    operation rerank(n: int):
        for k in numbers: rank[k] := k + n
        for k in numbers: ties[k] := size({j in numbers where rank[j] = k})
role Client:
    async on request Go(n):
        await Store.grow(n)
        await Store.group(n)
        await Store.log(n)
        await Store.rerank(n)
"""


@pytest.mark.slow
def test_searches_follow_each_write_of_their_operation_once(tmp_path, monkeypatch):
    service = built(CHANGING)
    observed = Observed(monkeypatch)
    entry = Indexes.entry
    computed = count()

    def counting(*arguments):
        next(computed)
        return entry(*arguments)

    async def main():
        memory = Scanning(service)
        async with opened(service, f"sqlite:///{tmp_path}/s.db") as connection:
            calls = [(name, (n,)) for n in range(30) for name in ("grow", "group", "log")]
            await observed.compare(connection, memory, calls)
            monkeypatch.setattr(Indexes, "entry", counting)
            await observed.compare(connection, memory, [("rerank", (1,))])

    asyncio.run(main())
    assert not observed.scanning
    assert next(computed) <= 2 * 30


@pytest.mark.slow
def test_a_bucket_lists_without_a_scan(url, monkeypatch):
    text = "protocol Log\ncounter Seq\nrequest Go(seq: Seq)\nservice Store: Bucket of Seq to int\n"
    text += "role Client:\n    async on request Go(seq):\n        await Store.put(seq, 1)\n"
    text += "        await Store.delete(seq)\n        await Store.next_key(none)\n"
    monkeypatch.delattr(Transaction, "scan")

    async def main():
        async with opened(of_text(text), url) as connection:
            await asyncio.gather(*(connection.call("put", (key, 1)) for key in (100, 9, 10, 11)))
            await connection.call("delete", (11,))
            return [await connection.call("next_key", (key,)) for key in (None, 9, 10, 100)]

    assert asyncio.run(main()) == [9, 10, 100, None]
    assert not list(scans(compile_text(text).protocol))


# --- the compiler ---


def with_operation(body, result="bool"):
    return f"""protocol P
opaque Key
request Go(key: Key, n: int)
service Store:
    open: set Key
    due: map Key to int
    rank: map Key to int
    parent: map Key to option Key
    operation go(key: Key, n: int): {result}:
        open += key
        due[key] := n
        return {body}
role Client:
    async on request Go(key, n): await Store.go(key, n)
"""


@pytest.mark.parametrize(
    ("body", "advice"),
    [
        ("any(due[k] * n = 4 for k in open)", r"no index can test `due\[k\] \* n = 4`"),
        ("(first k in open where due[k] < n by rank[k]) is some", "is no bound on the key"),
        ("any(due[k] < n and rank[k] < n for k in open)", "can bound one value"),
        ("(first k in open by due[k] * n) is some", r"store `due\[k\] \* n` for each element"),
        ("size({due[k] for k in open}) > 1", "no values made of them"),
        ("sum(due[k] for k in open) > 1", "keep the total in a variable"),
    ],
)
def test_build_names_a_scan_and_the_form_that_avoids_it(body, advice):
    [(_, variable, span, note)] = scans(compile_text(with_operation(body)).protocol)
    assert (variable, span.line) == ("open", 12)
    assert re.search(advice, note)


@pytest.mark.ci
def test_build_names_only_the_scans_that_remain():
    notes = [note for *_, note in scans(compile_text(SEARCHES).protocol)]
    assert {re.match(r"`Store\.(\w+)", note)[1] for note in notes} == {"reset", "urgent"}


@pytest.mark.slow
@pytest.mark.parametrize(
    "text",
    [
        with_operation("first k in open where due[k] <= n by due[k]", "option Key"),
        with_operation("size({k in open where due[k] < n}) + size(parent)", "int"),
    ],
    ids=["first", "size"],
)
def test_the_validator_confirms_code_with_searches(text):
    assert validation(text) == "validated"


@pytest.mark.regression(but=["unchanged"])
@pytest.mark.slow(only=["unchanged"])
@pytest.mark.ci
@pytest.mark.parametrize(
    ("old", "new", "status"),
    [
        ("", "", "validated"),
        ('[("<=", n)]', '[("<", n)]', "differs"),
        ("return [[], [self.due.get(_element, 0)]]", "return [[], [0]]", "differs"),
        ('"ascending"', '"descending"', "unknown"),
    ],
    ids=["unchanged", "query", "entry", "table"],
)
def test_an_edit_that_only_an_index_sees_is_not_validated(old, new, status, tmp_path):
    spec = tmp_path / "p.accord"
    module = tmp_path / "p.py"
    spec.write_text(with_operation("any(due[k] <= n for k in open)"))
    accordant.build(spec, output=tmp_path, unproved=True)
    assert old in module.read_text()
    module.write_text(module.read_text().replace(old, new))
    assert accordant.validate(module).status == status
