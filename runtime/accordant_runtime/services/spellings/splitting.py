"""Splits a packed payload into its value and its spelling, without decoding the user's classes."""

import re
from collections.abc import Callable, Mapping
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from typing import Any, Final, NamedTuple

import msgspec
from msgspec.msgpack import Ext, decode, encode

from accordant_runtime.payloads import PREFIX, UNORDERED, extension_of

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MOST_DIGITS: Final = 100
"""A longer decimal keeps its exponent."""


class Split(NamedTuple):
    """`value` is the same for equal payloads. `spelling` lists their decimals and times."""

    value: bytes
    spelling: str


def _decimal(text: str) -> str:
    """Unlike `Decimal.normalize`, this never rounds."""
    sign, digits, exponent = Decimal(text).as_tuple()
    if not isinstance(exponent, int):  # infinite, or not a number
        return text
    significant = "".join(map(str, digits)).rstrip("0")
    if not significant:
        return "0"
    return f"{'-' if sign else ''}{significant}E{exponent + len(digits) - len(significant)}"


def _instant(moment: datetime) -> str | None:
    """Unlike `astimezone`, this cannot overflow. A naive time has only one spelling."""
    return None if moment.tzinfo is None else f"@{(moment - _EPOCH) // timedelta.resolution}"


_VALUES: Final[Mapping[int, Callable[[str], str | None]]] = {
    extension_of(Decimal): _decimal,
    extension_of(datetime): lambda text: _instant(datetime.fromisoformat(text)),
    extension_of(time): lambda text: _instant(datetime.combine(date.min, time.fromisoformat(text))),
}
_EXTENSION_WITH_STRING: Final = re.compile(b"[%b][\xa1-\xbf\xd9-\xdb]" % re.escape(bytes(_VALUES)))


def may_vary(packed: object) -> bool:
    """A quick test, which is true of every payload that has other spellings."""
    return (
        type(packed) is bytes
        and packed.startswith(PREFIX)
        and _EXTENSION_WITH_STRING.search(packed) is not None
    )


def split(packed: Any) -> Split | None:
    """Return the parts of a payload; None if it has no other spellings."""
    if not may_vary(packed):
        return None
    try:
        tree, texts = _replaced(decode(packed[len(PREFIX) :]), lambda code, t: _VALUES[code](t))
        return Split(encode(tree), " ".join(texts)) if texts else None
    except msgspec.DecodeError, ValueError, TypeError, ArithmeticError, RecursionError:
        return None  # as in `unpack`, a bad value never stops a node


def joined(value: bytes, spelling: str) -> bytes:
    """Undo `split`."""
    texts = iter(spelling.split(" "))

    def spelled(code: int, text: str) -> str | None:
        return next(texts) if code == extension_of(Decimal) or text.startswith("@") else None

    return PREFIX + encode(_replaced(decode(value), spelled)[0])


def canonical(packed: Any) -> Any:
    """Return the same one of all spellings of a payload: without trailing zeros, and in UTC."""
    if not may_vary(packed):
        return packed
    try:
        return PREFIX + encode(_replaced(decode(packed[len(PREFIX) :]), _canonical_text)[0])
    except msgspec.DecodeError, ValueError, TypeError, ArithmeticError, RecursionError:
        return packed


def _canonical_text(code: int, text: str) -> str | None:
    if code == extension_of(Decimal):
        number = Decimal(_decimal(text))
        return f"{number:f}" if 0 < number.adjusted() < _MOST_DIGITS else str(number)
    if code == extension_of(datetime):
        moment = datetime.fromisoformat(text)
        return None if moment.tzinfo is None else moment.astimezone(UTC).isoformat()
    moment = datetime.combine(_EPOCH.date(), time.fromisoformat(text))
    if moment.tzinfo is None:
        return None
    universal = moment.astimezone(UTC)
    # Python's times do not wrap at midnight, so one of another day is written with an offset.
    days = universal.date() - _EPOCH.date()
    if not days:
        return universal.timetz().isoformat()
    edge = _EPOCH if days.days < 0 else _EPOCH + timedelta(days=1) - timedelta.resolution
    return edge.time().replace(tzinfo=timezone(edge - universal)).isoformat()


def _replaced(
    tree: Any, replace: Callable[[int, str], str | None], *, is_sorted: bool = False
) -> tuple[Any, list[str]]:
    """Replace the texts of decimals and times. Also return the old ones, in the new order."""
    if type(tree) is list:
        parts = [_replaced(part, replace) for part in tree]
        if is_sorted:
            parts.sort(key=lambda part: encode(part[0]))
        return [part for part, _ in parts], [text for _, texts in parts for text in texts]
    if type(tree) is dict:
        values, texts = _replaced(list(tree.values()), replace)
        return dict(zip(tree, values, strict=True)), texts
    if type(tree) is not Ext:
        return tree, []
    content = decode(tree.data)
    if tree.code in _VALUES:
        new = replace(tree.code, content)
        return (tree, []) if new is None else (Ext(tree.code, encode(new)), [content])
    content, texts = _replaced(content, replace, is_sorted=tree.code in UNORDERED)
    return Ext(tree.code, encode(content)), texts
