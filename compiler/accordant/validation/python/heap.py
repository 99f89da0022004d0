"""Mutable objects, and what keeps them from being aliased.

Each mutable object has one owner: a cell of the heap, a slot of the node, or an entry of a `dict`.
Local variables hold references, so a change is seen through every name. Storing an object that
already has an owner, or putting one into an immutable value or a list, is a fault. So the state of
a node is a tree before and after each step, and no effect can change after it was returned.
"""

import itertools
from dataclasses import dataclass, replace
from functools import partial
from typing import Literal

from accordant.validation import algebra, logic
from accordant.validation.algebra import merge
from accordant.validation.logic import FALSE, TRUE, Row, Term, both, either, exists, negate
from accordant.validation.python.paths import Paths
from accordant.validation.python.source import Unsupported
from accordant.validation.types import join
from accordant.validation.values import (
    NOTHING,
    Choice,
    Items,
    Map,
    Object,
    Product,
    Reference,
    Sequence,
    Set,
    Stream,
    Value,
    cases,
    choice,
    guarded,
    mutable_part,
    substituted,
)

type Path = tuple[str | Value, ...]
type Operation = Literal["set", "default", "add", "discard", "append"]


@dataclass(frozen=True, slots=True)
class Change:
    """A change at a path in a cell, for each value of `rounds` that satisfies the condition.

    `set` and `default` give the place a value, the latter only if it has none. `add` and `discard`
    take a `Set` of elements or keys, and `append` takes a `Stream`.
    """

    cell: int
    path: Path
    operation: Operation
    value: Value
    rounds: Row = ()
    condition: Term = TRUE


def fills_cache(change: Change) -> bool:
    """Whether a change only stores the tuple that the property of a list has computed.

    The property returns the same with and without it, so it does not matter when it happens.
    """
    slot = str(change.path[-1]) if change.path else ""
    return change.operation == "set" and slot.rstrip("_").endswith("_whole")


class Heap(Paths):
    """Paths with mutable objects. `changes` and `reads` are what loops need to know."""

    def __init__(self) -> None:
        super().__init__()
        self.changes: list[Change] = []
        self.reads: list[int] = []
        self._cells = itertools.count()
        self._overwrites: list[Change] = []

    def allocate(self, content: Value) -> Reference:
        """Return a new object."""
        cell = next(self._cells)
        self.heap[cell] = content
        return Reference(cell)

    def resolved(self, reference: Reference) -> Reference:
        """Return where an object is now, which may have been given to an owner."""
        for change in self._overwrites[reference.age :] if reference.path else ():
            detached = both(change.condition, _replaces(change, reference))
            self.fault(detached, "unsupported", "an object is used after it was replaced")
        moved = self.heap[reference.cell]
        if isinstance(moved, Reference):
            return self.resolved(Reference(moved.cell, moved.path + reference.path, moved.age))
        if isinstance(moved, Choice) and any(isinstance(c, Reference) for _, c in moved.cases):
            raise Unsupported("an object is used after only some paths have stored it")
        return reference

    def content(self, reference: Reference) -> Value:
        """Return what an object holds."""
        self.reads.append(self.resolved(reference).cell)
        return self.peek(reference)

    def peek(self, reference: Reference) -> Value:
        """Return what an object holds, for a caller that depends only on its class."""
        reference = self.resolved(reference)
        value = self.heap[reference.cell]
        for step in reference.path:
            value = choice(c for c in cases(_step(value, step)) if _is_mutable(c[1]))
        return self.narrowed(value)

    def part(self, reference: Reference, step: str | Value) -> Value:
        """Return a slot of an object, or an entry that it has; a mutable one by reference."""
        value, whole = _step(self.content(reference), step), self.resolved(reference)
        inner = Reference(whole.cell, (*whole.path, step), len(self._overwrites))
        mutable = logic.any_of(test for test, case in cases(value) if _is_mutable(case))
        return merge(mutable, inner, choice(c for c in cases(value) if not _is_mutable(c[1])))

    def snapshot(self, value: Value) -> Value:
        """Return a value with the present contents in place of its references."""
        if isinstance(value, Reference):
            return self.content(value)
        if mutable_part(value) is FALSE:
            return value
        if isinstance(value, Product):
            return Product(tuple(map(self.snapshot, value.parts)), value.class_)
        if not isinstance(value, Choice):
            return value
        found: Value = NOTHING
        for condition, case in value.cases:
            end = self.attempt(condition, partial(self.snapshot, case))
            found = found if end is None else merge(condition, end.value, found)
        return found

    def immutable(self, value: Value) -> Value:
        """Return a value that is to be kept or sent, and therefore must not change."""
        value = self.narrowed(value)
        self.fault(mutable_part(value), "shares", "a mutable object is put into another value")
        return self.snapshot(value)

    def copied(self, value: Value) -> Value:
        """Return the content of a collection whose elements go into another."""
        return self.content(value) if isinstance(value, Reference) else self.immutable(value)

    def key(self, value: Value) -> Value:
        """Return a value that is hashed."""
        value = self.narrowed(value)
        self.need(negate(mutable_part(value)), "TypeError: unhashable type")
        return self.snapshot(value)

    def store(
        self, into: Reference, step: str | Value, value: Value, how: Operation = "set"
    ) -> None:
        """Give a slot or an entry a value; a mutable one gets its owner."""
        into = self.resolved(into)
        path = (*into.path, step)

        def put(case: Value) -> None:
            if not isinstance(case, Reference):
                self.change(Change(into.cell, path, how, self.immutable(case)))
                return
            case = self.resolved(case)
            if (case.cell, case.path) == (into.cell, path):
                return
            content = self.content(case)
            shared = case.path or case.cell == into.cell or isinstance(content, Object)
            self.fault(TRUE if shared else FALSE, "shares", "two places share a mutable object")
            self.change(Change(into.cell, path, how, content))
            if not shared and how == "set":
                self.heap[case.cell] = Reference(into.cell, path, len(self._overwrites))
            elif not shared:  # stored or not, depending on the key
                self.heap[case.cell] = Choice(((TRUE, case),))

        self.each(value, put)

    def update(self, target: Reference, operation: Operation, value: Value) -> None:
        """Change an object in place."""
        target = self.resolved(target)
        self.change(Change(target.cell, target.path, operation, value))

    def change(self, change: Change) -> None:
        """Carry out a change, and record it."""
        self.heap[change.cell] = changed(self.heap[change.cell], change)
        done = replace(change, condition=both(self.condition, change.condition))
        self.changes.append(done)
        if change.operation in ("set", "discard"):
            self._overwrites.append(done)


def _is_mutable(value: Value) -> bool:
    return isinstance(value, Sequence | Set | Map | Stream) and value.mutable


def _step(value: Value, step: str | Value) -> Value:
    if isinstance(value, Object) and isinstance(step, str):
        return value.slots[step]
    if isinstance(value, Map) and not isinstance(step, str):
        return algebra.entry(value, step)
    raise Unsupported("a place holds objects of several classes")


def _replaces(change: Change, reference: Reference) -> Term:
    """Return that a change takes the object of a reference, or its owner, out of the heap."""
    depth = len(change.path) + (change.operation == "discard")
    if change.cell != reference.cell or depth > len(reference.path):
        return FALSE
    found = TRUE
    for one, other in zip(change.path, reference.path, strict=False):
        if isinstance(one, str) or isinstance(other, str):
            if one != other:
                return FALSE
        else:
            found = both(found, algebra.equal(one, other))
    return found


def changed(content: Value, change: Change) -> Value:
    """Return the content of a cell after a change."""
    return _changed(content, change.path, change, change.condition)


def _changed(old: Value, path: Path, change: Change, condition: Term) -> Value:
    if not path and change.operation == "set":
        return _assigned(old, change, condition)
    if isinstance(old, Choice):
        return choice(
            (test, _changed(case, path, change, condition) if _is_mutable(case) else case)
            for test, case in old.cases
        )
    if not path:
        return _changed_in_place(old, change, condition)
    step, rest = path[0], path[1:]
    if isinstance(old, Object) and isinstance(step, str):
        slot = _changed(old.slots[step], rest, change, condition)
        return Object(old.class_, {**old.slots, step: slot})
    if not isinstance(old, Map) or isinstance(step, str):
        raise Unsupported("a place holds objects of several classes")
    type_ = join(old.type, algebra.type_of(step))
    table = algebra.retyped(old, type_, tuple(map(logic.fresh, algebra.sorts(type_))))
    here = both(condition, logic.equal_rows(table.variables, algebra.columns(step, type_)[1]))
    if rest or change.operation not in ("set", "default"):
        return replace(table, value=_changed(table.value, rest, change, here), handle=None)
    there = either(table.condition, exists(change.rounds, here))
    if change.operation == "default":
        here = both(here, negate(table.condition))
    return Map(type_, table.variables, there, _assigned(table.value, change, here), True)


def _assigned(old: Value, change: Change, condition: Term) -> Value:
    new = substituted(change.value, logic.witness(change.rounds, condition))
    return merge(exists(change.rounds, condition), new, old)


def _changed_in_place(old: Value, change: Change, condition: Term) -> Value:
    new = change.value
    if isinstance(new, Set) and isinstance(old, Set | Map):
        type_ = join(old.type, new.type)
        row = tuple(map(logic.fresh, algebra.sorts(type_)))
        whole = algebra.retyped(old, type_, row)
        hit = exists(change.rounds, both(condition, algebra.retyped(new, type_, row).condition))
        adds = change.operation == "add"
        there = either(whole.condition, hit) if adds else both(whole.condition, negate(hit))
        return replace(whole, condition=there, handle=None)
    if isinstance(new, Stream) and not change.rounds:
        items: Items = guarded(condition, new.items)
        if isinstance(old, Stream):
            return replace(old, items=(*old.items, *items), journal=old.journal or new.journal)
        more = algebra.as_sequence(replace(new, items=items))
        return replace(algebra.concatenated(algebra.as_sequence(old), more), mutable=True)
    raise Unsupported("this change of a collection")
