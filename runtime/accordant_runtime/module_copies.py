"""Values across two copies of one generated module.

A module that is both imported and loaded from its path exists twice, with distinct classes. Copies
have the same `SPEC_SHA256`, and their classes correspond by name.
"""

import dataclasses
import enum
import sys
from typing import Any

from accordant_runtime.frozen import FrozenMap, is_frozen_map


def counterpart(class_: Any, module: Any) -> Any:
    """Return the class of `module` for one of a copy of it; anything else as it is."""
    home = sys.modules.get(class_.__module__) if isinstance(class_, type) else None
    if home is module or getattr(home, "SPEC_SHA256", None) != module.SPEC_SHA256:
        return class_
    return getattr(module, class_.__name__, class_)


def translated(value: Any, like: type | None) -> Any:
    """Return a value with the classes of the copy that defines the class `like`."""
    if like is None or like.__module__ == type(value).__module__:
        return value
    module = sys.modules.get(like.__module__)
    return adopted(value, module) if hasattr(module, "SPEC_SHA256") else value


def adopted(value: Any, module: Any) -> Any:
    """Return a value with the classes of `module` in place of those of its copies."""
    kind = type(value)
    if kind is tuple or kind is frozenset:
        return kind([adopted(part, module) for part in value])
    if is_frozen_map(value):
        return FrozenMap([adopted(entry, module) for entry in value.items()])
    own = counterpart(kind, module)
    if own is kind:
        return value
    if isinstance(value, enum.Enum):
        return own(value.value)
    if isinstance(value, tuple):
        return own(*value)
    return own(*[adopted(getattr(value, f.name), module) for f in dataclasses.fields(value)])
