"""The simulator as a cluster that a test drives: the same calls, virtual time, one seed.

Nothing happens but while the test waits: `request`, `until` and `sleep` take events from a heap
as they come in virtual time. Equal seeds and equal calls give equal runs. Messages are late by
chance, and lost where a partition or a crash loses them; further faults are those of
simulation/simulator.py, which is made for many runs and not to be driven.

On fifo and reliable links, messages wait out partitions and crashes. Clocks start and drift as the
seed decides. Services are always within reach, so a call is unknown only if its caller crashes, or
if the test says so.
"""

import asyncio
import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from heapq import heappop, heappush
from itertools import count
from random import Random
from types import TracebackType
from typing import Any, Final, Protocol

from accordant_runtime.calls import draws, services
from accordant_runtime.cluster.driver import NodeDown, NodeOutput, encode_answers, overdue
from accordant_runtime.cluster.errors import ClusterFailure, Violated, groups_of, unknown_node
from accordant_runtime.cluster.faults.steering import (
    Fault,
    check_all_met,
    check_fault,
    encode_picks,
    name_of,
    nothing_to_land,
    picked_index,
)
from accordant_runtime.cluster.plan import cluster_with
from accordant_runtime.cluster.simulated_calls import Courses
from accordant_runtime.cluster.variables import variables
from accordant_runtime.codec import Codec, Json
from accordant_runtime.constants import require_assumptions
from accordant_runtime.contract import (
    Arm,
    Effects,
    Message,
    Module,
    NodeId,
    Send,
    Tell,
    clock_drift,
    pausing,
    stopping,
)
from accordant_runtime.effects import Questions, carrier
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.clients.requests import Requests
from accordant_runtime.host.config import ConfigError, constants_by_node, decode_constants
from accordant_runtime.load import LoadError, ModuleLike, load
from accordant_runtime.membership import ClusterError
from accordant_runtime.membership import nodes as members_of
from accordant_runtime.node import Node
from accordant_runtime.payload_boundary import boundary_of
from accordant_runtime.schedule import encode_step
from accordant_runtime.settings import TunedTimers, setting_values
from accordant_runtime.simulation.clocks import Clocks
from accordant_runtime.simulation.faults import Latency
from accordant_runtime.simulation.indexed_node import IndexedNode
from accordant_runtime.simulation.links import InFlight
from accordant_runtime.simulation.network import TABLE_SIZE, latency_table
from accordant_runtime.simulation.observer import Observer
from accordant_runtime.simulation.open_calls import Fresh, OpenCalls
from accordant_runtime.step import (
    PICKS,
    Crash,
    Deliver,
    Handled,
    Recover,
    Request,
    Restart,
    Start,
    Step,
    Timeout,
    answered,
    call,
    steer,
)

_PUT_OFF: Final = 20_000
"""How long an event waits that may not happen yet, in microseconds."""


class Judge(Observer, Protocol):
    """An observer that finds violations, of which each is told by its `str`."""

    @property
    def violations(self) -> Sequence[object]:
        """What it has found in this run."""


class SimulatedCluster:
    """A `Driver` whose nodes run in the simulator, in virtual time.

    `nodes`, `answers`, `constants` and `shared` are as for `Cluster`. `observer` watches every
    step, and a violation that it finds is raised as `Violated`. Pass a `Monitor` to compare the
    steps with the model.
    """

    def __init__(
        self,
        module: ModuleLike,
        nodes: int | Mapping[str, int] = 3,
        *,
        seed: int = 0,
        answers: Mapping[str, object] | None = None,
        constants: Mapping[str, Mapping[str, object]] | None = None,
        latency: Latency | None = None,
        observer: Judge | None = None,
        shared: Mapping[str, object] | None = None,
    ) -> None:
        try:
            self.module = self._code = load(module)
            self._cluster = cluster_with(self.module, nodes, shared or {})
            self._roles = roles = members_of(self.module, self._cluster)
            given = constants_by_node(self.module, roles, constants or {})
            self._constants = {
                id: decode_constants(self.module, roles, id, given[id]) for id in roles
            }
            require_assumptions(self.module, self._cluster, self._constants)
            self._codec = Codec(self.module)
            decoded = self._decoded(answers or {})
        except (LoadError, ClusterError, ConfigError, RequestError) as error:
            raise ClusterFailure(str(error)) from None
        self._world = _World(self.module, self._cluster, Random(seed), latency or Latency())
        if clock_drift(self.module) is not None:
            self._world.clocks = Clocks(self.module, roles, Random(f"{seed}:clocks"))
        self._observer = observer
        self._requests = Requests(self.module, roles)
        self._questions, self._fresh = Questions(self.module), Fresh()
        self._carry_out = carrier(self.module, self._world)
        defaults = setting_values(self.module, {})
        self._answers = self._world.answers = {id: {**defaults, **decoded} for id in roles}
        self._nodes = self._world.nodes
        self._picks: dict[str, list[Json]] = {}

    async def __aenter__(self) -> SimulatedCluster:
        for id, role in self._roles.items():
            self._nodes[id] = IndexedNode(self._code, self._cluster, id, role, self._constants[id])
        if self._observer is not None:
            code = {node.id: node.code for node in self._nodes.values()}
            if self._world.clocks is not None:
                self._show_clocks(self._world.clocks)
            self._observer.begin(self._code, self._cluster, code)
            self._judge()
        for id in self._roles:
            self._step(Start(id))
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if self._observer is not None:
            self._observer.end()
            if error is None:
                self._judge()
        if error is None:
            for node, faults in self._world.courses.faults.items():
                check_all_met(node, faults)

    @property
    def members(self) -> tuple[NodeId, ...]:
        """All nodes, in order."""
        return tuple(id for id, role in self._roles.items() if role not in services(self._code))

    @property
    def time(self) -> int:
        """Virtual time, in microseconds."""
        return self._world.time

    @property
    def outputs(self) -> list[NodeOutput]:
        """What the nodes have told their applications, in order."""
        return self._world.outputs

    # --- the driver ----------------------------------------------------------------------------

    async def request(self, node: NodeId, request: Message) -> bool:
        """Give a node a request; see `Driver`."""
        await asyncio.sleep(0)
        request = self._requests.check(node, self._node(node).role, request)
        return self._step(Request(self._up(node).id, request)) is not None

    async def answer(self, node: NodeId, name: str, answer: object) -> None:
        """Set a node's answer to a question from now on; see `Driver`."""
        self._answers[self._node(node).id] |= self._decoded({name: answer})

    async def pick(self, operation: str, *values: object) -> None:
        """Choose the outcomes of an operation's picks from now on; see `Driver`."""
        self._picks[operation] = encode_picks(self.module, operation, values)

    async def drop_call(self, node: NodeId, operation: str) -> None:
        """Lose a node's next call of an operation, so that it never runs; see `Driver`."""
        self._plan(node, operation, "drop_call")

    async def drop_answer(self, node: NodeId, operation: str) -> None:
        """Let a node's next call of an operation run, but lose its answer; see `Driver`."""
        self._plan(node, operation, "drop_answer")

    async def delay_call(self, node: NodeId, operation: str) -> None:
        """Hold back a node's next call of an operation until `land_call`; see `Driver`."""
        self._plan(node, operation, "delay_call")

    async def land_call(self, node: NodeId, operation: str) -> None:
        """Run the oldest call that `delay_call` has held back; see `Driver`."""
        courses = self._world.courses
        late = partial(courses.late, self._up(node).id, operation)
        await self.until(lambda: late() or not courses.will_delay(node, operation))
        if (step := late()) is None:
            raise nothing_to_land(node, operation)
        self._step(self._world.with_pick(step))

    async def variables(self, node: NodeId) -> dict[str, Any]:
        """Return a node's variables; see `Driver`."""
        return variables(self._codec, self._up(node).code)

    async def kill(self, node: NodeId) -> None:
        """Crash a node, or pause it if its role only pauses; see `Driver`."""
        member = self._node(node)
        if member.up and member.role in pausing(self._code):
            member.up = False
        elif member.up:
            step = Crash(node)
            if self._observer is not None:
                self._observer.before(step, member.code)
            member.crash()
            self._world.calls.take(step)
            self._world.continue_calls()
            self._after(step, member, ())

    async def restart(self, node: NodeId) -> None:
        """Start a node again. If it is still up, it crashes first."""
        await self.kill(node)
        member = self._nodes[node]
        self._world.release()
        if member.role in pausing(self._code):
            member.up = True
            self._convert(member)
            return
        if member.role in stopping(self._code):
            raise ClusterFailure(f"{node} has gone down, and a {member.role} cannot restart")
        member.boot()
        self._after(Restart(node), member, ())
        self._convert(member)
        self._step(Recover(node))

    def _convert(self, member: Node) -> bool:
        """Change the version of a node that comes up, if that is due; here there is only one."""
        return False

    async def partition(self, groups: Iterable[Iterable[NodeId]]) -> None:
        """Split the network into groups; see `Driver`."""
        parts = groups_of(groups)
        await self.heal()
        for number, group in enumerate(parts, 1):
            for node in group:
                self._node(node).side = number

    async def heal(self) -> None:
        """Undo all partitions; see `Driver`."""
        for member in self._nodes.values():
            member.side = 0
        self._world.release()

    async def until(self, condition: Callable[[], object], seconds: float = 30.0) -> None:
        """Run until the condition holds; see `Driver`."""
        await asyncio.sleep(0)
        end = self.time + int(seconds * 1_000_000)
        while not condition():
            if not self._next(end):
                raise TimeoutError(overdue(f"{seconds:g} s of virtual time", self.outputs))

    async def sleep(self, seconds: float) -> None:
        """Run for some virtual time; see `Driver`."""
        await asyncio.sleep(0)
        end = self.time + int(seconds * 1_000_000)
        while self._next(end):
            pass

    # --- steps ---------------------------------------------------------------------------------

    def _decoded(self, answers: Mapping[str, object]) -> dict[str, object]:
        """Return answers as a node that is a process has them: members of enums, not names."""
        return dict(self._codec.decode_answers(encode_answers(self._codec, answers)))

    def _plan(self, node: NodeId, operation: str, fault: Fault) -> None:
        check_fault(self.module, self._node(node).role, operation, fault)
        self._world.courses.faults[node].append((operation, fault))

    def _steered(self, operation: str, position: int, candidates: Sequence[object]) -> int | None:
        """Return the index of the candidate that the test has chosen for a `pick`, if any."""
        wanted = self._picks.get(operation, [])
        if position >= len(wanted):
            return None
        return picked_index(Codec(self.module), operation, wanted[position], candidates)

    def _node(self, name: NodeId) -> Node:
        if name not in self._nodes or self._roles[name] in services(self._code):
            raise unknown_node(name, self.members)
        return self._nodes[name]

    def _up(self, node: NodeId) -> Node:
        member = self._node(node)
        if not member.up:
            raise NodeDown(f"{node} is down")
        return member

    def _next(self, end: int) -> bool:
        """Let the next thing happen that does before `end`; if nothing does, it is `end`."""
        world = self._world
        if not world.heap or world.heap[0][0] > end:
            self._advance(end)
            return False
        time, number, step = heappop(world.heap)
        self._advance(time)
        node = self._nodes[step.node]
        if isinstance(step, Deliver) and (link := world.in_flight.link(step.message)).durable:
            if not node.up or self._nodes[step.sender].side != node.side:
                world.waiting.append(step)
                return True
            if link.order == "fifo":  # whichever message arrives, the link's head is next
                step = world.in_flight.alike(step) or step
        if isinstance(step, Request) and not world.courses.is_due(step):
            return True  # its caller has crashed
        if isinstance(step, Request) and not node.up:
            world.push(world.time + _PUT_OFF, step)  # it has paused
            return True
        timer = step.timer if isinstance(step, Timeout) else None
        if not node.up and timer is not None and node.timers.get(timer) == number:
            node.timers[timer] = world.push(world.time + _PUT_OFF, step)  # it has paused
            return True
        if not node.up or (timer is not None and not node.claim(timer, number)):
            return True
        wait = world.remaining(step)
        if (
            not wait
            and self._observer is not None
            and not self._observer.permits(world.stamped(step))
        ):
            wait = _PUT_OFF
        if wait:
            later = world.push(world.time + wait, step)
            if timer is not None:
                node.timers[timer] = later
            return True
        self._step(step)
        return True

    def _advance(self, time: int) -> None:
        """Let virtual time pass, and the clocks with it."""
        self._world.time, clocks = time, self._world.clocks
        if clocks is not None and clocks.advance(time) is not None:
            self._show_clocks(clocks)

    def _show_clocks(self, clocks: Clocks) -> None:
        show = getattr(self._observer, "clocks", None)
        if show is not None and show(dict(clocks.readings)):
            self._judge(f"\nthe clocks read {json.dumps(clocks.readings)} ns")

    def _step(self, step: Handled) -> Effects | None:
        """Take a step with the answers that it needs, and carry out its effects."""
        node, step = self._nodes[step.node], self._world.stamped(step)
        if isinstance(step, Deliver):
            self._world.in_flight.remove(step)
        if self._observer is not None:
            self._observer.before(step, node.code)

        def answer(name: str, question: Message) -> object:
            if (type_ := draws(self._code).get(name)) is not None:
                return self._fresh(type_)
            if name not in self._answers[node.id]:
                raise ClusterFailure(f"{node.id} asks {name}, but no answer is configured")
            return self._answers[node.id][name]

        tables = self._world.calls.tables
        if isinstance(step, Request) and tables.picks(type(step.request)):
            site, _ = tables.requests[type(step.request)]
            steer(node.code, partial(self._steered, name_of(site)))
        answers: dict[str, object] = {}
        effects = call(node.code, step, answers)
        effects = self._questions.settle(node.code, step, effects, answers, answer)
        self._after(answered(step, answers), node, effects)
        if effects is not None:
            self._world.calls.take(step)
        self._carry_out(node, effects or ())
        self._world.continue_calls()
        return effects

    def _after(self, step: Step, node: Node, effects: Effects | None) -> None:
        if self._observer is not None and self._observer.after(step, node.code, effects):
            self._judge(f"\nthe step was {json.dumps(encode_step(self._codec, step)):.300}")

    def _judge(self, place: str = "") -> None:
        """Raise the first violation, if there is any."""
        if self._observer is not None and self._observer.violations:
            raise Violated(f"{self._observer.violations[0]}{place}")


class _World:
    """What the simulated nodes act on: a network, an application and clocks in virtual time.

    `time` is in microseconds. `heap` has what will happen, each with a number of its own.
    `waiting` are the messages on durable links that could not reach their receivers.
    """

    def __init__(self, module: Module, cluster: Any, random: Random, latency: Latency) -> None:
        self.calls = OpenCalls(module, cluster)
        self.courses = Courses(self.calls)
        self.nodes: dict[NodeId, Node] = {}
        self.heap: list[tuple[int, int, Handled]] = []
        self.outputs: list[NodeOutput] = []
        self.time = 0
        self.in_flight = InFlight(module)
        self.waiting: list[Deliver] = []
        self.clocks: Clocks | None = None
        self.answers: dict[NodeId, dict[str, Any]] = {}  # with each node's settings
        self._tuned = TunedTimers(module)
        self._deadlines: dict[tuple[NodeId, Message], int] = {}
        self._unpack = boundary_of(module).unpack
        self._services = services(module)
        self._random = random
        self._latencies = latency_table(latency)
        self._ticket = count().__next__

    def push(self, time: int, step: Handled) -> int:
        """Have a step happen at that time; return its number."""
        number = self._ticket()
        heappush(self.heap, (time, number, step))
        return number

    def release(self) -> None:
        """Retransmit the waiting messages."""
        for step in self.waiting:
            self.push(self.time + self._latencies[self._random.randrange(TABLE_SIZE)], step)
        self.waiting.clear()

    def continue_calls(self) -> None:
        """Have each call that has just been made run later, and each new answer arrive."""
        for step in map(self.with_pick, self.courses.advance()):
            late = self._latencies[self._random.randrange(TABLE_SIZE)]
            self.push(self.time + late, step)

    def with_pick(self, step: Request) -> Request:
        """Return the step of a call with random picks, if it has any."""
        picks = self.calls.tables.picks(type(step.request))
        return replace(step, pick=self._random.randrange(PICKS)) if picks else step

    def stamped(self, step: Handled) -> Handled:
        """Return a step with its `now`, if there are clocks."""
        return step if self.clocks is None else self.clocks.stamped(step)

    def remaining(self, step: Handled) -> int:
        """Return how long a timeout must still wait for its node's clock; 0 for other steps."""
        if self.clocks is None or not isinstance(step, Timeout):
            return 0
        deadline = self._deadlines[step.node, step.timer]
        early = self.clocks.readings[step.node] < deadline
        return self.clocks.until(step.node, deadline) if early else 0

    persist = staticmethod(Node.persist)

    def send(self, node: Node, effect: Send) -> None:
        """Have a message arrive later, unless a partition is between the nodes."""
        durable = self.in_flight.link(effect.message).durable
        if durable or self.nodes[effect.receiver].side == node.side:
            self.in_flight.add(node.id, effect.receiver, effect.message)
            late = self._latencies[self._random.randrange(TABLE_SIZE)]
            self.push(self.time + late, Deliver(effect.receiver, node.id, effect.message))

    def tell(self, node: Node, effect: Tell) -> None:
        """Add to the outputs, unless it is hidden or a service's, as among processes."""
        if not self.calls.told(node.id, effect.output) and node.role not in self._services:
            self.outputs.append(NodeOutput(node.id, self._unpack(effect.output)))

    def arm(self, node: Node, effect: Arm) -> None:
        """Have a timer fire later."""
        if effect.if_idle and effect.timer in node.timers:
            return
        effect = self._tuned.narrowed(effect, self.answers[node.id].__getitem__)
        if self.clocks is None:
            delay = effect.low + (effect.high - effect.low) * self._random.random()
            due = self.time + int(delay * 1000)
        else:
            deadline = self.clocks.deadline(node.id, effect)
            self._deadlines[node.id, effect.timer] = deadline
            due = self.time + self.clocks.until(node.id, deadline)
        node.timers[effect.timer] = self.push(due, Timeout(node.id, effect.timer))

    disarm = staticmethod(Node.disarm)
