"""Which sums have finite support, and which quantifiers over integers are guarded."""

import pytest
from accordant.diagnostics import Code

from tests.typecheck.loading import codes_of

SPEC = """
opaque Key
record Entry(key: Key, amount: int)
request Put(key: Key, amount: int)
ghost seen: set Key
ghost unseen: set Key
ghost copy: set Key
definition put(k: Key, x: int): requested Put(k, x)
role Node single:
    const given: map Key to int
    stock: map Key to int
    quota: map Key to int = 5
    table: map int to int
    last: map Key to option Entry
    amounts: set int
    entries: set Entry
    on request Put(key, amount):
        copy := unseen
        seen := {k: Key where put(k, amount)}
        unseen := {k: Key where k not in seen}
"""


def errors(formula: str) -> list[Code]:
    return [c for c in codes_of(f"{SPEC}safety s: {formula}\n") if c.value.startswith("E")]


@pytest.mark.parametrize(
    "number",
    [
        "sum(1 for n: Node, b: bool)",
        "sum(Node.stock[k] for k: Key)",
        "sum(2 * n.stock[k] - max(0, n.stock[k]) // 2 for k: Key, n: Node)",
        "sum(sum(n.stock[k] for n: Node) for k: Key)",
        "sum(Node.quota[k] for k in seen)",
        "sum(1 for k: Key where Node.stock[k] > 0 or Node.last[k] is some)",
        "sum(1 for k: Key where Node.stock[k] != Node.stock[k] // 2)",
        "sum(x for k: Key, x: int where put(k, x))",
        "sum(e.amount for k: Key, e: Entry where Node.last[k] = some e)",
        "sum(x for (_, x) in Node.entries)",
        "size({k: Key where exists x: int: put(k, x) and x > 0})",
        "size(seen - unseen)",
    ],
)
def test_finite_sums(number: str) -> None:
    assert errors(f"{number} >= 0") == []


@pytest.mark.parametrize(
    "number",
    [
        "sum(1 for k: Key)",
        "sum(Node.quota[k] for k: Key)",
        "sum(Node.given[k] for k: Key)",
        "sum(Node.stock[k] for k, j: Key)",
        "sum(max(1, Node.stock[k]) for k: Key)",
        "sum(1 for k: Key where Node.stock[k] >= 0)",
        "sum(1 for k: Key where Node.stock[k] < 3)",
        "sum(1 for k: Key where Node.stock[k] = Node.stock[k] // 2)",
        "sum(1 for k: Key where Node.quota[k] != Node.stock[k])",
        "sum(1 for k: Key where Node.last[k] = none)",
        "sum(1 for k: Key where k in seen or true)",
        "sum(1 for k, j: Key where k = j)",
        "sum(1 for k: Key where k in {k})",
        "sum(1 for k: Key where exists j: Key: j = k)",
        "sum(1 for k: Key where forall x in Node.amounts: put(k, x))",
        "sum(1 for k in unseen)",
        "sum(1 for k: Key, j in {k})",
        "size(copy)",
        "size(seen + unseen)",
    ],
)
def test_infinite_sums(number: str) -> None:
    assert errors(f"{number} >= 0") == [Code.UNBOUNDED_SUM]


@pytest.mark.parametrize(
    "formula",
    [
        "forall x: int: x in Node.amounts implies x > 0",
        "forall x: int: not (x in Node.amounts) or x > 0",
        "forall x, y: int: y = x + 1 and requested Put(_, x) implies y > 1",
        "forall x: int: forall k: Key: put(k, x) implies x > 0",
        "exists k: Key, x: int: Node.last[k] = some Entry(k, x)",
        "forall e: Entry: e in Node.entries implies e.amount > 0",
        "forall x: int: Node.table[x] >= 0",
        "forall x: int: x in Node.amounts iff requested Put(_, x)",
    ],
)
def test_guarded_quantifiers(formula: str) -> None:
    assert errors(formula) == []


@pytest.mark.parametrize(
    "formula",
    [
        "forall x: int: x in Node.amounts",
        "exists x: int: x > 5",
        "forall x: int: x + 1 in Node.amounts implies x > 0",
        "forall x: int: Node.table[x] > 0",
        "forall e: Entry: e.key in seen implies e.amount > 0",
        "{x: int where x > 0} = Node.amounts",
    ],
)
def test_unguarded_quantifiers(formula: str) -> None:
    assert errors(formula) == [Code.UNGUARDED_INTEGER]
