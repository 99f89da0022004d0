"""The symbols behind `old`, `before`, `repeated` and `history`; `temporal` gives them updates."""

from typing import Any, cast

from msgspec import Struct
from msgspec.structs import replace

from accordant.lower.state.storage import DeclaredHistory
from accordant.lower.terms.context import Context
from accordant.model.formulas.tags import padded
from accordant.model.history import history_symbol
from accordant.model.term import BOOL, Apply, Symbol, Term, conjunction
from accordant.typecheck.tree import checked, walk


def earlier[Layout](context: Context, layout: Layout, old: bool) -> Layout:
    """Return a layout or symbol; if it is `old`, with stand-ins for the state before a step."""
    found: Any = layout
    if not old:
        return layout
    if isinstance(layout, Symbol):
        if layout.mutable:
            found = stand_in = replace(layout, name=f"old {layout.name}")
            context.storage.earlier[stand_in] = layout
    elif isinstance(layout, tuple):
        found = tuple(earlier(context, part, old) for part in layout)
    elif isinstance(layout, Struct):
        parts = {name: getattr(layout, name) for name in layout.__struct_fields__}
        found = replace(layout, **{name: earlier(context, p, old) for name, p in parts.items()})
    return cast(Layout, found)


def recalled(context: Context, node: checked.Recalled) -> Term:
    """Return the atom of a relation over the given fields and nodes of the events.

    Events that differ only in these values share the relation.
    """
    parts = [part for event in node.events for part in walk.parts(event)]
    columns = tuple(column for part in parts for column in context.columns(part))
    patterns = [_pattern(event) for event in node.events]
    name = " before ".join(patterns) if len(patterns) > 1 else f"repeated {patterns[0]}"
    sorts = tuple(column.sort for column in columns)
    symbol = Symbol(name, sorts, BOOL, True, kind="before" if len(patterns) > 1 else "repeated")
    context.storage.recalled.setdefault(symbol, node)
    return Apply(earlier(context, symbol, node.events[0].old), columns)


def history_relation(scope: Context, definition: checked.Definition) -> Symbol:
    """Return the relation of a history; `scope` is a new one, for its body.

    A composition of versions can have several bodies under one name. Each has its own relation.
    """
    shapes = tuple(scope.shapes.of(parameter.type) for parameter in definition.parameters)
    bound = [scope.bind_fresh((parameter,)) for parameter in definition.parameters]
    scope.note_guarded(*definition.parameters)
    formals = tuple(column for columns in bound for column in columns)
    body = conjunction((*map(padded, shapes, bound), scope.formula(definition.body)))
    known, name = scope.storage.declared_histories, definition.name
    for symbol, other in known.items():
        if symbol.name == name:
            if (other.formals, other.body) == (formals, body):
                return symbol
            name += "'"
    symbol = history_symbol(name, formals)
    known[symbol] = DeclaredHistory(formals, body, shapes, definition.span)
    return symbol


def _pattern(event: checked.Sent) -> str:
    given = (*event.arguments, event.sender, event.receiver)
    marks = ", ".join("_" if part is None else str(part.type) for part in given)
    return f"{event.subject.name}[{marks}]"
