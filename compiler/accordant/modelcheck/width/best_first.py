"""Best-first width search from one initial state (Nir Lipovetzky and Hector Geffner, 2017).

It expands states in the order of their novelty. First come those with a fact that no earlier
state had, then those with a new pair of facts, and last all others. The first two kinds are
polynomially many, so parts of a model that run independently add to their number, and do not
multiply it. Most shallow bugs are reached through such states alone.

Under a `Schedule`, the busy states lie inside a request. They are expanded at once, and novelty is
only that of the states between requests.

The search proves nothing: it tells states apart only by their facts, and samples large inputs.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from random import Random
from typing import TypeAlias, cast

from accordant.deadline import spend
from accordant.finite.domains.collections import size_of
from accordant.finite.domains.integers import inputs, integer_range
from accordant.finite.evaluate import evaluate
from accordant.finite.steps.priority import HandlerPriority
from accordant.finite.steps.stepping import Change, changed
from accordant.finite.steps.successors import machine
from accordant.finite.structure import Structure, Value
from accordant.model.clocks import NANOSECONDS
from accordant.model.system import Action, Model, Started, Ticked
from accordant.model.term import (
    INT,
    Symbol,
    Var,
    conjunction,
    conjuncts,
    free_variables,
    symbols_of,
)
from accordant.modelcheck.watch import Watch
from accordant.modelcheck.width.facts import Facts, Novelty, Seen
from accordant.modelcheck.width.frontier import Frontier
from accordant.modelcheck.width.schedules import Schedule, Used
from accordant.modelcheck.width.slices import Slice
from accordant.verdict import Step

_MOST_STEPS = 48
"""The most steps of one action from a state. Of more, a random sample is taken."""

_DEPTH = 80
"""The most steps of an execution."""

_DRAWS = 24
"""How often the inputs of an action are drawn if they are too many to enumerate."""

_APART = 1.1
"""The ratio below which two ticks differ only a little."""

_TICK = 1e-4
"""The further work of a tick."""

_STATE = 4e-5
_GUARD = 6e-6
_ROW = 3e-6
_MOVE = 2e-5
_CHILD = 1e-6
_NEW = 1e-5
"""The work of expanding a state, a guard, each solution, a step, a successor, and a new one."""

_NO_VALUES: Used = frozenset()


@dataclass(frozen=True, slots=True)
class _Move:
    """A step with its `changes`, and the facts that are `lost` and `gained` by them.

    Under a schedule it has some `values`, and may only follow the use of the `earlier` ones.
    """

    step: Step
    changes: Mapping[Symbol, Change]
    lost: int
    gained: int
    affects_claims: bool
    values: Used
    earlier: Used


@dataclass(slots=True)
class _Node:
    """A state that was expanded. `moves`: those of each action of the slice, if they are known.

    `before`: the facts of the last state on its path that was not busy, which may be this one.
    `faults`, `used`: what a schedule has counted on that path.
    """

    state: Structure
    facts: int
    parent: _Node | None
    last: _Move | None
    depth: int
    moves: list[Sequence[_Move] | None]
    before: int
    faults: int = 0
    is_busy: bool = False
    used: Used = frozenset()


_Child: TypeAlias = tuple[_Node, _Move, int]
"""A state that waits: its parent, the move from there, and its facts."""


@dataclass(frozen=True, slots=True)
class Violation:
    """The `steps` from `start` that violate a `claim`."""

    claim: str
    start: Structure
    steps: Sequence[Step]


class Stepper:
    """Finds the steps of actions, for all searches of one model."""

    def __init__(self, model: Model, reads: Mapping[str, frozenset[Symbol]], seed: int) -> None:
        """`reads`: by action, the symbols that it reads."""
        self.model = model
        self.inputs = reads
        self._machine = machine(model)
        self._priority = HandlerPriority(model)
        self._rng = Random(seed)
        self._far: dict[tuple[str, Value], dict[Var, Value]] = {}

    def read_by(self, action: Action) -> frozenset[Symbol]:
        """Return the symbols on which the steps of an action depend."""
        earlier = (self.inputs[handler.name] for handler in self._priority.earlier[action.name])
        return self.inputs[action.name].union(*earlier)

    def steps(self, action: Action, state: Structure) -> list[Step]:
        """Return the steps that generated code can take, or a sample if they are many."""
        rows: list[Mapping[Var, Value]] = []
        for known in self._drawn_inputs(action, state):
            spend(_GUARD)
            rows += self._machine.enabled(action, state, known)
            if len(rows) >= _MOST_STEPS:
                break
        if not rows:
            return []
        spend(_ROW * len(rows))
        if len(rows) > _MOST_STEPS:
            rows = self._rng.sample(rows, _MOST_STEPS)
        return [Step(action, row) for row in rows if not self._priority.take(state, action, row)]

    def _drawn_inputs(self, action: Action, state: Structure) -> Iterator[dict[Var, Value]]:
        far = self._far_inputs(action, state)
        large = self._machine.large_inputs(action, state, far)
        drawn = [variable for variables, _ in large for variable in variables]
        free = self._machine.choices(action, state, [*far, *drawn])
        for _ in range(_DRAWS if large or free else 1):
            known = {v: values[self._rng.randrange(size_of(values))] for v, values in free.items()}
            for variables, rows in large:
                known.update(zip(variables, rows.row(self._rng.randrange(rows.size)), strict=True))
            yield {**known, **far}

    def _far_inputs(self, action: Action, state: Structure) -> Mapping[Var, Value]:
        """Return a value for each integer input whose guard rejects all integers of the instance.

        Without it, a handler with `when amount >= 100` or with a setting would never run.
        """
        key = action.name, state.carriers.get(INT, ())
        if key not in self._far:
            self._far[key] = {}
            for variable in inputs(action):
                tests = [
                    part
                    for part in conjuncts(action.guard)
                    if free_variables(part) == {variable} and not symbols_of(part)
                ]
                nearest = sorted(integer_range(self.model, {}), key=abs) if tests else ()
                for value in (*state.carriers.get(INT, ()), *nearest):
                    if evaluate(conjunction(tests), state, {variable: value}):
                        if value not in state.carriers.get(INT, ()):
                            self._far[key][variable] = value
                        break
        return self._far[key]


class BestFirst:
    """The search of one slice from one initial state."""

    def __init__(
        self,
        stepper: Stepper,
        part: Slice,
        facts: Facts,
        start: Structure,
        fine: bool,
        schedule: Schedule | None = None,
    ) -> None:
        """`fine`: whether to take ticks that differ only a little."""
        self._stepper = stepper
        self._schedule = schedule
        self._fine = fine
        self._machine = machine(stepper.model)
        self._actions = part.actions
        self._facts = facts
        self._start = start
        self._read = [stepper.read_by(action) for action in part.actions]
        self._ticks = [n for n, a in enumerate(part.actions) if isinstance(a.trigger, Ticked)]
        self._starts = [n for n, a in enumerate(part.actions) if isinstance(a.trigger, Started)]
        self._stale: dict[frozenset[Symbol], list[int]] = {}
        claimed = (p for p in stepper.model.properties if p.name in part.claims)
        self._claimed = frozenset[Symbol]().union(*(symbols_of(p.formula) for p in claimed))
        self._seen = Seen()
        self._known: set[int] = set()
        self._frontier = Frontier[_Child]()
        self._busy = deque[_Child]()
        self._begun = False

    @property
    def novelty(self) -> Novelty | None:
        """That of the next state; None if no state is left."""
        if not self._begun:
            return Novelty.FACT
        if self._busy:
            return self._frontier.novelty or Novelty.NOTHING
        return self._frontier.novelty

    def expand(self, watch: Watch) -> list[Violation]:
        """Expand the next state; return the violations among its successors."""
        spend(_STATE)
        if self._begun:
            node = self._next_node()
        else:
            node = self._first_node()
            if (claim := watch.at(node.state)) is not None:
                return [Violation(claim, self._start, ())]
        found = []
        for move in self._allowed_moves(node):
            spend(_CHILD)
            facts = self._facts_after(node, move)
            is_new = facts not in self._known
            if move.step.action.assertions or (is_new and move.affects_claims):
                after = changed(node.state, move.changes)
                if (claim := watch.after(node.state, move.step, after)) is not None:
                    found.append(Violation(claim, self._start, [*_path(node), move.step]))
            if is_new and node.depth < _DEPTH:
                self._enqueue(node, move, facts)
        return found

    def _allowed_moves(self, node: _Node) -> Iterator[_Move]:
        """Yield the moves from a state. Under a schedule, all nodes start before anything else."""
        schedule = self._schedule
        for number in () if schedule is None else self._starts:
            if moves := self._moves_of(number, node):
                yield from moves
                return
        for number, action in enumerate(self._actions):
            if schedule is None or schedule.allows(action, node.is_busy, node.faults):
                moves = self._moves_of(number, node)
                yield from (move for move in moves if move.earlier <= node.used)

    def _moves_of(self, number: int, node: _Node) -> Sequence[_Move]:
        """Return the moves of one action, which are found when they are first needed."""
        if (moves := node.moves[number]) is None:
            moves = node.moves[number] = self._moves(self._actions[number], node.state)
        return moves

    def _facts_after(self, node: _Node, move: _Move) -> int:
        """Return the facts of a successor. Each fault is one, since it leaves fewer to come."""
        facts = node.facts & ~move.lost | move.gained
        if self._is_fault(move):
            facts |= self._facts.of_action(f"fault {node.faults}")
        return facts

    def _is_fault(self, move: _Move) -> bool:
        return self._schedule is not None and self._schedule.is_fault(move.step.action)

    def _is_busy(self, state: Structure) -> bool:
        return self._schedule is not None and self._schedule.is_busy(state)

    def _enqueue(self, parent: _Node, move: _Move, facts: int) -> None:
        """Note a new state. The action that leads to it counts as one of its facts."""
        self._known.add(facts)
        spend(_NEW)
        if self._schedule is not None and self._is_busy(changed(parent.state, move.changes)):
            self._busy.append((parent, move, facts))
            return
        name = move.step.action.name
        action = self._facts.of_action(name)
        novelty = self._seen.add(facts | action, facts & ~parent.before | action)
        self._frontier.push((parent, move, facts), novelty, parent.depth, name)

    def _first_node(self) -> _Node:
        self._begun = True
        facts = self._facts.of(self._start)
        self._known.add(facts)
        self._seen.add(facts, facts)
        return _Node(self._start, facts, None, None, 0, [None for _ in self._actions], facts)

    def _next_node(self) -> _Node:
        """Return the next state. Actions that read nothing which has changed keep their moves."""
        is_busy = bool(self._busy)
        parent, last, facts = self._busy.popleft() if is_busy else self._frontier.pop()
        state = changed(parent.state, last.changes)
        moves = parent.moves.copy()
        is_tick = isinstance(last.step.action.trigger, Ticked)
        for number in self._affected(frozenset(last.changes), is_tick):
            moves[number] = None
        for number in self._ticks:  # two in a row reach little that one does not
            moves[number] = () if is_tick else None
        return _Node(
            state=state,
            facts=facts,
            parent=parent,
            last=last,
            depth=parent.depth + 1,
            moves=moves,
            before=parent.before if is_busy else facts,
            faults=parent.faults + 1 if self._is_fault(last) else parent.faults,
            is_busy=is_busy,
            used=parent.used if last.values <= parent.used else parent.used | last.values,
        )

    def _affected(self, symbols: frozenset[Symbol], is_tick: bool) -> list[int]:
        """Return the actions other than ticks whose moves may differ once some symbols change."""
        if symbols not in self._stale:
            read = symbols | self._facts.timed if is_tick else symbols
            self._stale[symbols] = [
                number
                for number, own in enumerate(self._read)
                if not own.isdisjoint(read) and number not in self._ticks
            ]
        return self._stale[symbols]

    def _moves(self, action: Action, state: Structure) -> Sequence[_Move]:
        moves = []
        steps = self._stepper.steps(action, state)
        trigger = action.trigger
        if isinstance(trigger, Ticked) and not self._fine:
            steps = _far_apart(steps, trigger.amount)
            if self._schedule is not None:
                steps = steps[-1:]  # after the longest one, all that waits is due
        before_tick = self._facts.of_readings(state) if isinstance(trigger, Ticked) else 0
        for step in steps:
            changes = self._machine.changes(action, state, step.arguments)
            spend(_MOVE + _ROW * sum(len(c.gained) + len(c.lost) + 1 for c in changes.values()))
            lost, gained = self._facts.changed(state, changes)
            if isinstance(trigger, Ticked):
                spend(_TICK)
                lost |= before_tick
                gained |= self._facts.of_readings(changed(state, changes))
            affects_claims = not self._claimed.isdisjoint(changes)
            values = earlier = _NO_VALUES
            if self._schedule is not None:
                values = self._schedule.values(step)
                earlier = self._schedule.earlier(values, state)
            if changes or action.assertions:
                moves.append(_Move(step, changes, lost, gained, affects_claims, values, earlier))
        return moves


def _far_apart(ticks: Iterable[Step], amount: Var) -> list[Step]:
    """Return the longest of each group of similar ticks, without those of about a millisecond."""
    by_length = {cast(int, tick.arguments[amount]): tick for tick in ticks}
    kept: list[int] = []
    for length in sorted(by_length, reverse=True):
        if not kept or _APART * NANOSECONDS < length < kept[-1] / _APART:
            kept.append(length)
    return [by_length[length] for length in reversed(kept)]


def _path(node: _Node) -> list[Step]:
    steps = []
    while node.parent is not None and node.last is not None:
        steps.append(node.last.step)
        node = node.parent
    return steps[::-1]
