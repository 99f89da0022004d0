"""The steps of a scenario: which of them an execution can take, and how far it is then.

A *stage* is a state with what the names stand for so far and the line that is next. The lines are
those of the scenario, behind the starts of all nodes of which it says nothing. A given step leads
from a stage to few others, since its handler, its node and often its values are fixed.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain

from accordant.deadline import Deadline, spend
from accordant.finite.evaluate import evaluate
from accordant.finite.integers import inputs
from accordant.finite.priority import HandlerPriority, event_fields
from accordant.finite.ranges import computed_sorts
from accordant.finite.structure import Structure, Value
from accordant.finite.successors import machine
from accordant.model.system import (
    Action,
    Crashed,
    GivenStep,
    Model,
    Received,
    Scenario,
    Started,
    Ticked,
)
from accordant.model.term import Term, Var
from accordant.modelcheck.headroom import NOTHING, Room, Used
from accordant.modelcheck.instance import known_from_the_start, starting
from accordant.verdict import Step, Trace

_GUARD, _STEP = 1.5e-5, 4e-5
"""The work of evaluating the guard of an action, and of taking a step."""


@dataclass(frozen=True, slots=True)
class Stage:
    """A point in an execution: `line` is the next one, `values` what names stand for so far."""

    line: int
    state: Structure
    values: Mapping[Var, Value]
    before: Stage | None = None
    step: Step | None = None
    used: Used = NOTHING
    waits: int = 0  # ticks before given steps that did not need them

    def trace(self) -> Trace:
        """Return the execution that leads here."""
        steps: list[Step] = []
        states = [self.state]
        stage = self
        while stage.before is not None:
            if stage.step is not None:
                steps.append(stage.step)
                states.append(stage.before.state)
            stage = stage.before
        return Trace(tuple(states[::-1]), tuple(steps[::-1]))

    def on_next_line(self) -> Stage:
        """Return the stage at which an open stretch has come to its end."""
        return replace(self, line=self.line + 1, before=self, step=None)


class Stages:
    """Leads from stage to stage. `room`: what the executions use is noted for it, if it is given.

    `rivals`: handlers that take an event before others. `guessed`: whether a step was tried with
    an input of a computed sort that the scenario leaves open, and so with only some of its values.
    """

    def __init__(self, model: Model, scenario: Scenario, deadline: Deadline) -> None:
        self.model = model
        self.scenario = scenario
        self.deadline = deadline
        self.room: Room | None = None
        self.guessed = False
        self.rivals = HandlerPriority(model)
        self.actions = {action.name: action for action in model.actions}
        self.nodes: dict[Var, Value] = {node: node.name for node in scenario.nodes}
        self.lines = (*self._starts(), *scenario.steps)
        self._machine = machine(model)
        self._computed = computed_sorts(model)

    def _starts(self) -> Iterator[GivenStep]:
        """Yield the starts of the nodes that are not said to start later."""
        later = {
            step.node
            for step in self.scenario.steps
            if isinstance(step, GivenStep)
            and any(isinstance(self.actions[a].trigger, Started) for a in step.actions)
        }
        for node in self.scenario.nodes:
            names = tuple(action.name for action in starting(self.model, node))
            if names and node not in later:
                yield GivenStep(node, names, None, ())

    def first(self, start: Structure) -> Stage:
        """Return the stage before all lines."""
        values = {v: v.name for v in known_from_the_start(self.model, self.scenario)}
        return Stage(0, start, values)

    def any(self, stage: Stage, nodes: Sequence[Var], actions: Sequence[Action]) -> Iterator[Stage]:
        """Yield the stages after any one step of `nodes` by one of `actions`, but for crashes."""
        self.deadline.check()
        if any(isinstance(action.trigger, Ticked) for action in actions):
            yield from self.ticks(stage)
        for node in nodes:
            for action in actions:
                if action.role == node.sort.name and not isinstance(action.trigger, Crashed):
                    yield from self._take(stage, action, {action.node: self.nodes[node]}, 0)

    def ticks(self, stage: Stage) -> Iterator[Stage]:
        """Yield the stages after time has passed, unless it just has."""
        if stage.step is None or not isinstance(stage.step.action.trigger, Ticked):
            for action in self.model.actions:
                if isinstance(action.trigger, Ticked):
                    yield from self._take(stage, action, {}, 0)

    def given(self, stage: Stage, step: GivenStep) -> list[Stage]:
        """Return the stages after a given step, and after the shortest tick that it needs."""
        found = (list(self._given(one, step)) for one in chain((stage,), self.ticks(stage)))
        return next(filter(None, found), [])

    def _given(self, stage: Stage, step: GivenStep) -> Iterator[Stage]:
        for name in step.actions:
            action = self.actions[name]
            known, open_ = self.determined(stage, step, action)
            for after in self._take(stage, action, known, 1):
                values = dict(stage.values)
                assert after.step is not None
                arguments = after.step.arguments
                for parameter, variable in open_:
                    values.setdefault(variable, arguments[parameter])
                fits = all(values[variable] == arguments[p] for p, variable in open_)
                if fits and self._distinct(values):
                    yield replace(after, values=values)

    def may_guess(self, stage: Stage) -> bool:
        """Whether some line from a stage on leaves an integer input open."""
        for line in self.lines[stage.line :]:
            given = line if isinstance(line, GivenStep) else None
            for action in map(self.actions.__getitem__, given.actions if given else self.actions):
                known = self.determined(stage, given, action)[0] if given else {}
                if not known.keys() >= {*inputs(action, self._computed)}:
                    return True
        return False

    def _distinct(self, values: Mapping[Var, Value]) -> bool:
        """Whether names that are not the same stand for different values."""
        rows = [
            (tuple(v.sort for v in columns), tuple(values[v] for v in columns))
            for columns in self.scenario.values
            if all(v in values for v in columns)
        ]
        return len(set(rows)) == len(rows)

    def determined(
        self, stage: Stage, step: GivenStep, action: Action
    ) -> tuple[dict[Var, Value], list[tuple[Var, Var]]]:
        """Return the parameters that the scenario determines, and those that names are to get."""
        known: dict[Var, Value] = {action.node: self.nodes[step.node]}
        open_: list[tuple[Var, Var]] = []
        if step.sender is not None:
            assert isinstance(action.trigger, Received)
            known[action.trigger.sender] = self.nodes[step.sender]
        for given, parameters in zip(step.fields, event_fields(action), strict=True):
            if given.present is not None and parameters.present is not None:
                known[parameters.present] = given.present
            for column, parameter in zip(given.columns, parameters.variables, strict=True):
                value = self._known_value(stage, column)
                if value is not None:
                    known[parameter] = value
                elif isinstance(column, Var):
                    open_.append((parameter, column))
        return known, open_

    def _known_value(self, stage: Stage, column: Term | None) -> Value | None:
        match column:
            case None:
                return None
            case Var():
                return self.nodes.get(column, stage.values.get(column))
            case _:
                return evaluate(column, stage.state, {})

    def _take(
        self, stage: Stage, action: Action, known: Mapping[Var, Value], lines: int
    ) -> Iterator[Stage]:
        """Yield the stages after the action, in each way in which it is enabled."""
        self.guessed = self.guessed or any(v not in known for v in inputs(action, self._computed))
        spend(_GUARD)
        for arguments in self._machine.enabled(action, stage.state, known):
            self.deadline.check(_STEP)
            if not self.rivals.take(stage.state, action, arguments):
                parameters = tuple(arguments[parameter] for parameter in action.parameters)
                after, changes = self._machine.updates(action).apply(stage.state, parameters)
                step = Step(action, dict(arguments))
                used = NOTHING
                if self.room is not None:
                    used = self.room.after(stage.used, arguments, changes)
                yield Stage(stage.line + lines, after, stage.values, stage, step, used, stage.waits)
