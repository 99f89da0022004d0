"""Values grouped by key in memory, with an estimate of their size.

Keys are grouped by a `dict`, so `1`, `1.0` and `True` are one key, which is spelled as it first
came. Values that cannot change are kept as they are, and pickled later in batches. Any other value
is pickled at once. Otherwise a job that changes a value after yielding it, or in `reduce`, would
get a result that depends on where the batches end.
"""

import pickle
from collections import defaultdict
from collections.abc import Iterator, Mapping
from itertools import islice
from operator import length_hint
from typing import Any, Final

from accordant_runtime.mapreduce.keys import rank_of

_KEY_BYTES: Final = 200
_NUMBER_BYTES: Final = 32
_OBJECT_BYTES: Final = 50
"""About so much memory comes on top of the length of a string."""
_STRIDE: Final = 512
"""So many pairs are taken before their keys are checked and their memory is counted."""
_IMMUTABLE: Final = frozenset({str, int, float, bool, type(None)})
_NOTHING: Final = object()


class Groups:
    """`lists` has the values of each key in their order. In it, `bytes` are a pickled value."""

    def __init__(self) -> None:
        self.lists: defaultdict[Any, list[Any]] = defaultdict(list)
        self.size = 0
        self.has_pickles = False

    def fill(self, pairs: Iterator[Any], limit: int) -> bool:
        """Take pairs until they end or `size` reaches `limit`. Return whether it has reached it.

        Raises `TypeError` for a bad pair, and whatever the iterator or `pickle` raises.
        """
        lists = self.lists
        while self.size < limit:
            known = len(lists)
            pair: Any = _NOTHING
            # A job spends most of its time in this loop.
            for pair in islice(pairs, _STRIDE):
                if type(pair) is not tuple:
                    _check_pair(pair)
                try:
                    key, value = pair
                    if type(value) is int or type(value) is float:
                        lists[key].append(value)
                        continue
                    values = lists[key]
                except TypeError, ValueError:
                    _check_pair(pair)
                    rank_of(pair[0])
                    raise
                values.append(self._kept(value))
                if self.size >= limit:
                    break
            if pair is _NOTHING:
                return False
            self.size += _STRIDE * _NUMBER_BYTES
            self._admit(len(lists) - known)
        return True

    def absorb(self, batch: Mapping[Any, list[Any]], pickled_size: int) -> None:
        """Append the `lists` of other groups."""
        lists = self.lists
        known = len(lists)
        for key, values in batch.items():
            lists[key] += values
        self.size += pickled_size + _NUMBER_BYTES * sum(map(len, batch.values()))
        self.size += _KEY_BYTES * (len(lists) - known)

    def _kept(self, value: Any) -> object:
        kind = type(value)
        if kind in _IMMUTABLE:
            self.size += _OBJECT_BYTES + length_hint(value)
            return value
        if kind is tuple and _IMMUTABLE.issuperset(map(type, value)):
            self.size += _OBJECT_BYTES * (1 + len(value)) + sum(map(length_hint, value))
            return value
        pickled = pickle.dumps(value)
        self.size += _OBJECT_BYTES + len(pickled)
        self.has_pickles = True
        return pickled

    def _admit(self, count: int) -> None:
        """Check and count the latest keys."""
        keys = list(islice(reversed(self.lists), count))
        self.size += _KEY_BYTES * count
        if {str}.issuperset(map(type, keys)):
            self.size += sum(map(len, keys))
            return
        for key in keys:
            rank_of(key)
            self.size += _length(key)


def restored(values: list[Any]) -> list[Any]:
    """Return one of the `lists` with its values as they were given."""
    if bytes not in map(type, values):
        return values
    return [pickle.loads(value) if type(value) is bytes else value for value in values]


def _length(key: object) -> int:
    if isinstance(key, tuple):
        return _OBJECT_BYTES * len(key) + sum(map(_length, key))
    return length_hint(key)


def _check_pair(pair: object) -> None:
    if not isinstance(pair, tuple | list) or len(pair) != 2:
        raise TypeError(f"`map` must yield pairs of key and value, not {pair!r:.80}") from None
