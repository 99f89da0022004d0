"""What the handlers of a role or object say about its requests."""

from __future__ import annotations

from dataclasses import dataclass

from accordant.typecheck import checked


@dataclass(frozen=True, slots=True)
class Interface:
    """The `outputs` that each request can have, and the `reads`, which change no variable."""

    outputs: dict[str, tuple[str, ...]]
    reads: frozenset[str]


def interface_of(role: checked.Role) -> Interface:
    """Return the interface of a role or an object, by the names in the spec."""
    outputs: dict[str, tuple[str, ...]] = {}
    updates = set[str]()
    for handler in role.handlers:
        if isinstance(handler.event, checked.RequestEvent):
            name, parts = handler.event.request.name, list(checked.walk(handler.body))
            own = (part.output.name for part in parts if isinstance(part, checked.Emit))
            outputs[name] = tuple(dict.fromkeys((*outputs.get(name, ()), *own)))
            if any(map(_changes, parts)):
                updates.add(name)
    return Interface(outputs, frozenset(outputs.keys() - updates))


def _changes(part: object) -> bool:
    if isinstance(part, checked.Assign | checked.Clear):
        return not part.ghost
    return isinstance(part, checked.Become)
