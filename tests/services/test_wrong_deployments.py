"""Versions that are right on an empty database, and wrong on the rows of the version before.

These are the three faults of checkout.py, in a shop with a single product and a fixed price.
"""

import accordant
import pytest

from tests.services.test_checkout import written
from tests.upgrade.verified import edited

FIRST = """protocol Till
opaque OrderId
enum Status: Reserved, Confirmed
record Order(status: Status, total: int)
request Place(order: OrderId)

service Shop:
    orders: map OrderId to option Order
    taken: set OrderId
    charged: map OrderId to int

    operation reserve(id: OrderId):
        orders[id] := some Order(Reserved, 2)
        taken += id
        charged[id] := 2

role Web:
    async on request Place(order): await Shop.reserve(order)

safety stock_conserved:
    forall o in Shop.taken: o in Shop.orders and Shop.orders[o].status in {Reserved, Confirmed}
safety charged_what_is_due: forall o in Shop.orders: Shop.charged[o] = Shop.orders[o].total
"""

FORGOTTEN_STATE = edited(FIRST, ("Reserved", "Held"), ("Status: Held", "Status: Reserved, Held"))

WRONG_DEFAULT = edited(
    FIRST,
    ("total: int)", "total: int, postage: int = 1)"),
    ("(Reserved, 2)", "(Reserved, 1, 1)"),
    ("[o].total", "[o].total + Shop.orders[o].postage"),
)

LOSSY_MIGRATION = edited(
    FIRST,
    ("total", "cents"),
    (
        "    operation reserve",
        "    on upgrade:\n"
        "        for id in old(orders):\n"
        "            let o = old(orders[id])\n"
        "            orders[id] := some Order(o.status, 0)\n\n"
        "    operation reserve",
    ),
)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("wrong", "claim"),
    [
        pytest.param(FORGOTTEN_STATE, "stock_conserved", id="state"),
        pytest.param(WRONG_DEFAULT, "charged_what_is_due", id="field"),
        pytest.param(LOSSY_MIGRATION, "charged_what_is_due", id="migration"),
    ],
)
def test_a_wrong_deployment_is_refuted(wrong, claim, tmp_path):
    old, new = written(tmp_path, FIRST, wrong)
    result = accordant.verify(new, previous=old, mode="stop", jobs=1, timeout=600)
    upgrade = result.data["upgrade"]
    assert [version["status"] for version in upgrade["versions"]] == ["proved", "proved"]
    assert (result.status, upgrade["stop"]["reason"]) == ("refuted", f"{claim} is violated")
