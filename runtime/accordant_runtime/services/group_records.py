"""Which instance each group's name stands for (docs/reference/runtime/running-services.md#groups).

The proof assumes that `Store[a]` is the same state for all nodes, and not the state of `Store[b]`.
The second holds because a state stores its group's name (identity.py). For the first, a node writes
the group's instance into the identities of *witnesses* before its first call to that group. These
are the entries of deployment.py, under labels such as `Store.a`. Each write is atomic and refuses a
contradiction. So two nodes cannot use different instances under one name if they share a witness.

The witnesses are the plain services that the node calls. If every caller of `Store` calls one of
them, such as a `Directory`, all nodes share it, and the guarantee is complete. Otherwise the other
groups are witnesses too, as far as the node can reach them.
"""

from collections.abc import Collection, Mapping
from typing import Final

from msgspec.structs import replace

from accordant_runtime.calls import Calls
from accordant_runtime.contract import Module
from accordant_runtime.groups import grouped_services, service_of
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.deployment import how_to_rebind
from accordant_runtime.services.identity import INSTANCE_OF, Identity, described

THIS_NODE: Final = "this node"
"""The witness that stands for the node's data directory."""


class Contradiction(ServiceError):
    """Two witnesses have different instances for a `label`."""

    def __init__(self, label: str, message: str) -> None:
        super().__init__(message)
        self.label = label


def common_services(module: Module, service: str) -> set[str]:
    """Return the plain services that every role calls which calls `service`."""
    sites = Calls(module).sites.values()
    common = {site.service for site in sites}.difference(grouped_services(module))
    for role in {site.role for site in sites if site.service == service}:
        common &= {site.service for site in sites if site.role == role}
    return common


class GroupRecords:
    """The instances that one node has found recorded, which never contradict each other.

    `services` are those of the node's version. `rebind` has the instances to disregard, by label,
    and `replaced` the labels for which one has been found.
    """

    def __init__(self, services: Collection[str], rebind: Mapping[str, str]) -> None:
        self._services = services
        self._rebind = rebind
        self.replaced: set[str] = set()
        self._records: dict[str, dict[str, str]] = {}  # by witness, and then by label

    def learn(self, witness: str, entries: Mapping[str, str]) -> None:
        """Take the `Identity.founding` of a witness. Raises `Contradiction`."""
        record = self._instances(entries)
        for other, known in self._records.items():
            for label in sorted(record.keys() & known.keys()):
                if other != witness and record[label] != known[label]:
                    raise _contradiction(label, {other: known[label], witness: record[label]})
        self._records[witness] = record

    def forget(self, witness: str) -> None:
        """Disregard a group that could not be opened."""
        self._records.pop(witness, None)

    def instance(self, witness: str, label: str) -> str | None:
        """Return the instance that a witness is known to have recorded for a label."""
        return self._records.get(witness, {}).get(label)

    def witness_of(self, label: str) -> str | None:
        """Return a witness that has recorded a group, other than the group itself."""
        witnesses = (one for one, record in self._records.items() if label in record)
        return next((one for one in witnesses if one != label), None)

    def check_unused(self, label: str) -> None:
        """Raise `Contradiction` if a group whose place is empty has had a state."""
        if (witness := self.witness_of(label)) is not None:
            raise _contradiction(label, {witness: self._records[witness][label], label: None})

    def added(self, witness: str, identity: Identity, instances: Mapping[str, str]) -> Identity:
        """Return a witness's identity with more instances; from any thread. `Contradiction`."""
        record = self._instances(identity.founding)
        entries = dict(identity.founding)
        for label, instance in instances.items():
            if record.get(label, instance) != instance:
                raise _contradiction(label, {witness: record[label], label: instance})
            entries[INSTANCE_OF + label] = instance
        return replace(identity, founding=entries)

    def _instances(self, entries: Mapping[str, str]) -> dict[str, str]:
        found = {}
        for key, instance in entries.items():
            label = key.removeprefix(INSTANCE_OF)
            if key == label or service_of(label) not in self._services:
                continue
            if self._rebind.get(label) == instance:
                self.replaced.add(label)
            else:
                found[label] = instance
        return found


def _contradiction(label: str, claims: Mapping[str, str | None]) -> Contradiction:
    """`claims` has two instances by witness. The label's own is the one that its URL leads to."""
    first, second = sorted(claims, key=lambda witness: witness == label)
    other = "its URL leads to" if second == label else f"{second} has recorded"
    return Contradiction(
        label,
        f"{label}: {first} has recorded {described(claims[first])} for it, but {other} "
        f"{described(claims[second])}. Give all nodes the same URLs, and a new group a new name. "
        f"{how_to_rebind(label, str(claims[first]))}",
    )
