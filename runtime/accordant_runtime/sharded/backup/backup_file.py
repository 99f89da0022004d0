"""The file of a backup, which depends neither on the groups nor on the number of slots.

It has one JSON object per line, in ASCII. The first is `_HEADER`. Then each value has a line with
`key` and `value`, and each receipt one with the fields of `Receipt`. The last line has the fields
of `Totals`, and under `sha256` the hash of all earlier lines, each ended by a line feed.
"""

import json
from dataclasses import asdict
from hashlib import sha256
from pathlib import Path
from typing import Any, Final

from accordant_common.files import Draft
from accordant_common.text_files import TextError, read_text

from accordant_runtime.sharded import values
from accordant_runtime.sharded.backup import replaced
from accordant_runtime.sharded.errors import UsageError
from accordant_runtime.sharded.protocol import spec
from accordant_runtime.sharded.results import Receipt, Totals

_KIND: Final = "accordant sharded store"
_HEADER: Final = {"backup": _KIND, "format": 1}
_BUFFER: Final = 1 << 16


class Writer:
    """Writes a backup into a draft."""

    def __init__(self, draft: Draft) -> None:
        self._draft = draft
        self._hash = sha256()
        self._buffer = bytearray()
        self._keys = 0
        self._receipts = 0
        self._balances = 0
        self._line(_HEADER)

    def add(self, name: str, content: Any) -> None:
        """Write a value or a receipt."""
        if values.is_receipt(name):
            self._receipts += 1
            self._line(asdict(values.receipt_of(name, content.document)))
            return
        self._keys += 1
        if isinstance(content, spec.Balance):
            self._balances += content.amount
        self._line({"key": name, "value": values.value_of(content)})

    def finish(self) -> Totals:
        """Write the last line, and sync the file."""
        totals = Totals(self._keys, self._receipts, self._balances)
        self._line(asdict(totals) | {"sha256": self._hash.hexdigest()})
        self._draft.write(bytes(self._buffer), durable=True)
        return totals

    def _line(self, data: object) -> None:
        line = f"{json.dumps(data)}\n".encode()
        self._hash.update(line)
        self._buffer += line
        if len(self._buffer) > _BUFFER:
            self._draft.write(bytes(self._buffer))
            self._buffer.clear()


def read(path: Path) -> tuple[dict[str, Any], Totals]:
    """Return the `Content` of each name in a backup that is whole. Raises `UsageError`."""
    try:
        lines = read_text(path).rstrip().split("\n")
    except (OSError, TextError) as error:
        raise UsageError(f"cannot read {path}: {error}") from None
    header = _object(lines[0])
    if header.get("backup") != _KIND:
        raise UsageError(f"{path} is not a backup of a sharded store")
    if header != _HEADER:
        raise UsageError(f"{path} has the format {header.get('format')}; install a newer Accordant")
    last = _object(lines.pop())
    damaged = UsageError(f"{path} is incomplete or was changed; use another backup")
    if last.pop("sha256", None) != sha256("\n".join([*lines, ""]).encode()).hexdigest():
        raise damaged
    try:
        entries = (_entry(_object(line)) for line in lines[1:])
        # To an earlier version, what a restore had left behind were receipts.
        return {name: one for name, one in entries if not replaced.is_row(name)}, Totals(**last)
    except KeyError, TypeError:
        raise damaged from None


def _object(line: str) -> dict[str, Any]:
    try:
        data = json.loads(line)
    except ValueError, RecursionError:
        return {}
    return data if isinstance(data, dict) else {}


def _entry(data: dict[str, Any]) -> tuple[str, Any]:
    if "key" not in data:
        receipt = Receipt(**data)
        name = values.receipt_name(receipt.payer, receipt.id)
        return name, spec.Missing() if replaced.is_row(name) else values.note_of(receipt)
    value = data["value"]
    # Transfers can take a balance beyond the limit of a put.
    return data["key"], spec.Balance(value) if type(value) is int else values.content_of(value)
