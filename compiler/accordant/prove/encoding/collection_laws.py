"""What the prover knows of lists and maps: laws that hold for all finite ones.

The comment at each law says why it holds, and the tests evaluate all of them on random values. So
using any of them is sound, and the choice only decides whether a proof is found. Nothing is said of
an element out of range. Cases are spelled out, without `min` and `max`, because model-based
instantiation only understands comparisons (see `integer_order`).
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import IntEnum

from accordant.model.formulas.forms import instantiate
from accordant.model.formulas.operations import at, contains, get, is_empty, length, prefix
from accordant.model.layout import leaves
from accordant.model.sorts import ListSort, MapSort
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    ONE,
    TRUE,
    ZERO,
    Apply,
    Ite,
    Join,
    Operation,
    Sort,
    Symbol,
    Term,
    Var,
    arithmetic,
    at_most,
    conjunction,
    disjunction,
    equal,
    equivalence,
    exists,
    forall,
    implication,
    ite,
    negation,
)
from accordant.prove.encoding.collection_rewriting import all_equal, bounds_of, less


class Strength(IntEnum):
    """Which laws about lists are used. Those about maps always are."""

    ORDER = 1
    """Lengths, membership and the prefix order, without positions."""
    ELEMENTS = 2
    """Lengths, membership and the element at each position; prefixes if the question has any."""
    EXTENSIONAL = 3
    """All of these, positions in both directions, and extensionality for all pairs."""


_ORDER, _LAST = (Strength.ORDER,), (Strength.EXTENSIONAL,)


@dataclass(frozen=True, slots=True)
class Law:
    """`formula` holds for all values of its variables, if `result(sort)` is the value of `about`.

    It is only instantiated where `trigger` holds, which is an atom that is always true. A law that
    follows from others is used `only` at some strengths.
    """

    formula: Term
    about: Operation | Join | None = None
    trigger: Term = TRUE
    only: tuple[Strength, ...] = tuple(Strength)
    matched: bool = False  # it is for E-matching alone, which tries it on existing terms only


def result(sort: Sort) -> Var:
    """Return the variable for the value that a law is about."""
    return Var("result", sort)


def compared(one: Term, other: Term, by: str = "=") -> Term:
    """Return the atom that asks where two values differ. It is true of all values."""
    symbol = Symbol(f"compared {by} {one.sort}", (one.sort, one.sort), BOOL, False, kind="observer")
    return Apply(symbol, (one, other))


def laws_of(of: ListSort | MapSort) -> Iterator[Law]:
    """Yield the laws of a sort."""
    if isinstance(of, MapSort):
        yield from _map_laws(of)
    else:
        for group in (_lengths_and_order, _elements, _membership):
            yield from group(of)


def _given(*parts: Term) -> Term:
    """Return that all but the last of some formulas imply the last."""
    return implication(conjunction(parts[:-1]), parts[-1])


def _row(name: str, sorts: Sequence[Sort]) -> tuple[Var, ...]:
    return tuple(Var(f"{name}{number}", sort) for number, sort in enumerate(sorts))


# --- lists ---------------------------------------------------------------------------------------

_I, _J, _K = (Var(name, INT) for name in "ijk")


def _lists(of: ListSort) -> tuple[Var, Var, Var, Var]:
    return Var("xs", of.sort), Var("ys", of.sort), Var("zs", of.sort), result(of.sort)


def _constructors(of: ListSort) -> tuple[Operation, Operation, Operation, Operation]:
    a, b, _, _ = _lists(of)
    return (
        Operation("empty", (), of.sort),
        Operation("unit", _row("x", leaves(of.element)), of.sort),
        Operation("+", (a, b), of.sort),
        Operation("slice", (a, _I, _J), of.sort),
    )


def _element(of: ListSort, whole: Term, index: Term) -> list[Term]:
    return [at(whole, index, column, sort) for column, sort in enumerate(leaves(of.element))]


def _inside(index: Term, whole: Term) -> Term:
    return conjunction((at_most(ZERO, index), less(index, length(whole))))


def _lengths_and_order(of: ListSort) -> Iterator[Law]:
    a, b, c, s = _lists(of)
    nothing, one, both, part = _constructors(of)
    na, nb, ns = length(a), length(b), length(s)
    # There is one list without elements.
    yield Law(at_most(ZERO, na))
    yield Law(equal(ns, ZERO), nothing)
    yield Law(_given(at_most(na, ZERO), equal(a, s)), nothing)
    yield Law(_given(at_most(na, ZERO), at_most(nb, ZERO), equal(a, b)), trigger=compared(a, b))
    # A prefix of a list is its first n elements, so it is determined by its length.
    plain = disjunction((equal(a, b), at_most(na, ZERO)))
    yield Law(_given(plain, prefix(a, b)), trigger=compared(a, b, "prefix"))
    yield Law(disjunction((prefix(a, b), compared(a, b, "prefix"))), matched=True)
    yield Law(_given(prefix(a, b), at_most(na, nb)))
    yield Law(_given(prefix(a, b), at_most(nb, na), equal(a, b)))
    yield Law(_given(prefix(a, b), prefix(b, c), prefix(a, c)), only=_ORDER)
    yield Law(_given(prefix(a, c), prefix(b, c), at_most(na, nb), prefix(a, b)), only=_ORDER)
    # Lengths add up, and `a + b` starts with `a`.
    yield Law(equal(ns, ONE), one)
    yield Law(equal(ns, arithmetic("+", na, nb)), both)
    yield Law(ite(at_most(nb, ZERO), equal(s, a), less(na, ns)), both)
    yield Law(ite(at_most(na, ZERO), equal(s, b), less(nb, ns)), both)
    yield Law(_given(equal(nb, ONE), equal(ns, arithmetic("+", na, ONE))), both)
    yield Law(prefix(a, s), both)
    # A proper prefix of `a + [x]` is no longer than `a`.
    yield Law(
        _given(equal(nb, ONE), prefix(c, s), disjunction((prefix(c, a), equal(c, s)))),
        both,
        only=_ORDER,
    )
    # A slice has the positions k of `a` with i <= k < j.
    whole_start, start = at_most(_I, ZERO), at_most(ZERO, _I)
    void = disjunction((at_most(_J, ZERO), at_most(_J, _I), at_most(na, _I)))
    yield Law(at_most(ns, na), part)
    yield Law(_given(void, equal(ns, ZERO)), part)
    yield Law(_given(whole_start, prefix(s, a)), part)
    yield Law(_given(whole_start, at_most(na, _J), equal(s, a)), part)
    yield Law(_given(whole_start, at_most(ZERO, _J), at_most(_J, na), equal(ns, _J)), part)
    for stop, other in ((_J, na), (na, _J)):
        size = equal(ns, arithmetic("-", stop, _I))
        yield Law(_given(start, at_most(_I, stop), at_most(stop, other), size), part)


def _elements(of: ListSort) -> Iterator[Law]:
    a, b, _, s = _lists(of)
    _, one, both, part = _constructors(of)
    na, nb, ns = length(a), length(b), length(s)

    def same(left: Term, i: Term, right: Term, j: Term) -> Term:
        return all_equal(_element(of, left, i), _element(of, right, j))

    # The definitions of prefix and of equality.
    agree = forall((_K,), _given(_inside(_K, a), same(a, _K, b, _K)))
    yield Law(_given(prefix(a, b), agree))
    # If `a` is longer, the first position that `b` lacks is one at which they differ.
    found = conjunction((less(_K, nb), same(a, _K, b, _K)))
    differs = conjunction((_inside(_K, a), negation(found), _given(less(nb, na), equal(_K, nb))))
    yield Law(disjunction((prefix(a, b), exists((_K,), differs))), trigger=compared(a, b, "prefix"))
    yield Law(_given(equal(na, nb), agree, equal(a, b)), trigger=compared(a, b))
    yield Law(_given(equal(na, nb), compared(a, b)), only=_LAST)
    yield Law(all_equal(_element(of, s, ZERO), one.arguments), one)
    # Position k of `a + b` is position k of `a`, or else position k - len(a) of `b`.
    later = conjunction((at_most(na, _K), less(_K, ns)))
    yield Law(_given(_inside(_K, a), same(s, _K, a, _K)), both)
    yield Law(_given(later, less(ONE, nb), same(s, _K, b, arithmetic("-", _K, na))), both)
    yield Law(_given(later, at_most(nb, ONE), equal(_K, na)), both)
    yield Law(_given(equal(nb, ONE), same(s, na, b, ZERO)), both)
    yield Law(_given(_inside(_K, b), same(s, arithmetic("+", _K, na), b, _K)), both, only=_LAST)
    # Position k of a slice is position max(i, 0) + k of `a`.
    shifted, back = less(ZERO, _I), arithmetic("-", _K, _I)
    yield Law(_given(negation(shifted), _inside(_K, s), same(s, _K, a, _K)), part)
    yield Law(_given(shifted, _inside(_K, s), same(s, _K, a, arithmetic("+", _K, _I))), part)
    yield Law(_given(shifted, _inside(back, s), same(s, back, a, _K)), part, only=_LAST)


def _membership(of: ListSort) -> Iterator[Law]:
    a, b, _, s = _lists(of)
    _, one, both, part = _constructors(of)
    y = _row("y", leaves(of.element))
    in_a, in_b, in_s = (contains(whole, y) for whole in (a, b, s))
    # The definition of membership.
    somewhere = exists((_K,), conjunction((_inside(_K, a), all_equal(_element(of, a, _K), y))))
    yield Law(_given(in_a, somewhere))
    yield Law(_given(_inside(_K, a), contains(a, _element(of, a, _K))))
    # These follow from it and from the laws about elements, and need no positions.
    yield Law(_given(in_a, less(ZERO, length(a))))
    yield Law(_given(prefix(a, b), in_a, in_b))
    yield Law(equivalence(in_s, _has(one, y)), one)
    yield Law(equivalence(in_s, disjunction((in_a, in_b))), both)
    yield Law(_given(in_s, in_a), part)


def _has(whole: Term, row: Sequence[Term]) -> Term:
    """Return that a list contains an element, in terms of the parts that it is made of."""
    match whole:
        case Ite(condition=condition, then=then, otherwise=otherwise):
            return ite(condition, _has(then, row), _has(otherwise, row))
        case Operation(operator="unit", arguments=columns):
            return all_equal(row, columns)
        case Operation(operator="+", arguments=parts):
            return disjunction(_has(part, row) for part in parts)
        case Join(variables=variables, body=body):
            return exists(variables, _has(body, row))
        case _:
            return contains(whole, row)


# --- maps ----------------------------------------------------------------------------------------


def _value(of: MapSort, whole: Term, key: Sequence[Term]) -> list[Term]:
    return [get(whole, key, column, default) for column, default in enumerate(of.default)]


def _same_entry(of: MapSort, one: Term, other: Term, key: Sequence[Term]) -> Term:
    values = all_equal(_value(of, one, key), _value(of, other, key))
    return conjunction((equivalence(contains(one, key), contains(other, key)), values))


def _map_laws(of: MapSort) -> Iterator[Law]:
    a, b, s = Var("xs", of.sort), Var("ys", of.sort), result(of.sort)
    key, row = _row("k", leaves(of.key)), _row("x", (*leaves(of.key), *of.value_sorts))
    # The definitions of a lookup without an entry, and of equality.
    yield Law(_given(negation(contains(a, key)), all_equal(_value(of, a, key), of.default)))
    yield Law(_given(forall(key, _same_entry(of, a, b, key)), equal(a, b)), trigger=compared(a, b))
    # A value has the entries of its term, which `collection_rewriting` then spells out.
    for term in (
        Operation("empty", (), of.sort),
        Operation("entry", row, of.sort, len(key)),
        Operation("+", (a, b), of.sort),
    ):
        yield Law(_same_entry(of, s, term, key), term)


# --- comprehensions ------------------------------------------------------------------------------


def join_laws(of: ListSort | MapSort, join: Join) -> Iterator[Law]:
    """Yield the laws of one comprehension, whose variables have no name that the laws use."""
    s, variables, body = result(of.sort), join.variables, join.body
    if isinstance(of, MapSort):
        # It has the entries of all bodies, which agree where they share a key.
        key = _row("k", leaves(of.key))
        yield Law(equivalence(contains(s, key), contains(join, key)), join)
        values = all_equal(_value(of, s, key), _value(of, body, key))
        yield Law(forall(variables, _given(contains(body, key), values)), join)
    elif variables[0].sort != INT:
        # `relational` reads a function so: one body at most is not empty.
        some = less(ZERO, length(body))
        yield Law(forall(variables, _given(some, equal(s, body))), join)
        yield Law(_given(less(ZERO, length(s)), exists(variables, some)), join)
    else:
        yield from (Law(formula, join) for formula in _comprehension(of, join))


def _comprehension(of: ListSort, join: Join) -> Iterator[Term]:
    s, (index,), body = result(of.sort), join.variables, join.body
    y, ns = _row("y", leaves(of.element)), length(s)
    # It has the elements of all bodies, and no others.
    yield equivalence(contains(s, y), _has(join, y))
    yield _given(_inside(_K, s), _has(join, _element(of, s, _K)))
    kept = _single(body)
    if kept is None:
        return
    yield equivalence(less(ZERO, ns), exists((index,), kept))
    # Each index between the bounds gives one element at most. If all do, they are consecutive.
    starts, stops, _ = bounds_of(index, kept)
    for start, stop in ((start, stop) for start in starts for stop in stops):
        size, some = arithmetic("-", stop, start), at_most(start, stop)
        between = conjunction((at_most(start, index), less(index, stop)))
        rest = conjunction(bounds_of(index, kept)[2]) if len(starts + stops) == 2 else kept
        every = forall((index,), _given(between, rest))
        own = _has(instantiate(body, {index: arithmetic("+", start, _K)}), _element(of, s, _K))
        yield _given(some, at_most(ns, size))
        yield _given(some, equivalence(every, equal(ns, size)))
        yield _given(equal(ns, size), _inside(_K, s), own)


def _single(body: Term) -> Term | None:
    """Return when a list has one element, if it plainly has none otherwise."""
    match body:
        case Operation(operator="unit"):
            return TRUE
        case Ite(condition=condition, then=then, otherwise=otherwise):
            yes, no = _single(then), _single(otherwise)
            return None if yes is None or no is None else ite(condition, yes, no)
        case Join(variables=(read,), body=inner) if read.sort != INT:
            return None if (kept := _single(inner)) is None else exists((read,), kept)
        case _:
            return FALSE if is_empty(body) else None
