"""Interrupts that end a command that proves, whatever it is doing.

A `KeyboardInterrupt` alone does not. While Z3 works it takes interrupts for itself, and does not
always heed them; and Python forgets an exception that a destructor raises, of which Z3's terms have
very many.
"""

import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from types import FrameType
from typing import Final

INTERRUPTED: Final = 130
"""The exit code."""

_GRACE: Final = 1.0
_LOOK: Final = 0.2
_AGAIN: Final = 0.05
_SHOW_CURSOR: Final = "\r\x1b[K\x1b[?25h"


def end_now(message: str, code: int) -> None:
    """End the process from any thread, without unwinding."""
    sys.stderr.write(f"{_SHOW_CURSOR if sys.stderr.isatty() else ''}{message}\n")
    sys.stderr.flush()
    os._exit(code)


@contextmanager
def whole_process() -> Iterator[None]:
    """Keep interrupts from printing a traceback, in a process that ends after the body.

    One that a destructor swallows is sent again. After the body, one ends the process at once,
    since nothing would catch it in the interpreter's own clean-up.
    """
    report = sys.unraisablehook

    def send_again(unraisable: sys.UnraisableHookArgs) -> None:
        if not isinstance(unraisable.exc_value, KeyboardInterrupt):
            report(unraisable)
            return
        later = threading.Timer(_AGAIN, os.kill, (os.getpid(), signal.SIGINT))
        later.daemon = True
        later.start()

    sys.unraisablehook = send_again
    try:
        yield
    finally:
        if signal.getsignal(signal.SIGINT) is signal.default_int_handler:
            signal.signal(signal.SIGINT, lambda *_: end_now("interrupted", INTERRUPTED))


_last_words: list[Callable[[], None]] = []
_speaking: Final = threading.Lock()


@contextmanager
def on_interrupt(report: Callable[[], None]) -> Iterator[None]:
    """Call `report` once if the body is interrupted: from another thread, if the body is stuck."""
    _last_words.append(report)
    try:
        yield
    except KeyboardInterrupt:
        _speak()
        raise
    finally:
        _last_words.clear()


def _speak() -> None:
    with _speaking:
        while _last_words:
            _last_words.pop()()


def _end() -> None:
    with suppress(Exception):  # the process has to end all the same
        _speak()
    end_now("interrupted", INTERRUPTED)


@contextmanager
def interruptible(give_up: Callable[[], None] | None = _end) -> Iterator[None]:
    """Let an interrupt raise `KeyboardInterrupt`; call `give_up` if that has no effect soon.

    A thread waits for interrupts meanwhile, which are blocked for all others, and sends the main
    thread SIGURG in their place. Where a system has no such waiting, nothing is changed.
    """
    if (
        not hasattr(signal, "sigtimedwait")
        or threading.current_thread() is not threading.main_thread()
        or signal.getsignal(signal.SIGINT) is not signal.default_int_handler
        or signal.getsignal(signal.SIGURG) is _pass_on  # nested
    ):
        yield  # who has another handler, or ignores interrupts, knows why
        return
    watch = _Watch(give_up)
    hook = sys.unraisablehook
    alarm = signal.signal(signal.SIGURG, _pass_on)
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
    threading.Thread(target=watch.run, daemon=True).start()
    try:
        yield
    except Exception:
        if not watch.interrupted:
            raise
    finally:
        watch.stop()
        signal.signal(signal.SIGURG, alarm or signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_SETMASK, before)
        if not watch.interrupted or give_up is None:  # else the process is ending
            sys.unraisablehook = hook
    if watch.interrupted:  # and it was not heard, or ctypes has made another error of it
        raise KeyboardInterrupt


def _pass_on(number: int, frame: FrameType | None) -> None:
    """Do what is to be done at an interrupt now; a part of the program may put it off."""
    handler = signal.getsignal(signal.SIGINT)
    if callable(handler):
        handler(signal.SIGINT, frame)


class _Watch:
    """Waits for an interrupt, and sees to it that it is heard."""

    def __init__(self, give_up: Callable[[], None] | None) -> None:
        self._give_up = give_up
        self.interrupted = False
        self._lock = threading.Lock()  # of what is done at an interrupt, and of the end
        self._done = threading.Event()

    def stop(self) -> None:
        """Send no alarm any more."""
        with self._lock:
            self._done.set()

    def run(self) -> None:
        """Wait until the end."""
        while not self._done.is_set():
            received = signal.sigtimedwait({signal.SIGINT}, _LOOK)
            # CPython returns an unfilled record if the wait is disturbed and then found to be over,
            # as when the process continues after Ctrl-Z.
            if received is None or received.si_signo != signal.SIGINT:
                continue
            with self._lock:
                if self._done.is_set():
                    os.kill(os.getpid(), signal.SIGINT)  # it was for what comes after
                    return
                self.interrupted = True
                sys.unraisablehook = lambda unraisable: None  # destructors, cut short
                signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGURG)
            if not self._done.wait(_GRACE) and self._give_up is not None:
                self._give_up()
