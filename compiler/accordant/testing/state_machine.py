"""A Hypothesis state machine over a generated module, for this project's tests and its users'.

Hypothesis chooses every delivery, loss, crash, timeout, request, answer and step of a call, and
shrinks what fails. With a model, the monitor compares each step with it. What fails is reported
with the schedule that led there, which `accordant simulate --replay` runs again.

    TestPaxos = protocol_machine(module, make_cluster(module), model).TestCase

It draws messages from all that were ever sent, so duplicates and old messages come as often
as new ones, where the links allow it. With clocks it also lets time pass. The simulator
meets long, likely runs; this meets short, unlikely ones.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from random import Random
from typing import Any, ClassVar, assert_never

from accordant_runtime.calls import client_requests, draws
from accordant_runtime.contract import (
    NANOSECONDS,
    REAL_TIME,
    Effects,
    Message,
    Module,
    NodeId,
    clock_drift,
    clock_skew,
    forgeable,
    most_faulty,
    question_of,
    stopping,
)
from accordant_runtime.membership import by_role, nodes, parameters
from accordant_runtime.random_values import EXTREMES, boundaries
from accordant_runtime.schedule import Schedule, dumps, schedule_for
from accordant_runtime.simulation.clocks import Thresholds
from accordant_runtime.simulation.open_calls import Fresh
from accordant_runtime.simulation.replay import Player, Unanswered
from accordant_runtime.step import (
    PICKS,
    Crash,
    Deliver,
    Entry,
    Forge,
    Handled,
    Recover,
    Request,
    Restart,
    Start,
    Step,
    Tick,
    Timeout,
)
from accordant_runtime.types import (
    BoolShape,
    ClassShape,
    EnumShape,
    IntegerShape,
    IntShape,
    ListShape,
    MapShape,
    NodeShape,
    OpaqueShape,
    OptionShape,
    SetShape,
    Shape,
    TupleShape,
    Types,
    UnionShape,
    frozen_map,
)
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, precondition, rule

from accordant.conformance import Monitor
from accordant.conformance.requests import Possible
from accordant.model.system import Model

CHOICES = st.integers(min_value=0, max_value=1 << 16)
"""A choice among what there is: taken modulo its number, so that it shrinks to the first."""


def values(
    shape: Shape,
    members: Mapping[str, Sequence[NodeId]],
    pool: int = 3,
    landmarks: Sequence[int] = (),
) -> st.SearchStrategy[Any]:
    """Return a strategy for values of `shape`; the other arguments are as in `random_values.py`."""
    inner = partial(values, members=members, pool=pool, landmarks=landmarks)
    match shape:
        case BoolShape():
            return st.booleans()
        case IntShape():
            return st.integers(min_value=0, max_value=pool - 1)
        case IntegerShape(literals=literals):
            small, near = st.integers(-pool, pool + 1), boundaries((0, *literals, *landmarks))
            return small | st.sampled_from(near) | st.sampled_from(EXTREMES) | st.integers()
        case NodeShape(roles=roles):
            return st.sampled_from([node for role in roles for node in members[role]])
        case OpaqueShape(name=name):
            return st.sampled_from([f"{name[0].lower()}{number}" for number in range(pool)])
        case EnumShape(enum=enum):
            return st.sampled_from(list(enum))
        case TupleShape(parts=parts):
            return st.tuples(*map(inner, parts))
        case ClassShape(make=make, parts=parts):
            return st.builds(make, *map(inner, parts))
        case OptionShape(content=content):
            return st.none() | inner(content)
        case SetShape(element=element):
            return st.frozensets(inner(element), max_size=pool)
        case ListShape(element=element):
            return st.lists(inner(element), max_size=pool).map(tuple)
        case MapShape(key=key, value=value):
            return inner(ListShape(TupleShape((key, value)))).map(partial(frozen_map, shape))
        case UnionShape(cases=cases):
            return st.one_of([inner(case) for case in cases])
        case _:
            assert_never(shape)


@dataclass(frozen=True, slots=True)
class Choices:
    """What there is to choose from in a run of `module`.

    `schedule` says on which nodes, with which constants; it has no steps. `mortal` are the nodes
    that may crash, `stopping` the roles whose nodes stay down then. `answers` are by question.
    """

    module: Module
    schedule: Schedule
    model: Model | None
    nodes: tuple[NodeId, ...]
    mortal: tuple[NodeId, ...]
    stopping: frozenset[str]
    requests: st.SearchStrategy[tuple[NodeId, Message]]
    forgeries: Sequence[st.SearchStrategy[Forge]]
    answers: Mapping[str, st.SearchStrategy[Any]]


def choices_for(module: Module, schedule: Schedule, model: Model | None, pool: int) -> Choices:
    """Return what there is to choose from, with opaque values of a pool of `pool`."""
    cluster, types = schedule.cluster, Types(module)
    members = nodes(module, cluster)
    ids, each = tuple(members), by_role(module, cluster)
    landmarks = tuple(parameters(module, cluster).values())
    requests = [
        st.tuples(
            st.sampled_from(
                [n for n, role in members.items() if types.handlers(module.ROLES[role], class_)]
                or ids
            ),
            values(types.of_class(class_), each, pool, landmarks),
        )
        for class_ in client_requests(module).values()
    ]
    most, sending = most_faulty(module, cluster), forgeable(module)
    forgeries = [  # by the first nodes of a role: all are alike
        st.builds(
            Forge,
            st.sampled_from([n for n, r in members.items() if r == role][: most[role]]),
            st.sampled_from([n for n, r in members.items() if r == receiver]),
            values(types.of_class(module.MESSAGES[name]), each, pool, landmarks),
        )
        for role in sending
        for name, receiver in sorted(sending[role])
        if most[role]
    ]
    if model is not None:  # the least value of an owned type has no owner, and all others have one
        possible = Possible(module, cluster, model)
        forgeries = [forgery.filter(lambda step: possible(step.message)) for forgery in forgeries]
    return Choices(
        module,
        schedule,
        model,
        nodes=ids,
        mortal=tuple(n for n, role in members.items() if role not in module.NEVER_CRASHES),
        stopping=stopping(module),
        requests=st.one_of(requests),
        forgeries=forgeries,
        answers={n: values(shape, each, pool, landmarks) for n, shape in types.answers().items()},
    )


class _Network(Player):
    """A player whose messages can be lost: those in `pending` may still be delivered.

    A message that was sent twice is there twice.
    """

    def __init__(self, module: Module, schedule: Schedule) -> None:
        self.pending: list[tuple[NodeId, NodeId, Message]] = []
        super().__init__(module, schedule)

    def post(self, sender: NodeId, receiver: NodeId, message: Message) -> None:
        """Let a message be delivered until it is lost."""
        super().post(sender, receiver, message)
        self.pending.append((sender, receiver, message))


class ProtocolMachine(RuleBasedStateMachine):
    """The nodes, the messages that may be delivered, and the timers that were armed.

    `choices` belong to the class: `protocol_machine` makes one for each module and cluster.
    """

    choices: ClassVar[Choices]

    def __init__(self) -> None:
        super().__init__()
        choices = self.choices
        self.player = _Network(choices.module, choices.schedule)
        self.steps: list[Entry] = []
        self.fresh = Fresh()
        self.schedule = choices.schedule
        self.monitor = None if choices.model is None else Monitor(choices.model)
        self.drift = clock_drift(choices.module)
        self.thresholds = Thresholds(choices.module, choices.schedule.cluster)

    @initialize(data=st.data())
    def start(self, data: st.DataObject) -> None:
        """Set the clocks, and start every node."""
        clocks = self.player.clocks
        readings = st.integers(0, 10**13)
        if skew := clock_skew(self.choices.module):
            least = data.draw(readings, label="least clock")
            readings = st.sampled_from((least, least + skew * NANOSECONDS))
        clocks |= {node: data.draw(readings, label="clock") for node in clocks}
        self.schedule = replace(self.schedule, clocks=dict(clocks))
        if self.monitor is not None:
            if clocks:
                self.monitor.clocks(dict(clocks))
            self.monitor.begin(self.choices.module, self.schedule.cluster, self.player.code())
        for node in self.choices.nodes:
            self.take(Start(node), data)

    @precondition(lambda self: bool(self.player.pending))
    @rule(choice=CHOICES, data=st.data())
    def deliver(self, choice: int, data: st.DataObject) -> None:
        """Deliver a message; on a default link it stays, and may come again."""
        pending = self.player.pending
        sender, receiver, message = pending[choice % len(pending)]
        step = Deliver(receiver, sender, message)
        if self.player.in_flight.link(message).order == "fifo":
            step = self.player.alike(step) or step
        if self.take(step, data) and self.player.uses_up(step):
            pending.remove((sender, receiver, step.message))

    @precondition(lambda self: bool(self.player.pending))
    @rule(choice=CHOICES)
    def drop(self, choice: int) -> None:
        """Lose a message: it will not be delivered any more. Some links lose nothing."""
        index = choice % len(self.player.pending)
        if not self.player.in_flight.link(self.player.pending[index][2]).durable:
            del self.player.pending[index]

    @precondition(lambda self: self.drift is not None)
    @rule(choice=CHOICES, data=st.data())
    def tick(self, choice: int, data: st.DataObject) -> None:
        """Let time pass, up to a deadline or threshold of a node; each clock is fast or slow."""
        assert self.drift is not None
        (numerator, denominator), player, random = self.drift, self.player, Random(choice)
        node = self.choices.nodes[choice % len(self.choices.nodes)]
        now = player.clocks[node] // NANOSECONDS
        ahead = [due for (owner, _), due in player.deadlines.items() if owner == node and due > now]
        ahead.append(self.thresholds.draw(player.nodes[node].code, now, random) or now + 1)
        fast = data.draw(st.frozensets(st.sampled_from(self.choices.nodes)), label="fast")
        rates = {n: denominator + (numerator if n in fast else -numerator) for n in player.clocks}
        rates |= {REAL_TIME: denominator} if REAL_TIME in rates else {}
        amount = -((player.clocks[node] - random.choice(ahead) * NANOSECONDS) // rates[node])
        while player.obstacle(
            tick := Tick(tuple((n, player.clocks[n] + amount * rate) for n, rate in rates.items()))
        ):
            amount = amount * 3 // 4  # a bound on skew, timers or messages is in the way
        player.clocks.update(tick.clocks)
        self.steps.append(tick)
        if self.monitor is not None and self.monitor.clocks(dict(player.clocks)):
            self.fail(self.monitor)

    @precondition(lambda self: bool(self.player.armed))
    @rule(choice=CHOICES, data=st.data())
    def timeout(self, choice: int, data: st.DataObject) -> None:
        """Fire a timer that was armed at some time."""
        node, timer = list(self.player.armed)[choice % len(self.player.armed)]
        self.take(Timeout(node, timer), data)

    @precondition(lambda self: bool(client_requests(self.choices.module)))
    @rule(data=st.data())
    def request(self, data: st.DataObject) -> None:
        """Ask a node something."""
        node, content = data.draw(self.choices.requests)
        self.take(Request(node, content), data)

    @precondition(lambda self: bool(self.player.calls.awaited or self.player.calls.late))
    @rule(choices=st.lists(CHOICES, min_size=1, max_size=8), data=st.data())
    def call(self, choices: list[int], data: st.DataObject) -> None:
        """Take some steps of calls to services: one runs, is answered, unknown, delayed or lands.

        Half of the choices are for the usual step, or a task would seldom get far.
        """
        calls = self.player.calls
        for choice in choices:
            steps = calls.possible(self.fresh("Call"))
            usual = [step for step in steps if calls.kind(step) in ("runs", "answered")]
            if steps := steps if choice % 2 else usual or steps:
                rest, index = divmod(choice // 2, len(steps))
                pick = rest % PICKS if calls.tables.picks(type(steps[index].request)) else 0
                self.take(replace(steps[index], pick=pick), data)

    @precondition(lambda self: bool(self.choices.mortal))
    @rule(choice=CHOICES)
    def crash(self, choice: int) -> None:
        """Crash a node."""
        mortal = self.choices.mortal
        self.take(Crash(mortal[choice % len(mortal)]))

    @precondition(lambda self: bool(self.restartable()))
    @rule(choice=CHOICES, data=st.data())
    def restart(self, choice: int, data: st.DataObject) -> None:
        """Restart a node that is down, and have it recover."""
        down = self.restartable()
        node = down[choice % len(down)]
        self.take(Restart(node))
        self.take(Recover(node), data)

    @precondition(lambda self: bool(self.choices.forgeries))
    @rule(data=st.data())
    def forge(self, data: st.DataObject) -> None:
        """Have a Byzantine node send what it likes."""
        self.take(data.draw(st.one_of(self.choices.forgeries)))

    def restartable(self) -> list[NodeId]:
        """Return the nodes that are down and do not stay so."""
        nodes, stopping = self.player.nodes, self.choices.stopping
        return [n for n in self.choices.nodes if not nodes[n].up and nodes[n].role not in stopping]

    def take(self, step: Step, data: st.DataObject | None = None) -> bool:
        """Take and check a step, drawing the answers it needs; return whether it was possible."""
        step = self.player.stamped(step)
        if self.player.obstacle(step) is not None:
            return False
        code = self.player.nodes[step.node].code
        if self.monitor is not None:
            if not self.monitor.permits(step):
                return False  # the environment would not let it happen
            self.monitor.before(step, code)
        if isinstance(step, Crash | Restart | Forge):
            effects = self.player.take(step)
        else:
            step, effects = self.answer(step, data)
        self.steps.append(step)
        code = self.player.nodes[step.node].code
        if self.monitor is not None:
            self.monitor.after(step, code, effects)
            self.monitor.check_histories()
            if self.monitor.violations:
                self.fail(self.monitor)
        return True

    def fail(self, monitor: Monitor) -> None:
        """Raise the first violation, with the schedule that led to it."""
        text = dumps(self.choices.module, self.schedule.with_steps(tuple(self.steps)))
        raise AssertionError(f"{monitor.violations[0]}\n{text}")

    def answer(self, step: Handled, data: st.DataObject | None) -> tuple[Handled, Effects | None]:
        """Take a step, with answers drawn from `data`; return it with them."""
        while True:
            try:
                return step, self.player.take(step)
            except Unanswered as question:
                assert data is not None
                name = question_of(question.name)
                if (type_ := draws(self.choices.module).get(name)) is None:
                    given = data.draw(self.choices.answers[name], label=question.name)
                else:
                    given = self.fresh(type_)
                step = replace(step, answers=(*step.answers, (question.name, given)))


def protocol_machine(
    module: Module,
    cluster: Any,
    model: Model | None = None,
    *,
    pool: int = 3,
    constants: Mapping[NodeId, Mapping[str, object]] | None = None,
) -> type[RuleBasedStateMachine]:
    """Return a stateful Hypothesis test that runs `module` on `cluster`.

    Hypothesis chooses each step. The test fails if the code raises. With a `model`, it also fails
    at the first violation of that model.

    `pool` is the number of different opaque values. `constants` has the constants of each node by
    name.
    """
    schedule = schedule_for(module, cluster, (), constants)
    choices = choices_for(module, schedule, model, pool)
    return type("ProtocolMachine", (ProtocolMachine,), {"choices": choices})
