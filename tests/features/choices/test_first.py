"""`first x in s where c by k`."""

import pytest
from accordant.diagnostics import Diagnostics
from accordant.syntax.format import formatted
from accordant.syntax.parser import source_of

from tests.compiling import compile_text
from tests.features.data.tools import code_of, error_of, statuses, validation, verified
from tests.fuzz.services import examine

SEEDS = (5, 6, 7)

QUEUE = """protocol Queue
opaque Job
record Row(due: int, rank: int)
request Add(job: Job, due: int, rank: int)
request Take(time: int)
output Taken(job: Job, due: int, time: int)
output Idle
role Node single:
    durable rows: map Job to option Row
    on request Add(job, due, rank): rows[job] := some Row(due, rank)
    on request Take(time):
        let next = first job in rows where rows[job].due <= time by (rows[job].due, rows[job].rank)
        if next is some job:
            if rows[job] is some row:
                assert forall other in rows: rows[other].due >= row.due
                output Taken(job, row.due, time)
            rows[job] := none
        else:
            assert forall other in rows: rows[other].due > time
            output Idle
safety in_time: forall job: Job, d: int, t: int: output Taken(job, d, t) implies d <= t
"""

TIES = """protocol Ties
enum Color: Red, Blue
request Take
output Taken(color: option Color)
role Node single:
    on request Take: output Taken(first color in Color by 0)
safety red: not output Taken(some Blue)
safety blue: not output Taken(some Red)
safety found: not output Taken(none)
"""


def handler(*lines, declarations=""):
    body = "".join(f"        {line}\n" for line in lines)
    return f"""protocol P
request Go(n: int)
{declarations}
role Node:
    pending: set int
    pairs: set (int, int)
    found: option int
    on request Go(n):
{body}"""


@pytest.mark.slow
def test_it_is_a_least_candidate_or_there_is_none(tmp_path):
    assert verified(QUEUE, tmp_path).status == "proved"


@pytest.mark.slow
def test_a_proof_covers_every_element_that_ties(tmp_path):
    assert statuses(TIES, tmp_path, "red", "blue", "found") == ["refuted", "refuted", "proved"]


@pytest.mark.slow
def test_the_code_is_validated_and_a_greatest_key_is_not():
    assert validation(QUEUE) == "validated"
    assert validation(QUEUE, code_of(QUEUE).replace(" min(", " max(")) != "validated"


@pytest.mark.parametrize(
    "line",
    [
        "found := first x in pending by x",
        "found := first x in pending where x in pending by -x",
        "found := first first in pending where first > n by first",
        "found := first by in pending where by > n by by",
        "let pair = first (a, b) in pairs where a = n by (b, a)",
        "if (first x in pending by x) is some least: pending -= least",
        "if first(n, n) in pending: pending -= n",
    ],
)
def test_no_word_is_reserved_and_the_formatter_keeps_it(line):
    declarations = "function first(a: int, b: int): int = a" if "first(" in line else "opaque T"
    text = handler(line, declarations=declarations)
    compile_text(text)
    assert formatted(source_of("p.accord", text.replace(" in ", "  in ")), Diagnostics()) == text


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (handler("found := first x in pending by x > 0"), "needs a key of an ordered type"),
        (handler("found := first x in n by x"), "`first` takes an element of a set or list"),
        (handler("found := first x in pending"), "`by`"),
        (handler("found := first x in pending by x", "require n > 0"), "`first` counts as one"),
        (
            handler(
                "for y in pending:", "    if (first x in pending by x) = some y: pairs += (y, y)"
            ),
            "`first` can't be computed in a loop",
        ),
        (
            handler("pass", declarations="safety s: (first x in {1} by x) is some"),
            "`first` is allowed only in code",
        ),
    ],
)
def test_a_mistake_is_explained(text, message):
    assert message in error_of(text)


@pytest.mark.slow
def test_the_engines_agree_on_random_specs():
    outcomes = [examine(seed, ["code"], first=True) for seed in SEEDS]
    for outcome in outcomes:
        assert not outcome.findings, "\n".join([outcome.text, *outcome.findings])
        assert "= first " in outcome.text
