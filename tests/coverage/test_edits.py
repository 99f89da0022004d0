"""Which edits are tried, and which findings a comment accepts."""

import pytest
from accordant.diagnostics import Diagnostics
from accordant.mutation.edits import units
from accordant.mutation.marks import marks_of, without_comments
from accordant.mutation.outputs import unaccepted_outputs, unclaimed_outputs
from accordant.syntax import parse

from tests.compiling import compile_text

HEAD = """\
protocol P
enum Color: Red, Green, Blue, Black
record Row(color: Color, count: int)
setting wait: 1 to 9 default 5
request Go(n: int, b: bool)
output Done(n: int)
output Ignored(n: int)
message Note(n: int)
ghost steps: int
role R:
    x: int
    flag: bool
    color: Color = Red
    row: option Row
    seen: set int
    last: option int
    tint: option Color
    on Note(n): pass
    on start: broadcast Note(wait) to R
"""


def edits_of(body, guard=""):
    lines = "".join(f"        {line}\n" for line in body.splitlines())
    start = "async on" if "return" in body or "await" in body else "on"
    one = compile_text(f"{HEAD}    {start} request Go(n, b){guard}:\n{lines}")
    parts = units(parse(one.source, Diagnostics()), one.protocol, frozenset({"Ignored"}))
    return [edit for unit in parts for edit in unit.edits]


CASES = {
    "x += n": ["delete `x += n`", "change `n` to `n + 1`"],
    "x := -n": ["delete `x := -n`", "change `-n` to `(-n) + 1`"],
    "x := 1 if b else 2": [
        "delete `x := 1 if b else 2`",
        "change `1` to `2`",
        "change `2` to `3`",
        "treat `b` as true",
        "treat `b` as false",
    ],
    "x := wait": ["delete `x := wait`"],
    "steps += 1": [],
    "if b: steps += 1": [],
    "flag := true": ["delete `flag := true`", "change `true` to `false`"],
    "color := Blue": [
        "delete `color := Blue`",
        "change `Blue` to `Black`",
        "change `Blue` to `Red`",
    ],
    "row := some Row(color, 0)": [
        "delete `row := some Row(color, 0)`",
        "change `color` to `Red`",
        "change `color` to `Green`",
        "change `0` to `1`",
    ],
    "output Done(n)": ["change `n` to `n + 1`"],
    "output Ignored(n)": [],
    "send Note(2) to self": ["change `2` to `3`"],
    "require b and n > 0": ["treat `b` as true", "treat `n > 0` as true"],
    "require not (b or flag)": ["treat `b` as false", "treat `flag` as false"],
    "require b or flag": ["treat `b or flag` as true"],
    "require 0 < n < x <= 9": [
        "treat `0 < n` as true",
        "treat `n < x` as true",
        "treat `x <= 9` as true",
    ],
    "require tint is some Red": ["treat `tint is some Red` as true"],
    "last := some n": ["delete `last := some n`", "change `n` to `n + 1`"],
    "seen += {n}": ["delete `seen += {n}`", "change `n` to `n + 1`"],
    "x := (n +  # why\n    2)": ["delete `x := (n + 2)`", "change `n + 2` to `n + 2 + 1`"],
    "if b: output Ignored(n)": ["treat `b` as true"],
    "if b or flag: return\noutput Ignored(n)": ["treat `b` as false", "treat `flag` as false"],
    "if b: output Ignored(n)\nelse: output Ignored(0)": ["treat `b` as true", "treat `b` as false"],
    "pick k in seen where k > n": ["treat `k > n` as true"],
    "let r = Row(count=0, color=Black)": [
        "change `0` to `1`",
        "change `Black` to `Red`",
        "change `Black` to `Green`",
    ],
    "let m = {1: true}": ["change `1` to `2`", "change `true` to `false`"],
    "let s = {k * 2 for k in seen}": ["change `k * 2` to `k * 2 + 1`"],
    "let copy = x": [],
    "if b:\n    output Ignored(n)\n    return\noutput Ignored(0)": [
        "treat `b` as true",
        "treat `b` as false",
        "delete `return`",
    ],
    "output Ignored(n)\nreturn": [],
    "for k in seen:\n    await sleep(1, 2)\n    if b: break": ["delete `break`"],
    "for k in seen:\n    await sleep(1, 2)\n    if b: continue": [],
    "for k in seen:\n    if b:\n        await sleep(1, 2)\n        continue\n    return": [
        "treat `b` as true",
        "delete `continue`",
        "delete `return`",
    ],
}


@pytest.mark.parametrize("body", CASES)
def test_the_edits_of_a_statement(body):
    edits = edits_of(body)
    assert [edit.words for edit in edits] == CASES[body]
    for edit in edits:
        padded = edit.in_same_lines().applied()
        assert len(padded.lines) == len(edit.span.source.lines)
        assert compile_text(padded.text).model.name == "P"
        assert compile_text(edit.applied().text).model.name == "P"


def test_a_test_that_is_skipped_still_gives_its_option_a_value():
    edits = edits_of("if row is some r: x := r.count\nelse: flag := true")
    (skipped,) = (edit for edit in edits if edit.words.endswith("as false"))
    assert skipped.words == "treat `row is some r` as false"
    assert compile_text(skipped.applied().text).model.name == "P"


def test_an_operand_in_parentheses_or_on_two_lines_is_replaced_whole():
    edits = edits_of("pass", " when (b or flag) and (n >\n            0)")
    assert [edit.words for edit in edits] == ["treat `b or flag` as true", "treat `n > 0` as true"]
    for edit in edits:
        assert compile_text(edit.applied().text).model.name == "P"


MARKED = '''\
protocol P
    """# unclaimed: not in a text"""
request Go(n: int)
output Done  # unclaimed: an output
output Other
role R:
    x: int  # unclaimed jobs are no mark
    on request Go(n) when n > 0 and
            n < 9:  #Unclaimed : a handler
        x := 1
        x := 2
    on start:
        # unclaimed: the next line

        x := (1 +
            2)
        if x > 0:  # a remark # unclaimed: a condition
            output Done
        output Other
        # x := 3  # unclaimed: commented out
        # unclaimed: the end of a block
    on recover: x := 4
'''


def test_what_each_mark_accepts():
    marks = marks_of(compile_text(MARKED).source)
    assert {mark.reason: [*mark.lines] for mark in marks} == {
        "an output": [4],
        "a handler": [8, 9, 10, 11],
        "the next line": [15, 16],
        "a condition": [17],
        "the end of a block": [],
    }


def test_comments_are_removed_without_moving_anything():
    source = compile_text(MARKED).source
    lines = without_comments(source).split("\n")
    assert (lines[1], lines[3], lines[12]) == (source.lines[1], "output Done", "")
    assert len(lines) == len(source.lines)


def test_an_accepted_output_is_not_named_again():
    assert unaccepted_outputs(compile_text(MARKED).protocol) == ["Other"]


MENTIONS = {
    "safety s: not output Other": [],
    "safety s: not repeated(output Other)": [],
    "definition d: output Other\nsafety s: not d": [],
    "history h: output Other\nsafety s: not h": [],
    "eventually e: true leads to output Other": [],
    "scenario s:\n    with r: R\n    ...\n    expect output Other": [],
    "role S:\n    on start: assert not output Other": [],
    "definition unused: output Other": ["Other"],
}


@pytest.mark.parametrize("claim", MENTIONS)
def test_any_kind_of_claim_mentions_an_output(claim):
    outputs = unclaimed_outputs(compile_text(f"{MARKED}{claim}\n").protocol)
    assert [output.name for output in outputs] == ["Done", *MENTIONS[claim]]
