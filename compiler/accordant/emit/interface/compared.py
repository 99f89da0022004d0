"""The opaque types whose values a role's code compares.

For these, the runtime gives equal payloads equal bytes. It finds the keys of a role's state itself.
"""

from collections.abc import Iterable, Iterator

from accordant.emit.code.simplify import executable
from accordant.typecheck.tree import checked, types
from accordant.typecheck.tree.walk import all_statements, everything, own_expressions


def compared_types(role: checked.Role) -> list[str]:
    """Return the names of those that are not keys of the role's variables."""
    roots = [handler.guard for handler in role.handlers if handler.guard is not None]
    for handler in role.handlers:
        for statement in all_statements(executable(handler.body)):
            roots += own_expressions(statement)
    nodes = [node for root in roots for node in everything(root)]
    compared = {one for node in nodes for one in _compared_by(node)}
    compared.update(key for type_ in {node.type for node in nodes} for key in _keys(type_))
    keys = (key for one in role.variables if one.kind != "ghost" for key in _keys(one.type))
    return sorted(_opaque_names(compared) - _opaque_names(keys))


def _compared_by(node: checked.Expression) -> Iterator[types.Type]:
    match node:
        case checked.Compare() | checked.IsPrefix():
            if _may_have_payload(node.left) and _may_have_payload(node.right):
                yield node.left.type
        case checked.Member():
            yield node.element.type
        case _:
            pass


def _may_have_payload(node: checked.Expression) -> bool:
    """A comparison with `none`, `[]` or a bare case looks at no payload."""
    match node:
        case checked.NoneValue() | checked.EmptyMap():
            return False
        case checked.SomeValue():
            return _may_have_payload(node.content)
        case checked.ListValue() | checked.SetValue():
            return any(map(_may_have_payload, node.elements))
        case checked.UnionValue() | checked.RecordValue() | checked.TupleValue():
            return any(map(_may_have_payload, node.parts))
    return bool(_opaque_names([node.type]))


def _keys(type_: types.Type) -> Iterator[types.Type]:
    for part in types.components(type_):
        if isinstance(part, types.MapType):
            yield part.key
        elif isinstance(part, types.SetType):
            yield types.element_type(part)


def _opaque_names(several: Iterable[types.Type]) -> set[str]:
    parts = (part for type_ in several for part in types.components(type_))
    return {part.name for part in parts if isinstance(part, types.OpaqueType)}
