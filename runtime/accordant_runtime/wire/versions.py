"""Messages between versions of a spec. Only the newer node converts, in both directions.

Inside a node, the kind of a frame in an older version's encoding is shifted beyond the 16 bits of
the wire. So a frame that waits anywhere is still decoded correctly after its sender has upgraded.

A message that the receiver's version cannot represent is discarded. On a durable link it must keep
its number, so the sender puts a `SKIP` frame in its place.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Final

import msgspec

from accordant_runtime.codec import Codec
from accordant_runtime.contract import Link, Message, Module, NodeId, links
from accordant_runtime.conversion import Conversion
from accordant_runtime.large_values import fingerprint
from accordant_runtime.versions import other_versions
from accordant_runtime.wire.fragments import Large
from accordant_runtime.wire.frames import FIRST_MESSAGE, FrameError, FrameReader, frame, head
from accordant_runtime.wire.messages import Body, MessageCodec

VERSION: Final = 1 << 16
"""What a kind is shifted by, times the position of its version in the module's table, from 1."""

SKIP: Final = 0
"""The kind of a frame, within a run of a durable link, that stands for a discarded message."""


class Discarded(FrameError):
    """A message has no counterpart in the receiver's version; `record` is for its trace."""

    reason = "version"

    def __init__(self, record: dict[str, Any]) -> None:
        super().__init__("a message of another version that this version cannot represent")
        self.record = record


def discarded(module: Module, message: Message) -> Discarded:
    """Return the error for a message of `module`."""
    data = Codec(module, fingerprint).encode_message(message)
    return Discarded({"version": module.SPEC_SHA256, "message": data})


def skipped(body: bytes) -> FrameError:
    """Return what a `SKIP` frame stands for, or why it is malformed."""
    try:
        record = msgspec.json.decode(body, type=dict[str, Any])
        return Discarded({"version": record["version"], "message": record["message"]})
    except msgspec.DecodeError, KeyError, ValueError, RecursionError:
        return FrameError("a malformed placeholder for a discarded message")


def kinds(module: Module, wanted: Callable[[Link], bool]) -> frozenset[int]:
    """Return the kinds of the messages on the `wanted` links, in all versions that `module` has."""
    found: set[int] = set()
    for number, version in enumerate([module, *(u.old for u in other_versions(module).values())]):
        table = links(version)
        classes = enumerate(version.MESSAGES.values(), number * VERSION + FIRST_MESSAGE)
        found |= {kind for kind, class_ in classes if class_ in table and wanted(table[class_])}
    return frozenset(found)


def frames(parts: Iterable[bytes]) -> Iterator[tuple[int, bytes]]:
    """Yield the kinds and bodies of whole frames."""
    return FrameReader(2**32).feed(b"".join(parts))


def whole(data: bytes | Large) -> bytes:
    """Return an encoded message as one frame, as it is within a run."""
    return data if isinstance(data, bytes) else b"".join((head(data.kind, data.size), *data.parts))


class VersionedCodec(MessageCodec):
    """A codec that also has the earlier versions of its module, by their `SPEC_SHA256`."""

    def __init__(self, module: Module, nodes: Mapping[NodeId, str], own: NodeId, **limits: int):
        super().__init__(module, nodes, own=own, **limits)
        self._roles, self._own, self._limits = nodes, own, limits
        self._modules = {module.SPEC_SHA256: module}
        self._modules |= {sha256: upgrade.old for sha256, upgrade in other_versions(module).items()}
        self._order = list(self._modules)
        self._codecs: dict[str, MessageCodec] = {}
        self._conversions: dict[tuple[str, str], Callable[[Message], Message | None]] = {}

    def shift(self, version: str) -> int:
        """Return what is added to the kinds of a version's frames."""
        return self._order.index(version) * VERSION

    def of(self, version: str) -> MessageCodec:
        """Return the plain codec of a version."""
        if version not in self._codecs:
            module = self._modules[version]
            self._codecs[version] = MessageCodec(module, self._roles, own=self._own, **self._limits)
        return self._codecs[version]

    def decode(self, kind: int, body: Body, sender: NodeId | None = None) -> Message:
        """Return the message of a frame in this node's version; it may raise `Discarded`."""
        if kind < VERSION:
            return super().decode(kind, body, sender)
        version = self._order[kind // VERSION]
        message = self.of(version).decode(kind % VERSION, body, sender)
        converted = self._conversion(version, self._order[0])(message)
        if converted is None:
            raise discarded(self._modules[version], message)
        return converted

    def convert(self, message: Message, source: str, target: str, peer: NodeId) -> Message | None:
        """Return a message as a peer of the version `target` gets it; None if it is discarded."""
        converted, module = self._conversion(source, target)(message), self._modules[target]
        ways = None if target == self._order[0] else module.SENDS[self._roles[self._own]]
        if converted is not None and ways is not None:
            # An older node has no handler for it, and would close the connection
            # (sender_checks.py).
            role = self._roles[peer]
            if not any(
                to == role and module.MESSAGES[name] is type(converted) for name, to in ways
            ):
                return None
        return converted

    def translate(self, parts: Iterable[bytes], source: str, target: str, peer: NodeId) -> bytes:
        """Return the frames of a run in another version."""
        decode, encode = self.of(source).decode, self.of(target).encode
        found = []
        for kind, body in frames(parts):
            message = decode(kind, body)
            converted = self.convert(message, source, target, peer)
            if converted is None:
                record = discarded(self._modules[source], message).record
                found.append(frame(SKIP, msgspec.json.encode(record)))
            else:
                found.append(whole(encode(converted)))
        return b"".join(found)

    def _conversion(self, source: str, target: str) -> Callable[[Message], Message | None]:
        if (source, target) not in self._conversions:
            one, other = self._modules[source], self._modules[target]
            self._conversions[source, target] = message_conversion(one, other)
        return self._conversions[source, target]


def message_conversion(source: Module, target: Module) -> Conversion:
    """Return the conversion of the messages that are on durable links in both versions or none."""
    ours, theirs = links(source), links(target)
    pairs = {
        class_: other
        for name, class_ in source.MESSAGES.items()
        if (other := target.MESSAGES.get(name)) is not None
        and ours.get(class_, Link()).durable == theirs.get(other, Link()).durable
    }
    return Conversion(source, target, pairs)


def message_codec(
    module: Module, nodes: Mapping[NodeId, str], *, own: NodeId, **limits: int
) -> MessageCodec:
    """Return the codec of a node: a `VersionedCodec` if its module has earlier versions."""
    if other_versions(module):
        return VersionedCodec(module, nodes, own, **limits)
    return MessageCodec(module, nodes, own=own, **limits)
