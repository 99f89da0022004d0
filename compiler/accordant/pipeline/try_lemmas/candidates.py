"""Candidate lemmas as text, and the spec that has them."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from accordant.diagnostics import Code, Diagnostic, Severity, Source, Span, SpecError
from accordant.frontend import Compiled, compile_source

_HEAD: Final = re.compile(r"(?:(invariant|fact)[ \t]+)?(\w+)[ \t]*:(?!=)")
_DEFINITION: Final = re.compile(r"(definition)[ \t]+(\w+(?:[ \t]*\([^\n]*?\))?)[ \t]*:(?!=)")
_DECLARATION: Final = re.compile(r"^[^\s#].*(?:\n(?:[ \t#].*)?$)*", re.MULTILINE)
"""A line without indentation, and the lines that continue it."""

_INDENT: Final = "    "


@dataclass(frozen=True)
class Candidate:
    """A lemma to try. Its `formula` begins at the end of `head`, in the text that the user gave."""

    name: str
    formula: str
    head: Span
    keyword: str = "invariant"

    @property
    def is_claim(self) -> bool:
        """Whether it gets a verdict. The `name` of a definition includes its parameters."""
        return self.keyword != "definition"


def of_argument(text: str, number: int) -> Candidate:
    """Return the candidate in an argument, which is a declaration, `NAME: FORMULA` or a formula."""
    source = Source(f"<lemma {number}>", text.strip())
    return _declared(source, 1, source.text) or Candidate(
        f"lemma_{number}", source.text, Span(source, 1, 1, 1, 1)
    )


def of_file(source: Source) -> Iterator[Candidate]:
    """Yield the candidates in a file of declarations. Raises `SpecError` for anything else."""
    if stray := re.match(r"(?:[ \t]*(?:#.*)?\n)*[ \t]+[^\s#]", source.text):
        raise _no_declaration(source, stray[0].count("\n") + 1)
    for found in _DECLARATION.finditer(source.text):
        line = source.text.count("\n", 0, found.start()) + 1
        if (candidate := _declared(source, line, found[0].rstrip())) is None:
            raise _no_declaration(source, line)
        yield candidate


def _declared(source: Source, line: int, text: str) -> Candidate | None:
    if (head := _DEFINITION.match(text) or _HEAD.match(text)) is None:
        return None
    span = Span(source, line, 1, line, head.end() + 1)
    return Candidate(head[2], text[head.end() :], span, head[1] or "invariant")


def _no_declaration(source: Source, line: int) -> SpecError:
    span = Span(source, line, 1, line, len(source.line(line)) + 1)
    advice = "write `invariant NAME: FORMULA`, a `fact` or a `definition`, and indent further lines"
    return SpecError((Diagnostic(Code.SYNTAX, "expected a lemma", span, advice),))


def with_candidates(one: Compiled, candidates: Sequence[Candidate]) -> Compiled:
    """Return a spec with lemmas at its end. Raises `SpecError`, with places in their own text.

    Every line of a formula is indented, so it declares nothing.
    """
    lines, heads = one.source.text.rstrip().split("\n"), {}
    for candidate in candidates:
        lines += ("", f"{candidate.keyword} {candidate.name}:")
        heads[len(lines)] = candidate
        first, *rest = candidate.formula.splitlines() or [""]
        lines += (_INDENT + first.lstrip(), *(_INDENT + line for line in rest))
    source = Source(one.source.path, "\n".join(lines) + "\n")

    def given(span: Span) -> Span:
        head = max((line for line in heads if line <= span.line), default=None)
        return span if head is None or span.source != source else _given(span, head, heads[head])

    try:
        return compile_source(source, one.protocol.imports)
    except SpecError as error:
        errors = (
            replace(
                found,
                span=given(found.span),
                labels=tuple(replace(label, span=given(label.span)) for label in found.labels),
                edit=None,
            )
            for found in error.diagnostics
            if found.severity is Severity.ERROR
        )
        raise SpecError(tuple(errors)) from None


def _given(span: Span, head_line: int, candidate: Candidate) -> Span:
    """Return the place in the user's text of a `span` in the declaration at `head_line`."""
    head, formula = candidate.head, candidate.formula
    if span.line == head_line:
        return head
    start = head.end_column - 1 + len(formula) - len(formula.lstrip(" \t"))

    def position(line: int, column: int) -> tuple[int, int]:
        offset = line - head_line - 1
        if offset > (last := formula.count("\n")):  # the formula ends too early
            return head.line + last, len(head.source.line(head.line + last)) + 1
        return head.line + offset, max(1, column - len(_INDENT)) + (0 if offset else start)

    first, last = position(span.line, span.column), position(span.end_line, span.end_column)
    return Span(head.source, *first, *last)
