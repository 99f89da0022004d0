"""Python's operators, and the methods of its collections, on values that are no `Choice`."""

import ast
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from accordant.validation import algebra, functions, logic
from accordant.validation.algebra import as_sequence, merge
from accordant.validation.logic import BOOL, FALSE, INT, TAG, TRUE, ZERO, Term, both, negate
from accordant.validation.python.loops import Machine
from accordant.validation.python.source import Unsupported
from accordant.validation.values import (
    NONE,
    NOTHING,
    UNSORTED,
    Atom,
    Constant,
    Item,
    Items,
    Loop,
    Map,
    Product,
    Reference,
    Sequence,
    Set,
    Stream,
    Value,
    View,
    any_item,
    element_at,
    flattened,
    holds,
    is_none,
    kind_of,
    opened,
    without_none,
)


@dataclass(frozen=True, slots=True)
class Table:
    """A read-only mapping from literal strings, each there under its condition."""

    entries: Mapping[str, tuple[Term, Value]]


_SET_OPERATORS: Final[Mapping[type, Callable[[Term, Term], Term]]] = {
    ast.BitOr: logic.either,
    ast.BitAnd: both,
    ast.Sub: lambda one, other: both(one, negate(other)),
    ast.BitXor: lambda one, other: negate(logic.equal(one, other)),
}


def integer(value: Value) -> Term:
    """Return the number that an `int` or `bool` is."""
    if isinstance(value, Atom) and value.term.sort == BOOL:
        return logic.ite(value.term, logic.ONE, ZERO)
    if isinstance(value, Atom) and value.term.sort == INT:
        return value.term
    raise Unsupported("a value that is no integer is used as one")


def operand(machine: Machine, value: Value) -> Value:
    """Return a value that is computed with or ordered, so that no part of it may be `None`."""
    value = machine.snapshot(machine.narrowed(value))
    machine.need(negate(is_none(value)), "TypeError")
    value = without_none(value)
    if isinstance(value, Product) and value.is_tuple:
        return Product(tuple(operand(machine, part) for part in value.parts), value.class_)
    return value


def held(machine: Machine, content: Value) -> Value:
    """Return a new collection; by reference if it is mutable."""
    return machine.allocate(content) if getattr(content, "mutable", False) else content


def tuple_of(items: Items) -> Value:
    """Return the tuple of some items."""
    if all(isinstance(item, Item) and item.condition is TRUE for item in items):
        return Product(tuple(item.value for item in items if isinstance(item, Item)))
    try:
        return as_sequence(Stream(items))
    except Unsupported:
        return Stream(items)


def set_of(machine: Machine, value: Value) -> Set:
    """Return `frozenset(value)`."""
    content = machine.snapshot(machine.narrowed(value))
    if isinstance(content, Set):
        return replace(content, mutable=False)
    found, complete = functions.set_of(machine.items(value))
    machine.fault(negate(complete), "unsupported", "an element is no value of its type")
    return found


def singleton(machine: Machine, value: Value) -> Set:
    """Return `frozenset((value,))`."""
    return set_of(machine, Product((machine.key(value),)))


def binary(machine: Machine, operator: ast.operator, left: Value, right: Value) -> Value:
    """Return the result of an arithmetic, set or list operator."""
    left, right = machine.copied(left), machine.copied(right)
    match left, right:
        case Set(), Set() if type(operator) in _SET_OPERATORS:
            return held(machine, functions.combined(left, right, _SET_OPERATORS[type(operator)]))
        case Atom(), Atom():
            return Atom(_arithmetic(machine, operator, integer(left), integer(right)))
    if not isinstance(operator, ast.Add) or _list_kind(left) != _list_kind(right):
        raise Unsupported("an operator is applied to values that it is not modelled for")
    if isinstance(left, Stream) or isinstance(right, Stream):
        items = (*algebra.items_of(left), *algebra.items_of(right))
        return held(machine, Stream(items, _list_kind(left)))
    if isinstance(left, Product) and isinstance(right, Product):
        return Product(left.parts + right.parts)
    whole = algebra.concatenated(as_sequence(left), as_sequence(right))
    return held(machine, replace(whole, mutable=_list_kind(left)))


def _list_kind(value: Value) -> bool:
    """Return whether a value is a list, as opposed to a tuple."""
    if isinstance(value, Product) and value.is_tuple:
        return False
    if isinstance(value, Sequence) or (isinstance(value, Stream) and not value.journal):
        return value.mutable
    raise Unsupported("an operator is applied to values that it is not modelled for")


def _arithmetic(machine: Machine, operator: ast.operator, left: Term, right: Term) -> Term:
    match operator:
        case ast.Add():
            return logic.plus(left, right)
        case ast.Sub():
            return logic.minus(left, right)
        case ast.Mult():
            return logic.times(left, right)
        case ast.FloorDiv() | ast.Mod():
            machine.need(negate(logic.equal(right, ZERO)), "ZeroDivisionError")
            return _floored("mod" if isinstance(operator, ast.Mod) else "div", left, right)
    raise Unsupported("arithmetic other than `+`, `-`, `*`, `//` and `%`")


def _floored(op: str, left: Term, right: Term) -> Term:
    """Return Python's `//` or `%`. Negating both operands negates only the remainder."""
    mirrored = logic.divide(op, logic.minus(ZERO, left), logic.minus(ZERO, right))
    if op == "mod":
        mirrored = logic.minus(ZERO, mirrored)
    otherwise = logic.ite(logic.less(right, ZERO), mirrored, ZERO)
    return logic.ite(logic.less(ZERO, right), logic.divide(op, left, right), otherwise)


def compare(machine: Machine, operator: ast.cmpop, left: Value, right: Value) -> Term:
    """Return the result of a comparison of any values."""
    if isinstance(operator, ast.Is | ast.IsNot):
        found = holds(left, lambda a: holds(right, lambda b: _identical(a, b)))
    elif isinstance(operator, ast.Eq | ast.NotEq):
        found = algebra.equal(machine.snapshot(left), machine.snapshot(right))
    elif isinstance(operator, ast.In | ast.NotIn):
        found = functions.truth(machine.each(right, lambda b: Atom(_member(machine, left, b))))
    else:
        found = _ordered(operator, operand(machine, left), operand(machine, right))
    return negate(found) if isinstance(operator, ast.IsNot | ast.NotEq | ast.NotIn) else found


def _identical(one: Value, other: Value) -> Term:
    if one is NONE or other is NONE:
        return both(is_none(one), is_none(other))
    if isinstance(one, Atom) and one.term.sort in (TAG, BOOL) and kind_of(one) == kind_of(other):
        return algebra.equal(one, other)
    raise Unsupported("`is` with another value than None, a `bool` or a member of an enum")


def _ordered(operator: ast.cmpop, left: Value, right: Value) -> Term:
    strict = isinstance(operator, ast.Lt | ast.Gt)
    if isinstance(operator, ast.Gt | ast.GtE):
        left, right = right, left
    if isinstance(left, Set) and isinstance(right, Set):
        a, b = algebra.aligned(left, right)
        subset = logic.forall(a.variables, logic.implies(a.condition, b.condition))
        return both(subset, negate(algebra.equal(left, right))) if strict else subset
    return functions.less(left, right) if strict else negate(functions.less(right, left))


def _member(machine: Machine, element: Value, whole: Value) -> Term:
    content = machine.snapshot(whole)
    match content, element:
        case Set() | Map(), _:
            assert isinstance(content, Set | Map)
            return algebra.contains(content, machine.key(element))
        case Constant(value=Table(entries=entries)), Constant(value=str(name)):
            return entries.get(name, (FALSE,))[0]
    wanted = machine.snapshot(element)
    return any_item(machine.items(whole), lambda v: algebra.equal(machine.snapshot(v), wanted))


def subscript(machine: Machine, subject: Value, index: Value) -> Value:
    """Return `subject[index]`; the index may be a `Choice`."""
    content = machine.content(subject) if isinstance(subject, Reference) else subject
    match content, index:
        case Map(), _:
            key = machine.key(index)
            machine.need(algebra.contains(content, key), "KeyError")
            return _entry(machine, subject, content, key)
        case Constant(value=Table(entries=entries)), Constant(value=str(name)):
            there, value = entries.get(name, (FALSE, NOTHING))
            machine.need(there, "KeyError")
            return value
    return machine.each(index, lambda one: _element(machine, content, integer(one)))


def _element(machine: Machine, content: Value, at: Term) -> Value:
    known: int | None = at.data if at.op == "literal" else None
    match content:
        case Product(is_tuple=True, parts=parts) if known is not None:
            return parts[known] if -len(parts) <= known < len(parts) else machine.fail("IndexError")
        case Stream(first=first) if first is not None and known == 0:
            return first
        case Stream(items=(Loop(items=(Item() as only,)) as loop,), journal=False) if known in (
            0,
            -1,
        ):
            machine.need(functions.truth(content), "IndexError")
            there = replace(loop, condition=both(loop.condition, only.condition))
            machine.in_order(loop)
            found = machine.chosen(there, only.value, end=known)
            machine.note_choice("", found)
            return found
    items = as_sequence(content)
    machine.need(logic.between(logic.minus(ZERO, items.length), at, items.length), "IndexError")
    found = element_at(items, _from_front(machine, at, items))
    if known in (0, -1):
        machine.note_choice("", found)
    return found


def _from_front(machine: Machine, index: Term, items: Sequence) -> Term:
    natural = logic.at_most(ZERO, index)
    if both(machine.condition, negate(natural)) is FALSE:
        return index
    return logic.ite(natural, index, logic.plus(index, items.length))


def sliced(machine: Machine, subject: Value, start: Value | None, stop: Value | None) -> Value:
    """Return `subject[start:stop]`."""
    items = as_sequence(machine.copied(subject))
    low = ZERO if start is None else _from_front(machine, integer(operand(machine, start)), items)
    high = (
        items.length
        if stop is None
        else _from_front(machine, integer(operand(machine, stop)), items)
    )
    return held(machine, replace(functions.sliced(items, low, high), mutable=items.mutable))


def _entry(machine: Machine, subject: Value, content: Map, key: Value) -> Value:
    if isinstance(subject, Reference):
        return machine.part(subject, key)
    return algebra.entry(content, key)


def put(machine: Machine, subject: Value, key: Value, value: Value) -> None:
    """Carry out `subject[key] = value`."""
    if not isinstance(subject, Reference):
        machine.fail("TypeError: the object does not support item assignment")
    match machine.peek(subject), value:
        case Map(), _:
            machine.store(subject, _new_key(machine, key), value)
        case Stream(journal=True), Product(class_=class_) if class_ and class_.name == "Write":
            fields = dict(zip(class_.fields, value.parts, strict=True))
            place = Product((fields.get("variable", NONE), fields.get("keys", NONE)))
            elsewhere = negate(algebra.equal(machine.key(key), machine.snapshot(place)))
            machine.fault(elsewhere, "unsupported", "a write is noted under another place")
            machine.update(subject, "append", Stream((Item(TRUE, machine.immutable(value)),)))
        case _:
            raise Unsupported("an assignment to an item of this object")


def _new_key(machine: Machine, value: Value) -> Value:
    key = machine.key(value)
    fits = algebra.columns(key, algebra.type_of(key))[0]
    machine.fault(negate(fits), "unsupported", "a key is no value of its type")
    return key


def delete(machine: Machine, subject: Value, key: Value) -> None:
    """Carry out `del subject[key]`."""
    if not isinstance(subject, Reference) or not isinstance(machine.peek(subject), Map):
        raise Unsupported("`del` of anything but an entry of a `dict`")
    machine.need(_member(machine, key, subject), "KeyError")
    machine.update(subject, "discard", singleton(machine, key))


def in_place(machine: Machine, operator: ast.operator, target: Reference, value: Value) -> None:
    """Carry out an augmented assignment to a mutable object."""
    content = machine.peek(target)
    if isinstance(content, Set) and isinstance(machine.snapshot(value), Set):
        name = {ast.BitOr: "update", ast.Sub: "difference_update"}.get(type(operator))
        name = "intersection_update" if isinstance(operator, ast.BitAnd) else name
    else:
        name = "extend" if isinstance(operator, ast.Add) else None
    if name is None:
        raise Unsupported("an operator is applied to values that it is not modelled for")
    method(machine, target, name, (value,))


def method(machine: Machine, subject: Value, name: str, arguments: tuple[Value, ...]) -> Value:
    """Call a method of a set, a map or a list."""
    target = subject if isinstance(subject, Reference) else None
    content = subject if target is None else machine.peek(target)
    match content, name, arguments:
        case Stream(journal=True, mutable=True), "values", ():
            return View((subject,), _not_iterable, journal=True)
        case Set(), "intersection" | "union" | "difference", (other,):
            operator = {"intersection": ast.BitAnd, "union": ast.BitOr, "difference": ast.Sub}[name]
            return binary(machine, operator(), subject, set_of(machine, other))
        case Set(), "copy", ():
            return held(machine, machine.snapshot(subject))
        case Map(), "get", (key, *rest) if len(rest) < 2:
            key, there = machine.key(key), _member(machine, key, subject)
            return merge(there, _entry(machine, subject, content, key), rest[0] if rest else NONE)
        case Map(), "keys" | "values" | "items", ():
            return View((subject,), lambda: _entries(machine, subject, name))
    if target is None:
        raise Unsupported(f"the method `{name}` of an immutable value")
    return _mutate(machine, target, content, name, arguments) or NONE


def _mutate(
    machine: Machine, target: Reference, content: Value, name: str, arguments: tuple[Value, ...]
) -> Value | None:
    match content, name, arguments:
        case Set(), "add", (element,):
            machine.update(target, "add", singleton(machine, element))
        case Set(), "discard" | "remove", (element,):
            if name == "remove":
                machine.need(_member(machine, element, target), "KeyError")
            machine.update(target, "discard", singleton(machine, element))
        case Set(), "update", (other,):
            machine.update(target, "add", set_of(machine, other))
        case Set(), "difference_update", (other,):
            machine.update(target, "discard", set_of(machine, other))
        case Set(), "intersection_update", (other,):
            gone = binary(machine, ast.Sub(), set_of(machine, target), set_of(machine, other))
            machine.update(target, "discard", gone)
        case Set() | Map(), "clear", ():
            machine.update(target, "discard", set_of(machine, target))
        case Map(), "setdefault", (key, value):
            key = _new_key(machine, key)
            machine.store(target, key, value, "default")
            return machine.part(target, key)
        case Map(), "pop", (key, value):
            found = machine.each(method(machine, target, "get", arguments), machine.copied)
            machine.update(target, "discard", singleton(machine, key))
            return machine.each(found, lambda one: View((), _not_iterable) if _owned(one) else one)
        case Sequence() | Stream(journal=False), "append", (element,):
            machine.update(target, "append", Stream((Item(TRUE, machine.immutable(element)),)))
        case Sequence() | Stream(journal=False), "extend", (other,):
            machine.update(target, "append", Stream(kept(machine, other)))
        case _:
            reason = f"this call of the method `{name}` is outside the subset of Python"
            raise Unsupported(reason, foreign=True)
    return None


def _owned(value: Value) -> bool:
    return bool(getattr(value, "mutable", False))


def _not_iterable() -> Items:
    raise Unsupported("iteration over the noted writes, or over the result of `pop`")


def kept(machine: Machine, value: Value) -> Items:
    """Return the elements of a value, for a new tuple or list."""
    items = machine.items(value)
    for _, condition, element in flattened(items):
        machine.attempt(condition, partial(machine.immutable, element))
    return items


def _entries(machine: Machine, subject: Value, name: str) -> Items:
    content = machine.snapshot(subject)
    assert isinstance(content, Map)
    content = opened(content)
    key = algebra.key_of(content)
    value = _entry(machine, subject, content, key)
    each = {"keys": key, "values": value, "items": Product((key, value))}[name]
    return (Loop(content.variables, content.condition, (Item(TRUE, each),), sorting=UNSORTED),)
