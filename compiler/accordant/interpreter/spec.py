"""A spec's declarations by name, with those that it imports."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from fractions import Fraction
from typing import Any, TypeVar

from accordant.diagnostics import Diagnostics, Source
from accordant.interpreter.values import BOOL, INT, Type, option_of
from accordant.syntax import load, parse, tree

_Node = TypeVar("_Node")
_NOT_IMPORTED = (
    tree.RoleDeclaration,
    tree.SignatureDeclaration,
    tree.ParameterDeclaration,
    tree.QuorumDeclaration,
)
_UNNAMED = (tree.PropertyDeclaration, tree.ScenarioDeclaration, tree.ByzantineDeclaration)


def walk(node: object, kind: type[_Node]) -> Iterator[_Node]:
    """Yield the nodes of one class in a syntax tree."""
    stack = [node]
    while stack:
        node = stack.pop()
        if isinstance(node, kind):
            yield node
        if isinstance(node, tuple | list):
            stack.extend(reversed(node))
        else:
            stack.extend(getattr(node, f) for f in reversed(getattr(node, "__struct_fields__", ())))


def _parsed(source: Source) -> tree.Protocol:
    diagnostics = Diagnostics()
    protocol = parse(source, diagnostics)
    diagnostics.raise_errors()
    assert protocol is not None
    return protocol


def _mentioned(offered: dict[str, Any], names: set[str]) -> dict[str, Any]:
    """Return the declarations that these names lead to, directly or not."""
    taken: dict[str, Any] = {}
    while more := {
        name: one
        for name, one in offered.items()
        if name not in taken
        and (name in names or any(m.text in names for m in getattr(one, "members", ())))
    }:
        taken |= more
        names = {name.text for name in walk(list(more.values()), tree.Name)}
    return taken


def _imported(protocol: tree.Protocol, known: Sequence[Source]) -> dict[str, Any]:
    """Return the declarations that the imports of a file offer."""
    offered: dict[str, Any] = {}
    for one in protocol.imports:
        directory = os.path.dirname(protocol.span.source.path)
        path = os.path.abspath(os.path.join(directory, *one.path) + ".accord")
        source = next((s for s in known if os.path.abspath(s.path) == path), None)
        library = _parsed(source or load(path))
        found = _imported(library, known) | {
            d.name.text: d for d in library.declarations if not isinstance(d, _UNNAMED)
        }
        found = {
            name: d
            for name, d in found.items()
            if not isinstance(d, _NOT_IMPORTED) and getattr(d, "kind", "") != "ghost"
        }
        offered |= _mentioned(found, {name.text for name in one.names}) if one.names else found
    return offered


class Spec:
    """A spec that compiles. Imported files are read, unless they are among `imports`."""

    def __init__(self, source: Source, imports: Sequence[Source] = ()) -> None:
        self.tree = protocol = _parsed(source)
        own = {d.name.text: d for d in protocol.declarations if not isinstance(d, _UNNAMED)}
        names = [name.text for name in walk(protocol, tree.Name)]
        self.size = len(names)
        self.declared: dict[str, Any] = _mentioned(_imported(protocol, imports), set(names)) | own
        self.properties = [
            d for d in protocol.declarations if isinstance(d, tree.PropertyDeclaration)
        ]
        self.byzantine = [
            d for d in protocol.declarations if isinstance(d, tree.ByzantineDeclaration)
        ]
        self.roles = {r.name.text: r for r in self.all(tree.RoleDeclaration) if not r.sequential}
        self.drift: Fraction | None = None
        for clocks in protocol.clocks:
            self.drift = Fraction(clocks.amount) / (10**6 if clocks.unit == "ppm" else 100)
        bounds = {one.words: one.milliseconds for c in protocol.clocks for one in c.bounds}
        self.late, self.within = bounds.get("timers late", 0), bounds.get("messages within", 0)
        self.compiled: dict[object, Any] = {}  # functions and procedures, once they are called
        self.channels: dict[
            tuple[str, str, str], None
        ] = {}  # sending role, message, receiving role
        self._types: dict[str, Type] = {}

    def all(self, kind: type[_Node]) -> list[_Node]:
        """Return the declarations of one class."""
        return [d for d in self.declared.values() if isinstance(d, kind)]

    def type(self, written: tree.TypeExpression) -> Type:
        """Return the type that is written."""
        match written:
            case tree.NamedType(name):
                return self.named(name.text)
            case tree.OptionType(content):
                return option_of(self.type(content))
            case tree.SetType(element):
                return Type("set", "", (self.type(element),))
            case tree.ListType(element):
                return Type("list", "", (self.type(element),))
            case tree.MapType(key, value):
                return Type("map", "", (self.type(key), self.type(value)))
            case tree.TupleType(parts):
                return Type("tuple", "", tuple(map(self.type, parts)))

    def record(self, name: str, fields: Sequence[tree.Parameter]) -> Type:
        """Return the type of a list of fields."""
        types = tuple(self.type(field.type) for field in fields)
        return Type("tuple", name, types, tuple(field.name.text for field in fields))

    def named(self, name: str) -> Type:
        """Return the type of this name; for a message, request or output, that of its fields."""
        if name not in self._types:
            self._types[name] = self._named(name)
        return self._types[name]

    def _named(self, name: str) -> Type:
        match self.declared.get(name):
            case tree.OpaqueDeclaration():
                return Type("opaque", name)
            case tree.OrderedDeclaration():
                return Type("ordered", name)
            case tree.CounterDeclaration():
                return Type("counter", name)
            case tree.RoleDeclaration():
                return Type("role", name)
            case tree.QuorumDeclaration(role=role):
                return Type("set", name, (self.named(role.text),))
            case tree.EnumDeclaration(members=members):
                return Type("union", name, tuple(Type("tuple", m.text) for m in members))
            case tree.UnionDeclaration(cases=cases):
                return Type("union", name, tuple(self.record(c.name.text, c.fields) for c in cases))
            case tree.RecordDeclaration(fields=fields) | tree.SignatureDeclaration(fields=fields):
                return self.record(name, fields)
        return {"bool": BOOL, "int": INT}[name]

    def unions_with(self, case: str) -> list[Type]:
        """Return the enums and unions that have a member of this name."""
        return [
            self.named(name)
            for name, one in self.declared.items()
            if any(m.text == case for m in getattr(one, "members", ()))
        ]

    def fields(self, record: str, union: str = "") -> tuple[tree.Parameter, ...]:
        """Return the fields of a record or signature, or of a case of `union`."""
        if not union:
            return tuple(self.declared[record].fields)
        cases = getattr(self.declared[union], "cases", ())
        return next((case.fields for case in cases if case.name.text == record), ())

    def event(self, role: str, kind: str, name: str) -> Type:
        """Return the type of the fields of an event at a role."""
        if kind == "timeout":
            return self.record(name, named(self.declared[role].timers, name).fields)
        return self.named(name) if name else Type("tuple")

    def ends(self, message: str) -> tuple[Type, Type]:
        """Return the first role that sends a message, and the first that handles it."""
        sending: tuple[Any, ...] = (tree.Send, tree.Reply, tree.Broadcast)
        senders, receivers = [], []
        for name, role in self.roles.items():
            if any(s.message.name.text == message for k in sending for s in walk(role, k)):
                senders.append(name)
            if any(e.name and e.name.text == message for e in walk(role, tree.Event)):
                receivers.append(name)
        sender, receiver = ([*found, *self.roles][0] for found in (senders, receivers))
        return self.named(sender), self.named(receiver)

    def _links(self, message: str) -> list[str]:
        """Return the words about a message's links: its own, then those of the network."""
        own = [word.text for word in self.declared[message].links]
        return own + [word.text for network in self.tree.networks for word in network.words]

    def order(self, message: str) -> str:
        """Return `fifo` or `at most once` for a message on such links, and otherwise nothing."""
        order = next((word for word in self._links(message) if word != "reliable"), "")
        return "" if order == "unreliable" else order

    def is_reliable(self, message: str) -> bool:
        """Whether a message is declared, and `reliable`."""
        words = self._links(message) if hasattr(self.declared.get(message), "links") else []
        return next((word for word in words if word.endswith("reliable")), "") == "reliable"


def handlers_of(role: tree.RoleDeclaration) -> list[tuple[str | None, tree.Handler]]:
    """Return the handlers of a role, each with the state in which it stands."""
    inner = [(state.name.text, handler) for state in role.states for handler in state.handlers]
    return [*((None, handler) for handler in role.handlers), *inner]


def named(declarations: Sequence[Any], name: str) -> Any:
    """Return the declaration of this name, or None."""
    return next((one for one in declarations if one.name.text == name), None)
