"""A spec's service as a state machine: its generated code, applied in the order of the log.

A command is `[FORMAT, kind, seed, JSON]`, and its reply is JSON too; values are as in codec.py. A
reply has the index of the latest applied entry, by which callers notice a restored backup.
docs/raft-services.md has the formats. An entry does the same on every replica, because

- `now` is the entry's time, or the latest one before it if that is later,
- `fresh` values follow from the command's random seed,
- a `pick` takes the candidate with the least encoding, whatever order the module has them in,
- the state names the version of the spec, and a replica that lacks it stops.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from hashlib import sha256
from itertools import count
from typing import Any, Final, TypeAlias
from uuid import UUID

import msgspec

from accordant_runtime.calls import Values
from accordant_runtime.codec import Json
from accordant_runtime.contract import Module, NodeId, Role, Write
from accordant_runtime.replicated.batch import (
    Applied,
    Arguments,
    BatchError,
    Header,
    read_commands,
)
from accordant_runtime.replicated.errors import ReplicaError, described
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.identity import Identity
from accordant_runtime.shared import build_cluster, decode_shared
from accordant_runtime.types import BoolShape, IntegerShape, MapShape, SetShape, Shape

FORMAT: Final = b"service 1"
DESCRIBE: Final = b"describe"
ADOPT: Final = b"adopt"
WRITE: Final = b"write"
READ: Final = b"read"
STATE: Final = b"state"
RECORD: Final = ""
"""In the place of a kept output's name, it marks the record of a call."""

Rows: TypeAlias = dict[tuple[str, Values], object]
"""The latest write to each variable and keys, unless it has restored the initial value."""


class About(msgspec.Struct, frozen=True):
    """Whose state this is, and the nodes of each role, as the first caller of its version had."""

    identity: Identity
    nodes: dict[str, tuple[NodeId, ...]]


def encoded(declaration: Declaration, rows: Rows) -> Iterator[Json]:
    """Yield each row as `[variable, keys, value]`."""
    encode = declaration.codec.encode
    return ([name, encode(keys), encode(value)] for (name, keys), value in rows.items())


def decoded(declaration: Declaration, name: str, keys: list[Json], value: Json) -> Write:
    """Return the write that an encoded row stands for."""
    decode, shape, found = declaration.codec.decode, declaration.variables[name], []
    for key in keys:
        part: Shape
        if isinstance(shape, MapShape):
            part, shape = shape.key, shape.value
        elif isinstance(shape, SetShape):
            part, shape = shape.element, BoolShape()
        else:  # a position of a list holds a list of at most one element
            part = IntegerShape()
        found.append(decode(part, key))
    write: Write = declaration.module.Write(name, tuple(found), decode(shape, value))
    return write


class Machine:
    """The service `name`, for which this server has `modules` by their hashes.

    `about` is None until the first caller has come. `dormant` are the encoded rows of variables
    that only another version has, and `outputs` those that callers wanted kept. `adopted` is the
    index at which the version last changed.
    """

    def __init__(self, modules: Mapping[str, Module], name: str, index: int) -> None:
        self._modules, self._name = modules, name
        self.index, self.applied = index, Applied()
        self.time = self.adopted = 0
        self.about: About | None = None
        self.rows: Rows = {}
        self.dormant: list[Json] = []
        self.outputs: list[Json] = []
        self.declaration: Declaration
        self._code: Role

    def become(self, about: About, rows: Iterable[Json]) -> None:
        """Run another version on encoded rows. If that raises, nothing has changed."""
        identity = about.identity
        spec = identity.versions[-1]
        if (module := self._modules.get(spec)) is None or identity.service != self._name:
            raise ReplicaError(
                f"the cluster runs {identity.protocol}.{identity.service} in version {spec:.12}, "
                f"which this server lacks; add its module to --app service:MODULE,…:"
                f"{identity.service}"
            )
        settings, names = json.loads(identity.admitted[spec]), module.CLUSTER_FIELDS
        fields = {
            field: about.nodes[name] if name in module.ROLES else settings.pop(name)
            for name, field in names.items()
        }
        cluster = build_cluster(module, fields, decode_shared(module, settings))
        declaration, writes, dormant = Declaration(module, self._name, cluster), [], []
        for row in rows:
            if row[0] in declaration.variables:
                writes.append(decoded(declaration, *row))
            else:
                dormant.append(row)
        if declaration.is_bucket and "keys" in declaration.variables:  # see `stored_variables`
            writes = [one for one in writes if one.variable == "objects"]
            writes += [module.Write("keys", w.keys, True) for w in writes if w.value is not None]
        self._code = declaration.code(writes)
        self.rows = {(write.variable, write.keys): write.value for write in writes}
        self.about, self.declaration, self.dormant = about, declaration, dormant

    def apply(
        self, index: int, body: object, header: Header | None, commands: Sequence[Arguments] | None
    ) -> list[bytes] | None:
        """Apply the next entry; `ReplicaError` if this replica cannot."""
        self.index = index
        if header is None or not isinstance(body, bytes):
            return None
        try:
            commands = read_commands(body) if commands is None else commands
        except BatchError:
            return None
        self.time = max(self.time, header.time)
        if not self.applied.add(header):
            return None
        if any(len(command) != 4 or command[0] != FORMAT for command in commands):
            raise ReplicaError(
                f"entry {index} of the log is of another application, or of a later Accordant"
            )
        return [self._reply(command, writes=True) for command in commands]

    def read(self, commands: Sequence[Arguments], now: int) -> list[bytes]:
        """Answer commands that neither change the state nor read the clock."""
        return [self._reply(command, writes=False) for command in commands]

    def _reply(self, command: Arguments, *, writes: bool) -> bytes:
        _, kind, seed, data = command
        try:
            reply = {"result": self._execute(kind, seed, json.loads(data), writes)}
        except (ReplicaError, MemoryError, RecursionError):
            raise  # which may happen on this replica alone
        except Exception as error:
            reply = {"refused": str(error) if type(error) is LookupError else described(error)}
        return json.dumps({**reply, "index": self.index}).encode()

    def _execute(self, kind: bytes, seed: bytes, data: Json, writes: bool) -> Json:
        about = self.about
        if kind == ADOPT and writes:
            expected, new = msgspec.convert(data, tuple[About | None, About])
            if expected == about:
                self.become(new, self._all_rows())
                self.adopted = self.index if about else 0
        if kind in (ADOPT, DESCRIBE):
            return msgspec.to_builtins(self.about)
        spec, instance, keep, calls = data
        if about is None or about.identity.instance != instance:
            raise LookupError("the cluster no longer has the state that this node has used")
        if spec not in about.identity.admitted:
            raise LookupError(
                "it was upgraded, and no proof lets this version go on; use the new one"
            )
        if kind == STATE:
            return [self._all_rows(), self.outputs]
        numbers = count()

        def fresh() -> str:
            digest = sha256(b"%b%d" % (seed, next(numbers))).digest()
            return str(UUID(bytes=digest[:16], version=4))

        return [self._run(call, fresh, keep, writes) for call in list(calls)]

    def _all_rows(self) -> list[Json]:
        return [*encoded(self.declaration, self.rows), *self.dormant] if self.about else []

    def _run(self, call: Json, fresh: Callable[[], str], keep: bool, writes: bool) -> Json:
        """Return `[result]`, or why the call has had no effect."""
        declaration, codec, touched = self.declaration, self.declaration.codec, False
        try:
            name, given = call
            if (operation := declaration.operations.get(name)) is None:
                return {"refused": f"it was upgraded to a version without `{name}`; use that"}
            if (operation.changes or operation.clock) and not writes:
                return f"`{name}` must go through the log"
            shapes = zip(operation.parameters.values(), given, strict=True)
            arguments = tuple([codec.decode(shape, value) for shape, value in shapes])
            touched = operation.changes
            ran = declaration.run(
                self._code, name, arguments, now=self.time, pick=self._pick, fresh=fresh
            )
            result = codec.encode(ran.result)
            if keep and (record := declaration.record(name, arguments, self.time, ran)):
                self.outputs += [*map(codec.encode_message, ran.outputs), {RECORD: record}]
        except (MemoryError, RecursionError):
            raise
        except Exception as error:
            if touched:  # the rows are as before the call
                write = declaration.module.Write
                self._code = declaration.code(write(*at, value) for at, value in self.rows.items())
            return f"it raised {described(error)}"
        for one in ran.writes:
            if one.initial:
                self.rows.pop((one.variable, one.keys), None)
            else:
                self.rows[one.variable, one.keys] = one.value
        return [result]

    def _pick(self, choices: Sequence[Any]) -> Any:
        encode = self.declaration.codec.encode
        return min(choices, key=lambda one: one if type(one) is str else json.dumps(encode(one)))
