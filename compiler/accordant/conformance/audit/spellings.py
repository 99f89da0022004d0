"""Equal decimals and times as one element, however they are spelled.

See docs/protocols/embedding.md.
"""

from collections.abc import Collection

from accordant_runtime.services.spellings.splitting import split

from accordant.finite.domains import Value
from accordant.model.term import Sort


class Spellings:
    """Gives each value the first spelling that was read, at any place.

    A service in our own tables keeps one spelling of each value that it compares. If it has two,
    its code takes them for different keys, while callers take them for one. No verdict would be
    right for both, so their sorts are listed as `doubled`.
    """

    def __init__(self) -> None:
        self.doubled: set[Sort] = set()
        self._first: dict[tuple[Sort, bytes], Value] = {}
        self._kept: Collection[str] = ()
        self._at_place: dict[tuple[Sort, bytes], Value] = {}

    def begin_place(self, kept: Collection[str]) -> None:
        """Read on at a place that should have one spelling of each value of the `kept` types."""
        self._kept = kept
        self._at_place = {}

    def first(self, sort: Sort, value: Value) -> Value:
        """Return the element for a packed value of an opaque sort."""
        parts = split(value)
        if parts is None:
            return value
        key = sort, parts.value
        if sort.name in self._kept and self._at_place.setdefault(key, value) != value:
            self.doubled.add(sort)
        return self._first.setdefault(key, value)
