"""Which instances of a spec's services belong together.

Each service that stores an identity records there the instance of every service that it has been
used with, directly or through a third one. A node writes that record to all of its services before
its first call. Each write is atomic and refuses a contradiction, and all nodes write in the order
of the services' names. So of two nodes that contradict each other, the first service that they
share admits only one, and a node that crashes between two writes has not made a call yet.

The record is a part of `Identity.founding`, whose unknown entries every release keeps.

See docs/reference/runtime/running-services.md.
"""

from collections.abc import Collection, Mapping

from msgspec.structs import replace

from accordant_runtime.services.connection import ADAPTED, ServiceError
from accordant_runtime.services.identity import INSTANCE_OF, Identity, described
from accordant_runtime.services.places import is_adapter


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

    def is_rebound(self, service: str) -> bool:
        """Whether the operator is replacing a service's instance."""
        return service in self._rebind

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
            # The instance behind a URL is known only to its callers.
            if name not in self._own and is_adapter(place):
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
