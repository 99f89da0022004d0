"""Real Python objects for symbolic values, and a module that is loaded in order to run them."""

import ast
import builtins
import dataclasses
import enum
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from types import CodeType, FrameType, ModuleType
from typing import Any, Final, NoReturn

from accordant.validation import algebra
from accordant.validation.differences.witness import Inexact, Input
from accordant.validation.logic import BOOL, INT, NODE, OPAQUE, both, literal
from accordant.validation.python.builtins import NAMES
from accordant.validation.python.source import IMPORTS, Source, Unsupported
from accordant.validation.types import AtomType, ProductType, Type
from accordant.validation.values import (
    Atom,
    Constant,
    Item,
    Items,
    Map,
    Product,
    Sequence,
    Set,
    Value,
    any_item,
    cases,
    element_at,
    substituted,
    substituted_items,
)

_LINES: Final = 2_000_000
"""How many lines a step may execute."""
_BUILT_IN: Final = NAMES | {
    *("__build_class__", "enumerate", "float", "getattr", "hash", "object", "property", "type"),
    "bytes",
}


class Refused(BaseException):
    """Code that was run has reached for something outside the subset, or does not end."""


def _refuse(*_: object, **__: object) -> NoReturn:
    raise Refused


def _import(name: str, *arguments: Any) -> ModuleType:
    return builtins.__import__(name, *arguments) if name in IMPORTS else _refuse()


def load(code: CodeType, source: Source) -> ModuleType:
    """Import a module, without the built-in functions that do I/O, and evaluate its casts.

    `Source` has seen to it that this only defines things. Raises `Unsupported` if it fails.
    """
    module = ModuleType("module_under_validation")
    allowed = {
        name: value if name in _BUILT_IN or name[0].isupper() else _refuse
        for name, value in vars(builtins).items()
    }
    vars(module)["__builtins__"] = {**allowed, "__import__": _import}
    sys.modules[module.__name__] = module  # where `dataclass` looks for names
    try:
        exec(code, vars(module))
        for type_ in source.casts():
            eval(compile(ast.Expression(type_), "<cast>", "eval"), vars(module))
    except (Exception, Refused) as error:  # whatever it is, it is the code's behaviour
        raise Unsupported(f"its import or a `cast` raises {error!r}") from None
    finally:
        del sys.modules[module.__name__]
    return module


@contextmanager
def bounded() -> Iterator[None]:
    """Raise `Refused` in code that runs for too long."""
    left = iter(range(_LINES))

    def trace(frame: FrameType, event: str, argument: object) -> Any:
        return trace if next(left, None) is not None else _refuse()

    before = sys.gettrace()
    sys.settrace(trace)
    try:
        yield
    finally:
        sys.settrace(before)


class Total(Mapping[Any, Any]):
    """A constant map that has every key. It lists those that were looked up."""

    def __init__(self, at: Callable[[Any], Any]) -> None:
        self._at, self._seen = at, dict[Any, Any]()

    def __getitem__(self, key: Any) -> Any:
        return self._seen.setdefault(key, self._at(key))

    def __iter__(self) -> Iterator[Any]:
        return iter(self._seen)

    def __len__(self) -> int:
        return len(self._seen)


class Objects:
    """Turns the symbolic values of one input into objects of a loaded module."""

    def __init__(self, given: Input, module: ModuleType, source: Source) -> None:
        self.given, self.module, self._source = given, module, source
        self._atoms: dict[object, Atom] = {}

    def real(self, value: Value) -> Any:
        """Return the object for a value. No code of the module runs."""
        given = self.given
        value = next((case for test, case in cases(value) if given.value(test)), value)
        match value:
            case Atom():
                return self._atom(value)
            case Constant():
                return value.value
            case Product(class_=None):
                return tuple(map(self.real, value.parts))
            case Product(class_=class_) if class_ is not None:
                made, parts = getattr(self.module, class_.name), map(self.real, value.parts)
                if value.is_tuple:
                    return tuple.__new__(made, parts)
                found = object.__new__(made)
                for name, part in zip(class_.fields, parts, strict=True):
                    object.__setattr__(found, name, part)
                return found
            case Sequence():
                indexes = map(literal, range(given.value(value.length)))
                return tuple(self.real(element_at(value, index)) for index in indexes)
            case Set():
                return (set if value.mutable else frozenset)(self.each(algebra.items_of(value)))
            case Map():
                entries = (
                    self.real(substituted(Product((algebra.key_of(value), value.value)), row))
                    for row in given.rows(value.variables, value.condition)
                )
                return (dict if value.mutable else getattr(self.module, "_FrozenMap", dict))(
                    entries
                )
        raise Inexact

    def _atom(self, atom: Atom) -> object:
        sort, number = atom.term.sort, self.given.value(atom.term)
        if sort in (BOOL, INT):
            self.given.integers.add(number)
            return bool(number) if sort == BOOL else number
        if sort == NODE:
            if number and number not in self.given.bounds.names:
                raise Inexact
            found: object = self.given.bounds.names.get(number, "")
        elif sort == OPAQUE:
            found = f"{atom.name.lower()} {number}"
        else:
            found = getattr(self.module, atom.name)(self._source.classes[atom.name].values[number])
        self._atoms[found] = Atom(literal(number, sort), atom.name)
        return found

    def each(self, items: Items) -> Iterator[Any]:
        """Yield the objects for items."""
        for item in items:
            if not isinstance(item, Item):
                there = both(item.condition, any_item(item.items))
                for row in self.given.rows(item.variables, there):
                    yield from self.each(substituted_items(item.items, row))
            elif self.given.value(item.condition):
                yield self.real(item.value)

    def symbolic(self, key: Any, type_: Type) -> Value:
        """Return the value for a key that the module's code has made of the objects given to it."""
        if isinstance(type_, AtomType) and type_.sort in (BOOL, INT) and isinstance(key, int):
            return Atom(literal(key, type_.sort))
        if isinstance(type_, AtomType) and isinstance(key, enum.Enum):
            values = self._source.classes[type_.name].values
            return Atom(literal(values.index(key.value), type_.sort), type_.name)
        if isinstance(type_, AtomType) and key in self._atoms:
            return self._atoms[key]
        if isinstance(type_, ProductType) and len(held(key)) == len(type_.parts):
            return Product(tuple(map(self.symbolic, held(key), type_.parts)), type_.class_)
        raise Refused


def held(value: object) -> tuple[Any, ...]:
    """Return the objects that an object holds."""
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return tuple(getattr(value, field.name) for field in dataclasses.fields(value))
    if isinstance(value, Mapping):
        return (*value.keys(), *value.values())
    return tuple(value) if isinstance(value, tuple | list | set | frozenset) else ()


def within(value: object, around: tuple[int, ...] = ()) -> Iterator[object]:
    """Yield an object and everything in it; it may be in itself."""
    yield value
    for part in () if id(value) in around else held(value):
        yield from within(part, (*around, id(value)))


def shown(value: object, around: tuple[int, ...] = ()) -> str:
    """Return an object in Python syntax. Equal texts mean equal values of the same classes."""
    name, show = type(value).__name__, partial(shown, around=(*around, id(value)))
    if id(value) in around:
        return "..."
    if isinstance(value, enum.Enum):
        return f"{name}.{value.name}"
    if isinstance(value, Mapping):
        entries = ", ".join(sorted(f"{show(key)}: {show(value[key])}" for key in value))
        return f"{name}({{{entries}}})" if name == "_FrozenMap" else f"{{{entries}}}"
    inner = [show(part) for part in held(value)]
    if isinstance(value, set | frozenset):
        text = f"{{{', '.join(sorted(inner))}}}" if inner else ""
        return text if text and name == "set" else f"{name}({text})"
    if type(value) is tuple:
        return f"({', '.join(inner)}{',' * (len(inner) == 1)})"
    if isinstance(value, list):
        return f"[{', '.join(inner)}]"
    is_record = dataclasses.is_dataclass(value) and not isinstance(value, type)
    return f"{name}({', '.join(inner)})" if is_record or isinstance(value, tuple) else repr(value)
