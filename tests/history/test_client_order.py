"""A client's own order counts where a coarse clock gives equal times."""

from itertools import combinations, permutations
from random import Random

import pytest
from accordant_runtime.history.check import Illegal, Linearizable, check
from accordant_runtime.history.model import KeyValue
from accordant_runtime.history.operation import Operation

MODEL = KeyValue()


def test_a_client_reads_its_own_write():
    write = Operation("a", "set", ("k", "v"), 1, 2, True)
    for reader, verdict in ("a", Illegal), ("b", Linearizable):
        read = Operation(reader, "get", ("k",), 2, 3, None)
        assert isinstance(check(MODEL, [read, write]), verdict)


def test_an_indeterminate_operation_keeps_its_place_within_an_instant():
    write = Operation("a", "set", ("k", "v"), 1)
    read = Operation("a", "get", ("k",), 1, 1, "v")
    assert isinstance(check(MODEL, [write, read]), Linearizable)
    assert isinstance(check(MODEL, [read, write]), Illegal)


def test_keys_that_are_linearizable_only_apart():
    history = [
        Operation("a", "set", ("x", "v"), 1, 2, True),
        Operation("a", "get", ("y",), 2, 3, None),
        Operation("b", "set", ("y", "v"), 1, 2, True),
        Operation("b", "get", ("x",), 2, 3, None),
    ]
    verdict = check(MODEL, history)
    assert isinstance(verdict, Illegal)
    assert set(verdict.part) == {"x", "y"}


def explains(history, order):
    """Whether an order is valid. Each client's operations are listed in its own order."""
    for i, j in combinations(order, 2):
        first, second = history[i], history[j]
        own = first.client == second.client and j < i
        if not second.pending and (own or second.responded < first.invoked):
            return False
    states = {}
    for one in (history[i] for i in order):
        key = one.arguments[0]
        states[key], result = MODEL.step(states.get(key), one.name, one.arguments)
        if not one.pending and result != one.result:
            return False
    return True


@pytest.mark.regression
@pytest.mark.ci
def test_the_verdict_agrees_with_trying_all_orders():
    random, verdicts = Random(0), set()
    for _ in range(400):
        history = []
        for client, count in ("a", 3), ("b", 2):
            time = 0
            for left in reversed(range(count)):
                key, value = random.choice("xy"), random.choice("12")
                begun, time = time, time + (random.random() < 0.3)
                end = None if not left and random.random() < 0.2 else time
                write = "set", (key, value), begun, end, True
                read = "get", (key,), begun, end, random.choice([None, None, value])
                history.append(Operation(client, *random.choice([write, read])))
        done = {i for i, one in enumerate(history) if not one.pending}
        orders = (o for n in range(3, 6) for o in permutations(range(5), n) if done <= {*o})
        right = any(explains(history, order) for order in orders)
        assert isinstance(check(MODEL, history), Linearizable if right else Illegal), history
        verdicts.add(right)
    assert verdicts == {True, False}
