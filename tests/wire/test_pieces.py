"""Large messages come out of their pieces whole; what is no sequence of pieces is refused."""

import pytest
from accordant_runtime.wire.fragments import BEGINNING, PIECE, Assembler, Large, cut
from accordant_runtime.wire.frames import FrameError, FrameReader
from hypothesis import given
from hypothesis import strategies as st


def frames(large: Large, limit: int) -> list[tuple[int, bytes]]:
    """Return the frames of a message as they arrive where that is the limit."""
    stream = b"".join(part for pieces in cut(large, limit) for part in pieces)
    return list(FrameReader(limit).feed(stream))


@pytest.mark.slow
@given(st.integers(0, 65535), st.lists(st.binary(max_size=40), max_size=5), st.integers(9, 80))
def test_a_message_comes_out_as_it_went_in(kind: int, parts: list[bytes], limit: int) -> None:
    assembler, body = Assembler(200), b"".join(parts)
    for _ in range(2):
        *before, last = [assembler.add(*one) for one in frames(Large(kind, *parts), limit)]
        assert last is not None
        assert (last[0], bytes(last[1])) == (kind, body)
        assert set(before) <= {None}


def test_all_frames_but_the_last_are_full() -> None:
    sizes = [len(body) for _, body in frames(Large(20, bytes(1000)), 300)]
    assert sizes == [298, 298, 298, 112]


def test_nothing_is_copied_to_cut_it() -> None:
    body = bytes(1000)
    for _, *contents in cut(Large(20, b"before", body), 300):
        assert isinstance(contents[-1], memoryview)
        assert contents[-1].obj is body


BEGUN = frames(Large(20, bytes(1000)), 300)
MALFORMED = {
    "a chunk that belongs to no message": [BEGUN[1]],
    "a large message within another, after 292 bytes": [BEGUN[0], BEGUN[0]],
    "1001 bytes of a message whose declared size is 1000": [*BEGUN[:3], (PIECE, bytes(113))],
    "3 bytes of a message whose declared size is 2": [(BEGINNING, b"\0\0\0\2\0\x14abc")],
    "a message of 1001 bytes; the limit is 1000": [(BEGINNING, b"\0\0\x03\xe9\0\x14")],
    "a large message without its size": [(BEGINNING, b"\0\0\0\2\0")],
}


@pytest.mark.parametrize("problem", MALFORMED)
def test_a_sequence_that_is_none_is_refused(problem: str) -> None:
    assembler = Assembler(1000)
    *good, bad = MALFORMED[problem]
    assert [assembler.add(*one) for one in good] == [None] * len(good)
    with pytest.raises(FrameError, match=problem):
        assembler.add(*bad)


@pytest.mark.ci
@given(
    st.lists(
        st.one_of(
            st.sampled_from(BEGUN),
            st.tuples(st.sampled_from([BEGINNING, PIECE]), st.binary(max_size=12)),
        ),
        max_size=8,
    )
)
def test_any_sequence_is_messages_or_refused(sequence: list[tuple[int, bytes]]) -> None:
    assembler, taken = Assembler(1000), 0
    for kind, content in sequence:
        try:
            whole = assembler.add(kind, content)
        except FrameError:
            return
        taken += len(content) - 6 * (kind == BEGINNING)
        if whole is not None:
            assert len(whole[1]) == taken <= 1000
            taken = 0
