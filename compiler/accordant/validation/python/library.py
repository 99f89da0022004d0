"""The contracts of the library routines that every module has in the same words.

`source.LIBRARY` recognises their texts. They are not executed symbolically; tests compare them with
these contracts.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final, Literal

from accordant.validation import algebra, logic
from accordant.validation.logic import FALSE, TRUE, Term, both, negate
from accordant.validation.python.builtins import Arguments, Routine, map_of
from accordant.validation.python.loops import Machine
from accordant.validation.python.operations import Table, set_of
from accordant.validation.python.source import Class, Unsupported
from accordant.validation.values import (
    EMPTY_MAP,
    NONE,
    Atom,
    Constant,
    Item,
    Items,
    Loop,
    Map,
    Product,
    Value,
    View,
    frozen,
    is_none,
    mutable_part,
    truth_value,
)

Encoding = Literal["_DurableSets", "_DurableLists"]

POSITIONS: Final = Constant(("the positions of a list",))
"""The last key of a write that stands for all the writes of one change of a list."""
APPENDED: Final = Class("appended", "record")
"""The value of such a write: a list of the given length gets more elements."""
REPLACED: Final = Class("replaced", "record")
"""Or this: the given list is replaced by another."""


@dataclass(frozen=True, slots=True)
class Rows:
    """The stored writes of one variable.

    With an `encoding`, they stand for the writes of elements or positions, relative to `initial`,
    and mean something only after that class has restored them.
    """

    variable: str
    loop: Loop
    encoding: Encoding | None
    initial: Value


@dataclass(slots=True)
class Stored:
    """What a node is constructed from after a crash: at most one write per place, in any order."""

    rows: tuple[Rows, ...]
    used: bool = False

    def take(self) -> tuple[Rows, ...]:
        """Return the rows, which can be iterated over only once."""
        if self.used:
            raise Unsupported("the stored writes are read twice")
        self.used = True
        return self.rows


@dataclass(frozen=True, slots=True)
class SharedFunction:
    """A field of `Cluster` that `_apply` turns into a function of its key alone."""

    at: Callable[[Value], Value]


@dataclass(frozen=True, slots=True)
class Encoder:
    """An instance of `_DurableSets` or `_DurableLists`."""

    encoding: Encoding
    initial: Mapping[str, Value] = field(compare=False)  # recovery checks it


class Library:
    """The routines, for one execution. `note` calls the module's function of that name."""

    def __init__(self, machine: Machine, note: Callable[[Arguments], Value]) -> None:
        self._machine = machine
        self._note = note

    def routine(self, name: str) -> Constant:
        """Return a function or class."""
        return Constant(Routine(name, partial(self._call, name), known=name))

    def _call(self, name: str, given: Arguments) -> Value:
        machine = self._machine
        match "" if given.keywords else name, given.positional:
            case "_check_opaque", (value, _):
                machine.need(negate(logic.either(is_none(value), mutable_part(value))), "TypeError")
                algebra.type_of(machine.snapshot(value))  # raises for a class, a table and the like
                return NONE
            case "_FrozenMap", (() | (_,)) as arguments:
                return map_of(machine, *arguments)
            case "_apply", (Constant(value=SharedFunction(at=at)), key, number, _):
                machine.need(negate(mutable_part(number)), "TypeError")
                return at(machine.key(key))
            case "_changes", (Product() as keys, old, new, Atom(term=depth), default) if (
                depth.op == "literal" and depth.data > 0
            ):
                items = partial(self._changes, keys, old, new, depth.data, default)
                return View((old, new), _once(items))
            case "_DurableSets" | "_DurableLists", (Constant(value=Table(entries=entries)),):
                initial = {variable: value for variable, (_, value) in entries.items()}
                encoding: Encoding = "_DurableSets" if name == "_DurableSets" else "_DurableLists"
                return Constant(Encoder(encoding, initial))
        raise Unsupported(f"this call of `{name}`")

    def _changes(self, keys: Product, old: Value, new: Value, depth: int, default: Value) -> Items:
        machine, parts = self._machine, list(keys.parts)
        sides, row, inside = (
            [frozen(machine.snapshot(side)) for side in (old, new)],
            list[Term](),
            TRUE,
        )
        for level in range(depth, 0, -1):
            tables = [side for side in sides if isinstance(side, Map)]
            if len(tables) < 2:
                raise Unsupported("`_changes` of values that are no maps")
            before, after = algebra.aligned(*tables)
            absent = frozen(machine.snapshot(default)) if level == 1 else EMPTY_MAP
            sides = [algebra.merge(t.condition, t.value, absent) for t in (before, after)]
            inside = both(inside, logic.either(before.condition, after.condition))
            row += before.variables
            parts.append(algebra.key_of(before))
        each = Item(TRUE, Product((Product(tuple(parts)), *sides)))
        return (Loop(tuple(row), both(inside, negate(algebra.equal(*sides))), (each,)),)

    def method(self, encoder: Encoder, name: str, given: Arguments) -> Value:
        """Call a method of an `Encoder`."""
        machine, sets = self._machine, encoder.encoding == "_DurableSets"
        match "" if given.keywords else name, given.positional:
            case "restore", (Constant(value=Stored() as stored),):
                return Constant(Stored(tuple(self._restored(encoder, r) for r in stored.take())))
            case _, (_, Constant(value=str(variable)), *_) if variable not in encoder.initial:
                machine.fail("KeyError")
            case "added" | "removed", (
                writes,
                Constant(value=str(which)),
                Product() as keys,
                new,
            ) if sets:
                base, there = set_of(machine, encoder.initial[which]), truth_value(name == "added")

                def note(element: Value) -> None:
                    initial = Atom(logic.equal(algebra.contains(base, element), there.term))
                    place = Product((*keys.parts, element))
                    self._note(Arguments.of(writes, Constant(which), place, there, initial))

                machine.for_each(set_of(machine, new), note)
                return NONE
            case "appended" | "replaced", (writes, which, Product() as keys, old, new) if not sets:
                edit = Product((old, new), APPENDED if name == "appended" else REPLACED)
                place = Product((*keys.parts, POSITIONS))
                self._note(Arguments.of(writes, which, place, edit, truth_value(False)))
                return NONE if name == "appended" else new
        raise Unsupported(f"this call of `{encoder.encoding}.{name}`")

    def _restored(self, encoder: Encoder, rows: Rows) -> Rows:
        if rows.variable not in encoder.initial:
            return rows
        same = FALSE
        if rows.encoding == encoder.encoding:
            same = algebra.equal(encoder.initial[rows.variable], rows.initial, exact=True)
        reason = f"the writes of `{rows.variable}` are decoded with another initial value"
        self._machine.fault(negate(same), "unsupported", reason)
        return replace(rows, encoding=None)


def _once(items: Callable[[], Items]) -> Callable[[], Items]:
    left = [items]

    def take() -> Items:
        if not left:
            raise Unsupported("a generator is iterated over twice")
        return left.pop()()

    return take
