"""Pairs of versions whose migrations have loops, for services and for roles."""

from typing import NamedTuple

from accordant.emit import emit
from accordant.pipeline.upgrades.plan import Plan
from accordant.pipeline.upgrades.records import recorded

from tests.upgrade.versions import edited, versions


class Pair(NamedTuple):
    """The texts of two versions."""

    old: str
    new: str

    def module(self) -> str:
        """Return the text of the new version's module."""
        old, new = versions(*self)
        entries = recorded(Plan((old,), new, "stop"), "stop")
        return emit(new.protocol, spec_path="new.accord", proved=False, upgrades=entries)


_BOOKS = """\
protocol Bank
enum Name: Cash, Fees
record Account(balance: int)
request Open
output Balances(cash: int, fees: int)
service Books:
    accounts: map Name to option Account
    operation open(): (int, int):
        if Cash in accounts and Fees in accounts:
            return (accounts[Cash].balance, accounts[Fees].balance)
        accounts[Cash] := some Account(100)
        accounts[Fees] := some Account(0)
        return (100, 0)
role Front:
    async on request Open:
        let (cash, fees) = await Books.open()
        output Balances(cash, fees)
"""
_TRANSFER = """\
    on upgrade:
        for (source, target) in [(Cash, Fees)]:
            if source in accounts and target in accounts:
                accounts[source].balance -= 5
                accounts[target].balance += 5
"""
BOOKS = Pair(_BOOKS, edited(_BOOKS, "    operation", f"    spare: bool\n{_TRANSFER}    operation"))
"""The two additions of a service's loop need two hidden locals of one name and type."""

_GRAPH = """\
protocol Follows
record User(following: int, followers: int)
request Follow(a: int, b: int)
request Look(a: int)
output Counts(following: int, followers: int)
role Graph single:
    durable users: map int to option User
    durable edges: set (int, int)
    on request Follow(a, b):
        users[a] := some User(0, 0)
        users[b] := some User(0, 0)
        edges += (a, b)
        output Counts(0, 0)
    on request Look(a) when a in users: output Counts(users[a].following, users[a].followers)
"""
_COUNT = """\
    durable spare: bool
    on upgrade:
        let keys = {a for (a, _) in old(edges) where a < 0}
        for (a, b) in old(edges):
            if a in users and b in users:
                users[a].following += 1
                users[b].followers += 1
        spare := keys = {}
"""
GRAPH = Pair(_GRAPH, edited(_GRAPH, "    on request Follow", f"{_COUNT}    on request Follow"))
"""The same in a role, and with a `keys` of the spec's own."""

_SHOP = """\
protocol Shop
record Order(price: int)
request Buy(id: int, price: int)
output Total(amount: int)
service Orders:
    orders: map int to option Order
    operation buy(id: int, price: int): int:
        if price > 0: orders[id] := some Order(price)
        return sum(orders[i].price for i in orders)
role Front:
    async on request Buy(id, price): output Total(await Orders.buy(id, price))
"""
_CONVERT = """\
    total: int
    on upgrade:
        for id in old(orders):
            let order = old(orders[id])
            if order is some found:
                orders[id] := some Order(100 * found.price)
                total += 100 * found.price
    operation buy(id: int, price: int): int = sum(total) + (1 if id in orders else 0)
"""
SHOP = Pair(
    _SHOP,
    _SHOP[: _SHOP.index("    operation")].replace("Order(price: int)", "Order(cents: int)")
    + _CONVERT
    + _SHOP[_SHOP.index("role Front") :]
    + "function sum(cents: int): int = cents\n",
)
"""A record is replaced, and a function has the name of a builtin that only the migration uses."""
