"""Keeps the exception of a signal handler, such as a time limit, from being lost.

It can have any class and arise anywhere, so drivers, the protocol and the code that runs callbacks
would take it for a failure of their own. Only a wrapper around the handler can tell them apart.
"""

import os
import signal
import threading
from collections.abc import Callable
from functools import partial
from types import FrameType
from typing import Final

type _Handler = Callable[[int, FrameType | None], object]
_NUMBERS: Final = tuple(signal.valid_signals())
_ACTION_BYTES: Final = 1024
"""More than a `struct sigaction` has on any system. Its content is only passed back."""

_sigaction: Callable[[int, object, object], int] | None
try:
    import ctypes

    _sigaction = ctypes.PyDLL(None).sigaction if os.name == "posix" else None
except ImportError, OSError, AttributeError:  # a Python without ctypes, or a static build
    _sigaction = None


class Signals:
    """These take functions, since a signal could keep a context manager from its exit."""

    def __init__(self) -> None:
        self._raised: BaseException | None = None
        self._defers = False

    def watch[T](self, work: Callable[[], T]) -> T:
        """Run `work`. If a handler raises meanwhile, so does this, whoever has caught it."""
        if threading.current_thread() is not threading.main_thread():
            return work()
        self._raised = None
        wrapped = []
        try:
            for number in _NUMBERS:
                if callable(handler := signal.getsignal(number)):
                    wrapper = partial(self._handle, handler)
                    action = _read_action(number)
                    wrapped.append((number, handler, wrapper, action))
                    _install(number, wrapper, action)
            return work()
        finally:
            self._defers = True
            try:
                for number, handler, wrapper, action in wrapped:
                    if signal.getsignal(number) is wrapper:
                        _install(number, handler, action)
            finally:
                self._defers = False
            self.check()

    def defer(self, work: Callable[[], object]) -> None:
        """Within `watch`, run a short step that only a second exception may interrupt."""
        self._defers = True
        try:
            work()
        finally:
            self._defers = False

    def check(self) -> None:
        """Raise what a handler has raised in this `watch`, if anything."""
        if self._raised is not None:
            raise self._raised

    def _handle(self, handler: _Handler, number: int, frame: FrameType | None) -> None:
        try:
            handler(number, frame)
        except BaseException as error:
            is_deferred = self._defers and self._raised is None
            self._raised = error
            if not is_deferred:
                raise


def _read_action(number: int) -> object:
    """Return the operating system's `struct sigaction` for a signal; None if it cannot be read."""
    if _sigaction is None:
        return None
    action = ctypes.create_string_buffer(_ACTION_BYTES)
    return action if _sigaction(number, None, action) == 0 else None


def _install(number: int, handler: _Handler, action: object) -> None:
    """Replace only Python's handler.

    By itself, `signal.signal` also undoes `siginterrupt`, which asyncio and Gunicorn use, and
    removes a handler that C code has installed, such as that of `faulthandler`.
    """
    try:
        signal.signal(number, handler)
    except ValueError as error:
        if "main interpreter" not in str(error):  # in any other, no handler runs
            raise
    finally:
        if _sigaction is not None and action is not None:
            _sigaction(number, action, None)
