"""The frame in which nodes tell each other who is in the cluster (host/membership/members.py)."""

from collections.abc import Mapping
from typing import Annotated, Any, Final

import msgspec

from accordant_runtime.contract import NodeId
from accordant_runtime.wire.frames import FrameError, frame

DIRECTORY: Final = 14
_Text = Annotated[str, msgspec.Meta(max_length=300)]


class Entry(msgspec.Struct, frozen=True, omit_defaults=True):
    """What is known of one node. Empty texts are unknown.

    `address` is the first that was learned, until the node announces another with a greater
    `moved`. `join` is false for a founder. `disk` is only sent, and `constants` are only stored.
    """

    role: _Text
    address: _Text = ""
    clients: _Text = ""
    moved: Annotated[int, msgspec.Meta(ge=0, le=2**62)] = 0
    join: bool = False
    removed: bool = False
    disk: _Text = ""
    constants: dict[str, Any] = {}


_decode = msgspec.msgpack.Decoder(dict[NodeId, Entry]).decode


def encode_directory(entries: Mapping[NodeId, Entry]) -> bytes:
    """Return the frame of some entries."""
    return frame(DIRECTORY, msgspec.msgpack.encode(entries))


def decode_directory(kind: int, body: bytes) -> dict[NodeId, Entry]:
    """Return the entries of a frame; `FrameError` if it is another frame, or malformed."""
    if kind != DIRECTORY:
        raise FrameError(f"a frame of kind {kind} within the handshake")
    try:
        return _decode(body)
    except (msgspec.DecodeError, ValueError, RecursionError) as error:
        raise FrameError(f"a malformed list of members: {str(error)[:300]}") from None
