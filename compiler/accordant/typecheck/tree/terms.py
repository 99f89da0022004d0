"""Constructors of checked expressions; `walk` takes them apart and rewrites them."""

from collections.abc import Collection, Iterable, Iterator
from functools import reduce
from typing import assert_never

from accordant.diagnostics import Span
from accordant.typecheck.tree import checked, types
from accordant.typecheck.tree.checked import Expression


def fresh(name: str, taken: Collection[str]) -> str:
    """Return `name`, or a name like it that is not taken."""
    while name in taken:
        name += "_"
    return name


def is_true(node: Expression) -> bool:
    """Whether an expression is the literal `true`."""
    return isinstance(node, checked.BoolValue) and node.value


def all_of(parts: Iterable[Expression | None], span: Span) -> Expression:
    """Return the conjunction of the parts that say something."""
    said = [part for part in parts if part is not None and not is_true(part)]
    if not said:
        return checked.BoolValue(True, span)
    return reduce(lambda a, b: checked.Logical("and", a, b, span), said)


def any_of(parts: Iterable[Expression], span: Span) -> Expression:
    """Return the disjunction of one part or more."""
    return reduce(lambda a, b: checked.Logical("or", a, b, span), parts)


def implies(premise: Expression, conclusion: Expression) -> Expression:
    """Return an implication, or only the conclusion if that says the same."""
    if is_true(premise) or is_true(conclusion):
        return conclusion
    return checked.Logical("implies", premise, conclusion, conclusion.span)


def negated(node: Expression) -> Expression:
    """Return the negation."""
    return node.operand if isinstance(node, checked.Not) else checked.Not(node, node.span)


def equals(left: Expression, right: Expression) -> Expression:
    """Return `left = right`."""
    return checked.Compare("=", left, right, left.span)


def choice(condition: Expression, then: Expression, otherwise: Expression) -> Expression:
    """Return `then if condition else otherwise`."""
    if is_true(condition) or then == otherwise:
        return then
    return checked.Conditional(then.type, condition, then, otherwise, then.span)


def for_all(bindings: Iterable[checked.Binding], body: Expression) -> Expression:
    """Return a universal quantification, or the body if that says the same."""
    bound = tuple(bindings)
    if not bound or is_true(body):
        return body
    return checked.Quantified("forall", bound, body, body.span)


def looked_up(value: Expression, keys: Iterable[Expression]) -> Expression:
    """Return `value[k][l]…`."""
    for key in keys:
        assert isinstance(value.type, types.MapType)
        value = checked.Lookup(value.type.value, value, key, value.span)
    return value


def target_of(statement: checked.Assign) -> Expression:
    """Return a read of what a statement assigns."""
    variable, span = statement.variable, statement.span
    node = None if variable.role is None else checked.SelfNode(variable.role, span)
    return looked_up(checked.Read(node, variable, span), statement.keys)


def keys_if_map(value: Expression) -> Expression:
    """Return the keys with a value of a map to options, and any other expression as it is."""
    if isinstance(value.type, types.MapType) and isinstance(value.type.value, types.OptionType):
        return checked.Keys(types.SetType(value.type.key), value, value.span)
    return value


def entries(type_: types.Type) -> tuple[list[types.Type], types.Type]:
    """Return the key types of a map of maps, and the type of its innermost entries."""
    keys = []
    while isinstance(type_, types.MapType):
        keys.append(type_.key)
        type_ = type_.value
    return keys, type_


def fields_of(type_: types.RecordType | types.TupleType) -> tuple[tuple[str, types.Type], ...]:
    """Return the names and types of the parts of a record or tuple."""
    if isinstance(type_, types.RecordType):
        return type_.fields
    return tuple((str(index), part) for index, part in enumerate(type_.parts))


def parts_of(value: Expression) -> list[Expression]:
    """Return the parts of a record or tuple."""
    assert isinstance(value.type, types.RecordType | types.TupleType)
    if isinstance(value, checked.TupleValue | checked.RecordValue):
        return list(value.parts)
    parts = enumerate(fields_of(value.type))
    return [checked.FieldOf(type_, value, name, i, value.span) for i, (name, type_) in parts]


def bound(pattern: checked.Pattern, value: Expression) -> Iterator[tuple[int, Expression]]:
    """Yield the number of each name of a pattern, with its part of a value."""
    if isinstance(pattern, checked.BindPattern):
        yield pattern.binding.number, value
    elif isinstance(pattern, checked.TuplePattern):
        for inner, part in zip(pattern.parts, parts_of(value), strict=True):
            yield from bound(inner, part)


def default_of(type_: types.Type, span: Span) -> Expression:
    """Return the default of a type that has one."""
    match type_:
        case types.BoolType():
            return checked.BoolValue(False, span)
        case types.IntType():
            return checked.IntValue(0, span)
        case types.OrderedType():
            return checked.Zero(type_, span)
        case types.OptionType():
            return checked.NoneValue(type_, span)
        case types.SetType():
            return checked.SetValue(type_, (), span)
        case types.ListType():
            return checked.ListValue(type_, (), span)
        case types.MapType():
            return checked.EmptyMap(type_, span)
        case types.TupleType():
            return checked.TupleValue(type_, tuple(default_of(t, span) for t in type_.parts), span)
        case types.RecordType():
            parts = tuple(default_of(t, span) for _, t in type_.fields)
            return checked.RecordValue(type_, parts, span)
        case (
            types.EnumType()
            | types.RoleType()
            | types.OpaqueType()
            | types.QuorumType()
            | types.UnionType()
            | types.ErrorType()
        ):
            raise AssertionError(f"{type_} has no default")
        case _:
            assert_never(type_)


def initial_of(variable: checked.Variable) -> Expression:
    """Return the initial value of a variable; of a map, that of each innermost entry."""
    return variable.initial or default_of(entries(variable.type)[1], variable.span)
