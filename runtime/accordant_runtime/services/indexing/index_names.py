"""The name under which an SQL database keeps a module's indexes: a digest of their definition.

Versions of a spec whose indexes have one name share them, so the name covers all that an entry
depends on besides the rows. The module's `digest` has the description and the code of the indexes,
with named constants, functions and the defaults of maps written out. That code also depends on the
types and initial values of the variables that it reads, and on the values that it mentions by name.
It builds records by position and reads them by name, so their fields count too.
"""

import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import is_dataclass
from types import CodeType
from typing import Any, Final

from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.sql.tables import digest
from accordant_runtime.types import (
    ClassShape,
    EnumShape,
    Shape,
    TupleShape,
    Types,
    UnionShape,
    inside,
)

_RECORDS: Final = (("record",), ("case",))
"""How the entries of `TYPES` begin for classes whose fields the spec names."""


def stored_name(declaration: Declaration) -> str:
    """Return the name of a module's indexes."""
    role = declaration.module.ROLES[declaration.name]
    table: Mapping[str, Any] = getattr(role, "_INDEXES", {"digest": "", "indexes": []})
    read = {one["variable"] for index in table["indexes"] for one in index["reads"]}
    methods = [getattr(role, index["entry"]) for index in table["indexes"]]
    mentioned = {name for method in methods for name in _names(method.__code__)}
    encode = declaration.codec.encode
    code = declaration.code()
    named = {name: one for name, one in vars(declaration.module).items() if name in mentioned}
    others = _other_types(declaration, named.values(), of_constants="cluster" in mentioned)
    definition = {
        "code": table["digest"],
        "types": {name: [*map(_outline, inside(declaration.variables[name]))] for name in read},
        "initial": {name: encode(getattr(code, code.VARIABLES[name])) for name in read},
        "initial sets": _initial(declaration, getattr(code, "_sets", None), read),
        "initial lists": _initial(declaration, getattr(code, "_lists", None), read),
        "values": {
            name: encode(value)
            for name, value in named.items()
            if is_dataclass(value) and not isinstance(value, type)
        },
        "other types": sorted({repr(_outline(part)) for shape in others for part in inside(shape)}),
        "constants": declaration.settings if "cluster" in mentioned else None,
    }
    return digest(json.dumps(definition, sort_keys=True))[:12]


def _other_types(
    declaration: Declaration, named: Iterable[object], *, of_constants: bool
) -> Iterator[Shape]:
    """Yield the records among some classes and values, and perhaps the types of the constants."""
    types = Types(declaration.module)
    for one in named:
        class_ = one if isinstance(one, type) else type(one)
        if is_dataclass(class_) and types.table.get(class_.__name__, ())[:1] in _RECORDS:
            yield types.of_class(class_)
    for _, result in types.shared().values() if of_constants else ():
        yield result


def _initial(declaration: Declaration, collections: Any, read: set[str]) -> dict[str, object]:
    """Return the initial sets or lists of some variables, also of those that have them in maps."""
    initial = collections.initial if collections else {}
    return {name: declaration.codec.encode(initial[name]) for name in read if name in initial}


def _names(code: CodeType) -> Iterator[str]:
    """Yield the global names and the attributes that some code mentions."""
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _names(constant)


def _outline(shape: Shape) -> list[object]:
    """Describe a type without its parts. Its names count, since `repr` breaks ties."""
    kind = type(shape).__name__
    match shape:
        case EnumShape():
            return [kind, shape.enum.__name__, [repr(member) for member in shape.enum]]
        case ClassShape():
            return [kind, shape.make.__name__, shape.ordered, shape.names]
        case UnionShape():
            return [kind, shape.names]
        case TupleShape():
            return [kind, len(shape.parts)]
        case _:
            return [kind]
