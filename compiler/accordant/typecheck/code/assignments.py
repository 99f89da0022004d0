"""Assignments. `x += 1`, `r.f := e` and `xs[i] := e` become assignments of the whole value.

The checked tree assigns only a variable, or an entry of a map variable. Records, tuples and lists
are values, so a change inside one builds a new value, from the inside out:

    accounts[a].balance += n

becomes

    accounts[a] := Account(accounts[a].owner, accounts[a].balance + n)

Lowering and code generation therefore need no rules for nested targets. `votes += voter` on a set
variable stays an addition, so that a node need only store the new element.
"""

from accordant.diagnostics import Code
from accordant.syntax import tree
from accordant.typecheck.code import clears
from accordant.typecheck.code.assignment_targets import Place, place_of
from accordant.typecheck.environment.channels import statements
from accordant.typecheck.tasks import control
from accordant.typecheck.tree import checked, terms
from accordant.typecheck.tree.error_type import ERROR, broken
from accordant.typecheck.tree.types import (
    IntType,
    ListType,
    MapType,
    OptionType,
    OrderedType,
    RecordType,
    SetType,
    TupleType,
    Type,
)
from accordant.typecheck.values import lists, maps
from accordant.typecheck.values.expressions import Expressions
from accordant.typecheck.values.sets import change_of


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
    changes_content = isinstance(place.type, OptionType) and node.operator != ":="
    if depth or changes_content or isinstance(place.type, ListType):
        value = _new_whole(values, node, depth)
    else:
        value = _new_value(values, node, place.type, None)
    if value is None:
        return None
    return checked.Assign(place.variable, place.keys, "set", value, node.span)


def local_of(code: Expressions, node: tree.Statement) -> checked.Binding | None:
    """Return the local that a statement assigns, wholly or in part, if it may be assigned."""
    name = None
    if isinstance(node, tree.Assign):
        name = _variable(node.target)
    elif isinstance(node, tree.Perform) and node.call.node is not None:  # such as `append`
        name = _variable(node.call.node)
    local = None if name is None else code.scope.find(name.text)
    return local if local in code.scope.assignable else None


def assigned(code: Expressions, body: tuple[tree.Statement, ...]) -> set[checked.Binding]:
    """Return the locals in scope that a block may assign."""
    return {local for one in statements(body) if (local := local_of(code, one)) is not None}


def rebind(code: Expressions, node: tree.Assign, local: checked.Binding) -> checked.Statement:
    """Return an assignment to a local."""
    depth = 0
    target = node.target
    while isinstance(target, tree.FieldExpression | tree.IndexExpression):
        target = target.subject
        depth += 1
    value = _new_whole(code, node, depth)
    if value is None:
        return control.Broken((), node.span)
    return control.Rebind((value,), node.span, binding=local)


def _new_value(
    values: Expressions, node: tree.Assign, type_: Type, target: checked.Expression | None
) -> checked.Expression | None:
    """Return the value that the `target` gets, which must be given if it is a list."""
    if node.operator == ":=":
        return values.check(node.value, type_)
    if target is not None and isinstance(type_, ListType) and node.operator == "+=":
        return lists.appended(values, target, node.value, node.span)
    if isinstance(type_, IntType | OrderedType | SetType | ListType):
        sum_ = tree.BinaryExpression(
            node.operator[0], node.target, node.value, node.span, node.span
        )
        return values.check(sum_, type_)
    values.infer(node.value, ERROR)
    if not broken(type_):
        kinds = "sets, lists" if node.operator == "+=" else "sets"
        message = f"`{node.operator}` is for {kinds} and numbers, and this is of type {type_}"
        values.error(Code.NOT_A_SET, message, node.target.span, "write `:=` to give it a new value")
    return None


def _new_whole(values: Expressions, node: tree.Assign, depth: int) -> checked.Expression | None:
    """Return the new value of what has the target so deep inside it."""
    target = values.infer(node.target)
    if node.operator != ":=":
        target = values.content(target)
    value = _new_value(values, node, target.type, target)
    if value is None:
        return None
    value, target = _as_option(value, target)
    for _ in range(depth):
        if not isinstance(target, checked.FieldOf | checked.Element | checked.Lookup):
            if not broken(target.type):
                message = "a part of a value can't be assigned separately"
                help_ = "assign the whole value"
                values.error(Code.NOT_ASSIGNABLE, message, node.target.span, help_)
            return None
        value, target = _as_option(*_with_part(target, value))
    return value


def _as_option(
    value: checked.Expression, target: checked.Expression
) -> tuple[checked.Expression, checked.Expression]:
    """Return a value and its target; if that is the content of an option, those of the option."""
    if isinstance(target, checked.Content) and isinstance(target.subject.type, OptionType):
        return checked.SomeValue(target.subject.type, value, target.span), target.subject
    return value, target


def _whole(code: Expressions, target: tree.Expression) -> tuple[tree.Expression, int]:
    """Return the outermost record, list or tuple that `target` is part of, and how deep it is."""
    found, depth = (target, 0), 0
    while isinstance(target, tree.FieldExpression | tree.IndexExpression):
        is_field = isinstance(target, tree.FieldExpression)
        target, depth = target.subject, depth + 1
        type_ = code.as_formula().glance(target).type
        if isinstance(type_, OptionType):
            type_ = type_.content
        if isinstance(type_, RecordType if is_field else ListType | TupleType):
            found = target, depth
    return found


def _with_part(
    part: checked.FieldOf | checked.Element | checked.Lookup, value: checked.Expression
) -> tuple[checked.Expression, checked.Expression]:
    """Return what `part` is read from: with `value` in its place, and as it is."""
    span = part.span
    if isinstance(part, checked.FieldOf):
        record = part.subject
        assert isinstance(record.type, RecordType | TupleType)
        parts = tuple(
            value if index == part.index else checked.FieldOf(type_, record, name, index, span)
            for index, (name, type_) in enumerate(terms.fields_of(record.type))
        )
        if isinstance(record.type, TupleType):
            return checked.TupleValue(record.type, parts, span), record
        return checked.RecordValue(record.type, parts, span), record
    whole, key = (
        (part.map, part.key) if isinstance(part, checked.Lookup) else (part.list, part.index)
    )
    assert isinstance(whole.type, MapType | ListType)
    return checked.Updated(whole.type, whole, key, value, span), whole


def _map(values: Expressions, node: tree.Assign, place: Place) -> checked.Statement | None:
    assert isinstance(place.type, MapType)
    empty = isinstance(node.value, tree.SetExpression) and not node.value.elements
    if empty and place.is_whole and not isinstance(place.type.value, MapType):
        return clears.reset(values, node, place)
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
