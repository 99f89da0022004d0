"""Sends a signal at one moment of a block after another."""

import signal
import sys
from contextlib import contextmanager
from itertools import count

from accordant_runtime.atomic import OutcomeUnknown

from tests.servers.postgresql import wait_until


class TimeLimit(Exception):
    pass


@contextmanager
def raising(kind):
    def handler(*_):
        raise kind

    before = signal.signal(signal.SIGUSR1, handler)
    try:
        yield handler
    finally:
        signal.signal(signal.SIGUSR1, before)


def interrupt():
    signal.raise_signal(signal.SIGUSR1)


class Countdown:
    """A profiler that interrupts at a call that the runtime makes."""

    def __init__(self, calls):
        self.left = calls

    def __call__(self, frame, event, _):
        if event != "call" or frame.f_code.co_name in ("getsignal", "<genexpr>", "__del__"):
            return
        if "accordant_runtime" in frame.f_back.f_code.co_filename:
            self.left -= 1
            if self.left == 0:
                sys.setprofile(None)
                interrupt()


def interrupt_everywhere(bank, databases, connect, move, kind, stride):
    """The exception always arrives, and looks like a rollback only after one."""
    ends = set()
    bank.transfer(databases)
    paid = bank.moved()[0]
    for calls in count(1, stride):
        countdown = Countdown(calls)
        raised = None
        with raising(kind), connect() as both:
            try:
                sys.setprofile(countdown)
                with databases.transaction(*both):
                    move(*both)
            except (kind, OutcomeUnknown) as error:
                raised = error
            finally:
                sys.setprofile(None)
        if countdown.left > 0:
            break
        is_replaced = isinstance(raised, OutcomeUnknown) and issubclass(kind, Exception)
        assert isinstance(raised.__cause__ if is_replaced else raised, kind), calls
        is_unknown = is_replaced or "is unknown" in str(getattr(raised, "__notes__", ""))
        wait_until(lambda: databases.sweep() or not databases.in_doubt())
        east, west = bank.moved()
        assert east == west, calls
        assert is_unknown or east == paid, calls
        ends.add((is_unknown, east > paid))
        paid = east
    assert ends >= {(False, False), (True, True)}
