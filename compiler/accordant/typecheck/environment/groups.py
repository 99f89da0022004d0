"""`service Store by Group`: one instance of a service for each value of a type.

The checker makes it one ordinary service that has the state of all instances:

| as written | as checked |
| --- | --- |
| `data: map Key to option Value` | `data: map Group to map Key to option Value` |
| `operation put(key: Key, …)` | `operation put(group: Group, key: Key, …)` |
| `data[key]` and `self`, in the service | `data[group][key]` and `group` |
| `Store[g].put(k, v)` and `Store[g].data` | `Store.put(g, k, v)` and `Store.data[g]` |

Functions and procedures get the same first parameter, and pass it on.

Why separate instances behave like that one service. Code can reach a variable only at the key
`group`, which it cannot assign. So an operation reads and writes only the rows of its own group,
and has the same result on an instance that stores no others. Operations of different groups
commute, and each is atomic, so they have an order. The clock is all that they could still share,
since the model has one for each service. `clocks.now` therefore refuses to read it.
"""

from accordant.diagnostics import Code, Label, Span
from accordant.syntax import tree
from accordant.typecheck.context import Context
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.declarations import is_service
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.error_type import ERROR, broken, failure
from accordant.typecheck.tree.types import EnumType, OpaqueType, RoleType, Type


def declared_type(symbols: Symbols, written: tree.TypeExpression) -> Type:
    """Return the type after `by`."""
    type_ = symbols.types.resolve(written)
    if broken(type_) or isinstance(type_, OpaqueType | EnumType):
        return type_
    symbols.diagnostics.error(
        Code.BAD_SERVICE,
        f"a group can't be of type {type_}",
        written.span,
        "a deployment knows each instance by a name: use an opaque type or an enum",
    )
    return ERROR


def parameters(code: Context, span: Span) -> tuple[checked.Binding, ...]:
    """Bind the first parameter of an operation, function or procedure, if its role has groups."""
    if code.role is None or code.role.name not in code.symbols.groups:
        return ()
    code.scope.group = code.scope.anonymous("group", code.symbols.groups[code.role.name], span)
    return (code.scope.group,)


def own(place: Context, span: Span) -> tuple[checked.Expression, ...]:
    """Return the group whose code this is, as keys or arguments: one, or none in other code."""
    if place.role is None or place.role.name not in place.symbols.groups:
        return ()
    if place.scope.group is not None:
        return (checked.Local(place.scope.group, span),)
    return (failure(span),)  # in an initial value or a handler, for which there is another error


def self_(place: Context, span: Span) -> checked.Expression:
    """Return `self` in a service with groups."""
    if place.mode is Mode.INITIAL:
        help_ = "all groups begin alike: compare `self` in a function or an operation"
        message = "an initial value can't depend on the group"
        return place.error(Code.BAD_INITIAL_VALUE, message, span, help_)
    return own(place, span)[0]


def service_name(node: tree.Expression) -> tree.Name | None:
    """Return the `S` of `S` or `S[g]`, whatever it names."""
    inner = node.subject if isinstance(node, tree.IndexExpression) else node
    return inner.name if isinstance(inner, tree.NameExpression) else None


def service_of(place: Context, node: tree.Expression) -> tree.RoleDeclaration | None:
    """Return the declaration of `S` in `S` or `S[g]`, if that is a service."""
    name = service_name(node)
    declared = None if name is None else place.symbols.declarations.names.get(name.text)
    return declared if is_service(declared) else None


def instance(place: Context, node: tree.Expression) -> checked.Expression | None:
    """Return the service's node if an expression is `S[g]`. `named` checks the group."""
    if not isinstance(node, tree.IndexExpression) or service_of(place, node) is None:
        return None
    found = place.container(node.subject)
    return found if isinstance(found.type, RoleType) else None


def named(place: Context, node: tree.Expression, role: RoleType) -> tuple[checked.Expression, ...]:
    """Return the group that stands before a dot, as keys or arguments.

    That is `g` for `Store[g]`, and nothing for a role without groups.
    """
    indices: tuple[tree.Expression, ...] = ()
    if isinstance(node, tree.IndexExpression) and instance(place, node):
        indices = node.indices
    type_ = place.symbols.groups.get(role.name)
    if not are_counted_right(place, role.name, len(indices), node.span):
        return () if type_ is None else (failure(node.span),)
    return () if type_ is None else (place.asking(False).check(indices[0], type_),)


def keys_of(
    place: Context, node: tree.Expression, role: RoleType, variable: checked.Variable | None
) -> tuple[checked.Expression, ...]:
    """Return the group before a dot as the keys of a variable, if that has a value for each.

    What the composition of versions adds to a service, such as its flag, has one value for all
    groups. A formula may name a group for it or not.
    """
    if variable is None or variable.grouped:
        return named(place, node, role)
    if isinstance(node, tree.IndexExpression):
        named(place, node, role)  # for its errors
    return ()


def are_counted_right(place: Context, role: str, given: int, span: Span) -> bool:
    """Whether one group is given if a role has groups, and otherwise none; report it if not."""
    type_ = place.symbols.groups.get(role)
    if type_ is None and given:
        message = f"{role} has only one instance"
        help_ = f"write `{role}`, or declare it `service {role} by GROUP`"
    elif type_ is not None and given != 1:
        message = f"{role} has an instance for each group"
        help_ = f"name one group, as in `{role}[g]`"
    else:
        return True
    label = Label(place.symbols.declarations.names[role].name.span, "declared here")
    place.error(Code.BAD_SERVICE, message, span, help_, (label,))
    return False
