"""The names that formulas have for tasks and calls."""

from collections.abc import Container
from itertools import count
from typing import Final

from msgspec.structs import replace

from accordant.syntax import tree
from accordant.typecheck.environment.channels import handlers

AWAITS: Final = "awaits"
ANSWERED: Final = "answered"
DELAYED: Final = "delayed"
IDLE: Final = "none"
"""What a task awaits while it does not run."""


def numbered(name: str, taken: Container[str]) -> str:
    """Return a name, or if it is taken the first free one of `name_2`, `name_3` and so on."""
    others = (f"{name}_{number}" for number in count(2))
    return next(other for other in others if other not in taken) if name in taken else name


def task_names(role: tree.RoleDeclaration) -> dict[str, tree.Handler]:
    """Return the async handlers of a role, each under the name of its event."""
    variables, found = {v.name.text for v in role.variables}, dict[str, tree.Handler]()
    for handler, _ in handlers(role):
        if handler.asynchronous:
            event = handler.event
            name = event.kind if event.name is None else event.name.text
            found[numbered(name, {*variables, *found})] = handler
    return found


def with_call_type(protocol: tree.Protocol) -> tree.Protocol:
    """Declare the opaque type that tells equal delayed calls apart, if the spec has a service."""
    declared = [d for d in protocol.declarations if not isinstance(d, tree.ByzantineDeclaration)]
    services = [d for d in declared if isinstance(d, tree.RoleDeclaration) and d.service]
    if not services or protocol.call_type is not None:
        return protocol
    taken = {d.name.text for d in declared}
    taken |= {m.text for d in declared for m in getattr(d, "members", ())}
    name, span = "Call", services[0].span
    while name in taken:
        name += "_"
    doc = "Identifies a call to a service."
    opaque = tree.OpaqueDeclaration(tree.Name(name, span), doc, span)
    return replace(protocol, declarations=(*protocol.declarations, opaque), call_type=name)
