"""Trace validation for clusters whose nodes run different versions.

A trace has each step in the types of the version that took it, and a received message after its
conversion. The check runs on the composition of the versions (`simulation/mixed.py`).
"""

import json
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from random import Random
from typing import Any

from accordant_runtime.codec import Codec, CodecError, Json
from accordant_runtime.constants import complete_cluster, draw_constants
from accordant_runtime.contract import Message, NodeId, shared_fields
from accordant_runtime.conversion import is_alike
from accordant_runtime.simulation.links import InFlight
from accordant_runtime.simulation.mixed import Mixture
from accordant_runtime.step import Deliver
from accordant_runtime.versions import cluster_fields, convert_constants


@dataclass(slots=True)
class Incarnation:
    """The version of an incarnation in the trace at `path`, and the times of its records."""

    path: Path
    sha256: str
    start: int
    end: int


def incarnations(path: Path) -> list[Incarnation]:
    """Skim a trace. Malformed records are skipped here; the reader reports them."""
    found: list[Incarnation] = []
    with suppress(OSError), path.open("rb") as file:
        for line in file:
            if b'"begin"' in line or line.startswith(b'{"batch"'):
                with suppress(ValueError, RecursionError):
                    match json.loads(line):
                        case {"begin": {"spec_sha256": str(sha256)} as begin}:
                            time = begin["time"] if isinstance(begin.get("time"), int) else 0
                            found.append(Incarnation(path, sha256, time, time))
                        case {"batch": _, "time": int(time)} if found:
                            found[-1].end = time
    return found


def composed_cluster(mixture: Mixture, clusters: Mapping[int, Any]) -> Any:
    """Return the composition's `Cluster` for those of the versions. Raises `ValueError`."""
    plain, found = mixture.plain, dict[str, Any]()
    for index, cluster in clusters.items():
        version = mixture.versions[index]
        names = {other: name for name, other in version.names("variable").items()}
        _merge(found, cluster_fields(version.module, plain, version.lift, cluster, names))
    shared = {name: found.pop(f) for name, f in shared_fields(plain).items() if f in found}
    for name, field in plain.CLUSTER_FIELDS.items():
        if field not in found:
            raise ValueError(f"no trace has a value for `{name}`")
    return complete_cluster(plain, found, shared)


def composed_constants(
    mixture: Mixture, role: str, constants: Mapping[int, Mapping[str, object]], first: int
) -> dict[str, object]:
    """Return a node's constants for those of its versions. Raises `ValueError`.

    The node first starts in the version `first`.
    """
    class_, found = mixture.plain.ROLES[role], dict[str, object]()
    for index, given in constants.items():
        version = mixture.versions[index]
        names = {other: name for name, other in version.names("variable", role).items()}
        own = version.module.ROLES[role]
        _merge(found, convert_constants(own, class_, version.lift, given, names))
    declared = mixture.versions[0].lift.target.constants(class_)
    for index, change in enumerate(mixture.changes):
        if (born := class_.VARIABLES.get(change.born)) in declared:
            found[born] = first > index
    return found


def completed(
    mixture: Mixture, cluster: Any, constants: Mapping[NodeId, Mapping[str, object]]
) -> Mapping[NodeId, Mapping[str, object]]:
    """Add some values for the constants of versions that a node never ran."""
    return draw_constants(mixture.plain, cluster, constants, Random(0))


def _merge(found: dict[str, Any], more: Mapping[str, Any]) -> None:
    for name, value in more.items():
        if found.setdefault(name, value) != value:
            raise ValueError(f"the versions have different values for `{name}`")


class Deliveries:
    """Finds the message that was sent, for one that was recorded after its conversion."""

    def __init__(self, mixture: Mixture, in_flight: InFlight) -> None:
        self._mixture = mixture
        self._in_flight = in_flight
        self._codecs = [Codec(version.module) for version in mixture.versions]
        self._originals: dict[tuple[int, NodeId, NodeId, Message], Message] = {}
        self._changed = {
            class_
            for version in mixture.versions
            for name, other in version.names("message").items()
            if not is_alike(
                version.lift.source.of_class(version.module.MESSAGES[name]),
                version.lift.target.of_class(class_ := mixture.plain.MESSAGES[other]),
            )
        }

    def as_received(self, message: Message, version: int) -> Message | None:
        """Return what remains of a message when a version receives it."""
        received = self._mixture.received(message, version)
        return None if received is None else self._mixture.versions[version].lift(received)

    def sent(self, sender: NodeId, receiver: NodeId, message: Message) -> Iterator[Message]:
        """Note a send; yield the other forms in which its delivery may be recorded."""
        for version in range(len(self._mixture.versions)) if type(message) in self._changed else ():
            if (seen := self.as_received(message, version)) not in (None, message):
                self._originals[version, sender, receiver, seen] = message
                yield seen

    def resolve(self, step: Deliver, version: int) -> Deliver:
        """Return a recorded delivery with the message as it was sent, if it was."""
        seen = step.message
        if type(seen) not in self._changed:
            return step
        if self._in_flight.link(seen).once:
            copies = self._in_flight.copies(step)
            found = next((m for m in copies if self.as_received(m, version) == seen), seen)
        else:
            found = self._originals.get((version, step.sender, step.node, seen), seen)
        return replace(step, message=found)

    def sends(self, effects: Iterable[Json], version: int, step: Deliver) -> bool:
        """Whether the recorded effects of a version send the message of a recorded delivery."""
        own = self._mixture.versions[version]
        codec = self._codecs[version]
        for effect in effects:
            if isinstance(effect, dict) and effect.get("to") == step.node:
                try:
                    message = own.lift(
                        codec.decode_message(own.module.MESSAGES, effect.get("send"))
                    )
                except CodecError:
                    continue
                forms = (self.as_received(message, v) for v in range(len(self._mixture.versions)))
                if step.message in (message, *forms):
                    return True
        return False
