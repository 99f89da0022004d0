"""The built-in functions of the subset."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial, reduce
from typing import Final

from accordant.validation import algebra, functions, logic
from accordant.validation.algebra import merge
from accordant.validation.functions import less, truth
from accordant.validation.logic import (
    BOOL,
    FALSE,
    INT,
    NODE,
    OPAQUE,
    TRUE,
    ZERO,
    Row,
    Term,
    negate,
)
from accordant.validation.python.loops import Machine
from accordant.validation.python.operations import integer, kept, operand, put, set_of, tuple_of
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
    Object,
    Product,
    Reference,
    Sequence,
    Set,
    Stream,
    Value,
    View,
    any_item,
    flattened,
    holds,
    is_none,
    mutable_part,
    substituted,
    without_none,
)


@dataclass(frozen=True, slots=True)
class Arguments:
    """The arguments of a call. `journal`: the noted writes are among them."""

    items: Items
    keywords: Mapping[str, Value] = field(default_factory=dict)
    journal: bool = False

    @staticmethod
    def of(*values: Value, **keywords: Value) -> Arguments:
        """Return plain arguments."""
        return Arguments(tuple(Item(TRUE, value) for value in values), keywords)

    @property
    def positional(self) -> tuple[Value, ...]:
        """The positional arguments, whose number must be known."""
        fixed = [i.value for i in self.items if isinstance(i, Item) and i.condition is TRUE]
        if self.journal or len(fixed) < len(self.items):
            raise Unsupported("a call with an unknown number of arguments")
        return tuple(fixed)


@dataclass(frozen=True, slots=True)
class Routine:
    """Something that can be called.

    `name` is for messages. Only a built-in, or a library routine whose text was recognised, is
    `known` by a name that says what it does.
    """

    name: str
    call: Callable[[Arguments], Value]
    known: str = ""


CONSUMERS: Final = (
    "all",
    "any",
    "frozenset",
    "list",
    "max",
    "min",
    "set",
    "sorted",
    "sum",
    "tuple",
)
"""The functions that use up a generator at once."""

_CLASSES: Final[Mapping[str, Callable[[Value], bool]]] = {
    "bool": lambda v: isinstance(v, Atom) and v.term.sort == BOOL,
    "int": lambda v: isinstance(v, Atom) and v.term.sort in (BOOL, INT),
    "str": lambda v: isinstance(v, Atom) and v.term.sort == NODE,
    "tuple": lambda v: (
        v.is_tuple if isinstance(v, Product) else isinstance(v, Sequence | Stream) and not v.mutable
    ),
    "list": lambda v: isinstance(v, Sequence | Stream) and v.mutable,
    "set": lambda v: isinstance(v, Set) and v.mutable,
    "frozenset": lambda v: isinstance(v, Set) and not v.mutable,
    "collections.abc.Mapping": lambda v: isinstance(v, Map),
    "collections.abc.Hashable": lambda v: not getattr(v, "mutable", False),
}
NAMES: Final = frozenset(
    (*CONSUMERS, *_CLASSES, "abs", "dict", "dict.fromkeys", "isinstance", "len", "range", "repr")
) | {"object.__setattr__", "warnings.warn"}


def builtin(machine: Machine, name: str) -> Constant:
    """Return one of `NAMES`."""
    return Constant(Routine(name, partial(_call, machine, name), known=name))


def _call(machine: Machine, name: str, given: Arguments) -> Value:
    arguments = tuple(map(machine.narrowed, given.positional))
    if name in ("min", "max") and arguments and given.keywords.keys() <= {"key", "default"}:
        return _extreme(machine, name, arguments, given.keywords)
    if name == "warnings.warn" and len(arguments) == 1 and given.keywords.keys() == {"stacklevel"}:
        return NONE
    if name == "sorted" and len(arguments) == 1 and given.keywords.keys() <= {"key"}:
        return _sorted(machine, arguments[0], given.keywords.get("key"))
    match name if not given.keywords else "", arguments:
        case "len", (value,):
            return machine.each(value, lambda one: Atom(_length(machine, one)))
        case "bool", (value,):
            return Atom(truth(machine.snapshot(value)))
        case "abs", (value,):
            return Atom(logic.greater_of(integer(value), logic.minus(ZERO, integer(value))))
        case "isinstance", (value, classes):
            return Atom(holds(machine.snapshot(value), partial(_is_instance, classes)))
        case "any", (value,):
            return Atom(any_item(kept(machine, value), truth))
        case "all", (value,):
            return Atom(negate(any_item(kept(machine, value), lambda one: negate(truth(one)))))
        case "sum", (value,):
            return Atom(
                logic.plus(*(_sum(machine, *part) for part in flattened(machine.items(value))))
            )
        case "range", (_,) | (_, _):
            return _range(*(operand(machine, end) for end in (Atom(ZERO), *arguments)[-2:]))
        case "frozenset" | "set", () | (_,):
            found = machine.each((*arguments, Product(()))[0], partial(set_of, machine))
            assert isinstance(found, Set)
            return machine.allocate(replace(found, mutable=True)) if name == "set" else found
        case "tuple" | "list", () | (_,):
            return machine.each((*arguments, Product(()))[0], partial(_listed, machine, name))
        case "dict", () | (_,):
            return machine.allocate(replace(map_of(machine, *arguments), mutable=True))
        case "dict.fromkeys", (keys, value):
            table, value = (
                machine.allocate(replace(EMPTY_MAP, mutable=True)),
                machine.immutable(value),
            )
            machine.for_each(keys, lambda key: put(machine, table, key, value))
            return table
        case "object.__setattr__", (Reference() as target, Constant(value=str(slot)), value):
            content = machine.peek(target)
            if isinstance(content, Object) and slot in content.slots:
                machine.store(target, slot, value)
                return NONE
    raise Unsupported(f"this call of `{name}` is outside the subset of Python", foreign=True)


def map_of(machine: Machine, value: Value = EMPTY_MAP) -> Map:
    """Return a frozen copy of a map, whose values it shares."""
    content = machine.snapshot(machine.narrowed(value))
    if not isinstance(content, Map):
        raise Unsupported("a value that is no map is copied as one")
    shared = logic.both(content.condition, mutable_part(content.value))
    machine.fault(shared, "shares", "a copy of a `dict` shares its mutable values")
    return replace(content, mutable=False)


def _sum(machine: Machine, row: Row, condition: Term, value: Value) -> Term:
    machine.fault(logic.both(condition, is_none(value)), "raises", "it raises TypeError")
    return logic.total(row, condition, integer(without_none(value)))


def _length(machine: Machine, value: Value) -> Term:
    if isinstance(value, View):
        raise Unsupported("the length of a view or a range")
    return functions.length_of(machine.snapshot(value))


def _is_instance(classes: Value, value: Value) -> Term:
    if isinstance(classes, Product):
        return logic.any_of(_is_instance(part, value) for part in classes.parts)
    unknown = isinstance(value, Atom) and value.term.sort == OPAQUE
    unknown |= isinstance(value, View | Object) or getattr(value, "journal", False)
    unknown |= isinstance(value, Constant) and value is not NONE
    match classes:
        case Constant(value=Routine(known="collections.abc.Hashable")) if isinstance(value, Atom):
            return TRUE
        case Constant(value=Routine(known=name)) if name in _CLASSES and not unknown:
            return TRUE if _CLASSES[name](value) else FALSE
        case Constant(value=Class() as class_) if not unknown:
            member = isinstance(value, Atom) and value.name == class_.name
            return TRUE if member or getattr(value, "class_", None) is class_ else FALSE
    raise Unsupported("this test of a class")


def _range(start: Value, stop: Value) -> View:
    index = logic.fresh(INT)
    inside = logic.between(integer(start), index, integer(stop))
    return View((), lambda: (Loop((index,), inside, (Item(TRUE, Atom(index)),), ordered=True),))


def _listed(machine: Machine, name: str, value: Value) -> Value:
    content = machine.snapshot(value)
    if not isinstance(content, Sequence):
        content = tuple_of(kept(machine, value))
    if name == "list" and isinstance(content, Product):
        content = algebra.as_sequence(content)
    if isinstance(content, Sequence | Stream):
        content = replace(content, mutable=name == "list")
    return machine.allocate(content) if name == "list" else content


def _sorted(machine: Machine, value: Value, key: Value | None) -> Value:
    """Return a list of the same elements. Which order a key gives is left open."""
    items, sorting = kept(machine, value), ""
    match key:
        case Constant(value=Routine(known="repr" | "_order" as name)):
            content = machine.snapshot(value)
            sorting = f"{content.type} by {name}" if isinstance(content, Set) else ""
        case None:
            for _, _, element in flattened(items):
                less(element, element)  # raises if they have no order
        case _:
            raise Unsupported("sorting by another key than `repr` or `_order`")
    match items:
        case () | (Loop(items=(Item(),)),):
            pass
        case _:  # one loop, since the order among several items would be kept
            items = algebra.items_of(algebra.as_sequence(Stream(items)))
    loops = (
        replace(item, ordered=False, sorting=sorting) for item in items if isinstance(item, Loop)
    )
    return machine.allocate(Stream(tuple(loops), mutable=True))


def _extreme(
    machine: Machine, name: str, arguments: tuple[Value, ...], keywords: Mapping[str, Value]
) -> Value:
    def beats(one: Value, other: Value) -> Term:
        return less(other, one) if name == "max" else less(one, other)

    if len(arguments) > 1 and not keywords:
        values = (operand(machine, argument) for argument in arguments)
        return reduce(lambda best, other: merge(beats(other, best), other, best), values)
    if len(arguments) > 1:
        raise Unsupported(f"`{name}` of several values with a keyword")
    whole = arguments[0]
    match machine.items(whole):
        case (Loop(items=(Item(),)),):
            pass
        case _:
            whole = set_of(machine, whole)
    ranked = machine.allocate(Stream((), mutable=True))

    def rank(element: Value) -> None:
        key = element = machine.immutable(element)
        match keywords.get("key"):
            case Constant(value=Routine(call=call)):
                key = call(Arguments.of(element))
            case found if found is not None:
                raise Unsupported(f"this key of `{name}`")
        pair = Product((element, operand(machine, key)))
        machine.update(ranked, "append", Stream((Item(TRUE, pair),)))

    def best() -> Value:
        match machine.items(ranked):
            case (Loop(items=(Item(value=Product(parts=(element, key))) as only,)) as loop,):
                inside = logic.both(loop.condition, only.condition)
                other = logic.fresh_like(loop.variables)
                beaten = logic.both(
                    logic.substitute(inside, other), beats(substituted(key, other), key)
                )
                unbeaten = negate(logic.exists(other.values(), beaten))
                if "key" in keywords and whole is arguments[0]:
                    machine.in_order(loop)
                return machine.chosen(replace(loop, condition=inside), element, unbeaten)
        raise Unsupported(f"this use of `{name}`")

    def default() -> Value:
        return keywords.get("default") or machine.fail(f"ValueError: `{name}` of nothing")

    machine.for_each(whole, rank)
    found = machine.branch(any_item(machine.items(ranked)), best, default)
    machine.note_choice("", found)
    return found
