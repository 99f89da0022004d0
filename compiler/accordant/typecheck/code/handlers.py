"""Handlers: events and what they bind, guards, bodies, and the handlers' own names."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field

from msgspec.structs import replace

from accordant.diagnostics import Code, Fix, Label, Span
from accordant.syntax import tree
from accordant.typecheck.code.loops import check_timers, resolve_loops
from accordant.typecheck.code.statements import Statements
from accordant.typecheck.context import all_of
from accordant.typecheck.environment import settings
from accordant.typecheck.environment.channels import handlers
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.bindings import Scope
from accordant.typecheck.names.mentions import mentions
from accordant.typecheck.names.suggestions import listing, snake_case
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.rules.decide_first import check_choices
from accordant.typecheck.rules.neighbours import check_handler_counting
from accordant.typecheck.tasks import control
from accordant.typecheck.tasks.names import numbered, task_names
from accordant.typecheck.tasks.statements import Sequential
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.error_type import ERROR
from accordant.typecheck.tree.types import RoleType, Type, has_set_or_map
from accordant.typecheck.tree.walk import all_statements
from accordant.typecheck.values.expressions import Expressions
from accordant.typecheck.values.extremes import check_extremes

_OTHER_EVENTS = {
    "init": "start",
    "initialize": "start",
    "boot": "start",
    "started": "start",
    "crash": "recover",
    "crashed": "recover",
    "restart": "recover",
    "recovered": "recover",
    "recovery": "recover",
}
"""What `start` and `recover` are called elsewhere."""


def role_handlers(
    symbols: Symbols, role: tree.RoleDeclaration, type_: RoleType
) -> tuple[checked.Handler, ...]:
    """Return the handlers of a role, in source order."""
    placed = [
        (handler, state, origin)
        for handler, state in handlers(role)
        for origin in _origins(symbols, handler, type_) or (None,)
    ]
    names = handler_names([(handler.event, state) for handler, state, _ in placed])
    taken = frozenset(mentions(role))
    found = []
    for (handler, state, origin), name in zip(placed, names, strict=True):
        result = _HandlerCheck(symbols, role, type_, taken, origin).handler(handler, state, name)
        if result is not None and (origin is not None or not _is_shared(symbols, handler)):
            found.append(result)
    return tuple(_reachable(symbols, role, found))


def _is_shared(symbols: Symbols, handler: tree.Handler) -> bool:
    """Whether a handler stands for one copy for each role that sends it its message."""
    event = handler.event
    if event.kind != "message" or event.name is None or event.sender_role or handler.asynchronous:
        return False
    return len(symbols.senders.get(event.name.text, ())) > 1


def _origins(symbols: Symbols, handler: tree.Handler, receiver: RoleType) -> list[RoleType]:
    """Return the roles for which a shared handler is copied, as far as the channels are known."""
    name = handler.event.name
    if name is None or not _is_shared(symbols, handler) or name.text not in symbols.messages:
        return []
    symbols.shares_handlers = True
    channels = symbols.messages[name.text].channels
    found = [channel.sender for channel in channels if channel.receiver == receiver]
    return sorted(found, key=lambda role: symbols.senders[name.text].index(role.name))


def finished(
    scope: Scope,
    symbols: Symbols,
    guard: checked.Expression | None,
    body: tuple[checked.Statement, ...],
    written: tuple[checked.Statement, ...],
) -> tuple[checked.Statement, ...]:
    """Apply the rules for one step to a body; of it, the spec has `written` these statements."""
    check_choices(guard, written, symbols.diagnostics)
    check_extremes(guard, body, symbols.diagnostics)
    if symbols.declarations.protocol.clocks:
        check_timers(body, symbols.diagnostics)
    body = resolve_loops(body, scope, symbols.diagnostics)
    check_handler_counting(guard, body, symbols.diagnostics)
    return body


def _key(code: Expressions, name: tree.Name) -> checked.Binding | None:
    """Return what a name after `by` means."""
    key = code.scope.find(name.text)
    if key is None:
        help_ = "name a field or the sender, as in `async on request Put(key, value) by key:`"
        code.error(Code.BAD_TASK, f"the event does not bind `{name.text}`", name.span, help_)
    elif has_set_or_map(key.type):
        help_ = "use a field without sets and maps, such as an `opaque` identifier"
        code.error(Code.BAD_TASK, f"a task's key can't be of type {key.type}", name.span, help_)
    else:
        code.symbols.declarations.uses.note(name, key.span)
    return key


def handler_names(
    events: list[tuple[tree.Event, tree.StateDeclaration | None]],
) -> list[str]:
    """Return a name for each handler of a role, distinct and a Python identifier."""
    bases = [_base_name(event) for event, _ in events]
    counts, numbers = Counter(bases), dict[str, int]()
    taken: set[str] = set()
    names = []
    for base, (_, state) in zip(bases, events, strict=True):
        name = base
        if counts[base] > 1 and state is not None:
            name = f"{base}_{snake_case(state.name.text)}"
        stem = name
        while name in taken:
            numbers[stem] = numbers.get(stem, 1) + 1
            name = f"{stem}_{numbers[stem]}"
        taken.add(name)
        names.append(name)
    return names


def _base_name(event: tree.Event) -> str:
    name = "" if event.name is None else snake_case(event.name.text)
    match event.kind:
        case "message":
            return f"on_{name}"
        case "every":
            return "every"
        case "start" | "recover":
            return f"on_{event.kind}"
        case kind:
            return f"on_{kind}_{name}"


@dataclass(frozen=True, slots=True)
class _HandlerCheck:
    symbols: Symbols
    role: tree.RoleDeclaration
    type: RoleType
    taken: frozenset[str]  # all names that the role has, whatever they mean
    origin: RoleType | None  # the sender's role, in a copy of a shared handler
    tests: list[checked.Expression] = field(default_factory=list)  # the conjuncts of the guard

    def handler(
        self, node: tree.Handler, state: tree.StateDeclaration | None, name: str
    ) -> checked.Handler | None:
        code = Expressions(self.symbols, self.symbols.scope(self.type), Mode.CODE, self.type)
        diagnostics = self.symbols.diagnostics
        mark, event = len(diagnostics.items), self._event(code, node)
        keys = [key for name in node.keys if (key := _key(code, name)) is not None]
        values = tuple(code.scope.value_of(key, key.span) for key in keys)
        if node.guard is not None:
            self.tests.append(code.asking(True).condition(node.guard))
        guard = all_of(self.tests) if self.tests else None
        sender = event.sender if isinstance(event, checked.MessageEvent) else None
        reply_to = sender
        if event is None and node.event.kind == "message":
            reply_to = code.scope.anonymous("_", ERROR, node.event.span)
        rebinds = not self.role.sequential  # an object is not rewritten
        kind = Sequential if node.asynchronous else Statements
        checker = kind(self.symbols, self.type, code, reply_to, event=event, rebinds=rebinds)
        body = checker.block(node.body)
        if not node.asynchronous and not control.controls(body):
            body = finished(code.scope, self.symbols, guard, body, body)
        elif len(diagnostics.items) > mark:
            body = (control.Broken((), node.span),)
        elif node.asynchronous:
            task = next(task for task, own in task_names(self.role).items() if own is node)
            periodic = node.event.kind == "every"
            body = (
                control.Task(values, node.span, body, name=task, keys=(*keys,), periodic=periodic),
            )
        if event is None:
            return None
        return checked.Handler(
            name,
            event,
            None if state is None else state.name.text,
            guard,
            body,
            node.doc,
            node.span,
        )

    def _event(self, code: Expressions, handler: tree.Handler) -> checked.Event | None:
        """Return the event; its patterns are bound in the scope of `code`."""
        node = handler.event
        name = node.name
        match node.kind, name:
            case "every", _:
                return self._every(node)
            case "start", _:
                return checked.StartEvent()
            case "recover", _:
                if self.role.never_crashes:
                    self.symbols.diagnostics.error(
                        Code.NEVER_CRASHES,
                        f"{self.type} never crashes, so it never recovers",
                        node.span,
                        "remove the handler, or `never crashes`",
                        (Label(self.role.name.span, "declared here"),),
                    )
                if self.role.stops:
                    self.symbols.diagnostics.error(
                        Code.NEVER_CRASHES,
                        f"{self.type} stops permanently when it crashes, so it never recovers",
                        node.span,
                        "remove the handler, or `stops`",
                        (Label(self.role.name.span, "declared here"),),
                    )
                return checked.RecoverEvent()
            case "message", tree.Name():
                return self._message(code, node, name, is_async=handler.asynchronous)
            case "request", tree.Name():
                request = self.symbols.request(name)
                if request is None:
                    return self._bind_unknown(code, node)
                patterns = self._patterns(code, node, request.name, request.fields, request.span)
                return checked.RequestEvent(request, patterns)
            case "timeout", tree.Name():
                timer = self.symbols.timer(self.type, name)
                if timer is None:
                    return self._bind_unknown(code, node)
                patterns = self._patterns(code, node, timer.name, timer.fields, timer.span)
                return checked.TimeoutEvent(timer, patterns)
            case kind, _:
                raise ValueError(f"no such event: {kind} {name}")

    def _every(self, node: tree.Event) -> checked.Event:
        assert node.delay is not None
        delay, tuned = settings.delay(self.symbols, node.delay)
        if not 0 <= delay[0] <= delay[1]:
            help_ = "both are milliseconds, and the minimum comes first"
            message = f"`{node.span.text}` is not a range of delays"
            self.symbols.diagnostics.error(Code.BAD_DELAY, message, node.span, help_)
        timers = self.symbols.timers[self.type.name]
        name, doc = numbered("every", timers), f"`{node.span.text}` starts its task."
        timers[name] = checked.Timer(name, self.type, (), delay, doc, node.span, tuned)
        return checked.TimeoutEvent(timers[name], ())

    def _message(
        self, code: Expressions, node: tree.Event, name: tree.Name, *, is_async: bool
    ) -> checked.Event | None:
        meant = self._other_event(name)
        if meant is not None:
            code.error(Code.UNKNOWN_MESSAGE, f"there is no message `{name.text}`", name.span, meant)
            return self._bind_unknown(code, node)
        message = self.symbols.message(name)
        if message is None:
            return self._bind_unknown(code, node)
        if node.sender_role is None and self._is_role(node.sender):
            node = replace(node, sender_role=node.sender)
        patterns = self._patterns(code, node, message.name, message.fields, message.span)
        sender_role = self.origin or self._sender_role(node, message, is_async=is_async)
        sender_type: Type = ERROR if sender_role is None else sender_role
        if node.sender is None or node.sender.text == "_":
            sender = code.scope.anonymous(self._free_name(), sender_type, node.span)
            return checked.MessageEvent(message, patterns, sender, sender_named=False)
        sender = self._bind_sender(code, node.sender, sender_type)
        return checked.MessageEvent(message, patterns, sender, sender_named=True)

    def _other_event(self, name: tree.Name) -> str | None:
        """Say how the event is written that `name` means, if it is none of a message."""
        if name.text in self.symbols.declarations.names:
            return None
        if name.text in self.symbols.timers.get(self.type.name, {}):
            return Fix.of(f"for the timer, write `on timeout {name.text}`", f"timeout {name.text}")
        event = _OTHER_EVENTS.get(name.text.lower())
        return None if event is None else f"write `on {event}`"

    def _is_role(self, name: tree.Name | None) -> bool:
        declarations = self.symbols.declarations.names
        return name is not None and isinstance(declarations.get(name.text), tree.RoleDeclaration)

    def _bind_sender(self, code: Expressions, name: tree.Name, type_: Type) -> checked.Binding:
        """Bind the name behind `from`; if it is that of a role, the handler still means a node."""
        if not self._is_role(name):
            return code.scope.bind(name, type_, self.symbols.diagnostics)
        other = snake_case(name.text)
        if code.scope.hidden_by(other) is not None:
            other = self._free_name()
        code.error(
            Code.SHADOWED_NAME,
            f"`{name.text}` is a role, and `from` gives the sender a name",
            name.span,
            f"write `from {other}: {name.text}`",
        )
        return code.scope.define(name.text, type_, name.span)

    def _free_name(self) -> str:
        """Return a name for a sender that no name in the role is like."""
        name = "sender"
        while name in self.taken:
            name += "_"
        return name

    def _sender_role(
        self, node: tree.Event, message: checked.Message, *, is_async: bool
    ) -> RoleType | None:
        """Return the role a handled message comes from; report it if that isn't clear."""
        label = (Label(message.span, "declared here"),)
        senders = self.symbols.senders.get(message.name, [])
        if node.sender_role is not None:
            role = self.symbols.types.role(node.sender_role)
            if role is not None and role.name not in senders:
                self.symbols.diagnostics.error(
                    Code.NO_SENDER,
                    f"no handler of {role} sends `{message.name}`",
                    node.sender_role.span,
                    f"it is sent by {listing(senders)}" if senders else None,
                    label,
                )
                return None
        elif not senders and any(n not in self.symbols.messages for n in self.symbols.senders):
            return None  # a sending statement misspells its message, perhaps this one
        elif not senders:
            self.symbols.diagnostics.error(
                Code.NO_SENDER,
                f"nothing sends `{message.name}`",
                node.span,
                f"send it in a handler of another role, or remove this one: `send {message.name}"
                "(…) to n`",
                label,
            )
            return None
        elif len(senders) > 1 and not is_async:
            if self.symbols.channels_known:
                text = f"no role sends `{message.name}` to {self.type}"
                self.symbols.diagnostics.error(
                    Code.NO_SENDER, text, node.span, _ways(message), label
                )
            return None
        elif len(senders) > 1:
            who = "sender" if node.sender is None else node.sender.text
            likely = next(name for name in senders if name != self.role.name.text)
            self.symbols.diagnostics.error(
                Code.AMBIGUOUS_SENDER,
                f"`{message.name}` is sent by {listing(senders)}, and an async handler serves only "
                "one role",
                node.span,
                f"specify the sender's role: `from {who}: {likely}`, and write a handler for each",
                label,
            )
            return None
        else:
            sender = self.symbols.declarations.names[senders[0]]
            role = RoleType(senders[0], sender.span)
        if (
            role is not None
            and self.symbols.channels_known
            and not any(c.sender == role and c.receiver == self.type for c in message.channels)
        ):
            self.symbols.diagnostics.error(
                Code.NO_SENDER,
                f"no {role} sends `{message.name}` to {self.type}",
                node.span,
                _ways(message),
                label,
            )
        return role

    def _patterns(
        self,
        code: Expressions,
        node: tree.Event,
        name: str,
        fields: tuple[checked.Field, ...],
        declared: Span,
    ) -> tuple[checked.Pattern, ...]:
        defaulted = code.symbols.declarations.defaulted(name, [f.name for f in fields])
        rest = fields[len(node.patterns) :]
        if rest and all(f.name in defaulted for f in rest):
            given = self._patterns(code, node, name, fields[: len(node.patterns)], declared)
            return (*given, *(checked.IgnorePattern(f.type) for f in rest))
        if len(node.patterns) != len(fields):
            parameters = tuple((f.name, f.type) for f in fields)
            code.wrong_count(name, parameters, len(node.patterns), node.span, declared)
            types: tuple[Type, ...] = (ERROR,) * len(node.patterns)
        else:
            types = tuple(f.type for f in fields)
        return tuple(
            code.pattern(p, t, self.tests) for p, t in zip(node.patterns, types, strict=True)
        )

    def _bind_unknown(self, code: Expressions, node: tree.Event) -> checked.Event | None:
        """Bind the names of an event that is not known, so that their uses are."""
        for pattern in node.patterns:
            code.pattern(pattern, ERROR)
        if node.sender is not None and node.sender.text != "_":
            self._bind_sender(code, node.sender, ERROR)
        return None


def _ways(message: checked.Message) -> str | None:
    ways = listing(f"{c.sender} to {c.receiver}" for c in message.channels)
    return f"it travels from {ways}" if ways else None


def _reachable(
    symbols: Symbols, role: tree.RoleDeclaration, found: list[checked.Handler]
) -> Iterator[checked.Handler]:
    """Report handlers that no step can run. Leave out the copies of a shared one that none can."""
    copies = Counter(handler.span for handler in found)
    initial = next((state.name.text for state in role.states if state.initial), None)
    certain: dict[tuple[object, str | None], int] = {}  # the first, by event and state
    for number, handler in enumerate(found):
        key = _event_key(handler.event)
        earlier = [
            certain[key, state] for state in (None, handler.state) if (key, state) in certain
        ]
        if not earlier:
            yield handler
        elif copies[handler.span] > 1 or (symbols.shares_handlers and not symbols.channels_known):
            copies[handler.span] -= 1
        else:
            symbols.diagnostics.error(
                Code.UNREACHABLE_HANDLER,
                "an earlier handler accepts everything that this one does",
                handler.span,
                "the first handler that accepts an event takes it: "
                "put this one first, or give the other a `when`",
                (Label(found[min(earlier)].span, "this one comes first"),),
            )
        if accepts_all(handler):
            certain.setdefault((key, handler.state), number)
        first_only = isinstance(handler.event, checked.StartEvent) or (
            isinstance(handler.event, checked.RecoverEvent) and role.durable_state is None
        )
        if first_only and handler.state is not None and handler.state != initial:
            symbols.diagnostics.error(
                Code.UNREACHABLE_HANDLER,
                f"at that point a node is in state `{initial}`, never in `{handler.state}`",
                handler.span,
                "move the handler out of the state",
            )


def _event_key(event: checked.Event) -> object:
    match event:
        case checked.MessageEvent(message=message, sender=sender):
            return ("message", message.name, sender.type)
        case checked.RequestEvent(request=request):
            return ("request", request.name)
        case checked.TimeoutEvent(timer=timer):
            return ("timeout", timer.name)
        case checked.StartEvent():
            return "start"
        case checked.RecoverEvent():
            return "recover"


def accepts_all(handler: checked.Handler) -> bool:
    """Whether a handler takes its event whatever the node's variables are."""
    return handler.guard is None and not any(
        isinstance(statement, checked.Require | checked.PickFrom | checked.PickAbove | control.Task)
        for statement in all_statements(handler.body)
    )
