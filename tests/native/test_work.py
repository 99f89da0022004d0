"""The native engine counts the loops inside a step or a claim as work."""

import pytest
from accordant.modelcheck.explore.searched import searched
from accordant.modelcheck.instances.enumeration import growing_scopes
from accordant.native.engine import Limits

from tests.compiling import model_of

WIDE = """protocol Wide
opaque Item
enum Colour: White, Red, Blue
request Paint(a: Item, b: Item, c: Item)
role Node single never crashes:
    colour: map (Item, Item, Item) to Colour = White
    on request Paint(a, b, c): colour[(a, b, c)] := Red
safety two_colours:
    forall a, b, c, d, e: Item:
        (Node.colour[(a, b, c)] = Node.colour[(c, d, e)]
         or Node.colour[(a, b, c)] = Red or Node.colour[(c, d, e)] = Red)
"""


@pytest.mark.slow
def test_a_claim_over_wide_rows_counts_for_each_state():
    model, items, work = model_of(WIDE), 12, 0.02
    instance = searched(model, next(growing_scopes(model, {"Item": items})), None)
    visit = instance.native(instance.starts[0], Limits(threads=1), symmetric=False)
    visit.run(work)
    rounds = visit.progress.states * items**5
    visit.close()
    assert visit.work >= work
    assert rounds < visit.work * 1e9  # no round takes less than a nanosecond
