"""SIGHUP for a node's process, which must survive one that arrives while it starts."""

import signal
from collections.abc import Callable

_received: list[int] = []


def defer() -> None:
    """Hold back SIGHUP until `handle` is called."""
    signal.signal(signal.SIGHUP, lambda number, _: _received.append(number))


def handle(action: Callable[[], object]) -> None:
    """Call `action` at each SIGHUP, and now if one was held back."""
    signal.signal(signal.SIGHUP, lambda *_: action())
    if _received:
        _received.clear()
        action()
