"""Completion: what could stand at a place.

A name that nothing has is put there, and the checker says what it could have been, as it does for
a misspelt one; the parser says which keywords could stand there. Where the line is not finished, an
end is tried that makes it a line.
"""

from collections.abc import Iterator
from typing import Final

from lsprotocol import types

from accordant.diagnostics import Diagnostics, Source
from accordant.editor.analysis import Analysis
from accordant.editor.entities import Entity, Kind
from accordant.editor.fragment import fragment
from accordant.editor.text import Text
from accordant.syntax.parser import keywords, parse
from accordant.typecheck.names.uses import Place
from accordant.typecheck.protocol import uses_in
from accordant.typecheck.tree.types import Type
from accordant.typecheck.values.builtins import BUILTINS

_NOBODY: Final = "nobody_is_called_so"

_ENDS: Final = (" := none", "", " to self", ": true", ")", "() to self", ":")
"""What may make a line of one that ends behind a name."""

_KINDS: Final = {
    Kind.PROTOCOL: types.CompletionItemKind.Module,
    Kind.TYPE: types.CompletionItemKind.Class,
    Kind.ENUM: types.CompletionItemKind.Enum,
    Kind.MEMBER: types.CompletionItemKind.EnumMember,
    Kind.RECORD: types.CompletionItemKind.Struct,
    Kind.UNION: types.CompletionItemKind.Enum,
    Kind.CASE: types.CompletionItemKind.EnumMember,
    Kind.FIELD: types.CompletionItemKind.Field,
    Kind.MESSAGE: types.CompletionItemKind.Event,
    Kind.REQUEST: types.CompletionItemKind.Event,
    Kind.OUTPUT: types.CompletionItemKind.Event,
    Kind.QUESTION: types.CompletionItemKind.Function,
    Kind.PARAMETER: types.CompletionItemKind.Constant,
    Kind.QUORUM: types.CompletionItemKind.Class,
    Kind.DEFINITION: types.CompletionItemKind.Function,
    Kind.FUNCTION: types.CompletionItemKind.Function,
    Kind.PROCEDURE: types.CompletionItemKind.Method,
    Kind.CONSTANT: types.CompletionItemKind.Constant,
    Kind.PROPERTY: types.CompletionItemKind.Property,
    Kind.ROLE: types.CompletionItemKind.Class,
    Kind.OBJECT: types.CompletionItemKind.Class,
    Kind.SERVICE: types.CompletionItemKind.Class,
    Kind.OPERATION: types.CompletionItemKind.Method,
    Kind.VARIABLE: types.CompletionItemKind.Variable,
    Kind.GHOST: types.CompletionItemKind.Variable,
    Kind.TIMER: types.CompletionItemKind.Event,
    Kind.STATE: types.CompletionItemKind.EnumMember,
    Kind.SCENARIO: types.CompletionItemKind.Function,
    Kind.LOCAL: types.CompletionItemKind.Variable,
}


def complete(text: Text, known: Analysis, position: types.Position) -> list[types.CompletionItem]:
    """Return what could stand at a position of `text`, names first.

    `known` is the last analysis; what has changed around the position is read anew.
    """
    place, end = _word(text, text.place(position))
    line = text.lines[place[0] - 1]
    before, after = line[: place[1] - 1], line[end - 1 :]
    if "#" in before:
        return []
    names: tuple[str, ...] = ()
    words: tuple[str, ...] = ()
    wanted: Type | None = None
    for ending in _endings(before, after):
        changed = f"{before}{_NOBODY}{ending}{after}"
        source = _fragment(text, place, changed)
        mistakes = Diagnostics()
        tree = parse(source, mistakes)
        if tree is None:
            break
        words = words or keywords(source, text.offset(place) - _saved(text, source, place))
        if known.declarations is None:
            break
        uses = uses_in(tree, source, known.declarations)
        names, wanted = uses.choices.get(place, ()), uses.wanted.get(place)
        if names or not mistakes.has_errors:  # the line is whole, and the name may be a new one
            break
    # The variables of a task are called `T.x`; other names with a dot are not for specs.
    own = (name for name in names if before.endswith(".") or "." not in name)
    names = tuple(dict.fromkeys(name.partition(".")[0] for name in own))
    named: dict[str, list[Entity]] = {name: [] for name in names}
    for entity in (*known.entities.values(), *known.imported.values()):
        if entity.name in named:
            named[entity.name].append(entity)
    items = [_item(name, named[name], wanted) for name in names if name not in words]
    return items + [
        types.CompletionItem(word, kind=types.CompletionItemKind.Keyword, sort_text=f"~{word}")
        for word in words
        if not before.endswith(".")
    ]


def _word(text: Text, place: Place) -> tuple[Place, int]:
    """Return where the word at a place begins, and the column behind it."""
    number, column = place
    line = text.lines[number - 1]
    start = end = column - 1
    while start > 0 and (line[start - 1].isalnum() or line[start - 1] == "_"):
        start -= 1
    while end < len(line) and (line[end].isalnum() or line[end] == "_"):
        end += 1
    return (number, start + 1), end + 1


def _endings(before: str, after: str) -> Iterator[str]:
    if after.strip():
        yield ""
        return
    if before.strip():
        yield ""
    yield from (ending for ending in _ENDS if ending or not before.strip())


def _fragment(text: Text, place: Place, changed: str) -> Source:
    lines = list(text.lines)
    lines[place[0] - 1] = changed
    return Source(text.source.path, "\n".join(fragment(lines, *place)))


def _saved(text: Text, source: Source, place: Place) -> int:
    """Return by how much less stands before a line in the fragment than in the text."""
    before = source.lines[: place[0] - 1]
    return text.offset((place[0], 1)) - sum(len(line) + 1 for line in before)


def _item(name: str, named: list[Entity], wanted: Type | None) -> types.CompletionItem:
    """Return the offer of a name, which is that of some things; what fits comes first."""
    if not named and name in BUILTINS:
        return types.CompletionItem(
            name,
            kind=types.CompletionItemKind.Function,
            detail=BUILTINS[name].signatures[0],
            documentation=BUILTINS[name].description,
            sort_text=f"}}{name}",  # after the spec's own names, before keywords
        )
    if not named:
        return types.CompletionItem(name, kind=types.CompletionItemKind.Variable)
    found = next((entity for entity in named if _fits(entity, wanted)), named[0])
    return types.CompletionItem(
        name,
        kind=_KINDS[found.kind],
        detail=found.text.split("\n")[0],
        documentation=found.doc,
        sort_text=f"{'' if _fits(found, wanted) else '|'}{name}",
    )


def _fits(entity: Entity, wanted: Type | None) -> bool:
    """Whether something is declared with the type that is wanted."""
    if entity.kind is Kind.CASE:
        return entity.within == str(wanted)
    _, _, type_ = entity.text.partition(f"{entity.name}: ")
    return wanted is not None and type_.partition(" = ")[0] == str(wanted)
