"""Where a deployed cluster can differ from the composition that was proved."""

from __future__ import annotations

from collections.abc import Iterator

from accordant.emit.open_roles import fixed_roles
from accordant.emit.scopes import build_names
from accordant.typecheck import checked
from accordant.upgrade.composition import Composed


def limits(composed: Composed) -> Iterator[str]:
    """Yield notes on what the proof of an upgrade leaves open, or a cluster cannot do."""
    old, new = (version.compiled.protocol for version in composed.versions[-2:])
    before, after = ({r.type.name for r in one.roles if not r.service} for one in (old, new))
    for role in sorted(before ^ after):
        yield (
            f"only one version has the role {role}; a deployed cluster can't gain or lose a role, "
            "so its nodes will refuse this upgrade"
        )
    # The argument of `open_roles` has to hold for the whole run: old code and migrations too.
    still = _fixed(new)
    for role, why in _fixed(composed.protocol).items():
        if role in after and role not in still:
            yield (
                f"the proof does not cover nodes of {role} that join the cluster, although the new "
                f"version admits them: {why}"
            )


def _fixed(protocol: checked.Protocol) -> dict[str, str]:
    return fixed_roles(protocol, build_names(protocol))
