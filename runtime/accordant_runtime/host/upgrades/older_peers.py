"""Connections to peers of an earlier version: this node speaks theirs, if that was proved safe.

An older peer knows nothing of this version, so the handshake is entirely in its terms. One that is
dialled refuses our hash and names its own, which the next hello has.

That peer may be upgraded between the two hellos, and two nodes of one version must not talk through
an older one, which would drop fields. So a node refuses the first older hello of each peer. A truly
older peer repeats it, and any other returns to its own hash.
"""

import json
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final, cast

from accordant_runtime.contract import Message, Module, NodeId
from accordant_runtime.host.config import ClusterConfig, ConfigError
from accordant_runtime.host.membership import zero_owner
from accordant_runtime.host.membership.identity import shared
from accordant_runtime.host.network.peer import Peer
from accordant_runtime.host.upgrades.history import earlier_config, history, left
from accordant_runtime.versions import other_versions, upgrade_from
from accordant_runtime.wire.fragments import Large
from accordant_runtime.wire.frames import BYTES, FrameError
from accordant_runtime.wire.messages import MessageCodec
from accordant_runtime.wire.versions import VersionedCodec, frames

AGAIN: Final = "this node has a newer version of the spec, and accepts the next attempt"
_NAMED: Final = ", this node's "
"""What precedes the hash with which a refusal for another version ends."""


@dataclass(frozen=True, slots=True)
class Dialect:
    """An earlier version as a connection speaks it; `shift` is that of its frames' kinds."""

    version: str
    shift: int
    shared: Mapping[str, str]


class Dialects:
    """The earlier versions that a node may talk to; none until `load`."""

    def __init__(self) -> None:
        self._module: Module | None = None
        self._known: dict[str, Dialect] = {}
        self._asked: set[NodeId] = set()
        self._codec: Callable[[], MessageCodec]

    def load(
        self,
        module: Module,
        config: ClusterConfig,
        id: NodeId,
        owners: zero_owner.Owners,
        notes: Mapping[Any, Any],
        codec: Callable[[], MessageCodec],
        logger: Any,
    ) -> None:
        """Prepare the versions of `module`; `codec` returns the node's current one."""
        self._module, self._codec = module, codec
        if unproved := [entry["to"] for entry in history(notes) if "override" in entry]:
            logger.warning("the data has been converted without a proof", to=unproved)
        for version, upgrade in other_versions(module).items():
            if upgrade.proved != "rolling":
                continue
            before, old = left(notes, version), upgrade.old
            try:
                earlier = earlier_config(upgrade, config, id, before.get("cluster"))
                cluster = earlier.cluster(old)
                theirs = json.loads(before["zero"] or "{}") if before else owners
                facts = shared(old, cluster, earlier, theirs)
            except ConfigError as error:
                logger.info("cannot talk to older peers", version=version, reason=str(error))
                continue
            self._known[version] = Dialect(version, self.codec.shift(version), facts)

    @property
    def codec(self) -> VersionedCodec:
        """The node's codec; only a module with earlier versions has such a one."""
        return cast(VersionedCodec, self._codec())

    def of(self, spec: str) -> Dialect | None:
        """Return the dialect for the hash in a hello; None for this version, and unknown ones."""
        upgrade = None if self._module is None else upgrade_from(self._module, spec)
        return None if upgrade is None else self._known.get(upgrade.sha256)

    def named(self, refusal: str) -> str | None:
        """Return the hash with which a refusal ends, if this node can speak that version."""
        spec = refusal.rpartition(_NAMED)[2]
        return spec if self.of(spec) else None

    def believes(self, peer: NodeId) -> bool:
        """Whether to accept a peer's older hello; the first one is refused with `AGAIN`."""
        asked = peer in self._asked
        self._asked.add(peer)
        return asked

    def advice(self, problem: str) -> dict[str, str]:
        """Return a field for the log, if either side has refused the other for its version."""
        if self._module is None or "it runs another version" not in problem:
            return {}
        for upgrade in other_versions(self._module).values():
            if upgrade.sha256 in problem:
                return {"advice": "the upgrade needs a full stop: stop and upgrade all other nodes"}
        return {
            "advice": "harmless in a rolling upgrade, if `connected` follows; otherwise build the "
            "newer module with `accordant build NEW --from OLD`"
        }

    def send(self, peer: Peer, message: Message) -> None:
        """Queue a message for a peer in its version, unless that cannot represent it."""
        assert self._module is not None
        own = self._module.SPEC_SHA256
        version = own if peer.dialect is None else peer.dialect.version
        if (older := self.codec.convert(message, own, version, peer.id)) is not None:
            data = self.codec.of(version).encode(older)
            if isinstance(data, bytes):
                peer.put(data)
            else:
                data.message = message
                peer.put_large(data)

    def switch(self, peer: Peer, dialect: Dialect | None) -> None:
        """Prepare for a connection in another version than the last one.

        Waiting messages are converted. Those in an older encoding have lost fields, so they are
        dropped, as their receiver has restarted anyway.
        """
        waiting, was, peer.dialect = peer.take_back(), peer.dialect, dialect
        for data in waiting if was is None else ():
            with suppress(FrameError):
                if isinstance(data, Large):
                    if data.kind != BYTES:
                        self.send(peer, data.message)
                    continue
                for kind, body in frames([data]):
                    if kind != BYTES:
                        self.send(peer, self.codec.decode(kind, body))
