"""Whose state a place holds, and which versions of the spec may use it.

An upgrade replaces the identity. Added variables have their initial values, and types that grow
keep their stored form (stored_values.py). Only a service's `on upgrade` changes rows.

See docs/reference/runtime/databases.md.
"""

import json
from collections import Counter
from copy import copy
from typing import Final
from uuid import uuid4

import msgspec

from accordant_runtime.codec import CodecError
from accordant_runtime.services import stored_values
from accordant_runtime.services.connection import ADAPTED, BrokenPlace, ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.stored_identity import FORMAT, LOCKING_FORMAT, Fields
from accordant_runtime.services.stored_identity import Identity as Identity
from accordant_runtime.versions import Upgrade, upgrade_from

INSTANCE_OF: Final = "service "
"""With a service's name, the entry of `Identity.founding` that has its instance (deployment.py)."""

NODES_OF: Final = "nodes of the role "
"""With a role's name, the key of its nodes in `Identity.founding` (host/membership/identity.py)."""

_GROUP: Final = "group"
"""The entry of `Identity.founding` that has the name of the group whose state this is."""

_UNPROVED: Final = "unproved upgrade "
"""With a position in `Identity.versions`, the entry of `Identity.founding` which says that this
version has taken over without a proof."""

_MAY_RETURN: Final = "may return "
"""With the hash of the previous version, the entry of `Identity.founding` that has its settings. It
is there if rolling back is proved, but the versions cannot share the application's tables."""

_LOCKED_OUT: Final = "locked out"
"""The entry that has the hash of the newest version, after the previous one has returned."""


class OtherState(BrokenPlace):
    """A place does not have the instance that its caller has used. It has `found`, or nothing."""

    def __init__(self, message: str, found: Identity | None = None) -> None:
        super().__init__(message)
        self.found = found


def described(instance: str | None) -> str:
    """Return an instance in words."""
    if instance is None:
        return "no state"
    return "an adapter" if instance == ADAPTED else f"the instance {instance}"


def stored_variables(declaration: Declaration) -> tuple[str, ...]:
    """Return the variables that have to be stored.

    A bucket's `keys` must be derived from its objects: a version that never lists them does not
    maintain that set, but the proof of an upgrade assumes that it does.
    """
    return ("objects",) if declaration.is_bucket else tuple(declaration.variables)


def admit(
    declaration: Declaration, stored: str | bytes | None, instance: str | None
) -> tuple[Identity, bool]:
    """Return the identity under which a module may use a place, and whether that is a new one.

    `stored` is the `text` that the place has, if any, and `instance` the one that the caller has
    used before. A new identity must replace `stored` atomically before any call runs. Whoever
    finds later that the text has changed must ask again. Raises `ServiceError`.
    """
    module, name, settings = declaration.module, declaration.name, declaration.settings
    own, variables = module.SPEC_SHA256, stored_variables(declaration)
    old = None if stored is None else parse_identity(name, stored)
    if old is not None and (old.protocol, old.service) != (module.PROTOCOL, name):
        raise ServiceError(
            f"{name}: its URL leads to the state of {old.protocol}.{old.service}, not of "
            f"{module.PROTOCOL}.{name}; give each service a place of its own"
        )
    if instance is not None and (old is None or old.instance != instance):
        raise OtherState(
            f"{name}: this node has used the instance {instance}, but its URL leads to "
            f"{described(old.instance if old else None)}. Correct the URL or restore the service",
            old,
        )
    if old is None:
        new = uuid4().hex
        first = module.PROTOCOL, name, new, (own,), {own: settings}, variables
        founding = declaration.founding | {INSTANCE_OF + declaration.label: new}
        if declaration.group is not None:
            founding[_GROUP] = declaration.group
        return Identity(FORMAT, *first, founding=founding), True
    check_group(declaration, old)
    founding = _founding(declaration, old)
    last = old.versions[-1]
    upgrade = upgrade_from(module, last)
    if founding.get(_LOCKED_OUT) == own:
        _compare(name, old.admitted[own], settings)
        del founding[_LOCKED_OUT]
        return msgspec.structs.replace(old, admitted={own: settings}, founding=founding), True
    if own not in old.admitted and upgrade is None and _MAY_RETURN + own in founding:
        _compare(name, founding[_MAY_RETURN + own], settings)
        founding[_LOCKED_OUT] = last
        admitted = old.admitted | {own: settings}
        return msgspec.structs.replace(old, admitted=admitted, founding=founding), True
    if own in old.admitted and not (upgrade and _is_revert(name, upgrade, old)):
        _compare(name, old.admitted[own], settings)
        return msgspec.structs.replace(old, founding=founding), founding != old.founding
    head = f"{name}: its state belongs to version {last[:12]} of the spec, and this is {own[:12]}"
    if upgrade is None and own in old.versions:
        raise ServiceError(f"{head}, which no proof lets run beside it; use the newer module")
    if upgrade is None:
        reset = "in a development database, empty the tables that `add_models` has added"
        raise ServiceError(
            f"{head}. Prove the upgrade with `accordant build NEW --from OLD` and skip no "
            f"version, or {reset if old.is_mapped else 'use another URL'}"
        )
    if gap := _gap_in_proof(upgrade, old):
        if declaration.override is None:
            raise ServiceError(
                f"{head}. {gap}. To deploy it anyway, make a backup, stop all nodes, and start "
                "each once with --unproved-upgrade"
            )
        record = f"from {last[:12]} to {own[:12]}; checked {declaration.override}"
        founding[f"{_UNPROVED}{len(old.versions)}"] = record
    if back := [one for one in variables if one in old.removed]:
        raise ServiceError(f"{head}. An earlier version had a variable `{back[0]}`; rename yours")
    kept = set(upgrade.kept(name)).intersection(variables)
    if lacking := sorted(kept.difference(old.variables)):
        raise ServiceError(
            f"{head}. The proof of the upgrade assumes that `{lacking[0]}` keeps its value, but "
            "that was never stored; build the module again"
        )
    _compare(name, old.admitted[last], settings)
    founding = {k: v for k, v in founding.items() if not k.startswith((_MAY_RETURN, _LOCKED_OUT))}
    return msgspec.structs.replace(
        _with_new_types(declaration, upgrade, old),
        versions=(*old.versions, own),
        admitted={own: settings}
        | ({last: old.admitted[last]} if upgrade.proved == "rolling" and not gap else {}),
        variables=variables,
        founding=founding,
        removed=(*old.removed, *(one for one in old.variables if one not in variables)),
    ), True


def with_way_back(declaration: Declaration, before: Identity, after: Identity) -> Identity:
    """Return the identity `after`, to which the previous version can return if that is proved."""
    *earlier, newest = after.versions
    if not earlier or earlier[-1] in after.admitted or len(earlier) in overrides(after):
        return after
    upgrade = upgrade_from(declaration.module, earlier[-1])
    if upgrade is None or upgrade.proved != "rolling" or not upgrade.rollback:
        return after
    settings = before.admitted.get(earlier[-1], after.admitted[newest])
    founding = {_MAY_RETURN + earlier[-1]: settings} | after.founding
    return msgspec.structs.replace(after, founding=founding)


def is_superseded(declaration: Declaration, stored: Identity) -> bool:
    """Whether a newer version than this module's has started, and has not been locked out."""
    own = declaration.module.SPEC_SHA256
    is_earlier = own in stored.versions and own != stored.versions[-1]
    return is_earlier and _LOCKED_OUT not in stored.founding


def check_still_admitted(declaration: Declaration, stored: Identity) -> None:
    """Raise `ServiceError` if another version has locked a running node out. It must not return."""
    own = declaration.module.SPEC_SHA256
    if stored.founding.get(_LOCKED_OUT) == own:
        raise ServiceError(
            f"{declaration.name}: it has been rolled back to version {stored.versions[-2][:12]} of "
            "the spec, which cannot share its tables with this one; stop all nodes to upgrade again"
        )
    if own not in stored.admitted and _MAY_RETURN + own in stored.founding:
        raise ServiceError(
            f"{declaration.name}: version {stored.versions[-1][:12]} of the spec cannot share its "
            "tables with this one; use the newer module, or stop all nodes to roll back"
        )


def without_settings(identity: Identity) -> Identity:
    """Return an identity for which `admit` compares versions, and no parameters or constants."""
    return msgspec.structs.replace(identity, admitted=dict.fromkeys(identity.admitted, "{}"))


def check_group(declaration: Declaration, stored: Identity) -> None:
    """Raise `ServiceError` if a group is asked for, and the state is not that group's."""
    found = stored.founding.get(_GROUP)
    if declaration.group not in (None, found):
        owner = "a service without groups" if found is None else f"the group `{found}`"
        raise ServiceError(
            f"{declaration.label}: its URL leads to the state of {owner}; give each group its own "
            "file, database, schema or cluster"
        )


def check_unmapped(stored: Identity) -> None:
    """Raise `ServiceError` if a database's URL alone does not lead to the whole state."""
    if stored.is_mapped:
        names = ", ".join(f"`{name}`" for name in stored.mapped_variables)
        raise ServiceError(
            f"{stored.service}: it keeps {names} in the application's tables; in place of the "
            "database's URL, give the `Tables` that its nodes use, or tables:MODULE:NAME"
        )


def needs_override(declaration: Declaration, stored: Identity) -> bool:
    """Whether a module may use a place only with an override. Raises `ServiceError` if never."""
    overriding = copy(declaration)
    overriding.override = ""
    identity, _ = admit(overriding, stored.text, None)
    return overrides(identity) != overrides(stored)


def overrides(identity: Identity) -> dict[int, str]:
    """Return the records of the upgrades without a proof, by the new version's position."""
    keys = {at: f"{_UNPROVED}{at}" for at in range(len(identity.versions))}
    return {at: identity.founding[key] for at, key in keys.items() if key in identity.founding}


def _history(identity: Identity) -> tuple[str, ...]:
    """Return the versions before the present one that the proof of an upgrade must cover.

    An override has assumed that the state is one which its version could have reached alone. Later
    proofs rest on the same assumption, or none could ever be accepted again.
    """
    return identity.versions[max(overrides(identity), default=0) : -1]


def _gap_in_proof(upgrade: Upgrade, old: Identity) -> str | None:
    """Return advice if no proof covers an upgrade of some state."""
    if upgrade.proved is None:
        return "Prove the upgrade with `accordant build NEW --from OLD`"
    if missing := [one[:12] for one in _history(old) if one not in upgrade.earlier]:
        return (
            f"The proof of the upgrade omits the state's earlier versions ({', '.join(missing)}); "
            "build with one `--from` for each version, the oldest first"
        )
    return None


def _is_revert(name: str, upgrade: Upgrade, old: Identity) -> bool:
    """Whether a module with the hash of the previous version is the next version.

    If v3 goes back to the code of v1, it has the hash of v1. It must still be recorded, since its
    proof may exclude v2, and v4 will upgrade from it. Its proof covers the state's whole history,
    and that of a node which merely restarts does not.
    """
    *earlier, last = old.versions
    if upgrade.proved is not None and Counter(_history(old)) <= Counter(upgrade.earlier):
        return True
    # A migration must not be skipped, unless it has led to the previous version.
    return upgrade.has_statements(name) and earlier[-2:-1] != [last]


def _with_new_types(declaration: Declaration, upgrade: Upgrade, old: Identity) -> Identity:
    """Return an identity that records how the upgrade changes the stored types."""
    name = declaration.name
    if name not in upgrade.changed_services:
        return old
    role = upgrade.old.ROLES[name]
    shapes = upgrade.up.source.variables(role)
    changed: dict[str, dict[str, Fields]] = {}
    for variable in (one for one in stored_variables(declaration) if one in old.variables):
        before, after = shapes[role.VARIABLES[variable]], declaration.variables[variable]
        recorded = old.records_of(variable)
        if variable not in upgrade.kept(name):  # the migration writes all of its rows
            changed[variable] = {}
        elif stored_values.differ(before, after):
            try:
                changed[variable] = stored_values.grown(declaration.module, before, after, recorded)
            except CodecError as error:
                raise ServiceError(
                    f"{name}: the type of `{variable}` cannot grow, since {error}; "
                    "rename one, and convert the variable in `on upgrade`"
                ) from None
    if not changed:
        return old
    records = {variable: old.records_of(variable) for variable in old.variables} | changed
    kept = {variable: paths for variable, paths in records.items() if paths}
    return msgspec.structs.replace(old, records=kept)


def _founding(declaration: Declaration, old: Identity) -> dict[str, str]:
    """Return the `founding` of an identity with the caller's added; refuse a contradiction.

    A caller's instances are only compared, since a restored state may be older than their record.
    """
    name = declaration.name
    founding = dict(old.founding)
    for what, given in declaration.founding.items():
        if not what.startswith(INSTANCE_OF):
            if founding.setdefault(what, given) != given:
                raise ServiceError(
                    f"{name}: its state belongs to another cluster ({what}: {founding[what]}, and "
                    f"here {given}); use that cluster's file, or another URL"
                )
        elif founding.get(what, given) != given:
            raise ServiceError(
                f"{name} is now used with {described(founding[what])} for the {what}, and this "
                f"node has {described(given)}; restart it with the services of the other nodes"
            )
    return founding


def parse_identity(name: str, stored: str | bytes) -> Identity:
    """Return the identity that the service `name` has stored. Raises `ServiceError`."""
    try:
        if (found := json.loads(stored)["format"]) in range(1, LOCKING_FORMAT + 1):
            return msgspec.json.decode(stored, type=Identity)
    except ValueError, TypeError, KeyError, msgspec.DecodeError:
        raise ServiceError(f"{name}: its stored identity is damaged; restore a backup") from None
    raise ServiceError(
        f"{name}: its state has the format {found}, and this version of Accordant supports only "
        f"1 to {LOCKING_FORMAT}; install a newer one"
    )


def _compare(name: str, stored: str, given: str) -> None:
    """Refuse other values. Parameters and constants of one name have one value in all versions."""
    before, after = json.loads(stored), json.loads(given)
    for key in sorted(before.keys() & after.keys()):
        if before[key] != after[key]:
            raise ServiceError(
                f"{name}: its state was made with `{key}` = {json.dumps(before[key]):.200}, and "
                f"this node has {json.dumps(after[key]):.200}; give all nodes the same value"
            )
