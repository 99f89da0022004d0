"""Reads a user's functions and modules, whose annotations and imports Python may have deferred."""

import inspect
import sys
from annotationlib import Format
from collections.abc import Callable
from contextlib import suppress
from importlib import import_module
from types import LazyImportType, ModuleType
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


def attribute_of(module: ModuleType, name: str) -> Any:
    """Return a module's attribute or None. This runs a lazy import, but no `__getattr__`."""
    if name not in vars(module) and (inner := f"{module.__name__}.{name}") in sys.lazy_modules:
        with suppress(Exception):  # as in `resolved`
            import_module(inner)
    return resolved(vars(module).get(name))


def globals_of(class_: type) -> list[Any]:
    """Return the global values of the module that defines a class, after its lazy imports."""
    return [*map(resolved, list(vars(sys.modules.get(class_.__module__, sys)).values()))]
