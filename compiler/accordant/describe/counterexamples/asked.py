"""Which of a step's answers its node has asked for.

A step of a schedule may have more. A stable phase gives each step an answer to every question and a
value for every `fresh`, and shrinking may leave an answer whose question is gone. A report shows
only those that the step has used.
"""

from collections.abc import Collection, Iterable
from dataclasses import replace
from typing import cast

from accordant_runtime.contract import Module, NodeId
from accordant_runtime.effects import Questions
from accordant_runtime.membership import nodes
from accordant_runtime.node import Node
from accordant_runtime.schedule import Schedule
from accordant_runtime.simulation.replay import Player
from accordant_runtime.step import Crash, Entry, Forge, Handled, Restart, Step, Tick, call


class Asked:
    """Follows a run of a schedule on nodes of its own, which get an answer only when they ask.

    The steps of `played` nodes stay as they are, since other code takes them.
    """

    def __init__(self, module: Module, schedule: Schedule, played: Collection[NodeId] = ()) -> None:
        self._module = module
        self._questions = Questions(module)
        self._nodes = {
            id: Node(module, schedule.cluster, id, role, schedule.constants.get(id, {}))
            for id, role in nodes(module, schedule.cluster).items()
            if id not in played
        }

    def take(self, step: Step) -> Step:
        """Take the next step, and return it with only the answers that it has used."""
        node = self._nodes.get(step.node)
        if node is None or isinstance(step, Crash | Forge):
            return step
        if isinstance(step, Restart):
            node.boot()
            return step
        return self._handle(node, step)

    def _handle(self, node: Node, step: Handled) -> Handled:
        given = dict(step.answers)
        used: dict[str, object] = {}
        try:
            effects = call(node.code, step, used)
            while (asked := self._questions.asked(effects)) is not None:
                key, _ = asked
                used[key] = given.pop(key)
                effects = call(node.code, step, used)
        except Exception:  # a failed `assert` or a missing answer, which the run itself reports
            del self._nodes[node.id]
            effects = None
        for effect in effects or ():
            if isinstance(effect, self._module.Persist):
                node.persist(effect)
        return replace(step, answers=tuple(used.items()))


def as_asked(
    module: Module, schedule: Schedule, steps: Iterable[Entry], played: Collection[NodeId] = ()
) -> tuple[Entry, ...]:
    """Return the steps of a run of `schedule`, each with only the answers that it has used."""
    asked = Asked(module, schedule, played)
    clocks = Player(module, schedule)  # a step in a file need not have its `now`
    found: list[Entry] = []
    for step in steps:
        if isinstance(step, Tick):
            clocks.clocks.update(step.clocks)
        elif isinstance(step, Crash | Restart | Forge):
            asked.take(step)
        else:
            taken = cast(Handled, asked.take(clocks.stamped(step)))
            step = replace(step, answers=taken.answers)
        found.append(step)
    return tuple(found)
