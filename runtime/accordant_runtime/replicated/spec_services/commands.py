"""What callers ask of a service on Raft, what it replies, and how both are encoded.

A command is `[format, kind, seed, JSON]`, and its kind is the tag of its request. Values are as in
codec.py. Logs hold these bytes, and servers and callers of different releases exchange them, so
only a request that earlier releases lack has a later format.

A reply is an object with the tag `kind`, and with `kinds` for the outcomes of calls. It also has
the `index` of the last applied entry, and the `result` or the reason why it was `refused`.

These are the stored formats. A server stops at an entry or snapshot of another one.

- a command in a batch of the log: `service 1`, its kind, 16 random bytes, and JSON. For `write`,
  that is `[spec, instance, keep outputs, [[operation, arguments], …]]`. For `adopt`, it is the
  expected and the new identity, each with the nodes.
- an upgrade that changes the service: `service 2`, the kind `upgrade`, 16 random bytes, and the
  JSON of an `adopt` followed by the digest of the migration.
- an offer of spellings (spellings/of_service.py): `service 3`, the kind `register`, 16 random
  bytes, and `[instance, offers, are stored]`. In a snapshot, an entry of the register is a row of
  the variable `(spellings)`.
- a snapshot: `b"accordant service \\x01"`, a MessagePack array, and the CRC-32 of all that. The
  array has the index, the time, the applied batches, the identity, and either the files or the
  data.
- its data: One line of JSON per row, `[variable, keys, value]`, then one per kept output. Rows of
  removed variables stay.

A snapshot has `\\x02` in place of `\\x01` if the identity has format 2, or if old callers run their
own module. Its array then ends with their nodes.
"""

import json
from typing import ClassVar, Final

import msgspec
from msgspec import Struct

from accordant_runtime.codec import Json
from accordant_runtime.contract import NodeId
from accordant_runtime.services.stored_identity import Identity

FORMAT: Final = b"service 1"
UPGRADE_FORMAT: Final = b"service 2"
REGISTER_FORMAT: Final = b"service 3"

type Nodes = dict[str, tuple[NodeId, ...]]


class About(Struct, frozen=True):
    """Whose state this is, and the nodes of each role, as the first caller of its version had."""

    identity: Identity
    nodes: Nodes


# --- requests ---


class _Request(Struct, frozen=True):
    """A request of some `kind`. One that is `logged` goes through the log."""

    kind: ClassVar[bytes]
    format: ClassVar[bytes] = FORMAT
    logged: ClassVar[bool] = False


class Describe(_Request, frozen=True):
    """Asks for the `About`."""

    kind = b"describe"


class Adopt(_Request, frozen=True):
    """Replaces the `About`, if it is the `expected` one. The rows stay as they are."""

    kind = b"adopt"
    logged = True
    expected: About | None
    new: About


class Upgrade(_Request, frozen=True):
    """Like `Adopt`, for a version that changes the service. `digest` names its migration."""

    kind = b"upgrade"
    format = UPGRADE_FORMAT
    logged = True
    expected: About
    new: About
    digest: str


class Calls(_Request, frozen=True):
    """Calls by the version `spec`, each as the name of its operation and its arguments."""

    spec: str
    instance: str | None
    keep_outputs: bool
    calls: list[Json]


class Read(Calls, frozen=True):
    """Calls that neither change the state nor read the clock."""

    kind = b"read"


class Write(Calls, frozen=True):
    """Any calls."""

    kind = b"write"
    logged = True


class ReadState(Calls, frozen=True):
    """Asks for the whole state. It has no calls."""

    kind = b"state"


class Register(_Request, frozen=True):
    """Offers spellings. Its outcome has their entries."""

    kind = b"register"
    format = REGISTER_FORMAT
    logged = True
    instance: str | None
    offers: dict[str, list[str]]
    are_stored: bool


type Request = Register | Describe | Adopt | Upgrade | Read | Write | ReadState

REQUESTS: Final[dict[tuple[bytes, bytes], type[Request]]] = {
    (one.format, one.kind): one
    for one in (Describe, Adopt, Upgrade, Read, Write, ReadState, Register)
}
"""The classes of the requests, by their format and kind."""


def encode_request(request: Request) -> str:
    """Return the JSON of a request: its fields in order, or null if it has none."""
    return json.dumps(msgspec.structs.astuple(request) or None, default=msgspec.to_builtins)


def decode_request(class_: type[Request], data: str | bytes) -> Request:
    """Undo `encode_request`. Raises `ValueError`, `TypeError` or `msgspec.ValidationError`."""
    fields = dict(zip(class_.__struct_fields__, json.loads(data) or (), strict=True))
    return msgspec.convert(fields, class_)


# --- replies ---


class _Tagged(Struct, frozen=True):
    """An answer or an outcome, whose `kind` is its tag in a reply."""

    kind: ClassVar[str]


class Returned(_Tagged, frozen=True):
    """A call has run."""

    kind = "returned"
    result: Json


class Failed(_Tagged, frozen=True):
    """A call has had no effect. Its caller may go on."""

    kind = "failed"
    reason: str


class Refused(_Tagged, frozen=True):
    """A request or a call has had no effect, and its caller must stop."""

    kind = "refused"
    reason: str


type Outcome = Returned | Failed | Refused


class Described(_Tagged, frozen=True):
    """The answer to `Describe`, `Adopt` and `Upgrade`: the `About` after the request."""

    kind = "described"
    about: About | None


class Outcomes(_Tagged, frozen=True):
    """The answer to `Read` and `Write`."""

    kind = "outcomes"
    outcomes: list[Outcome]


class WholeState(_Tagged, frozen=True):
    """The answer to `ReadState`: the encoded rows, and the outputs that were kept."""

    kind = "state"
    rows: list[Json]
    outputs: list[Json]


type Answer = Described | Outcomes | WholeState | Refused


class Reply(Struct, frozen=True):
    """An answer, and the index of the latest applied entry."""

    answer: Answer
    index: int


def encode_reply(reply: Reply) -> bytes:
    """Return the JSON of a reply."""
    data: dict[str, Json] = {"kind": reply.answer.kind, "index": reply.index}
    match reply.answer:
        case Described(about):
            data["result"] = msgspec.to_builtins(about)
        case Outcomes(outcomes):
            data["kinds"] = [one.kind for one in outcomes]
            data["result"] = [*map(_encode_outcome, outcomes)]
        case WholeState(rows, outputs):
            data["result"] = [rows, outputs]
        case Refused(reason):
            data["refused"] = reason
    return json.dumps(data).encode()


def decode_reply(text: str) -> Reply:
    """Undo `encode_reply`. Raises `UnknownTag`."""
    data = json.loads(text)
    answer: Answer
    match data["kind"]:
        case Described.kind:
            answer = Described(msgspec.convert(data["result"], About | None))
        case Outcomes.kind:
            answer = Outcomes([*map(_decode_outcome, data["kinds"], data["result"])])
        case WholeState.kind:
            answer = WholeState(*data["result"])
        case Refused.kind:
            answer = Refused(data["refused"])
        case unknown:
            raise UnknownTag(unknown)
    return Reply(answer, data["index"])


class UnknownTag(ValueError):
    """A reply that only a later release can read."""

    def __init__(self, tag: object) -> None:
        super().__init__(f"its reply of the kind {tag!r} needs a later version of Accordant")


def _encode_outcome(outcome: Outcome) -> Json:
    match outcome:
        case Returned(result):
            return [result]
        case Failed(reason):
            return reason
        case Refused(reason):
            return {"refused": reason}


def _decode_outcome(kind: str, data: Json) -> Outcome:
    match kind:
        case Returned.kind:
            return Returned(data[0])
        case Failed.kind:
            return Failed(data)
        case Refused.kind:
            return Refused(data["refused"])
    raise UnknownTag(kind)
