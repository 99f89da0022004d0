"""Places in a text, as an editor and as the compiler counts them."""

import pytest
from accordant.editor.text import Shift, Text
from hypothesis import given
from hypothesis import strategies as st
from lsprotocol import types

LETTERS = st.lists(
    st.sampled_from(["a", "ä", "漢", "🙂", "\u2028", "\f", "\n", "\r\n", "\r", "\xa0"])
).map("".join)


def test_an_emoji_is_two_columns_of_utf_16() -> None:
    text = Text("x", "a\r\n# 🙂 b")
    assert text.position((2, 5)) == types.Position(1, 5)
    assert text.place(types.Position(1, 5)) == (2, 5)
    assert text.place(types.Position(1, 4)) == (2, 4)
    assert text.place(types.Position(1, 3)) == (2, 4)  # within the emoji
    assert text.place(types.Position(9, 9)) == (2, 6)
    assert text.place(types.Position(0, 9)) == (1, 2)


@pytest.mark.ci
@given(LETTERS, st.sampled_from(list(types.PositionEncodingKind)))
def test_places_come_back(raw: str, encoding: types.PositionEncodingKind) -> None:
    text = Text("x", raw, encoding.value)
    for offset in range(len(text.source.text) + 1):
        place = text.place_at(offset)
        assert text.offset(place) == offset
        assert text.place(text.position(place)) == place


@pytest.mark.ci
@given(LETTERS, LETTERS, LETTERS, LETTERS)
def test_what_is_the_same_at_both_ends_stays(a: str, b: str, c: str, d: str) -> None:
    old, new = a + b + d, a + c + d
    shift = Shift(old, new)
    assert shift.start >= len(a)
    assert shift.end - shift.start <= len(b)
    assert old[: shift.start] + new[shift.start : shift.new_end] + old[shift.end :] == new
    for offset in range(len(old) + 1):
        there = shift.forward(offset)
        if there is not None and offset != shift.start:
            assert shift.back(there) in (offset, shift.start)
