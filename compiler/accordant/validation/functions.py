"""Functions of symbolic values that both Python and the model have."""

from collections.abc import Callable
from dataclasses import replace

from accordant.validation import logic
from accordant.validation.algebra import (
    aligned,
    columns,
    contains,
    entry,
    equal,
    items_of,
    merge,
    sorts,
    type_of,
)
from accordant.validation.logic import (
    FALSE,
    INT,
    NODE,
    OPAQUE,
    TAG,
    TRUE,
    ZERO,
    Term,
    all_of,
    any_of,
    both,
    either,
    equal_rows,
    forall,
    implies,
    negate,
)
from accordant.validation.python.source import Unsupported
from accordant.validation.types import (
    join_all,
)
from accordant.validation.values import (
    Atom,
    Choice,
    Constant,
    Items,
    Map,
    Product,
    Sequence,
    Set,
    Stream,
    Value,
    element_at,
    flattened,
    holds,
    sequence,
)


def less(one: Value, other: Value) -> Term:
    """Return Python's `<` of numbers, node ids and tuples of these."""
    match one, other:
        case Atom(), Atom() if one.term.sort == other.term.sort in (INT, NODE):
            return logic.less(one.term, other.term)
        case Product(is_tuple=True), Product(is_tuple=True) if len(one.parts) == len(other.parts):
            found = FALSE
            for a, b in reversed(list(zip(one.parts, other.parts, strict=True))):
                found = either(less(a, b), both(equal(a, b), found))
            return found
    raise Unsupported("an order comparison of values that have no order")


def truth(value: Value) -> Term:
    """Return Python's `bool`."""
    match value:
        case Choice():
            return holds(value, truth)
        case Atom(term=term) if term.sort != OPAQUE:
            return (
                TRUE if term.sort == TAG else negate(logic.equal(term, logic.literal(0, term.sort)))
            )
        case Constant(value=None | str()):
            return TRUE if value.value else FALSE
        case Product():
            return TRUE if value.parts or not value.is_tuple else FALSE
        case Sequence():
            return logic.less(ZERO, value.length)
        case Set() | Map():
            return logic.exists(value.variables, value.condition)
        case Stream():
            return any_of(logic.exists(row, there) for row, there, _ in flattened(value.items))
    raise Unsupported("the truth of an opaque value")


def lookup(table: Map, key: Value, absent: Value) -> Value:
    """Return `table.get(key, absent)`."""
    return merge(contains(table, key), entry(table, key), absent)


def combined(one: Set, other: Set, connect: Callable[[Term, Term], Term]) -> Set:
    """Return a union, intersection or difference."""
    left, right = aligned(one, other)
    return replace(left, condition=connect(left.condition, right.condition), handle=None)


def set_of(items: Items) -> tuple[Set, Term]:
    """Return the set of some items, and that none of them is left out for having no columns."""
    parts = list(flattened(items))
    type_ = join_all(tuple(type_of(value) for _, _, value in parts))
    row = tuple(map(logic.fresh, sorts(type_)))
    there, complete = [], []
    for variables, condition, value in parts:
        fits, own = columns(value, type_)
        there.append(logic.exists(variables, both(condition, equal_rows(row, own))))
        complete.append(forall(variables, implies(condition, fits)))
    return Set(type_, row, any_of(there)), all_of(complete)


def sliced(items: Sequence, start: Term, stop: Term) -> Sequence:
    """Return `items[max(start, 0) : max(stop, 0)]` as a tuple."""
    start = logic.greater_of(start, ZERO)
    length = logic.greater_of(logic.minus(logic.lesser_of(stop, items.length), start), ZERO)
    return sequence(length, lambda index: element_at(items, logic.plus(start, index)))


def length_of(value: Value) -> Term:
    """Return Python's `len`."""
    if isinstance(value, Sequence):
        return value.length
    if getattr(value, "journal", False):
        raise Unsupported("the number of noted writes")
    return logic.plus(*(logic.total(row, there) for row, there, _ in flattened(items_of(value))))
