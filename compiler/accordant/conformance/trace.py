"""Trace validation: checks a real run of all nodes against the model.

Nodes record their own steps, each in its own order. The checker makes one execution of them: it
takes the next step of any node, where that is the delivery of a message only if the message has
been sent by a step taken before. *This finds an execution if there is one.* In the model the
network is the set of messages ever sent, so a step that could be taken stays possible while
other nodes step: it depends on its own node, whose steps are in order, and on a message's being
in a set that only grows. So whatever order exists, its first step that was not yet taken can be
taken; and if no node can step while some have steps left, there is no order, and a message was
delivered that nobody had sent. An incarnation of a node begins after a crash of the one before.

A spec may say more of its environment: by `assume`, where what a step needs can be that another
node is down, or has not done something yet. Then the order matters. The nodes' clocks are the
best evidence for it, so the earliest enabled step is taken. If steps are left over
even so, nothing is known.

On `at most once` and `fifo` links only the receiver removes a message, so the argument still holds.
With clocks the order matters too, and the other nodes' clocks at a step are estimated.

A node may have had an incarnation that is not recorded. What it did before is checked, and what
others did as far as they did not need it; of the rest nothing is known.

The steps of services are reconstructed first (services.py), with the steps that each must wait for.

Beside the records runs the module's code (`shadow`). Each step, with its recorded effects, goes to
the `Monitor`: the model has to have an action that does just that. At the end each node is made to
crash once more, so that what it holds to be durable is seen to be so.

A property is evaluated in the states of the merged execution. Not all of these have been at any
instant of the run; but each is a state of an execution of the model, and there it must hold.
"""

import math
from collections import Counter, deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Literal, NoReturn, cast

from accordant_runtime.calls import services
from accordant_runtime.codec import Codec, CodecError
from accordant_runtime.contract import (
    Arm,
    Disarm,
    Message,
    Module,
    NodeId,
    Role,
    Send,
    Tell,
    pausing,
    stopping,
)
from accordant_runtime.effects import carrier
from accordant_runtime.node import Node
from accordant_runtime.simulation.links import InFlight
from accordant_runtime.simulation.mixed import mixture_of, version_of
from accordant_runtime.simulation.network import Sent
from accordant_runtime.simulation.observer import Observer
from accordant_runtime.step import Crash, Deliver, Handled, Request, Restart, Step
from accordant_runtime.versions import MigrationError

from accordant.conformance.clocks import EstimatedClocks
from accordant.conformance.explain import Nearest, nearest
from accordant.conformance.monitor import Monitor, Violation
from accordant.conformance.objects import UndecidedHistory
from accordant.conformance.recorded import (
    NodeTrace,
    RecordedIncarnation,
    RecordedStep,
    Recording,
    TraceError,
)
from accordant.conformance.services import Counts, Services, Unexplained
from accordant.conformance.shadow import ForeignEffects, MixedShadow, Shadow
from accordant.conformance.versions import Deliveries
from accordant.model.slicing import (
    steps_only,
    without_timed_invariants,
    without_unused_quorums,
)
from accordant.model.system import Model


@dataclass(frozen=True, slots=True)
class Place:
    """A step of a node: its number among the node's recorded steps, from 1, and its line."""

    node: NodeId
    path: Path
    line: int
    number: int
    step: Handled | None  # None: the beginning of an incarnation


@dataclass(frozen=True, slots=True)
class Conforms:
    """Every step is one of the model's; `undone` steps were lost with their node.

    The latter are not among `steps`. `lives` are the incarnations of all nodes. `operations`: for
    each claim of linearizability, the length of its history, which is linearizable. `upgrades` and
    `rollbacks` count the nodes' changes of version. `calls` are counted by service, and `unread`
    are the services whose state cannot be read.
    """

    steps: int
    undone: int
    lives: int
    operations: tuple[tuple[str, int], ...] = ()
    upgrades: int = 0
    rollbacks: int = 0
    calls: Mapping[str, Counts] = field(default_factory=dict)
    unread: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Deviates:
    """A step is not the model's, or a property fails after it.

    `kind` besides those of a `Violation`: `causality`, a message was delivered that nobody had
    sent; `durability`, a store has lost what it had committed; `faults`, a crash, restart,
    delivery or clock reading that the spec rules out; `service`, no order of a service's calls
    gives its answers and its final state. `nearest` explains a mismatch.
    """

    kind: Literal[
        "property",
        "mismatch",
        "assertion",
        "nondeterminism",
        "causality",
        "durability",
        "faults",
        "service",
    ]
    name: str
    detail: str
    place: Place | None
    nearest: Nearest | None
    steps: int
    calls: Mapping[str, Counts] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Unfinished:
    """Nothing is known after `steps` of `total`, all of which are the model's.

    `time`: the limit was reached. `order`: the next steps need something that the spec assumes,
    at `place` for example, and no order was found in which it is so; `assumed` are the lines of the
    spec that say it. `gap`: before the incarnation at `place`, the node did something that is not
    recorded. `history`: too many operations overlap to decide whether they are linearizable.
    `empty`: no step is recorded. `service`: the calls to one cannot be judged, for the `detail`.
    """

    steps: int
    total: int
    reason: Literal["time", "order", "gap", "history", "empty", "service"]
    place: Place | None = None
    assumed: tuple[int, ...] = ()
    detail: str = ""
    calls: Mapping[str, Counts] = field(default_factory=dict)


type TraceVerdict = Conforms | Deviates | Unfinished


@dataclass(frozen=True, slots=True)
class TraceOptions:
    """How to check.

    `properties`: evaluate them after every so many steps, and at the end; None for at the end
    only, 0 for never. Where the model is proved they hold, and invariants that speak of all that
    ever happened take longer and longer to evaluate.
    `invariants`: count invariants as well as safety. `goes_on` is asked now and then whether
    there is time left. `watched` returns who else is shown the merged execution; it is given the
    monitor, which sees each step first.
    """

    properties: int | None = 0
    invariants: bool = True
    goes_on: Callable[[int, int], bool] = lambda steps, total: True
    watched: Callable[[Monitor], Observer] | None = None


def check_trace(
    module: Module, model: Model, recording: Recording, options: TraceOptions | None = None
) -> TraceVerdict:
    """Check a recording against the model; `module` is what the nodes ran, or should have."""
    options = options or TraceOptions()
    if not services(module):
        return _Checker(module, model, recording, options).run()
    try:
        found = Services(module, recording)
    except CodecError as error:
        raise TraceError(f"a recorded call does not belong to this protocol: {error}") from None
    verdict = _with_services(module, model, recording, options, found)
    if isinstance(verdict, Conforms) and not any(one.acknowledged for one in found.counts.values()):
        detail = "no call to a service was answered, so nothing could have been lost"
        verdict = Unfinished(verdict.steps, verdict.steps, "service", detail=detail)
    if isinstance(verdict, Conforms) and found.silent:
        detail = (
            f"{found.silent[0]}: no operation that the spec calls has a result, so even an adapter "
            "that does nothing would pass; call an operation that reads the state in some role"
        )
        verdict = Unfinished(verdict.steps, verdict.steps, "service", detail=detail)
    if isinstance(verdict, Conforms):
        verdict = replace(verdict, unread=tuple(found.unread))
    return replace(verdict, calls=found.counts)


def _with_services(
    module: Module, model: Model, recording: Recording, options: TraceOptions, found: Services
) -> TraceVerdict:
    incarnations = [
        (trace, one) for trace in recording.traces.values() for one in trace.incarnations
    ]
    total = sum(len(one.happened) for _, one in incarnations)
    for trace, one in incarnations:
        if one.gap:  # calls may be missing
            return Unfinished(0, total, "gap", Place(trace.node, trace.path, one.line, 0, None))
    traces, failures = dict(recording.traces), list[Deviates | Unfinished]()
    for name in services(module):
        try:
            steps = found.steps(name, lambda: options.goes_on(0, total))
        except Unexplained as error:
            place = None
            if (made := error.made) is not None:
                path, line = traces[made.call.caller].path, made.step.line
                place = Place(made.call.caller, path, line, made.start[0], made.step.step)
            failures.append(
                Deviates("service", name, str(error), place, None, 0)
                if error.certain
                else Unfinished(0, total, "service", detail=f"{name}: {error}")
            )
        else:
            whole = RecordedIncarnation(1, 1, 0, 0, steps, ended=True)
            traces[name] = replace(traces[name], incarnations=(whole,))
    if failures:
        return min(failures, key=lambda verdict: isinstance(verdict, Unfinished))
    verdict = _Checker(module, model, replace(recording, traces=traces), options, found.waits).run()
    return replace(verdict, lives=len(incarnations)) if isinstance(verdict, Conforms) else verdict


class _Stop(Exception):
    """The check has reached a verdict."""

    def __init__(self, verdict: TraceVerdict) -> None:
        self.verdict = verdict


@dataclass(frozen=True, slots=True)
class _Crashed:
    """A node is down; `last`: it was not seen to come up again, and may still be up."""

    line: int
    time: float
    last: bool


@dataclass(frozen=True, slots=True)
class _Restarted:
    """A node is up again."""

    line: int
    time: float


@dataclass(frozen=True, slots=True)
class _Changed:
    """A node goes from the version at `index` to the next, or back from that."""

    line: int
    time: float
    index: int
    kind: Literal["upgrade", "rollback"]


type _Event = RecordedStep | _Crashed | _Restarted | _Changed


class _Running:
    """A node in the course of the check: what it does, and how far it is.

    Its events end where something is not recorded, before the incarnation `gap`. If it `pauses`, it
    has no crash even at its end.
    """

    def __init__(self, shadow: Shadow | MixedShadow, trace: NodeTrace, pauses: bool) -> None:
        self.trace = trace
        self.shadow = shadow
        self.events: list[_Event] = []
        self.next = 0
        self.number = 0  # recorded steps taken
        self.now = 0  # its clock at the last of them
        self.gap: RecordedIncarnation | None = None
        self.ends: dict[int, int] = {}  # by version, the position after its last step
        version = trace.version
        for incarnation in trace.incarnations:
            if incarnation.gap:
                self.gap = incarnation
                return
            if self.events and not incarnation.resumed:
                down = self.events[-1].time
                self.events += [
                    _Crashed(incarnation.line, down, False),
                    _Restarted(incarnation.line, incarnation.time),
                ]
            for index in range(version, incarnation.version) if self.events else ():
                self.events.append(_Changed(incarnation.line, incarnation.time, index, "upgrade"))
            for index in reversed(range(incarnation.version, version)) if self.events else ():
                self.events.append(_Changed(incarnation.line, incarnation.time, index, "rollback"))
            self.events += incarnation.happened
            version = incarnation.version if self.events else version
            self.ends |= {incarnation.version: len(self.events)} if incarnation.happened else {}
        if self.events and not pauses and not trace.incarnations[-1].ended:
            self.events.append(_Crashed(trace.incarnations[-1].line, math.inf, True))

    @property
    def event(self) -> _Event | None:
        """What the node does next."""
        return self.events[self.next] if self.next < len(self.events) else None

    @property
    def upcoming(self) -> RecordedStep | None:
        """The next step of a handler."""
        events = (self.events[index] for index in range(self.next, len(self.events)))
        return next((event for event in events if isinstance(event, RecordedStep)), None)

    def place(self, event: _Event) -> Place:
        """Return where the next event is recorded."""
        step = event.step if isinstance(event, RecordedStep) else None
        number = self.number + (step is not None)
        return Place(self.trace.node, self.trace.path, event.line, number, step)


class _Checker:
    def __init__(
        self,
        module: Module,
        model: Model,
        recording: Recording,
        options: TraceOptions,
        waits: Mapping[tuple[NodeId, int], Sequence[tuple[NodeId, int]]] | None = None,
    ) -> None:
        self._waits = waits or {}
        self._module = module
        self._options = options
        self._codec = Codec(module)
        self._carry_out = carrier(module, self)
        needed = without_timed_invariants(model) if options.properties != 0 else steps_only(model)
        self._monitor = Monitor(
            without_unused_quorums(needed),
            check="every" if options.properties == 1 else "end",
            invariants=options.invariants,
        )
        self._observer = None if options.watched is None else options.watched(self._monitor)
        self._cluster = recording.cluster
        layouts = {role.name: role for role in model.roles}
        self._mixture = mixture = mixture_of(module)

        def shadow(trace: NodeTrace) -> Shadow | MixedShadow:
            if mixture is not None:
                return MixedShadow(module, mixture, layouts[trace.role], self._cluster, trace)
            return Shadow(module, self._codec, layouts[trace.role], self._cluster, trace)

        self._nodes = {
            node: _Running(shadow(trace), trace, trace.role in pausing(module))
            for node, trace in recording.traces.items()
        }
        incarnations = [
            incarnation for trace in recording.traces.values() for incarnation in trace.incarnations
        ]
        self._total = sum(len(incarnation.happened) for incarnation in incarnations)
        self._undone = sum(len(incarnation.undone) for incarnation in incarnations)
        self._lives = len(incarnations)
        self._steps = 0
        self._sent = Sent()
        self._in_flight = InFlight(module)
        self._deliveries = None if mixture is None else Deliveries(mixture, self._in_flight)
        changes = enumerate(() if mixture is None else mixture.changes)
        self._stops = {index for index, change in changes if change.stop}  # still to come
        self._changes = Counter[str]()
        self._clocks = None if model.clocks is None else EstimatedClocks()
        self._waiting: dict[tuple[NodeId, NodeId, Message], NodeId] = {}
        self._ready: deque[NodeId] = deque(self._nodes)

    def run(self) -> TraceVerdict:
        try:
            self._run()
        except _Stop as stop:
            return stop.verdict
        except UndecidedHistory:
            return Unfinished(self._steps, self._total, "history")
        operations = tuple(self._monitor.objects.operations.items())
        changes = self._changes["upgrade"], self._changes["rollback"]
        return Conforms(self._steps, self._undone, self._lives, operations, *changes)

    def _run(self) -> None:
        code = {name: running.shadow.node.code for name, running in self._nodes.items()}
        self._monitor.begin(self._module, self._cluster, code)
        if self._observer is not None:
            self._observer.begin(self._module, self._cluster, code)
        self._judge(None)
        # In the order of time, links are no fuller than they were in the run.
        model = self._monitor.model
        ordered = self._clocks or model.positions or model.linearizabilities or self._stops
        if self._monitor.assumes or ordered or self._waits:
            self._run_by_time()
        while self._ready:
            self._advance(self._nodes[self._ready.popleft()])
        self._stop_at_gap()
        if self._waiting:
            self._stuck()
        for running in self._nodes.values():
            self._check_durable(running)
        if self._options.properties != 0:
            self._monitor.evaluate()
        self._monitor.check_histories()
        self._judge(None)

    def _stop(
        self,
        kind: Literal["causality", "durability", "faults"],
        name: str,
        detail: str,
        place: Place,
    ) -> NoReturn:
        raise _Stop(Deviates(kind, name, detail, place, None, self._steps))

    def _stop_at_gap(self) -> None:
        """Give up if something is not recorded: all that is left may depend on it."""
        for node, running in self._nodes.items():
            if running.gap is not None:
                place = Place(node, running.trace.path, running.gap.line, running.number, None)
                raise _Stop(Unfinished(self._steps, self._total, "gap", place))

    # --- one execution of all nodes ------------------------------------------------------------

    def _advance(self, running: _Running) -> None:
        """Step a node until it has nothing left to do, or waits for a message."""
        while (event := running.event) is not None:
            if not isinstance(event, RecordedStep):
                self._fault(running, event)
                continue
            needed = self._needed(running, event)
            if needed is not None:
                self._waiting[needed] = running.trace.node
                return
            self._take(running, event)

    def _needed(
        self, running: _Running, event: RecordedStep
    ) -> tuple[NodeId, NodeId, Message] | None:
        """Return the message that has to be sent before the step."""
        step = self._as_sent(event).step
        if not isinstance(step, Deliver):
            return None
        needed = step.sender, step.node, cast(Deliver, event.step).message
        if not self._sent.permits(step):
            return needed
        obstacle = self._in_flight.obstacle(step)
        if obstacle is None:
            return None
        overtakes = self._in_flight.link(step.message).order == "fifo" and self._in_flight.alike(
            step
        )
        recorded = self._nodes[step.sender].gap is None
        if overtakes or (recorded and not self._is_sent_later(*needed)):
            self._stop("faults", self._codec.name(step.message), obstacle, running.place(event))
        return needed

    def _as_sent(self, event: RecordedStep) -> RecordedStep:
        """Return a step with its message as it was before any conversion between versions."""
        if self._deliveries is None or not isinstance(event.step, Deliver):
            return event
        step = self._deliveries.resolve(event.step, event.version)
        return event if step is event.step else replace(event, step=step)

    def _run_by_time(self) -> None:
        """Take the earliest event that is possible and that the spec's assumptions allow."""
        while True:
            left = [r for r in self._nodes.values() if r.event is not None]
            left.sort(key=lambda running: running.event.time if running.event else 0)
            taken = next((running for running in left if self._is_allowed(running)), None)
            if taken is not None:
                event = taken.event
                if isinstance(event, RecordedStep):
                    self._take(taken, event)
                elif event is not None:
                    self._fault(taken, event)
                continue
            self._stop_at_gap()
            for running in left:
                if isinstance(running.event, RecordedStep):
                    needed = self._needed(running, running.event)
                    if needed is not None and not self._is_sent_later(*needed):
                        self._waiting[needed] = running.trace.node
                        self._stuck()
            for running in left:
                event = running.event
                if isinstance(event, RecordedStep) and self._needed(running, event) is None:
                    place, lines = running.place(event), self._monitor.broken(event.step)
                    raise _Stop(Unfinished(self._steps, self._total, "order", place, lines))
            if left and left[0].event is not None:
                place = left[0].place(left[0].event)
                raise _Stop(Unfinished(self._steps, self._total, "order", place))
            self._ready.clear()
            return

    def _is_allowed(self, running: _Running) -> bool:
        event = running.event
        for other, steps in self._waits.get((running.trace.node, running.number), ()):
            if self._nodes[other].number < steps:
                return False
        if isinstance(event, _Changed | RecordedStep) and self._stops:
            version = event.version if isinstance(event, RecordedStep) else event.index + 1
            index = min(self._stops)
            if version > index and not self._full_stop(index, running.place(event)):
                return False
        if not isinstance(event, RecordedStep):
            return True
        step = self._as_sent(event).step
        return self._needed(running, event) is None and self._monitor.permits(step)

    def _full_stop(self, index: int, place: Place) -> bool:
        """Stop the cluster for an upgrade, unless a step of the older version is still to come."""
        nodes = self._nodes.values()
        if any(r.next < end for r in nodes for version, end in r.ends.items() if version <= index):
            return False
        self._stops.remove(index)
        for running in (r for r in nodes if version_of(r.shadow.node.code) == index):
            if self._control(running, index, "stop", place):
                break
        return True

    def _control(self, running: _Running, index: int, kind: str, place: Place) -> bool:
        """Take a step of the composition that changes versions; False if it has none such now."""
        assert self._mixture is not None
        node, request = running.shadow.node, self._mixture.control(index, kind)
        if request is None or not self._monitor.permits(step := Request(node.id, request)):
            return False
        if self._observer is not None:
            self._observer.before(step, node.code)
        try:
            effects = node.code.request(request)
        except (AssertionError, MigrationError) as error:
            raise _Stop(Deviates("assertion", kind, str(error), place, None, self._steps)) from None
        self._monitor.after(step, node.code, effects)
        if self._observer is not None:
            self._observer.after(step, node.code, effects)
        self._judge(place)
        self._carry_out(node, effects or ())
        return effects is not None

    def _fault(self, running: _Running, event: _Crashed | _Restarted | _Changed) -> None:
        """Let a node crash, come up again, or change its version."""
        node, place = running.shadow.node, running.place(event)
        running.next += 1
        if isinstance(event, _Changed):
            if not self._control(running, event.index, event.kind, place):
                detail = f"the model of the upgrade does not allow this {event.kind} of {node.id}"
                self._stop("faults", event.kind, detail, place)
            self._changes[event.kind] += 1
        elif isinstance(event, _Crashed):
            if event.last and not self._monitor.assumes:
                return  # nobody else can tell
            if node.role in self._module.NEVER_CRASHES:
                detail = f"the spec says that a {node.role} never crashes"
                self._stop("faults", node.role, detail, place)
            self._crash(running, place)
        else:
            if node.role in stopping(self._module):
                detail = f"the spec says that a crashed {node.role} never restarts"
                self._stop("faults", node.role, detail, place)
            before = node.code
            node.boot()
            self._show(Restart(node.id), before, node.code)
        self._judge(place)

    def _crash(self, running: _Running, place: Place) -> None:
        """Let a node crash; before that, all that its steps have made of it is looked at."""
        node = running.shadow.node
        if self._monitor.settle(node.code):
            self._judge(place)
        before = node.code
        node.crash()
        self._show(Crash(node.id), before, before)

    def _check_durable(self, running: _Running) -> None:
        """See that what a node holds to be durable is, by one more crash of it."""
        node, trace = running.shadow.node, running.trace
        if trace.lost is not None:
            place = Place(node.id, trace.path, trace.lost.line, 0, None)
            detail = f"{trace.lost.done} commits completed, but {trace.lost.found} were recovered"
            self._stop("durability", "store", detail, place)
        lasting = {*self._module.NEVER_CRASHES, *stopping(self._module)}
        if node.up and node.role not in lasting and trace.incarnations:
            last = Place(node.id, trace.path, trace.incarnations[-1].line, running.number, None)
            self._crash(running, last)
            node.boot()
            self._monitor.after(Restart(node.id), node.code, ())
            self._judge(last)

    def _stuck(self) -> None:
        """Say which message was delivered though nobody had sent it."""
        found = list(self._waiting)
        unsent = [needed for needed in found if not self._is_sent_later(*needed)]
        sender, receiver, message = (unsent or found)[0]
        running = self._nodes[receiver]
        assert running.event is not None
        name = self._codec.name(message)
        detail = f"{receiver} received {name}{self._text(message)}, which {sender} had not sent"
        for incarnation in self._nodes[sender].trace.incarnations:
            for undone in incarnation.undone:
                if self._sends(undone, Deliver(receiver, sender, message)):
                    detail += (
                        f": {sender} would have sent it after its step at line {undone.line}, "
                        "which was not yet durable when it crashed"
                    )
                    self._stop("causality", name, detail, running.place(running.event))
        self._stop("causality", name, detail, running.place(running.event))

    def _is_sent_later(self, sender: NodeId, receiver: NodeId, message: Message) -> bool:
        """Whether a step that the sender has still to take sends the message."""
        wanted, running = Deliver(receiver, sender, message), self._nodes[sender]
        return any(
            isinstance(event, RecordedStep) and self._sends(event, wanted)
            for event in running.events[running.next :]
        )

    def _sends(self, event: RecordedStep, wanted: Deliver) -> bool:
        effects = event.effects or []
        if self._deliveries is not None:
            return self._deliveries.sends(effects, event.version, wanted)
        return {"send": self._codec.encode_message(wanted.message), "to": wanted.node} in effects

    def _text(self, message: Message) -> str:
        (fields,) = self._codec.encode_message(message).values()
        text = ", ".join(map(str, fields))
        return f"({text})" if len(text) <= 200 else f"({text[:199]}…)"

    # --- one step ------------------------------------------------------------------------------

    def _take(self, running: _Running, recorded: RecordedStep) -> None:
        if self._steps % 256 == 0 and not self._options.goes_on(self._steps, self._total):
            raise _Stop(Unfinished(self._steps, self._total, "time"))
        shadow, recorded = running.shadow, self._as_sent(recorded)
        # Clocks may disagree, but no step is earlier than one that it had to wait for.
        self._monitor.time = max(self._monitor.time or 0, recorded.time)
        if self._clocks is not None:
            self._pass_time(self._clocks, running, recorded)
        if isinstance(recorded.step, Deliver):
            self._in_flight.remove(recorded.step)
        if self._observer is not None:
            self._observer.before(recorded.step, shadow.node.code)
        try:
            effects = shadow.step(recorded)
        except ForeignEffects as error:
            detail = f"its recorded effects do not belong to this protocol: {error}"
            role, place = shadow.node.role, running.place(recorded)
            raise _Stop(Deviates("mismatch", role, detail, place, None, self._steps)) from None
        self._monitor.after(recorded.step, shadow.node.code, effects)
        if self._observer is not None:
            self._observer.after(recorded.step, shadow.node.code, effects)
        self._judge(running.place(recorded) if self._monitor.violations else None)
        self._steps += 1
        if effects and shadow.unsent:
            effects = [one for index, one in enumerate(effects) if index not in shadow.unsent]
        self._carry_out(shadow.node, effects or ())
        every = self._options.properties or 0
        if every > 1 and self._steps % every == 0:
            self._monitor.evaluate()
            self._judge(running.place(recorded) if self._monitor.violations else None)
        running.next += 1
        running.number += 1

    def _pass_time(self, clocks: EstimatedClocks, running: _Running, at: RecordedStep) -> None:
        node, now = running.trace.node, at.step.now
        if now is None or now < running.now:
            detail = f"the clock of {node} went back from {running.now} to {now}"
            detail = "the step has no `now`" if now is None else detail
            self._stop("faults", "clocks", detail, running.place(at))
        running.now = now
        upcoming = {
            other: (step.time, step.step.now or 0)
            for other, one in self._nodes.items()
            if other != node and (step := one.upcoming) is not None
        }
        clocks.advance(at.time, node, now, upcoming)
        self._monitor.set_clocks(clocks.readings, now)

    def _show(self, step: Step, before: Role, after: Role) -> None:
        """Show a crash or restart to all who watch."""
        if self._observer is not None:
            self._observer.before(step, before)
        self._monitor.after(step, after, ())
        if self._observer is not None:
            self._observer.after(step, after, ())

    persist = staticmethod(Node.persist)

    def send(self, node: Node, effect: Send) -> None:
        """Add a message to the network; wake the nodes that wait for it."""
        key = (node.id, effect.receiver, effect.message)
        self._sent.add(*key)
        self._in_flight.add(*key)
        for message in (key[2], *(() if self._deliveries is None else self._deliveries.sent(*key))):
            if (waiting := self._waiting.pop((*key[:2], message), None)) is not None:
                self._ready.append(waiting)

    def tell(self, node: Node, effect: Tell) -> None:
        """Do nothing: the monitor has seen it."""

    def arm(self, node: Node, effect: Arm) -> None:
        """Do nothing: where deadlines matter, the model has them."""

    def disarm(self, node: Node, effect: Disarm) -> None:
        """Do nothing, as with `arm`."""

    def _judge(self, place: Place | None) -> None:
        if not self._monitor.violations:
            return
        violation: Violation = self._monitor.violations[0]
        assert violation.kind != "liveness"  # a monitor judges single steps
        failure = self._monitor.failure
        explained = nearest(failure) if failure is not None else None
        raise _Stop(
            Deviates(
                violation.kind, violation.name, violation.detail, place, explained, self._steps
            )
        )
