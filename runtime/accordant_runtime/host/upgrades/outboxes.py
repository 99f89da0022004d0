"""The outboxes of durable links across versions.

A proof converts a message when it is delivered, for the version that its receiver has then. So a
migration leaves the outboxes in the encoding in which they were sent, notes which version that is,
and each run is converted when it is transmitted. Only a rollback must rewrite them, since the older
module cannot read them.
"""

from collections.abc import Mapping
from typing import Any, Final

from accordant_runtime.contract import Module, NodeId
from accordant_runtime.host.network.outgoing import OUTBOX, Packer, Run
from accordant_runtime.host.network.peers import Peers
from accordant_runtime.versions import MigrationError, Upgrade, other_versions
from accordant_runtime.wire.frames import FrameError
from accordant_runtime.wire.versions import VersionedCodec, frames, message_conversion, whole

SENT_IN: Final = "sent in"
"""The note with triples of a peer, a number and a version: that of its runs below the number."""

_UNLIMITED: Final = 2**32 - 16


def _version(notes: Mapping[Any, Any], peer: NodeId, first: int, own: str) -> str:
    found = (version for id, end, version in notes.get(SENT_IN, ()) if id == peer and first < end)
    return next(found, own)


def convert_outboxes(
    notes: dict[Any, Any],
    upgrade: Upgrade,
    roles: Mapping[NodeId, str],
    own: NodeId,
    *,
    forward: bool,
) -> None:
    """Change the notes of a node for its other version; `MigrationError` if that would lose any."""
    keys = [key for key in notes if isinstance(key, str) and key.startswith(f"{OUTBOX} ")]
    source, target = (upgrade.old, upgrade.new) if forward else (upgrade.new, upgrade.old)
    codec = VersionedCodec(upgrade.new, roles, own, message_limit=_UNLIMITED)
    packer = Packer(source, codec.of(source.SPEC_SHA256).encode)
    convert, ends = message_conversion(source, target), dict[tuple[NodeId, str], int]()
    for key in keys:
        peer, _, number = key.partition(" ")[2].rpartition(" ")
        note, first = notes[key], int(number)
        if peer == own:
            if (message := convert(packer.restored(note))) is None:
                del notes[key]
            else:
                notes[key] = Packer(target, codec.encode).stored(message)
            continue
        version = _version(notes, peer, first, source.SPEC_SHA256)
        try:
            if isinstance(note[0], str):  # stored by its fields, whose classes are going away
                notes[key] = note = 1, whole(packer.encode(packer.restored(note)))
            if not forward and version == source.SPEC_SHA256:
                notes[key] = note[0], _older(codec, upgrade, peer, note[1])
                continue
        except FrameError as error:
            raise MigrationError(f"its outbox to {peer} has {error}") from None
        # An upgrade back to earlier code has that hash, but its proof treats it as a new version.
        if not forward and version == target.SPEC_SHA256:
            continue
        if forward and version not in other_versions(target):
            raise MigrationError(
                f"its outbox to {peer} still has messages of the version {version[:12]}. Run the "
                f"previous module until {peer} has them, and stop the node with SIGTERM"
            )
        ends[peer, version] = max(ends.get((peer, version), 0), first + note[0])
    notes.pop(SENT_IN, None)
    if ends:
        notes[SENT_IN] = tuple(sorted((peer, end, sha) for (peer, sha), end in ends.items()))


def _older(codec: VersionedCodec, upgrade: Upgrade, peer: NodeId, data: bytes) -> bytes:
    """Return a run in the old version, if that loses nothing: its receiver may be of the new."""
    new, found = upgrade.new.SPEC_SHA256, []
    for kind, body in frames([data]):
        message = codec.decode(kind, body)
        older = codec.convert(message, new, upgrade.sha256, peer)
        if older is None or upgrade.up(older) != message:
            raise UndeliveredMessages(
                f"its outbox to {peer} has a message {type(message).__name__} that the older "
                f"version cannot represent. Run the node without new requests until {peer} has "
                "acknowledged it, stop the node with SIGTERM, and try again"
            )
        found.append(whole(codec.of(upgrade.sha256).encode(older)))
    return b"".join(found)


class UndeliveredMessages(MigrationError):
    """A rollback has to wait for a peer to acknowledge messages."""


class RunTranslator:
    """Converts the runs of a node's outboxes for the versions of its peers."""

    def __init__(self, module: Module, notes: Mapping[Any, Any], peers: Peers) -> None:
        self._own = module.SPEC_SHA256
        self._notes = {SENT_IN: notes.get(SENT_IN, ())}
        self._peers = peers
        self._blocked: dict[NodeId, object] = {}  # the connection on which a link cannot continue

    def __call__(self, peer: NodeId, run: Run) -> Run | None:
        """Return a run as it is transmitted to a peer.

        None if it has to wait for the peer's upgrade.
        """
        member, dialects = self._peers.members[peer], self._peers.dialects
        source = _version(self._notes, peer, run.first, self._own)
        target = self._own if member.dialect is None else member.dialect.version
        if source == target:
            return run
        if self._blocked.get(peer) is member.connection:
            return None
        try:
            data = dialects.codec.translate(run.parts, source, target, peer)
        except FrameError as error:
            self._blocked[peer] = member.connection
            warn = self._peers.logger.warning
            warn("link waits for the peer's upgrade", peer=peer, reason=str(error))
            return None
        return run._replace(parts=(data,))
