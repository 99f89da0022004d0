"""The mistakes of form in what has changed, told at once where a whole analysis takes seconds.

What was changed lies in one declaration, or some in a row; these alone are read anew. What was
known of the other lines stays, and goes where these have gone.
"""

from dataclasses import replace

from accordant.diagnostics import Diagnostic, Diagnostics, Source, Span
from accordant.editor.analysis import Analysis
from accordant.editor.text import Shift, Text
from accordant.syntax.parser import read


def glance(text: Text, known: Analysis) -> tuple[Diagnostic, ...]:
    """Return the mistakes of a text as far as they are known, those of the change first."""
    old = known.text
    shift = Shift(old.source.text, text.source.text)
    first, _ = text.place_at(shift.start)
    last, _ = text.place_at(shift.new_end)
    first, last = _declarations(text.lines, first, last)
    lines = [
        line if first <= number <= last or line.startswith("protocol") else ""
        for number, line in enumerate(text.lines, 1)
    ]
    changed = "\n".join(lines[first - 1 : last])
    diagnostics = Diagnostics()
    if changed.count('"""') % 2 == 0:  # else it begins or ends within a text
        read(Source(text.source.path, "\n".join(lines)), diagnostics)

    def now(span: Span) -> Span | None:
        if span.source.path != old.source.path:
            return span
        start = shift.forward(old.offset((span.line, span.column)))
        end = shift.forward(old.offset((span.end_line, span.end_column)))
        if start is None or end is None:
            return None
        found = Span(text.source, *text.place_at(start), *text.place_at(end))
        return None if first <= found.line <= last else found

    kept = []
    for diagnostic in known.diagnostics:
        span = now(diagnostic.span)
        if span is not None:
            labels = [(label, now(label.span)) for label in diagnostic.labels]
            there = tuple(replace(label, span=place) for label, place in labels if place)
            kept.append(replace(diagnostic, span=span, labels=there))
    return (*(d for d in diagnostics.sorted() if first <= d.span.line <= last), *kept)


def _declarations(lines: list[str], first: int, last: int) -> tuple[int, int]:
    """Return the first and last line of the declarations that some lines are in."""
    while first > 1 and not _begins(lines[first - 1]):
        first -= 1
    while last < len(lines) and not _begins(lines[last]):
        last += 1
    return first, last


def _begins(line: str) -> bool:
    return line[:1] not in ("", " ", "#", ")", "]", "}", '"')
