"""Keeps deep recursion from making a system call for each function call.

CPython stores frames in chunks of 16 KB. It maps a new chunk when a call does not fit, and unmaps
it as soon as that call returns. A recursion that goes back and forth across the end of a chunk,
such as the evaluation of a nested formula, can spend half of its time on that.

A chunk's size is a power of two. So a frame that is just larger than one gets a chunk of twice its
size, and the calls below it use the other half. Memory that is never touched costs nothing.
"""

from collections.abc import Callable
from typing import Final

_WORDS: Final = 1 << 15
"""Enough for about 1,500 frames."""


def reserve_stack[Function: Callable[..., object]](function: Function) -> Function:
    """Make each call of a long-running function reserve space for the frames of its callees."""
    code = function.__code__
    function.__code__ = code.replace(co_stacksize=max(code.co_stacksize, _WORDS))
    return function
