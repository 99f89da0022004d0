"""Which instances of a spec's services belong together.

Each service that stores an identity records there the instance of every service that it has been
used with, directly or through a third one. A node writes that record to all of its services before
its first call. Each write is atomic and refuses a contradiction, and all nodes write in the order
of the services' names. So of two nodes that contradict each other, the first service that they
share admits only one, and a node that crashes between two writes has not made a call yet.

The record is a part of `Identity.founding`, whose unknown entries every release keeps.

See docs/reference/runtime/running-services.md.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final

from msgspec.structs import replace

from accordant_runtime.services.connection import ADAPTED, ServiceError
from accordant_runtime.services.identity import INSTANCE_OF, Identity, described
from accordant_runtime.services.places import is_adapter

_HAS_URL: Final = "URL given for "
"""With a service's name, the entry which says that some node was told where that service runs."""


class Deployment:
    """What one starting node knows of the instances that belong together.

    `services` are all that the node's version has, and `named` has the URLs and adapters that it
    was given. `rebind` has the instances whose records are to be replaced, by service, and
    `replaced` the services for which such a record has been found.
    """

    def __init__(
        self, services: Collection[str], named: Mapping[str, object], rebind: Mapping[str, str]
    ) -> None:
        self._services = services
        self._named = named
        self._rebind = rebind
        self.replaced: set[str] = set()
        self._own: dict[str, str | None] = {}
        self._stored: dict[str, Identity] = {}

    def found(self, service: str, instance: str | None, identity: Identity | None = None) -> None:
        """Learn what the node's place for a service has; `instance` is None if it has no state."""
        self._own[service] = instance
        if identity is not None:
            self._stored[service] = identity

    def found_groups(self, identities: Mapping[str, Identity]) -> None:
        """Learn what some groups have recorded of the plain services (group_records.py)."""
        self._stored.update(identities)

    @property
    def has_records(self) -> bool:
        """Whether an identity has been found."""
        return bool(self._stored)

    def has_state(self, service: str) -> bool:
        """Whether a state or an adapter was `found` for a service."""
        return self._own[service] is not None

    def check(self) -> None:
        """Raise `ServiceError` unless all that was found belongs together."""
        self._instances()
        for service, instance in self._own.items():
            if instance is None and service not in self._named:
                self._check_stand_in(service)

    def recorded(self, identity: Identity) -> Identity:
        """Return an identity with all that is known; `ServiceError` if it contradicts that."""
        entries = dict(identity.founding)
        for name, instance in self._rebind.items():
            if entries.get(INSTANCE_OF + name) == instance:
                del entries[INSTANCE_OF + name]
                self.replaced.add(name)
        if len(self._own) > 1:
            entries |= {INSTANCE_OF + name: one for name, one in self._instances(identity).items()}
        for name, place in self._named.items():
            if name not in self._own:
                entries[_HAS_URL + name] = "yes"
                if is_adapter(place):  # the instance behind a URL is known only to its callers
                    entries.setdefault(INSTANCE_OF + name, ADAPTED)
        return replace(identity, founding=entries)

    def _instances(self, *more: Identity) -> dict[str, str]:
        """Return the instance of each service, as far as it is known. Raises `ServiceError`."""
        instances = {name: one for name, one in self._own.items() if one is not None}
        witnesses: dict[str, str] = {}
        for identity in (*self._stored.values(), *more):
            for name, instance in self._record(identity).items():
                if name in self._own and self._own[name] != instance:
                    other = f"this node has {described(self._own[name])}"
                    if name not in self._named:
                        other = f"this node was given no `--service {name}=…`"
                    raise _mixed(identity.service, name, instance, other)
                if instances.setdefault(name, instance) != instance:
                    other = f"{witnesses[name]} with {described(instances[name])}"
                    raise _mixed(identity.service, name, instance, other)
                witnesses.setdefault(name, identity.service)
        return instances

    def _record(self, identity: Identity) -> dict[str, str]:
        """Return an identity's record, without the services that only other versions have."""
        found = ((name, identity.founding.get(INSTANCE_OF + name)) for name in self._services)
        return {name: one for name, one in found if one and not self._is_replaced(name, one)}

    def _is_replaced(self, service: str, instance: str) -> bool:
        return self._rebind.get(service) == instance

    def _check_stand_in(self, service: str) -> None:
        """Refuse to create the default SQLite file if the service probably runs elsewhere."""
        for name, identity in self._stored.items():
            if _HAS_URL + service in identity.founding:
                reason = f"another node that uses this {name} was told where {service} runs"
            elif name in self._named and INSTANCE_OF + name not in identity.founding:
                reason = f"{name} is from an earlier Accordant, which kept no record of {service}"
            else:
                continue
            raise ServiceError(
                f"{service} has no URL, and no new SQLite file is made for it, since {reason}. "
                f"Give the same as the other nodes have, with `--service {service}=URL` or in "
                "`services`; for a new file, that is sqlite:///FILE"
            )


def how_to_rebind(service: str, instance: str) -> str:
    """Return the advice for replacing an instance on purpose."""
    return (
        f"To replace it on purpose, stop the nodes that use it, and start them with `--rebind "
        f'{service}={instance}` or `HostOptions(rebind={{"{service}": "{instance}"}})`'
    )


def _mixed(witness: str, service: str, instance: str, other: str) -> ServiceError:
    return ServiceError(
        f"{service}: this {witness} has been used with {described(instance)} for {service}, but "
        f"{other}. Give all nodes the same services; check where {service} and {witness} run. "
        f"{how_to_rebind(service, instance)}"
    )
