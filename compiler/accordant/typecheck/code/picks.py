"""`pick`: an element of a set, or a value above others of an ordered type.

Generated code must be able to find the value. In a set it looks; of an ordered type it makes
the least value above the bounds, which is why the condition has a fixed shape there.
"""

from msgspec.structs import replace

from accordant.diagnostics import Code, Span
from accordant.syntax import tree
from accordant.typecheck.claims import formulas
from accordant.typecheck.names.mentions import names
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import BOOL, EnumType, OrderedType, RoleType
from accordant.typecheck.values.expressions import Expressions
from accordant.typecheck.values.numerals import above


def pick(code: Expressions, node: tree.Pick) -> checked.Statement | None:
    """Return a `pick`; its name is bound from here to the end of the block."""
    if isinstance(node.domain, tree.NameExpression):
        name = node.domain.name
        built_in = name.text == "int" and not code.is_known("int")
        if code.scope.find(name.text) is None and (
            built_in or code.symbols.types.is_type(name.text)
        ):
            type_ = code.symbols.types.named(name)
            if isinstance(type_, OrderedType):
                return _above(code, node, type_)
            if type_ == BOOL:
                span = node.domain.span
                both = tuple(tree.BoolLiteral(value, span) for value in (False, True))
                return _from_set(code, replace(node, domain=tree.SetExpression(both, span)))
            if isinstance(type_, RoleType | EnumType):
                return _from_set(code, node)
            code.pattern(node.pattern, type_)
            message = f"code can't pick an arbitrary value of {type_}"
            help_ = "pick from a set that the node has, or take the value from a message or request"
            _refuse(code, message, node.domain.span, help_)
            return None
    return _from_set(code, node)


def _from_set(code: Expressions, node: tree.Pick) -> checked.Statement:
    binder = tree.SetBinder(node.pattern, node.domain, node.span)
    each = formulas.bind_each(code, binder, "`pick` takes an element of")
    assert each.domain is not None
    condition = None if node.condition is None else code.matching(node.condition)
    return checked.PickFrom(each.binding, each.parts, each.domain, condition, node.span)


def _above(code: Expressions, node: tree.Pick, type_: OrderedType) -> checked.Statement | None:
    if not isinstance(node.pattern, tree.NamePattern):
        code.pattern(node.pattern, type_)  # reports it: the type has no parts
        return None
    name = node.pattern.name.text
    bounds: list[checked.Expression] = []
    owner: checked.Expression | None = None
    sound = True
    for part in [] if node.condition is None else _conjuncts(node.condition):
        bound = _bound(part, name)
        if bound is not None:
            bounds.append(code.check(bound, type_))
        elif type_.owner is not None and (node_ := _owner(part, name)) is not None:
            owner = code.check(node_, type_.owner)
        else:
            sound = False
            _refuse(
                code,
                "code can't compute a value that satisfies this condition",
                part.span,
                above(type_, name),
            )
    binding = code.scope.bind(node.pattern.name, type_, code.diagnostics)
    for mention in names(node.condition):
        if mention.text == name:
            code.symbols.declarations.uses.note(mention, binding.span)
    if not sound:
        return None
    if not bounds:
        _refuse(code, f"`{name}` needs a lower bound", node.span, above(type_, name))
        return None
    if type_.owner is not None and type_.owner != code.role:
        _refuse(
            code,
            f"only nodes of {type_.owner} make values of {type_}",
            node.span,
            f"{type_} is owned by {type_.owner}",
        )
        return None
    if type_.owner is not None and owner is None:
        _refuse(
            code,
            f"the owner of the picked {type_} must be specified",
            node.span,
            above(type_, name),
        )
        return None
    return checked.PickAbove(binding, tuple(bounds), owner, node.span)


def _conjuncts(node: tree.Expression) -> list[tree.Expression]:
    if isinstance(node, tree.BinaryExpression) and node.operator == "and":
        return _conjuncts(node.left) + _conjuncts(node.right)
    return [node]


def _is_name(node: tree.Expression, name: str) -> bool:
    return isinstance(node, tree.NameExpression) and node.name.text == name


def _bound(node: tree.Expression, name: str) -> tree.Expression | None:
    """Return `e` of `name > e` or `e < name`."""
    match node:
        case tree.BinaryExpression(operator=">", left=left, right=right):
            pass
        case tree.BinaryExpression(operator="<", left=right, right=left):
            pass
        case _:
            return None
    return right if _is_name(left, name) and not _is_name(right, name) else None


def _owner(node: tree.Expression, name: str) -> tree.Expression | None:
    """Return `e` of `name.owner = e` or `e = name.owner`."""
    match node:
        case tree.BinaryExpression(operator="=", left=left, right=right):
            if _is_owner(left, name):
                return right
            return left if _is_owner(right, name) else None
        case _:
            return None


def _is_owner(node: tree.Expression, name: str) -> bool:
    return (
        isinstance(node, tree.FieldExpression)
        and node.field.text == "owner"
        and _is_name(node.subject, name)
    )


def _refuse(code: Expressions, message: str, span: Span, help_: str) -> None:
    code.error(Code.NOT_EXECUTABLE, message, span, help_)
