"""Versions of a shop, one for each kind of change to a service."""

from tests.compiling import ROOT
from tests.upgrade.verified import edited

ORDERS = (ROOT / "tests/services/specs/orders.accord").read_text()

OTHER_FEE = edited(ORDERS, ("FEE = 1", "FEE = 10"))


def with_operation(text: str, operation: str) -> str:
    """Return a version with the operation `change(id)`, which has this body."""
    return edited(
        text,
        ("\nrole", f"    operation change(id: Id):\n        {operation}\n\nrole"),
        ("request Get(id: Id)\n", "request Get(id: Id)\nrequest Change(id: Id)\n"),
        ("\nsafety", "    async on request Change(id) by id: await Shop.change(id)\n\nsafety"),
    )


UNUSED_MEMBER = edited(ORDERS, ("Placed, Paid", "Placed, Shipped, Paid"))
MEMBER = with_operation(
    UNUSED_MEMBER, "if orders[id] is some o: orders[id] := some Order(Shipped, o.cents, o.gift)"
)
CASE = with_operation(
    edited(ORDERS, ("Nothing, Card", "Nothing, Flowers, Card")),
    "if orders[id] is some o: orders[id] := some Order(o.status, o.cents, Flowers)",
)
UNUSED_FIELD = edited(
    ORDERS,
    ("Order(status: Status, cents", "Order(status: Status, boxes: int = 1, cents"),
    ("Order(Placed, ", "Order(Placed, 1, "),
    ("Tag(id: Id, rank: int)", "Tag(colour: int = 7, rank: int, id: Id)"),
    ("Tag(id, 0)", "Tag(7, 0, id)"),
)
FIELD = with_operation(
    UNUSED_FIELD,
    "if orders[id] is some o: orders[id] := some Order(o.status, 3, o.cents, o.gift)\n"
    "        tags += Tag(8, 0, id)",
)
MIGRATION = edited(
    ORDERS,
    ("const FEE", "record Money(tenths: int)\nconst FEE"),
    ("    tags: set Tag\n", "    tagged: set Id\n"),
    (
        "    total: int\n",
        "    total: Money\n\n    on upgrade:\n        total := Money(10 * old(total))\n"
        "        tagged := {tag.id for tag in old(tags)}\n",
    ),
    ("total += cents + FEE", "total := Money(total.tenths + 10 * (cents + FEE))"),
    ("tags += Tag(id, 0)", "tagged += id"),
    ("Tag(id, 0) in tags", "id in tagged"),
    ("(total, len", "(total.tenths, len"),
)

BUCKET = """\
protocol Files
opaque Id
enum Kind: Plain, Packed
record Name(id: Id)
record File(kind: Kind, size: int)
request Put(name: Name, file: File)
service Shop: Bucket of Name to File
role Web:
    async on request Put(name, file):
        await Shop.put(name, file)
        await Shop.put_if_match(name, file, file)
        await Shop.get(name)
"""
GROWN_BUCKET = edited(
    BUCKET,
    ("Plain, Packed", "Plain, Packed, Signed"),
    ("Name(id: Id)", "Name(folder: int = 4, id: Id)"),
    ("size: int)", "size: int, copies: int = 2)"),
)
