"""`assume name: …`: what a spec assumes of the constants of its nodes.

It is an axiom of the proof, so it must be about what never changes; and a generated module finds
out whether a cluster meets it, so it goes through nodes, members of enums and sets that nodes have,
and never through all values of a type.
"""

from collections.abc import Iterable

from accordant.diagnostics import Code, Span
from accordant.syntax import tree
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.types import BOOL, BoolType, EnumType, RoleType
from accordant.typecheck.values.expressions import Expressions


def assumption(symbols: Symbols, body: tree.Expression) -> checked.Expression:
    """Return the body of an assumption about constants."""
    before = len(symbols.diagnostics.items)
    found = Expressions(symbols, symbols.scope(None), Mode.FORMULA, None).check(body, BOOL)
    if len(symbols.diagnostics.items) == before:
        for node in walk.everything(found):
            reason = _refused(node)
            if reason is not None:
                span = node.span if _within(node.span, found.span) else found.span
                _report(symbols, reason, span)
                break
    return found


def _refused(node: checked.Expression) -> str | None:
    """Return why an assumption about constants can't have this in it."""
    match node:
        case checked.Read(variable=variable) if variable.kind != "const":
            return f"`{variable.name}` is not a constant"
        case checked.Quantified(bindings=bindings):
            return _not_enumerable(bindings)
        case checked.Sum(ranges=ranges) | checked.SetOf(ranges=ranges):
            return _not_enumerable(one.binding for one in ranges if one.domain is None)
        case checked.Sent() | checked.InState() | checked.InPhase():
            return "this changes while the protocol runs"
        case checked.CallDefinition(definition=checked.Definition(history=True)):
            return "this changes while the protocol runs"
        case checked.Now() | checked.Deadline() | checked.Operation():
            return "this changes while the protocol runs"
        case checked.IsFaulty() | checked.Comprehension() | checked.Includes():
            return "a node's code can't evaluate this"
        case _:
            return None


def _not_enumerable(bindings: Iterable[checked.Binding]) -> str | None:
    for binding in bindings:
        if not isinstance(binding.type, RoleType | EnumType | BoolType):
            return f"code can't enumerate all values of {binding.type}"
    return None


def _within(inner: Span, outer: Span) -> bool:
    start, end = (inner.line, inner.column), (inner.end_line, inner.end_column)
    inside = (outer.line, outer.column) <= start and end <= (outer.end_line, outer.end_column)
    return inside and inner.source.path == outer.source.path


def _report(symbols: Symbols, reason: str, span: Span) -> None:
    symbols.diagnostics.error(
        Code.BAD_THRESHOLD,
        f"invalid assumption about constants: {reason}",
        span,
        "a top-level `assume` can refer only to shared constants and the `const` variables of "
        "nodes; put an assumption about a step in its handler",
    )
