"""Pieces are handed to processes of this machine."""

import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from accordant_common.workers.local import Processes
from accordant_common.workers.pool import Job, Lost, Piece

from tests.common.jobs import begin, stand_still
from tests.processes import children

JOB = Job(begin, 100)


def squares(pool: Processes, numbers: list[int]) -> dict[int, int | Lost]:
    answers = pool.share(JOB, map(Piece, numbers))
    return {p.content: a if isinstance(a, Lost) else a[0] for p, a in answers}


@pytest.mark.ci
def test_every_piece_is_answered_and_a_process_that_ends_is_replaced() -> None:
    assert squares(Processes(2), [3, -1, 4, 200, 5]) == {
        3: 9,
        -1: Lost(),
        4: 16,
        200: Lost("ValueError: 200 is too much"),
        5: 25,
    }


@pytest.mark.ci
def test_halves_hash_differently() -> None:
    pieces = [Piece(number, number % 2) for number in (1, 1, 1, 0, 0, 0)]
    for size in (1, 2):
        answers = list(Processes(size).share(JOB, iter(pieces), halves=True))
        assert len(answers) == 6
        assert {(p.half, a[2]) for p, a in answers if not isinstance(a, Lost)} == {
            (0, "1"),
            (1, "2"),
        }


@pytest.mark.ci
def test_who_makes_pieces_can_stop_at_an_answer() -> None:
    seen: list[int] = []

    def pieces() -> Iterator[Piece[int]]:
        number = 0
        while not seen:
            number += 1
            yield Piece(number)

    for piece, _ in Processes(1).share(JOB, pieces()):
        seen.append(piece.content)
    assert seen == [1]


@pytest.mark.skipif(not Path("/proc/self/task").exists(), reason="needs /proc")
def test_no_process_is_left() -> None:
    before = children()
    with closing(Processes(2).share(JOB, map(Piece, range(50)))) as answers:
        next(answers)
        assert children() > before
    assert children() == before


def test_after_the_deadline_pieces_are_lost() -> None:
    job = Job(stand_still, None)
    answers = list(Processes(1).share(job, [Piece(0)], deadline=time.monotonic() - 2))
    assert [answer for _, answer in answers] == [Lost()]
