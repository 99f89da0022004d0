"""Assignments. `x += 1`, `r.f := e` and `xs[i] := e` become assignments of the whole value."""

from __future__ import annotations

from accordant.diagnostics import Code
from accordant.syntax import tree
from accordant.typecheck import checked, clears, lists, maps
from accordant.typecheck.assignment_targets import Place, place_of
from accordant.typecheck.error_type import ERROR, broken
from accordant.typecheck.expressions import Expressions
from accordant.typecheck.sets import change_of
from accordant.typecheck.types import (
    IntType,
    ListType,
    MapType,
    OptionType,
    OrderedType,
    RecordType,
    SetType,
)


def desugared(code: Expressions, node: tree.Statement) -> tree.Statement:
    """Return `xs.append(x)` and `xs.extend(ys)` as assignments, and `linearize(e)` as a mark."""
    match node:
        case tree.Perform(
            call=tree.CallExpression(function=tree.Name(text="linearize"), node=None) as call
        ) if not code.is_declared("linearize"):
            if len(call.arguments) > 1:
                return tree.Linearize(tree.TupleExpression(call.arguments, node.span), node.span)
            return tree.Linearize(next(iter(call.arguments), None), node.span)
        case tree.Perform(
            call=tree.CallExpression(
                function=tree.Name(text="append" | "extend" as name), arguments=(added,), node=xs
            )
        ) if xs is not None and isinstance(code.as_formula().glance(xs).type, ListType):
            if name == "append":
                added = tree.ListExpression((added,), added.span)
            value = tree.BinaryExpression("+", xs, added, node.span, node.span)
            return tree.Assign(xs, ":=", value, node.span)
        case _:
            return node


def assign(code: Expressions, node: tree.Assign) -> checked.Statement | None:
    """Return an assignment, or None after an error."""
    if code.is_state(node.value):
        code.no_value(node.value, f"write `become {node.value.span.text}`")
        return None
    whole, depth = _whole(code, node.target)
    place = place_of(code, whole)
    if place is None:
        code.infer(node.value, ERROR)
        return None
    values = code.as_formula() if place.variable.kind == "ghost" else code
    if isinstance(place.type, MapType) and node.operator == ":=":
        return _map(values, node, place)
    if isinstance(place.type, SetType) and node.operator != ":=":
        change = change_of(values, node.operator, node.value, place.type)
        return change and checked.Assign(place.variable, place.keys, *change, node.span)
    target = values.infer(node.target) if depth or isinstance(place.type, ListType) else None
    type_ = place.type if target is None else target.type
    if node.operator == ":=":
        value = values.check(node.value, type_)
    elif target is not None and isinstance(type_, ListType) and node.operator == "+=":
        value = lists.appended(values, target, node.value, node.span)
    elif isinstance(type_, IntType | OrderedType | SetType | ListType):
        sum_ = tree.BinaryExpression(
            node.operator[0], node.target, node.value, node.span, node.span
        )
        value = values.check(sum_, type_)
    else:
        values.infer(node.value, ERROR)
        if not broken(type_):
            kinds = "sets, lists" if node.operator == "+=" else "sets"
            message = f"`{node.operator}` is for {kinds} and numbers, and this is of type {type_}"
            code.error(
                Code.NOT_A_SET, message, node.target.span, "write `:=` to give it a new value"
            )
        return None
    for _ in range(depth):
        if not isinstance(target, checked.FieldOf | checked.Element | checked.Lookup):
            if not broken(type_):
                message = "a part of a value can't be assigned separately"
                code.error(Code.NOT_ASSIGNABLE, message, node.target.span, "assign the whole value")
            return None
        value, target = _with_part(target, value)
        if isinstance(target, checked.Content) and isinstance(target.subject.type, OptionType):
            value = checked.SomeValue(target.subject.type, value, target.span)
            target = target.subject
    return checked.Assign(place.variable, place.keys, "set", value, node.span)


def _whole(code: Expressions, target: tree.Expression) -> tuple[tree.Expression, int]:
    """Return the outermost record or list that `target` is part of, and how deep inside it is."""
    found, depth = (target, 0), 0
    while isinstance(target, tree.FieldExpression | tree.IndexExpression):
        kind = RecordType if isinstance(target, tree.FieldExpression) else ListType
        target, depth = target.subject, depth + 1
        type_ = code.as_formula().glance(target).type
        if kind is RecordType and isinstance(type_, OptionType):
            type_ = type_.content
        if isinstance(type_, kind):
            found = target, depth
    return found


def _with_part(
    part: checked.FieldOf | checked.Element | checked.Lookup, value: checked.Expression
) -> tuple[checked.Expression, checked.Expression]:
    """Return what `part` is read from: with `value` in its place, and as it is."""
    span = part.span
    if isinstance(part, checked.FieldOf):
        record = part.subject
        assert isinstance(record.type, RecordType)
        parts = tuple(
            value if index == part.index else checked.FieldOf(type_, record, name, index, span)
            for index, (name, type_) in enumerate(record.type.fields)
        )
        return checked.RecordValue(record.type, parts, span), record
    whole, key = (
        (part.map, part.key) if isinstance(part, checked.Lookup) else (part.list, part.index)
    )
    assert isinstance(whole.type, MapType | ListType)
    return checked.Updated(whole.type, whole, key, value, span), whole


def _map(values: Expressions, node: tree.Assign, place: Place) -> checked.Statement | None:
    assert isinstance(place.type, MapType)
    empty = isinstance(node.value, tree.SetExpression) and not node.value.elements
    if empty and not place.keys and not isinstance(place.type.value, MapType):
        return clears.reset(values, node, place.variable)
    mark = len(values.diagnostics.items)
    maps.require_value(values, place.variable, node.target.span)
    value = values.check(node.value, place.type if len(values.diagnostics.items) == mark else ERROR)
    return checked.Assign(place.variable, place.keys, "set", value, node.span)


def is_to_ghost(code: Expressions, node: tree.Assign | tree.Clear) -> bool:
    """Whether a statement writes a ghost variable."""
    name = node.variable if isinstance(node, tree.Clear) else _variable(node.target)
    if name is None or code.role is None:
        return False
    own = code.symbols.variables[code.role.name]
    variable = own.get(name.text) or code.symbols.ghosts.get(name.text)
    return variable is not None and variable.kind == "ghost"


def _variable(target: tree.Expression) -> tree.Name | None:
    match target:
        case tree.NameExpression(name=name):
            return name
        case tree.FieldExpression(subject=tree.NameExpression(name=tree.Name(text="self"))):
            return target.field
        case tree.FieldExpression(subject=subject) | tree.IndexExpression(subject=subject):
            return _variable(subject)
        case _:
            return None
