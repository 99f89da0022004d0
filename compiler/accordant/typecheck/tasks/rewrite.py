"""Rewrites an async handler into plain ones.

The variable `T.awaits` of a task `T` says at which site it waits. Each local that a later segment
reads has a variable, which keeps it while it is in scope. With `by`, these are maps. A call is an
output to the driver, and what becomes of it is a request that assumes something of the task's
*mailbox*. A call is *open* while its task waits and it is neither answered nor delayed.

| request | to | assumes that | effect |
| --- | --- | --- | --- |
| `runs` | the service | the call is open | the operation; `T.answered`, and the result |
| `delayed` | the service | the call is open | `T.delayed`; it can land later, see `services` |
| `answered` | the caller | the mailbox has this result | the segment that follows |
| `unknown` | the caller | the task waits | the segment for `Unknown` |

The last two and a crash empty the mailbox, so no answer reaches a later call, and calls need no
numbers. Every real execution is one of these: if a call runs after its task has stopped waiting,
insert `delayed` just before the task stops. That step changes only ghosts. Conversely, each call
runs at most once, since it is open only once.

A local that only outlines read after an `await` is kept in a ghost, so they change no code.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from inspect import cleandoc
from typing import Literal

from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.typecheck.code import outlines
from accordant.typecheck.code.handlers import finished
from accordant.typecheck.context import all_of
from accordant.typecheck.names.suggestions import snake_case
from accordant.typecheck.tasks import build, control, loop_guesses
from accordant.typecheck.tasks.names import ANSWERED, AWAITS, DELAYED, IDLE, numbered
from accordant.typecheck.tasks.outlines import covering, locals_of
from accordant.typecheck.tasks.segments import Locals, Place, Segments, Site, Stop, matched
from accordant.typecheck.tasks.services import Body, Services
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.checked import Expression, Statement
from accordant.typecheck.tree.types import BOOL, EnumType, MapType, RoleType, Type

type _Kind = Literal["volatile", "ghost"]


@dataclass(frozen=True, slots=True)
class _Resumed:
    """A segment after a site. Its event has the `keys`, then a call's `values`, then its result.

    Its code `reads` some of the restored locals. With its outlines, it reads those `mentioned`.
    """

    site: Site
    outcome: str
    keys: Sequence[checked.Local]
    values: Sequence[checked.Local]
    restored: Locals
    body: tuple[Statement, ...]
    reads: frozenset[int]
    mentioned: frozenset[int]


def event_bindings(handler: checked.Handler) -> list[checked.Binding]:
    """Return the names that a handler's event and guard bind."""
    event = handler.event
    found = [b for pattern in getattr(event, "patterns", ()) for b in walk.bindings(pattern)]
    found += [event.sender] if isinstance(event, checked.MessageEvent) else []
    return found + matched(handler.guard)


def checked_segment(
    segments: Segments, role: RoleType, guard: Expression | None, body: tuple[Statement, ...]
) -> tuple[Statement, ...]:
    """Apply the rules for handlers to a segment; return it behind its early draws."""
    own = build.expanded(body, lambda one: () if id(one) in segments.made else (one,))
    early, symbols = tuple(segments.early.values()), segments.symbols
    segments.early.clear()
    return (*early, *finished(symbols.scope(role), symbols, guard, body, own))


class TaskRewrite:
    """Rewrites one async handler. `labels` are those that sites of its role have already.

    Raises `TooLargeError`.
    """

    def __init__(
        self, services: Services, role: RoleType, handler: checked.Handler, labels: set[str]
    ) -> None:
        (task,) = handler.body
        assert isinstance(task, control.Task)
        self._services, self._symbols, self._role = services, services.symbols, role
        self._handler, self._task, self._span = handler, task, handler.span
        self._keys = [(f"by_{key.name}", key.type) for key in task.keys]
        self._segments = segments = Segments(self._symbols)
        first = segments.start(task.body, event_bindings(handler), handler.span)
        self._first = checked_segment(segments, role, handler.guard, first)
        self._resumed: list[_Resumed] = []
        sites: list[Site] = []
        while new := [*segments.sites.values()][len(sites) :]:
            sites += new
            self._resumed += (one for site in new for one in self._after(site))
        self._resumed.sort(key=lambda one: one.site.place)
        written: dict[Place, str] = {}
        for place, label in sorted(set(_written(task.body))):  # also those that no path reaches
            written[place] = numbered(label, labels)
            labels.add(written[place])
        self._labels = {site: written[site.place] for site in sorted(sites, key=lambda s: s.place)}
        self.enum = EnumType(f"{role}.{task.name}", (IDLE, *self._labels.values()), self._span)
        self._members: dict[str, checked.Variable] = {}
        self._awaits = self._variable(AWAITS, self.enum, self._label(None), self._span)
        self._mailbox()
        self._covering = dict(covering(task.body))
        self._saved = self._locals()
        self.calls: list[checked.CallSite] = []

    # --- segments and variables ---

    def _after(self, site: Site) -> Iterator[_Resumed]:
        segments, node = self._segments, site.node
        called = node.operation if isinstance(node, control.Call) else None
        for outcome in ("answered", "unknown") if called else ("slept",):
            own = build.bound(self._symbols, self._fields(site, outcome), node.span)
            keys, values = own[: len(self._keys)], own[len(self._keys) :]
            given = {k.number: v.binding for k, v in zip(self._task.keys, keys, strict=True)}
            restored = segments.copies((b for b in site.scope if b.number not in given), given)
            if outcome == "unknown":
                body = segments.unknown(site, restored)
            else:
                answer = values[-1] if called and called.result else None
                body = segments.answered(site, restored, answer)
            body = checked_segment(segments, self._role, None, body)
            kept = {number: copy for number, copy in restored.items() if number not in given}
            reads = _read_among(kept, outlines.without_outlines(body))
            mentioned = _read_among(kept, body)
            yield _Resumed(site, outcome, keys, values, restored, body, reads, mentioned)

    def _fields(self, site: Site, outcome: str = "") -> tuple[checked.Field, ...]:
        """Return the fields of an event at a site."""
        node = site.node
        if not isinstance(node, control.Call):
            return build.fields(self._keys, node.span)
        result = node.operation.result if outcome == "answered" else None
        own = Services.fields(self._keys, node.operation, node.span)
        named = [(one.name, one.type) for one in own]
        return build.fields([*named, *([("result", result)] if result else [])], node.span)

    def _keyed(self, type_: Type) -> Type:
        keys = self._task.arguments
        return MapType(build.joined(keys).type, type_) if keys else type_

    def _variable(
        self,
        name: str,
        type_: Type,
        initial: Expression | None,
        span: Span,
        kind: _Kind = "volatile",
    ) -> checked.Variable:
        name = numbered(name, self._members)
        whole, type_ = f"{self._task.name}.{name}", self._keyed(type_)
        found = checked.Variable(self._role, whole, type_, kind, initial, None, span)
        self._members[name] = self._symbols.variables[self._role.name][whole] = found
        return found

    def _ghost(self, name: str, type_: Type, span: Span) -> checked.Variable:
        """Return a part of the mailbox. It is not the role's, since a service writes it."""
        name = numbered(name, self._members)
        whole, type_ = f"{self._role}.{self._task.name}.{name}", self._keyed(type_)
        found = checked.Variable(None, whole, MapType(self._role, type_), "ghost", None, None, span)
        self._members[name] = self._symbols.ghosts[whole] = found
        return found

    def _mailbox(self) -> None:
        self._bodies: dict[Site, Body] = {}
        for site in self._labels:
            if isinstance(site.node, control.Call):
                called = site.node.operation
                body = self._services.bodies[called.service.name, called.name]
                assert body is not None
                self._bodies[site] = body
        if self._bodies:
            self._ghost(ANSWERED, BOOL, self._span)
        if any(body.writes for body in self._bodies.values()):
            self._ghost(DELAYED, BOOL, self._span)
        self._answers = {
            site: self._ghost(
                f"{self._short(site)}_answer", build.holder(body.operation.result), body.name
            )
            for site, body in self._bodies.items()
            if body.operation.result is not None
        }

    def _locals(self) -> dict[Site | None, dict[int, checked.Variable]]:
        """Return the variables that keep locals at each site."""
        keys = {key.number for key in self._task.keys}
        needed = {number for one in self._resumed for number in one.reads}
        needed |= {number for site in self._labels for number in locals_of(site.arguments)}
        mentioned = {number for one in self._resumed for number in one.mentioned}
        for site in self._labels:
            mentioned |= locals_of(self._covering[site.place])
        variables = self._keepers(needed - keys, "volatile")
        variables |= self._keepers(mentioned - needed - keys, "ghost")
        kept: dict[Site | None, dict[int, checked.Variable]] = {
            site: {b.number: variables[b.number] for b in site.scope if b.number in variables}
            for site in self._labels
        }
        return {None: {}, **kept}

    def _keepers(self, needed: set[int], kind: _Kind) -> dict[int, checked.Variable]:
        """Return variables for some locals. Branches share those of one name."""
        variables: dict[int, checked.Variable] = {}
        sharing: dict[checked.Variable, list[checked.Binding]] = {}
        for binding in (b for site in self._labels for b in site.scope if b.number in needed):
            if binding.number not in variables:
                beside = {b for site in self._labels if binding in site.scope for b in site.scope}
                free = (
                    variable
                    for variable, others in sharing.items()
                    if (others[0].name, others[0].type) == (binding.name, binding.type)
                    and beside.isdisjoint(others)
                )
                name, type_ = snake_case(binding.name.replace(" ", "_")), build.holder(binding.type)
                name = binding.name if binding.name.isidentifier() else name
                found = next(free, None) or self._variable(name, type_, None, binding.span, kind)
                variables[binding.number] = found
                sharing.setdefault(variables[binding.number], []).append(binding)
        return variables

    def _label(self, site: Site | None) -> checked.EnumValue:
        span = self._span if site is None else site.node.span
        return checked.EnumValue(self.enum, IDLE if site is None else self._labels[site], span)

    def _short(self, site: Site) -> str:
        return self._labels[site].rpartition(".")[2]

    def _read(
        self, variable: checked.Variable, node: Expression, keys: Sequence[Expression]
    ) -> Expression:
        """Return a variable or ghost of the task of some node, for some values of its keys."""
        whole = checked.Read(node if variable.role else None, variable, node.span)
        return terms.looked_up(whole, self._place(variable, node, keys))

    @staticmethod
    def _place(
        variable: checked.Variable, node: Expression, keys: Sequence[Expression]
    ) -> tuple[Expression, ...]:
        return (*(() if variable.role else (node,)), *((build.joined(keys),) if keys else ()))

    def _set(
        self,
        variable: checked.Variable,
        node: Expression,
        keys: Sequence[Expression],
        value: Expression | None = None,
    ) -> checked.Assign:
        """Return an assignment to what `_read` reads; of the default if there is no value."""
        value = value or terms.default_of(self._read(variable, node, keys).type, node.span)
        return checked.Assign(variable, self._place(variable, node, keys), "set", value, node.span)

    # --- the handlers of the caller ---

    def handlers(self) -> Iterator[checked.Handler]:
        """Yield the handlers of the role, and give the services theirs."""
        handler, keys = self._handler, self._task.arguments
        own = checked.SelfNode(self._role, self._span)
        idle = terms.equals(self._read(self._awaits, own, keys), self._label(None))
        body = build.expanded(self._first, lambda one: self._stopped(one, keys, None, {}))
        if isinstance(handler.event, checked.StartEvent | checked.RecoverEvent):
            yield replace(handler, body=body)  # no task runs yet
        else:
            yield replace(handler, guard=all_of([*filter(None, [handler.guard]), idle]), body=body)
        choices = checked.Require | checked.PickFrom
        written = (s for s in walk.all_statements(body) if id(s) not in self._segments.made)
        if self._task.periodic and any(isinstance(one, choices) for one in written):
            again = tuple(self._stopped(Stop((), self._span), (), None, {}))
            name = f"{handler.name}_refused"
            yield replace(handler, name=name, guard=idle, body=again, fallback=True)
        yield from map(self._resume, self._resumed)
        for site, called in self._bodies.items():
            self._serve(site, called)

    def task(self) -> checked.Task:
        """Return what the engines need to know of the task."""
        variables = tuple(v.name for v in self._members.values() if v.kind != "ghost")
        ghosts = tuple(v.name for v in self._members.values() if v.role and v.kind == "ghost")
        mailbox = tuple(v.name for v in self._members.values() if not v.role)
        scopes: dict[str, tuple[str, ...]] = {}
        for site, label in self._labels.items():
            for one in (*self._saved[site].values(), *filter(None, [self._answers.get(site)])):
                scopes[one.name] = (*scopes.get(one.name, ()), label)
        role, name, keys = self._role.name, self._task.name, len(self._keys)
        where = tuple(scopes.items())
        return checked.Task(role, name, keys, variables, mailbox, self._span, where, ghosts)

    def outlines(self) -> Iterator[checked.Outline]:
        """Yield the outlines of the task, each once, however often its procedure is called."""
        written = {id(one): (one, scope) for one, scope in outlines.scopes(self._task.body)}
        for outline, scope in written.values():
            sites = [
                site
                for site in self._labels
                if any(one is outline for one in self._covering[site.place])
            ]
            found = self._outline(outline.condition, sites, outline.span)
            yield replace(found, sends=outlines.sends_in(scope))

    def loop_guesses(self) -> Iterator[checked.Outline]:
        """Yield what may hold at the awaits inside a `for`, in the form of outlines."""
        for site in self._labels:
            owners = (frame.owner for frame in site.frames)
            loops = [
                loop_guesses.Loop(one.over, self._symbols.numbers)
                for one in owners
                if isinstance(one, control.While) and one.over is not None
            ]
            if not loops:
                continue
            written = [one.condition for one in self._covering[site.place]]
            arguments = dict(zip(site.node.arguments, site.arguments, strict=True))
            kept = {*self._kept([site]), *self._task.keys}
            for formula in loop_guesses.guesses(loops, written, arguments, kept):
                yield self._outline(formula, [site], site.node.span)

    def _kept(self, sites: Sequence[Site]) -> dict[checked.Binding, checked.Variable]:
        return {
            binding: self._saved[site][binding.number]
            for site in sites
            for binding in site.scope
            if binding.number in self._saved[site]
        }

    def _outline(self, formula: Expression, sites: Sequence[Site], span: Span) -> checked.Outline:
        return checked.Outline(
            self._role,
            formula,
            (),
            span,
            self._task.name,
            self._task.keys,
            self._awaits,
            tuple(checked.CoveredAwait(self._label(site), site.arguments) for site in sites),
            tuple(self._kept(sites).items()),
        )

    def on_crash(self) -> Iterator[Statement]:
        """Yield the statements that empty the mailboxes of a node, and its ghost locals."""
        own = checked.SelfNode(self._role, self._span)
        return (self._set(v, own, ()) for v in self._members.values() if v.kind == "ghost")

    def _stopped(
        self, stop: Statement, keys: Sequence[Expression], origin: Site | None, restored: Locals
    ) -> Iterable[Statement]:
        """Yield what a path does at its end: it keeps its locals, and calls or sleeps."""
        if not isinstance(stop, Stop):
            yield stop
            return
        own, site, kept = checked.SelfNode(self._role, stop.span), stop.site, self._saved[stop.site]
        for number, variable in kept.items():
            if stop.locals[number] is not restored.get(number):
                value = build.held(checked.Local(stop.locals[number], stop.span))
                yield self._set(variable, own, keys, value)
        ended = (v for v in self._saved[origin].values() if v not in kept.values())
        yield from (self._set(variable, own, keys) for variable in ended)
        if site is not origin:
            yield self._set(self._awaits, own, keys, self._label(site))
        if site in self._bodies:
            assert site is not None
            yield checked.Emit(self._call(site), (*keys, *stop.arguments), stop.span)
        elif site is not None:
            yield checked.Arm(self._timer(site), tuple(keys), stop.span)
        elif self._task.periodic:
            assert isinstance(self._handler.event, checked.TimeoutEvent)
            yield checked.Arm(self._handler.event.timer, (), stop.span)

    def _name(self, site: Site) -> str:
        return f"{self._role}.{self._labels[site]}"

    def _doc(self, site: Site, what: str) -> str:
        return f"`{site.node.span.text}` in line {site.node.span.line} {what}."

    def _call(self, site: Site) -> checked.Output:
        name, doc = self._name(site), self._doc(site, "makes its call")
        output = checked.Output(name, self._fields(site), (self._role,), doc, site.node.span, True)
        return self._services.outputs.setdefault(name, output)

    def _timer(self, site: Site) -> checked.Timer:
        node, timers = site.node, self._symbols.timers[self._role.name]
        assert isinstance(node, control.Sleep)
        name, doc = self._labels[site], self._doc(site, "ends")
        timer = checked.Timer(
            name, self._role, self._fields(site), node.delay, doc, node.span, node.tuned
        )
        return timers.setdefault(name, timer)

    def _resume(self, one: _Resumed) -> checked.Handler:
        site, keys, span = one.site, one.keys, one.site.node.span
        own = checked.SelfNode(self._role, span)
        guard = [terms.equals(self._read(self._awaits, own, keys), self._label(site))]
        before: list[Statement] = []
        present: list[Expression] = []
        for number, variable in self._saved[site].items():
            read, pattern = (
                self._read(variable, own, keys),
                checked.BindPattern(one.restored[number]),
            )
            if number in one.mentioned and read.type == pattern.binding.type:
                before.append(checked.Let(pattern, read, span))
            elif number in one.reads:
                guard.append(checked.Match(read, pattern, span))
            elif number in one.mentioned:  # an outline must not add to the guard
                content = checked.Content(pattern.binding.type, read, span)
                before.append(checked.Let(pattern, content, span))
                present.append(checked.IsSome(read, span))
        patterns = build.patterns((*keys, *one.values))
        event: checked.Event
        if one.outcome == "slept":
            event = checked.TimeoutEvent(self._timer(site), patterns)
            name, doc = f"after_{self._short(site)}", event.timer.doc
        else:
            known = one.outcome == "answered"
            name = f"after_{self._short(site)}" if known else f"{self._short(site)}_unknown"
            doc = self._doc(site, "is answered" if known else "has an unknown outcome")
            fields, whole = self._fields(site, one.outcome), f"{self._name(site)}.{one.outcome}"
            request = checked.Request(whole, fields, (self._role,), doc, span)
            self._services.requests[whole] = request
            event = checked.RequestEvent(request, patterns)
            before = [*self._received(one, own), *before]
        if one.outcome != "unknown":
            doc = _with_procedure(doc, site)
        body = outlines.provided(present, one.body)
        body = build.expanded(body, lambda s: self._stopped(s, keys, site, one.restored))
        name = f"{snake_case(self._task.name)}_{name}"
        return checked.Handler(name, event, None, all_of(guard), (*before, *body), doc, span)

    def _received(self, one: _Resumed, own: Expression) -> Iterator[Statement]:
        """Yield that an outcome is that of the task's call, and empty the mailbox."""
        site, keys, answer = one.site, one.keys, self._answers.get(one.site)
        true = [*self._has_arguments(site, own, keys, one.values)]
        if one.outcome == "answered":
            true.append(self._read(self._members[ANSWERED], own, keys))
            if answer is not None:
                true.append(terms.equals(self._read(answer, own, keys), build.held(one.values[-1])))
        if true:
            yield checked.Assume(all_of(true), own.span, implied=True)
        flags = (self._members[name] for name in self._flags(site))
        yield from (self._set(ghost, own, keys) for ghost in (*flags, *filter(None, [answer])))

    def _flags(self, site: Site) -> tuple[str, ...]:
        return (ANSWERED, DELAYED) if self._bodies[site].writes else (ANSWERED,)

    def _has_arguments(
        self, site: Site, node: Expression, keys: Sequence[Expression], values: Sequence[Expression]
    ) -> Iterator[Expression]:
        """Yield that the call of a node's task has the first of some values as its arguments."""
        kept = {n: self._read(variable, node, keys) for n, variable in self._saved[site].items()}
        for argument, value in zip(site.arguments, values, strict=False):
            if isinstance(argument, checked.Local) and argument.binding.number in kept:
                yield terms.equals(kept[argument.binding.number], build.held(value))
                continue
            given = {key.number: one for key, one in zip(self._task.keys, keys, strict=True)}
            for binding in (b for b in site.scope if b.number in locals_of(argument) & kept.keys()):
                given[binding.number] = read = kept[binding.number]
                if read.type != binding.type:
                    yield checked.IsSome(read, node.span)
                    given[binding.number] = checked.Content(binding.type, read, node.span)
            yield terms.equals(walk.substituted(argument, given, node), value)

    # --- the handlers of the service ---

    def _serve(self, site: Site, body: Body) -> None:
        services, called, span = self._services, body.operation, site.node.span
        name, first = self._name(site), [("caller", self._role), *self._keys]
        title = f"{self._short(site)}_of_{snake_case(self._role.name)}"
        for outcome in ("runs", "delayed") if body.writes else ("runs",):
            late = [("call", services.call)] if outcome == "delayed" else []
            fields = Services.fields([*late, *first], called, span)
            own = build.bound(self._symbols, fields, span)
            node, *rest = own[len(late) :]
            keys, values = rest[: len(self._keys)], rest[len(self._keys) :]
            flags = (self._read(self._members[flag], node, keys) for flag in self._flags(site))
            waits = [
                terms.equals(self._read(self._awaits, node, keys), self._label(site)),
                *(checked.Not(flag, span) for flag in flags),
                *self._has_arguments(site, node, keys, values),
            ]
            flag = self._members[DELAYED if late else ANSWERED]
            effects: list[Statement] = [self._set(flag, node, keys, checked.BoolValue(True, span))]
            if late:
                row = build.joined([own[0], *values])
                effects.append(checked.Assign(services.delayed(body), (), "add", row, span))
            else:
                answer = self._answers.get(site)
                place = None if answer is None else self._set(answer, node, keys)
                effects[:0] = services.run(body, values, span, place)
            doc = self._doc(site, "is held up" if late else "takes effect")
            request = checked.Request(f"{name}.{outcome}", fields, (called.service,), doc, span)
            assumed = checked.Assume(all_of(waits), span, implied=True)
            services.add(f"{title}_{outcome}", request, own, (assumed, *effects))
        self.calls.append(self._site(site, body, span))

    def _site(self, site: Site, body: Body, span: Span) -> checked.CallSite:
        called, name = body.operation, self._name(site)
        return checked.CallSite(
            role=self._role.name,
            task=self._task.name,
            label=self._labels[site],
            service=called.service.name,
            operation=called.name,
            keys=len(self._keys),
            call=name,
            returns=self._services.result(called).name,
            runs=f"{name}.runs",
            answered=f"{name}.answered",
            unknown=f"{name}.unknown",
            delayed=f"{name}.delayed" if body.writes else None,
            lands=f"{called.service}.{called.name}.lands" if body.writes else None,
            span=span,
            caught=any(isinstance(frame.owner, control.Try) for frame in site.frames),
        )


def _with_procedure(doc: str | None, site: Site) -> str | None:
    """Add to a description the docstring of the async procedure that a site is in, if any."""
    owners = [frame.owner for frame in site.frames if isinstance(frame.owner, control.Inline)]
    if not owners or not owners[-1].procedure.doc:
        return doc
    procedure = owners[-1].procedure
    return f"{doc}\n\nIt is in the procedure {procedure.name}:\n{cleandoc(procedure.doc or '')}"


def _written(body: tuple[Statement, ...]) -> Iterator[tuple[Place, str]]:
    """Yield the place of each site in a block, and what it awaits."""
    for one in body:
        here = (one.span.line, one.span.column)
        if isinstance(one, control.Call):
            yield (here,), f"{one.operation.service}.{one.operation.name}"
        elif isinstance(one, control.Sleep):
            yield (here,), "sleep"
        outer = (here,) if isinstance(one, control.Inline) else ()
        for inner in walk.inner_blocks(one):
            yield from (((*outer, *place), label) for place, label in _written(inner))


def _read_among(locals_: Locals, body: tuple[Statement, ...]) -> frozenset[int]:
    used = locals_of(body)
    return frozenset(number for number, copy in locals_.items() if copy.number in used)
