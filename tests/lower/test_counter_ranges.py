"""`range` over a counter: a set of its values, in the model and in generated code."""

import accordant
import pytest
from accordant.diagnostics import SpecError

SPEC = """protocol Fill
counter Slot
request Fill(low: Slot, high: Slot)
output Filled(slots: set Slot)
role Node:
    durable used: map Slot to bool
    durable top: Slot
    on request Fill(low, high) when high <= top + 3:
        for slot in range(low, high):
            used[slot] := true
        top := max(top, high)
        output Filled(VALUE)
safety below_the_top: forall n: Node, s: Slot: n.used[s] implies s < n.top
"""


def spec(tmp_path, value="range(high)", bound="s < n.top"):
    path = tmp_path / "fill.accord"
    path.write_text(SPEC.replace("VALUE", value).replace("s < n.top", bound))
    return path


def test_the_upper_bound_is_excluded(tmp_path):
    assert accordant.verify(spec(tmp_path)).status == "proved"


@pytest.mark.slow
def test_the_lower_bound_is_included(tmp_path):
    assert accordant.verify(spec(tmp_path, bound="s > zero")).status == "refuted"


@pytest.mark.slow
def test_the_code_conforms(tmp_path):
    accordant.build(spec(tmp_path), output=tmp_path)
    assert accordant.simulate(tmp_path / "fill.py", seeds=5, steps=60).ok


@pytest.mark.parametrize(
    "value", ["[s for s in range(high)]", "list(range(high))", "range(low, size(Node))"]
)
def test_misuse_is_diagnosed(tmp_path, value):
    with pytest.raises(SpecError):
        accordant.verify(spec(tmp_path, value))
