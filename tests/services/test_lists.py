"""Lists in a service's maps: they mean what tuples do, and a use costs what it touches."""

import asyncio
import re
from collections import Counter
from functools import cache
from random import Random

import pytest
from accordant.emit.indexing.scans import scans
from accordant_runtime.random_values import drawer
from accordant_runtime.services.connection import Unknown
from lsprotocol.types import DiagnosticSeverity

from tests.command import running
from tests.compiling import ROOT, compile_text
from tests.editor.client import editor
from tests.services import test_raft
from tests.services.test_databases import (
    COUNTER,
    ODD_KEYS,
    Keys,
    call,
    compare,
    of_text,
    opened,
    sql,
    url,
)
from tests.services.test_interleaved_reads import interrupted, with_two

__all__ = ["url"]

LISTS = (ROOT / "tests/services/specs/lists.accord").read_text()
CHEAP = {
    "extend": ("a", (1, 2)),
    "append": ("a", 1),
    "at": ("a", 3),
    "last": ("a",),
    "page": ("a",),
    "part": ("a", 2, 5),
    "is_empty": ("a",),
}


def lists():
    return of_text(LISTS, "Table")


@pytest.mark.slow
@pytest.mark.parametrize("keys", ["ab", ODD_KEYS[:3] + ODD_KEYS[-5:]], ids=["few", "odd"])
def test_calls_do_what_the_code_does_in_memory(url, keys, monkeypatch):
    assert asyncio.run(compare(lists(), url, Random(1), 300, Keys(keys), monkeypatch)) > 200


@pytest.mark.ci
def test_a_call_reads_as_much_of_a_long_list_as_of_a_shorter_one(url):
    async def main():
        async with opened(lists(), url) as connection:
            for key, length in ("short", 3), ("a", 60), ("b", 600):
                await connection.call("extend", (key, (0,) * length))
            run = connection._database.run
            cost = Counter()

            def counting(statements):
                results = run(statements)
                cost.update(trips=1, rows=sum(map(len, results)))
                return results

            async def measured(name, key):
                await connection.call(name, ("short", *CHEAP[name][1:]))  # which sets the habits
                cost.clear()
                await connection.call(name, (key, *CHEAP[name][1:]))
                return dict(cost)

            connection._database.run = counting
            for name in CHEAP:
                assert await measured(name, "a") == await measured(name, "b"), name
                assert cost["rows"] < 30
            assert (await measured("extend", "b"))["trips"] == 2

    asyncio.run(main())


@pytest.mark.ci
def test_concurrent_appends_get_a_position_each(url):
    async def append(number):
        async with opened(lists(), url) as connection:
            return [await connection.call("append", ("a", -number)) for _ in range(10)]

    async def main():
        return await asyncio.gather(*map(append, range(3)))

    lengths = asyncio.run(main())
    stored, _ = call(lists(), url, "whole", "a")
    assert len(stored) == 30
    for number, own in enumerate(lengths):
        assert [at + 1 for at, one in enumerate(stored) if one == -number] == own


@pytest.mark.slow
def test_a_missing_row_fails_the_calls_that_need_it(tmp_path):
    place = f"sqlite:///{tmp_path}/s.db"
    call(lists(), place, "extend", "a", (5, 6, 7))
    sql(place, "DELETE FROM lists__table__ledger WHERE value = '[6]'")
    assert call(lists(), place, "last", "a") == 7
    for operation in "whole", "page":
        with pytest.raises(Unknown, match="lacks a position"):
            call(lists(), place, operation, "a")


COMPARED = """protocol Work
request Go(n: int)
service Store:
    open: set int
    queue: map int to list int
    sizes: list int
    operation least(): option int = first k in open by k
    operation push(k: int): queue[k] += [len(queue[k])]
    operation shift(k: int): queue[k] := queue[k][1:]
    operation trim(k: int): queue[k] := queue[k][:-1]
    operation rewrite(k: int): queue[k][1] := 9
    operation measure(k: int): (int, int):
        let length = len(queue[k])
        sizes += [length]
        return (length, len(sizes))
    operation tail(k: int): list int = queue[k][1:] + sizes[-1:]
role Client:
    async on request Go(n):
        await Store.least()
        await Store.push(n)
        await Store.shift(n)
        await Store.trim(n)
        await Store.rewrite(n)
        await Store.measure(n)
        await Store.tail(n)
"""


@pytest.mark.ci
def test_a_compared_transaction_is_repeated_if_what_it_has_read_of_a_list_changes():
    def reads_sizes(text, _):
        return '__sizes"' in text and text.startswith("SELECT")

    async def test(one, other):
        async def overlapped(operation, key, length, change):
            for _ in range(length):
                await other.call("push", (key,))
            one._habits.clear()
            meanwhile = other.call(change, (key,))
            return await interrupted(one, (operation, (key,)), meanwhile, before=reads_sizes)

        assert one._compares
        assert await overlapped("tail", 0, 4, "rewrite") == (9, 2, 3)
        assert await overlapped("measure", 1, 0, "push") == (1, 1)
        assert await overlapped("measure", 2, 3, "push") == (4, 2)
        assert await overlapped("measure", 3, 3, "shift") == (2, 3)
        assert await overlapped("measure", 4, 3, "trim") == (2, 4)

    with_two(COMPARED, test)


@pytest.mark.ci
def test_raft_does_what_the_code_does_without_copying_a_list(tmp_path, monkeypatch):
    service = lists()
    monkeypatch.setattr(test_raft, "declared", lambda _: service)
    log = test_raft.Log(service.module)
    encode = service.codec.encode
    random = Random(2)
    code = service.code()
    writes = []
    for number in range(600):
        operation = random.choice(list(service.operations.values()))
        arguments = tuple(drawer(s, {}, Keys("ab"))(random) for s in operation.parameters.values())
        outcome = log.call(operation.name, *encode(arguments))
        try:
            ran = service.run(code, operation.name, arguments)
        except Exception:
            assert "it raised" in str(outcome)
            code = service.code(writes)
        else:
            assert outcome == [encode(ran.result)]
            writes += ran.writes
        if number == 300:  # from here on, a server that began with a snapshot must reply alike
            capture = log.snapshots.capture(log.machines[0])
            log.machines.append(asyncio.run(log.restored(capture, tmp_path, most=10**6)))
    machine = log.machines[0]
    assert test_raft.variables(machine._code) == test_raft.variables(code)

    log.call("append", "a", 1)
    before = machine._code.ledger["a"]
    log.call("append", "a", 1)
    assert machine._code.ledger["a"]._added is before._added
    assert type(machine._code._log_items) is list


# --- the notes ---


def test_only_the_uses_of_a_whole_list_get_a_note():
    noted = {
        re.match(r"`Table\.(\w+)", one.message)[1] for one in scans(compile_text(LISTS).protocol)
    }
    assert noted == lists().operations.keys() - CHEAP.keys() - {"fail"}


@cache
def notes_on(body):
    text = f"""protocol P
opaque Key
record Account(total: int, entries: list int)
request Go(k: Key)
service Store:
    ledger: map Key to list int
    primed: map Key to list int = [1]
    log: list int
    accounts: map Key to option Account
    open: set Key
    late: set Key
    answer: bool
    operation go(k: Key):
        {body}
        log += [1]
role Client:
    async on request Go(k): await Store.go(k)
"""
    return [one.message.partition("; ")[2] for one in scans(compile_text(text).protocol)]


@pytest.mark.parametrize(
    ("written", "advice", "followed"),
    [
        ("primed[k] += [1]", "start empty", "ledger[k] += [1]"),
        ("answer := log = []", "compare `len(log)` with 0", "answer := len(log) = 0"),
        ("answer := sum(x for x in ledger[k]) > 0", "keep the total", None),
        ("answer := 1 in ledger[k]", "in a set too", "answer := k in open"),
        ("answer := any(x > 0 for x in ledger[k])", "in a set too", None),
        (
            "answer := size(set(ledger[k])) > 1",
            "`ledger[k][-20:]`",
            "answer := size(set(ledger[k][-20:])) > 1",
        ),
        ("let old = ledger[k]\n        ledger[k] := old + [1]", "itself", "ledger[k] += [1]"),
        ("ledger[k] := ledger[k][1:]", "only `+=`", None),
        ("if k in accounts: accounts[k].entries += [1]", "move `accounts[k].entries`", None),
        (
            "answer := any(one != k for one in open + late)",
            "search each variable by itself",
            "answer := any(one != k for one in open) or any(one != k for one in late)",
        ),
    ],
)
def test_the_advice_fits_the_use_and_removes_the_note(written, advice, followed):
    assert notes_on(written)
    assert all(advice in note for note in notes_on(written))
    assert followed is None or not notes_on(followed)


@pytest.mark.slow
def test_check_verify_and_the_editor_show_a_note_before_any_proof(tmp_path):
    spec = tmp_path / "work.accord"
    text = COUNTER.replace("    left: bool", "    left: bool\n    seen: set int")
    line = text.splitlines().index("        return total")
    text = text.replace("return total", "return sum(n for n in seen)")
    spec.write_text(f"{text}safety grows: Store.total >= 0\n")
    note = f"{spec}:{line + 1}: note: `Store.add` scans `seen`"
    for command in ["check"], ["verify", "--jobs", "1"], ["verify", "--jobs", "1"]:
        result = running.run(*command, str(spec))
        assert (result.code, result.err.count(note), result.out.count(note)) == (0, 1, 0)

    async def session():
        async with editor() as client:
            client.open(spec.as_uri(), spec.read_text())
            return await client.mistakes(spec.as_uri())

    [shown] = [one for one in asyncio.run(session()) if "scans" in one.message]
    assert (shown.range.start.line, shown.severity) == (line, DiagnosticSeverity.Information)
