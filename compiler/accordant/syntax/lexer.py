"""Text to tokens, by the terminals of the grammar.

The tokens are those that Lark's own lexer makes. That one tries every keyword's pattern on each
name, which is a quarter of all parsing; here a name is looked up in a table.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from lark import Lark, Token
from lark.lexer import PatternStr, TerminalDef


class Lexer:
    """The lexer of our grammar, in which every character begins some terminal."""

    def __init__(self, lark: Lark) -> None:
        self._ignored = frozenset(lark.lexer_conf.ignore)
        self._keywords: dict[str, str] = {}
        groups = []
        for terminal in sorted(lark.terminals, key=_precedence):
            pattern = terminal.pattern
            if isinstance(pattern, PatternStr) and pattern.value.isidentifier():
                self._keywords[pattern.value] = terminal.name
            else:
                groups.append(f"(?P<{terminal.name}>{pattern.to_regexp()})")
        self._pattern = re.compile("|".join(groups))

    def tokens(self, text: str) -> Iterator[Token]:
        """Yield the tokens of a text, without white space and comments."""
        end_line = 1
        last_newline = -1
        for match in self._pattern.finditer(text):
            kind = str(match.lastgroup)
            value = match.group()
            start, end = match.span()
            line = end_line
            column = start - last_newline
            if "\n" in value:
                end_line += value.count("\n")
                last_newline = start + value.rindex("\n")
            if kind not in self._ignored:
                kind = self._keywords.get(value, kind)
                yield Token(kind, value, start, line, column, end_line, end - last_newline, end)


def _precedence(terminal: TerminalDef) -> tuple[int, int, int, str]:
    """Return the key of the order in which Lark tries terminals, so `<=` comes before `<`."""
    pattern = terminal.pattern
    return -terminal.priority, -pattern.max_width, -len(pattern.value), terminal.name
