"""The repaired checkout, its three deployments, and a wrong version of each.

Each wrong version is correct on an empty database. Only the orders of the version before it show
its fault.
"""

from tests.compiling import ROOT
from tests.upgrade.verified import edited

FIRST = (ROOT / "tests/services/specs/checkout.accord").read_text()

SHIPPING = edited(
    FIRST,
    ("Reserved, Confirmed, OutOfStock", "Reserved, Confirmed, Shipped, OutOfStock"),
    ("output Restocked(product: P", "request Ship(order: OrderId)\noutput Restocked(product: P"),
    (
        "    operation expire():",
        "    operation ship(id: OrderId): option Status:\n"
        "        if id not in orders: return none\n"
        "        if orders[id].status = Confirmed: orders[id].status := Shipped\n"
        "        return some orders[id].status\n\n"
        "    operation expire():",
    ),
    (
        "    async on request GetStatus",
        "    async on request Ship(order) by order:\n"
        "        output OrderStatus(order, await Shop.ship(order) until answered)\n\n"
        "    async on request GetStatus",
    ),
    ("{Reserved, Confirmed}", "{Reserved, Confirmed, Shipped}"),
)
"""A new state of an order."""

WRONG_SHIPPING = edited(
    SHIPPING.replace("Reserved", "Held"),
    ("Status: Held,", "Status: Reserved, Held,"),
)
"""New orders begin in a new state, and the stock of those that wait in the old one is forgotten."""

POSTAGE = edited(
    SHIPPING,
    ("expires: int)", "expires: int, postage: int = 0)"),
    ("const HOLD", "const POSTAGE = 490\nconst HOLD"),
    ("OutOfStock, 0)", "OutOfStock, 0, 0)"),
    ("now + HOLD)", "now + HOLD, POSTAGE)"),
    ("(id, orders[id].total)", "(id, orders[id].total + orders[id].postage)"),
    ("amount = Shop.orders[id].total", "amount = Shop.orders[id].total + Shop.orders[id].postage"),
)
"""A new field, which two changed operations set and charge."""

DEADLINES = edited(
    POSTAGE,
    ("expires: int, ", ""),
    ("OutOfStock, 0, 0)", "OutOfStock, 0)"),
    ("now + HOLD, POSTAGE)\n", "POSTAGE)\n        deadline[id] := now + HOLD\n"),
    ("orders[id].expires <= now", "deadline[id] <= now"),
    (
        "    pending: set OrderId\n",
        "    pending: set OrderId\n"
        "    deadline: map OrderId to int\n\n"
        "    on upgrade:\n"
        "        for id in old(orders):\n"
        "            let o = old(orders[id])\n"
        "            deadline[id] := o.expires\n"
        "            orders[id] := some Order(o.customer, o.lines, o.total, o.status, o.postage)\n",
    ),
)
"""A migration that moves a field out of every order."""

VERSIONS = FIRST, SHIPPING, POSTAGE, DEADLINES
