"""Where a deployed cluster can differ from the composition that was proved."""

from collections.abc import Iterator

from accordant.emit.interface.open_roles import fixed_roles
from accordant.emit.scopes import build_names
from accordant.frontend import Compiled
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import MapType, RecordType, SetType, components
from accordant.upgrade.composition import Composed
from accordant.upgrade.service_changes import migrations_of
from accordant.upgrade.texts import Spec


def limits(composed: Composed) -> Iterator[str]:
    """Yield notes on what the proof of an upgrade leaves open, or a cluster cannot do."""
    old, new = (version.compiled.protocol for version in composed.versions[-2:])
    before, after = ({r.type.name for r in one.roles if not r.service} for one in (old, new))
    for role in sorted(before ^ after):
        yield (
            f"only one version has the role {role}; a deployed cluster can't gain or lose a role, "
            "so its nodes will refuse this upgrade"
        )
    for service in composed.steps[-1].migrated:
        yield (
            f"if {service} runs on an adapter, migrate its data yourself during the stop, after "
            "the last call of the old version has taken effect"
        )
    if composed.steps[-1].mode != "stop" and (changed := _changed_rows(old, new)):
        yield (
            f"on the application's own tables, the change of {', '.join(changed)} may need a full "
            "stop, also to roll back; see docs/reference/runtime/mapped-tables.md#upgrades"
        )
    for service, change in _changed_locking(composed) if composed.steps[-1].mode != "stop" else ():
        yield (
            f"on the application's own tables, this upgrade does not roll, since {service} "
            f"{change} public operation: stop all nodes and callers of the old version first, "
            "or they are locked out; see docs/reference/runtime/operations.md#versions"
        )
    # The argument of `open_roles` has to hold for the whole run: old code and migrations too.
    still = _fixed(new)
    for role, why in _fixed(composed.protocol).items():
        if role in after and role not in still:
            yield (
                f"the proof does not cover nodes of {role} that join the cluster, although the new "
                f"version admits them: {why}"
            )


def _changed_locking(composed: Composed) -> Iterator[tuple[str, str]]:
    """Yield the services that take locks in only one version, each with its change in words."""
    old, new = (version.compiled for version in composed.versions[-2:])
    before, after = ({public.service for public in one.protocol.public} for one in (old, new))
    for service in shared_services(old, new):
        if (service in before) != (service in after):
            yield service, "gets its first" if service in after else "loses its last"


def _changed_rows(old: checked.Protocol, new: checked.Protocol) -> list[str]:
    """Return the maps and sets of services that are added or removed, or that gain fields."""

    def columns(protocol: checked.Protocol, service: str) -> dict[str, list[int]]:
        [role] = (role for role in protocol.roles if role.type.name == service)
        return {
            f"{service}.{one.name}": [
                len(part.fields) for part in components(one.type) if isinstance(part, RecordType)
            ]
            for one in role.variables
            if isinstance(one.type, MapType | SetType) and not role.bucket
        }

    services = [{r.type.name for r in one.roles if r.service} for one in (old, new)]
    changed: list[str] = []
    for service in sorted(services[0] & services[1]):
        before, after = columns(old, service), columns(new, service)
        changed += (name for name in before | after if before.get(name) != after.get(name))
    return changed


def migrates_services(old: Compiled, new: Compiled) -> bool:
    """Whether a service has an `on upgrade`, so that the upgrade needs a full stop."""
    return bool(migrations_of(Spec.of(old), Spec.of(new)))


def shared_services(old: Compiled, new: Compiled) -> list[str]:
    """Return the services of both versions."""
    before = {role.type.name for role in old.protocol.roles if role.service}
    return [role.type.name for role in new.protocol.roles if role.type.name in before]


def _fixed(protocol: checked.Protocol) -> dict[str, str]:
    return fixed_roles(protocol, build_names(protocol))
