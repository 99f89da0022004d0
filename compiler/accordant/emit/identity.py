"""`SPEC_SHA256`: the identity of a protocol, as a hash of its checked program.

Nodes store the hash with their data and compare it with their peers', so the text that is hashed
is a stored format. It is written by reflection over the checked tree: every field counts unless it
is listed below. A field at its default value is left out, so the tree can grow by fields with
defaults and by new classes without changing any hash. The order of fields does not matter. Their
names and those of classes do: after a rename, `_Writer` has to keep writing the old one.
tests/emit/test_identity.py pins hashes for every kind of node.

Calls count as what they expand to, so extracting a function does not change the hash.
Ghosts are erased here and not by `simplify.py`, so that the emitter is free to change.
"""

import json
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import cache, lru_cache
from hashlib import sha256
from itertools import groupby
from typing import Final

from msgspec import NODEFAULT, Struct
from msgspec.structs import replace

from accordant.emit.code.effects import durability, given_up
from accordant.emit.code.traits import has_question
from accordant.emit.scopes import build_names
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import EnumType, OrderedType, QuorumType, RecordType
from accordant.typecheck.tree.walk import bindings, rewritten

IGNORED: Final[dict[type, tuple[str, ...]]] = {
    checked.Variable: ("arity",),  # only how a constant is written
    checked.Protocol: (
        *("source", "docs", "integers", "imports"),
        *("facts", "ghosts", "properties", "scenarios", "assumptions"),  # for the proof only
        *("enums", "opaques", "ordereds", "records", "unions"),  # count where used
        *("quorums", "definitions"),  # likewise
        *("objects", "linearizables", "outlines"),  # for the proof only
        "network",  # counts in each message
        "defaults",  # those of fields count where used; nodes compare their shared constants
        "previous",
        *("tasks", "calls", "public"),  # count as their handlers
    ),
    checked.Role: ("on_crash", "bucket"),  # assigns only ghosts; counts as its operations
    checked.Setting: ("default",),  # like any value in the range
    # Local names.
    checked.Binding: ("name", "number"),
    checked.Handler: ("name",),
    checked.MessageEvent: ("sender_named",),
    # Timing: safety is proved for timers that fire at any time, unless there are clocks.
    checked.Timer: ("delay", "tuned"),
    checked.Arm: ("if_idle",),
    # Derived from the handlers. No step depends on whether an output is volatile.
    checked.Message: ("channels",),
    checked.Request: ("roles",),
    checked.Output: ("roles", "volatile"),
}
"""The fields that do not count, besides `span` and `doc`."""

UNORDERED: Final[dict[type, tuple[str, ...]]] = {
    checked.Protocol: (
        *("requests", "outputs", "questions", "parameters", "roles", "byzantine"),
        "constants",
    ),
    checked.Role: ("variables", "timers", "states"),
}
"""The fields whose order does not count. That of messages does: it numbers them on the wire."""


def spec_hash(protocol: checked.Protocol) -> str:
    """Return the SHA-256 of a protocol's program, in hexadecimal."""
    return _hash_of(_SameObject(id(protocol), protocol))


@dataclass(frozen=True)
class _SameObject:
    """A key that compares by identity. It holds its protocol, so the address is not reused."""

    address: int
    protocol: checked.Protocol = field(compare=False)


@lru_cache(maxsize=16)  # an upgrade asks for the hash of each version many times
def _hash_of(key: _SameObject) -> str:
    return sha256(canonical(key.protocol).encode("ascii")).hexdigest()


def canonical(protocol: checked.Protocol) -> str:
    """Return the text that is hashed."""
    roles = tuple(
        replace(
            role,
            variables=tuple(v for v in role.variables if v.kind != "ghost"),
            handlers=tuple(map(_program, _in_order(role.handlers))),
        )
        for role in protocol.roles
    )
    return _Writer(protocol).text(replace(protocol, roles=roles))


def _in_order(handlers: Sequence[checked.Handler]) -> Iterator[checked.Handler]:
    """Sort handlers, keeping the order of any two that may compete for an event."""
    for _, rivals in groupby(sorted(handlers, key=_event), _event):
        for _, run in groupby(rivals, lambda handler: handler.state is None):
            yield from sorted(run, key=lambda handler: handler.state or "")


def _event(handler: checked.Handler) -> tuple[str, ...]:
    match handler.event:
        case checked.MessageEvent(message=message, sender=sender):
            return "message", message.name, str(sender.type)
        case checked.RequestEvent(request=request):
            return "request", request.name
        case checked.TimeoutEvent(timer=timer):
            return "timeout", timer.name
        case checked.StartEvent():
            return ("start",)
        case checked.RecoverEvent():
            return ("recover",)


def _program(handler: checked.Handler) -> checked.Handler:
    """Return a handler with only its code, and with expanded operators as their expansions."""

    def rule(node: object) -> object:
        if isinstance(node, checked.Logical) and node.guarded:
            return node.right
        return node.value if isinstance(node, checked.Call) and not node.function else node

    guard, body = rewritten((handler.guard, handler.body), rule)
    return replace(handler, guard=guard, body=_code(body))


def _code(block: Sequence[checked.Statement]) -> tuple[checked.Statement, ...]:
    """Return a block without ghost statements, and without what only serves them."""
    kept: list[checked.Statement] = []
    used: set[int] = set()
    for statement in reversed(list(_inlined(block))):
        match statement:
            case checked.Assign(ghost=True) | checked.Clear(ghost=True):
                continue
            case checked.Assume() | checked.Assert(executable=False) | checked.Linearize():
                continue
            case checked.Let(pattern=pattern):
                if used.isdisjoint(b.origin for b in bindings(pattern)) and not has_question(
                    statement
                ):
                    continue
            case checked.For():
                statement = replace(statement, body=_code(statement.body))
                if not statement.body and not has_question(statement):
                    continue
            case checked.If():
                branches = [replace(one, body=_code(one.body)) for one in statement.branches]
                otherwise = _code(statement.otherwise)
                while branches and not (
                    otherwise or branches[-1].body or has_question(branches[-1])
                ):
                    branches.pop()
                if not branches:
                    continue
                statement = replace(statement, branches=tuple(branches), otherwise=otherwise)
            case _:
                pass
        used |= _used(statement)
        kept.append(statement)
    return tuple(reversed(kept))


def _inlined(block: Sequence[checked.Statement]) -> Iterator[checked.Statement]:
    for statement in block:
        if isinstance(statement, checked.Perform):
            yield from _inlined(statement.body)
        else:
            yield statement


def _used(node: object) -> set[int]:
    return {part.binding.origin for part in checked.walk(node) if isinstance(part, checked.Local)}


class _Writer:
    """Writes nodes of one protocol as `Class(field=…,…)`."""

    def __init__(self, protocol: checked.Protocol) -> None:
        self._thresholds = {quorum.type: quorum.threshold for quorum in protocol.quorums}
        self._timed = protocol.clocks is not None
        self._punctual = protocol.clocks is not None and protocol.clocks.late is not None
        self._given_up = given_up(protocol)
        self._pausing = {role.type for role in protocol.roles if durability(protocol, role).whole}
        self._names = build_names(protocol)
        self._numbers: dict[int, int] = {}  # of the bindings of a handler or an initial value
        self._unused: set[int] = set()
        self._types: dict[Struct, str] = {}

    def text(self, node: object) -> str:
        """Return the text of a node, a tuple or a plain value; `TypeError` for anything else."""
        if node is None or isinstance(node, str | int):
            return json.dumps(node)
        if isinstance(node, tuple):
            return f"[{','.join(map(self.text, node))}]"
        if not isinstance(node, Struct):
            raise TypeError(f"a {type(node).__name__} has no canonical text")
        if isinstance(node, checked.Call):
            return self.text(node.value)
        if isinstance(node, checked.BindPattern) and node.binding.origin in self._unused:
            return self.text(checked.IgnorePattern(node.binding.type))
        if isinstance(node, EnumType | RecordType):  # each use repeats all members or fields
            if node not in self._types:
                self._types[node] = self._written(node)
            return self._types[node]
        return self._written(node)

    def _written(self, node: Struct) -> str:
        outer = self._numbers, self._unused
        if isinstance(node, checked.Handler | checked.Variable):
            bound = {b.origin for b in checked.walk(node) if isinstance(b, checked.Binding)}
            self._numbers, self._unused = {}, bound - _used(node)
        kind: type = type(node)
        parts = [f"{name}={self.text(value)}" for name, value in self._implied(node)]
        for name, default in _fields(kind):
            value = getattr(node, name)
            if value == default:
                continue
            if name in UNORDERED.get(kind, ()):
                parts.append(f"{name}={{{','.join(sorted(map(self.text, value)))}}}")
            else:
                parts.append(f"{name}={self.text(value)}")
        self._numbers, self._unused = outer
        return f"{kind.__name__}({','.join(parts)})"

    def _implied(self, node: Struct) -> Iterator[tuple[str, object]]:
        """Yield what the rest of the protocol says about a node.

        Stored values name their Python class, and where two names collide, the order of
        declarations decides which class gets which.
        """
        if self._timed and isinstance(node, checked.Timer):
            yield "earliest", node.delay[0]
        if self._punctual and isinstance(node, checked.Timer):
            yield "latest", node.delay[1]
        match node:
            case checked.Arm() if self._timed:
                yield "if_idle", node.if_idle
            case checked.Binding():
                yield "index", self._numbers.setdefault(node.origin, len(self._numbers))
            case QuorumType():
                yield "threshold", self._thresholds[node]
            case EnumType() | RecordType() | OrderedType():
                yield "class", self._names.type(node)
            case checked.Output():
                yield "class", self._names.signature(node)
            case checked.Timer() if node.role in self._pausing:
                yield "class", self._names.timer(node)
            case checked.Role():
                # An `assume` is no code, but it decides whether a stopped node may resume.
                yield "given_up", node.stops and node.type in self._given_up
                yield "class", self._names.states(node.type) if node.states else None
            case _:
                pass


@cache
def _fields(kind: type[Struct]) -> list[tuple[str, object]]:
    """Return the fields of a class that count, sorted by name, each with its default."""
    names = kind.__struct_fields__
    defaults = dict(zip(reversed(names), reversed(kind.__struct_defaults__), strict=False))
    counted = set(names).difference(("span", "doc"), IGNORED.get(kind, ()))
    return [(name, defaults.get(name, NODEFAULT)) for name in sorted(counted)]
