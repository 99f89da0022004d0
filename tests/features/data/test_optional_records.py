"""A field of an optional record is used where a test has shown that the record is there."""

from textwrap import indent

import accordant
import pytest

from tests.compiling import compile_text
from tests.features.data.tools import error_of, statuses, validation

ROWS = """protocol Rows
enum Id: One, Two
record Note(seen: bool)
record Row(n: int, note: option Note)
request Go(a: Id, b: Id, given: option Row, flag: bool)
output Out(n: int)
service Store:
    operation ping(): bool = true
role Node:
    rows: map Id to option Row
    current: Id = One
    function has(id: Id): bool = rows[id] is some
    function positive(): set Id = {{i in rows where rows[i].n > 0}}
    procedure drop(id: Id): rows[id] := none
    procedure put(id: Id, row: option Row):
        if row is some: output Out(row.n)
        rows[id] := row
    async procedure nap(): await sleep(1)
    async on request Go(a, b, given, flag):
{}
        await Store.ping()
"""

USE = "output Out(rows[a].n)"
SHOWN = "if rows[a] is none: return"
FILTER = "let chosen = {i in rows where rows[i].n > 0}"
SUM = "output Out(sum(rows[i].n for i in chosen))"
SUM_OF_IDS = SUM.replace("chosen", "ids")


def spec(lines):
    return ROWS.format(indent("\n".join(lines), " " * 8))


KNOWN = {
    "a branch": [f"if rows[a] is some: {USE}"],
    "a pattern": [f"if rows[a] is some row and row.n > 0: {USE}"],
    "a comparison": [f"if rows[a] != none: {USE}"],
    "else": ["if rows[a] = none or flag: pass", f"else: {USE}"],
    "elif": ["if rows[a] is none: pass", f"elif rows[a].n > 0: {USE}"],
    "match": ["match rows[a]:", "    case none: pass", f"    case _: {USE}"],
    "or": ["if rows[a] is none or rows[a].n > 0: output Out(1)"],
    "a conditional": ["output Out(0 if rows[a] is none else rows[a].n)"],
    "a generator": ["output Out(sum(rows[i].n for i in Id where rows[i] is some))"],
    "a function": [f"if has(a): {USE}"],
    "require": ["require rows[a] is some", USE],
    "assert": ["assert rows[a] is some", USE],
    "pick": ["pick i in Id where rows[i] is some", "rows[i].n += 1"],
    "an early return": [SHOWN, USE],
    "a default": ["if rows[a] is none: rows[a] := some Row(0, none)", "rows[a].n += 1"],
    "a test of the copy": ["let row = rows[a]", "if row is none: return", USE],
    "a copy of the tested": [SHOWN, "let row = rows[a]", "drop(a)", "output Out(row.n)"],
    "another key is filled": [SHOWN, "rows[b] := some Row(0, none)", USE],
    "another field is assigned": [
        "if rows[a] is some and rows[a].note is some:",
        "    rows[a].n := 1",
        "    rows[a].note.seen := true",
    ],
    "a local across an await": ["require given is some", "await sleep(1)", "output Out(given.n)"],
    "a local across a loop and a try": [
        "let row = rows[a]",
        "if row is none or row.note is none: return",
        "for i in Id:",
        "    try: await Store.ping()",
        "    except Unknown: output Out(row.n)",
        "    let copy = row",
        "    if copy.note.seen: break",
    ],
    "a local across a procedure": ["require given is some", "await nap()", "output Out(given.n)"],
    "a filter of the keys": [FILTER, SUM],
    "filters of filters": [
        "let all_ids = {i in Id where rows[i] is some}",
        "let copy = all_ids",
        "let chosen = {i in copy where rows[i].n > 0} - b",
        SUM,
    ],
    "a filter in a list": ["let chosen = [i for i in [a, b] where i in rows][1:]", SUM],
    "a filter in a function": ["let chosen = positive()", SUM],
    "a filter in both branches": [FILTER, "let ids = chosen if flag else positive()", SUM_OF_IDS],
    "a filter is narrowed": [FILTER, "chosen := {i in chosen where i != a}", SUM],
    "a loop over a filter": [FILTER, "for i in chosen: rows[i].n += 1"],
    "a pick from a filter": [FILTER, "pick i in chosen where rows[i].n < 9", "rows[i].n += 1"],
    "the first of a filter": [
        FILTER,
        "if (first i in chosen by rows[i].n) is some least: output Out(rows[least].n)",
    ],
    "a quantifier over a filter": [FILTER, "if forall i in chosen: rows[i].n > 1: output Out(1)"],
    "a member of a filter": [FILTER, "if a not in chosen: return", USE],
    "a filter and another variable": [FILTER, "current := a", SUM],
    "twice in a loop": [
        "for i in Id:",
        "    if rows[i] is some:",
        "        rows[i].n += 1",
        "        rows[i].note := none",
        "        output Out(rows[i].n)",
    ],
}

UNKNOWN = {
    "no test": [USE],
    "another key": [f"if rows[b] is some: {USE}"],
    "the wrong branch": ["if rows[a] is some: pass", f"else: {USE}"],
    "after the branch": ["if rows[a] is some: pass", USE],
    "a disjunction": [f"if rows[a] is some or flag: {USE}"],
    "a negated conjunction": ["if rows[a] is none and flag: return", USE],
    "an unequal value": [f"if rows[a] != some Row(0, none): {USE}"],
    "iff": ["if rows[a] is some iff rows[a].n > 0: pass"],
    "a key that may be equal is emptied": [SHOWN, "rows[b] := none", USE],
    "any option is assigned": [SHOWN, "rows[a] := given", USE],
    "the map is reset": [SHOWN, "rows := {}", USE],
    "clear": [SHOWN, "clear rows[i] where i = b", USE],
    "a procedure": [SHOWN, "drop(b)", USE],
    "a second call": ["put(a, some Row(0, none))", "put(a, given)", USE],
    "one branch empties it": [SHOWN, "if flag: rows[b] := none", USE],
    "a loop empties it": [SHOWN, "for i in {b}: rows[i] := none", USE],
    "a loop may not run": ["for i in {b} - a: rows[i] := some Row(0, none)", USE],
    "the key changes": ["require rows[current] is some", "current := b", "rows[current].n := 1"],
    "a stale copy": ["let row = rows[a]", "drop(b)", f"if row is some: {USE}"],
    "an inner option is emptied": [
        "if rows[a] is some and rows[b] is some and rows[a].note is some:",
        "    rows[b].note := none",
        "    rows[a].note.seen := true",
    ],
    "a copy across an await": [
        "let row = given",
        "await nap()",
        "if row is some: output Out(given.n)",
    ],
    "an await": [SHOWN, "await sleep(1)", USE],
    "an awaited value": [SHOWN, "let ok = await Store.ping()", USE],
    "except": [SHOWN, "try: await Store.ping()", f"except Unknown: {USE}"],
    "a second pass": [SHOWN, "while flag:", f"    {USE}", "    await sleep(1)"],
    "a second pass of for": [SHOWN, "for i in Id:", f"    {USE}", "    await sleep(1)"],
    "an outline": [SHOWN, "invariant rows[a].n >= 0"],
    "a filter and a write": [FILTER, "rows[b] := none", SUM],
    "a filter and clear": [FILTER, "clear rows[i] where i = b", SUM],
    "a filter and a procedure": [FILTER, "drop(b)", SUM],
    "a filter and a write in a branch": [FILTER, "if flag: drop(b)", SUM],
    "a filter and a write in a loop": [FILTER, "for i in chosen: rows[i] := none", SUM],
    "a filter and an await": [FILTER, "await sleep(1)", SUM],
    "a filter and except": [FILTER, "try: await Store.ping()", f"except Unknown: {SUM}"],
    "a filter in a second pass": [
        FILTER,
        "for i in chosen:",
        "    rows[i].n := 1",
        "    await nap()",
    ],
    "a filter is replaced": [FILTER, "chosen := {a}", SUM],
    "a filter is replaced in a branch": [FILTER, "if flag: chosen := {a}", SUM],
    "a filter grows": [FILTER, "chosen += a", SUM],
    "a filter in one branch": [FILTER, "let ids = chosen if flag else {a}", SUM_OF_IDS],
    "a union with a filter": [FILTER, "let ids = chosen + {a}", SUM_OF_IDS],
    "the complement of a filter": [FILTER, "let ids = Id - chosen", SUM_OF_IDS],
    "an image of a filter": [FILTER, "let ids = {a for i in chosen}", SUM_OF_IDS],
    "no member of a filter": [FILTER, f"if a not in chosen: {USE}"],
    "perhaps a member of a filter": [FILTER, f"if a in chosen or flag: {USE}"],
    "a filter of a copy": [
        "let copy = rows",
        "let chosen = {i in copy where true}",
        "copy[a] := none",
        "output Out(sum(copy[i].n for i in chosen))",
    ],
    "an assumption": ["assume rows[a] is some", USE],
}


@pytest.mark.parametrize("name", KNOWN)
def test_the_option_is_known(name):
    compile_text(spec(KNOWN[name]))


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    "name",
    [
        "assert",
        "twice in a loop",
        "filters of filters",
        "a pick from a filter",
        *(name for name in KNOWN if "across" in name),
    ],
)
def test_the_code_is_validated(name):
    assert validation(spec(KNOWN[name])) == "validated"


@pytest.mark.parametrize("name", UNKNOWN)
def test_the_option_may_be_none(name):
    assert "E212" in error_of(spec(UNKNOWN[name]))


COUNTERS = """protocol Counters
opaque Id
record Row(n: int, owner: int)
request Add(id: Id)
role Node single:
    durable rows: map Id to option Row
    on request Add(id):
        if rows[id] is none: rows[id] := some Row(0, 7)
        rows[id].n += 1
"""


def test_old_has_tests_of_its_own():
    claim = "safety s: forall i: Id: {} implies old(Node.rows[i].n) >= 0"
    compile_text(COUNTERS + claim.format("old(Node.rows[i] is some)"))
    assert "E212" in error_of(COUNTERS + claim.format("Node.rows[i] is some"))


def test_a_premise_shows_nothing_of_a_later_state():
    claim = "eventually e: forall i: Id: i in Node.rows leads to {}Node.rows[i].n = 0"
    compile_text(COUNTERS + claim.format("i in Node.rows and "))
    assert "E212" in error_of(COUNTERS + claim.format(""))


MOVING = """protocol Moving
record Row(n: int)
output Done(n: int)
role Node single never crashes:
    row: option Row = some Row(1)
    every 10:
        if row is some r:
            output Done(r.n)
            row := some Row(2) if r.n = 1 else none
"""


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("claim", "status"),
    [
        ("Node.row is some r and r.n = 1 leads to r.n = 2", "refuted"),
        ("Node.row is some Row(n) leads to always output Done(n)", "holds"),
    ],
)
def test_a_name_from_the_premise_keeps_its_value(tmp_path, claim, status):
    spec = tmp_path / "moving.accord"
    spec.write_text(f"{MOVING}eventually e: {claim}\n")
    assert accordant.verify(spec, jobs=1).claim("e").status == status


@pytest.mark.slow
def test_an_assignment_changes_one_field(tmp_path):
    claims = """
safety kept: forall i: Id: Node.rows[i] is some implies Node.rows[i].owner = 7
safety small: forall i: Id: Node.rows[i] is none or Node.rows[i].n < 2
"""
    assert statuses(COUNTERS + claims, tmp_path, "kept", "small") == ["proved", "refuted"]
