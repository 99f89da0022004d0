"""Code as a Python programmer writes it: parts of tuples, tested options, assigned locals, `fresh`
in a procedure, and one handler for several senders. The interpreter confirms each result.
"""

from textwrap import indent

import pytest
from accordant.interpreter import Machine, Spec, search

from tests.compiling import compile_text
from tests.features.data.tools import code_of, error_of, validation, verified
from tests.interpreter.test_meaning import source

TASK = """opaque Id
counter Round
record Row(n: int)
request Go
output Out(n: int)
service Store:
    operation get(n: int): option int = some n if n > 0 else none
    operation clamp(n: int): int:
        let result = n
        if result > 5: result := 5
        return result
role Node single:
    pair: (int, list int) = (1, [2])
    number: option int = some 3
    round: option Round = some zero
    numbers: option set int = some {{1, 2}}
    items: option list int = some [4, 5]
    rows: map int to option Row
    ids: set Id
    function twice(n: int): int = 2 * n
    procedure make(count: bool):
        let id = fresh Id
        if count: ids += id
    procedure make_two():
        make(true)
        make(true)
    async procedure count_to(end: int): int:
        let n = 0
        while n < end:
            n += 1
            await sleep(1)
        return n
    async on request Go when not started:
        started := true
{}
    durable started: bool
"""

ROWS = ["rows[1] := some Row(7)", "rows[2] := some Row(8)", "await sleep(1)"]
FIRST = "let next = first id in rows by id"

RESULTS = {
    "parts of a tuple": (["output Out(pair[0] + pair[-1][0])"], 3),
    "a part in a filter": (["output Out(size({k in {(1, 2), (2, 2)} where k[0] = 1}))"], 1),
    "an assigned part": (
        ["pair[0] += 4", "pair[1][0] := 1", "output Out(pair[0] + pair[1][0])"],
        6,
    ),
    "an early return": (["let n = await Store.get(2)", "if n is none: return", "output Out(n)"], 2),
    "an option across an await": (
        ["let n = number", "if n is none: return", "await sleep(1)", "output Out(twice(n))"],
        6,
    ),
    "arithmetic and comparisons": (
        [
            "if number is none or round is none: return",
            "number += 1",
            "if number > 3 and 4 = number and number != 5 and number = some 4 and round < 1:",
            "    output Out(max(number, 1) - -number + number * 2)",
        ],
        16,
    ),
    "collections": (
        [
            "if numbers is none or items is none: return",
            "numbers += 3",
            "if 3 in numbers: output Out(size(numbers - {1}) + items[1] + len(items[1:]))",
        ],
        8,
    ),
    "a default": (
        [
            "let a = number if number is some else 0",
            "let b = {} if numbers is none else numbers",
            "output Out(a + size(b))",
        ],
        5,
    ),
    "continue": (
        [
            "for n in [some 1, none, some 2]:",
            "    if n is none: continue",
            "    pair[0] += n",
            "    await sleep(1)",
            "output Out(pair[0])",
        ],
        4,
    ),
    "the row of first": ([*ROWS, FIRST, "if next is some id: output Out(rows[id].n)"], 7),
    "the same after a return": (
        [*ROWS, FIRST, "if next is none: return", "rows[next].n += 2", "output Out(rows[next].n)"],
        9,
    ),
    "the same after a branch that changes it": (
        [
            *ROWS,
            FIRST,
            "if next is none: return",
            "if rows[next].n > 5: rows[next].n := 5",
            "output Out(rows[next].n)",
        ],
        5,
    ),
    "the row of a filter": (
        [
            *ROWS,
            "match first id in {2, 3} where rows[id] is some by id:",
            "    case some id: output Out(rows[id].n)",
            "    case none: pass",
        ],
        8,
    ),
    "the rows of pick and max": (
        [
            *ROWS,
            "pick id in {k in rows where k < 2}",
            "let last = max(rows)",
            "output Out(rows[id].n + rows[last].n)",
        ],
        15,
    ),
    "a local in a branch": (["let n = 1", "if number is some: n += number", "output Out(n)"], 4),
    "a local in a loop": (
        ["let n = 0", "for i in [1, 2]:", "    await sleep(1)", "    n += i", "output Out(n)"],
        3,
    ),
    "a local of a procedure": (
        ["let n = await count_to(1)", "n := await count_to(n + 1)", "output Out(n)"],
        2,
    ),
    "a local of an operation": (["let n = await Store.clamp(9)", "output Out(n)"], 5),
    "a local out of a retry": (
        [
            "let n = 0",
            "while n = 0:",
            "    try: n := await Store.clamp(2)",
            "    except Unknown: pass",
            "output Out(n)",
        ],
        2,
    ),
    "parts of locals": (
        [
            "let (row, xs, s) = (Row(1), [1], {1})",
            "row.n += 1",
            "xs.append(5)",
            "xs[0] := 2",
            "s += 2",
            "await sleep(1)",
            "output Out(row.n + xs[0] + xs[1] + size(s))",
        ],
        11,
    ),
    "a filled local": (
        [
            "let n = await Store.get(0)",
            "if n is none: n := some 6",
            "await sleep(1)",
            "output Out(n)",
        ],
        6,
    ),
    "locals with types": (
        [
            "let found: option int = none",
            "let seen: set int = {}",
            "let extra: map int to int = {}",
            "for i in [0, 2]:",
            "    let answer: option int = await Store.get(i)",
            "    seen += i",
            "    extra[i] += 1",
            "    if answer is some: found := answer",
            "if found is some: output Out(found + size(seen) + extra[2])",
        ],
        5,
    ),
    "fresh in procedures": (["make(false)", "make_two()", "output Out(size(ids))"], 2),
}


def task(lines):
    return TASK.format(indent("\n".join(lines), " " * 8))


def spec(lines):
    return f"protocol Ordinary\n{task(lines)}"


@pytest.mark.parametrize("name", RESULTS)
def test_the_interpreter_gives_the_result(name):
    lines, result = RESULTS[name]
    compile_text(spec(lines))
    claim = f"safety s: not output Out({result})"
    assert search(Machine(Spec(source(task(lines) + claim))), work=400_000).violation is not None


CHECKED_IN_CI = (
    "arithmetic and comparisons",
    "the same after a return",
    "a local out of a retry",
    "fresh in procedures",
)


@pytest.mark.slow(but=["a local out of a retry"])
@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=pytest.mark.ci if name in CHECKED_IN_CI else pytest.mark.slow)
        for name in RESULTS
    ],
)
def test_so_do_the_model_and_the_code(name, tmp_path):
    lines, result = RESULTS[name]
    scenario = f"scenario once:\n    Node: request Go\n    ...\n    expect output Out({result})\n"
    assert verified(spec(lines) + scenario, tmp_path, only=["once"]).ok
    assert validation(spec(lines)) == "validated"


@pytest.mark.ci
def test_no_literal_is_tested_again_after_an_await():
    text = spec(["let n = some 1", "await sleep(1)", "output Out(n)"])
    assert "1 is not None" not in code_of(text)
    assert validation(text) == "validated"


USE = "output Out(n)"
TESTED = ["let n = number", "if n is none: return"]
FOUND = "if next is some id: output Out(rows[id].n)"

REFUSED = {
    "an index that varies": (["output Out(pair[pair[0]])"], "a constant from 0 to 1"),
    "an index beyond the end": (["output Out(pair[2])"], "a constant from 0 to 1"),
    "another type": (["let n: bool = 1"], "should be of type bool"),
    "another type of answer": (["let n: int = await Store.get(1)"], "should be of type int"),
    "another fresh type": (["let n: int = fresh Id"], "should be of type int"),
    "no test": (["output Out(number)"], "E201"),
    "a variable after an await": (
        ["if number is none: return", "await sleep(1)", "output Out(number)"],
        "E201",
    ),
    "an emptied local": ([*TESTED, "n := number if started else none", USE], "E201"),
    "emptied by an earlier pass": (
        [*TESTED, "while started:", f"    {USE}", "    await sleep(1)", "    n := none"],
        "E201",
    ),
    "emptied by an earlier element": (
        [*TESTED, "for _ in [1, 2]:", f"    {USE}", "    await sleep(1)", "    n := none"],
        "E201",
    ),
    "emptied by a loop": (
        [*TESTED, "while started:", "    n := none", "    await sleep(1)", USE],
        "E201",
    ),
    **{
        f"emptied by a try, and used {where}": (
            [*TESTED, "try:", "    n := none", "    await Store.get(1)", "    n := some 1", *rest],
            "E201",
        )
        for where, rest in (
            ("in except", [f"except Unknown: {USE}"]),
            ("afterwards", ["except Unknown: pass", USE]),
        )
    },
    "emptied under an outline": (
        [*TESTED, "invariant twice(n) > 0", "n := none", "await sleep(1)"],
        "E201",
    ),
    "an assigned key": (
        ["let id = 1", "if rows[id] is none: return", "id += 1", "output Out(rows[id].n)"],
        "E212",
    ),
    "an assigned result": ([FIRST, "next := some 1", FOUND], "E212"),
    "a row after a write": ([FIRST, "rows[1] := none", FOUND], "E212"),
    "a row after a branch that writes": ([FIRST, "if started: rows[1] := none", FOUND], "E212"),
    "a row that only one branch sets": (
        [FIRST, "if started: rows[1] := some Row(1)", "output Out(rows[1].n)"],
        "E212",
    ),
    "a row after an await": ([FIRST, "await sleep(1)", FOUND], "E212"),
    "the row of a default": (["let id = min(rows, default=0)", "output Out(rows[id].n)"], "E212"),
    "the row of another set": (["let next = first id in {1} by id", FOUND], "E212"),
    "a local in a parallel loop": (["let n = 0", "for i in {1}: n += i"], "use `sum`"),
    "a local in a pass that skips": (
        ["let n = 0", "for i in {1, 2}:", "    n += 1", "    if i = 1: await sleep(1)"],
        "assignment to a local",
    ),
    "a loop's variable": (["for i in [1]:", "    i := 2", "    await sleep(1)"], "immutable"),
    "fresh in a parallel loop": (["for _ in {1}: make_two()"], "`make_two` uses `fresh`"),
}


@pytest.mark.parametrize("name", REFUSED)
def test_it_is_refused(name):
    lines, message = REFUSED[name]
    assert message in error_of(spec(lines))


@pytest.mark.slow
@pytest.mark.parametrize(("bound", "status"), [(2, "proved"), (1, "refuted")])
def test_an_outline_is_about_the_present_value_of_a_local(bound, status, tmp_path):
    text = f"""protocol Tries
request Go
role Node single:
    async on request Go:
        let tries = 0
        invariant tries <= {bound}
        while tries < 2:
            tries += 1
            await sleep(1)
"""
    assert verified(text, tmp_path).status == status


BOOTING = """protocol Booting
opaque Boot
message Register(boot: Boot)
role Controller single:
    on Register(_): pass
role Broker:
    procedure register():
        let id = fresh Boot
        send Register(id) to Controller
    on start: register()
    on recover: register()
invariant used: forall id: Boot: sent Register(id) implies id in Boot.used
safety own: forall id: Boot, a, b: Broker:
    sent Register(id) from a and sent Register(id) from b implies a = b
"""

SENDERS = """protocol Senders
request Go
message Store
message Stored
message Thanks
role Replica:
    on Store{}: reply Stored
    on Thanks: pass
role Writer:
    on request Go: broadcast Store to Replica
    on Stored: reply Thanks
role Reader:
    on request Go: broadcast Store to Replica
    on Stored: reply Thanks
role Auditor:
    own: set Auditor
    on request Go: send Store to self
    on Store from auditor: own += auditor
safety asked: forall r: Replica, n: Reader: sent Stored from r to n implies sent Store from n to r
"""


SEARCHES = """protocol Searches
opaque Folder
opaque Id
request Go(f: Folder, n: int)
output Out(n: int)
record Row(n: int)
service Store:
    objects: set (Folder, int)
    due: map int to option int
    rows: map (int, int) to option Row
    ids: set Id
    procedure make():
        let id = fresh Id
        ids += id
    operation add(f: Folder, n: int):
        objects += (f, n)
        due[n] := some n
        rows[n, n] := some Row(n)
        if n > 0: make()
    operation least(f: Folder): int:
        let k = first k in objects where k[0] = f by k[1]
        if k is none: return 0
        return k[1]
    operation next_due(): int:
        let id = first id in due where due[id] > 0 by due[id]
        if id is none: return 0
        due[id] += 1
        return due[id]
    operation row(): int:
        let found = first (a, b) in rows by a
        if found is some (a, b): return rows[a, b].n
        return 0
    operation total(): int = sum(due[k] for k in due)
role C:
    async on request Go(f, n) by f:
        let m = n
        await Store.add(f, m) until answered
        m += 1
        await Store.add(f, m) until answered
        try:
            let x = await Store.least(f)
        except Unknown: return
        x := await Store.next_due()
        m := await Store.row()
        let t = await Store.total()
        output Out(x + m + t)
safety s: forall k: int: Store.due[k] is some implies Store.due[k] >= k
"""


@pytest.mark.slow
def test_indexed_searches_are_proved_and_validated(tmp_path):
    assert verified(SEARCHES, tmp_path).status == "proved"
    assert validation(SEARCHES) == "validated"


@pytest.mark.slow
@pytest.mark.parametrize("text", [BOOTING, SENDERS.format("")], ids=["fresh", "senders"])
def test_shared_code_is_proved_and_validated(text, tmp_path):
    assert verified(text, tmp_path).status == "proved"
    assert validation(text) == "validated"


@pytest.mark.regression
@pytest.mark.ci
def test_the_interpreter_replays_the_copy_for_the_second_role(tmp_path):
    claim = "safety no: forall r: Replica, n: Reader: not sent Stored from r to n\n"
    assert verified(SENDERS.format("") + claim, tmp_path, only=["no"]).status == "refuted"


@pytest.mark.regression
@pytest.mark.ci
def test_the_interpreter_runs_no_copy_that_an_earlier_handler_hides():
    text = SENDERS.format(" from _: Writer: pass\n    on Store").removeprefix("protocol Senders\n")
    claim = "safety no: forall r: Replica, n: Writer: not sent Stored from r to n\n"
    assert search(Machine(Spec(source(text + claim))), work=100_000).violation is None


def test_a_shared_handler_is_a_copy_for_each_role_that_reaches_it():
    def origins(text):
        replica = compile_text(text).protocol.roles[0]
        return [f"{one.event.message.name} {one.event.sender.type}" for one in replica.handlers]

    wanted = ["Store Writer", "Store Reader", "Thanks Writer", "Thanks Reader"]
    assert origins(SENDERS.format("")) == wanted
    assert origins(SENDERS.format(" from _: Writer: reply Stored\n    on Store")) == wanted


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("on Thanks: pass", "on Thanks: pass\n    on Thanks: pass", "an earlier handler"),
        ("on Thanks: pass", "async on Thanks: await sleep(1)", "serves only one role"),
        ("own: set Auditor", "own: set Auditor\n    on Thanks: pass", "no role sends `Thanks`"),
        ("on Thanks: pass", "seen: set Writer\n    on Thanks from n: seen += n", "type Reader"),
    ],
)
def test_a_shared_handler_must_suit_its_senders(old, new, message):
    assert message in error_of(SENDERS.format("").replace(old, new))
