"""Values are counted as a decoder would make them, without making them."""

from typing import Any

import msgspec
import pytest
from accordant_runtime.wire.value_count import has_more
from hypothesis import example, given, settings
from hypothesis import strategies as st

ENCODE = msgspec.msgpack.Encoder().encode
SIZES = st.sampled_from([0, 1, 15, 16, 31, 32, 255, 256, 65_535, 65_536])
"""Where MessagePack begins to write a length in another way."""

VALUES = st.recursive(
    st.one_of(
        st.none(),
        st.booleans(),
        st.integers(-(2**63), 2**64 - 1),
        st.floats(),
        SIZES.map(lambda size: "x" * size),
        SIZES.map(bytes),
        st.builds(msgspec.msgpack.Ext, st.integers(0, 9), SIZES.map(bytes)),
    ),
    lambda inner: st.one_of(
        st.lists(inner, max_size=20), st.dictionaries(st.text(max_size=3), inner, max_size=20)
    ),
    max_leaves=40,
)


def count(value: Any) -> int:
    """Return how many values there are, the plain way."""
    if isinstance(value, dict):
        return 1 + sum(1 + count(each) for each in value.values())
    if isinstance(value, list):
        return 1 + sum(map(count, value))
    return 1


@pytest.mark.slow
@given(VALUES)
@example([0] * 70_000)
@example({str(n): n for n in range(70_000)})
@settings(deadline=None)
def test_every_value_counts_once(value: Any) -> None:
    data, number = ENCODE(value), count(value)
    assert not has_more([data], number)
    assert has_more([data], number - 1)
    assert not has_more([bytearray(data), data], 2 * number)
    assert has_more([data, data], 2 * number - 1)


@given(st.binary(max_size=60), st.integers(0, 60))
def test_any_bytes_can_be_counted(data: bytes, most: int) -> None:
    assert has_more([data], most) in (True, False)
    assert not has_more([data], len(data))


def test_contents_may_be_apart() -> None:
    data = ENCODE(["a", bytes(70_000), "b"])
    cut = len(data) - 70_002
    parts = [data[:1], data[1:cut], data[cut:-2], data[-2:]]
    assert not has_more(parts, 4)
    assert has_more(parts, 3)
