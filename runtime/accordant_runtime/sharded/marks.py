"""Combining what several connections have seen of one group (`Connection.seen`).

On Raft a mark is an index of the log. In a database it has a time for each writer
(services/sql/restore_marks.py). A client that has missed a loss must not erase the mark that shows
it.
"""

import json
from collections import Counter
from typing import Final

_WRITERS: Final = 16
"""So many of the latest writers are kept, since every client reads the marks of all groups."""


def merged(one: str | None, other: str | None) -> str | None:
    """Return a mark of what either has seen."""
    if one is None or other is None:
        return one or other
    if one.isdecimal():
        return max(one, other, key=int)
    latest = Counter[str](json.loads(one)) | Counter[str](json.loads(other))
    return json.dumps(dict(latest.most_common(_WRITERS)), separators=(",", ":"))


def covers(seen: str | None, mark: str | None) -> bool:
    """Whether one mark shows all that another does. If not, only the group can tell."""
    if seen is None or mark is None:
        return mark is None
    if seen.isdecimal():
        return int(seen) >= int(mark)
    return Counter[str](json.loads(seen)) >= Counter[str](json.loads(mark))
