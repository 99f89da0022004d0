r"""Patterns of keys, as Redis has them: `*`, `?`, `[abc]`, `[^a-z]`, and `\` before any byte.

Redis matches by trying every length for every star, which takes exponential time for patterns made
to take it. Here all ways to match go on side by side: bit n of a number says whether the first n
parts of the pattern can stand for what was read of the key, and each byte of the key makes the next
number of it (Baeza-Yates and Gonnet, A New Approach to Text Searching, 1992). So a key takes a time
that grows with its length, and hardly with that of the pattern.
"""

from functools import lru_cache
from typing import Final, NamedTuple

LONGEST_PATTERN: Final = 1024
"""Bytes of a pattern. It is for the commands to refuse longer ones."""


class Pattern:
    """A pattern, and what it has cost: `steps` grows by one with each byte that is looked at.

    The steps depend on the pattern and the keys alone, so they are the same on every replica.
    """

    __slots__ = ("_table", "steps")

    def __init__(self, text: bytes) -> None:
        self._table = _table(text)
        self.steps = self._table.steps

    def matches(self, key: bytes) -> bool:
        """Return whether a key matches."""
        follows, stars, whole, _ = self._table
        anything = stars & whole  # the pattern ends with a star: what follows does not matter
        state, place = 1, 0
        if not anything & state:
            for place, byte in enumerate(key, 1):  # noqa: B007 (it is used after the loop)
                state = ((state & follows[byte]) << 1) | (state & stars)
                if not state or state & anything:
                    break
        self.steps += place + 1
        return bool(state & whole)


class _Table(NamedTuple):
    """A pattern of n parts, stars not counted. Bit i is for its first i parts.

    `follows` has, by byte, after which parts the next one may be that byte; `stars` after which
    there is a star; `whole` is bit n. `steps` is what it took to make the table.
    """

    follows: list[int]
    stars: int
    whole: int
    steps: int


@lru_cache(maxsize=64)
def _table(pattern: bytes) -> _Table:
    follows = [0] * 256
    stars, any_byte, bit, steps = 0, 0, 1, 0
    at, end = 0, len(pattern)
    while at < end:
        byte = pattern[at]
        at += 1
        if byte == ord("*"):
            stars |= bit
            continue
        if byte == ord("?"):
            any_byte |= bit
        elif byte == ord("["):
            members, at = _members(pattern, at)
            for member in members:
                follows[member] |= bit
            steps += len(members)
        else:
            if byte == ord("\\") and at < end:
                byte = pattern[at]
                at += 1
            follows[byte] |= bit
        bit <<= 1
    return _Table([bits | any_byte for bits in follows], stars, bit, steps)


_ANY: Final = frozenset(range(256))


def _members(pattern: bytes, at: int) -> tuple[frozenset[int], int]:
    """Read what stands between brackets; one that is not closed goes to the end."""
    negated = pattern[at : at + 1] == b"^"
    at += negated
    members: set[int] = set()
    while at < len(pattern) and pattern[at] != ord("]"):
        if pattern[at] == ord("\\") and at + 1 < len(pattern):
            members.add(pattern[at + 1])
            at += 2
        elif pattern[at + 1 : at + 2] == b"-" and at + 2 < len(pattern):
            low, high = sorted((pattern[at], pattern[at + 2]))
            members.update(range(low, high + 1))
            at += 3
        else:
            members.add(pattern[at])
            at += 1
    return (_ANY - members if negated else frozenset(members)), at + 1
