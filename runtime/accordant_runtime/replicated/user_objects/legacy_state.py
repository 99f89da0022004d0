"""Reads the attributes in snapshots of format 1, which are payloads.

Payloads express neither shared values nor the containers of `collections`, so `_Shared` and
`_Container` stand in for them.
"""

import dataclasses
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Mapping
from typing import Any, Final

from accordant_runtime.payloads import PayloadError, Record, decode, fields_of, register
from accordant_runtime.replicated.user_objects.shapes import ATOMS, assign

_NAMED: Final[Mapping[str, Any]] = {
    kind.__name__: kind
    for kind in ATOMS | {list, set, dict, deque, defaultdict, Counter, OrderedDict}
}


@dataclasses.dataclass
class _Shared:
    """A value with several references. Only the first has `value`."""

    key: tuple[str, int]
    value: Any


@dataclasses.dataclass
class _Container:
    """A container. `setting` is its maximal length, or the name of its default factory."""

    kind: str
    setting: Any
    content: Any


register(_Shared, "accordant.Shared")
register(_Container, "accordant.Container")


def restore(saved: Mapping[str, bytes]) -> dict[str, Any]:
    """Return the attributes; raises `PayloadError`."""
    shared: dict[tuple[str, int], object] = {}

    def built(value: Any, key: tuple[str, int] | None = None) -> Any:
        kind: Any = type(value)
        if kind in ATOMS:
            return value
        if kind is _Shared:
            return shared[value.key] if value.value is None else built(value.value, value.key)
        if kind is Record:
            raise PayloadError(
                f"no imported class `{value.__class_name__}` fits the stored fields "
                f"{', '.join(vars(value))}; keep old classes, and give added fields a default"
            )
        if isinstance(value, tuple):
            return tuple.__new__(kind, map(built, value))
        content = value
        if kind is _Container:
            content, setting, make = value.content, value.setting, _NAMED[value.kind]
            value = deque(content, setting) if make is deque else make()
            if make is defaultdict:
                value.default_factory = _NAMED.get(setting)
        if key is not None:
            shared[key] = value  # before its parts, which may refer to it
        if isinstance(content, list):
            parts = [built(part) for part in content]
            value.clear()
            value.extend(parts)
        elif isinstance(content, dict):
            for name, part in content.items():
                value[name] = built(part)
        else:
            for field in fields_of(kind) or ():
                assign(value, field, built(getattr(value, field)))
        return value

    return {name: built(decode(data, construct=True)) for name, data in sorted(saved.items())}
