"""The one layout of specs: indentation, spaces and the columns of comments.

What is on a line stays on a line; all else follows from the tokens:

- a block is indented by four spaces, and so is what continues a line, unless it stands right
  behind the beginning of a bracket; a bracket that closes begins a line where that began which
  opened it;
- words are one space apart, but for brackets, commas, colons and dots;
- comments at the ends of lines that follow each other stand in one column;
- no more than one empty line in a block, and two outside.

Only white space changes, so a formatted spec has the tree and the model that it had.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Final

from lark import Token

from accordant.diagnostics import Diagnostics, Source
from accordant.syntax.indentation import CLOSING, DEDENT, INDENT, NEWLINE
from accordant.syntax.parser import read

STEP: Final = 4
"""Spaces for each block."""
WIDEST: Final = 60
"""Columns of text up to which the comments of neighbouring lines stand under each other."""

_LAYOUT: Final = frozenset({NEWLINE, INDENT, DEDENT})
_OPENING: Final = frozenset({*CLOSING, "_COMPREHENSION"})
_CLOSING: Final = frozenset(CLOSING.values())
_VALUES: Final = frozenset({"NAME", "INT", "TRUE", "FALSE", "NONE", *_CLOSING})
"""What a `-` after it is subtracted from; after all else it is a sign."""


@dataclass(slots=True)
class _Line:
    """One line as it will be: its text, and the comment at its end."""

    indent: int
    text: str = ""
    comment: str = ""
    end: int = 0  # the line of the source on which it ends
    columns: dict[int, int] = field(default_factory=dict)  # of tokens: as it was, as it is


def formatted(source: Source, diagnostics: Diagnostics) -> str | None:
    """Return the text of a spec in the one layout; None if it has mistakes, which are recorded."""
    tree, tokens = read(source, diagnostics)
    return None if tree is None or diagnostics.has_errors else laid_out(source, tokens)


def laid_out(source: Source, tokens: Sequence[Token]) -> str:
    """Return a spec without mistakes in the one layout; `tokens` are those of `read`."""
    comments = dict(comments_in(source.text, tokens))
    lines = _code_lines(tokens, comments)
    _place_comments(lines, comments)
    return _joined(lines)


def comments_in(text: str, tokens: Sequence[Token]) -> Iterator[tuple[int, tuple[int, str]]]:
    """Yield the line of each comment, with its column and text."""
    covered = [(t.start_pos or 0, t.end_pos or 0) for t in tokens if t.type not in _LAYOUT]
    position = 0
    for start, end in [*covered, (len(text), len(text))]:
        between = text[position:start]
        place = between.find("#")
        while place >= 0:
            end_of_line = (between + "\n").index("\n", place)
            at = position + place
            column = at - (text.rfind("\n", 0, at) + 1)
            line = text.count("\n", 0, at) + 1
            yield line, (column, between[place:end_of_line].rstrip())
            place = between.find("#", end_of_line)
        position = end


def _code_lines(tokens: Sequence[Token], comments: dict[int, tuple[int, str]]) -> dict[int, _Line]:
    """Return the lines that have tokens, by their number in the source."""
    lines: dict[int, _Line] = {}
    depth = 0
    levels: list[tuple[int, int]] = []  # how far in the logical line has gone: before, and now
    openers = set(_openers(tokens))
    begins, opens_block = True, False
    # Of the brackets that are open: the column behind it, as it was and is, and its line's indent.
    brackets: list[tuple[int, int, int]] = []
    code: list[Token] = []
    for token in tokens:
        if token.type in _LAYOUT:
            depth += (token.type == INDENT) - (token.type == DEDENT)
            begins = begins or token.type == NEWLINE
            continue
        number, column = token.line or 0, (token.column or 1) - 1
        line = lines.get(number)
        if line is None:
            if begins:
                indent = depth * STEP
                levels = [(column, indent)]
                opens_block = number in openers
                brackets.clear()
            elif brackets and token.type in _CLOSING:
                indent = brackets[-1][2]
            elif brackets and brackets[-1][0] == column:
                indent = brackets[-1][1]
            else:
                # A bracket at the end of a line is closed before the block, and sets the two apart.
                beside_block = opens_block and code[-1].type not in _OPENING
                indent = _further_in(levels, column, 2 if beside_block else 1)
            line = lines[number] = _Line(indent)
        else:
            line.text += _between(code, token)
        begins = False
        place = line.indent + len(line.text)
        line.columns[column] = place
        line.text += _text(token, place - column)
        line.end = token.end_line or number
        if token.type in _OPENING:
            brackets.append((column + 1, place + 1, line.indent))
        elif token.type in _CLOSING and brackets:
            brackets.pop()
        code.append(token)
    for line in lines.values():
        if line.end in comments:
            line.comment = comments.pop(line.end)[1]
    return lines


def _openers(tokens: Sequence[Token]) -> Iterator[int]:
    """Yield the lines that open a block; what continues them stands further in than the block."""
    start: int | None = None
    for token, following in pairwise(tokens):
        if token.type not in _LAYOUT and start is None:
            start = token.line
        elif token.type == NEWLINE:
            if following.type == INDENT and start is not None:
                yield start
            start = None


def _further_in(levels: list[tuple[int, int]], column: int, steps: int) -> int:
    """Return the indentation of a line that continues one: a step behind what it hangs on.

    Behind the first line it is `steps`.
    """
    while len(levels) > 1 and levels[-1][0] > column:
        levels.pop()
    if len(levels) == 1 or levels[-1][0] < column:
        levels.append((column, levels[-1][1] + STEP * (steps if len(levels) == 1 else 1)))
    return levels[-1][1]


def _text(token: Token, moved: int) -> str:
    """Return a token's text; the lines of a documentation string move with its first one."""
    first, *rest = str(token).split("\n")
    shifted = []
    for line in rest:
        blank = len(line) - len(line.lstrip(" "))
        shifted.append((" " * max(0, blank + moved) + line.lstrip(" ")).rstrip())
    return "\n".join([first.rstrip() if rest else first, *shifted])


def _between(code: Sequence[Token], token: Token) -> str:
    """Return the space between a token and those before it on its line."""
    one, two = code[-1].type, token.type
    if two in {"COMMA", "COLON", "_SENDER_COLON", "_RESULT_COLON", "DOT"} or one == "DOT":
        return ""
    if one in _OPENING or two in _CLOSING or (one == "COLON" and _is_slice(code)):
        return ""
    if "EQUAL" in (one, two) and _is_keyword(code[:-1] if one == "EQUAL" else code):
        return ""
    if two == "LPAR" and one == "NAME":
        return " " if len(code) > 1 and code[-2].type == "STATE" else ""  # `state Idle (initial)`
    if two == "LSQB" and one in _VALUES:
        return ""
    if one == "MINUS" and (len(code) == 1 or code[-2].type not in _VALUES):
        return ""
    return " "


def _is_slice(code: Sequence[Token]) -> bool:
    """Whether the last token is the colon of `xs[i:j]`."""
    depth = 0
    for index in range(len(code) - 2, 0, -1):
        kind = code[index].type
        depth += (kind in _CLOSING) - (kind in _OPENING)
        if depth < 0:
            return kind == "LSQB" and code[index - 1].type in _VALUES
        if depth == 0 and kind in {"COLON", "FORALL", "EXISTS", "FOR", "ON"}:
            return False
    return False


def _is_keyword(code: Sequence[Token]) -> bool:
    """Whether the last token names an argument: `default` in `max(s, default=0)`."""
    if len(code) < 2 or code[-1] not in ("key", "default") or code[-2].type != "COMMA":
        return False
    depth = 0
    for index in range(len(code) - 3, 0, -1):
        depth += (code[index].type in _CLOSING) - (code[index].type in _OPENING)
        if depth < 0:
            return code[index].type == "LPAR" and code[index - 1] in ("min", "max")
    return False


def _place_comments(lines: dict[int, _Line], comments: dict[int, tuple[int, str]]) -> None:
    """Add the lines that are comments alone, each indented like the code that it belongs to.

    That is what follows it; at the end of a block, the block if it is no further out than that.
    """
    blocks: list[tuple[int, int]] = []  # around the last line: where each began, and begins
    numbers = sorted({*lines, *comments})
    following: dict[int, int] = {}
    indent = 0
    for number in reversed(numbers):
        if number in lines:
            indent = lines[number].indent
        following[number] = indent
    for number in numbers:
        if number in lines:
            line = lines[number]
            while blocks and blocks[-1][1] >= line.indent:
                blocks.pop()
            blocks.append((min(line.columns), line.indent))
            continue
        column, text = comments[number]
        indent = following[number]
        around = [new for old, new in blocks if old <= column and new > indent]
        lines[number] = _Line(max(around, default=indent), text, end=number)


def _joined(lines: dict[int, _Line]) -> str:
    """Return the whole text: lines with their comments in columns, and the empty lines between."""
    numbers = sorted(lines)
    parts: list[str] = []
    run: list[_Line] = []

    def flush() -> None:
        aligned = [line for line in run if _width(line) <= WIDEST]
        column = max((_width(line) for line in aligned), default=0) + 2
        for line in run:
            gap = column - _width(line) if _width(line) <= WIDEST else 2
            comment = " " * gap + line.comment if line.comment else ""
            parts.append(" " * line.indent + line.text + comment)
        run.clear()

    end = 0
    for number in numbers:
        line = lines[number]
        empty = number - end - 1
        if (end and empty) or not line.comment:
            flush()
        if end and empty:
            parts.extend([""] * min(empty, 2 if line.indent == 0 else 1))
        run.append(line)
        if not line.comment:
            flush()
        end = line.end
    flush()
    return "\n".join(parts) + "\n"


def _width(line: _Line) -> int:
    return line.indent + len(line.text.rpartition("\n")[2])
