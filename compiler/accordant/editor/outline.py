"""The outline of a spec: its declarations, and what is in its roles."""

from collections.abc import Iterable, Iterator
from typing import assert_never

from lsprotocol import types

from accordant.diagnostics import Span
from accordant.editor.entities import written
from accordant.editor.text import Text
from accordant.syntax import tree
from accordant.typecheck.names.declarations import Declared, routines_of

_PROPERTY = types.SymbolKind.Property


def outline(text: Text, protocol: tree.Protocol) -> list[types.DocumentSymbol]:
    """Return the declarations of a spec, in its order."""
    found: list[types.DocumentSymbol] = []
    for declaration in written(protocol):
        if isinstance(declaration, tree.ByzantineDeclaration):
            continue
        if declaration.name.span.source.path != text.source.path:
            continue
        kind, detail = _kind(declaration)
        role = declaration if isinstance(declaration, tree.RoleDeclaration) else None
        parts = _parts(text, role) if role and role.library is None else ()
        own = (*parts, *_migrations(text, protocol, declaration.name.text if parts else ""))
        found.append(_symbol(text, declaration.name, declaration.span, kind, detail, own))
    for claim in protocol.upgrade_invariants:
        found.append(_symbol(text, claim.name, claim.span, _PROPERTY, "upgrade invariant"))
    found += _migrations(text, protocol, None)
    return sorted(found, key=lambda symbol: symbol.range.start.line)


def _migrations(
    text: Text, protocol: tree.Protocol, role: str | None
) -> Iterator[types.DocumentSymbol]:
    for one in protocol.migrations:
        if one.role == role:
            title = tree.Name(f"on {one.kind}", one.span)
            yield _symbol(text, title, one.span, types.SymbolKind.Method, "")


def _kind(
    declaration: Declared | tree.PropertyDeclaration | tree.ScenarioDeclaration,
) -> tuple[types.SymbolKind, str]:
    match declaration:
        case tree.OpaqueDeclaration():
            return types.SymbolKind.TypeParameter, "opaque"
        case tree.OrderedDeclaration():
            return types.SymbolKind.Number, "ordered"
        case tree.CounterDeclaration():
            return types.SymbolKind.Number, "counter"
        case tree.EnumDeclaration():
            return types.SymbolKind.Enum, "enum"
        case tree.RecordDeclaration():
            return types.SymbolKind.Struct, "record"
        case tree.UnionDeclaration():
            return types.SymbolKind.Enum, "union"
        case tree.SignatureDeclaration(kind=kind):
            return types.SymbolKind.Event, kind
        case tree.ParameterDeclaration():
            return types.SymbolKind.Constant, "parameter"
        case tree.QuorumDeclaration():
            return types.SymbolKind.Array, "quorum"
        case tree.DefinitionDeclaration():
            return types.SymbolKind.Function, "history" if declaration.history else "definition"
        case tree.FunctionDeclaration(kind=kind):
            return types.SymbolKind.Constant if kind == "const" else types.SymbolKind.Function, kind
        case tree.PropertyDeclaration(kind=kind):
            return _PROPERTY, kind
        case tree.VariableDeclaration(kind="const"):
            return types.SymbolKind.Constant, "const"
        case tree.VariableDeclaration(kind=kind):
            return types.SymbolKind.Variable, kind
        case tree.RoleDeclaration(service=True):
            return types.SymbolKind.Class, "service"
        case tree.RoleDeclaration():
            return types.SymbolKind.Class, "object" if declaration.sequential else "role"
        case tree.ScenarioDeclaration():
            return types.SymbolKind.Function, "scenario"
        case _:
            assert_never(declaration)


def _parts(text: Text, role: tree.RoleDeclaration) -> Iterator[types.DocumentSymbol]:
    for variable in role.variables:
        detail = variable.type.span.text
        kind = types.SymbolKind.Variable
        yield _symbol(text, variable.name, variable.span, kind, detail)
    for timer in role.timers:
        yield _symbol(text, timer.name, timer.span, types.SymbolKind.Event, "timer")
    for routine in routines_of(role):
        detail = "function" if isinstance(routine, tree.FunctionDeclaration) else "procedure"
        yield _symbol(text, routine.name, routine.span, types.SymbolKind.Method, detail)
    for operation in role.operations:
        yield _symbol(text, operation.name, operation.span, types.SymbolKind.Method, "operation")
    for state in role.states:
        handlers = _handlers(text, state.handlers)
        kind = types.SymbolKind.Namespace
        yield _symbol(text, state.name, state.span, kind, "state", handlers)
    yield from _handlers(text, role.handlers)


def _handlers(text: Text, handlers: tuple[tree.Handler, ...]) -> Iterator[types.DocumentSymbol]:
    for handler in handlers:
        event = handler.event
        kind = "" if event.kind == "message" or event.name is None else f"{event.kind} "
        name = event.kind if event.name is None else event.name.text
        words = f"{'async ' * handler.asynchronous}on {kind}{name}"
        title = tree.Name(event.span.text if event.kind == "every" else words, event.span)
        yield _symbol(text, title, handler.span, types.SymbolKind.Method, "")


def _symbol(
    text: Text,
    name: tree.Name,
    whole: Span,
    kind: types.SymbolKind,
    detail: str,
    parts: Iterable[types.DocumentSymbol] = (),
) -> types.DocumentSymbol:
    children = sorted(parts, key=lambda part: (part.range.start.line, part.range.start.character))
    return types.DocumentSymbol(
        name.text, kind, text.span(whole), text.span(name.span), detail=detail, children=children
    )
