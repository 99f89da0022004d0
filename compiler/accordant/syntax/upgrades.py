"""Setting apart what a spec says about upgrades.

`on upgrade: limit := old(quota)` looks like a handler for a message, and is parsed as one. But it
reads a variable of the previous version, so it cannot be checked with this spec alone. Such
migrations, and the invariants of an upgrade, move to fields of their own in the tree.
`upgrade/texts.py` checks them when both versions are known.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from accordant.syntax import tree


@dataclass(frozen=True, slots=True)
class Upgrading:
    """A top-level declaration about upgrades."""

    what: tree.Migration | tree.PropertyDeclaration | tree.Previous


def with_upgrades(protocol: tree.Protocol, parts: Sequence[object]) -> tree.Protocol:
    """Return a spec with such declarations, and with the migrations taken out of its roles.

    If the spec has a message called `upgrade` or `rollback`, the word means that message.
    """
    words = {"upgrade", "rollback"}.difference(
        d.name.text
        for d in protocol.declarations
        if isinstance(d, tree.SignatureDeclaration) and d.kind == "message"
    )
    migrations = [part for part in parts if isinstance(part, tree.Migration)]
    declarations: list[tree.Declaration] = []
    for declaration in protocol.declarations:
        if isinstance(declaration, tree.RoleDeclaration) and not declaration.sequential:
            handlers = []
            for handler in declaration.handlers:
                match handler:
                    case tree.Handler(
                        tree.Event("message", tree.Name(word), (), None), guard=None
                    ) if word in words:
                        role = declaration.name.text
                        migrations.append(tree.Migration(word, role, handler.body, handler.span))
                    case _:
                        handlers.append(handler)
            declaration = replace(declaration, handlers=tuple(handlers))
        declarations.append(declaration)
    return replace(
        protocol,
        declarations=tuple(declarations),
        migrations=tuple(migrations),
        upgrade_invariants=tuple(p for p in parts if isinstance(p, tree.PropertyDeclaration)),
        previous=tuple(part for part in parts if isinstance(part, tree.Previous)),
    )
