"""Finds the operations whose code reads a whole collection, for the notes of `build`.

This follows what accordant_runtime/services/lazy.py does with the code. No verdict depends on it.
"""

from __future__ import annotations

from collections.abc import Iterator

from accordant.diagnostics import Span
from accordant.emit.copies import without_copies
from accordant.emit.scopes import Names, build_names
from accordant.emit.simplify import called, executable
from accordant.typecheck import checked
from accordant.typecheck.types import ListType, MapType, SetType
from accordant.typecheck.walk import inner_blocks, lookups, parts

_COLLECTIONS = SetType | MapType | ListType


def scans(protocol: checked.Protocol) -> Iterator[tuple[str, str, int, str]]:
    """Yield the service, variable, line and note, once per operation and variable."""
    for role in (role for role in protocol.roles if role.service):
        service, names = role.type.name, build_names(protocol)
        operations = {site.operation for site in protocol.calls if site.service == service}
        for one in (one for one in called(role)[1] if one.name in operations):
            found: dict[tuple[str, bool], Span] = {}
            for variable, entry, span in _scanned(names, *without_copies(executable(one.body))):
                found.setdefault((variable.name, entry), span)
            for (name, entry), span in found.items():
                line = span.line if span.source == role.span.source else role.span.line
                what = f"`{service}.{one.name}` scans {'an entry of ' * entry}`{name}`"
                yield service, name, line, f"{what}, so in a database its cost grows with that"


def _scanned(
    names: Names, *nodes: checked.Statement | checked.Expression
) -> Iterator[tuple[checked.Variable, bool, Span]]:
    """Yield each variable that is scanned, whether only in one entry, and where."""
    for node in nodes:
        inner: list[checked.Statement | checked.Expression] = list(parts(node))
        searched: checked.Expression | None = None  # only some of its elements are read
        match node:
            case checked.Read() | checked.Lookup() if variable := _variable(node):
                if isinstance(node.type, _COLLECTIONS):
                    yield variable, isinstance(node, checked.Lookup), node.span
                inner = list(lookups(node)[1])
            case checked.Clear():
                yield node.variable, False, node.span
            case checked.Assign(value=checked.Concat(left=left)) if (
                _is_buffer(names, left) and _variable(left) == node.variable
            ):
                inner = [*parts(node.value)[1:]]
            case checked.Assign(operator="set") if isinstance(node.value.type, _COLLECTIONS):
                yield node.variable, bool(node.keys), node.span
            case checked.Member(set=set_) | checked.Changed(operator="difference", value=set_):
                searched = set_ if isinstance(set_.type, SetType) else None
            case checked.Length() | checked.Element() | checked.Slice():
                searched = node.list if _is_buffer(names, node.list) else None
            case checked.Call(function=checked.Function(body=body)):
                inner = [*node.arguments, without_copies(body)]
            case checked.Call():
                inner = [node.value]
            case checked.Perform():
                inner += without_copies(executable(node.procedure.body))
            case checked.If() | checked.For():
                inner += (statement for block in inner_blocks(node) for statement in block)
            case _:
                pass
        if searched is not None and _variable(searched):
            inner.remove(searched)
            inner += lookups(searched)[1]
        yield from _scanned(names, *inner)


def _variable(node: checked.Expression) -> checked.Variable | None:
    """Return the service's variable of which an expression is the whole or an entry."""
    root, _ = lookups(node)
    return root.variable if isinstance(root, checked.Read) and root.node is not None else None


def _is_buffer(names: Names, node: checked.Expression) -> bool:
    """Whether this is a list that is read by position: empty at first, and appended to."""
    if not isinstance(node, checked.Read) or names.buffer(node.variable) is None:
        return False
    initial = node.variable.initial
    return initial is None or (isinstance(initial, checked.ListValue) and not initial.elements)
