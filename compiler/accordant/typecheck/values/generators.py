"""Generators, `e for x in s where c`, and the sets, lists and maps that are built from them.

The result must not depend on the order of iteration, since the model's sets have none. That
explains two rules. A list is built only from a list or a `range`. And the key of a map is the
loop's own variable: `{o.customer: o for o in orders}` is refused, because two orders may have one
customer, and the last would win.
"""

from collections.abc import Sequence

from accordant.diagnostics import Code, Span
from accordant.syntax import tree
from accordant.typecheck.claims import formulas
from accordant.typecheck.context import Context
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.mentions import mentions
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.error_type import ERROR, broken, failure
from accordant.typecheck.tree.types import (
    BOOL,
    BoolType,
    EnumType,
    ListType,
    MapType,
    OrderedType,
    RoleType,
    SetType,
    TupleType,
    Type,
)

_Generated = tuple[tuple[checked.Range, ...], checked.Expression | None, checked.Expression]


def ranges(place: Context, binders: Sequence[tree.AnyBinder]) -> tuple[checked.Range, ...]:
    """Bind the names of a generator in the present scope."""
    found: list[checked.Range] = []
    for binder in binders:
        if isinstance(binder, tree.SetBinder):
            found.append(formulas.bind_each(place, binder))
            continue
        if isinstance(binder, tree.PendingBinder):
            place.error(
                Code.BAD_LINKS,
                "only `sum`, `any` and `all` can range over pending messages",
                binder.span,
                "for the set of their values, write `{x: T where pending M(x)}`",
            )
            place.scope.forgiven.update(mentions(binder))
            found.append(checked.Range(place.scope.anonymous("_", ERROR, binder.span), None, None))
            continue
        type_ = place.symbols.types.value(binder.type, "a bound variable")
        formulas.refuse_base(place, binder, type_)
        enumerable = isinstance(type_, RoleType | EnumType | BoolType) or broken(type_)
        if place.mode is not Mode.FORMULA and not enumerable:
            place.error(
                Code.QUANTIFIER_IN_CODE,
                f"code can't iterate over all values of {type_}",
                binder.span,
                "iterate over a set that the node holds: `for x in s`",
            )
            type_ = ERROR
        for name in binder.names:
            found.append(
                checked.Range(place.scope.bind(name, type_, place.diagnostics), None, None)
            )
    return tuple(found)


def not_initial(place: Context, span: Span) -> checked.Expression:
    """Report a generator in an initial value."""
    return place.error(
        Code.BAD_INITIAL_VALUE,
        "an initial value can't iterate",
        span,
        "write a fixed value, or assign the variable in `on start`",
    )


def set_of(
    place: Context, generator: tree.Generator, span: Span, hint: Type | None
) -> checked.Expression:
    """Return `{e for x in s where c}`."""
    if place.mode is Mode.INITIAL:
        return not_initial(place, span)
    wanted = hint.element if isinstance(hint, SetType) else None
    bound, where, element = _generated(place, generator, wanted)
    return checked.SetOf(SetType(element.type), bound, where, element, span)


def list_of(
    place: Context, generator: tree.Generator, span: Span, hint: Type | None
) -> checked.Expression:
    """Return `[e for x in xs where c]`."""
    if place.mode is Mode.INITIAL:
        return not_initial(place, span)
    wanted = hint.element if isinstance(hint, ListType) else None
    (each, *others), where, element = _generated(place, generator, wanted)
    domain = each.domain
    if others:
        help_ = "for a set, write `{e for x in xs for y in ys}`; join lists with `+`"
        return place.error(Code.UNSUPPORTED_TYPE, "a list is built with one `for`", span, help_)
    if broken(each.binding.type):
        return failure(span)
    if isinstance(domain, checked.Interval) and isinstance(each.binding.type, OrderedType):
        message, help_ = "a list is not built from a range of counters", "build a map or a set"
        return place.error(Code.UNSUPPORTED_TYPE, message, generator.binders[0].span, help_)
    if domain is None or not (
        isinstance(domain.type, ListType) or isinstance(domain, checked.Interval)
    ):
        return place.error(
            Code.UNSUPPORTED_TYPE,
            "a list is built from a list or a `range`, and this has no order",
            generator.binders[0].span,
            f"build a set, `{{{generator.span.text}}}`, or count with `sum(1 for …)`",
        )
    return checked.ListOf(ListType(element.type), each, where, element, span)


def map_of(place: Context, node: tree.MapBuilder, hint: Type | None) -> checked.Expression:
    """Return `{k: e for k in s where c}`."""
    if place.mode is Mode.INITIAL:
        return not_initial(place, node.span)
    wanted = hint.value if isinstance(hint, MapType) else None
    with place.scope.nested():
        (each, *others), where, element = _in_scope(place.asking(False), node.generator, wanted)
        key = place.infer(node.key)
    if broken(key.type):
        return failure(node.span)
    if others or not _is_whole(key, each):
        return place.error(
            Code.UNSUPPORTED_TYPE,
            "the key must be the variable of the only `for`, or two entries could share a key",
            node.key.span,
            "write `{k: e for k in s}`, where `s` is the set of keys",
        )
    if each.domain is None:
        if not isinstance(key.type, RoleType | EnumType):
            message = f"a map can't be built from all values of {key.type}"
            help_ = "iterate over a set of keys: `{k: e for k in s}`"
            return place.error(Code.UNSUPPORTED_TYPE, message, node.span, help_)
        each = checked.Range(each.binding, None, checked.Every(SetType(key.type), node.span))
    type_ = place.symbols.types.map_of(each.binding.type, element.type, node.span, "an expression")
    return checked.MapOf(type_, each, where, element, node.span)


def _is_whole(key: checked.Expression, each: checked.Range) -> bool:
    """Whether an expression is the element of a range: its name, or its pattern written again."""
    if isinstance(key, checked.TupleValue) and each.parts is not None:
        names = tuple(checked.Local(binding, key.span) for binding in walk.bindings(each.parts))
        return key.type == each.binding.type and key.parts == names
    return key == checked.Local(each.binding, key.span)


def _in_scope(place: Context, generator: tree.Generator, hint: Type | None) -> _Generated:
    bound = ranges(place, generator.binders)
    where = None if generator.condition is None else place.matching(generator.condition)
    return bound, where, place.infer(generator.element, hint)


def _generated(place: Context, generator: tree.Generator, hint: Type | None) -> _Generated:
    """Return the ranges, the condition and the element of a generator."""
    with place.scope.nested():
        return _in_scope(place.asking(False), generator, hint)


def comprehension(place: Context, node: tree.Comprehension) -> checked.Expression:
    """Return `{x in s where c}` or `{x: T where c}`; with several variables, a set of tuples."""
    if place.mode is Mode.FORMULA and all(isinstance(b, tree.Binder) for b in node.binders):
        return formulas.comprehension(place, node)
    if place.mode is Mode.INITIAL:
        return not_initial(place, node.span)
    for binder in node.binders:
        with place.scope.nested():
            if isinstance(binder, tree.SetBinder) and formulas.enumerated(place, binder):
                help_ = f"write `{{{binder.pattern.span.text} for {binder.span.text} where …}}`"
                return place.error(Code.NOT_A_SET, "`enumerate` is not a set", binder.span, help_)
    inner = place.asking(False)
    with place.scope.nested():
        bound = ranges(inner, node.binders)
        where = inner.check(node.condition, BOOL)
    parts = tuple(checked.Local(one.binding, node.span) for one in bound)
    element: checked.Expression = parts[0]
    if len(parts) > 1:
        element = checked.TupleValue(
            TupleType(tuple(part.type for part in parts)), parts, node.span
        )
    return checked.SetOf(SetType(element.type), bound, where, element, node.span)
