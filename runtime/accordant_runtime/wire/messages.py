"""The messages of a module as frames, and back.

A message is a frame whose kind is its place in the module's table, and whose body is the
MessagePack array of its fields. Two nodes that agree on the hash of the spec, which the handshake
makes sure of, agree on both. What is too large for a frame goes in pieces.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from struct import Struct
from typing import Any

import msgspec

from accordant_runtime.contract import Message, Module, NodeId
from accordant_runtime.integers import INPUT_BITS, show
from accordant_runtime.large_values import LARGE, large_parts
from accordant_runtime.types import (
    ClassShape,
    ListShape,
    MapShape,
    OpaqueShape,
    OptionShape,
    Shape,
    Types,
    inside,
)
from accordant_runtime.wire.fragments import DEFAULT_MESSAGE_LIMIT, Large
from accordant_runtime.wire.frames import DEFAULT_LIMIT, FIRST_MESSAGE, KIND_SIZE, FrameError, frame
from accordant_runtime.wire.number_limits import decoders
from accordant_runtime.wire.sender_checks import SenderCheck
from accordant_runtime.wire.value_count import MOST_LIST_VALUES, MOST_VALUES, has_more
from accordant_runtime.wire.values import (
    Convert,
    Nodes,
    UnfitError,
    fields,
    from_wire,
    to_wire,
)

_REASONS = (msgspec.DecodeError, ValueError, TypeError, RecursionError)
"""How a body can fail to decode; `msgspec.ValidationError` is a `DecodeError`."""

_MOST_OWN = MOST_VALUES // 2
"""The most values of what an application says: it may go with others in a message."""

_LARGE_BYTES = Struct(">BI")
"""What MessagePack has before bytes that are many."""

_encode = msgspec.msgpack.Encoder().encode

type Body = bytes | bytearray
"""The body of a message: of a frame, or put together of pieces."""


class MessageCodec:
    """Encodes and decodes the messages of `module` in a cluster of `nodes`.

    It is that of the node `own`, if that is given, and believes a sender what its role can say.
    A frame has at most `frame_limit` bytes after its length, and the body of a message at most
    `message_limit`, and at most `MOST_VALUES` values, or `MOST_LIST_VALUES`.
    """

    def __init__(
        self,
        module: Module,
        nodes: Nodes,
        *,
        own: NodeId | None = None,
        frame_limit: int = DEFAULT_LIMIT,
        message_limit: int = DEFAULT_MESSAGE_LIMIT,
    ) -> None:
        types = Types(module)
        self._message_limit = message_limit
        self._small = min(frame_limit - KIND_SIZE, message_limit)  # what goes in one frame
        # By class: the kind, what makes a sequence of the fields, and which of these may be bytes.
        self._encoders: dict[type, tuple[int, Convert, list[int]]] = {}
        self._decoders: dict[int, Callable[[Body], Message]] = {}
        self._most: dict[int, int] = {}  # values, by kind
        for kind, class_ in enumerate(module.MESSAGES.values(), FIRST_MESSAGE):
            shape = types.of_class(class_)
            opaque = [i for i, part in enumerate(shape.parts) if _may_be_bytes(part)]
            self._encoders[class_] = kind, fields(shape), opaque
            self._decoders[kind] = _decoder(shape, nodes)
            long = any(isinstance(part, ListShape | MapShape) for part in inside(shape))
            self._most[kind] = MOST_LIST_VALUES if long else MOST_VALUES
        self._senders: SenderCheck | None = None
        self._heard: Mapping[NodeId, frozenset[int]] = {}
        if own is not None and isinstance(nodes, Mapping):
            self._senders = SenderCheck(module, nodes, own)
            self._heard = self._senders.kinds

    def encode(self, message: Message) -> bytes | Large:
        """Return the frame of a message, or what is to be cut into several.

        Raises `FrameError` if it is larger than any message may be, has too many values, or
        holds an integer that is too large.
        """
        kind, parts, opaque = self._encoders[type(message)]
        try:
            values = parts(message)
        except UnfitError as error:
            raise FrameError(f"a message {type(message).__name__} with {error}") from None
        for index in opaque:
            if _holds_large(values[index]):
                large = Large(kind, *_apart(values), message=message)
                break
        else:
            body = _encode(values)
            if len(body) <= self._small:
                return frame(kind, body)
            large = Large(kind, body, message=message)
        name = type(message).__name__
        if large.size > self._message_limit:
            raise FrameError(
                f"a message {name} of {large.size} bytes; the limit is {self._message_limit}"
            )
        most = self._most[kind]
        if large.size > most and has_more(large.parts, most):
            raise FrameError(f"a message {name} of more than {most} values")
        return large

    def decode(self, kind: int, body: Body, sender: NodeId | None = None) -> Message:
        """Return the message of a frame; `FrameError` if there is none such, or it is malformed.

        `RoleError` if it is one that the role of `sender` never sends here, and `AheadError` if it
        has a number that is too high as yet.
        """
        if sender is not None and self._senders is not None and kind not in self._heard[sender]:
            raise self._senders.refusal(sender, kind)
        decode = self._decoders.get(kind)
        if decode is None:
            raise FrameError(f"a frame of the unknown kind {kind}")
        if (
            len(body) > MOST_VALUES
            and len(body) > (most := self._most[kind])
            and has_more((body,), most)
        ):
            raise FrameError(f"a message of kind {kind} with more than {most} values")
        try:
            return decode(body)
        except _REASONS as error:
            # It may quote what has come, however long that is.
            raise FrameError(f"a malformed frame of kind {kind}: {str(error)[:300]}") from None


def _holds_large(value: Any) -> bool:
    """Whether a field is large bytes, or the pairs of a map with such a value."""
    if type(value) is list:
        return any(_holds_large(pair[1]) for pair in value)
    return type(value) is bytes and len(value) >= LARGE


def _may_be_bytes(shape: Shape) -> bool:
    if isinstance(shape, MapShape):
        shape = shape.value
    return isinstance(shape.content if isinstance(shape, OptionShape) else shape, OpaqueShape)


def _apart(values: Sequence[Any]) -> Iterator[bytes]:
    """Yield the encoding of a sequence in parts, of which large bytes are some as they are."""
    yield _encode([None] * len(values))[: -len(values)]  # what comes before so many values
    for value in values:
        if type(value) is bytes and len(value) >= LARGE:
            yield _LARGE_BYTES.pack(0xC6, len(value))
            yield value
        elif type(value) in (list, tuple) and any(large_parts(tuple(value))):
            yield from _apart(value)
        else:
            yield _encode(value)


class Checker:
    """Says of values that come from the application whether they can go on the wire and the disk.

    It encodes and decodes them by the same types as messages are, so what passes is a value of
    `shape` that others will take.
    """

    def __init__(self, shape: Shape, nodes: Nodes) -> None:
        self._prepare = to_wire(shape, INPUT_BITS) or _as_it_is
        self._decode, self._decode_high = decoders(shape, nodes)
        self._convert = from_wire(shape) or _as_it_is
        self._opaque: list[str] = []  # the fields that may be bytes
        if isinstance(shape, ClassShape) and not shape.ordered:
            pairs = zip(shape.names, shape.parts, strict=True)
            self._opaque = [name for name, part in pairs if isinstance(part, OpaqueShape)]

    def size(self, value: Any, limit: int) -> int:
        """Return how many bytes `value` has, `limit` at most; `UnfitError` says what is wrong.

        It may have half of the values that a message may.
        """
        return self.normalize(value, limit)[1]

    def normalize(self, value: Any, limit: int) -> tuple[Any, int]:
        """Return `value` as a peer would decode it, and its size; raises what `size` does.

        The result is equal to `value` but has exactly the declared types: a named tuple becomes a
        tuple, a `bytearray` becomes `bytes`. Only the result is safe to hash and store.
        """
        size = 0
        large: dict[str, bytes] = {}
        try:
            for name in self._opaque:
                part = getattr(value, name)
                if type(part) is bytes and len(part) >= LARGE:
                    # Nothing but their number can be wrong, and to encode them takes long.
                    size += len(part)
                    large[name] = part
                    value = replace(value, **{name: b""})
            body = _encode(self._prepare(value))
            size += len(body)
            if size > limit:
                raise UnfitError(f"it has {size} bytes; the limit is {limit}")
            if len(body) > _MOST_OWN and has_more((body,), _MOST_OWN):
                raise UnfitError(f"it has more than {_MOST_OWN} values")
            try:
                found = self._decode(body)
            except msgspec.ValidationError:
                found = self._decode_high(body)
            found = self._convert(found)
            if found != value:
                raise UnfitError(f"{show(value):.80} would change when encoded and decoded")
        except AttributeError as error:
            given = type(error.obj).__name__
            raise UnfitError(
                f"expected a record with the field `{error.name}`, got `{given}`"
            ) from None
        except Exception as error:  # a value's own `__eq__` or `__repr__` may raise anything
            raise UnfitError(str(error)) from None
        return replace(found, **large) if large else found, size


def _as_it_is(value: Any) -> Any:
    return value


def _decoder(shape: ClassShape, nodes: Nodes) -> Callable[[Body], Message]:
    decode, decode_high = decoders(shape, nodes)
    make: Callable[..., Message] = shape.make
    needed = [
        (index, convert)
        for index, part in enumerate(shape.parts)
        if (convert := from_wire(part)) is not None
    ]

    def plain(body: Body) -> Message:
        try:
            return make(*decode(body))
        except msgspec.ValidationError:
            return make(*decode_high(body))

    def converting(body: Body) -> Message:
        try:
            values = list(decode(body))
        except msgspec.ValidationError:
            values = list(decode_high(body))
        for index, convert in needed:
            values[index] = convert(values[index])
        return make(*values)

    return converting if needed else plain
