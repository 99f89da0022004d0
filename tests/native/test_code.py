"""Generated code has as many states as the engine counts, when all that can happen to it does."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import fields
from itertools import product
from typing import Any

import pytest
from accordant.model.system import Crashed, Model
from accordant.native.engine import Engine, Limits, Stop
from accordant.native.source import write
from accordant_runtime.contract import Effects, Message, Module, NodeId
from accordant_runtime.membership import make_cluster
from accordant_runtime.schedule import schedule_for
from accordant_runtime.simulation.replay import Player, Unanswered
from accordant_runtime.step import (
    Crash,
    Deliver,
    Forge,
    Recover,
    Request,
    Restart,
    Step,
    Timeout,
    answered,
)

from benchmarks.sample_instance import instance
from tests.native.instances import ROOT
from tests.runtime.building import model_of, module_of

VALUES = {"Transaction": ("t",), "Value": ("a", "b")}


class World(Player):
    """Nodes and all that they have sent and told, to be compared with others that took steps.

    `due`: the nodes that were down, and are to recover before anything else.
    """

    def __init__(self, module: Module, cluster: Any) -> None:
        self.messages: set[tuple[NodeId, NodeId, Message]] = set()
        super().__init__(module, schedule_for(module, cluster, ()))
        self.due: set[NodeId] = set()

    def take(self, step: Step) -> Effects | None:
        """Take a step, after which another may be due."""
        effects = super().take(step)
        if isinstance(step, Restart):
            self.due.add(step.node)
        elif isinstance(step, Recover):
            self.due.remove(step.node)
        return effects

    def post(self, sender: NodeId, receiver: NodeId, message: Message) -> None:
        """Note a message as well."""
        self.messages.add((sender, receiver, message))
        super().post(sender, receiver, message)

    @property
    def state(self) -> object:
        """What is told apart: variables, who is down, and what was sent."""
        nodes = frozenset(
            (id, node.up, *(frozen(getattr(node.code, n)) for n in node.code.VARIABLES.values()))
            for id, node in self.nodes.items()
        )
        return nodes, frozenset(self.messages), frozenset(self.told), frozenset(self.due)


def frozen(value: object) -> object:
    if isinstance(value, dict):
        return frozenset((key, frozen(content)) for key, content in value.items())
    return frozenset(value) if isinstance(value, set) else value


def messages(kinds: Iterable[type]) -> Iterator[Message]:
    """Yield those of each kind with all values."""
    for kind in kinds:
        values = [VALUES[str(field.type)] for field in fields(kind)]
        yield from (kind(*chosen) for chosen in product(*values))


def possible(module: Module, world: World, crashing: Collection[str]) -> Iterator[tuple[Step, ...]]:
    """Yield what can happen next, whether or not the code takes it."""
    for id, node in world.nodes.items():
        if not node.up:
            continue
        if id in world.due:
            yield (Recover(id),)
            continue
        yield from ((Request(id, request),) for request in messages(module.REQUESTS.values()))
        timers = (timer for (role, _), timer in module.TIMERS.items() if role == node.role)
        yield from ((Timeout(id, timer),) for timer in messages(timers))
        arriving = ((s, message) for s, receiver, message in world.messages if receiver == id)
        yield from ((Deliver(id, sender, message),) for sender, message in arriving)
        if node.role in crashing:
            yield Crash(id), Restart(id)


def after(module: Module, cluster: Any, steps: tuple[Step, ...]) -> World:
    world = World(module, cluster)
    for step in steps:
        world.take(step)
    return world


def answers(module: Module, cluster: Any, before: tuple[Step, ...], new: tuple[Step, ...]) -> Any:
    """Yield the steps, with each answer that the application may give, and what comes of them."""
    try:
        yield (*before, *new), after(module, cluster, (*before, *new))
    except Unanswered as question:
        (step,) = new
        assert not isinstance(step, Crash | Restart | Forge)
        for answer in (False, True):
            told = answered(step, {question.name: answer})
            yield (*before, told), after(module, cluster, (*before, told))


def states_of_code(module: Module, sizes: Mapping[str, int], crashing: Collection[str]) -> int:
    """Take every step after every other; return how many states there are.

    `crashing`: the roles that lose something in a crash; that of another is no step of a model.
    """
    cluster = make_cluster(module, sizes)
    seen, waiting = {World(module, cluster).state}, [()]
    while waiting:
        steps: tuple[Step, ...] = waiting.pop(0)
        for new in possible(module, after(module, cluster, steps), crashing):
            for taken, world in answers(module, cluster, steps, new):
                if world.state not in seen:
                    seen.add(world.state)
                    waiting.append(taken)
    return len(seen)


def states_of_model(model: Model, sizes: Mapping[str, int]) -> int:
    with Engine(
        write(model, instance(model, sizes), claims=()), Limits(unoptimized=True)
    ) as engine:
        assert engine.run(60) is Stop.DONE
        return engine.progress.states


@pytest.mark.slow
@pytest.mark.parametrize(
    ("spec", "sizes"),
    [
        ("specs/two_phase_commit", {"Participant": 1, "Transaction": 1}),
        ("tests/command/once", {"Store": 2, "Value": 2}),
        ("tests/native/two_phase_tla", {"RM": 2}),
        ("specs/two_phase_commit", {"Participant": 2, "Transaction": 1}),
    ],
)
def test_the_code_has_as_many_states_as_the_model(spec: str, sizes: dict[str, int]) -> None:
    path = ROOT / f"{spec}.accord"
    model = model_of(path)
    crashing = {action.role for action in model.actions if isinstance(action.trigger, Crashed)}
    counted = states_of_model(model, sizes)
    nodes = {name: size for name, size in sizes.items() if name not in VALUES}
    assert states_of_code(module_of(path), nodes, crashing) == counted > 8
