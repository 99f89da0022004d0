"""The deterministic simulator: one seed decides everything that happens in a run.

A run is a loop over a heap of events in virtual time: messages in flight, timers, requests,
and faults. Ties are broken by the order in which events were scheduled. Every random draw
comes from generators seeded with the run's seed, in an order that only the run itself
determines; recording and observing a run draw nothing and so do not change it.

The loop is written for speed: a step costs a pop, the handler's call, and a push for each
message, and everything that is rare is in methods of its own. What the faults mean, and how
they relate to what was proved, is told in docs/reference/tools/testing.md.
"""

from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from heapq import heappop
from random import Random
from typing import Any, Final

from accordant_runtime.calls import Calls, draws, numbered_types
from accordant_runtime.constants import draw_constants
from accordant_runtime.contract import (
    Arm,
    Effects,
    Message,
    Module,
    NodeId,
    Role,
    clock_drift,
    forgeable,
    links,
    stopping,
    volatile_outputs,
)
from accordant_runtime.effects import FragileWorld, Interrupted, Questions, carrier
from accordant_runtime.membership import ClusterError, nodes
from accordant_runtime.node import Node
from accordant_runtime.payload_boundary import boundary_of, pack_constants, pack_simulated
from accordant_runtime.schedule import Schedule, schedule_for
from accordant_runtime.settings import RandomSettings, TunedTimers
from accordant_runtime.shared import check_shared
from accordant_runtime.simulation.byzantine import Adversary
from accordant_runtime.simulation.calling import Calling
from accordant_runtime.simulation.fault_injection import Mishaps
from accordant_runtime.simulation.faults import DEFAULT_FAULTS, Faults, weather
from accordant_runtime.simulation.indexed_node import IndexedNode
from accordant_runtime.simulation.linked_world import DeclaredWorld
from accordant_runtime.simulation.mixed import mixture_of
from accordant_runtime.simulation.observer import Observer, Witness
from accordant_runtime.simulation.open_calls import Fresh, service_nodes
from accordant_runtime.simulation.record import Record, steps_of
from accordant_runtime.simulation.rollout import Rollout, with_first_versions
from accordant_runtime.simulation.timer_fairness import Turns
from accordant_runtime.simulation.workload import (
    Application,
    RandomApplication,
    RandomWorkload,
    Workload,
)
from accordant_runtime.simulation.world import (
    CALL,
    DELIVER,
    REQUEST,
    RESTART,
    ROLLOUT,
    START,
    TIMEOUT,
    Event,
    TimedOutput,
    VirtualWorld,
)
from accordant_runtime.step import (
    ASSERTION_ERRORS,
    Deliver,
    FailedAssertion,
    Handled,
    Recover,
    Request,
    Restart,
    Start,
    Timeout,
    answered,
    call,
    failed_assertion,
)

_PUT_OFF: Final = (10_000, 50_000)
"""How long an event waits that may not happen yet, in microseconds."""

_PROCESS_LIFETIME: Final = 1_000_000
"""Microseconds after which a node that does not crash gets new settings."""

_TRIES: Final = 100
"""How often the application is asked, until it answers what the spec assumes that it does."""

_IDLE: Final = 2_000
"""A run ends after so many events without a step: all nodes have stopped, or all wait."""


@dataclass(frozen=True, slots=True)
class Run:
    """The result of a simulated run."""

    seed: int
    steps: int
    """The number of events that were given to nodes."""
    ignored: int
    """How many of these no handler accepted."""
    time: int
    """The virtual time at the end, in microseconds."""
    outputs: tuple[TimedOutput, ...]
    faults: Mapping[str, int]
    """The number of injected faults of each kind."""
    records: tuple[Record, ...]
    """Empty unless the run was recorded."""
    schedule: Schedule
    nodes: Mapping[NodeId, Role | None]
    failed: FailedAssertion | None = None
    """The `assert` that failed in the last step and so ended the run, if there is one."""
    timeouts: Mapping[str, int] = field(default_factory=dict)
    """For each `Role.timer` that was armed, how often it came due."""


def simulate(
    module: Module,
    cluster: Any,
    seed: int,
    *,
    steps: int = 1000,
    duration: int | None = None,
    faults: Faults = DEFAULT_FAULTS,
    workload: Workload | None = None,
    application: Application | None = None,
    constants: Mapping[NodeId, Mapping[str, object]] | None = None,
    observer: Observer | None = None,
    record: bool = False,
    possible: Callable[[Message], bool] = lambda _: True,
    stored_outputs: bool = True,
) -> Run:
    """Simulate one run of `module` on `cluster`. Equal arguments give equal runs, in any process.

    The run ends after `steps` steps of handlers, or after `duration` virtual milliseconds.

    - `workload` makes the requests, and `application` answers the questions. By default both are
      random.
    - `constants` has the constants of each node by name. Those that you leave out are random.
    - `possible` says which messages Byzantine nodes may forge.
    - `stored_outputs=False` simulates an `Application` whose outputs a crash may lose. The observer
      is told of each lost output.
    """
    simulation = Simulation(
        module,
        cluster,
        seed,
        faults=faults,
        workload=workload,
        application=application,
        constants=constants,
        observer=observer,
        record=record,
        possible=possible,
        stored_outputs=stored_outputs,
    )
    return simulation.run(steps, duration)


class Simulation:
    """One run; `run` may be called once."""

    def __init__(
        self,
        module: Module,
        cluster: Any,
        seed: int,
        *,
        faults: Faults = DEFAULT_FAULTS,
        workload: Workload | None = None,
        application: Application | None = None,
        constants: Mapping[NodeId, Mapping[str, object]] | None = None,
        observer: Observer | None = None,
        record: bool = False,
        possible: Callable[[Message], bool] = lambda _: True,
        stored_outputs: bool = True,
    ) -> None:
        self._module = module
        self._cluster = cluster
        self._seed = seed
        if faults.swarm:
            faults = weather(faults, Random(f"{seed}:weather"))
        self._workload = RandomWorkload(module, cluster) if workload is None else workload
        self._application = (
            RandomApplication(module, cluster) if application is None else application
        )
        self._failed: FailedAssertion | None = None
        self._boundary = boundary_of(module, pack_simulated)
        self._questions = Questions(module)
        self._network = Random(f"{seed}:network")
        self._chaos = Random(f"{seed}:chaos")
        self._clients = Random(f"{seed}:clients")
        self._answers = Random(f"{seed}:answers")
        self._skew, self._jumps = faults.skew, faults.jumps
        try:
            check_shared(module, cluster)
        except ValueError as error:
            raise ClusterError(str(error)) from None
        given = pack_constants(module, cluster, constants or {})
        given = with_first_versions(module, cluster, given, seed)
        self._constants = draw_constants(module, cluster, given, Random(f"{seed}:constants"))
        self._rollout: Rollout | None = None
        self._nodes = {
            node: IndexedNode(module, cluster, node, role, self._constants.get(node, {}))
            for node, role in nodes(module, cluster).items()
        }
        self._witness = Witness(observer, record)
        make: Callable[..., VirtualWorld] = VirtualWorld
        if links(module) or clock_drift(module) is not None:
            timing = Random(f"{seed}:clocks")
            make = partial(DeclaredWorld, module=module, cluster=cluster, timing=timing)
        self._world = world = make(
            self._nodes,
            faults,
            self._network,
            self._witness,
            stores=stored_outputs,
            volatile=volatile_outputs(module),
        )
        self._declared = world if isinstance(world, DeclaredWorld) else None
        clocks = None if self._declared is None else self._declared.clocks
        self._first_readings = {} if clocks is None else dict(clocks.readings)
        if forgeable(module):
            self._world.counts["forged"] = 0
        self._mishaps = Mishaps(
            self._world,
            faults,
            self._chaos,
            Adversary(module, cluster, Random(f"{seed}:adversary"), possible),
            [n for n in self._nodes.values() if n.role not in module.NEVER_CRASHES],
            stopping(module),
        )
        self._draws, self._fresh = draws(module), Fresh()
        self._numbered = numbered_types(module) if hasattr(self._workload, "learn") else {}
        self._settings = RandomSettings(module, seed)
        self._restarts = Counter[NodeId]()
        self._tuned_timers = TunedTimers(module)
        if self._tuned_timers:
            world.tune = self._tuned
        self._calling: Calling | None = None
        if (calls := Calls(module)).uses:
            services, random = service_nodes(module, cluster), Random(f"{seed}:calls")
            self._calling = Calling(calls, services, world, faults, random, self._take)
            self._mishaps.before_crash = self._calling.abandon
        self._outside: FragileWorld[Node] = self._calling or world
        self._carry_out = carrier(module, self._outside)

    # --- the loop ------------------------------------------------------------------------

    def run(self, steps: int, duration: int | None = None) -> Run:
        """Run until `steps` handler steps or `duration` virtual milliseconds are over."""
        self._begin()
        world, witness, mishaps = self._world, self._witness, self._mishaps
        carry_out = self._carry_out
        if (mixture := mixture_of(self._module)) is not None:
            random = Random(f"{self._seed}:rollout")
            self._rollout = Rollout(self._module, mixture, world, random, steps, self._change)
        interrupted = carrier(self._module, Interrupted(self._outside))
        ask_type = self._module.Ask
        heap, pop = world.heap, heappop
        declared, observer = self._declared, witness.observer
        watching = witness.watching or declared is not None
        end = (1 << 1000) if duration is None else duration * 1000
        random = Random(f"{self._seed}:turns")
        turns = Turns(self._module, world, random, steps, end, enabled=self._jumps)
        taken, ignored, idle = 0, 0, 0
        effects: Effects | None
        while heap and taken < steps:
            if taken >= turns.due:
                turns.poll(taken)
            elif idle == turns.patience:
                turns.wake()
            if declared is not None and declared.bounded:
                declared.hurry()
            event = pop(heap)
            time, _, kind, node, content, about = event
            idle += 1
            if time > end or self._failed or witness.stopped or idle > _IDLE:
                break
            world.now = time
            if declared is not None and not self._admits(declared, event):
                continue
            if kind > REQUEST:
                if kind == ROLLOUT and self._rollout is not None:
                    self._rollout.poll(taken)
                    continue
                step = self._call(node, content, about) if kind == CALL else self._own(kind, node)
                if step is None or witness.stopped:
                    continue
                effects = self._step(node, step)
                if effects is None and not self._failed:
                    continue  # the role has no such handler
            else:
                if kind == TIMEOUT and not turns.fires(node, content, about):
                    continue
                handled = _handled(kind, node.id, content, about) if watching else None
                if observer is not None and handled is not None and self._put_off(event, handled):
                    continue
                if kind == TIMEOUT:
                    if not node.claim(content, about):
                        continue
                elif kind == REQUEST and about is None:
                    self._schedule_request()
                    if self._rollout is not None and self._rollout.is_stopped(content):
                        continue
                if not node.healthy:
                    mishaps.miss(node, content, about if kind == DELIVER else None)
                    continue
                if handled is not None:
                    effects = self._step(node, handled)
                else:
                    try:
                        if kind == DELIVER:
                            effects = node.deliver(content, about)
                        elif kind == TIMEOUT:
                            effects = node.timeout(content)
                        else:
                            effects = node.request(content)
                    except ASSERTION_ERRORS as error:
                        self._fail(node, error)
                        effects = None
                    if effects and effects[0].__class__ is ask_type:
                        step = _handled(kind, node.id, content, about)
                        effects = self._step(node, step, effects)
            taken += 1
            idle = 0
            if effects is None:
                ignored += 1
            elif effects:
                if node.torn:
                    interrupted(node, effects)
                    mishaps.crash(node, "after persist")
                else:
                    carry_out(node, effects)
        if observer is not None:
            observer.end()
        return self._result(taken, ignored, turns.timeouts())

    def _begin(self) -> None:
        """Schedule what happens by itself: first starts, the first request, the first faults."""
        if self._first_readings:
            self._witness.clocks(dict(self._first_readings))
        if self._witness.observer is not None:
            code = {node.id: node.code for node in self._nodes.values()}
            self._witness.observer.begin(self._module, self._cluster, code)
        for node in self._nodes.values():
            node.rate = 1.0 + self._skew * (2.0 * self._chaos.random() - 1.0)
            self._world.schedule(0, START, node)
        self._schedule_request()
        self._mishaps.begin()

    def _result(self, taken: int, ignored: int, timeouts: Mapping[str, int]) -> Run:
        """Return the run; what is still stored is told, as it would be when the nodes are back."""
        world, records = self._world, self._witness.records
        for node in self._nodes.values():
            world.tell_again(node)
        return Run(
            seed=self._seed,
            steps=taken,
            ignored=ignored,
            time=world.now,
            outputs=tuple(map(self._unpacked, world.outputs)),
            faults=dict(world.counts),
            records=tuple(records),
            schedule=schedule_for(
                self._module,
                self._cluster,
                steps_of(records),
                self._constants,
                self._first_readings,
            ),
            nodes={node.id: node.code if node.up else None for node in self._nodes.values()},
            failed=self._failed,
            timeouts=timeouts,
        )

    def _unpacked(self, told: TimedOutput) -> TimedOutput:
        output = self._boundary.unpack(told.output)
        return told if output is told.output else replace(told, output=output)

    def _own(self, kind: int, node: Node) -> Handled | None:
        """Let happen what neither nodes nor clients bring about; return the step of it, if any."""
        if kind == START:
            return Start(node.id)
        if kind == RESTART:
            node.boot()
            self._restarts[node.id] += 1
            self._world.tell_again(node)
            self._world.release()
            self._witness.after(self._world.now, Restart(node.id), node.code, ())
            if self._rollout is not None:
                self._rollout.restarted(node)
            return None if self._failed else Recover(node.id)
        self._mishaps.happen(kind)
        return None

    def _call(self, node: Node, flight: Any, stage: Any) -> Handled | None:
        """Let an event of a call happen; return its step, if it has one."""
        assert self._calling is not None
        if node.doomed and self._calling.awaits(flight):
            self._mishaps.miss(node, None, None)
        return self._calling.happen(node, flight, stage)

    def _change(self, node: Node, step: Handled) -> bool:
        """Take a step of a change of version, which ends tasks; return whether it was possible."""
        mixture, calling = mixture_of(self._module), self._calling
        if calling is None or mixture is None or not isinstance(step, Request):
            return self._take(node, step)
        stop = mixture.controls[type(step.request)][1] == "stop"
        for other in self._nodes.values() if stop else (node,):
            calling.interrupt(other)
        if (changed := self._take(node, step)) and not stop:
            calling.abandon(node)
            calling.refuse_earlier(node)
        return changed

    def _take(self, node: Node, step: Handled) -> bool:
        """Take a step outside the loop; return False if it is not possible now."""
        observer = self._witness.observer
        if self._failed or self._witness.stopped:
            return False
        stamped = step if self._declared is None else self._declared.stamped(step)
        if isinstance(step, Request) and observer is not None and not observer.permits(stamped):
            return False
        effects = self._step(node, step)
        self._carry_out(node, effects or ())
        return effects is not None

    def _admits(self, world: DeclaredWorld, event: Event) -> bool:
        """Whether links, clocks and pauses let an event happen now."""
        _, _, kind, node, content, about = event
        if not world.admits(event):
            return False
        if REQUEST < kind < CALL or (later := world.resumes(node)) is None:
            return True
        if kind == REQUEST and about is None:
            self._schedule_request()  # the other clients do not wait
            about = True
        world.schedule(later, kind, node, content, about)
        return False

    def _tuned(self, node: Node, effect: Arm) -> Arm:
        value_of = partial(self._settings.value, self._process(node))
        return self._tuned_timers.narrowed(effect, value_of)

    def _process(self, node: Node) -> tuple[NodeId, int]:
        """Return what tells a node's processes apart. Where a restart is a pause, time does."""
        if node.role in self._module.NEVER_CRASHES or node.role in stopping(self._module):
            return node.id, self._world.now // _PROCESS_LIFETIME
        return node.id, self._restarts[node.id]

    def _schedule_request(self) -> None:
        arrival = self._workload.next(self._clients)
        if arrival is not None:
            node, time = self._nodes[arrival.node], self._world.now + arrival.delay
            self._world.schedule(time, REQUEST, node, self._boundary.pack(arrival.request))

    # --- steps that are watched, or ask the application -----------------------------------

    def _step(self, node: Node, step: Handled, effects: Effects | None = None) -> Effects | None:
        """Take a step with all the answers it needs; record it and show it to the observer.

        `effects` are those of a step that has been taken, and asks something.
        """
        witness, boundary = self._witness, self._boundary
        if self._declared is not None:
            self._declared.consume(step)
            step = self._declared.stamped(step)
        if witness.observer is not None:
            witness.observer.before(step, node.code)
        answers: dict[str, object] = {}

        def answer(name: str, question: Message) -> object:
            if name in self._draws:
                return boundary.pack_answer(name, self._fresh(self._draws[name]))
            if name in self._settings:
                return self._settings.value(self._process(node), name)
            # Under the bare name, the answer counts for the questions that have none yet.
            for _ in range(_TRIES):
                given = self._application.answer(
                    node.id, name, boundary.unpack(question), self._answers
                )
                drawn = boundary.pack_answer(name, given)
                if witness.observer is None or witness.observer.permits(
                    answered(step, {**answers, name: drawn})
                ):
                    break  # else the spec assumes that the application does not say so
            return drawn

        try:
            effects = call(node.code, step, answers) if effects is None else effects
            effects = self._questions.settle(node.code, step, effects, answers, answer)
        except ASSERTION_ERRORS as error:
            # The step has no end that an observer could compare.
            self._fail(node, error)
            witness.record(self._world.now, answered(step, answers), None)
            return None
        if self._numbered and effects:
            self._teach(answers, effects)
        if witness.watching:
            witness.after(self._world.now, answered(step, answers), node.code, effects)
        return effects

    def _teach(self, answers: Mapping[str, object], effects: Effects) -> None:
        """Tell the workload the numbers that a step has used. It draws some that it never uses."""
        workload: Any = self._workload
        for name, type_ in self._numbered.items():
            # No other value contains the text of a fresh one, with its quotes.
            if name in answers and repr(answers[name]) in repr(effects):
                workload.learn(type_, answers[name])

    def _fail(self, node: Node, error: Exception) -> None:
        """End the run with a step in which the code's own `assert` has failed."""
        self._failed = failed_assertion(node.code, error)

    def _put_off(self, event: Event, step: Handled) -> bool:
        """Put an event off if the environment may not let it happen now."""
        _, _, kind, node, content, about = event
        if not node.healthy or (kind == TIMEOUT and node.timers.get(content) != about):
            return False
        observer = self._witness.observer
        if self._declared is not None:
            step = self._declared.stamped(step)
        if observer is None or observer.permits(step):
            return False
        refuses = getattr(observer, "refuses", None)
        if kind == REQUEST and refuses is not None and refuses(step):
            if about is None:
                self._schedule_request()
            return True
        later = self._world.now + self._network.randrange(*_PUT_OFF)
        self._world.schedule(later, kind, node, content, about)
        return True


def _handled(kind: int, node: NodeId, content: Message, about: Any) -> Handled:
    if kind == DELIVER:
        return Deliver(node, about, content)
    return Timeout(node, content) if kind == TIMEOUT else Request(node, content)
