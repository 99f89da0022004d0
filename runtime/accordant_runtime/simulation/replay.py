"""Running a schedule on generated code: exactly, and with nothing left to chance.

The network of a replay is the set of messages ever sent, as in the model: a message may be
delivered to its receiver as soon as it was sent, any number of times. Timers may fire whether
or not they are armed, as the model allows and as a clock that went wrong would do. So every
execution of the model is one of the code, and what a replay shows is the code's own doing.

What a module declares restricts this, as in its model: `at most once` and `fifo` links deliver each
copy once, the latter in order; clocks keep to their drift, and timers to their deadlines;
and no timer or message is later than the module's bounds allow. The steps of calls are those that a
driver could take (open_calls.py).
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import assert_never

from accordant_common.errors import AccordantError

from accordant_runtime.contract import (
    NANOSECONDS,
    REAL_TIME,
    Arm,
    Disarm,
    Effects,
    Message,
    Module,
    NodeId,
    Role,
    Send,
    Tell,
    clock_drift,
    clock_names,
    clock_skew,
    skew_obstacle,
    stopping,
    volatile_outputs,
)
from accordant_runtime.effects import Questions, carrier
from accordant_runtime.integers import show
from accordant_runtime.membership import nodes
from accordant_runtime.node import Node
from accordant_runtime.schedule import Schedule
from accordant_runtime.simulation.byzantine import FaultyNodes
from accordant_runtime.simulation.clocks import drift_obstacle
from accordant_runtime.simulation.indexed_node import IndexedNode
from accordant_runtime.simulation.links import InFlight
from accordant_runtime.simulation.network import Sent
from accordant_runtime.simulation.observer import Observer
from accordant_runtime.simulation.open_calls import OpenCalls
from accordant_runtime.simulation.record import Record, Taken
from accordant_runtime.simulation.time_bounds import Limits
from accordant_runtime.step import (
    ASSERTION_ERRORS,
    Crash,
    Deliver,
    Entry,
    FailedAssertion,
    Forge,
    Handled,
    Recover,
    Request,
    Restart,
    Start,
    Step,
    Tick,
    Timeout,
    call,
    failed_assertion,
)


class ReplayError(AccordantError):
    """A step of a schedule is impossible; `index` counts from 0."""

    def __init__(self, index: int, step: Entry, reason: str) -> None:
        self.index = index
        self.step = step
        self.reason = reason
        super().__init__(f"step {index + 1}: {reason}")


@dataclass(frozen=True, slots=True)
class StepOutput:
    """An output of a node in the step with that index."""

    index: int
    node: NodeId
    output: Message


@dataclass(frozen=True, slots=True)
class Replay:
    """What came of a replay.

    `taken` are the steps that mattered: ticks, those that a handler did not ignore or that
    used up a message or a timer, and the last one
    if the observer stopped the replay there (`stopped`), or an `assert` of the code failed
    in it (`failed`), which ends the replay as well. `skipped` are the indices of the
    steps that were impossible, `ignored` of those that were ignored. In `records` times are
    indices of steps.
    """

    taken: tuple[Entry, ...]
    skipped: tuple[int, ...]
    ignored: tuple[int, ...]
    stopped: bool
    outputs: tuple[StepOutput, ...]
    records: tuple[Record, ...]
    nodes: Mapping[NodeId, Role | None]
    failed: FailedAssertion | None = None


def replay(
    module: Module,
    schedule: Schedule,
    observer: Observer | None = None,
    *,
    skip_impossible: bool = False,
    adapt: bool = False,
    player: Player | None = None,
    steps: Iterable[Entry] | None = None,
) -> Replay:
    """Run the steps of a schedule in order.

    A step is *impossible* if its message was never sent, its node is down, or a question has no
    answer. It is also impossible if its `now` is not what its node's clock reads. Such a step
    raises `ReplayError`. With `skip_impossible`, a wrong `now` is corrected, and other impossible
    steps are skipped.

    With `adapt`, a message that was never sent is replaced by the latest one of the same kind
    between the same nodes. The result's `taken` has the steps as they were taken.

    `steps` replaces the steps of the schedule. It can be a generator that looks at the `player` to
    choose the next one.

    The observer may have two further methods. `admits(step)` returns False to make a step
    impossible. With `adapt`, `adapted(step)` returns the step to take in its place.
    """
    player = player or Player(module, schedule)
    taken: list[Entry] = []
    skipped: list[int] = []
    ignored: list[int] = []
    outputs: list[StepOutput] = []
    records: list[Record] = []
    clocks = getattr(observer, "clocks", lambda _: False)
    if player.clocks:
        clocks(dict(player.clocks))
    if observer is not None:
        observer.begin(module, schedule.cluster, player.code())
    stopped, failed = False, None
    volatile, missed = volatile_outputs(module), getattr(observer, "missed", None)
    adapted = getattr(observer, "adapted", lambda step: step)
    admits = getattr(observer, "admits", lambda _: True)
    latest = 0  # where the outputs of the previous step begin
    for index, step in enumerate(schedule.steps if steps is None else steps):
        if not isinstance(step, Tick):
            step = player.stamped(adapted(step) if adapt else step, always=skip_impossible)
        reason = player.obstacle(step)
        if reason and adapt and (other := player.alike(step) or player.calls.alike(step)):
            step, reason = other, player.obstacle(other)
        if reason is None and not isinstance(step, Tick) and not admits(step):
            reason = "the spec does not allow this event here"
        if reason is not None:
            if not skip_impossible:
                raise ReplayError(index, step, reason)
            skipped.append(index)
            continue
        if isinstance(step, Tick):
            player.clocks.update(step.clocks)
            taken.append(step)
            records.append(Taken(index, step, ()))
            if stopped := bool(clocks(dict(player.clocks))):
                break
            continue
        if isinstance(step, Crash) and step.point == "after persist":
            lost = [t for t in player.told[latest:] if t[0] == step.node and type(t[1]) in volatile]
            player.told[latest:] = [t for t in player.told[latest:] if t not in lost]
            outputs[latest:] = [t for t in outputs[latest:] if (t.node, t.output) not in lost]
            if missed is not None and any(missed(*t) for t in lost if t not in player.told):
                stopped = True
                taken.append(step)
                records.append(Taken(index, step, ()))
                break
        if player.calls.kind(step) != "delayed":  # it stands between a torn step and its crash
            latest = len(player.told)
        if observer is not None:
            observer.before(step, player.nodes[step.node].code)
        try:
            effects = player.take(step)
        except Unanswered as error:
            if not skip_impossible:
                raise ReplayError(index, step, str(error)) from None
            skipped.append(index)
            continue
        except ASSERTION_ERRORS as error:
            failed = failed_assertion(player.nodes[step.node].code, error)
            taken.append(step)
            records.append(Taken(index, step, None))
            break
        if effects is None:
            ignored.append(index)
        matters = effects is not None or player.uses_up(step)
        if matters:
            taken.append(step)
            outputs += [StepOutput(index, *told) for told in player.told[len(outputs) :]]
        records.append(Taken(index, step, None if effects is None else tuple(effects)))
        if observer is not None and observer.after(step, player.nodes[step.node].code, effects):
            stopped = True
            if not matters:
                taken.append(step)
            break
    if observer is not None:
        observer.end()
    return Replay(
        taken=tuple(taken),
        skipped=tuple(skipped),
        ignored=tuple(ignored),
        stopped=stopped,
        outputs=tuple(outputs),
        records=tuple(records),
        nodes={node.id: node.code if node.up else None for node in player.nodes.values()},
        failed=failed,
    )


class Unanswered(Exception):
    """The code asks the question `name`, and the step has no answer to it.

    Nothing has happened; the step can be taken again with an answer.
    """

    def __init__(self, node: NodeId, name: str) -> None:
        self.name = name
        super().__init__(f"{node} asks `{name}`, and the step has no answer to it")


class Player:
    """Nodes that take steps one by one, and the set of messages they ever sent.

    It is the `World` of these nodes. `told` are their outputs, in order, and `armed` the timers
    that were armed at some time: in the model they fire whether or not they are. `clocks` are
    the readings in nanoseconds, and `deadlines` the earliest `now` of each running timer; both are
    empty unless the module has clocks.
    """

    def __init__(self, module: Module, schedule: Schedule) -> None:
        self._questions = Questions(module)
        self._carry_out = carrier(module, self)
        self._stopping = stopping(module)
        self.nodes = {
            node: IndexedNode(
                module, schedule.cluster, node, role, schedule.constants.get(node, {})
            )
            for node, role in nodes(module, schedule.cluster).items()
        }
        self._faults = FaultyNodes(module, schedule.cluster)
        self.sent = Sent()
        self.in_flight = InFlight(module)
        self.calls = OpenCalls(module, schedule.cluster)
        self._drift, self._skew = clock_drift(module), clock_skew(module)
        names = clock_names(module, self.nodes) if self._drift else ()
        self.clocks = {node: schedule.clocks.get(node, 0) for node in names}
        self._limits = Limits(module)
        self.deadlines: dict[tuple[NodeId, Message], int] = {}
        self.told: list[tuple[NodeId, Message]] = []
        self.armed: dict[tuple[NodeId, Message], None] = {}  # a set in order

    def code(self) -> dict[NodeId, Role]:
        """Return the code of every node, as it is or as it was before it crashed."""
        return {node.id: node.code for node in self.nodes.values()}

    def stamped(self, step: Step, always: bool = False) -> Step:
        """Return `step` with the `now` of its node, if it needs one and has none, or `always`."""
        if not self.clocks or isinstance(step, Crash | Restart | Forge):
            return step
        return replace(step, now=self._now(step.node)) if always or step.now is None else step

    def _now(self, node: NodeId) -> int:
        return self.clocks[node] // NANOSECONDS

    def uses_up(self, step: Step) -> bool:
        """Whether a step consumes a message or a timer, even if the node ignores it."""
        if isinstance(step, Deliver):
            return self.in_flight.link(step.message).once
        return isinstance(step, Timeout) and bool(self.clocks)

    def obstacle(self, step: Entry) -> str | None:
        """Return why `step` is impossible now, None if it is possible."""
        if isinstance(step, Tick):
            if self._drift is None:
                return "the spec declares no clocks"
            after = self.clocks | dict(step.clocks)
            return (
                drift_obstacle(self._drift, self.clocks, after)
                or skew_obstacle(self._skew, after)
                or self._overdue(after)
            )
        node = self.nodes[step.node]
        timed = self.clocks and not isinstance(step, Crash | Restart | Forge)
        if timed and (now := getattr(step, "now", None)) != self._now(node.id):
            return f"`now` is {now}, but the clock of {node.id} reads {self._now(node.id)}"
        match step:
            case Restart():
                if node.role in self._stopping:
                    return f"{node.id} has stopped permanently" if not node.up else "it is not down"
                return f"{node.id} is not down" if node.up else None
            case Forge():
                return self._faults.obstacle(step)
            case Deliver(sender=sender, message=message):
                if not self.sent.permits(step):
                    return f"{sender} never sent {show(message)} to {node.id}"
                if (reason := self.in_flight.obstacle(step)) is not None:
                    return reason
                if self._limits.expired((sender, node.id, message), self.clocks.get(REAL_TIME, 0)):
                    return f"{show(message)} was sent more than {self._limits.within} ms ago"
            case Timeout(timer=timer) if self.clocks and node.up:
                if (deadline := self.deadlines.get((node.id, timer))) is None:
                    return f"{show(timer)} of {node.id} is not armed"
                if self._now(node.id) < deadline:
                    return f"{show(timer)} of {node.id} cannot fire before {deadline}"
            case Request() if node.up:
                return self.calls.obstacle(step)
            case Request() | Timeout() | Start() | Recover() | Crash():
                pass
            case _:
                assert_never(step)
        return None if node.up else f"{node.id} is down"

    def _overdue(self, clocks: Mapping[NodeId, int]) -> str | None:
        """Return what has to happen before the clocks reach some readings."""
        for node, timer in self.deadlines if self._limits.late else ():
            if clocks[node] > self._limits.timers[node, timer]:
                return f"{show(timer)} of {node} would be more than {self._limits.late} ms late"
        up = {node.id: node.up for node in self.nodes.values()}
        for sender, node, message in self._limits.overdue(clocks.get(REAL_TIME, 0), up):
            return f"{show(message)} from {sender} to {node} has to be delivered before that time"
        return None

    def alike(self, step: Entry) -> Deliver | None:
        """Return `step` with the latest message of its kind that was sent, if there is one."""
        if not isinstance(step, Deliver):
            return None
        return (self.in_flight if self.uses_up(step) else self.sent).alike(step)

    def take(self, step: Step) -> Effects | None:
        """Take a possible step; return its effects, None if the handler ignored it."""
        node = self.nodes[step.node]
        match step:
            case Crash():
                node.crash()
                self.calls.take(step)
                self.deadlines = {k: due for k, due in self.deadlines.items() if k[0] != node.id}
                return ()
            case Restart():
                node.boot()
                return ()
            case Forge(receiver=receiver, message=message):
                self._faults.note(step)
                self.post(node.id, receiver, message)
                return ()
            case _:
                return self._handle(node, step)

    def _handle(self, node: Node, step: Handled) -> Effects | None:
        effects = call(node.code, step, dict(step.answers))
        asked = self._questions.asked(effects)
        if asked is not None:
            raise Unanswered(node.id, asked[0])
        if isinstance(step, Deliver):
            self.in_flight.remove(step)
            if self._limits.within:
                more = step.message in self.in_flight.copies(step)
                self._limits.deliver((step.sender, node.id, step.message), more)
        elif isinstance(step, Timeout):
            self.deadlines.pop((node.id, step.timer), None)
        if effects is not None and self.calls.tables.sites:
            self.calls.take(step)
        self._carry_out(node, effects or ())
        return effects

    def post(self, sender: NodeId, receiver: NodeId, message: Message) -> None:
        """Let a message be delivered from now on."""
        self.sent.add(sender, receiver, message)
        self.in_flight.add(sender, receiver, message)
        if self._limits.within:
            link = self.in_flight.link(message)
            self._limits.send((sender, receiver, message), link, self.clocks[REAL_TIME])

    # --- the world of the nodes ------------------------------------------------------------------

    persist = staticmethod(Node.persist)

    def send(self, node: Node, effect: Send) -> None:
        """Add a message to those that were sent."""
        self.post(node.id, effect.receiver, effect.message)

    def tell(self, node: Node, effect: Tell) -> None:
        """Note an output."""
        if not self.calls.told(node.id, effect.output):
            self.told.append((node.id, effect.output))

    def arm(self, node: Node, effect: Arm) -> None:
        """Note that a timer was armed."""
        self.armed[node.id, effect.timer] = None
        if self.clocks and not (effect.if_idle and (node.id, effect.timer) in self.deadlines):
            self.deadlines[node.id, effect.timer] = self._now(node.id) + effect.low
            self._limits.arm(node.id, effect, self._now(node.id))

    def disarm(self, node: Node, effect: Disarm) -> None:
        """Forget the deadline. Without clocks, the timer may fire all the same."""
        self.deadlines.pop((node.id, effect.timer), None)
