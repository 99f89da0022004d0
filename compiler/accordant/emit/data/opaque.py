"""Checks of the opaque values that enter a node: in requests, messages, answers and constants.

A proof assumes that an opaque value differs from `none`, equals itself and never changes. The
annotation `Hashable` admits None and NaN, so a type checker cannot enforce that.
"""

from typing import assert_never

from accordant.emit.code.frame import Lines
from accordant.emit.python.text import literal
from accordant.emit.scopes import Names
from accordant.typecheck.tree.types import (
    BoolType,
    EnumType,
    IntType,
    ListType,
    MapType,
    OpaqueType,
    OptionType,
    OrderedType,
    QuorumType,
    RecordType,
    RoleType,
    SetType,
    TupleType,
    Type,
    UnionType,
)

HELPER = '''\
def _check_opaque(value: object, where: str) -> None:
    """Raise `TypeError` for an opaque value that the proof does not cover."""
    if type(value) is str or type(value) is bytes or type(value) is int:
        return
    if value is None:
        raise TypeError(f"{where}: None is not an opaque value, since it stands for `none`")
    if isinstance(value, tuple | frozenset):
        for part in value:
            if part is not None:
                _check_opaque(part, where)
    elif not isinstance(value, Hashable) or value != value:
        raise TypeError(f"{where}: an opaque value must be hashable and equal to itself")
    else:
        value.__hash__()  # fails for a frozen dataclass that holds a list
'''


def check_opaques(lines: Lines, names: Names, type_: Type, value: str, where: str) -> None:
    """Write a check of each opaque value within `value`; `where` names it in the error."""

    def block(head: str, *parts: tuple[Type, str]) -> None:
        lines.add(head)
        start = len(lines.items)
        lines.depth += 1
        for part, text in parts:
            check_opaques(lines, names, part, text, where)
        lines.depth -= 1
        if len(lines.items) == start:
            lines.items.pop()
        elif head.startswith("if ") and lines.items[start][1].startswith("if "):
            (depth, inner), *body = lines.items[start:]
            if all(deeper > depth for deeper, _ in body):  # linters ask for a single `if`
                both = f"{head[:-1]} and {inner.removeprefix('if ')}"
                lines.items[start - 1 :] = [(depth - 1, both), *((d - 1, s) for d, s in body)]

    # One name per loop, since a type checker gives each name one type.
    item = f"_item_{len(lines.items)}"
    match type_:
        case OpaqueType():
            lines.add(f"_check_opaque({value}, {literal(where)})")
        case OptionType(content=content):
            block(f"if {value} is not None:", (content, value))
        case SetType(element=element) | ListType(element=element):
            block(f"for {item} in {value}:", (element, item))
        case MapType(key=key, value=entry):
            block(f"for {item} in {value}.items():", (key, f"{item}[0]"), (entry, f"{item}[1]"))
        case TupleType(parts=parts):
            for index, part in enumerate(parts):
                check_opaques(lines, names, part, f"{value}[{index}]", where)
        case RecordType(fields=fields):
            for name, part in fields:
                field = names.field(names.type(type_), name)
                check_opaques(lines, names, part, f"{value}.{field}", where)
        case UnionType(cases=cases):
            for case in cases:
                block(f"if isinstance({value}, {names.type(case)}):", (case, value))
        case BoolType() | IntType() | EnumType() | RoleType() | OrderedType() | QuorumType():
            pass
        case _:
            assert_never(type_)
