"""`service S: Bucket of K to V`: the declaration in `bucket.accord`, with the spec's types.

The language has no generic services. Instead, `bucket.accord` declares an ordinary service over two
opaque types. For `service Files: Bucket of Name to Data`, its variables and operations are copied
into `Files`, with `Name` and `Data` in place of those types. The copy is made on the syntax tree,
so it is checked and proved like a service that the user wrote.
"""

from collections.abc import Callable
from typing import Any

from msgspec import Struct
from msgspec.structs import astuple, replace

from accordant.syntax import tree


def with_buckets(protocol: tree.Protocol, library: Callable[[], tree.Protocol]) -> tree.Protocol:
    """Return a spec in which each `Bucket` has its variables and operations."""

    def filled(declaration: tree.Declaration) -> tree.Declaration:
        if not isinstance(declaration, tree.RoleDeclaration) or not declaration.is_bucket:
            return declaration
        if len(declaration.arguments) != 2:  # the checker reports it
            return declaration
        is_named = "next_key" in declaration.span.source.text  # else no walk is needed
        lists = is_named and _lists(protocol, declaration.name.text)
        return instantiated(declaration, library(), lists)

    return replace(protocol, declarations=tuple(map(filled, protocol.declarations)))


def instantiated(
    service: tree.RoleDeclaration, library: tree.Protocol, lists: bool
) -> tree.RoleDeclaration:
    """Return a bucket. Unless the spec `lists` it, it lacks `keys`, to keep proofs short."""
    *parameters, bucket = library.declarations
    names = (one.name.text for one in parameters if isinstance(one, tree.OpaqueDeclaration))
    given = dict(zip(names, service.arguments, strict=True))

    def is_for_listing(node: object) -> bool:
        match node:
            case tree.VariableDeclaration(name=name) | tree.ProcedureDeclaration(name=name):
                return name.text in ("keys", "next_key")
            case tree.Assign(target=tree.NameExpression(name=name)):
                return name.text == "keys"
            case _:
                return False

    def copy(node: Any) -> Any:
        if isinstance(node, tree.NamedType):
            return given.get(node.name.text, node)
        if isinstance(node, tuple):
            return tuple(copy(part) for part in node if lists or not is_for_listing(part))
        return type(node)(*map(copy, astuple(node))) if _is_node(node) else node

    own: tree.RoleDeclaration = copy(bucket)
    doc = service.doc or own.doc
    return replace(service, variables=own.variables, operations=own.operations, doc=doc)


def _is_node(node: object) -> bool:
    return isinstance(node, Struct) and type(node).__module__ == tree.__name__


def _lists(node: Any, service: str) -> bool:
    """Whether part of a spec calls `next_key` of a service."""
    match node:
        case tree.CallExpression(
            function=tree.Name(text="next_key"), node=tree.NameExpression(name=name)
        ):
            return name.text == service
        case _:
            parts = node if isinstance(node, tuple) else astuple(node) if _is_node(node) else ()
            return any(_lists(part, service) for part in parts)
