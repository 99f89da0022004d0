"""Generated code computes with Python's unbounded integers."""

from typing import Any

import pytest

from tests.emit.building import loaded

module = loaded("tests/emit/specs/integers.accord")


def till() -> Any:
    return module.Till("a", module.Cluster(("a", "b", "c"), limit=2, reserve=3), floor=1)


def stats(node: Any) -> Any:
    (effect,) = node.request(module.Ask_())
    return effect.output


def test_initial_values() -> None:
    node = till()
    assert (node.balance, node.credit, node.sold) == (-5, 4, {})


def test_nothing_wraps() -> None:
    node = till()
    node.request(module.Add("x", 2**70 + 1), {"discount": -3})
    assert node.balance == 2**70 - 7
    assert node.sold == {2**69: 1}
    assert (node.credit, node.last) == (-2, 2**70 + 2)


def test_aggregates() -> None:
    node = till()
    for order, price in (("x", 1), ("y", 12)):
        node.request(module.Add(order, price), {"discount": 0})
    assert node.request(module.Add("z", 3), {"discount": 0}) is None
    assert stats(node) == module.Stats(count=2, sum=12, spread=4, even=False)
    node.deliver(module.Report(-10, None, frozenset({2, 5})), "b")
    assert node.reported == {"b": -3}
    assert stats(node).even


@pytest.mark.parametrize("answer", [True, 1.0, "1"])
def test_an_answer_must_be_an_integer(answer: object) -> None:
    with pytest.raises(TypeError, match="must be of type int"):
        till().request(module.Add("x", 1), {"discount": answer})
