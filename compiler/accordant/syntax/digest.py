"""The legacy hash of a spec, over its tokens.

Older modules have it as `SPEC_SHA256`, and so do their data, traces and handshakes. It serves only
to recognise those, and must not change for any spec that they can have come from. Two different
programs can share it; `emit/identity.py` has the hash that identifies a protocol.
"""

from collections.abc import Iterator, Sequence
from hashlib import sha256
from typing import Final

from lark import Token

from accordant.diagnostics import Source
from accordant.syntax.parser import tokens_of
from accordant.syntax.words import WORD_TYPES, is_name_here, phrase_at, words

_CLAIMS: Final = frozenset(
    {"SAFETY", "INVARIANT", "FACT", "POSSIBLE", "EVENTUALLY", "SCENARIO", "ASSUME"}
)
_KEYWORDS: Final = words(
    "after and arm ask assert assume at become broadcast by byzantine clear const counter crash "
    "crashes definition disarm durable elif else enum exists expect fact false for forall forge "
    "from ghost if iff implies in includes initial invariant is let map message most never none "
    "not of on opaque option or ordered output owned parameter pick possible protocol quorum "
    "record recover reply request requested require role safety scenario send sent set single "
    "some start state stops survives timeout timer to total true violation when where with "
    "without"
)
"""The keywords of the legacy hash. Add none: a later keyword counts as the name that it was."""
_NAMES: Final = WORD_TYPES - {word.upper() for word in _KEYWORDS}

_LAYOUT: Final = frozenset({"_NEWLINE", "_INDENT", "_DEDENT"})


def digest(source: Source) -> str:
    """Return the legacy hash of a spec, in hexadecimal.

    What is said of a spec does not count: comments, docstrings, properties and scenarios, and
    ghosts that are there for a property (`ghost x: T for p`), with what handlers assign to them.
    Nor do the delays of timers, on which no proof relies. So nodes go on with their data when a
    proof or a delay changes.
    """
    lines = (f"{_type(token)} {'' if token.type in _LAYOUT else token}" for token in _code(source))
    return sha256("\n".join(lines).encode("utf-8", "surrogatepass")).hexdigest()


def _type(token: Token) -> str:
    return "NAME" if token.type in _NAMES else token.type


def _code(source: Source) -> Iterator[Token]:
    """Yield the tokens that count."""
    depth, before, claims, delay = 0, "_NEWLINE", False, False
    tokens = list(_unhaunted(tokens_of(source)))
    for token, following in zip(tokens, [*tokens[1:], None], strict=True):
        if token.type == "DOC" or (before, token.type) == ("_INDENT", "_NEWLINE"):
            continue  # the second ends the line of a docstring
        depth += (token.type == "_INDENT") - (token.type == "_DEDENT")
        if depth == 0 and before in _LAYOUT and token.type not in _LAYOUT:
            claims = token.type in _CLAIMS
        if token.type in _LAYOUT:
            delay = False
        elif token.type == "AFTER" and following is not None and following.type == "INT":
            delay = True  # and no variable of that name, which no number follows
        if not claims and not delay:
            yield token
        before = token.type


def _unhaunted(tokens: Sequence[Token]) -> Iterator[Token]:
    """Yield the tokens without the lines of ghosts for a property, `unreachable` and outlines."""
    lines, line = list[list[Token]](), list[Token]()
    is_outline = False
    for index, token in enumerate(tokens):
        if not line and token.type == "INVARIANT" and token.column != 1:
            is_outline = not is_name_here(tokens, index)
        elif not line and phrase_at(tokens, index) == "_END_OUTLINES":
            is_outline = True
        line.append(token)
        if token.type in _LAYOUT:
            if not is_outline:
                lines.append(line)
            is_outline = False
            line = []
    lines.append(line)
    ghosts = {
        str(line[1])
        for line in lines
        if line and line[0].type == "GHOST" and any(token.type == "FOR" for token in line)
    }
    for line in lines:
        name = line[1] if len(line) > 1 and line[0].type == "GHOST" else line[0] if line else ""
        marks = [token.type for token in line] == ["UNREACHABLE", "_NEWLINE"]
        if [token.type for token in line if token.type != "DOC"][-3:] == ["IF", "IDLE", "_NEWLINE"]:
            at = max(index for index, token in enumerate(line) if token.type == "IF")
            del line[at : at + 2]  # `if idle` is timing, like a delay
        if name not in ghosts and not marks:
            yield from _without_volatile(line)


def _without_volatile(line: list[Token]) -> list[Token]:
    """Return a line without an output's `volatile`, which changes no step and no stored data."""
    code = [token for token in line if token.type != "DOC" and token.type not in _LAYOUT]
    kinds = [token.type for token in code]
    if len(code) > 2 and kinds[0] == "OUTPUT" and kinds[-1] == "VOLATILE":
        named = len(code) == 3 and code[1].isidentifier()
        if named or kinds[-2] == "RPAR":
            return [token for token in line if token is not code[-1]]
    return line
