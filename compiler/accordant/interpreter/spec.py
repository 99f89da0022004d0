"""A spec's declarations by name, with those that it imports."""

import os
from collections.abc import Container, Iterator, Sequence
from fractions import Fraction
from itertools import count
from typing import Any, NamedTuple

from msgspec.structs import replace

from accordant.diagnostics import Diagnostics, Source
from accordant.interpreter.patterns import fields_matcher
from accordant.interpreter.values import BOOL, INT, Type, is_option, option_of
from accordant.syntax import load, parse, tree
from accordant.syntax.library_files import imported_path
from accordant.syntax.library_services import Offer, libraries, offers, with_services

_NOT_IMPORTED = (
    tree.RoleDeclaration,
    tree.SignatureDeclaration,
    tree.ParameterDeclaration,
    tree.QuorumDeclaration,
)
OF_CALLS = ("runs", "answered", "unknown", "delayed")
OF_SERVICES = ("lands", "public")
"""The calls that no task waits for: a late one, and one that other code makes."""
"""The kinds of steps that concern the call for which a task waits."""
_UNNAMED = (tree.PropertyDeclaration, tree.ScenarioDeclaration, tree.ByzantineDeclaration)


def walk[Node](node: object, kind: type[Node]) -> Iterator[Node]:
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


def _imported(
    protocol: tree.Protocol, known: Sequence[Source]
) -> tuple[dict[str, Any], list[Offer]]:
    """Return the declarations that the imports of a file offer, and the services."""
    services: list[Offer] = []
    offered: dict[str, Any] = {}
    for one in protocol.imports:
        path = os.path.abspath(imported_path(protocol.span.source, one, [s.path for s in known]))
        source = next((s for s in known if os.path.abspath(s.path) == path), None)
        library = _parsed(source or load(path))
        found: dict[str, Any] = _imported(library, known)[0] | {
            d.name.text: d for d in library.declarations if not isinstance(d, _UNNAMED)
        }
        found = {
            name: d
            for name, d in found.items()
            if not isinstance(d, _NOT_IMPORTED) and getattr(d, "kind", "") != "ghost"
        }
        taken = _mentioned(found, {name.text for name in one.names}) if one.names else found
        offered |= {name: d for name, d in found.items() if name in taken}  # in the file's order
        services += offers(one, libraries(library, list(found.values())))
    return offered, services


class Async(NamedTuple):
    """An async handler, with the types of its `keys`, and the `timer` that starts an `every`."""

    name: str
    handler: tree.Handler
    keys: tuple[Type, ...]
    timer: str


class Site(NamedTuple):
    """Where a task can wait: the `awaits` of the procedures that it is in, then a call or sleep."""

    task: Async
    awaits: tuple[tree.AwaitExpression, ...]
    service: str
    operation: tree.ProcedureDeclaration | None


def numbered(name: str, taken: Container[str]) -> str:
    """Return the first of `name`, `name_2` and so on that is not taken."""
    names = (f"{name}_{number}" if number > 1 else name for number in count(1))
    return next(one for one in names if one not in taken)


def _awaits(
    body: Sequence[tree.Statement], role: tree.RoleDeclaration
) -> Iterator[tuple[tree.AwaitExpression, ...]]:
    for node in walk(body, tree.AwaitExpression):
        service, call = awaited(node)
        procedure = None if service else named(role.procedures, call.function.text)
        inner = _awaits(procedure.body, role) if procedure else [()]
        yield from ((node, *rest) for rest in inner)


def called(subject: tree.Expression) -> str:
    """Return the name in `Store` or `Store[g]`."""
    return next(walk(subject, tree.Name)).text


def awaited(node: tree.AwaitExpression) -> tuple[str, tree.CallExpression]:
    """Return the service that an `await` calls, or nothing, and the call."""
    assert isinstance(node.call, tree.CallExpression)
    subject = "self" if node.call.node is None else called(node.call.node)
    return "" if subject == "self" else subject, node.call


class Spec:
    """A spec that compiles. Imported files are read, unless they are among `imports`."""

    def __init__(self, source: Source, imports: Sequence[Source] = ()) -> None:
        written = _parsed(source)
        offered, services = _imported(written, imports)
        protocol, shared = with_services(written, services, Diagnostics())
        self.tree = protocol
        own = {d.name.text: d for d in protocol.declarations if not isinstance(d, _UNNAMED)}
        names = [name.text for name in walk(protocol, tree.Name)]
        self.size = len(names)
        self.declared: dict[str, Any] = _mentioned(offered, set(names))
        self.declared |= {d.name.text: d for d in shared} | own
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
        self.skew = bounds.get("skew", 0)
        self.compiled: dict[object, Any] = {}  # functions and procedures, once they are called
        self.channels: dict[
            tuple[str, str, str], None
        ] = {}  # sending role, message, receiving role
        self._types: dict[str, Type] = {}
        self.public = protocol.public_operations()
        self.call = "Call"  # the type that tells equal calls apart
        while self.call in self.declared or self.unions_with(self.call):
            self.call += "_"
        if any(role.service for role in self.roles.values()):
            call = tree.Name(self.call, protocol.span)
            self.declared[self.call] = tree.OpaqueDeclaration(call, None, call.span)
        numbers = {
            id(one)
            for service, name in self.public
            for one in walk(named(self.roles[service].operations, name), tree.FreshExpression)
            if one.type.text in {key for key, _ in self.tables(service)}
        }
        draws = (one for one in walk(protocol, tree.FreshExpression) if id(one) not in numbers)
        self.drawn = sorted({one.type.text for one in draws})
        self.tasks: dict[str, dict[str, Async]] = {}  # by role and name
        self.sites: dict[str, dict[str, Site]] = {}  # by role and label, such as `Table.put_2`
        for name, role in self.roles.items():
            states = tuple(
                replace(one, handlers=self._by_sender(one.handlers)) for one in role.states
            )
            apart = replace(role, handlers=self._by_sender(role.handlers), states=states)
            self.roles[name] = self.declared[name] = self._with_tasks(apart)

    def _by_sender(self, handlers: Sequence[tree.Handler]) -> tuple[tree.Handler, ...]:
        """Return handlers with a copy for each role, where several send the message."""
        found: list[tree.Handler] = []
        for handler in handlers:
            event = handler.event
            is_open = event.kind == "message" and event.sender_role is None
            senders = self._senders(event.name.text) if is_open and event.name else []
            events = [replace(event, sender_role=tree.Name(one, event.span)) for one in senders]
            found += [replace(handler, event=one) for one in events] if events[1:] else [handler]
        return tuple(found)

    def _senders(self, message: str) -> list[str]:
        sending: tuple[Any, ...] = (tree.Send, tree.Reply, tree.Broadcast)
        return [
            name
            for name, role in self.roles.items()
            if any(s.message.name.text == message for k in sending for s in walk(role, k))
        ]

    def _with_tasks(self, role: tree.RoleDeclaration) -> tree.RoleDeclaration:
        """Note a role's tasks and sites. Return it with a timer for each `every` and `sleep`."""
        own = role.name.text
        timers = {t.name.text: t for t in role.timers}
        tasks, sites = self.tasks.setdefault(own, {}), self.sites.setdefault(own, {})

        def timer(word: str, fields: Sequence[tree.Parameter], delay: Any, at: Any) -> str:
            name = tree.Name(numbered(word, timers), at.span)
            timers[name.text] = tree.TimerDeclaration(name, tuple(fields), delay, None, at.span)
            return name.text

        handlers = (one for _, one in handlers_of(role) if one.asynchronous)
        for handler in sorted(handlers, key=lambda one: one.span.line):
            event, keys = handler.event, []
            name = event.name.text if event.name else event.kind
            name = numbered(name, {*tasks, *(v.name.text for v in role.variables)})
            for key in handler.keys:
                written = tree.Name(f"{own}.{name}.{key.text}", key.span)
                self._types[written.text] = self.bound_by(own, event)[key.text]
                keys.append(tree.Parameter(key, tree.NamedType(written, key.span), key.span))
            starts = timer("every", (), event.delay, event) if event.delay else ""
            tasks[name] = task = Async(name, handler, self.record("", keys).parts, starts)
            for awaits in _awaits(handler.body, role):
                service, call = awaited(awaits[-1])
                if service:
                    operation = named(self.roles[service].operations, call.function.text)
                    label = numbered(f"{service}.{call.function.text}", sites)
                else:  # `Tasks` computes all delays
                    operation, label = None, timer("sleep", keys, None, call)
                sites[label] = Site(task, awaits, service, operation)
        return replace(role, timers=tuple(timers.values()))

    def delay(self, ends: tree.Delay) -> tuple[int, int]:
        """Return the shortest and longest delay, for any values of the settings among its ends."""
        values: list[int] = []
        for end in ends:
            if isinstance(end, int):
                values.append(end)
            else:
                setting = self.declared[end.text].setting
                values += (setting.low, setting.high)
        return values[0], max(values)

    def bound_by(self, role: str, event: tree.Event) -> dict[str, Type]:
        """Return the types of the names that an event binds."""
        name, names = event.name.text if event.name else "", dict[str, Type]()
        fields_matcher(event.patterns, self.event(role, event.kind, name), names)
        if event.kind == "message":
            origin = self.named(event.sender_role.text) if event.sender_role else self.ends(name)[0]
            names |= {"the sender": origin} | ({event.sender.text: origin} if event.sender else {})
        return names

    def all[Node](self, kind: type[Node]) -> list[Node]:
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

    def group(self, service: str) -> list[Type]:
        """Return the type of a service's groups, or nothing if it has one instance."""
        written = self.roles[service].group
        return [] if written is None else [self.type(written)]

    def tables(self, service: str) -> Iterator[tuple[str, str]]:
        """Yield the key type and the name of each set and each map to an option of a service."""
        role = self.roles[service]
        for variable in () if role.group else role.variables:
            type_ = self.type(variable.type)
            has_rows = type_.kind == "map" and is_option(type_.parts[1])
            if variable.kind != "ghost" and (has_rows or type_.kind == "set"):
                yield type_.parts[0].name, variable.name.text

    def event(self, role: str, kind: str, name: str) -> Type:
        """Return the type of the fields of an event at a role.

        Those of a call are its task's keys, its arguments, and any result that is answered. One
        that `lands` has its identity and its arguments. Any group precedes the arguments.
        """
        if kind in OF_SERVICES:
            own = self.record(name, named(self.declared[role].operations, name).parameters)
            identity = [self.named(self.call)] * (kind == "lands")
            return Type("tuple", name, (*identity, *self.group(role), *own.parts))
        if kind in OF_CALLS:
            task, _, service, operation = self.sites[role][name]
            assert operation is not None
            result = [self.type(operation.result)] if operation.result else []
            parts = (
                *task.keys,
                *self.group(service),
                *self.record(name, operation.parameters).parts,
            )
            return Type("tuple", name, (*parts, *result * (kind == "answered")))
        if kind == "timeout":
            return self.record(name, named(self.declared[role].timers, name).fields)
        return self.named(name) if name else Type("tuple")

    def ends(self, message: str) -> tuple[Type, Type]:
        """Return the first role that sends a message, and the first that handles it."""
        senders = self._senders(message)
        receivers = []
        for name, role in self.roles.items():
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
