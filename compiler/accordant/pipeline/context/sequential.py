"""A role, object or service as a sequential model, and what its handlers say of its requests."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from accordant_runtime.history.formats import Entry
from accordant_runtime.membership import make_cluster
from msgspec.structs import replace

from accordant.conformance.object_model import ObjectModel
from accordant.conformance.sequential import Sequential
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_file
from accordant.pipeline.files import module_of
from accordant.typecheck.tasks.operations import operations
from accordant.typecheck.tree import checked, walk
lazy from accordant.upgrade.texts import Spec

_CHOICES: Final[dict[type, str]] = {
    checked.PickFrom: "pick",
    checked.PickAbove: "pick",
    checked.AskValue: "fresh",
    checked.Now: "now",
}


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
    """Return an object or service of a spec, with its name. Its code is generated as a role's."""
    compiled = compile_file(spec)
    protocol = compiled.protocol
    services = (role for role in protocol.roles if role.service)
    objects = {one.type.name: one for one in (*protocol.objects, *services)}
    if not objects:
        raise UsageError(f"{spec} has no `object` or `service`")
    name = name or (next(iter(objects)) if len(objects) == 1 else "")
    if name not in objects:
        raise UsageError(f"--object must name an object or service of {spec}: {', '.join(objects)}")
    if protocol.parameters:
        raise UsageError(f"{spec} has parameters; copy `{name}` into a spec without them")
    if (object_ := objects[name]).service:
        protocol, object_ = _as_object(compiled, object_)
    interface = interface_of(object_)
    module = module_of(replace(protocol, roles=(*protocol.roles, object_), objects=()))
    cluster = make_cluster(module)
    code = module.ROLES[name](getattr(cluster, module.CLUSTER_FIELDS[name])[0], cluster)
    by = next((claim.by for claim in protocol.linearizables if claim.object == object_.type), None)
    sequential = Sequential(module, code, interface.reads)
    return name, ObjectModel(module, sequential, interface.outputs, by, history)


def _as_object(spec: Compiled, service: checked.Role) -> tuple[checked.Protocol, checked.Role]:
    """Return a spec without code, and a service whose only outputs are its operations' results."""
    own = [o for o in operations(Spec.of(spec).tree, spec.protocol) if service.type in o[0].roles]
    results = {out.name: replace(out, name=f"{request.name}_ok") for request, out, _ in own}

    def is_event(node: object) -> bool:
        return isinstance(node, checked.Emit) and node.output not in results.values()

    def rule(node: Any) -> Any:
        if isinstance(node, checked.Emit) and node.output.name in results:
            return replace(node, output=results[node.output.name])
        if isinstance(node, tuple):  # procedures are inlined, since their outputs change too
            blocks = (one.body if isinstance(one, checked.Perform) else (one,) for one in node)
            return tuple(one for block in blocks for one in block if not is_event(one))
        return node

    for request, _, handler in own:
        for part in checked.walk(handler.body):
            if word := _CHOICES.get(type(part)):
                raise UsageError(
                    f"{handler.span}: `{request.name}` uses `{word}`, but the model of a history "
                    "must be deterministic; pass the value as an argument"
                )
    handlers = tuple(replace(one, body=walk.rewritten(one.body, rule)) for _, _, one in own)
    protocol = replace(
        spec.protocol,
        roles=tuple(replace(r, handlers=()) for r in spec.protocol.roles if r is not service),
        messages=(),
        requests=tuple(request for request, _, _ in own),
        outputs=tuple(results.values()),
        tasks=(),
        calls=(),
        public=(),
    )
    return protocol, replace(service, handlers=handlers, service=False)


def _changes(part: object) -> bool:
    if isinstance(part, checked.Assign | checked.Clear):
        return not part.ghost
    return isinstance(part, checked.Become)
