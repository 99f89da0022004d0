"""Patterns that may fail to match, and the values of unions.

A pattern becomes a list of conditions. Its names become aliases for parts of the matched value, so
they need no binder and work in formulas as in code; a statement turns them into `let`s.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from accordant.diagnostics import Code, Label, Span
from accordant.syntax import tree
from accordant.typecheck.claims import extreme_comparisons
from accordant.typecheck.context import Context, all_of, names_case
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.suggestions import LITERALS, count_of, suggest_or_list
from accordant.typecheck.rules import undefined
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.error_type import broken, failure
from accordant.typecheck.tree.types import (
    BOOL,
    INT,
    EnumType,
    OptionType,
    OrderedType,
    RecordType,
    TupleType,
    Type,
    UnionType,
)


def case_named(union: UnionType, name: str) -> RecordType | None:
    """Return a case of a union."""
    return next((case for case in union.cases if case.name == name), None)


def construct(place: Context, node: tree.CallExpression, union: UnionType) -> checked.Expression:
    """Return `Put(k, v)`."""
    case = case_named(union, node.function.text)
    assert case is not None
    place.symbols.declarations.note_part(node.function, union.name)
    parts = place.arguments(
        case.name, case.fields, node.arguments, node.span, case.span, compares=False
    )
    return checked.UnionValue(union, case, parts, node.span)


def test(
    place: Context, value: checked.Expression, pattern: tree.Pattern, span: Span
) -> checked.Expression:
    """Return `value is pattern`."""
    tests = matched(place, value, pattern)
    found = replace(all_of(tests), span=span) if tests else checked.BoolValue(True, span)
    tested = {id(part) for part in walk.everything(found)}
    return undefined.strict((part for part in _components(value) if id(part) not in tested), found)


def _components(value: checked.Expression) -> list[checked.Expression]:
    """Return the expressions of which `matched` tests the whole or nothing."""
    if isinstance(value, checked.TupleValue):
        return [inner for part in value.parts for inner in _components(part)]
    return [value]


def is_none(option: checked.Expression, span: Span) -> checked.Expression:
    """Return `option is none`, which is false in a formula if an index is out of range."""
    if undefined.is_possible(option) and isinstance(option.type, OptionType):
        return checked.Compare("=", option, checked.NoneValue(option.type, span), span)
    return checked.Not(checked.IsSome(option, span), span)


def matched(
    place: Context, value: checked.Expression, pattern: tree.Pattern
) -> list[checked.Expression]:
    """Return the conditions under which a value matches, and bind the names of the pattern."""
    type_, span = value.type, pattern.span
    match pattern:
        case tree.NamePattern(name=name, always_binds=True):
            return _binder(place, value, name)
        case tree.NamePattern(name=name):
            return _name(place, value, name)
        case _ if broken(type_):
            return _failed(place, _parts(pattern))
        case tree.LiteralPattern() if _has_literal(type_, pattern.value):
            return [_equals(place, value, pattern)]
        case tree.NonePattern() if isinstance(type_, OptionType):
            return [is_none(value, span)]
        case tree.SomePattern() if isinstance(type_, OptionType):
            content = checked.Content(type_.content, value, span)
            inner = [one for part in _parts(pattern) for one in matched(place, content, part)]
            return [checked.IsSome(value, span), *inner]
        case tree.CasePattern(name=name, parts=parts) if isinstance(type_, UnionType):
            return _case(place, value, name, parts, span)
        case tree.CasePattern(name=name) if isinstance(type_, RecordType) and (
            name.text == type_.name
        ):
            place.symbols.declarations.note(name)
            return _fields(place, value, pattern.parts, span)
        case tree.TuplePattern(parts=parts) if isinstance(type_, RecordType | TupleType):
            return _fields(place, value, parts, span)
        case _:
            help_ = None
            if isinstance(type_, OptionType):
                meant = (
                    _parts(pattern)[0].span
                    if span.text.startswith("Some(") and _parts(pattern)
                    else span
                )
                help_ = f"it is an option: write `some {meant.text}`"
            message = f"`{span.text}` can't match a value of type {type_}"
            place.error(Code.BAD_PATTERN, message, span, help_)
            return _failed(place, _parts(pattern))


def _has_literal(type_: Type, literal: int) -> bool:
    if isinstance(literal, bool):
        return type_ == BOOL
    return type_ == INT or (isinstance(type_, OrderedType) and literal >= 0)


def _equals(
    place: Context, value: checked.Expression, pattern: tree.LiteralPattern
) -> checked.Expression:
    span, literal = pattern.span, pattern.value
    if isinstance(literal, bool):
        return checked.Compare("=", value, checked.BoolValue(literal, span), span)
    number = place.check(tree.IntLiteral(literal, span), value.type)
    if place.mode is Mode.FORMULA:
        return extreme_comparisons.compared(place.scope, "=", value, number, span)
    return checked.Compare("=", value, number, span)


def respelled(name: str, type_: Type) -> str | None:
    """Return the pattern for a value of this type that a name was probably meant to be."""
    literal = LITERALS.get(name)
    if not isinstance(type_, OptionType):
        if isinstance(type_, EnumType | UnionType):
            return name if name in _alternatives(type_) else None
        return literal if type_ == BOOL and literal != "none" else None
    if (inner := respelled(name, type_.content)) is not None:
        return f"some {inner}"
    return "none" if literal == "none" else "some" if name == "Some" else None


def _parts(pattern: tree.Pattern) -> tuple[tree.Pattern, ...]:
    if isinstance(pattern, tree.SomePattern) and pattern.content is not None:
        return (pattern.content,)
    return pattern.parts if isinstance(pattern, tree.TuplePattern | tree.CasePattern) else ()


def _failed(place: Context, parts: Sequence[tree.Pattern]) -> list[checked.Expression]:
    """Bind the names of patterns after an error, so that their uses report nothing more."""
    for part in parts:
        matched(place, failure(part.span), part)
    return []


def _name(place: Context, value: checked.Expression, name: tree.Name) -> list[checked.Expression]:
    type_, text = value.type, name.text
    if isinstance(type_, EnumType | UnionType):  # for completion
        place.symbols.declarations.uses.unknown(name, _alternatives(type_))
    if isinstance(type_, UnionType) and names_case(text, type_):
        return _case(place, value, name, None, name.span)
    if isinstance(type_, EnumType) and text in type_.members:
        place.symbols.declarations.note_part(name, type_.name)
        return [checked.Compare("=", value, checked.EnumValue(type_, text, name.span), name.span)]
    return _binder(place, value, name)


def _binder(place: Context, value: checked.Expression, name: tree.Name) -> list[checked.Expression]:
    type_ = value.type
    text = name.text
    if isinstance(type_, EnumType) and text[0].isupper():
        unknown(place, name, type_)
    elif not broken(type_) and not place.scope.find(text) and _is_no_binder(text, type_):
        meant = respelled(text, type_)
        help_ = f"write `{meant}`"
        if meant is None:
            help_ = "a name to bind begins in lower case; compare it in a condition or a guard"
        elif isinstance(type_, OptionType):
            help_ = f"it is an option: {help_}"
        message = f"`{text}` can't match a value of type {type_}"
        place.error(Code.BAD_PATTERN, message, name.span, help_)
    elif (bound := place.scope.find(text)) is not None:
        place.error(
            Code.SHADOWED_NAME,
            f"a pattern binds new names, and `{text}` is already bound",
            name.span,
            f"bind another name, and add `and other = {text}`; or compare the whole value with `=`",
            (Label(bound.span, "bound here"),),
        )
    elif text != "_" and not (broken(type_) and text in place.symbols.declarations.members):
        place.scope.alias(name, value, place.diagnostics)
    return []


def _is_no_binder(name: str, type_: Type) -> bool:
    """Whether a name in a pattern looks like a value: `True`, `LIMIT`, `null` for an option."""
    return name[0].isupper() or (name in LITERALS and isinstance(type_, OptionType))


def _alternatives(type_: EnumType | UnionType) -> Sequence[str]:
    return type_.members if isinstance(type_, EnumType) else [case.name for case in type_.cases]


def unknown(place: Context, name: tree.Name, type_: EnumType | UnionType) -> None:
    """Report a name that is no member of an enum, or no case of a union."""
    noun = "value" if isinstance(type_, EnumType) else "case"
    known = _alternatives(type_)
    place.symbols.declarations.uses.unknown(name, known)
    place.error(
        Code.UNKNOWN_NAME,
        f"{type_} has no {noun} `{name.text}`",
        name.span,
        suggest_or_list(name.text, known, f"{noun}s"),
    )


def _case(
    place: Context,
    value: checked.Expression,
    name: tree.Name,
    parts: tuple[tree.Pattern, ...] | None,
    span: Span,
) -> list[checked.Expression]:
    """Match a case; without `parts`, whatever its fields are."""
    assert isinstance(value.type, UnionType)
    case = case_named(value.type, name.text)
    if case is None:
        unknown(place, name, value.type)
        return _failed(place, parts or ())
    place.symbols.declarations.note_part(name, value.type.name)
    inner = [] if parts is None else _fields(place, checked.Content(case, value, span), parts, span)
    return [checked.IsCase(value, case, span), *inner]


def _fields(
    place: Context, value: checked.Expression, parts: tuple[tree.Pattern, ...], span: Span
) -> list[checked.Expression]:
    type_ = value.type
    fields: Sequence[tuple[str, Type]]
    if isinstance(type_, TupleType):
        fields = [(str(index), part) for index, part in enumerate(type_.parts)]
    else:
        assert isinstance(type_, RecordType)
        fields = type_.fields
    if len(fields) != len(parts):
        place.error(
            Code.BAD_PATTERN,
            f"{type_} has {count_of(len(fields), 'part')}, but the pattern has {len(parts)}",
            span,
            "write `_` for a part that isn't needed",
        )
        return _failed(place, parts)
    if isinstance(value, checked.TupleValue):
        values = value.parts
    else:
        values = tuple(
            checked.FieldOf(part, value, name, index, span)
            for index, (name, part) in enumerate(fields)
        )
    return [one for pair in zip(values, parts, strict=True) for one in matched(place, *pair)]
