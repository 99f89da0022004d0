"""A loop over a list shares only those entries that are written inside it."""

import accordant
import pytest
from accordant.diagnostics import SpecError

from tests.compiling import model_of

SWEEP = """protocol Sweep
enum Order: First, Second
request Expire
role Shop single never crashes:
    expired: map Order to bool
    items: map Order to list int = [2, 2]
    stock: int
    on request Expire:
        for id in Order:
            if not expired[id]:
                expired[id] := true
                for quantity in items[id]: stock += quantity
scenario equal_lines_count_and_an_order_expires_once:
    Shop: request Expire
    Shop: request Expire
    expect Shop.stock = 8
"""


@pytest.mark.ci
def test_equal_elements_of_an_inner_list_all_count(tmp_path):
    spec = tmp_path / "sweep.accord"
    spec.write_text(SWEEP)
    assert accordant.verify(spec, jobs=1).ok
    spec.write_text(SWEEP.replace("in items[id]:", "in set(items[id]):"))
    assert not accordant.verify(spec, jobs=1).ok


@pytest.mark.parametrize(
    "loops",
    [
        "for id in [First, First]:\n            if not expired[id]: expired[id] := true",
        "for id in Order:\n            for n in items[id]: seen[id][n] := 2 * seen[id][n]",
    ],
)
def test_an_entry_that_equal_elements_share_cannot_be_read(loops):
    head = SWEEP[: SWEEP.index("    on request")] + "    seen: map Order to map int to int\n"
    with pytest.raises(SpecError) as error:
        model_of(f"{head}    on request Expire:\n        {loops}\n")
    assert "`set(xs)` takes them only once" in error.value.diagnostics[0].help
