"""Reads EDN, the notation of Jepsen's histories, with what else Clojure's printer writes.

Values that differ in Clojure stay different; see `values`. The library `edn_format` cannot do this:
it merges `1` and `true` in sets and maps, rounds floats, and rejects unknown tags.
"""

import json
import re
from collections.abc import Iterator
from typing import Any, Final

from accordant_runtime.history.values import Keyword, Literal, mapping, number, shown

DEEPEST: Final = 100

_BLANK: Final = re.compile(r"(?:[\s,]+|;[^\n]*)*+")
_TOKEN: Final = re.compile(
    _BLANK.pattern + r'(\#?"(?:\\.|[^"\\])*+"|\#[{_]|[\[\](){}]|\\.\w*|[^\s,;"\\\[\](){}]+)'
)
_NUMBER: Final = re.compile(r"([-+]?[0-9]+)N?|([-+]?[0-9]+(?:\.[0-9]*)?(?:[eE][-+]?[0-9]+)?)(M?)")
_CLOSERS: Final = {"[": "]", "(": ")", "{": "}", "#{": "}"}
_WORDS: Final = {"nil": None, "true": True, "false": False}
_CHARACTERS: Final = {"newline": "\n", "return": "\r", "space": " ", "tab": "\t"}


def elements(text: str) -> Iterator[tuple[int, Any]]:
    """Yield the values of a text with their offsets, or the elements of its one vector or list.

    Raises `json.JSONDecodeError`, like `value`.
    """
    at = _skip(text, 0)
    closer = _CLOSERS[text[at]] if text.startswith(("[", "("), at) else ""
    at = _skip(text, at + len(closer))
    while text[at : at + 1] != closer:
        found, end = value(text, at)
        yield at, found
        at = _skip(text, end)
    if (at := _skip(text, at + len(closer))) < len(text):
        raise json.JSONDecodeError(f"there is more after the closing `{closer}`", text, at)


def value(text: str, at: int) -> tuple[Any, int]:
    """Return the value at an offset, and the offset after it."""
    begun: list[tuple[str, int, list[Any]]] = []  # openers and tags, with their offsets and parts
    while match := _TOKEN.match(text, at):
        token, start, at = match[1], match.start(1), match.end()
        try:
            if token in _CLOSERS or (token[0] == "#" and not token.startswith(("##", '#"', "#'"))):
                if len(begun) == DEEPEST:
                    raise ValueError(f"this value is nested too deeply: over {DEEPEST} levels")
                begun.append((token, start, []))
                continue
            if token not in ")]}":
                found = _atom(token)
            elif begun and _CLOSERS.get(begun[-1][0]) == token:
                opener, start, parts = begun.pop()
                found = _collection(opener, parts)
            else:
                raise ValueError(f"unexpected `{token}`")
            while begun and begun[-1][0] not in _CLOSERS and begun[-1][0] != "#_":
                found = _tagged(begun.pop()[0], found)
        except ValueError as error:
            raise json.JSONDecodeError(str(error), text, start) from None
        if not begun:
            return found, at
        if begun[-1][0] == "#_":
            begun.pop()
        else:
            begun[-1][2].append(found)
    if begun and _skip_blanks(text, at) == len(text) and begun[-1][0] in _CLOSERS:
        raise json.JSONDecodeError(f"this `{begun[-1][0]}` is not closed", text, begun[-1][1])
    raise json.JSONDecodeError("the text ends in the middle of a value", text, at)


def _atom(token: str) -> Any:
    if token[0] == ":":
        return Keyword(token[1:])
    if digits := _NUMBER.fullmatch(token):
        if digits[1]:
            return int(digits[1])
        found = number(digits[2])
        suffix = digits[3] or ".0" * isinstance(found, int)
        return Literal("", found, suffix) if suffix else found
    if token[0] == '"':
        return json.loads(token, strict=False)
    if token.startswith('#"'):  # a regular expression
        return Literal("#", token[2:-1])
    if token[0] == "\\":
        name = token[1:]
        coded = re.fullmatch("u[0-9a-fA-F]{4}", name)
        return Literal("#char ", chr(int(name[1:], 16)) if coded else _CHARACTERS.get(name, name))
    return _WORDS[token] if token in _WORDS else Literal("#symbol ", token)


def _collection(opener: str, parts: list[Any]) -> Any:
    if opener == "#{":
        members = {shown(part): part for part in parts}
        return Literal("#{", [members[text] for text in sorted(members)], "}")
    if opener != "{":
        return parts
    if len(parts) % 2:
        raise ValueError("a key of this map has no value")
    return mapping(list(zip(parts[::2], parts[1::2], strict=True)))


def _tagged(tag: str, data: Any) -> Any:
    if tag.startswith("#:") and isinstance(data, dict):  # `#:a{:b 1}` is `{:a/b 1}`
        keys = (
            Keyword((key if "/" in key else f"{tag[2:]}/{key}").removeprefix("_/"))
            if isinstance(key, Keyword)
            else key
            for key in data
        )
        return mapping(list(zip(keys, data.values(), strict=True)))
    return Literal(f"{tag} ", data.lower() if tag == "#uuid" and type(data) is str else data)


def _skip_blanks(text: str, at: int) -> int:
    blank = _BLANK.match(text, at)
    assert blank is not None
    return blank.end()


def _skip(text: str, at: int) -> int:
    """Return the offset after blanks, comments and discarded values."""
    while text.startswith("#_", at := _skip_blanks(text, at)):
        at = value(text, at + 2)[1]
    return at
