"""Reads a user's functions and modules, whose annotations and imports Python may have deferred."""

import inspect
from annotationlib import Format
from collections.abc import Callable
from types import LazyImportType
from typing import Any


def signature(function: Callable[..., object], *, follow_wrapped: bool = True) -> inspect.Signature:
    """Like `inspect.signature`, but an annotation may name what only a type checker imports."""
    return inspect.signature(
        function, follow_wrapped=follow_wrapped, annotation_format=Format.FORWARDREF
    )


def resolved(value: Any) -> Any:
    """Return what an entry of a module's `__dict__` stands for, since it may be a lazy import.

    If that import fails, the result is None. The user's code gets the error when it uses the name.
    """
    if type(value) is not LazyImportType:
        return value
    try:
        return value.resolve()
    except Exception:
        return None
