"""The values at which a random execution stops, since code may let them grow exponentially."""

from accordant.finite.domains.structure import Value

_BITS, _ELEMENTS = 256, 256
"""The size of the largest integer, and of the longest list, that a random execution stores."""


def is_huge(value: Value) -> bool:
    """Whether a value is too large to keep. Squaring or doubling it would fill the memory."""
    if isinstance(value, tuple | frozenset):
        return len(value) > _ELEMENTS or any(map(is_huge, value))
    return isinstance(value, int) and value.bit_length() > _BITS
