"""Jobs for tests. Processes import them, so they are of the standard library alone."""

import os
import signal
from collections.abc import Callable


def begin(greatest: int) -> Callable[[int], tuple[int, int, str]]:
    """Answer the square of a number, with the process and its hash seed.

    A number above the `greatest` raises, and a negative one ends the process.
    """

    def answer(number: int) -> tuple[int, int, str]:
        if number < 0:
            os._exit(1)
        if number > greatest:
            raise ValueError(f"{number} is too much")
        return number * number, os.getpid(), os.environ["PYTHONHASHSEED"]

    return answer


def stand_still(_: None) -> Callable[[int], int]:
    """Heed nothing any more."""
    os.kill(os.getpid(), signal.SIGSTOP)
    return abs
