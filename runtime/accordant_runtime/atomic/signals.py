"""Keeps the exception of a signal handler, such as a time limit, from being lost.

It can have any class and arise anywhere, so drivers, the protocol and the code that runs callbacks
would take it for a failure of their own. Only a wrapper around the handler can tell them apart.
"""

from __future__ import annotations

import signal
import threading
from collections.abc import Callable
from functools import partial
from types import FrameType
from typing import Final, TypeAlias, TypeVar

_T = TypeVar("_T")
_Handler: TypeAlias = Callable[[int, FrameType | None], object]
_NUMBERS: Final = tuple(signal.valid_signals())


class Signals:
    """These take functions, since a signal could keep a context manager from its exit."""

    def __init__(self) -> None:
        self._raised: BaseException | None = None
        self._defers = False

    def watch(self, work: Callable[[], _T]) -> _T:
        """Run `work`. If a handler raises meanwhile, so does this, whoever has caught it."""
        if threading.current_thread() is not threading.main_thread():
            return work()
        self._raised = None
        wrapped = []
        try:
            for number in _NUMBERS:
                if callable(handler := signal.getsignal(number)):
                    wrapper = partial(self._handle, handler)
                    wrapped.append((number, handler, wrapper))
                    _install(number, wrapper)
            return work()
        finally:
            self._defers = True
            try:
                for number, handler, wrapper in wrapped:
                    if signal.getsignal(number) is wrapper:
                        signal.signal(number, handler)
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


def _install(number: int, handler: _Handler) -> None:
    try:
        signal.signal(number, handler)
    except ValueError as error:
        if "main interpreter" not in str(error):  # in any other, no handler runs
            raise
