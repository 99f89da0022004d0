"""Upgrades of services that have no proof: the states to check first, and the record of them.

services/identity.py admits such an upgrade, like one after a full stop, if the declaration has an
`override`. As for a node's data, the check means something only if the old nodes have stopped.
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, NamedTuple

from accordant_runtime.contract import Module, Role, Write
from accordant_runtime.groups import group_of, service_of
from accordant_runtime.services import places
from accordant_runtime.services.connection import (
    ADAPTED,
    Caller,
    Connection,
    ServiceError,
    Unknown,
    Unreachable,
)
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import (
    INSTANCE_OF,
    Identity,
    described,
    needs_override,
    overrides,
)
from accordant_runtime.services.snapshots import Reading
from accordant_runtime.versions import MigrationError, rows_of, upgrade_from, upgrades

type Located = Mapping[str, tuple[object, Path]]
"""By label, a place and the directory from which a path starts."""


@dataclass(frozen=True, slots=True)
class Unproved:
    """A service whose upgrade needs an override. `code` has its state after that upgrade.

    For a group, that is the state of all groups, since the spec's invariants are about them all.
    """

    declaration: Declaration
    place: object
    caller: Caller
    code: Role


class _Stored(NamedTuple):
    """A service or a group, and the identity that its place has."""

    declaration: Declaration
    place: object
    caller: Caller
    identity: Identity | None


async def find_unproved(
    module: Module, cluster: Any, located: Located, logger: Any
) -> dict[str, Unproved]:
    """Return those of some services that need an override, and change nothing at their places.

    Raises `ServiceError`.
    """
    stored = await _inspected(module, cluster, located, logger)
    states: dict[str, Role] = {}
    found = {}
    for label, (declaration, place, caller, identity) in stored.items():
        if identity is not None and needs_override(declaration, identity):
            name = declaration.name
            if name not in states:
                states[name] = await _state(Declaration(module, name, cluster), stored)
            caller = replace(caller, instance=identity.instance)
            found[label] = Unproved(declaration, place, caller, states[name])
    return found


async def states_to_check(
    module: Module,
    cluster: Any,
    located: Located,
    logger: Any,
    *,
    unproved: Mapping[str, Unproved],
    called: Collection[str],
    rebind: Mapping[str, str],
) -> dict[str, Role]:
    """Return the state of each located service, given those that were found `unproved`.

    A claim can relate those to services that have the new version already. Raises `ServiceError`,
    also if a group of a `called` service is missing, unless `rebind` gives up its instance.
    """
    stored = await _inspected(module, cluster, located, logger)
    for label, instance in _recorded_groups(stored):
        if service_of(label) in called and rebind.get(label) != instance:
            _require_group(label, instance, located, stored)
    states = {one.declaration.name: one.code for one in unproved.values()}
    for name in sorted({*map(service_of, stored)} - states.keys()):
        states[name] = await _state(Declaration(module, name, cluster), stored)
    return states


async def _inspected(
    module: Module, cluster: Any, located: Located, logger: Any
) -> dict[str, _Stored]:
    """Return what all places but adapters have, by label."""
    stored = {}
    for label, (place, directory) in located.items():
        if not places.is_adapter(place):
            declaration = Declaration(module, label, cluster)
            caller = Caller("upgrade", logger, directory)
            identity = await places.stored_identity(declaration, place, caller)
            stored[label] = _Stored(declaration, place, caller, identity)
    return stored


def _recorded_groups(stored: Mapping[str, _Stored]) -> Iterator[tuple[str, str]]:
    """Yield the groups that nodes have used, with their instances (services/group_records.py)."""
    for one in stored.values():
        for key, instance in sorted(one.identity.founding.items()) if one.identity else ():
            label = key.removeprefix(INSTANCE_OF)
            if key != label and group_of(label) and instance != ADAPTED:
                yield label, instance


def _require_group(
    label: str, instance: str, located: Located, stored: Mapping[str, _Stored]
) -> None:
    if label not in located:
        problem = f"{label} has no URL"
    elif label not in stored:
        problem = f"{label} is given an adapter"
    else:
        identity = stored[label].identity
        found = identity.instance if identity else None
        if found == instance:
            return
        problem = f"the URL of {label} leads to {described(found)}"
    raise ServiceError(
        f"--unproved-upgrade checks all groups together, but {problem}. Nothing is changed. Give "
        f"the URL of {described(instance)}, with `--service {label}=URL` or in the cluster file. "
        f"If that group is gone for good, give `accordant node` `--rebind {label}={instance}`"
    )


async def _state(service: Declaration, stored: Mapping[str, _Stored]) -> Role:
    """Return a service's state in the new version, with all of its groups."""
    rows: list[Write] = []
    for label, (declaration, place, caller, identity) in stored.items():
        if service_of(label) == service.name and identity is not None:
            rows += await _upgraded(declaration, identity, place, caller.directory)
    return service.code(rows)


async def _upgraded(
    declaration: Declaration, identity: Identity, place: object, directory: Path
) -> list[Write]:
    """Read the rows at a place, and upgrade them in memory if they are of the previous version."""
    name = declaration.name
    upgrade = upgrade_from(declaration.module, identity.versions[-1])
    version = declaration.module if upgrade is None else upgrade.old
    try:
        code: Any = await places.read(Reading(version, name, directory), place)
        rows = rows_of(version, code)
        if upgrade is not None:
            rows = upgrade.migrate(name, name, declaration.cluster, {}, rows, (code.cluster, {}))
    except (MigrationError, Unknown) as error:
        raise ServiceError(f"{name}: {error}. Its state is unchanged") from None
    return rows_of(declaration.module, declaration.code(with_keys(declaration, rows)))


def with_keys(declaration: Declaration, rows: list[Write]) -> list[Write]:
    """Add a bucket's keys, which no place stores."""
    if not declaration.is_bucket or "keys" not in declaration.variables:
        return rows
    objects = [one for one in rows if one.variable == "objects" and one.value is not None]
    return [*objects, *(declaration.module.Write("keys", one.keys, True) for one in objects)]


async def upgrade_anyway(service: Unproved, override: str) -> None:
    """Upgrade a service, and record how its state was checked. Raises `ServiceError`."""
    service.declaration.override = override
    connection = await places.connect(service.declaration, service.place, service.caller)
    await connection.close()


async def warn_of_overrides(declaration: Declaration, connection: Connection, logger: Any) -> None:
    """Log the upgrades without a proof that an open service has had."""
    recorded: dict[int, str] = {}

    def unchanged(identity: Identity) -> Identity:
        recorded.update(overrides(identity))
        return identity

    if upgrades(declaration.module):  # any other module is the first version
        try:
            await connection.update_identity(unchanged)
        except Unknown as error:
            raise Unreachable(str(error)) from None
    if recorded:
        logger.warning(
            "the service has been upgraded without a proof",
            service=declaration.label,
            upgrades=list(recorded.values()),
        )
