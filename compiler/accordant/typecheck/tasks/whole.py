"""Rewrites all services, tasks and uses of `fresh` in a spec.

`rewrite.py` turns one task into plain handlers. This module runs it on every task, and adds what
concerns a whole role or spec:

- the requests, outputs, ghosts and enums that stand for calls and for the places where tasks wait
- the arming of each `every` task's timer, when a node starts and when it recovers
- ghost code that counts the values in clients' requests as used

The last gives `fresh` its meaning. After a client has requested `Delete(file)`, no later
`fresh File` returns that file.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import assert_never

from msgspec.structs import replace

from accordant.diagnostics import Code, Span
from accordant.typecheck.code import outlines
from accordant.typecheck.code.handlers import accepts_all
from accordant.typecheck.context import all_of
from accordant.typecheck.names.mentions import mentions
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.tasks import build, control
from accordant.typecheck.tasks.names import numbered
from accordant.typecheck.tasks.outlines import claim_of, waiting_claims
from accordant.typecheck.tasks.rewrite import TaskRewrite, checked_segment, event_bindings
from accordant.typecheck.tasks.segments import Segments, Stop, TooLargeError, matched, used_ghost
from accordant.typecheck.tasks.services import Services, body_of
from accordant.typecheck.tree import checked, types, walk
from accordant.typecheck.tree.checked import Expression, Statement
from accordant.typecheck.tree.error_type import ERROR


class Rewrite:
    """Makes the `roles` plain, and collects what the spec gains by that."""

    def __init__(self, symbols: Symbols, roles: Sequence[checked.Role]) -> None:
        self._symbols, declarations = symbols, symbols.declarations
        call = declarations.names.get(declarations.protocol.call_type or "")
        self._services = Services(symbols, symbols.types.named(call.name) if call else ERROR)
        self._tasks: list[TaskRewrite] = []
        self._outlines: list[checked.Outline] = []
        for service in (role for role in declarations.roles() if role.service):
            for name, span in ((one.name.text, one.span) for one in service.operations):
                self._services.bodies[service.name.text, name] = None
                with self._limited(span):
                    self._services.bodies[service.name.text, name] = body_of(symbols, service, name)
        roles = [self._role(role) for role in roles]
        bodies = map(self._services.bodies.get, declarations.protocol.public_operations())
        self._public = tuple(self._services.public(body) for body in bodies if body)
        symbols.tasks = tuple(task.task() for task in self._tasks)
        symbols.calls = [call for task in self._tasks for call in task.calls]
        symbols.call_requests = self._services.requests
        self.roles = tuple(map(self._completed, roles))

    def added_to(self, protocol: checked.Protocol) -> checked.Protocol:
        """Return the spec with the declarations that its roles now need."""
        services, written = self._services, self._symbols.declarations.protocol
        needed = any(call.lands for call in self._symbols.calls)
        needed |= sum(name == written.call_type for name in mentions(written)) > 1
        claims = waiting_claims(self._symbols, self.roles, self._outlines)
        return replace(
            protocol,
            properties=(*protocol.properties, *claims),
            outlines=tuple(self._outlines),
            enums=(*protocol.enums, *(task.enum for task in self._tasks)),
            opaques=tuple(t for t in protocol.opaques if needed or t != services.call),
            requests=(*protocol.requests, *services.requests.values()),
            outputs=(*protocol.outputs, *services.outputs.values()),
            questions=(*protocol.questions, *self._symbols.drawn.values()),
            ghosts=tuple(v for v in self._symbols.ghosts.values() if v.kind == "ghost"),
            tasks=self._symbols.tasks,
            calls=tuple(self._symbols.calls),
            public=self._public,
        )

    def loop_guesses(self) -> Iterator[Expression]:
        """Yield closed formulas that may hold of the tasks that wait inside a `for`."""
        stopping = {role.type for role in self.roles if role.stops}
        for task in self._tasks:
            for guess in task.loop_guesses():
                yield claim_of(self._symbols, guess, stops=guess.role in stopping)

    @contextmanager
    def _limited(self, span: Span) -> Iterator[None]:
        try:
            yield
        except TooLargeError, RecursionError:
            self._symbols.diagnostics.error(
                Code.TOO_LARGE,
                "this has too many `await`s, or too many paths from one to the next",
                span,
                "what follows an `if` that awaits, returns, uses `fresh` or assigns a local is "
                "copied into each branch: merge such `if`s, or split the work among handlers",
            )

    def _can_rewrite(self, handler: checked.Handler) -> bool:
        """Whether a handler and all that it calls are free of errors."""
        bodies, found = self._services.bodies, control.controls(handler.body)
        called = (one.operation for one in found if isinstance(one, control.Call))
        broken = any(isinstance(one, control.Broken) for one in found)
        return not broken and all(bodies[one.service.name, one.name] for one in called)

    def _role(self, role: checked.Role) -> checked.Role:
        handlers, on_crash = list[checked.Handler](), list[Statement]()
        labels = set(self._symbols.timers[role.type.name])
        arming: list[Statement] = []
        for handler in role.handlers:
            found = control.controls(handler.body)
            if not any(isinstance(one, control.Task) for one in found):
                self._outlines += (
                    checked.Outline(role.type, one.condition, outlines.sends_in(scope), one.span)
                    for one, scope in outlines.scopes(handler.body)
                )
            if not found:
                handlers.append(handler)
            elif self._can_rewrite(handler):
                with self._limited(handler.span):
                    if not isinstance(found[0], control.Task):
                        handlers.append(self._with_plain_body(role, handler))
                        continue
                    self._tasks.append(
                        task := TaskRewrite(self._services, role.type, handler, labels)
                    )
                    handlers += task.handlers()
                    on_crash += task.on_crash()
                    self._outlines += task.outlines()
                    if found[0].periodic and isinstance(handler.event, checked.TimeoutEvent):
                        arming.append(checked.Arm(handler.event.timer, (), handler.span))
        if arming:
            handlers = _arming(handlers, checked.StartEvent(), "on_start", arming, role)
        if arming and not (role.stops or role.never_crashes):
            handlers = _arming(handlers, checked.RecoverEvent(), "on_recover", arming, role)
        # A node that stops keeps its variables, so its call stays open in its mailbox.
        return replace(role, handlers=tuple(handlers), on_crash=() if role.stops else (*on_crash,))

    def _with_plain_body(self, role: checked.Role, handler: checked.Handler) -> checked.Handler:
        segments = Segments(self._symbols)
        body = segments.start(handler.body, event_bindings(handler), handler.span)
        body = checked_segment(segments, role.type, handler.guard, body)
        return replace(handler, body=build.expanded(body, lambda s: [s] * (type(s) is not Stop)))

    def _completed(self, role: checked.Role) -> checked.Role:
        symbols, name = self._symbols, role.type.name
        handlers: dict[str, checked.Handler] = {}
        for handler in (*role.handlers, *self._services.handlers.get(name, {}).values()):
            own = numbered(handler.name, handlers)
            handlers[own] = self._noting_used(replace(handler, name=own))
        return replace(
            role,
            variables=tuple(symbols.variables[name].values()),
            timers=tuple(symbols.timers[name].values()),
            handlers=tuple(handlers.values()),
        )

    def _noting_used(self, handler: checked.Handler) -> checked.Handler:
        """Count as used the values in a client's request that `fresh` could otherwise make."""
        event, symbols = handler.event, self._symbols
        outside = {*symbols.requests, *(one.request for one in self._public)}
        if not isinstance(event, checked.RequestEvent) or event.request.name not in outside:
            return handler
        event = replace(event, patterns=tuple(self._named(p, handler.span) for p in event.patterns))
        named = [b for pattern in event.patterns for b in walk.bindings(pattern)]
        values = (checked.Local(binding, handler.span) for binding in named)
        noted = [statement for value in values for statement in self._using(value)]
        return replace(handler, event=event, body=(*noted, *handler.body)) if noted else handler

    def _named(self, pattern: checked.Pattern, span: Span) -> checked.Pattern:
        """Return a pattern with a name for each `_`."""
        if isinstance(pattern, checked.TuplePattern):
            return replace(pattern, parts=tuple(self._named(part, span) for part in pattern.parts))
        if isinstance(pattern, checked.BindPattern):
            return pattern
        number = next(self._symbols.numbers)
        return checked.BindPattern(checked.Binding("ignored", pattern.type, number, span))

    def _using(self, value: Expression) -> Iterator[Statement]:
        """Yield ghost code that adds the opaque values inside a value to those that are used."""
        symbols, span, type_ = self._symbols, value.span, value.type
        unused = {q.result for q in symbols.drawn.values() if not q.absent_from}
        if unused.isdisjoint(types.components(type_)):
            return
        match type_:
            case types.OpaqueType():
                yield checked.Assign(used_ghost(symbols, type_), (), "add", value, span)
            case types.RecordType(fields=fields):
                for index, (name, part) in enumerate(fields):
                    yield from self._using(checked.FieldOf(part, value, name, index, span))
            case types.TupleType(parts=parts):
                for index, part in enumerate(parts):
                    yield from self._using(checked.FieldOf(part, value, str(index), index, span))
            case types.OptionType(content=content):
                inner = self._using(checked.Content(content, value, span))
                yield _when(checked.IsSome(value, span), inner)
            case types.UnionType(cases=cases):
                for case in cases:
                    inner = self._using(checked.Content(case, value, span))
                    yield _when(checked.IsCase(value, case, span), inner)
            case types.SetType(element=element) | types.ListType(element=element):
                (each,) = build.bound(symbols, [checked.Field("element", element, span)], span)
                body = tuple(self._using(each))
                yield checked.For(checked.BindPattern(each.binding), value, body, span)
            case types.MapType():  # `rules` refuses a map
                pass
            case (
                types.BoolType()
                | types.IntType()
                | types.EnumType()
                | types.RoleType()
                | types.OrderedType()
                | types.QuorumType()
                | types.ErrorType()
            ):
                pass
            case _:
                assert_never(type_)


def _when(condition: Expression, body: Iterator[Statement]) -> Statement:
    span = condition.span
    return checked.If((checked.Branch(condition, tuple(body), span),), (), span)


def _arming(
    handlers: Sequence[checked.Handler],
    event: checked.Event,
    name: str,
    arming: Sequence[Statement],
    role: checked.Role,
) -> list[checked.Handler]:
    """Return a role's handlers such that an event starts the timers of its `every` tasks.

    A further handler does so if no other accepts the event. Its guard excludes the others as far as
    their guards say when they are enabled; for the rest, it is a `fallback`.
    """
    own = [handler for handler in handlers if handler.event == event]
    found = [replace(h, body=(*h.body, *arming)) if h.event == event else h for h in handlers]
    span, others = arming[0].span, list[Expression]()
    for handler in own:
        guard = handler.guard
        asks = any(isinstance(part, checked.AskValue) for part in checked.walk(guard))
        if asks or matched(guard) or not accepts_all(replace(handler, guard=None)):
            continue
        state = handler.state and checked.InState(
            checked.SelfNode(role.type, span), handler.state, span
        )
        if not (tests := [test for test in (state, guard) if test]):
            return found
        others.append(checked.Not(all_of(tests), span))
    guard = all_of(others) if others else None
    last = checked.Handler(name, event, None, guard, tuple(arming), None, span)
    return [*found, replace(last, fallback=len(others) < len(own))]
