"""A module's tables and helpers depend on the types and literals of a spec, but not of outlines."""

from typing import Any

from msgspec.structs import replace

from accordant.typecheck.code.outlines import without_outlines
from accordant.typecheck.rules.finiteness import uses_integers
from accordant.typecheck.tree import checked, walk


def without_proof_outline(protocol: checked.Protocol) -> checked.Protocol:
    """Return a protocol without its outlines, their claims, and the updates of their ghosts."""
    if not protocol.outlines:
        return protocol
    ghosts = {(task.role, name) for task in protocol.tasks for name in task.ghosts}
    claims = {outline.waiting for outline in protocol.outlines}

    def updates_ghost(part: object) -> bool:
        if not isinstance(part, checked.Assign):
            return False
        return (str(part.variable.role), part.variable.name) in ghosts

    def rule(node: Any) -> Any:
        if isinstance(node, checked.Perform):
            return replace(node, procedure=replace(node.procedure, body=code(node.procedure.body)))
        return tuple(one for one in node if not updates_ghost(one)) if type(node) is tuple else node

    def code(body: tuple[checked.Statement, ...]) -> tuple[checked.Statement, ...]:
        return walk.rewritten(without_outlines(body), rule)

    def plain(role: checked.Role) -> checked.Role:
        handlers = tuple(replace(one, body=code(one.body)) for one in role.handlers)
        return replace(role, handlers=handlers, on_crash=rule(role.on_crash))

    bare = replace(
        protocol,
        roles=tuple(map(plain, protocol.roles)),
        properties=tuple(one for one in protocol.properties if one.name not in claims),
        outlines=(),
    )
    return replace(bare, integers=uses_integers(bare))
