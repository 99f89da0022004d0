"""Reads EDN, the notation of Jepsen's histories, as JSON data.

Keywords, symbols and characters become strings, and sets sorted lists. Tags are dropped, since
Jepsen prints records and exceptions with tags of their own.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any, Final

_BLANK: Final = re.compile(r"(?:[\s,]+|;[^\n]*)*+")
_TOKEN: Final = re.compile(r'"(?:\\.|[^"\\])*+"|#[{_]|[\[\](){}]|\\.\w*|[^\s,;"\[\](){}]+')
_NUMBER: Final = re.compile(r"([-+]?\d+)N?|([-+]?\d+(?:\.\d*)?(?:[eE][-+]?\d+)?)M?")
_CLOSERS: Final = {"[": "]", "(": ")", "{": "}", "#{": "}"}
_WORDS: Final = {"nil": None, "true": True, "false": False}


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
    at = _skip(text, at)
    if (match := _TOKEN.match(text, at)) is None:
        raise json.JSONDecodeError("the text ends in the middle of a value", text, at)
    token, end = match[0], match.end()
    if token in _CLOSERS:
        return _collection(text, at, token)
    if token in _CLOSERS.values():
        raise json.JSONDecodeError(f"unexpected `{token}`", text, at)
    if token[0] == "#" and not token.startswith("##"):
        return value(text, end)
    try:
        if token[0] == '"':
            return json.loads(token, strict=False), end
        if number := _NUMBER.fullmatch(token):
            return int(number[1]) if number[1] else float(number[2]), end
    except ValueError:
        raise json.JSONDecodeError(f"cannot read {token:.40}", text, at) from None
    return _WORDS.get(token, token.removeprefix(":")), end


def _collection(text: str, start: int, opener: str) -> tuple[Any, int]:
    parts, at = [], start + len(opener)
    while not text.startswith(_CLOSERS[opener], at := _skip(text, at)):
        if at == len(text):
            raise json.JSONDecodeError(f"this `{opener}` is not closed", text, start)
        part, at = value(text, at)
        parts.append(part)
    if opener != "{":
        return sorted(parts, key=json.dumps) if opener == "#{" else parts, at + 1
    if len(parts) % 2:
        raise json.JSONDecodeError("a key of this map has no value", text, start)
    keys = (key if isinstance(key, str) else json.dumps(key) for key in parts[::2])
    return dict(zip(keys, parts[1::2], strict=True)), at + 1


def _skip(text: str, at: int) -> int:
    """Return the offset after blanks, comments and discarded values."""
    blank = _BLANK.match(text, at)
    assert blank is not None
    at = blank.end()
    return _skip(text, value(text, at + 2)[1]) if text.startswith("#_", at) else at
