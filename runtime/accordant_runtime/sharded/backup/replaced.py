"""The rows in which an unfinished restore keeps the contents that it replaces.

Each such row has the earlier contents of some names of one slot, and is in that slot itself. So it
moves, goes back and is lost only together with them. It is written before any of them changes.

To earlier versions it is a receipt, whose id no transfer can have since it begins with a line feed.
So they find it, do not list it, and delete it in `prune` and `restore`. In the place of the payee
is an object with null for a missing name, an integer for a balance, and a string for a document.
"""

import json
from collections import defaultdict
from collections.abc import Iterator, Mapping
from time import time
from typing import Any, Final
from uuid import uuid4

from accordant_runtime.sharded import values
from accordant_runtime.sharded.protocol import spec

_ROW_BYTES: Final = 1 << 17
"""A row is closed at this size. Small rows spread evenly over the pages of their slot."""


def is_row(name: str, undo: str = "") -> bool:
    """Whether a name is that of such a row, and belongs to the `Undo` with an id if it is given."""
    return values.is_receipt(name) and name.rpartition("\t")[2].startswith(f"\n{undo}")


def packed(undo: str, contents: Mapping[str, Any], slots: int) -> Iterator[tuple[str, Any]]:
    """Yield the name and `Content` of the rows that keep some contents."""
    by_slot = defaultdict[int, list[str]](list)
    for name in contents:
        by_slot[values.key_of(name, slots).slot].append(name)
    for names in by_slot.values():
        entries: dict[str, int | str | None] = {}
        size = 0
        for name in names:
            entries[name] = _encoded(contents[name])
            size += len(name) + len(str(entries[name]))
            if size >= _ROW_BYTES or name == names[-1]:
                yield _row(undo, name, entries)
                entries = {}
                size = 0


def _row(undo: str, neighbour: str, entries: object) -> tuple[str, Any]:
    owner = neighbour[1:].rpartition("\t")[0] if values.is_receipt(neighbour) else neighbour
    document = json.dumps({"payee": entries, "amount": 0, "time": int(time())})
    return values.receipt_name(owner, f"\n{undo} {uuid4().hex}"), spec.Text(document)


def unpacked(row: Any) -> dict[str, Any]:
    """Return the `Content` of each name that a row keeps."""
    return {name: _decoded(data) for name, data in json.loads(row.document)["payee"].items()}


def _encoded(content: Any) -> int | str | None:
    if isinstance(content, spec.Text):
        return str(content.document)
    return int(content.amount) if isinstance(content, spec.Balance) else None


def _decoded(data: int | str | None) -> Any:
    if data is None:
        return spec.Missing()
    return spec.Text(data) if isinstance(data, str) else spec.Balance(data)
