"""How keys, values and receipts are stored in the spec's rows.

An integer is a `Balance`. Any other value is a `Text` with its JSON, in ASCII, without spaces and
with sorted keys, so that equal values have equal texts.

A receipt is a `Text` with `payee`, `amount` and `time`. Its name is a tab, the payer, a tab and the
id, which no key can be. It is in the payer's slot. The hash of its name gives the page, since the
receipts of a busy payer would make one page too large to move. But that of a generated id is
short-lived, and shares the payer's page, so that its transfer need not wait for a moving slot.
"""

import json
import unicodedata
from time import time
from typing import Any, Final
from uuid import uuid4

from accordant_runtime.sharded.errors import UsageError
from accordant_runtime.sharded.placement import slot_and_page
from accordant_runtime.sharded.protocol import spec
from accordant_runtime.sharded.results import MISSING, Receipt

LARGEST_VALUE: Final = 1 << 20
MOST_DIGITS: Final = 1000
DEEPEST: Final = 100
_TOO_LARGE: Final = 10**MOST_DIGITS
_GENERATED: Final = "auto-"


def checked_name(text: object, what: str = "a key") -> str:
    """Return a key or id in one form, however its accents were typed."""
    if not isinstance(text, str):
        raise UsageError(f"{what} must be a str, not {type(text).__name__}")
    if not text or not text.isprintable():
        raise UsageError(f"{what} must be printable text in UTF-8, and {text!r:.60} is not")
    return unicodedata.normalize("NFC", text)


def new_id() -> str:
    """Return an id for a transfer that was given none."""
    return _GENERATED + uuid4().hex


def is_due(receipt: Receipt, days: float) -> bool:
    """Whether a receipt is so old. A generated one lasts a day, since its call may be retrying."""
    least = 1 if receipt.id.startswith(_GENERATED) else 0
    return time() - receipt.time >= max(days, least) * 24 * 3600


def key_of(name: str, slots: int) -> Any:
    """Return the spec's `Key` for the name of a value or a receipt."""
    slot, page = slot_and_page(name, slots)
    if is_receipt(name):
        payer, _, id = name[1:].rpartition("\t")
        slot, payers_page = slot_and_page(payer, slots)
        if id.startswith(_GENERATED):
            page = payers_page
    return spec.Key(slot, spec.Page(page), name)


def content_of(value: object) -> Any:
    """Return the spec's `Content` for a value. Raises `UsageError`."""
    if value is MISSING:
        return spec.Missing()
    _check(value, DEEPEST)
    if isinstance(value, int) and not isinstance(value, bool):
        return spec.Balance(int(value))
    try:
        text = json.dumps(value, allow_nan=False, sort_keys=True, separators=(",", ":"))
    except (TypeError, ValueError) as error:
        raise UsageError(f"a value must be JSON: {error}") from None
    if len(text) > LARGEST_VALUE:
        raise UsageError(f"a value has at most {LARGEST_VALUE} bytes as JSON, not {len(text)}")
    return spec.Text(text)


def _check(value: object, depth: int) -> None:
    """Refuse what Python would not read back as it was given."""
    if isinstance(value, int) and abs(value) >= _TOO_LARGE:
        raise UsageError(f"an integer has at most {MOST_DIGITS} digits")
    if isinstance(value, dict | frozendict) and not all(isinstance(key, str) for key in value):
        raise UsageError("a value must be JSON: the keys of an object are strings")
    if isinstance(value, dict | frozendict | list | tuple):
        if not depth:
            raise UsageError(f"a value is nested at most {DEEPEST} deep")
        for part in value.values() if isinstance(value, dict | frozendict) else value:
            _check(part, depth - 1)


def value_of(content: Any) -> Any:
    """Return the value of a `Content`, or `MISSING`."""
    if isinstance(content, spec.Text):
        return json.loads(content.document)
    return content.amount if isinstance(content, spec.Balance) else MISSING


def is_receipt(name: str) -> bool:
    """Whether a row is a receipt."""
    return name.startswith("\t") and "\t" in name[1:]


def receipt_name(payer: str, id: str) -> str:
    """Return the name of a receipt's row."""
    return f"\t{payer}\t{id}"


def note_of(receipt: Receipt) -> Any:
    """Return the `Content` of a receipt's row."""
    return content_of({"payee": receipt.payee, "amount": receipt.amount, "time": receipt.time})


def receipt_of(name: str, document: str) -> Receipt:
    """Return the receipt in a row."""
    payer, _, id = name[1:].rpartition("\t")
    return Receipt(payer, id, **json.loads(document))
