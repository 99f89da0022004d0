"""A service as a single role: each operation is a procedure, which requests run.

A call that its task no longer waits for is *delayed*. It is then a row of the ghost set `S.f`,
with a value of the type `Call` and its arguments, until the request `S.f.lands` removes it and runs
the operation. A row need never land. If a call is delayed under a `Call` that an equal one has, the
two merge, which is the case that one never runs. So every execution of the model is a real one for
any number of `Call`s, and every real one is in the model once there are enough.

An operation without effects or `assert`s is never delayed, since nobody could tell that it ran.
So an index in it has to be in range only while a task waits for the result.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from accordant.diagnostics import Span
from accordant.syntax import tree
from accordant.typecheck.code.handlers import finished
from accordant.typecheck.environment import groups
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.tasks import build, control
from accordant.typecheck.tasks.names import numbered
from accordant.typecheck.tasks.rules import is_allowed
from accordant.typecheck.tasks.segments import Segments, Stop, report_no_return
from accordant.typecheck.tasks.statements import Sequential, operation
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.checked import Expression, Statement
from accordant.typecheck.tree.error_type import ERROR
from accordant.typecheck.tree.types import SetType, Type
from accordant.typecheck.values.expressions import Expressions

_EFFECTS = (
    checked.Assign
    | checked.Clear
    | checked.Emit
    | checked.Linearize
    | checked.Assert
    | control.Fresh
)


@dataclass(frozen=True, slots=True)
class Body:
    """An operation as one segment, which the `early` draws of fresh values precede.

    `name` is the place of its name. It `writes` if a call can make a difference although nobody
    learns its result.
    """

    operation: control.Operation
    parameters: tuple[checked.Binding, ...]
    early: tuple[checked.Let | checked.Assume, ...]
    statements: tuple[Statement, ...]
    doc: str | None
    name: Span
    writes: bool


def body_of(symbols: Symbols, service: tree.RoleDeclaration, name: str) -> Body | None:
    """Check an operation; None if it has errors. Raises `TooLargeError`."""
    declared = next(one for one in service.operations if one.name.text == name)
    if not is_allowed(declared):  # that has been reported
        return None
    mark, signature = len(symbols.diagnostics.items), operation(symbols, service, name)
    code = Expressions(symbols, symbols.scope(signature.service), Mode.CODE, signature.service)
    group = groups.parameters(code, declared.name.span)
    parameters = group + tuple(
        code.scope.bind(written.name, own.type, symbols.diagnostics)
        for written, own in zip(declared.parameters, signature.fields[len(group) :], strict=True)
    )
    nobody = code.scope.anonymous("_", ERROR, declared.span)
    checker = Sequential(symbols, signature.service, code, nobody, result=signature.result)
    written = checker.block(declared.body)
    if len(symbols.diagnostics.items) > mark:
        return None
    is_public = (service.name.text, name) in symbols.declarations.protocol.public_operations()
    segments = Segments(symbols, signature.service if is_public else None)
    statements = segments.start(written, parameters, declared.span, operation=True)
    stops = (one for one in walk.all_statements(statements) if isinstance(one, Stop))
    if signature.result is not None and not all(stop.arguments for stop in stops):
        report_no_return(symbols, name, declared.name.span)
        return None
    own = build.expanded(statements, lambda one: () if id(one) in segments.made else (one,))
    statements = finished(code.scope, symbols, None, statements, own)
    writes = any(isinstance(one, _EFFECTS) for one in walk.all_statements(written))
    early: tuple[checked.Let | checked.Assume, ...] = (*segments.early.values(), *segments.assumed)
    return Body(signature, parameters, early, statements, declared.doc, declared.name.span, writes)


@dataclass(slots=True)
class Services:
    """The requests, outputs and handlers that calls give the services; `call` is `Call`."""

    symbols: Symbols
    call: Type
    bodies: dict[tuple[str, str], Body | None] = field(default_factory=dict)
    requests: dict[str, checked.Request] = field(default_factory=dict)
    outputs: dict[str, checked.Output] = field(default_factory=dict)
    handlers: dict[str, dict[str, checked.Handler]] = field(default_factory=dict)

    def result(self, called: control.Operation) -> checked.Output:
        """Return the output that carries an operation's result to the driver."""
        name, span = f"{called.service}.{called.name}.returns", called.span
        fields = build.fields([("result", called.result)] if called.result else [], span)
        doc = f"{called.service}.{called.name} has run."
        output = checked.Output(name, fields, (called.service,), doc, span, volatile=True)
        return self.outputs.setdefault(name, output)

    def run(
        self,
        body: Body,
        arguments: Sequence[Expression],
        at: Span | None = None,
        answer: checked.Assign | None = None,
    ) -> tuple[Statement, ...]:
        """Return statements that run an operation for the call `at` some place, or for a late one.

        `answer` assigns a ghost, which gets the result instead.
        """
        called, span = body.operation, body.operation.span

        def returned(stop: Statement, answer: checked.Assign | None) -> Iterable[Statement]:
            if not isinstance(stop, Stop):
                return (stop,)
            named = build.bound(self.symbols, self.result(called).fields, stop.span)
            lets = map(checked.Let, build.patterns(named), stop.arguments, [stop.span])
            kept = (
                checked.Assign(answer.variable, answer.keys, "set", build.held(value), stop.span)
                for value in named
                if answer is not None
            )
            return (*lets, *kept, checked.Emit(self.result(called), tuple(named), stop.span))

        lets = (one for one in body.early if isinstance(one, checked.Let))
        drawn = [binding for let in lets for binding in walk.bindings(let.pattern)]
        code = build.expanded(body.statements, lambda one: returned(one, None))
        doc = body.doc or f"The operation {called.name}."
        procedure = checked.Procedure(called.name, (*body.parameters, *drawn), code, doc, span)
        meaning = build.expanded(body.statements, lambda one: returned(one, answer))
        given = {p.number: value for p, value in zip(body.parameters, arguments, strict=True)}
        values = (*arguments, *(checked.Local(binding, span) for binding in drawn))
        perform = checked.Perform(procedure, values, walk.substituted(meaning, given), at or span)
        return (*body.early, perform)

    def add(
        self,
        name: str,
        request: checked.Request,
        locals_: Iterable[checked.Local],
        body: Iterable[Statement],
    ) -> None:
        """Give the service of a request its handler."""
        self.requests[request.name] = request
        own = self.handlers.setdefault(request.roles[0].name, {})
        name, event = numbered(name, own), checked.RequestEvent(request, build.patterns(locals_))
        own[name] = checked.Handler(name, event, None, None, tuple(body), request.doc, request.span)

    def public(self, body: Body) -> checked.PublicOperation:
        """Give an operation the request with which other code calls it."""
        called, span = body.operation, body.operation.span
        name, service = f"{called.service}.{called.name}", called.service.name
        doc = f"Other code calls {name}."
        locals_ = build.bound(self.symbols, called.fields, span)
        request = checked.Request(name, called.fields, (called.service,), doc, span)
        # With a place of its own, an assertion here is another claim than the one in a late call.
        self.add(f"on_{called.name}", request, locals_, self.run(body, locals_, body.name))
        returns, grouped = self.result(called).name, service in self.symbols.groups
        return checked.PublicOperation(
            service, called.name, name, returns, body.writes, grouped, span
        )

    def delayed(self, body: Body) -> checked.Variable:
        """Return the ghost with the delayed calls of an operation, and let these land."""
        called, span = body.operation, body.operation.span
        name = f"{called.service}.{called.name}"
        if f"{name}.lands" not in self.requests:
            fields = self.fields([("call", self.call)], called, span)
            locals_ = build.bound(self.symbols, fields, span)
            row = build.joined(locals_)
            ghost = checked.Variable(None, name, SetType(row.type), "ghost", None, None, span)
            self.symbols.ghosts[name] = ghost
            doc = f"A call of {name} takes effect although nobody waits for it."
            there = checked.Member(row, checked.Read(None, ghost, span), span)
            *early, perform = self.run(body, locals_[1:])
            gone = checked.Assign(ghost, (), "remove", row, span)
            statements = (checked.Assume(there, span, implied=True), *early, gone, perform)
            request = checked.Request(f"{name}.lands", fields, (called.service,), doc, span)
            self.add(f"{called.name}_lands", request, locals_, statements)
        return self.symbols.ghosts[name]

    @staticmethod
    def fields(
        first: Sequence[tuple[str, Type]], called: control.Operation, span: Span
    ) -> tuple[checked.Field, ...]:
        """Return some fields and then an operation's, which keep their names."""
        own = [(one.name, one.type) for one in called.fields]
        found = build.fields([*own, *first], span)
        return (*found[len(own) :], *found[: len(own)])
