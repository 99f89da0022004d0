"""What is known of one version of a spec: its mistakes, and what each name in it refers to.

A spec with mistakes is analysed as far as it can be understood, so that an editor has answers in
the middle of a line that is being written.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path

from accordant.describe.spellings.advice import obstacles
from accordant.describe.spellings.spelling import Spelling
from accordant.diagnostics import Diagnostic, Diagnostics, Label, Span
from accordant.editor.entities import Entity, entities, imported_entities
from accordant.editor.text import Text
from accordant.emit.indexing.scans import Note, scans
from accordant.syntax.format import laid_out
from accordant.syntax.parser import read
from accordant.typecheck.names.declarations import Declarations
from accordant.typecheck.names.uses import Place, Use
from accordant.typecheck.protocol import survey
from accordant.typecheck.tree import checked


@dataclass(frozen=True, slots=True)
class Analysis:
    """One version of a spec, understood as far as it can be.

    `protocol` is there only if the spec has no mistake. `layout` makes its text in the one layout,
    and is None if it has mistakes of form. `mentions` has all places of each entity's name, by the
    place where it is declared, in the order of the text. `notes` are about scans,
    and about spellings that hinder inference.
    """

    text: Text
    diagnostics: tuple[Diagnostic, ...]
    protocol: checked.Protocol | None
    declarations: Declarations | None
    layout: Callable[[], str] | None = None
    entities: dict[Place, Entity] = field(default_factory=dict)
    mentions: dict[Place, list[Place]] = field(default_factory=dict)
    imported: dict[Span, Entity] = field(default_factory=dict)
    notes: tuple[Note | Spelling, ...] = ()

    def use_at(self, place: Place) -> Use | None:
        """Return the name that a place is in, or right behind."""
        if self.declarations is None:
            return None
        number, column = place
        line = self.text.lines[number - 1]
        start = min(column - 1, len(line))
        while start > 0 and _is_letter(line[start - 1]):
            start -= 1
        found = (number, start + 1)
        if found in self.entities:
            span = self.entities[found].span
            return self.declarations.uses.names.get(found, Use(span, span))
        return self.declarations.uses.names.get(found)

    def entity_at(self, place: Place) -> Entity | None:
        """Return what the name at a place refers to."""
        use = self.use_at(place)
        return None if use is None else self.declared_at(use.declared)

    def declared_at(self, span: Span) -> Entity | None:
        """Return the entity whose name is declared at a span, of this file or an imported one."""
        if span.source.path != self.text.source.path:
            return self.imported.get(span)
        return self.entities.get((span.line, span.column))


def _is_letter(character: str) -> bool:
    return character == "_" or character.isalnum()


def analyse(
    text: Text, tell: Callable[[Sequence[Diagnostic]], object] = lambda form: None
) -> Analysis:
    """Analyse a text. Mistakes of meaning are told once there are none of form.

    `tell` is called with those of form, if there are any, before the others are looked for.
    """
    diagnostics = Diagnostics()
    tree, tokens = read(text.source, diagnostics)
    if tree is None:
        return Analysis(text, tuple(diagnostics.sorted()), None, None)
    if diagnostics.has_errors:
        tell(diagnostics.sorted())
    of_meaning = Diagnostics()
    protocol, declarations = survey(tree, text.source, of_meaning)
    told = diagnostics if diagnostics.has_errors else of_meaning
    if diagnostics.has_errors:
        protocol = None
    found = entities(declarations)
    mentions: dict[Place, list[Place]] = {place: [place] for place in found}
    for place, use in declarations.uses.names.items():
        declared = (use.declared.line, use.declared.column)
        if place != declared and use.declared.source.path == text.source.path and declared in found:
            mentions[declared].append(place)
    for places in mentions.values():
        places.sort()
    layout = None if diagnostics.has_errors else partial(laid_out, text.source, tokens)
    shown = tuple(_in_this_file(d, text, declarations) for d in told.sorted())
    others = imported_entities(declarations)
    notes: list[Note | Spelling] = [*scans(protocol), *obstacles(protocol)] if protocol else []
    own = tuple(note for note in notes if note.span.source.path == text.source.path)
    return Analysis(text, shown, protocol, declarations, layout, found, mentions, others, own)


def _in_this_file(diagnostic: Diagnostic, text: Text, declarations: Declarations) -> Diagnostic:
    """Move a diagnostic about another file to its `import` or `Bucket`, with a label there."""
    span = diagnostic.span
    if span.source.path == text.source.path:
        return diagnostic
    buckets = (role.library.span for role in declarations.roles() if role.library)
    return replace(
        diagnostic,
        message=f"{Path(span.source.path).name}:{span.line}: {diagnostic.message}",
        span=declarations.files.get(span.source) or next(buckets),
        labels=(Label(span, diagnostic.message), *diagnostic.labels),
    )
