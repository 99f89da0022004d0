"""The deep search for linearizability has long histories, and its report says how long."""

import re

import accordant
import pytest

pytestmark = pytest.mark.ci

COUNTER = """protocol Counter
request Inc
request Read
output Added
output Total(n: int)
role N single never crashes:
    n: int
    on request Inc:
        n := n + 1
        output Added
    on request Read: output Total(n)
object C:
    n: int
    on request Inc:
        n += 1
        output Added
    on request Read: output Total(n)
linearizable atomic: C
"""

REMOTE = """protocol Remote
opaque Id
request Inc(id: Id)
request Read(id: Id)
output Added(id: Id)
output Total(id: Id, n: int)
message Ask(id: Id, adds: bool)
message Reply(id: Id, adds: bool, n: int)
role Client single never crashes:
    asked: set Id
    on request Inc(id) when id not in asked:
        asked += id
        send Ask(id, true) to Server
    on request Read(id) when id not in asked:
        asked += id
        send Ask(id, false) to Server
    on Reply(id, adds, n):
        if adds: output Added(id)
        else: output Total(id, n)
role Server single never crashes:
    n: int
    seen: set Id
    on Ask(id, adds) when id not in seen:
        seen += id
        if adds: n := (n + 1) % 11
        send Reply(id, adds, n) to Client
object C:
    n: int
    on request Inc(id):
        n += 1
        output Added(id)
    on request Read(id): output Total(id, n)
linearizable atomic: C by id
"""


def verified(text, tmp_path):
    (path := tmp_path / "spec.accord").write_text(text)
    return accordant.verify(path, jobs=1, cache=False)


@pytest.mark.regression
@pytest.mark.parametrize("limit", [3, 11])
def test_a_counter_that_wraps_is_refuted(limit, tmp_path):
    result = verified(COUNTER.replace("n := n + 1", f"n := (n + 1) % {limit}"), tmp_path)
    assert result.status == "refuted"
    assert result.text.count("Inc -> Added") == limit
    assert "Read -> Total(0)" in result.text


@pytest.mark.slow
def test_each_operation_of_a_long_history_can_have_its_own_identifier(tmp_path):
    result = verified(REMOTE, tmp_path)
    assert result.status == "refuted"
    assert len(re.findall(r"c1: Inc\(\w+\)", result.text)) == 11


def test_a_pass_states_the_operations_of_each_search(tmp_path):
    result = verified(COUNTER, tmp_path)
    assert result.ok
    assert re.search(r"in a deep search: .* steps, with 1 N, up to 3 operations", result.text)
    assert re.search(r"in long random histories: .* with 1 N, up to 24 operations", result.text)
