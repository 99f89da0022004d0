"""Durable sets, which are stored element by element so that a step writes only what it changes."""

from accordant.emit.data import types
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import SetType, Type, has_collection, has_integer

HELPER = '''\
class _DurableSets:
    """Turns changes of sets into one write per element, and such writes back into sets.

    An element's write overrides the set's base: its initial value, or the whole set if the store
    has a write of that. So the order in which a store returns different keys does not matter.
    """

    __slots__ = ("initial", "whole")

    def __init__(self, initial: Mapping[str, frozenset[object]]) -> None:
        self.initial = initial
        self.whole: dict[tuple[str, tuple[object, ...]], frozenset[object]] = {}

    def added(
        self, writes: Writes, variable: str, keys: tuple[object, ...], elements: Iterable[object]
    ) -> None:
        """Note that elements enter the set at `keys`."""
        base = self.whole.get((variable, keys), self.initial[variable])
        for element in self.ordered(elements):
            note(writes, variable, (*keys, element), True, element in base)

    def removed(
        self, writes: Writes, variable: str, keys: tuple[object, ...], elements: Iterable[object]
    ) -> None:
        """Note that elements leave the set at `keys`."""
        base = self.whole.get((variable, keys), self.initial[variable])
        for element in self.ordered(elements):
            note(writes, variable, (*keys, element), False, element not in base)

    def ordered(self, elements: Iterable[object]) -> list[object]:
        """Return elements in a repeatable order; a single one, perhaps large, needs no `repr`."""
        found = list(elements)
        return sorted(found, key=repr) if len(found) > 1 else found

    def restore(self, durable: Iterable[Write]) -> Iterable[Write]:
        """Yield stored writes, with those of each set merged into a write of the whole set."""
        members: dict[tuple[str, tuple[object, ...]], dict[object, Write]] = {}
        for write in durable:
            if write.variable not in self.initial:
                yield write
            elif isinstance(write.value, int):
                members.setdefault((write.variable, write.keys[:-1]), {})[write.keys[-1]] = write
            else:
                members.setdefault((write.variable, write.keys), {})
                elements = cast(Iterable[object], write.value)
                self.whole[write.variable, write.keys] = frozenset(elements)
        for (variable, keys), latest in members.items():
            base = self.whole.get((variable, keys), self.initial[variable])
            present = {write.keys[-1] for write in latest.values() if write.value}
            yield Write(variable, keys, base.difference(latest) | present)
'''
"""Part of each module with a durable set. No name from a spec begins with an underscore."""


def holds_sets(variable: checked.Variable) -> bool:
    """Whether a variable is a set, or a map whose innermost entries are sets."""
    return isinstance(types.entry_type(variable.type), SetType)


ORDER_HELPER = '''\
def _order(value: object) -> tuple[int, object]:
    """Return a sort key that orders integers by value; `repr` refuses very large ones."""
    if isinstance(value, int):
        return 0, value
    if isinstance(value, tuple):
        return 1, tuple(_order(part) for part in value)
    fields = getattr(value, "__dataclass_fields__", None)
    if fields is not None:
        return 2, tuple(_order(getattr(value, name)) for name in fields)
    return 3, repr(value)
'''


NESTED_ORDER_HELPER = '''\
def _order(value: object) -> tuple[int, object]:
    """Return a sort key that depends on the value alone; `repr` of a set or map does not."""
    if isinstance(value, int):
        return 0, value
    if isinstance(value, tuple):
        return 1, tuple(_order(part) for part in value)
    fields = getattr(value, "__dataclass_fields__", None)
    if fields is not None:
        return 2, (type(value).__name__, *(_order(getattr(value, name)) for name in fields))
    if isinstance(value, frozenset):
        return 4, sorted(_order(part) for part in value)
    if isinstance(value, dict):
        return 5, sorted(_order(entry) for entry in value.items())
    return 3, repr(value)
'''


def order_helper(protocol: checked.Protocol) -> str | None:
    """Return the `_order` that the elements of a protocol's sets and keys need, if any."""
    sets = {node for node in checked.walk(protocol.roles) if isinstance(node, SetType)}
    if protocol.unions or any(has_collection(set_.element) for set_ in sets):
        return NESTED_ORDER_HELPER
    return ORDER_HELPER if protocol.integers else None


def order_of(element: Type) -> str:
    """Return the name of the function by which `in_order` sorts."""
    return "_order" if has_integer(element) or has_collection(element) else "repr"


def in_order(values: str, element: Type) -> str:
    """Return code that lists `values` in an order that does not depend on hashes."""
    return f"sorted({values}, key={order_of(element)})"
