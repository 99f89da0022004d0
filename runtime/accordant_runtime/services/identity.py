"""Whose state a place holds, and which versions of the spec may use it (docs/databases.md).

A proved upgrade only adds or removes a service's variables and operations, so no stored value is
ever converted: a migration replaces the identity, and added variables have their initial values.
"""

from __future__ import annotations

import json
from typing import Final
from uuid import uuid4

import msgspec

from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.versions import upgrade_from

FORMAT: Final = 1


class Identity(msgspec.Struct, frozen=True):
    """What is stored beside a service's state.

    `versions` are the hashes of all versions that it has had, the newest last. `admitted` has the
    `Declaration.settings` of those that may use it now. `variables` are those of the newest one,
    and `removed` those that only earlier ones had. `founding` has that of all its callers.
    """

    format: int
    protocol: str
    service: str
    instance: str
    versions: tuple[str, ...]
    admitted: dict[str, str]
    variables: tuple[str, ...]
    removed: tuple[str, ...] = ()
    founding: dict[str, str] = {}

    @property
    def text(self) -> str:
        """The identity as JSON."""
        return msgspec.json.encode(self).decode()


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
    old = None if stored is None else _parse(name, stored)
    if old is not None and (old.protocol, old.service) != (module.PROTOCOL, name):
        raise ServiceError(
            f"{name}: its URL leads to the state of {old.protocol}.{old.service}, not of "
            f"{module.PROTOCOL}.{name}; give each service a place of its own"
        )
    if instance is not None and (old is None or old.instance != instance):
        raise ServiceError(
            f"{name}: this node has used the state {instance}, but its URL leads to "
            f"{'no state' if old is None else f'the state {old.instance}'}. Correct the URL or "
            "restore the service; to start again from nothing, delete the data of all nodes too"
        )
    if old is None:
        first = module.PROTOCOL, name, uuid4().hex, (own,), {own: settings}, variables
        return Identity(FORMAT, *first, founding=declaration.founding), True
    founding = declaration.founding | old.founding
    for what, given in declaration.founding.items():
        if founding[what] != given:
            raise ServiceError(
                f"{name}: its state belongs to another cluster ({what}: {founding[what]}, and here "
                f"{given}); use that cluster's file, or another URL"
            )
    if own in old.admitted:
        _compare(name, old.admitted[own], settings)
        return msgspec.structs.replace(old, founding=founding), founding != old.founding
    last = old.versions[-1]
    upgrade = upgrade_from(module, last)
    head = f"{name}: its state belongs to version {last[:12]} of the spec, and this is {own[:12]}"
    if upgrade is None and own in old.versions:
        raise ServiceError(f"{head}, which no proof lets run beside it; use the newer module")
    if upgrade is None or upgrade.proved is None:
        raise ServiceError(
            f"{head}. Prove the upgrade with `accordant build NEW --from OLD` and skip no "
            "version, or use another URL"
        )
    if missing := [one[:12] for one in old.versions[:-1] if one not in upgrade.earlier]:
        raise ServiceError(
            f"{head}. The proof of the upgrade omits the state's earlier versions "
            f"({', '.join(missing)}); build with one `--from` for each version, the oldest first"
        )
    if back := [one for one in variables if one in old.removed]:
        raise ServiceError(f"{head}. An earlier version had a variable `{back[0]}`; rename yours")
    _compare(name, old.admitted[last], settings)
    return msgspec.structs.replace(
        old,
        versions=(*old.versions, own),
        admitted={own: settings}
        | ({last: old.admitted[last]} if upgrade.proved == "rolling" else {}),
        variables=variables,
        founding=founding,
        removed=(*old.removed, *(one for one in old.variables if one not in variables)),
    ), True


def _parse(name: str, stored: str | bytes) -> Identity:
    try:
        if (found := json.loads(stored)["format"]) == FORMAT:
            return msgspec.json.decode(stored, type=Identity)
    except (ValueError, TypeError, KeyError, msgspec.DecodeError):
        raise ServiceError(f"{name}: its stored identity is damaged; restore a backup") from None
    raise ServiceError(
        f"{name}: its state has the format {found}, and this version of Accordant supports only "
        f"{FORMAT}; install a newer one"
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
