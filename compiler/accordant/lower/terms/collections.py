"""Lowering of expressions over lists, ranges, whole maps and unions.

Every engine must implement the model's operations on lists, so the language's are reduced to a few.
`log[i] := e` becomes `log[:i] + [e] + log[i + 1:]`. A comprehension joins, for each index, a list
of one element or of none.
"""

from functools import cache, reduce
from typing import assert_never

from accordant.lower.terms import values
from accordant.lower.terms.context import INDEX, Context
from accordant.lower.terms.values import (
    Columns,
    MapValue,
    OptionValue,
    Parts,
    Scalar,
    SetValue,
    SymbolicValue,
    all_equal,
    flatten,
    unflatten,
)
from accordant.model.formulas.operations import empty, joined, length, plus, sliced, unit
from accordant.model.formulas.tags import between, has_label
from accordant.model.layout import Variant, leaves
from accordant.model.term import (
    ONE,
    TRUE,
    ZERO,
    Arithmetic,
    AtMost,
    Element,
    Equal,
    Ite,
    Not,
    Number,
    Operation,
    Sort,
    Term,
    arithmetic,
    at_most,
    conjunction,
    ite,
    negation,
)
from accordant.typecheck.tree import checked, types

Data = (
    checked.ListValue
    | checked.Concat
    | checked.Length
    | checked.Element
    | checked.Slice
    | checked.Interval
    | checked.ListOf
    | checked.EmptyMap
    | checked.MapOf
    | checked.Updated
    | checked.UnionValue
    | checked.Content
)


def lower_data(scope: Context, node: Data) -> SymbolicValue:
    """Return the value of an expression."""
    match node:
        case checked.ListValue(elements=elements):
            sort = _sort(scope, node.type)
            units = (unit(sort, scope.columns(element)) for element in elements)
            return Scalar(reduce(plus, units, empty(sort)))
        case checked.Concat(left=left, right=right):
            return scope.shared(Scalar(plus(scope.term(left), scope.term(right))), "list")
        case checked.Length():
            return Scalar(length(scope.term(node.list)))
        case checked.Element():
            whole, index = scope.term(node.list), scope.term(node.index)
            scope.need(INDEX, _valid(scope, whole, index), node.span)
            return scope.shared(scope.element_at(whole, index), "element")
        case checked.Slice():
            whole = scope.term(node.list)
            start = ZERO if node.start is None else _bound(scope, whole, node.start)
            stop = length(whole) if node.stop is None else _bound(scope, whole, node.stop)
            scope.compared.setdefault(part := sliced(whole, start, stop), node.span)
            return scope.shared(Scalar(part), "slice")
        case checked.Interval(type=types.SetType(element=types.OrderedType() as counter)):
            first, beyond = scope.value(node.start), scope.value(node.stop)
            return SetValue(
                scope.shapes.of(counter),
                lambda row: conjunction(
                    (
                        negation(scope.precedes(Scalar(row[0]), first)),
                        scope.precedes(Scalar(row[0]), beyond),
                    )
                ),
            )
        case checked.Interval():
            low, high = scope.term(node.start), scope.term(node.stop)

            def contains(row: Columns) -> Term:
                scope.compared.setdefault(negation(at_most(high, row[0])), node.span)
                return between(low, row[0], high)

            return SetValue(scope.shapes.of(types.INT), contains)
        case checked.ListOf():
            sort = _sort(scope, node.type)
            with scope.ranging((node.each,), node.condition, positions=True) as (places, within):
                body = ite(within, unit(sort, scope.columns(node.element)), empty(sort))
            return scope.shared(Scalar(joined(places, body)), "list")
        case checked.EmptyMap():
            return default_value(scope, node.type)
        case checked.MapOf():
            return _map_of(scope, node)
        case checked.Updated(type=types.ListType()):
            return scope.shared(Scalar(_updated_list(scope, node)), "list")
        case checked.Updated():
            return _updated_map(scope, node)
        case checked.UnionValue():
            return _union(scope, node)
        case checked.Content():
            return _content(scope, node)
    assert_never(node)


def default_value(scope: Context, type_: types.Type) -> SymbolicValue:
    """Return the default of a type that has one."""
    match type_:
        case types.RecordType(fields=fields):
            return Parts(tuple(default_value(scope, part) for _, part in fields))
        case types.TupleType(parts=parts):
            return Parts(tuple(default_value(scope, part) for part in parts))
        case types.OptionType(content=content):
            return values.none_of(scope.shapes.of(content))
        case types.SetType(element=element):
            return values.set_of(scope.shapes.of(element), ())
        case types.MapType(key=key, value=value):
            inner = default_value(scope, value)
            return MapValue(scope.shapes.of(key), lambda _: inner)
        case (
            types.BoolType()
            | types.IntType()
            | types.EnumType()
            | types.RoleType()
            | types.OpaqueType()
            | types.OrderedType()
            | types.QuorumType()
            | types.ListType()
            | types.UnionType()
        ):
            return Scalar(*scope.shapes.blanks(scope.shapes.of(type_)))
        case _:
            assert_never(type_)


# --- lists -------------------------------------------------------------------------------------


def _sort(scope: Context, type_: types.Type) -> Sort:
    return leaves(scope.shapes.of(type_))[0]


def _valid(scope: Context, whole: Term, index: Term) -> Term:
    """Return what is not known yet of `0 <= index < len(whole)`."""
    size = length(whole)
    low = TRUE if _is_natural(index, scope.facts()) else at_most(ZERO, index)
    match index:
        case Arithmetic(operator="-", left=left, right=Number(value=k)) if left == size and k > 0:
            return scope.unknown(low)
        case _:
            return scope.unknown(conjunction((low, negation(at_most(size, index)))))


def _bound(scope: Context, whole: Term, written: checked.Expression) -> Term:
    """Return the bound of a slice, counted from the front."""
    bound = scope.term(written)
    if _is_natural(bound, scope.facts()):
        return bound
    if isinstance(bound, Number):
        return arithmetic("-", length(whole), Number(-bound.value))
    return ite(at_most(ZERO, bound), bound, arithmetic("+", length(whole), bound))


def _is_natural(term: Term, facts: set[Term]) -> bool:
    """Whether an integer is evidently not negative, by its form or by one of the facts."""
    match term:
        case Number(value=value):
            return value >= 0
        # Divisors in the model are positive (see `division`), so a remainder is never negative.
        case Operation(operator="length") | Arithmetic(operator="%"):
            return True
        case Arithmetic(operator="+" | "*" | "//", left=a, right=b) | Ite(then=a, otherwise=b):
            if _is_natural(a, facts) and _is_natural(b, facts):
                return True
        case _:
            pass
    for fact in facts:
        match fact:
            case AtMost(left=a, right=b) | Not(operand=AtMost(left=b, right=a)):
                pairs = [(a, b)]
            case Equal(left=a, right=b):
                pairs = [(a, b), (b, a)]
            case _:
                continue
        if any(high == term and _is_natural(low, set()) for low, high in pairs):
            return True
    return False


def _updated_list(scope: Context, node: checked.Updated) -> Term:
    whole, index = scope.term(node.subject), scope.term(node.key)
    valid = _valid(scope, whole, index)
    if scope.executes:
        scope.need(INDEX, valid)
    with scope.given(valid):
        middle = unit(whole.sort, scope.columns(node.value))
    rest = sliced(whole, arithmetic("+", index, ONE), length(whole))
    updated = plus(plus(sliced(whole, ZERO, index), middle), rest)
    return updated if scope.executes else ite(valid, updated, whole)


# --- maps --------------------------------------------------------------------------------------


def _updated_map(scope: Context, node: checked.Updated) -> MapValue:
    table, key, value = scope.value(node.subject), scope.columns(node.key), scope.value(node.value)
    assert isinstance(table, MapValue)
    old = table.at
    return MapValue(
        table.key, cache(lambda row: values.choose(all_equal(row, key), value, old(row)))
    )


def _map_of(outer: Context, node: checked.MapOf) -> MapValue:
    outer.visit((node.each,), node.condition, node.element)
    scope = outer.snapshot()  # the entries are asked for later, when variables have changed
    shape, default = scope.shapes.of(node.type.key), default_value(scope, node.type.value)

    def at(row: Columns) -> SymbolicValue:
        with scope.binding():
            domain = node.each.domain
            within = [] if domain is None else [scope.contains(domain, row)]
            scope.bind_each(node.each, scope.unpack(shape, row))
            if node.condition is not None:
                within.append(scope.formula(node.condition))
            return values.choose(conjunction(within), scope.value(node.element), default)

    return MapValue(shape, cache(at))


# --- unions and options ------------------------------------------------------------------------


def _variant(scope: Context, type_: types.Type) -> Variant:
    shape = scope.shapes.of(type_)
    assert isinstance(shape, Variant)
    return shape


def _union(scope: Context, node: checked.UnionValue) -> SymbolicValue:
    shape = _variant(scope, node.type)
    columns: list[Term] = [Element(node.case.name, shape.tag)]
    for label, _, blanks in shape.split(shape.blanks):
        own = (column for part in node.parts for column in scope.columns(part))
        columns += own if label == node.case.name else blanks
    return unflatten(shape, tuple(columns))


def is_case(scope: Context, node: checked.IsCase) -> Term:
    """Return the formula that a union's value is of one case."""
    return has_label(scope.columns(node.subject)[0], node.case.name)


def _content(scope: Context, node: checked.Content) -> SymbolicValue:
    subject = scope.value(node.subject)
    if isinstance(subject, OptionValue):
        if subject.content is not None:
            return scope.unpack(subject.shape, flatten(subject.content))
        columns = scope.content_columns(node.subject.type, subject, node.implicit)
        return scope.unpack(subject.shape, columns)
    assert isinstance(node.type, types.RecordType)
    cases = _variant(scope, node.subject.type).split(flatten(subject)[1:])
    return next(scope.unpack(case, own) for label, case, own in cases if label == node.type.name)
