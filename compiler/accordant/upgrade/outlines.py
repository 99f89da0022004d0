"""Outlines in a composition.

Like a named invariant, an outline is a lemma about one version, which a mixed cluster may violate
without harm. So it is no assertion of the composition. Its claim about waiting tasks stays among
the version's invariants, and is a candidate lemma like them.
"""

from typing import Any

from msgspec.structs import replace

from accordant.typecheck.code import outlines
from accordant.typecheck.tasks.outlines import locals_of
from accordant.typecheck.tree import checked, walk


def without_outlines(protocol: checked.Protocol) -> checked.Protocol:
    """Return a version whose handlers have no outlines."""
    if not protocol.outlines:
        return protocol
    roles = (
        replace(role, handlers=tuple(replace(h, body=stripped(h.body)) for h in role.handlers))
        for role in protocol.roles
    )
    return replace(protocol, roles=tuple(roles), outlines=())


def stripped(body: tuple[checked.Statement, ...]) -> tuple[checked.Statement, ...]:
    """Return a block without its outlines, and without the `let`s that only they read."""
    plain = outlines.without_outlines(body)
    unread = locals_of(body) - locals_of(plain)

    def is_unread(part: object) -> bool:
        if not isinstance(part, checked.Let) or outlines.asks(part.value):
            return False
        numbers = {binding.number for binding in walk.bindings(part.pattern)}
        return bool(numbers) and numbers <= unread

    def rule(node: Any) -> Any:
        return tuple(one for one in node if not is_unread(one)) if type(node) is tuple else node

    return walk.rewritten(plain, rule) if unread else plain
