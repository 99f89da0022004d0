"""`continue` in a `for`, with and without an `await` after it."""

from textwrap import indent

import pytest

from tests.compiling import compile_text
from tests.features.data.tools import error_of, validation, verified

SWEEP = """protocol Sweep
counter Seq
request Run
output Done
service Store:
    operation ping(): bool = true
role Node single never crashes:
    taken: int
    skipped: int
    marks: map int to bool
    stop: Seq
    async procedure maybe(flag: bool):
        if flag: await sleep(1)
    async on request Run:
{}
        await Store.ping()
        output Done
"""


def spec(lines):
    return SWEEP.format(indent("\n".join(lines), " " * 8))


def counting(head, test):
    body = [f"if {test}:", "    skipped += 1", "    continue", "await sleep(1)", "taken += 1"]
    return [head, *(f"    {line}" for line in body)]


LOOPS = {
    "no await": (
        [
            "for x in [1, 2, 1]:",
            "    if x = 1:",
            "        skipped += 1",
            "        continue",
            "    taken += 1",
        ],
        (1, 2),
    ),
    "a list": (counting("for x in [1, 1, 2, 1]:", "x = 1"), (1, 3)),
    "a set": (counting("for x in {0, 1, 2}:", "x != 1"), (1, 2)),
    "a range": (counting("for x in range(3):", "x != 1"), (1, 2)),
    "counters": (["stop := 2", *counting("for x in range(stop):", "x = 0")], (1, 1)),
    "enumerate": (counting("for (i, x) in enumerate([0, 2, 2]):", "i = x"), (1, 2)),
    "a test that an earlier pass changes": (counting("for x in [1, 1, 1]:", "taken > 0"), (1, 2)),
    "no else": (
        ["for x in [1, 2]:", "    if x = 2:", "        await sleep(1)", "        taken += 1"],
        (1, 0),
    ),
}


@pytest.mark.ci
@pytest.mark.slow(but=["a set", "counters"])
@pytest.mark.parametrize("name", LOOPS)
def test_each_element_is_taken_or_skipped_once(name, tmp_path):
    lines, (taken, skipped) = LOOPS[name]
    scenario = f"""scenario once:
    Node: request Run
    ...
    expect output Done and Node.taken = {taken} and Node.skipped = {skipped}
"""
    assert verified(spec(lines) + scenario, tmp_path).ok
    assert validation(spec(lines)) == "validated"


@pytest.mark.parametrize(
    ("lines", "message"),
    [
        (counting("for x in [1, 2]:", "skipped < 1"), "`skipped` decides whether a pass awaits"),
        (["for x in [1, 2]:", "    taken := x", "    if x = 2: await sleep(1)"], "in parallel"),
        (["while taken < 2:", "    if skipped = 0: continue", "    await sleep(1)"], "never end"),
        (["for x in [1, 2]: await maybe(x = 1)"], "never end"),
        (["for x in [1, 2]:", "    for y in range(taken): await sleep(1)"], "never end"),
        (["for x in [1]:", "    for y in [1]:", "        if x = y: await sleep(1)"], "never end"),
        (["continue"], "only in a loop"),
        (["for x in [1]: break"], "only in a loop that awaits"),
    ],
)
def test_other_passes_without_an_await_are_refused(lines, message):
    assert message in error_of(spec(lines))


@pytest.mark.ci
def test_nested_continues_have_a_limit():
    body = [
        line for n in range(20) for line in (f"    if x > {n}:", "        if marks[x]: continue")
    ]
    assert "more than 5,000 statements" in error_of(spec(["for x in {1, 2}:", *body]))


def test_continue_is_still_a_name():
    compile_text("""protocol Words
request Go(continue: bool)
role Node:
    seen: set int
    continue: int
    on request Go(_):
        for x in {1, 2}:
            continue += x
            if x = 1: continue
            seen += x
""")
