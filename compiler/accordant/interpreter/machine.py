"""What a protocol does: its initial state, its steps, and its claims."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from fractions import Fraction
from functools import partial
from typing import NamedTuple

from accordant.interpreter import domains, operations, outlines, tasks, time_bounds
from accordant.interpreter.patterns import fields_matcher
from accordant.interpreter.scope import Run, Scope
from accordant.interpreter.spec import OF_CALLS, Spec, handlers_of, walk
from accordant.interpreter.state import (
    CLOCK,
    PHASE,
    SHARED,
    STATE,
    TASKS,
    Activation,
    Choose,
    Frame,
    Holder,
    Instance,
    State,
)
from accordant.interpreter.statements import Disabled, Failed, Impossible, block, send
from accordant.interpreter.unknowns import attempt
from accordant.interpreter.values import NONE, Map, Type, Undefined, Value, default, join
from accordant.syntax import tree


class SpecStep(NamedTuple):
    """One step of `node`.

    `kind` is that of a handler's event, `crash`, `forge`, or `tick`; an upgrade has further ones.
    So has a call: those in `OF_CALLS` count as steps of the caller, and `lands` of the service.
    The call of a `public` operation by other code is a step of the service too.
    `peer` sent the message, or receives the forged one. `handler` is None if the event is ignored.
    The `arguments` of a tick are what the clock of each node gains in the real `time`.
    """

    kind: str
    node: int = -1
    name: str = ""
    arguments: tuple[Value, ...] = ()
    peer: int | None = None
    handler: tree.Handler | None = None
    old: bool = False  # in an upgrade, whether it is in the terms of the old version
    time: Fraction = Fraction(0)


@dataclass(frozen=True, slots=True)
class Claim:
    """A claim, and its test on a state. `about` is `state`, `step` or `instance`."""

    name: str
    kind: str
    about: str
    holds: Callable[[State], bool]


class Machine:
    """The transition system of a spec."""

    def __init__(self, spec: Spec) -> None:
        self.spec, self.specs = spec, [spec]
        self.handlers: dict[tuple[str, str, str], list[tree.Handler]] = {}  # role, kind, name
        self.uses: dict[int, set[str]] = {}  # by the `id` of a handler
        self._runs: dict[int, Run] = {}
        self._initials: dict[int, Run] = {}
        self.tasks = tasks.Tasks(spec)
        spec.compiled[operations.Claim] = [
            self._linearizable(one) for one in spec.properties if one.kind == "linearizable"
        ]
        for name, role in spec.roles.items():
            timers = {id(task.handler): task.timer for task in spec.tasks[name].values()}
            for state, handler in handlers_of(role):
                event = handler.event
                key = (name, event.kind, event.name.text if event.name else "")
                if timers.get(id(handler)):
                    key = (name, "timeout", timers[id(handler)])
                self.handlers.setdefault(key, []).append(handler)
                self._runs[id(handler)] = self._handler(role, state, handler)
            for label, site in spec.sites[name].items():
                for kind in OF_CALLS if site.service else ("timeout",):
                    self.handlers[name, kind, label] = [site.task.handler]

    def has(self, role: str, kind: str) -> bool:
        """Whether `start` or `recover` is a step of a role: it is handled, or starts `every`."""
        periodic = any(task.timer for task in self.spec.tasks[role].values())
        return periodic or (role, kind, "") in self.handlers

    # --- handlers ----------------------------------------------------------------------

    def _handler(self, role: tree.RoleDeclaration, state: str | None, handler: tree.Handler) -> Run:
        event, spec = handler.event, self.spec
        name = event.name.text if event.name else ""
        match_ = fields_matcher(event.patterns, spec.event(role.name.text, event.kind, name), {})
        senders = ["the sender", *([event.sender.text] if event.sender else [])]
        scope = Scope(spec, role, formula=False, names=spec.bound_by(role.name.text, event))
        if handler.asynchronous:
            body = self.tasks.starting(handler, scope)
        else:
            guard = (tree.Require(handler.guard, handler.span),) if handler.guard else ()
            body = block((*guard, *handler.body), scope)
        origin = event.sender_role
        self.uses[id(handler)] = scope.uses

        def run(frame: Frame) -> None:
            assert frame.activation is not None
            sender, _, *values = frame.activation.row
            if state is not None and frame.state.get(frame.node, STATE) != state:
                raise Disabled
            if origin and sender not in frame.state.instance.elements[origin.text]:
                raise Disabled
            if not match_(values, frame.names):
                raise Disabled
            frame.names.update(dict.fromkeys(senders, sender))
            body(frame)

        return run

    def _linearizable(self, written: tree.PropertyDeclaration) -> operations.Claim:
        assert isinstance(written.body, tree.NameExpression)
        name = written.body.name.text
        object_ = self.spec.declared[name]
        outputs = {s.output.name.text: None for s in walk(object_, tree.OutputStatement)}
        by = written.by.text if written.by else None
        initial = partial(self.initial_values, object_, name)
        claim = operations.Claim(self.spec, written.name.text, name, by, list(outputs), initial)
        for handler in object_.handlers:
            claim.handlers[handler.event.name.text] = self._handler(object_, None, handler)
            if not any(use.startswith("assigns") for use in self.uses[id(handler)]):
                claim.reads.add(handler.event.name.text)
        return claim

    # --- initial values ----------------------------------------------------------------

    def _initial(self, type_: Type, written: tree.Expression | None, scope: Scope) -> Run:
        """Return an initial value. That of a map can be the one of its entries."""
        if written is None:
            return lambda _: default(type_)
        if type_.kind == "map":
            found = scope.value(written).type
            is_whole = found.parts and join(type_, found) and default(type_) is not None
            if not is_whole:
                entry = self._initial(type_.parts[1], written, scope)
                return lambda f: Map((), entry(f))
        return scope.value(written, type_).run

    def initial_values(
        self, role: tree.RoleDeclaration | None, holder: Holder, state: State
    ) -> dict[str, Value]:
        """Return the variables of a node or object as they are at first; or the global ghosts."""
        values = dict(state.instance.constants.get(holder, {}))
        variables = role.variables if role else self.spec.all(tree.VariableDeclaration)
        if role is not None and role.group is not None and isinstance(holder, int):
            variables = ()
        for variable in variables:
            if variable.kind != "const":
                if id(variable) not in self._initials:
                    type_, scope = self.spec.type(variable.type), Scope(self.spec, role)
                    self._initials[id(variable)] = self._initial(type_, variable.initial, scope)
                run = self._initials[id(variable)]
                values[variable.name.text] = attempt(run, Frame(state, holder))
        if role is not None and isinstance(holder, int):
            state.instance.meter.spend(len(values))
            values |= {f"timer {timer.name.text}": Map((), NONE) for timer in role.timers}
            values[STATE] = next((s.name.text for s in role.states if s.initial), "")
            values[PHASE] = "new" if self.has(role.name.text, "start") else "up"
            values[TASKS] = {}
            values[CLOCK] = state.instance.clocks.get(holder, Fraction(0))
        return values

    def initial(self, instance: Instance) -> State:
        """Return the initial state."""
        state = State(instance, dict(instance.constants))
        state.variables[SHARED] = self.initial_values(None, SHARED, state) | self.tasks.initial()
        for name, role in self.spec.roles.items():
            groups = domains.holders(self.spec, state, role) if role.group else []
            for holder in (*instance.elements[name], *groups):
                state.variables[holder] = self.initial_values(role, holder, state)
        for claim in operations.claims(self.spec):
            state.variables[claim.object] = claim.initial(state)
        return state

    def unmet_assumption(self, instance: Instance) -> str | None:
        """Return an assumption of the spec that an instance does not meet, if there is one."""
        frame = Frame(State(instance, dict(instance.constants)))
        spec = self.spec
        written = [(p.name, p.assumption) for p in spec.all(tree.ParameterDeclaration)]
        written += [(p.name, p.body) for p in spec.properties if p.kind == "assume"]
        for name, condition in written:
            if condition is not None and not self._formula(condition)(frame):
                return name.text
        for bound in spec.byzantine:
            faulty = instance.faulty.intersection(instance.elements[bound.role.text])
            if len(faulty) > self._formula(bound.limit)(frame):
                return "byzantine"
        return None

    def _formula(self, written: tree.Expression) -> Run:
        if id(written) not in self._runs:
            self._runs[id(written)] = Scope(self.spec).condition(written).run
        return self._runs[id(written)]

    # --- steps -------------------------------------------------------------------------

    def role_of(self, instance: Instance, node: int) -> tree.RoleDeclaration:
        """Return the role of a node."""
        return next(r for name, r in self.spec.roles.items() if node in instance.elements[name])

    def handlers_for(self, state: State, step: SpecStep) -> list[tree.Handler]:
        """Return the handlers that are written for the event of a step."""
        if step.node < 0:
            return []
        role = self.role_of(state.instance, step.node).name.text
        return self.handlers.get((role, step.kind, step.name), [])

    def spec_of(self, state: State, step: SpecStep) -> Spec:
        """Return the version of the spec in whose terms a step is."""
        return self.spec

    def take(self, state: State, step: SpecStep, choose: Choose) -> State:
        """Return the state after a step.

        Raises `Impossible`, `Undecided`, or `Failed` if an assertion is false or code would raise.
        """
        state.instance.meter.spend(6)
        after = state.successor()
        if step.kind == "tick":
            for node, gain in enumerate(step.arguments):
                if node in after.variables:
                    after.put(node, CLOCK, after.get(node, CLOCK) + gain)
            after.ticks += ((after.number, step.time),) if self.spec.within else ()
            for what in time_bounds.overdue(self.spec, after):
                raise Impossible(f"{what} would be too late")
            if time_bounds.exceeds_skew(self.spec, after):
                raise Impossible("two clocks would differ by more than the skew")
        elif step.kind == "crash":
            if self.role_of(state.instance, step.node).never_crashes:
                raise Impossible("the role never crashes")
            _require_phase(after, step.node, "up")
            self.crash(after, step.node, choose)
        elif step.kind == "lands":
            service = self.role_of(state.instance, step.node).name.text
            self.tasks.land(after, service, step.name, step.arguments, choose)
        elif step.kind == "public":
            service = self.role_of(state.instance, step.node).name.text
            fields = self.spec.event(service, step.kind, step.name)
            self.tasks.note_used(after, step.arguments, fields)
            self.tasks.operate(after, service, step.name, step.arguments, choose)
        elif step.kind in OF_CALLS:
            if step.kind in ("answered", "unknown"):
                _require_phase(after, step.node, "up")
            self._proceed(after, step, choose)
        elif step.kind == "forge":
            if step.node not in state.instance.faulty:
                raise Impossible("the node is not faulty")
            row = (step.node, step.peer, *step.arguments)
            send(after, step.name, self.spec.order(step.name), row)
        else:
            self._consume(after, step)
            if step.handler is None:
                self._ignore(after, step, choose)
            elif self._is_sleep(state, step):
                self._proceed(after, step, choose)
            elif not self._handle(after, step, step.handler, choose):
                raise Impossible("the handler is not enabled")
            if step.kind in ("start", "recover"):
                self.tasks.schedule(after, self.role_of(state.instance, step.node), step.node)
            after.put(step.node, PHASE, "up")
        return after

    def _is_sleep(self, state: State, step: SpecStep) -> bool:
        role = self.role_of(state.instance, step.node).name.text
        return step.kind == "timeout" and step.name in self.spec.sites[role]

    def _proceed(self, state: State, step: SpecStep, choose: Choose) -> None:
        role = self.role_of(state.instance, step.node).name.text
        self.tasks.proceed(state, role, step.node, step.kind, step.name, step.arguments, choose)

    def crash(self, state: State, node: int, choose: Choose) -> None:
        """Crash a node in this state."""
        role = self.role_of(state.instance, node)
        initial = self.initial_values(role, node, state)
        lost = [f"timer {timer.name.text}" for timer in role.timers]
        if not role.stops:  # else nothing of it changes any more, and its open calls can still run
            self.tasks.end_all(state, role.name.text, node, choose)
            lost += [v.name.text for v in role.variables if v.kind == "volatile"]
            lost += [] if role.durable_state else [STATE]
        state.variables[node] = state.variables[node] | {name: initial[name] for name in lost}
        if role.stops or self.has(role.name.text, "recover"):
            state.put(node, PHASE, "down")

    def _consume(self, state: State, step: SpecStep) -> None:
        """Test that the event can occur, and take it out of its link or timer."""
        node = step.node
        if step.kind == "recover" and self.role_of(state.instance, node).stops:
            raise Impossible("the role stops")
        _require_phase(state, node, {"start": "new", "recover": "down"}.get(step.kind, "up"))
        row = (step.peer, node, *step.arguments)
        if step.kind == "message" and self.spec.within:
            if time_bounds.ages(state, step.name).get(row, 0) > self.spec.within:
                raise Impossible("the message is too late")
            state.record("delivered", step.name, row)
        if step.kind == "message" and step.name and not self.spec.order(step.name):
            if all(event.row != row for event in state.events.get(("sent", step.name), ())):
                raise Impossible("the message was not sent")
        elif step.kind == "message":
            copies = (c for c in deliverable(state) if (c.name, c.row) == (step.name, row))
            if (copy := next(copies, None)) is None:
                raise Impossible("the message is not the next on its link")
            state.pending = tuple(other for other in state.pending if other is not copy)
        elif step.kind == "timeout":
            deadlines = state.get(node, f"timer {step.name}")
            due = deadlines[step.arguments]
            if self.spec.drift is not None and (due == NONE or state.get(node, CLOCK) < due[1]):
                raise Impossible("the timer is not due")
            state.put(node, f"timer {step.name}", deadlines.updated(step.arguments, NONE))

    def _handle(
        self,
        state: State,
        step: SpecStep,
        handler: tree.Handler,
        choose: Choose,
        answers: dict[object, Value] | None = None,
    ) -> bool:
        """Run a handler, and return whether it is enabled. With `answers`, as the code would."""
        row, request = (step.peer, step.node, *step.arguments), ""
        if step.kind == "request":
            request, row = step.name, (step.node, None, *step.arguments)
            if not operations.request(self.spec, state, request, row):
                raise Impossible("the identifier is that of another request")
            self.tasks.note_used(state, step.arguments, self.spec.named(request))
        activation = Activation(row, choose, request)
        if answers is not None:
            activation.assuming, activation.answers = False, answers
        try:
            self._runs[id(handler)](Frame(state, step.node, {}, activation))
        except Disabled:
            return False
        except Undefined as error:
            raise Failed(error.span) from None
        return True

    def _ignore(self, state: State, step: SpecStep, choose: Choose) -> None:
        answers: dict[object, Value] = {}
        if self._is_sleep(state, step):
            if step[:4] in self.tasks.possible(state):
                raise Impossible("the end of a sleep is not ignored")
            return
        for handler in self.handlers_for(state, step):
            try:
                enabled = self._handle(state.successor(), step, handler, choose, answers)
            except Failed:
                enabled = True
            if enabled:
                raise Impossible(f"the handler at line {handler.span.line} accepts the event")
        if step.kind == "timeout":
            self.tasks.schedule(
                state, self.role_of(state.instance, step.node), step.node, step.name
            )

    # --- claims ------------------------------------------------------------------------

    def claims(self) -> Iterator[Claim]:
        """Yield the safety properties, invariants, outlines, facts and `linearizable` claims."""
        for written in self.spec.properties:
            if written.kind in ("safety", "invariant", "fact"):
                scope = Scope(self.spec)
                run = scope.condition(written.body).run
                about = "step" if "old" in scope.uses else "state"
                about = "instance" if written.kind == "fact" else about
                yield Claim(written.name.text, written.kind, about, partial(_evaluate, run))
        for line in outlines.lines_before_awaits(self.spec):
            name = f"invariant at line {line} while waiting"
            yield Claim(name, "invariant", "state", partial(outlines.holds, self.spec, line))
        for claim in operations.claims(self.spec):
            yield Claim(claim.name, "linearizable", "state", claim.holds)


def _evaluate(formula: Run, state: State) -> bool:
    return bool(formula(Frame(state)))


def _require_phase(state: State, node: int, phase: str) -> None:
    if state.get(node, PHASE) != phase:
        raise Impossible(f"the node is {state.get(node, PHASE)}")


def deliverable(state: State) -> Iterator[Value]:
    """Yield the pending copies that no other copy is ahead of on a `fifo` link."""
    state.instance.meter.spend(len(state.pending))
    for index, copy in enumerate(state.pending):
        ahead = (other for other in state.pending[:index] if other.shares_link(copy))
        if all(other.is_unordered_with(copy) for other in ahead):
            yield copy
