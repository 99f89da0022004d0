"""Locals share a Python variable only where that can't matter, and functions hide no builtin."""

import pytest

from tests.features.data.tools import code_of, validation

HEAD = """\
protocol Moves
record Account(balance: int)
request Move(a: int, b: int, more: set int)
output Balances(a: int, b: int)
role N single:
    r: map int to option Account
    total: int
    on request Move(a, b, more):
"""
TRANSFER = """\
        for (x, y) in [(a, b)]:
            if x in r and y in r:
                r[x].balance -= 1
                r[y].balance += 1
"""
BODIES = {
    "two hidden locals": TRANSFER,
    "a hidden local and the spec's": (
        f"        let keys = more + a\n{TRANSFER}        output Balances(size(keys), 0)\n"
    ),
    "a hidden element and the spec's": """\
        let element = (b, b)
        for (x, y) in [(a, b)]:
            let (first_part, _) = element
            total += x + y + first_part
""",
    "a hidden key and the spec's, in a delayed effect": f"""\
        let key = a + b
        output Balances(key, 0)
{TRANSFER}""",
}


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("case", BODIES)
def test_locals_of_one_name_keep_their_values(case):
    assert validation(HEAD + BODIES[case]) == "validated"


def test_branches_share_a_variable():
    branch = "            let sent_ = {}\n            output Balances(sent_, sent_)\n"
    body = f"        if a > b:\n{branch.format('a + 1')}        else:\n{branch.format('b + 1')}"
    code = code_of(HEAD + body)
    assert ("sent_ = a + 1" in code, "sent_ = b + 1" in code) == (True, True)


HASHING = """\
protocol Hashing
request Put(table: map int to int, k: int)
function hash(k: int): int = k % 7
role N single:
    last: int
    on request Put(table, k): last := table[hash(k)]
"""


def test_a_function_hides_no_builtin_from_the_helpers():
    assert validation(HASHING) == "validated"


def test_a_function_keeps_the_name_of_a_builtin_that_the_module_does_not_use():
    plain = HASHING.replace("map int to int", "int").replace("table[hash(k)]", "hash(k)")
    assert "def hash(" in code_of(plain)
