"""Naming a value removes no finding: each spec is compared with one that has the value in place."""

from itertools import product
from textwrap import indent

import pytest
from accordant.diagnostics import Diagnostics
from accordant.mutation.edits import units
from accordant.syntax import parse

from tests.compiling import compile_text

from .specs import covered, found

HEAD = """\
protocol P
enum Color: Red, Green, Blue, Black
record Row(count: int, admin: bool)
record Page(row: Row, color: Color)
union Order: Nothing, Buy(amount: int)
request Go(n: int, b: bool)
"""

VALUES = {
    "a number": ("int", "n * 2"),
    "a member": ("Color", "Blue"),
    "a conjunction": ("bool", "b and n > 0"),
    "a record": ("Row", "Row(n, false)"),
    "keywords": ("Row", "Row(admin=false, count=n)"),
    "a nested record": ("Page", "Page(Row(0, b), Black)"),
    "a case": ("Order", "Buy(5)"),
    "an option": ("option Row", "some Row(0, true)"),
    "a tuple": ("(int, bool)", "(1, true)"),
    "a list": ("list Row", "[Row(0, false)]"),
    "a set": ("set int", "{k * 2 for k in {n, 3} where k > 1}"),
    "a map": ("map int to bool", "{1: true}"),
    "a choice": ("Row", "Row(1, true) if b else Row(2, false)"),
}

NAMINGS = {
    "let": ("", "let v: {type} = {value}\n", "v"),
    "two lets": ("", "let u: {type} = {value}\nlet v = u\n", "v"),
    "a tuple pattern": ("", "let (v, _): ({type}, bool) = ({value}, b)\n", "v"),
    "a function": ("function f(n: int, b: bool): {type} = {value}\n", "", "f(n, b)"),
    "a let of nested functions": (
        "function f(n: int, b: bool): {type} = {value}\n"
        "function g(c: bool, m: int): {type} = f(b=c, n=m)\n",
        "let v = g(b, n)\n",
        "v",
    ),
}

PLACES = {
    "a handler": "role R single never crashes:\n{state}    on request Go(n, b):\n{body}",
    "a task": (
        "role R single never crashes:\n{state}    async on request Go(n, b):\n"
        "        await sleep(1, 2)\n{body}"
    ),
    "an operation": (
        "role Client:\n    async on request Go(n, b): await R.go(n, b)\n"
        "service R:\n{state}    operation go(n: int, b: bool):\n{body}"
    ),
}


def spec(type_, value, naming, place, uses):
    """Return a spec in which the `uses` read a value, whose `naming` may be None."""
    declarations, lets, use = NAMINGS[naming] if naming else ("", "", f"({value})")
    body = lets.format(type=type_, value=value) + uses.format(use=use)
    state = (
        f"    first: option ({type_}, bool)\n    second: option ({type_}, bool)\n    done: bool\n"
    )
    code = PLACES[place].format(state=state, body=indent(body, " " * 8))
    return HEAD + declarations.format(type=type_, value=value) + code


def edits(text):
    one = compile_text(text)
    parts = units(parse(one.source, Diagnostics()), one.protocol, frozenset())
    return [edit for unit in parts for edit in unit.edits]


def meaning(edit):
    """Return what an edit does to the value, whatever that is called."""
    if edit.kind == "assignment":
        return "delete"
    change = edit.words.split(" in `")[0]
    return "add 1" if edit.kind == "amount" else change.partition(" to ")[2] or change


def of_the_last_line(text):
    """Return the edits that change nothing but the last use, and check that they compile."""
    own = [edit for edit in edits(text) if edit.span.line == text.count("\n")]
    for edit in own:
        compile_text(edit.in_same_lines().applied().text)
    return sorted(map(meaning, own))


def assert_includes(named, in_place):
    assert in_place
    assert [one for one in in_place if in_place.count(one) > named.count(one)] == []


ONCE = "second := some ({use}, b)\n"
TWICE = "first := some ({use}, b)\n" + ONCE

CASES = [
    pytest.param(*case, marks=() if position % 14 == 0 else pytest.mark.slow)
    for position, case in enumerate(product(VALUES, NAMINGS, PLACES))
]


@pytest.mark.ci
@pytest.mark.slow(but=["a number-let-a handler", "a tuple-a tuple pattern-a handler"])
@pytest.mark.parametrize(("value", "naming", "place"), CASES)
def test_a_named_value_has_the_edits_of_one_in_place(value, naming, place):
    def text(naming, uses):
        return spec(*VALUES[value], naming, place, uses)

    named, in_place = ([*map(meaning, edits(text(one, ONCE)))] for one in (naming, None))
    assert_includes(named, in_place)
    assert_includes(*(of_the_last_line(text(one, TWICE)) for one in (naming, None)))


@pytest.mark.parametrize("naming", NAMINGS)
@pytest.mark.parametrize(
    ("value", "use"),
    [("b or n > 0", "if not {use}: done := true\n"), ("b and n > 0", "if {use}: done := true\n")],
    ids=["negated", "tested"],
)
def test_a_named_condition_loses_each_operand(value, use, naming):
    texts = (spec("bool", value, one, "a handler", ONCE + use) for one in (naming, None))
    assert_includes(*map(of_the_last_line, texts))


FIRST_IS_CLAIMED = """\
safety claimed: forall r: Row, b: bool: R.first = some (r, b) implies r.count = 0 and not r.admin
"""


@pytest.mark.ci
@pytest.mark.slow(but=["*handler*"])
@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize("naming", ["let", "a function"])
def test_a_claim_about_one_use_hides_no_finding_at_another(naming, place):
    def findings(naming):
        result = covered(spec("Row", "Row(0, false)", naming, place, TWICE) + FIRST_IS_CLAIMED)
        return {text.split(" in `")[0] for text in found(result) if not text.startswith("delete")}

    assert {"change `0` to `1`", "change `false` to `true`"} <= findings(None) <= findings(naming)


SHARED = """\
protocol P
record Row(count: int, admin: bool = false)
const EMPTY = Row(7)
request Go(n: int)
role R:
    seen: set int
    row: option Row
    flag: bool
    function is_near(n: int): bool = exists k in seen: k > n and k < n + 9  # unclaimed: both
    on start: seen += 1
    on request Go(n) when is_near(n - 1):
        row := some EMPTY
        let k = n + 1
        if is_near(k): flag := true
"""


def test_a_copy_has_the_arguments_of_its_call_and_captures_no_variable():
    replacements = {edit.words: edit.replacement for edit in edits(SHARED)}
    assert replacements["treat `k > n` as true in `is_near(k)`"] == (
        "(exists k_of_is_near in seen: true and k_of_is_near < (k) + 9)"
    )


def test_constants_and_defaults_are_edited():
    assert {"change `7` to `8`", "change `false` to `true`"} <= {e.words for e in edits(SHARED)}


@pytest.mark.ci
def test_a_mark_on_a_definition_accepts_the_edits_of_its_copies():
    result = covered(SHARED + "safety s: forall r: R: r.flag implies r.row is some\n")
    copies = [edit for edit in result.data["edits"] if " in `is_near" in edit["text"]]
    assert {edit["accepted"] for edit in copies} == {"both"}
