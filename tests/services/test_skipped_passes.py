"""What a loop that awaits evaluates in order to skip passes."""

import pytest
from accordant.emit.identity import spec_hash

from tests.compiling import compile_text
from tests.features.data.tools import error_of, validation, verified

HEAD = """\
protocol Ahead
ask wanted(x: int): bool
request Do(xs: list int)
function is_set(ys: list int, at: int): bool = ys[at] != 0
role N single:
    total: int
    async on request Do(xs) when xs = [1, 0]:
"""


def loop(head, *lines):
    return HEAD + f"        for {head}:\n" + "".join(f"            {line}\n" for line in lines)


SKIPS = {
    "range": ("i in range(3)", "if xs[i] != 0: continue"),
    "list": ("i in [0, 1, -1]", "let x = xs[i]", "if x != 0: continue"),
    "enumerate": ("(i, _) in enumerate([7, 7, 7])", "if is_set(xs, i): continue"),
    "quantifier": ("i in range(3)", "if i = 0 or all(xs[j] != 0 for j in {i}): continue"),
}


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("case", SKIPS)
def test_an_element_is_read_only_if_the_loop_reaches_it(case, tmp_path):
    leaving = loop(*SKIPS[case], "await sleep(1)", "break")
    assert verified(leaving, tmp_path).status == "proved"
    assert validation(leaving) == "validated"


@pytest.mark.regression(only=["unused let"])
@pytest.mark.ci
@pytest.mark.slow(only=["test"])
@pytest.mark.parametrize(
    "lines",
    [SKIPS["range"], ("i in range(3)", "let x = xs[i]", "if i = 2: continue")],
    ids=["test", "unused let"],
)
def test_an_index_of_a_pass_that_is_reached_must_be_in_range(lines, tmp_path):
    assert verified(loop(*lines, "await sleep(1)"), tmp_path).status == "refuted"


def test_a_test_with_an_index_keeps_its_released_hash():
    text = loop("i in range(2)", "let x = xs[i]", "if x != 0: continue", "await sleep(1)")
    assert spec_hash(compile_text(text).protocol)[:16] == "d2e0d28745a1feb0"


@pytest.mark.parametrize(
    "lines",
    [
        ("if not ask wanted(x): continue", "await sleep(1)"),
        ("if ask wanted(x): await sleep(1)",),
        ("total += x", "if ask wanted(x): await sleep(1)"),
        ("if ask wanted(x): continue", "let y = x"),
        ("total += x", "if ask wanted(x): pass"),
        ("if ask wanted(x): pass", "total += x"),
    ],
)
def test_an_ask_in_a_parallel_pass_is_refused(lines):
    assert "`ask` is not allowed in a loop" in error_of(loop("x in xs", *lines))
