"""`match`: its cases cover every value, and each of them can be reached.

A case is a row of patterns. The values that no row matches are found by splitting the first column
by constructor, and recursing on the fields.
"""

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final, NamedTuple, assert_never

from accordant.diagnostics import Code, Diagnostics
from accordant.syntax import tree
from accordant.typecheck.tree.types import (
    BoolType,
    EnumType,
    ErrorType,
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

_SHOWN: Final = 8


class _Shape(NamedTuple):
    """A constructor and its parts. None stands for a pattern that matches everything."""

    name: str
    parts: tuple[_Shape | None, ...]


_Row = tuple[_Shape | None, ...]


def as_if(node: tree.Match) -> tree.If:
    """Return the `if` that tests the cases in order."""
    cases, otherwise = node.cases, None
    if len(cases) > 1 and _is_wildcard(cases[-1].pattern) and cases[-1].guard is None:
        cases, otherwise = cases[:-1], cases[-1].body
    branches = tuple(tree.Branch(_test(node.subject, c), c.body, c.span) for c in cases)
    return tree.If(branches, otherwise, node.span)


def _test(subject: tree.Expression, case: tree.Case) -> tree.Expression:
    test, guard = tree.IsExpression(subject, case.pattern, case.pattern.span), case.guard
    if guard is None or _is_wildcard(case.pattern):
        return guard or test
    return tree.BinaryExpression("and", test, guard, guard.span, test.span.to(guard.span))


def check_cases(node: tree.Match, type_: Type, diagnostics: Diagnostics) -> None:
    """Report missing and unreachable cases; the patterns are known to fit the type."""
    rows: list[_Row] = []
    for case in node.cases:
        row = (_shape(case.pattern, type_),)
        catch_all = case is node.cases[-1] and _is_wildcard(case.pattern) and case.guard is None
        if not catch_all and next(_uncovered(row, rows, (type_,)), None) is None:
            diagnostics.error(
                Code.BAD_MATCH,
                "earlier cases match everything that this one does",
                case.pattern.span,
                "the first case that matches is taken: move this one up, or remove it",
            )
        if case.guard is None:  # a guard may be false
            rows.append(row)
    missing = [_text(row[0]) for row in islice(_uncovered((None,), rows, (type_,)), _SHOWN + 1)]
    if missing:
        shown = ", ".join(f"`{text}`" for text in missing[:_SHOWN])
        diagnostics.error(
            Code.BAD_MATCH,
            f"this `match` does not cover {shown}{' and more' if missing[_SHOWN:] else ''}",
            node.subject.span,
            f"add `case {missing[0]}:`, or end with `case _: pass`",
        )


def _is_wildcard(pattern: tree.Pattern) -> bool:
    return isinstance(pattern, tree.NamePattern) and pattern.name.text == "_"


def _constructors(type_: Type) -> dict[str, tuple[Type, ...]]:
    match type_:
        case UnionType(cases=cases):
            return {case.name: tuple(part for _, part in case.fields) for case in cases}
        case EnumType(members=members):
            return dict.fromkeys(members, ())
        case OptionType(content=content):
            return {"some": (content,), "none": ()}
        case RecordType(name=name, fields=fields):
            return {name: tuple(part for _, part in fields)}
        case TupleType(parts=parts):
            return {"": parts}
        case BoolType():
            return {"true": (), "false": ()}
        case (
            IntType()
            | RoleType()
            | OpaqueType()
            | OrderedType()
            | QuorumType()
            | SetType()
            | MapType()
            | ListType()
            | ErrorType()
        ):
            return {}
        case _:
            assert_never(type_)


def _shape(pattern: tree.Pattern | None, type_: Type) -> _Shape | None:
    constructors = _constructors(type_)
    parts: Sequence[tree.Pattern | None]
    match pattern:
        case tree.NamePattern(always_binds=False) if pattern.name.text in constructors:
            name, parts = pattern.name.text, [None] * len(constructors[pattern.name.text])
        case tree.CasePattern():
            name, parts = pattern.name.text, pattern.parts
        case tree.TuplePattern():
            name, parts = next(iter(constructors)), pattern.parts
        case tree.SomePattern():
            name, parts = "some", [pattern.content]
        case tree.NonePattern():
            name, parts = "none", []
        case tree.LiteralPattern():
            return _Shape(str(pattern.value).lower(), ())
        case _:
            return None
    return _Shape(name, tuple(map(_shape, parts, constructors[name])))


def _uncovered(wanted: _Row, rows: Sequence[_Row], types: tuple[Type, ...]) -> Iterator[_Row]:
    """Yield patterns for the values that match `wanted` and none of the `rows`."""
    if not rows:
        yield wanted
    elif not all(any(row) for row in rows):
        return
    elif wanted[0] is None and all(row[0] is None for row in rows):
        for rest in _uncovered(wanted[1:], [row[1:] for row in rows], types[1:]):
            yield (None, *rest)
    else:
        # Numbers have no end: they split into those that are mentioned, and all others.
        mentioned = [row[0].name for row in (wanted, *rows) if row[0] is not None]
        constructors = _constructors(types[0]) or dict.fromkeys((*mentioned, "_"), ())
        for name, parts in constructors.items():
            count = len(parts)
            if (opened := _opened(wanted, name, count)) is not None:
                inner = [found for row in rows if (found := _opened(row, name, count)) is not None]
                for rest in _uncovered(opened, inner, (*parts, *types[1:])):
                    yield (_Shape(name, rest[:count]), *rest[count:])


def _opened(row: _Row, name: str, count: int) -> _Row | None:
    """Return a row with its first pattern replaced by the parts, if it admits the constructor."""
    first, *rest = row
    if first is None:
        return (*[None] * count, *rest)
    return (*first.parts, *rest) if first.name == name else None


def _text(shape: _Shape | None) -> str:
    if shape is None:
        return "_"
    parts = ", ".join(map(_text, shape.parts))
    if shape.name == "some":
        return f"some {parts}"
    return f"{shape.name}({parts})" if parts else shape.name
