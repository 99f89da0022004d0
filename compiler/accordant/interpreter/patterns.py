"""Patterns."""

from collections.abc import Callable, Sequence

from accordant.interpreter.values import ANY, Type, Value
from accordant.syntax import tree

type Matcher = Callable[[Value, dict[str, Value]], bool]
"""Tests a value, and assigns the names that the pattern binds."""


def matcher(pattern: tree.Pattern | tree.StateName, type_: Type, bound: dict[str, Type]) -> Matcher:
    """Return the test for a pattern, and add the types of its names to `bound`."""
    match pattern:
        case tree.LiteralPattern(literal):
            return lambda value, _: bool(value == literal)
        case tree.NonePattern():
            return _case(type_, 0, (), bound)
        case tree.SomePattern(content):
            return _case(type_, 1, () if content is None else (content,), bound)
        case tree.TuplePattern(parts):
            return fields_matcher(parts, type_, bound)
        case tree.CasePattern(name, parts):
            if (number := type_.case(name.text)) is None:
                return fields_matcher(parts, type_, bound)
            return _case(type_, number, parts, bound)
        case tree.NamePattern(name) | tree.StateName(name):
            always_binds = isinstance(pattern, tree.NamePattern) and pattern.always_binds
            if not always_binds and (number := type_.case(name.text)) is not None:
                return _case(type_, number, (), bound)
            if name.text != "_":
                bound[name.text] = type_

            def bind(value: Value, names: dict[str, Value]) -> bool:
                names[name.text] = value
                return True

            return bind


def fields_matcher(parts: Sequence[tree.Pattern], type_: Type, bound: dict[str, Type]) -> Matcher:
    """Return the test for the first fields of a tuple."""
    types = type_.parts or [ANY] * len(parts)
    tests = [matcher(part, t, bound) for part, t in zip(parts, types, strict=False)]
    return lambda value, names: all(t(v, names) for t, v in zip(tests, value, strict=False))


def _case(
    union: Type, number: int, parts: Sequence[tree.Pattern], bound: dict[str, Type]
) -> Matcher:
    fields = fields_matcher(parts, union.parts[number] if union.parts else ANY, bound)
    return lambda value, names: value[0] == number and fields(value[1:], names)
