"""What only formulas say: quantifiers, comprehensions, definitions."""

from typing import Literal, cast

from accordant.diagnostics import Code, Label
from accordant.syntax import tree
from accordant.typecheck.claims.events import copies
from accordant.typecheck.claims.events import sent as sent
from accordant.typecheck.context import Context, all_of
from accordant.typecheck.mode import Mode
from accordant.typecheck.rules import undefined
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.error_type import ERROR, broken, failure
from accordant.typecheck.tree.types import (
    BOOL,
    INT,
    ListType,
    MapType,
    QuorumType,
    SetType,
    TupleType,
    Type,
    element_type,
)
from accordant.typecheck.values import lists, maps
from accordant.typecheck.values.operators import base_of, failure_of_type

_Kind = Literal["forall", "exists"]
_Level = tuple[tuple[checked.Binding, ...], checked.Expression | None]


def quantifier(place: Context, node: tree.Quantifier) -> checked.Expression:
    """Return a quantifier; over whole types only in formulas, over a set also in code."""
    kind = cast("_Kind", node.kind)
    if place.mode is not Mode.FORMULA:
        for binder in node.binders:
            if isinstance(binder, tree.Binder):
                place.error(
                    Code.QUANTIFIER_IN_CODE,
                    f"code can't quantify over all values of {_written(binder.type)}",
                    binder.span,
                    _what_code_can_ask(place, kind, binder.type)
                    if binder.base is None
                    else f"write `votes includes {binder.type.span.text} of "
                    f"{binder.base.span.text}`",
                )
                return failure_of_type(node.span)
    # Each level is a range, or variables of whole types with a condition that restricts them.
    levels: list[checked.Range | _Level] = []
    with place.scope.nested():
        for binder in node.binders:
            match binder:
                case tree.SetBinder():
                    levels.append(bind_each(place, binder))
                case tree.PendingBinder():
                    levels.append(_pending(place, binder))
                case tree.Binder(base=base) if base is not None:
                    levels += _quorums(place, binder, base)
                case tree.Binder():
                    bound = _bind(place, binder, quorum=True)
                    if levels and isinstance(last := levels[-1], tuple) and last[1] is None:
                        levels[-1] = (last[0] + bound, None)
                    else:
                        levels.append((bound, None))
        body = place.asking(False).check(node.body, BOOL)
    for level in reversed(levels):
        if isinstance(level, checked.Range):
            assert level.domain is not None
            each, parts = level.binding, level.parts
            body = checked.QuantifiedIn(kind, each, parts, level.domain, body, node.span)
            continue
        names, guard = level
        if guard is not None:
            body = checked.Logical("and" if kind == "exists" else "implies", guard, body, node.span)
        body = checked.Quantified(kind, names, body, node.span) if names else body
        body = undefined.strict(_domain(guard), body)
    return body


def _domain(guard: checked.Expression | None) -> tuple[checked.Expression, ...]:
    """Return the operands that say which quorums or pending messages a quantifier ranges over."""
    if isinstance(guard, checked.Logical):
        return _domain(guard.left)
    if isinstance(guard, checked.Pending):
        return walk.parts(guard.event)
    return (guard.base,) if isinstance(guard, checked.QuorumOf) else ()


def _quorums(place: Context, binder: tree.Binder, written: tree.Expression) -> list[_Level]:
    """Bind `p, q: Majority of s`."""
    type_: Type = ERROR
    base = failure(written.span)
    if not isinstance(binder.type, tree.NamedType):
        refuse_base(place, binder, BOOL)
    elif (quorum := place.symbols.types.quorum(binder.type.name)) is not None:
        base = base_of(place, written, quorum)
        type_ = QuorumType(quorum.name, quorum.of, quorum.span, relative=True)
    bound = [place.scope.bind(name, type_, place.diagnostics) for name in binder.names]
    return [((q,), checked.QuorumOf(checked.Local(q, q.span), base, binder.span)) for q in bound]


def refuse_base(place: Context, binder: tree.Binder, type_: Type) -> None:
    """Report `x: T of s` anywhere but for a quorum in a quantifier."""
    if binder.base is not None and not broken(type_):
        place.error(
            Code.UNKNOWN_QUORUM,
            "`of` follows the name of a quorum, in `forall`, `exists` or `includes`",
            binder.span,
            f"for the elements of a set, write `{binder.names[0].text} in {binder.base.span.text}`",
        )


def _pending(place: Context, binder: tree.PendingBinder) -> _Level:
    """Bind `for pending M(x)` in `any` or `all`."""
    found = copies(place, binder.event)
    if found is None:
        return (), None
    bindings, event, conditions = found
    return bindings, all_of((checked.Pending(event, binder.span), *conditions))


def enumerated(place: Context, binder: tree.SetBinder) -> checked.Range | None:
    """Bind `(i, x) in enumerate(xs)`: `i` ranges over the indexes, and `x` stands for `xs[i]`."""
    match binder.pattern, binder.domain:
        case (
            tree.TuplePattern(parts=(tree.NamePattern(name=index), pattern)),
            tree.CallExpression(function=function, arguments=(xs,), node=None),
        ) if function.text == "enumerate" and not place.is_declared("enumerate"):
            list_, span = lists.as_list(place, xs, "`enumerate`"), binder.domain.span
            place.symbols.declarations.uses.word(function, list_.type)
            binding = place.scope.anonymous("index", INT, index.span)
            if index.text != "_":
                binding = place.scope.bind(index, INT, place.diagnostics)
            type_ = list_.type.element if isinstance(list_.type, ListType) else ERROR
            element = checked.Element(type_, list_, checked.Local(binding, span), span)
            if place.matched(element, pattern):
                help_ = (
                    f"bind a name `x`, and test `x is {pattern.span.text}` in an `if` or `where`"
                )
                place.error(Code.BAD_PATTERN, "this pattern must match all", pattern.span, help_)
            return checked.Range(binding, None, lists.positions(list_, span))
        case _:
            return None


def bind_each(
    place: Context, binder: tree.SetBinder, what: str = "a quantifier ranges over"
) -> checked.Range:
    """Bind the names of `p in s` in the present scope; `what` begins the error for a wrong `s`."""
    if (found := enumerated(place, binder)) is not None:
        return found
    domain = place.as_set(binder.domain)
    type_ = element_of(place, domain, binder.domain, what)
    binding, parts = place.element(binder.pattern, type_)
    place.scope.known = place.scope.known.taking(parts or checked.BindPattern(binding), domain)
    return checked.Range(binding, parts, domain)


def element_of(
    place: Context,
    set_: checked.Expression,
    node: tree.Expression,
    what: str = "a quantifier ranges over",
) -> Type:
    """Return the type of the elements of a set, list or quorum."""
    if isinstance(set_.type, SetType | ListType | QuorumType):
        return element_type(set_.type)
    if not broken(set_.type):
        place.error(
            Code.NOT_A_SET,
            f"{what} a set or list, and this is of type {set_.type}",
            node.span,
            maps.NO_KEYS if isinstance(set_.type, MapType) else None,
        )
    return ERROR


def _what_code_can_ask(place: Context, kind: _Kind, type_: tree.TypeExpression) -> str:
    name = type_.name.text if isinstance(type_, tree.NamedType) else ""
    declared = place.symbols.declarations.names.get(name)
    if isinstance(declared, tree.RoleDeclaration | tree.EnumDeclaration):
        return f"use the name as a set: `{kind} x in {name}: …`"
    return f"quantify over a set that the node holds: `{kind} x in s: …`"


def _written(type_: tree.TypeExpression) -> str:
    return f"`{type_.name.text}`" if isinstance(type_, tree.NamedType) else "a type"


def _bind(place: Context, binder: tree.Binder, *, quorum: bool) -> tuple[checked.Binding, ...]:
    what = "a quantified variable" if quorum else "an element of a set"
    type_ = place.symbols.types.value(binder.type, what, quorum=quorum)
    refuse_base(place, binder, type_)
    return tuple(place.scope.bind(name, type_, place.diagnostics) for name in binder.names)


def comprehension(place: Context, node: tree.Comprehension) -> checked.Expression:
    """Return `{x: T where e}` in a formula."""
    binders = [binder for binder in node.binders if isinstance(binder, tree.Binder)]
    with place.scope.nested():
        bindings = tuple(b for binder in binders for b in _bind(place, binder, quorum=False))
        condition = place.check(node.condition, BOOL)
    types = tuple(binding.type for binding in bindings)
    element = types[0] if len(types) == 1 else TupleType(types)
    return checked.Comprehension(SetType(element), bindings, condition, node.span)


def call(
    place: Context, node: tree.CallExpression, declaration: tree.DefinitionDeclaration
) -> checked.Expression:
    """Return the use of a definition."""
    if place.mode is not Mode.FORMULA and declaration.history:
        return place.error(
            Code.FORMULA_IN_CODE,
            f"`{node.function.text}` is a history, and code can't use it",
            node.span,
            "keep what a node has to remember in a variable",
            (Label(declaration.name.span, "declared here"),),
        )
    if place.mode is not Mode.FORMULA:
        return place.error(
            Code.FORMULA_IN_CODE,
            f"`{node.function.text}` is a definition, and code can't use it",
            node.span,
            f"if it needs only its arguments, declare `function {declaration.name.text}"
            f"({', '.join(p.span.text for p in declaration.parameters)}): bool = …` instead",
            (Label(declaration.name.span, "declared here"),),
        )
    definition = place.symbols.definition(declaration, node.function.span)
    if definition is None:
        for argument in node.arguments:
            place.infer(argument, ERROR)
        return failure_of_type(node.span)
    parameters = tuple((p.name, p.type) for p in definition.parameters)
    arguments = place.arguments(
        definition.name, parameters, node.arguments, node.span, declaration.name.span
    )
    return checked.CallDefinition(definition, arguments, node.span)
