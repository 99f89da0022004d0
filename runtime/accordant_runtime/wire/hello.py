"""The handshake: both sides say who they are and what they run, before anything else.

The side that dials says hello, and the other one answers with its own or with a refusal. They talk
on only if they run the same version of the same spec, speak the same format, and each is the one
that the other one means. With its hello each says what a proof takes to be the same for all nodes:
who they are, and the parameters. Where two differ in it, both are told in what.
A directory (wire/directory.py) follows, and may change later.
"""

from collections.abc import Mapping
from hashlib import sha256
from typing import Final

import msgspec

from accordant_runtime.contract import NodeId
from accordant_runtime.wire.frames import HELLO, REFUSAL, SHARED, FrameError, frame

FORMAT: Final = 4
"""The version of frames and handshake."""


DISK: Final = "disk"
KNOWN: Final = "known disk"
"""What is said beside that, and is another thing for each: the names of the directory of who says
it, and of the other one's, as it has noted that (storage/disk_ids.py)."""

FOREIGN: Final = (
    "it belongs to another cluster with the same node names, whose data directories are different; "
    "check the addresses in the cluster files"
)
"""Why a peer is refused whose disks are unrelated to this node's."""


LIMIT: Final = 4096
"""The largest hello."""

SHARED_LIMIT: Final = 256 * 1024
"""The largest frame with what nodes share."""

_LONGEST: Final = 300
"""What is longer than so many letters is told by its beginning and its hash."""

_REASON: Final = 1000


class Hello(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """What a node says first; `spec` is the module's `SPEC_SHA256`."""

    format: int
    protocol: str
    spec: str
    sender: NodeId
    receiver: NodeId


_encode = msgspec.msgpack.Encoder().encode
_hello = msgspec.msgpack.Decoder(Hello).decode
_refusal = msgspec.msgpack.Decoder(str).decode
_shared = msgspec.msgpack.Decoder(dict[str, str]).decode


def encode_hello(hello: Hello) -> bytes:
    """Return the frame of a hello."""
    return frame(HELLO, _encode(hello))


def encode_shared(shared: Mapping[str, str]) -> bytes:
    """Return the frame that says what all nodes have to share: by what it is, its value."""
    return frame(SHARED, _encode(briefly(shared)))


def briefly(shared: Mapping[str, str]) -> dict[str, str]:
    """Return what nodes share as a peer receives it."""
    return {name: _brief(value) for name, value in shared.items()}


def _brief(value: str) -> str:
    if len(value) <= _LONGEST:
        return value
    return f"{value[:_LONGEST]}… (SHA-256 {sha256(value.encode()).hexdigest()})"


def decode_shared(kind: int, body: bytes) -> dict[str, str]:
    """Return what a peer shares with all others; `FrameError` if the frame is another one."""
    if kind != SHARED:
        raise FrameError(f"a frame of kind {kind} within the handshake")
    try:
        return _shared(body)
    except (msgspec.DecodeError, ValueError) as error:
        raise FrameError(f"a malformed handshake: {str(error)[:300]}") from None


def difference(own: Mapping[str, str], other: Mapping[str, str]) -> str | None:
    """Return in what a peer differs that has said `other`; None if it has all in common."""
    parts = [
        f"its {name}: {_said(other.get(name))}, this node's: {_said(own.get(name))}"
        for name in (*own, *(other.keys() - own.keys()))
        if other.get(name) != (_brief(own[name]) if name in own else None)
    ]
    return f"it belongs to another cluster: {'; '.join(parts)}" if parts else None


def _said(value: str | None) -> str:
    return "none" if value is None else _brief(value)


def encode_refusal(reason: str) -> bytes:
    """Return the frame that refuses a hello."""
    return frame(REFUSAL, _encode(reason[:_REASON]))


def decode_handshake(kind: int, body: bytes) -> Hello | str:
    """Return the hello of a frame, or the reason of a refusal; `FrameError` if it is neither."""
    try:
        if kind == HELLO:
            return _hello(body)
        if kind == REFUSAL:
            return _refusal(body)[:_REASON]
    except (msgspec.DecodeError, ValueError) as error:
        raise FrameError(f"a malformed handshake: {error}") from None
    raise FrameError(f"a frame of kind {kind} before the handshake")


def objection(own: Hello, other: Hello, dialect: str | None = None) -> str | None:
    """Return why a node that would say `own` to this peer cannot talk to one that says `other`.

    None if it can. `own.receiver` is the peer that is meant; empty for any. `dialect` is the
    hash of an earlier version of the spec that this node speaks too.
    """
    if other.format != own.format:
        return f"it speaks format {other.format}, this node {own.format}"
    if other.protocol != own.protocol:
        return f"it runs the protocol {other.protocol!r:.80}, this node {own.protocol}"
    if other.spec not in (own.spec, dialect):
        return (
            f"it runs another version of {own.protocol}: its spec has the hash "
            f"{other.spec!r:.80}, this node's {own.spec}"
        )
    if other.receiver != own.sender:
        return f"it expected to reach {other.receiver!r:.80}, but this node is {own.sender}"
    if own.receiver and other.sender != own.receiver:
        return f"it is {other.sender!r:.80}, where {own.receiver} was expected"
    return None
