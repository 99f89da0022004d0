"""The values of a history, exactly as its file has them.

A value is JSON data whose numbers are integers or decimals, with `Keyword` and `Literal` for what
only EDN has. Two values are equal if and only if their `shown` texts are. Python's `==` must not
compare them: it takes `true` for `1`, and a keyword for a string.
"""

import json
from collections.abc import Sequence
from dataclasses import dataclass
from decimal import Context, Decimal
from typing import Any, Final

LARGEST_EXPONENT: Final = 1000

_encode: Final = json.JSONEncoder(ensure_ascii=False).encode


class Keyword(str):
    """An EDN keyword, without its colon. It serves as a name wherever a string does."""

    __slots__ = ()


@dataclass(frozen=True, slots=True)
class Literal:
    """Any other value that JSON lacks: the nearest `data`, and the marks that tell it from that."""

    prefix: str
    data: Any
    suffix: str = ""


class Shown(str):
    """A value as canonical text, which is shown as it is."""

    __slots__ = ()

    def __repr__(self) -> str:
        return str(self)


def shown(data: Any) -> Shown:
    """Return the canonical text of a value."""
    match data:
        case Shown():
            return data
        case Keyword():
            return Shown(f":{data}")
        case Literal(prefix, inner, suffix):  # a set's braces replace the brackets of its list
            return Shown(prefix + (shown(inner)[1:-1] if suffix == "}" else shown(inner)) + suffix)
        case list() | tuple():
            return Shown(f"[{', '.join(map(shown, data))}]")
        case dict():
            pairs = sorted(zip(map(shown, data), map(shown, data.values()), strict=True))
            return Shown(f"{{{', '.join(map(': '.join, pairs))}}}")
    return Shown(data if type(data) in (int, Decimal) else _encode(data))


def bare(data: Any) -> Any:
    """Return a value without the marks of a `Literal`; those of its parts stay."""
    while isinstance(data, Literal):
        data = data.data
    return data


def number(text: str) -> int | Decimal:
    """Return a number without rounding it; `1.0` is 1. Raises `ValueError`."""
    exact = Context(prec=len(text), traps=[])
    found = exact.create_decimal(text).normalize(exact)
    if any(exact.flags.values()) or abs(found.adjusted()) > LARGEST_EXPONENT:
        raise ValueError(f"the exponent of {text:.40} is beyond ±{LARGEST_EXPONENT}")
    return int(found) if found == found.to_integral_value() else found


def mapping(pairs: Sequence[tuple[Any, Any]]) -> Any:
    """Return a map: a `dict` if its keys are different names. Raises `ValueError`."""
    named = {key: value for key, value in pairs if isinstance(key, str)}
    if len(named) == len(pairs):
        return named
    entries: dict[Shown, list[Any]] = {}
    for key, value in pairs:
        first = entries.setdefault(shown(key), [key, value])[1]
        if first is not value and shown(first) != shown(value):
            raise ValueError(f"the key {shown(key):.40} has two values")
    if len(named) == len(entries):
        return named
    return Literal("{", [entries[key] for key in sorted(entries)], "}")


DECODER: Final = json.JSONDecoder(parse_float=number, object_pairs_hook=mapping)
"""Reads JSON. It has one kind of number, which languages print differently."""
