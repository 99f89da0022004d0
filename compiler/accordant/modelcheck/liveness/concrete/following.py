"""Takes the steps of a simulated run as moves in an instance of the model.

The simulator has its own names for nodes and values, and its own constants and clocks. So this is
only an imitation, which leaves out the moves that are impossible. No verdict depends on how close
it is: the result is an execution of the model in any case.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Mapping
from random import Random
from typing import Final, cast

from accordant.finite.domains import Row, Value, size_of
from accordant.finite.reference import carrier
from accordant.model.system import Action, Choice, Model, Received
from accordant.model.term import BOOL, INT, Sort, Symbol, Var
from accordant.modelcheck.liveness.concrete.runs import Happen, Run, Wait

type SimulatedStep = tuple[Action, Mapping[Var, Hashable], int]
"""An action, its arguments, and its time in milliseconds."""

CHOICES: Final = 12
"""A `choice` is drawn below this number, which is fair to two, three or four solutions."""


def settings_of(model: Model, steps: Iterable[SimulatedStep]) -> dict[str, int]:
    """Return the last value that each setting had. A timer always has its least delay."""
    ranges = dict(model.settings)
    found = {name: low for name, (low, _) in ranges.items()} | dict(model.setting_defaults)
    for action, arguments, _ in steps:
        for choice in (choice for choice in _asked(action) if choice.name in ranges):
            low, high = ranges[choice.name]
            found[choice.name] = min(max(cast(int, arguments[choice.variables[0]]), low), high)
    tuned = {end for timer in model.timers for end in timer.tuned or ()}
    return {name: low if name in tuned else found[name] for name, (low, _) in ranges.items()}


def _asked(action: Action) -> list[Choice]:
    """Return the questions whose answers are single values."""
    return [one for one in action.choices if one.kind == "ask" and len(one.variables) == 1]


class Follower:
    """Continues a run. `is_exact`: whether the steps have the instance's own values."""

    def __init__(self, run: Run, rng: Random, is_exact: bool = False) -> None:
        self._is_exact = is_exact
        self._run = run
        self._rng = rng
        self._own = defaultdict[Sort, dict[Hashable, Value]](dict)
        self._slack = min((timer.layout.delay[0] for timer in run.events.timers), default=0)

    def follow(self, steps: Iterable[SimulatedStep]) -> None:
        """Make the moves. Raises `Unsuited`."""
        run = self._run
        for action, arguments, time in steps:
            if time - run.now > self._slack:  # a tick before every step would only cost time
                run.play(Wait(time - run.now))
            if isinstance(action.trigger, Received):
                move = self._delivery(action, arguments)
            else:
                move = self._event(action, arguments)
            if move is not None and run.play(self._picking(move, action, arguments)):
                self._note_new_values(action, arguments)

    def _picking(self, move: Happen, action: Action, arguments: Mapping[Var, Hashable]) -> Happen:
        """Return a move with the choice that picks the same values, if these can be compared."""
        picked = [v for one in action.choices if one.kind == "pick" for v in one.variables]
        for choice in range(CHOICES) if self._is_exact and picked else ():
            trial, other = self._run.fork(), move._replace(choice=choice)
            if not trial.play(other):
                break
            if all(trial.steps[-1].arguments.get(v) == arguments[v] for v in picked):
                return other
        return move

    def _event(self, action: Action, arguments: Mapping[Var, Hashable]) -> Happen | None:
        run = self._run
        if (event := run.events.of_action.get(action.name)) is None:
            return None
        handler = next(one for one in event.handlers if one.action.name == action.name)
        row = tuple(self._value(column.sort, arguments[column]) for column in handler.columns)
        answers = {
            choice.key: self._value(choice.variables[0].sort, arguments[choice.variables[0]])
            for choice in _asked(action)
            if choice.name not in (*run.settings, *run.events.model.draws)
        }
        return Happen(event, row, self._rng.randrange(CHOICES), answers)

    def _delivery(self, action: Action, arguments: Mapping[Var, Hashable]) -> Happen | None:
        """Return the arrival of the message in flight that is most like the simulated one."""
        run = self._run
        alike: list[tuple[int, Happen]] = []
        for history, row in (*run.flying, *self._sent_before(action, arguments)):
            event = run.events.channels[history].event
            for handler in (one for one in event.handlers if one.action.name == action.name):
                same = {
                    column: self._value(column.sort, arguments[column]) == value
                    for column, value in zip(handler.columns, row, strict=True)
                    if column in arguments
                }
                if same.get(action.node):
                    move = Happen(event, row, self._rng.randrange(CHOICES))
                    alike.append((sum(same.values()), move))
        return max(alike, key=lambda one: one[0])[1] if alike else None

    def _sent_before(
        self, action: Action, arguments: Mapping[Var, Hashable]
    ) -> Iterator[tuple[Symbol, Row]]:
        """Yield the message of an exact step, which may be a duplicate."""
        for history, channel in self._run.events.channels.items() if self._is_exact else ():
            for own, columns, given in channel.event.handlers:
                if own.name == action.name and given.items() <= arguments.items():
                    yield history, tuple(self._value(v.sort, arguments[v]) for v in columns)

    def _value(self, sort: Sort, simulated: Hashable) -> Value:
        """Return what stands for a simulated value. Names stay distinct while there are enough."""
        if sort in (BOOL, INT) or sort in self._run.events.model.enums:
            return simulated
        known = self._own[sort]
        if simulated not in known:
            values = carrier(self._run.state, sort)
            if self._is_exact and simulated in values:
                return simulated
            size = size_of(values)
            index = len(known) % size if isinstance(simulated, str) else self._rng.randrange(size)
            known[simulated] = values[index]
        return known[simulated]

    def _note_new_values(self, action: Action, arguments: Mapping[Var, Hashable]) -> None:
        """Pair the fresh and the ordered values of the last step with the simulated ones."""
        events = self._run.events
        step = self._run.steps[-1]
        if step.action.name == action.name:
            for variable, value in step.arguments.items():
                if variable.sort in (*events.used, *events.model.orders):
                    self._own[variable.sort][arguments[variable]] = value
