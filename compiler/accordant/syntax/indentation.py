"""Lines and columns to tokens: where a line ends, and where a block begins and ends.

A postlex, in Lark's terms. The lexer drops all white space; what it meant is recovered here from
the places of the tokens. A *logical line* ends where a token begins a new physical line, except

- where it plainly isn't finished, and the next one is further in: after `and` or `=`, before `or`
  or `when`, or behind the colon of a `forall`;
- inside brackets; if one was never closed, as long as its lines break off or go on as no line can
  end or begin (after a comma, say, or with `and`), so that what it held together is still one line;
- in a top-level declaration other than a role or scenario, which reaches to the next line that
  begins in column one: property, definition, quorum and so on are one expression over many lines;
- before a documentation string that stands indented under a line without a body;
- where it breaks off or goes on like that and the next one is no further in, which is a mistake,
  but one only.

Each new token has the place of the end of the token before it and no width, so that the spans
which Lark computes for the tree never reach into white space.

Errors are tokens too (`Problem`), which `token_errors.py` reports: a postlex has no other output,
and a token keeps the error's position in the stream.
"""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import StrEnum

from lark import Token
from lark.lark import PostLex

from accordant.syntax.words import (
    DECLARATION_WORDS,
    ROLE_WORDS,
    TASK_WORDS,
    can_be_name,
    is_name_here,
    nearest,
    words,
)

NEWLINE = "_NEWLINE"
INDENT = "_INDENT"
DEDENT = "_DEDENT"


class Problem(StrEnum):
    """The types of the tokens that are mistakes in themselves."""

    # Found by the lexer; the terminals stand at the end of grammar.lark.
    FOREIGN = "FOREIGN"
    UNCLOSED_STRING = "UNCLOSED_STRING"
    STRING = "STRING"
    BAD_NUMBER = "BAD_NUMBER"
    BAD_CHARACTER = "BAD_CHARACTER"
    TAB = "TAB_INDENTATION"
    # Found here. A bracket without a partner stays, and is followed by one of the last two.
    DEDENT_BETWEEN = "DEDENT_BETWEEN"
    RUNS_ON = "RUNS_ON"
    UNCLOSED_BRACKET = "UNCLOSED_BRACKET"
    UNOPENED_BRACKET = "UNOPENED_BRACKET"


CLOSING = {"LPAR": "RPAR", "LSQB": "RSQB", "LBRACE": "RBRACE"}

BLOCKS = ["role", "scenario", "object", "service"]
"""First words of the declarations that have lines of their own in them."""

FLAT = ["protocol", *(word for word in DECLARATION_WORDS if word not in BLOCKS)]
"""First words of the declarations that are one logical line, however many lines they take."""

_CONNECTIVES = frozenset(["AND", "OR", "IMPLIES", "IFF"])
_BREAKS_OFF = frozenset(["COMMA", *CLOSING]) | _CONNECTIVES
_GOES_ON = frozenset(CLOSING.values()) | _CONNECTIVES

_UNFINISHED = _CONNECTIVES | frozenset(
    words(
        "NOT WHEN EQUAL UNEQUAL LESS AT_MOST MORE AT_LEAST IN INCLUDES IS ASSIGN ADD REMOVE "
        "PLUS MINUS TIMES REMAINDER COMMA WHERE"
    )
)
"""What no line can end with."""

_CLAUSES = {"ON": {"FROM", "WHEN"}, "PICK": {"WHERE"}, "CLEAR": {"WHERE"}, "SEND": {"TO"}}
_CLAUSES |= {"ASYNC": {"FROM", "WHEN", "BY"}}
"""By what a line begins with, the words that go on with it."""

_OPENERS = frozenset([*DECLARATION_WORDS, *ROLE_WORDS, "if", "for"]) - {*TASK_WORDS}
_IN_FIRST_COLUMN = frozenset(["network", "clocks", "object", "linearizable", "service"])
"""Openers that are common names elsewhere, so that a continued line may begin with one."""


@dataclass(slots=True)
class _Lines:
    """The state of one run over a file."""

    indents: list[int] = field(default_factory=lambda: [0])
    depth: int = 0  # of brackets that have a partner
    start: Token | None = None  # the first token of the logical line
    last: Token | None = None
    flat: bool = False
    unclosed: bool = False  # whether a bracket without a partner was opened in the logical line
    loose: int = 0  # column of the last line with such a bracket, while what follows is further in
    runs_on: bool = False  # whether it goes on on another line, as it may not


class Layout(PostLex):
    """Inserts the tokens of the layout into the lexer's stream. Has no state of its own."""

    always_accept = tuple(Problem)  # or Lark would drop the terminals that no rule uses

    def process(self, stream: Iterator[Token]) -> Iterator[Token]:
        """Yield the tokens of `stream` and, between them, those of the layout."""
        everything = list(stream)
        tabs = {_line(token): token for token in everything if token.type == Problem.TAB}
        tokens = [token for token in everything if token.type != Problem.TAB]
        unpaired = unpaired_brackets(tokens)
        lines = _Lines()
        for index, token in enumerate(tokens):
            first = lines.last is None or _line(token) > _end_line(lines.last)
            if first and not self._continues(tokens, index, lines):
                culprit = _runs_on(tokens, index, lines)
                if culprit is None:
                    yield from self._new_line(tokens, index, tabs.get(_line(token)), lines)
                elif not lines.runs_on:
                    lines.runs_on = True
                    yield Token.new_borrow_pos(Problem.RUNS_ON, str(culprit), culprit)
            if _joins_lines(tokens, index) and lines.depth == 0 and not lines.flat:
                lines.last = token
                continue
            yield token
            if index in unpaired:
                unclosed = token.type in CLOSING
                problem = Problem.UNCLOSED_BRACKET if unclosed else Problem.UNOPENED_BRACKET
                lines.unclosed |= unclosed
                if unclosed and lines.start is not None:
                    lines.loose = _column(lines.start)
                yield Token.new_borrow_pos(problem, str(token), token)
            elif token.type in CLOSING:
                lines.depth += 1
            elif token.type in CLOSING.values():
                lines.depth -= 1
            lines.last = token
        if lines.last is not None:
            yield at_end(NEWLINE, lines.last)
            for _ in lines.indents[1:]:
                yield at_end(DEDENT, lines.last)

    def _continues(self, tokens: list[Token], index: int, lines: _Lines) -> bool:
        """Whether the token at `index`, first of its physical line, continues the logical one."""
        if lines.start is None or lines.last is None:
            return False
        token = tokens[index]
        if lines.depth > 0 or (lines.flat and _column(token) > 1):
            return True
        if lines.unclosed and (lines.last.type in _BREAKS_OFF or token.type in _GOES_ON):
            return not _begins_block(tokens, index)
        if _is_unfinished(tokens, index, lines):
            return True
        if token.type != "DOC" or lines.last.type == "COLON":
            return False
        # Documentation under a line without a body is all that is indented under it.
        start = _column(lines.start)
        following = tokens[index + 1] if index + 1 < len(tokens) else None
        ends_line = following is None or _line(following) > _end_line(token)
        alone = following is None or _column(following) <= start
        return ends_line and alone and _column(token) > start

    def _new_line(
        self, tokens: list[Token], index: int, tab: Token | None, lines: _Lines
    ) -> Iterator[Token]:
        """End the logical line; the token at `index` begins one, behind the white space `tab`.

        A tab counts as one column here: the first one is reported, and nothing after it.
        """
        token = tokens[index]
        width = _column(token) - 1
        if lines.last is not None:
            yield at_end(NEWLINE, lines.last)
            if width > lines.indents[-1]:
                lines.indents.append(width)
                yield at_end(INDENT, lines.last)
            while width < lines.indents[-1] and not _stays(tokens, index, width, lines.indents):
                lines.indents.pop()
                yield at_end(DEDENT, lines.last)
        # Documentation that begins a file is that of a protocol whose first line is missing.
        if width != lines.indents[-1] and not (lines.last is None and token.type == "DOC"):
            yield Token.new_borrow_pos(Problem.DEDENT_BETWEEN, str(width), token)
        if tab is not None:
            yield tab
        lines.start = token
        lines.unclosed = False
        lines.loose = lines.loose if _column(token) > lines.loose else 0
        lines.runs_on = False
        lines.flat = len(lines.indents) == 1 and is_flat(token)


def _joins_lines(tokens: list[Token], index: int) -> bool:
    """Whether the token at `index` is a `\\` that ends a line, but not all of it nor the last."""
    token, around = tokens[index], tokens[max(0, index - 1) : index + 2]
    return (
        str(token) == "\\"
        and len(around) == 3
        and _end_line(around[0]) == _line(token) < _line(around[2])
    )


def _is_unfinished(tokens: list[Token], index: int, lines: _Lines) -> bool:
    """Whether the line at `index` is further in than the one before it, which plainly goes on."""
    token, last, start = tokens[index], lines.last, lines.start
    if last is None or start is None or token.type == "DOC" or _column(token) <= _column(start):
        return False
    if last.type == "COLON":
        return _quantifies(tokens, index - 1, start)
    if lines.loose or _begins_block(tokens, index) or _joins_lines(tokens, index - 1):
        return False
    clause = token.type in _CLAUSES.get(start.type, ()) and not is_name_here(tokens, index)
    return last.type in _UNFINISHED or token.type in _CONNECTIVES or clause


def _quantifies(tokens: list[Token], colon: int, start: Token) -> bool:
    """Whether the `:` at `colon`, in the line that begins at `start`, is that of a `forall`.

    Before it may be others: `forall x, y: T, z in s:`.
    """
    first = colon
    while tokens[first].type not in {"FORALL", "EXISTS"}:
        if tokens[first] is start:
            return False
        first -= 1
    depth, bound = 0, False  # whether the names before have their type or set already
    for index in range(first + 1, colon + 1):
        kind = tokens[index].type
        depth += (kind in CLOSING) - (kind in CLOSING.values())
        if depth == 0 and kind == "COLON" and bound:
            return index == colon
        if depth == 0 and kind in {"COLON", "IN", "COMMA"}:
            bound = kind != "COMMA"
    return False


def _runs_on(tokens: list[Token], index: int, lines: _Lines) -> Token | None:
    """Return what shows that the line at `index` was meant to continue the one before it."""
    token, last, start = tokens[index], lines.last, lines.start
    if last is None or start is None or lines.flat:
        return None
    if _joins_lines(tokens, index - 1):
        return last
    if lines.loose or _begins_block(tokens, index):
        return None
    further_in = _column(token) > _column(start)
    if last.type in _UNFINISHED and further_in:
        return last
    if last.type == "COLON":
        return None
    # Under the beginning of the line before, `or` and `iff` may be a misspelt `for` and `if`.
    connective = token.type in _CONNECTIVES and (further_in or token.type in {"AND", "IMPLIES"})
    clause = start.type == "ON" and token.type in {"FROM", "WHEN"}
    return token if connective or (clause and not is_name_here(tokens, index)) else None


def _stays(tokens: list[Token], index: int, width: int, indents: list[int]) -> bool:
    """Whether a line that is indented like no block was probably meant to stay in the inner one.

    So it is if the inner block goes on after it, or is nearer than the one outside.
    """
    inner, outer = indents[-1], indents[-2]
    if width <= outer:
        return False
    line = _line(tokens[index])
    rest = [t for t in tokens[index : index + 200] if _line(t) > line]
    opens_block = any(t.type == "COLON" for t in tokens[index : index + 200] if _line(t) == line)
    if rest and not opens_block and _column(rest[0]) - 1 >= inner:
        return True
    return inner - width < width - outer


def is_flat(token: Token) -> bool:
    """Whether a token that begins a line in column one begins a declaration of one logical line.

    A misspelt first word counts as the word it is nearest to, so that the layout of a misspelt
    `role` is still that of a role.
    """
    if token.type == "NAME":
        word = nearest(str(token), [*FLAT, *BLOCKS])
        return word is None or word in FLAT
    return str(token) in FLAT


def unpaired_brackets(tokens: list[Token]) -> set[int]:
    """Return the indices of the brackets without a partner.

    A bracket that is never closed would make one logical line of the rest of the file. So it
    must be found before the lines are; and a line that begins like a new declaration, handler
    or block, no further right than the line the bracket stands in, closes all that is open.
    """
    unpaired: set[int] = set()
    open_brackets: list[int] = []
    awaited = Counter[str]()  # the closing brackets that have a partner among them

    def close() -> int:
        awaited[CLOSING[tokens[open_brackets[-1]].type]] -= 1
        return open_brackets.pop()

    line_column = 1  # of the first token of the line in which the outermost bracket was opened
    last_line = 0
    for index, token in enumerate(tokens):
        if _line(token) > last_line:
            if _column(token) <= line_column and _begins_block(tokens, index):
                while open_brackets:
                    unpaired.add(close())
            if not open_brackets:
                line_column = _column(token)
        last_line = _end_line(token)
        if token.type in CLOSING:
            open_brackets.append(index)
            awaited[CLOSING[token.type]] += 1
        elif awaited[token.type]:
            while CLOSING[tokens[opened := close()].type] != token.type:
                unpaired.add(opened)
        elif token.type in CLOSING.values():
            unpaired.add(index)
    return unpaired.union(open_brackets)


def _begins_block(tokens: list[Token], index: int) -> bool:
    """Whether the line at `index` begins like a declaration, a part of a role, or a block."""
    if str(tokens[index]) not in _OPENERS or index + 1 == len(tokens):
        return False
    if str(tokens[index]) in _IN_FIRST_COLUMN and _column(tokens[index]) > 1:
        return False
    return can_be_name(tokens[index + 1])


def at_end(kind: str, token: Token) -> Token:
    """Return a token without width at the end of `token`."""
    line, column, position = token.end_line, token.end_column, token.end_pos
    return Token(kind, "", position, line, column, line, column, position)


def _line(token: Token) -> int:
    return token.line or 0


def _end_line(token: Token) -> int:
    return token.end_line or 0


def _column(token: Token) -> int:
    return token.column or 0
