"""Tasks and their calls to services, run directly on the syntax tree.

A task runs until it ends or awaits, and then waits as a `Task`. Its call *runs* at the service, and
is then *answered*. At any time, the task can instead learn that the outcome is *unknown*. A call
that has not run by then is *abandoned*: it is lost, or it joins a multiset, from which it may
*land* once. So is one that a crash leaves behind, or that is *delayed* while its task still waits.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from math import floor
from typing import Any

from msgspec import structs

from accordant.interpreter.scope import Code, Run, Scope, meaning, packed
from accordant.interpreter.spec import Async, Site, Spec, awaited, named, walk
from accordant.interpreter.state import (
    CLOCK,
    SHARED,
    TASKS,
    Activation,
    Choose,
    Frame,
    Group,
    Holder,
    Instance,
    State,
    Task,
)
from accordant.interpreter.statements import (
    Disabled,
    Exit,
    Failed,
    Impossible,
    NoCandidate,
    Suspended,
    block,
    enter,
)
from accordant.interpreter.values import ANY, BOOL, INT, Map, Type, Undefined, Value, components
from accordant.syntax import tree

type Row = tuple[Value, ...]

_EFFECTS: Any = (
    tree.Assign,
    tree.Clear,
    tree.OutputStatement,
    tree.FreshExpression,
    tree.Assert,
    tree.Linearize,
)


@meaning.register
def _fresh(node: tree.FreshExpression, scope: Scope, expected: Type) -> Code:
    type_ = scope.spec.named(node.type.text)
    name = f"{type_.name}.used"

    def number(frame: Frame, taken: set[Value]) -> Value:
        free = [one for one in frame.state.instance.elements[type_.name] if one not in taken]
        if not free or (value := frame.choose("fresh", type_, free)) in taken:
            raise Impossible(f"a row has that {type_.name}")
        taken.add(value)
        return value

    def run(frame: Frame) -> Value:
        if frame.activation is not None and type_.name in frame.activation.taken:
            return number(frame, frame.activation.taken[type_.name])
        used = frame.state.get(SHARED, name)
        unused = [one for one in frame.state.instance.elements[type_.name] if one not in used]
        if frame.activation is not None and not frame.activation.assuming:
            return -1  # only whether the handler is enabled matters
        if not unused or (value := frame.choose("fresh", type_, unused)) in used:
            raise Impossible(f"that {type_.name} has been used")
        frame.state.put(SHARED, name, used | {value})
        return value

    return Code(type_, run)


def _routine(
    spec: Spec, role: tree.RoleDeclaration, declared: tree.ProcedureDeclaration
) -> tuple[Run, Scope]:
    """Return the body of an operation or async procedure, and the scope of its parameters."""
    if id(declared) not in spec.compiled:
        fields = spec.record("", declared.parameters)
        names = dict(zip(fields.labels, fields.parts, strict=True))
        result = spec.type(declared.result) if declared.result else ANY
        scope = Scope(spec, role, formula=False, names=names, result=result)
        spec.compiled[id(declared)] = block(declared.body, scope), scope
    found: tuple[Run, Scope] = spec.compiled[id(declared)]
    return found


def _returned(body: Run, frame: Frame, resumed: bool = False) -> Value:
    try:
        enter(body, frame, resumed)
    except Exit as exit_:
        if exit_.word != "return":
            raise
        return exit_.value
    return None


@meaning.register
def _await(node: tree.AwaitExpression, scope: Scope, expected: Type) -> Code:
    """Its position has the arguments of a call, or the locals of a procedure."""
    assert scope.role is not None
    spec, (service, call), body = scope.spec, awaited(node), None
    own = spec.roles[service].operations if service else scope.role.procedures
    declared = named(own, call.function.text)
    fields = declared.parameters if declared else ()
    labels = [one.name.text for one in fields]
    given = scope.arguments(fields, call.arguments) if declared else []
    arguments = packed(ANY, scope.group(call.node) + given).run
    if declared and not service:
        body, inner = _routine(spec, scope.role, declared)
        scope.uses.update(use for use in inner.uses if use.startswith("assigns"))
    spec.compiled[id(node)] = scope.names

    def run(frame: Frame) -> Value:
        activation = frame.activation
        assert activation is not None
        resumed = bool(activation.stack)
        kept = activation.stack.pop()[1] if resumed else arguments(frame)
        try:
            if body is not None:
                kept = dict(kept if resumed else zip(labels, kept, strict=True))
                return _returned(body, Frame(frame.state, frame.node, kept, activation), resumed)
            if not resumed or (activation.unknown and node.repeated):
                raise Suspended(kept)
        except Suspended as waiting:
            waiting.stack.append((None, kept))
            waiting.awaits.insert(0, id(node))
            waiting.visible |= {name: frame.names[name] for name in scope.names}
            raise
        if activation.unknown:
            raise Exit("Unknown")
        return activation.answer

    return Code(spec.type(declared.result) if declared and declared.result else ANY, run)


def _writes(service: tree.RoleDeclaration, code: tree.ProcedureDeclaration) -> bool:
    """Whether code has an effect or an `assert`. A call that is no procedure's changes a list."""
    called = (named(service.procedures, p.call.function.text) for p in walk(code, tree.Perform))
    return any(walk(code, _EFFECTS)) or any(p is None or _writes(service, p) for p in called)


class Tasks:
    """The steps of a spec's tasks and calls. `writing` are the operations that have effects."""

    def __init__(self, spec: Spec) -> None:
        self.spec, self._bodies = spec, dict[int, Run]()
        self._labels = {
            tuple(map(id, site.awaits)): label
            for sites in spec.sites.values()
            for label, site in sites.items()
        }
        self.operations = {
            (name, one.name.text): one
            for name, role in spec.roles.items()
            for one in role.operations
        }
        self.writing = {
            key for key, one in self.operations.items() if _writes(spec.roles[key[0]], one)
        }
        for name, sites in spec.sites.items():
            timers = tuple(self._with_delay(one, sites) for one in spec.roles[name].timers)
            if timers:
                spec.roles[name] = spec.declared[name] = structs.replace(
                    spec.roles[name], timers=timers
                )

    def _with_delay(
        self, timer: tree.TimerDeclaration, sites: dict[str, Site]
    ) -> tree.TimerDeclaration:
        """Return a timer with its delay in numbers. That of a `sleep` is in its arguments."""
        given: Sequence[tree.Expression]
        if (site := sites.get(timer.name.text)) is not None:
            given = awaited(site.awaits[-1])[1].arguments
        elif timer.delay is not None:
            given = [
                tree.IntLiteral(one, timer.span)
                if isinstance(one, int)
                else tree.NameExpression(one, one.span)
                for one in timer.delay
            ]
        else:
            return timer
        frame = Frame(State(Instance({}, {}), {}))

        def end(node: tree.Expression) -> int | tree.Name:
            if isinstance(node, tree.NameExpression) and isinstance(
                self.spec.declared.get(node.name.text), tree.SignatureDeclaration
            ):
                return node.name
            return int(Scope(self.spec).value(node, INT).run(frame))

        return structs.replace(timer, delay=self.spec.delay((end(given[0]), end(given[-1]))))

    def initial(self) -> dict[str, Value]:
        """Return each operation's abandoned calls, and the used values of each type in `fresh`."""
        values: dict[str, Value] = {".".join(key): () for key in self.operations}
        return values | {f"{name}.used": frozenset() for name in self.spec.drawn}

    def note_used(self, state: State, value: Value, type_: Type) -> None:
        """Count the opaque values inside what a client has sent as used."""
        if type_.kind == "opaque" and type_.name in self.spec.drawn:
            name = f"{type_.name}.used"
            state.put(SHARED, name, state.get(SHARED, name) | {value})
        for part in components(value, type_) if self.spec.drawn else ():
            self.note_used(state, *part)

    # --- tasks -------------------------------------------------------------------------

    def starting(self, handler: tree.Handler, scope: Scope) -> Run:
        """Return what an async handler does with an event that its patterns match."""
        assert scope.role is not None
        role = scope.role.name.text
        task = next(one for one in self.spec.tasks[role].values() if one.handler is handler)
        guard = scope.condition(handler.guard or tree.BoolLiteral(True, handler.span))
        self._bodies[id(handler)] = block(handler.body, scope.binding(guard.binds))

        def run(frame: Frame) -> None:
            keys = tuple(frame.names[key.text] for key in handler.keys)
            if not guard.run(frame) or (task.name, keys) in frame.state.get(frame.node, TASKS):
                raise Disabled
            self._run(frame, role, task, keys, resumed=False)

        return run

    def _run(self, frame: Frame, role: str, task: Async, keys: Row, resumed: bool) -> None:
        """Run a task up to its next `await`, or to its end."""
        state, node, activation = frame.state, frame.node, frame.activation
        assert activation is not None
        assert isinstance(node, int)
        running = dict(state.get(node, TASKS))
        try:
            enter(self._bodies[id(task.handler)], frame, resumed)
        except Suspended as waiting:
            label, event = self._labels[tuple(waiting.awaits)], (activation.row, activation.request)
            running[task.name, keys] = Task(
                label,
                tuple(waiting.stack),
                frame.names,
                waiting.visible,
                event,
                waiting.arguments,
                tuple(waiting.outlines),
            )
            state.put(node, TASKS, running)
            if not self.spec.sites[role][label].service:
                self._arm(state, role, node, label, keys)
            return
        except Exit:  # `return`, or an unknown outcome that nothing handles
            pass
        running.pop((task.name, keys), None)
        state.put(node, TASKS, running)
        if task.timer:
            self._arm(state, role, node, task.timer, ())

    def _arm(self, state: State, role: str, node: int, timer: str, keys: Row) -> None:
        low, _ = named(self.spec.roles[role].timers, timer).delay
        due, name = floor(state.get(node, CLOCK)) + low, f"timer {timer}"
        state.put(node, name, state.get(node, name).updated(keys, (1, due)))

    def schedule(
        self, state: State, role: tree.RoleDeclaration, node: int, timer: str = ""
    ) -> None:
        """Start the delay of each `every` that does not run, or of the one with this timer."""
        for task in self.spec.tasks[role.name.text].values():
            idle = (task.name, ()) not in state.get(node, TASKS)
            if task.timer and timer in ("", task.timer) and idle:
                self._arm(state, role.name.text, node, task.timer, ())

    def end_all(self, state: State, role: str, node: int, choose: Choose) -> None:
        """End the tasks of a node."""
        for task in state.get(node, TASKS).values():
            self._abandon(state, self.spec.sites[role][task.label], task, choose)
        state.put(node, TASKS, {})

    # --- calls -------------------------------------------------------------------------

    def possible(self, state: State) -> Iterator[tuple[str, int, str, Row]]:
        """Yield the kind, node, name and arguments of what can become of calls and sleeps."""
        elements = state.instance.elements
        for role, sites in self.spec.sites.items():
            for node in elements[role] if sites else ():
                running = state.variables[node][TASKS]  # unknown for a node of another version
                for (_, keys), task in running.items() if isinstance(running, dict) else ():
                    site, row = sites[task.label], (*keys, *task.arguments)
                    if site.operation is None:
                        yield "timeout", node, task.label, keys
                        continue
                    yield "unknown", node, task.label, row
                    if task.status == "answered":
                        result = (task.result,) if site.operation.result else ()
                        yield "answered", node, task.label, (*row, *result)
                    elif task.status == "open":
                        yield "runs", node, task.label, row
                        if (site.service, site.operation.name.text) in self.writing:
                            yield "delayed", node, task.label, row
        for service, name in self.operations:
            for row in state.get(SHARED, f"{service}.{name}"):
                yield "lands", elements[service][0], name, row

    def proceed(
        self, state: State, role: str, node: int, kind: str, label: str, row: Row, choose: Choose
    ) -> None:
        """Take a step of the call or sleep at which a task waits; see `Spec.event` for `row`."""
        site, running = self.spec.sites[role][label], state.get(node, TASKS)
        keys, given = row[: len(site.task.keys)], row[len(site.task.keys) :]
        task = running.get((site.task.name, keys))
        if task is None or task.label != label:
            raise Impossible("no task waits there")
        needed = {"runs": "open", "delayed": "open", "answered": "answered"}.get(kind, task.status)
        if task.status != needed:
            raise Impossible(f"the call is {task.status}")
        if given != (*task.arguments, task.result)[: len(given)]:
            raise Impossible("the call has other arguments, or another result")
        if kind == "runs":
            assert site.operation is not None
            result = self.operate(state, site.service, site.operation.name.text, given, choose)
            task = task._replace(status="answered", result=result)
        elif kind == "delayed":
            self._abandon(state, site, task, choose, may_lose=False)
            task = task._replace(status="delayed")
        else:
            self._abandon(state, site, task, choose)
            activation = Activation(task.event[0], choose, task.event[1], stack=list(task.stack))
            activation = replace(activation, answer=task.result, unknown=kind == "unknown")
            frame = Frame(state, node, dict(task.names), activation)
            _surely(partial(self._run, role=role, task=site.task, keys=keys, resumed=True), frame)
            return
        state.put(node, TASKS, running | {(site.task.name, keys): task})

    def _abandon(
        self, state: State, site: Site, task: Task, choose: Choose, may_lose: bool = True
    ) -> None:
        """Give up a call, unless it has run. One that no identity tells from another is lost."""
        if site.operation is None or task.status != "open":
            return
        if not (may_lose and choose("lost", BOOL, (False, False, True))):
            name, call = (
                f"{site.service}.{site.operation.name.text}",
                self.spec.named(self.spec.call),
            )
            row = (choose("call", call, state.instance.elements[call.name]), *task.arguments)
            if row not in (rows := state.get(SHARED, name)):
                state.put(SHARED, name, (*rows, row))

    def land(self, state: State, service: str, name: str, row: Row, choose: Choose) -> None:
        """Run an abandoned call, unless it only computes a result that nobody reads."""
        rows = list(state.get(SHARED, f"{service}.{name}"))
        if row not in rows:
            raise Impossible("there is no such abandoned call")
        rows.remove(row)
        state.put(SHARED, f"{service}.{name}", tuple(rows))
        if (service, name) in self.writing:
            self.operate(state, service, name, row[1:], choose)

    def operate(self, state: State, service: str, name: str, row: Row, choose: Choose) -> Value:
        """Run an operation, and return its result."""
        body, scope = _routine(self.spec, self.spec.roles[service], self.operations[service, name])
        (node,) = state.instance.elements[service]
        holder: Holder = node
        if self.spec.group(service):
            holder = Group(node, row[0])
            row = row[1:]
        names = dict(zip(scope.names, row, strict=True))
        activation = Activation((), choose)
        for key, table in self.spec.tables(service) if (service, name) in self.spec.public else ():
            rows = state.get(holder, table)
            keys = rows.entries if isinstance(rows, Map) else rows
            activation.taken.setdefault(key, set()).update(keys)
        return _surely(partial(_returned, body), Frame(state, holder, names, activation))


def _surely(run: Run, frame: Frame) -> Value:
    """Run code that cannot refuse its step."""
    try:
        return run(frame)
    except NoCandidate as error:
        raise Failed(error.args[0]) from None
    except Disabled:
        raise Impossible("the picked value does not fit") from None
    except Undefined as error:
        raise Failed(error.span) from None
