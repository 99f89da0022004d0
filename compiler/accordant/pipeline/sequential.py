"""A role or an object as a sequential model, and what its handlers say about its requests."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from accordant_runtime.history.formats import Entry
from accordant_runtime.membership import make_cluster
from msgspec.structs import replace

from accordant.conformance.object_model import ObjectModel
from accordant.conformance.sequential import Sequential
from accordant.errors import UsageError
from accordant.frontend import compile_file
from accordant.pipeline.modules import module_of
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


def object_model(spec: Path, name: str | None, history: Sequence[Entry]) -> tuple[str, ObjectModel]:
    """Return an object of a spec, with its name. Its code is generated as that of a role."""
    protocol = compile_file(spec).protocol
    objects = {one.type.name: one for one in protocol.objects}
    if not objects:
        raise UsageError(f"{spec} has no `object`")
    name = name or (next(iter(objects)) if len(objects) == 1 else "")
    if name not in objects:
        raise UsageError(f"--object must name an object of {spec}: {', '.join(objects)}")
    if protocol.parameters:
        raise UsageError(f"{spec} has parameters; copy `{name}` into a spec without them")
    object_, interface = objects[name], interface_of(objects[name])
    module = module_of(replace(protocol, roles=(*protocol.roles, object_), objects=()))
    cluster = make_cluster(module)
    code = module.ROLES[name](getattr(cluster, module.CLUSTER_FIELDS[name])[0], cluster)
    by = next((claim.by for claim in protocol.linearizables if claim.object == object_.type), None)
    sequential = Sequential(module, code, interface.reads)
    return name, ObjectModel(module, sequential, interface.outputs, by, history)


def _changes(part: object) -> bool:
    if isinstance(part, checked.Assign | checked.Clear):
        return not part.ghost
    return isinstance(part, checked.Become)
