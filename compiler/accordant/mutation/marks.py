"""The comments `# unclaimed: REASON`, which accept that no claim needs some code."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from accordant.diagnostics import Diagnostics, Source, Span
from accordant.diagnostics.placed import preorder
from accordant.syntax import tree
from accordant.syntax.format import comments_in
from accordant.syntax.parser import parse, read

_MARK: Final = re.compile(r"#\s*unclaimed\s*(?::(?P<reason>.*))?$", re.IGNORECASE)

_WHOLE: Final = (
    tree.Handler,
    tree.ProcedureDeclaration,
    tree.FunctionDeclaration,
    tree.SignatureDeclaration,
)
"""A mark on the head of one of these accepts all of it."""

_WITH_BLOCKS: Final = (tree.If, tree.Match, tree.For, tree.While, tree.Try)


@dataclass(frozen=True, slots=True)
class Mark:
    """The comment at `span`, which accepts the findings that begin in some `lines`."""

    span: Span
    reason: str
    lines: range

    def accepts(self, *spans: Span) -> bool:
        """Whether it accepts a finding that is at some places."""
        path = self.span.source.path
        return any(span.line in self.lines and span.source.path == path for span in spans)


def marks_of(source: Source) -> list[Mark]:
    """Return the marks of a spec. One on a line of its own is about the next line of its block."""
    if "unclaimed" not in source.text.lower():
        return []
    written = parse(source, Diagnostics())
    assert written is not None
    code = _code_lines(source)
    found = []
    for line, (column, text) in _comments(source).items():
        is_alone = not code[line - 1].strip()
        # Code that is commented out may end in a mark.
        if (match := _MARK.match(text) if is_alone else _MARK.search(text)) is None:
            continue
        span = Span(source, line, column + match.start() + 1, line, column + len(text) + 1)
        reason = (match["reason"] or "").strip()
        marked = next((n for n in range(line, len(code) + 1) if code[n - 1].strip()), line)
        indentation = len(code[marked - 1]) - len(code[marked - 1].lstrip())
        ends_block = is_alone and indentation < column
        found.append(Mark(span, reason, range(0) if ends_block else _reach(written, marked)))
    return found


def without_comments(source: Source) -> str:
    """Return the text of a spec with all places as they are, but without its comments."""
    return "\n".join(_code_lines(source))


def _comments(source: Source) -> dict[int, tuple[int, str]]:
    _, tokens = read(source, Diagnostics())
    return dict(comments_in(source.text, tokens))


def _code_lines(source: Source) -> list[str]:
    lines = [*source.lines]
    for line, (column, _) in _comments(source).items():
        lines[line - 1] = lines[line - 1][:column]
    return [line.rstrip() for line in lines]


def _reach(written: tree.Protocol, line: int) -> range:
    """Return the lines that a mark on some line accepts."""
    own = (pair for pair in _heads(written) if pair[0].source.path == written.span.source.path)
    for head, whole in own:
        if head.line <= line <= head.end_line:
            return range(whole.line, _last_line(whole) + 1)
    return range(line, line + 1)


def _heads(written: tree.Protocol) -> Iterator[tuple[Span, Span]]:
    """Yield where a mark can stand and what it then accepts, the outer parts first."""
    for node in preorder(written.declarations):
        if isinstance(node, _WHOLE):
            yield _head(node), node.span
        elif isinstance(node, tree.Branch | tree.While):
            yield node.condition.span, node.condition.span
        body: Sequence[tree.Statement] = ()
        if isinstance(node, tree.If | tree.Try):
            body = node.otherwise or ()
        if isinstance(inner := getattr(node, "body", None), tuple):
            body = (*inner, *body)
        yield from ((one.span, one.span) for one in body if not isinstance(one, _WITH_BLOCKS))


def _head(node: tree.Handler | tree.ProcedureDeclaration | tree.Declaration) -> Span:
    """Return a declaration as far as its colon."""
    match node:
        case tree.Handler():
            return node.span.to((node.guard or node.event).span)
        case tree.ProcedureDeclaration():
            parts = (node.name, *node.parameters, *filter(None, [node.result]))
            return node.span.to(parts[-1].span)
    return node.span


def _last_line(span: Span) -> int:
    """Return the last line with something of a span, which may end at the start of the next."""
    before_end = span.source.line(span.end_line)[: span.end_column - 1]
    return span.end_line if before_end.strip() else max(span.line, span.end_line - 1)
