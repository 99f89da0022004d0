"""A quick round of some claims or actions says nothing of obligations that it has not solved."""

import accordant
import pytest

pytestmark = [pytest.mark.ci, pytest.mark.regression]

UNDECIDED = """protocol Only
request Inc
request Copy
request Square(v: int, w: int)
role Node never crashes:
    x: int
    y: int
    a: int = 1
    on request Inc: x += 1
    on request Copy: y := x
    on request Square(v, w) when v > 0: a := v * v - 2 * w * w
invariant x_small: forall n: Node: n.x <= 1000
safety y_small: forall n: Node: n.y <= 1000 and n.a != 0
"""

TWO_ACTIONS = """protocol Actions
request Inc
request Put(v: int)
message M(v: int)
role Node never crashes:
    x: int
    y: int
    on request Inc: x += 1
    on request Put(v) when v > 0: broadcast M(v) to Node
    on M(v): y := v
safety small: forall n: Node: n.x <= 100000
safety positive: forall n: Node: n.y >= 0
"""

LONG_SUM = """protocol Long
request Set(v: int)
role Node never crashes:
    y: int
    on request Set(v): y := sum(v for i in range(25), j in range(25))
safety small: forall n: Node: n.y != 625 * 864197523
"""


def quick(tmp_path, text, **options):
    (spec := tmp_path / "spec.accord").write_text(text)
    return accordant.verify(spec, quick=True, jobs=1, cache=False, search=0.01, **options)


def test_an_undecided_obligation_does_not_leave_a_dependency_unsolved(tmp_path):
    result = quick(tmp_path, UNDECIDED, only=["y_small"])
    assert "proved" not in {claim["status"] for claim in result.data["properties"]}


def test_a_step_of_another_action_does_not_end_the_round(tmp_path):
    assert quick(tmp_path, TWO_ACTIONS, only=["Node.on_m"]).status == "kept"


def test_a_step_with_a_long_sum_is_shown(tmp_path):
    assert quick(tmp_path, LONG_SUM).status == "not inductive"
