"""Answers about the name at a place: what it is, where it is declared and used, another for it."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from lsprotocol import types

from accordant.diagnostics import Span
from accordant.editor.analysis import Analysis, analyse
from accordant.editor.documents import View
from accordant.editor.entities import Entity, Kind
from accordant.editor.text import Text
from accordant.syntax import parser
from accordant.syntax.words import RESERVED, WORD_TYPES
from accordant.typecheck.names import declarations
from accordant.typecheck.names.mentions import mentions as words_in
from accordant.typecheck.names.uses import Place
from accordant.typecheck.values.builtins import BUILTINS

_WORDS: Final = {
    "now": "the node's clock in milliseconds, constant during a step",
    "self": "the node that takes the step",
    "zero": "the least value of the type",
    "next": "the value after this one",
    "previous": "the value before this one; that of `zero` is `zero`",
    "owner": "the node that the value belongs to",
}


class RefusedError(Exception):
    """A name can't be changed so; the message says why."""


def definition(view: View, uri: str, position: types.Position) -> types.Location | None:
    """Return where the name at a position is declared."""
    entity = _entity(view, position)
    if entity is not None and _is_imported(entity, view.analysis):
        return location(entity.span, uri, view.text)
    range_ = None if entity is None else view.range(entity.span)
    return None if range_ is None else types.Location(uri, range_)


def location(span: Span, uri: str, text: Text) -> types.Location:
    """Return where a span is: in the document `text`, or in a file that it imports."""
    source = span.source
    if source.path == text.source.path:
        return types.Location(uri, text.span(span))
    path = Path(source.path).absolute()
    if source == parser.bucket_library().span.source:
        path = Path(parser.__file__).with_name(path.name)
    return types.Location(path.as_uri(), Text(source.path, source.text).span(span))


def _is_imported(entity: Entity, analysis: Analysis) -> bool:
    return entity.span.source.path != analysis.text.source.path


def mentions(view: View, position: types.Position, *, declared: bool = True) -> list[types.Range]:
    """Return all places of what the name at a position refers to, also its declaration or not."""
    entity = _entity(view, position)
    if entity is None:
        return []
    if _is_imported(entity, view.analysis):
        assert view.analysis.declarations is not None
        uses = view.analysis.declarations.uses.names.values()
        ranges = (view.range(use.span) for use in uses if use.declared == entity.span)
        return [range_ for range_ in ranges if range_ is not None]
    own = (entity.span.line, entity.span.column)
    places = view.analysis.mentions[own]
    return [
        range_
        for place in places
        if (declared or place != own) and (range_ := view.range(_span(entity, place))) is not None
    ]


def hover(view: View, position: types.Position) -> types.Hover | None:
    """Return the declaration of what a name refers to, with its type and documentation."""
    place = view.place(position)
    use = None if place is None else view.analysis.use_at(place)
    entity = _entity(view, position)
    if place is None or use is None or entity is None:
        return None if place is None else _hover_word(view, place)
    return types.Hover(
        types.MarkupContent(types.MarkupKind.Markdown, "\n\n".join(_told(entity))),
        view.range(use.span),
    )


def renaming(view: View, position: types.Position) -> types.PrepareRenamePlaceholder | None:
    """Return the name at a position, if it can be changed."""
    place = view.place(position)
    use = None if place is None else view.analysis.use_at(place)
    entity = _entity(view, position)
    range_ = None if use is None else view.range(use.span)
    if entity is None or range_ is None or _is_imported(entity, view.analysis):
        return None
    return types.PrepareRenamePlaceholder(range_, entity.name)


def renamed(analysis: Analysis, position: types.Position, name: str) -> list[types.TextEdit]:
    """Return the changes that give what a name refers to another one.

    Raises `RefusedError` if that is no name, or if anything would refer to something else by it.
    """
    entity = _entity(View(analysis.text, analysis), position)
    if entity is None:
        raise RefusedError("there is no name here that the spec declares")
    if _is_imported(entity, analysis):
        raise RefusedError(f"`{entity.name}` is declared in {entity.span.source.path}")
    if re.fullmatch(r"[A-Za-z_][A-Za-z0-9_]*", name) is None or name in RESERVED:
        raise RefusedError(f"`{name}` is not a name")
    spec = None if analysis.declarations is None else analysis.declarations.protocol
    if (
        spec
        and entity.kind is not Kind.LOCAL
        and entity.name in words_in((spec.migrations, spec.upgrade_invariants))
    ):
        raise RefusedError(f"an upgrade uses `{entity.name}`, perhaps as the previous version's")
    text = analysis.text
    places = analysis.mentions[entity.span.line, entity.span.column]
    parts: list[str] = []
    end = 0
    for offset in map(text.offset, places):
        parts += (text.source.text[end:offset], name)
        end = offset + len(entity.name)
    changed = "".join((*parts, text.source.text[end:]))
    taken = name in declarations.RESERVED or name.upper() in WORD_TYPES
    # `linearizable … by` needs a field of one name in several declarations.
    # Formulas number the calls, tasks and locals that have one name.
    taken |= spec is not None and spec.call_type is not None
    if taken or entity.kind is Kind.FIELD or re.search(rf"\b{name}\b", text.source.text):
        _require_same(analysis, analyse(Text(text.source.path, changed)), name)
    return [types.TextEdit(text.span(_span(entity, place)), name) for place in places]


def _require_same(before: Analysis, after: Analysis, name: str) -> None:
    """Raise `RefusedError` unless all names refer to what they did."""
    known = {(d.code, d.span.line) for d in before.diagnostics}
    new = next((d for d in after.diagnostics if (d.code, d.span.line) not in known), None)
    if new is not None:
        raise RefusedError(f"with `{name}`, line {new.span.line} has an error: {new.message}")
    if [*map(len, _in_order(before))] != [*map(len, _in_order(after))]:
        raise RefusedError(f"`{name}` would conflict with another use of that name")


def _in_order(analysis: Analysis) -> Iterator[list[Place]]:
    return (analysis.mentions[place] for place in sorted(analysis.mentions))


def _entity(view: View, position: types.Position) -> Entity | None:
    place = view.place(position)
    return None if place is None else view.analysis.entity_at(place)


def _span(entity: Entity, place: Place) -> Span:
    number, column = place
    return Span(entity.span.source, number, column, number, column + len(entity.name))


def _told(entity: Entity) -> Iterator[str]:
    yield f"```accord\n{entity.text}\n```"
    if entity.within is not None:
        yield f"{entity.kind} of `{entity.within}`"
    elif entity.kind in (Kind.LOCAL, Kind.GHOST):
        yield str(entity.kind)
    if entity.doc is not None:
        yield entity.doc


def _hover_word(view: View, place: Place) -> types.Hover | None:
    """Return the type and description of a built-in name."""
    analysis = view.analysis
    line = analysis.text.lines[place[0] - 1]
    for word in re.finditer(r"\w+", line):
        if word.start() < place[1] <= word.end() + 1 and analysis.declarations is not None:
            type_ = analysis.declarations.uses.words.get((place[0], word.start() + 1))
            if type_ is not None and word[0] in _WORDS:
                text = f"```accord\n{word[0]}: {type_}\n```\n\n{_WORDS[word[0]]}"
            elif type_ is not None and (builtin := BUILTINS.get(word[0])):
                signatures = "\n".join(builtin.signatures)
                text = f"```accord\n{signatures}\n```\n\n{builtin.description}"
                text += f"\n\nExample: `{builtin.example}`"
            else:
                continue
            return types.Hover(types.MarkupContent(types.MarkupKind.Markdown, text))
    return None
