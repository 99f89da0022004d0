"""The reachable states of an instance and the labelled steps between them (see `fairness`).

`StateGraph` uses the evaluator and is the reference; `CompiledGraph` answers the same questions in
C. A state is an integer: the bits of its layout without the labels.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cache
from math import inf
from typing import Any, NamedTuple

from accordant.deadline import Deadline
from accordant.finite.steps import HandlerPriority, machine
from accordant.modelcheck.liveness.fairness import GROUPS
from accordant.modelcheck.liveness.graphs.fair_cycles import Edge, Graph, Kind, fair_part
from accordant.native import Labels, Layout, NativeGraph, Renewals

EXPANSION, NODE, VISIT = 5e-4, 1e-5, 2e-7
"""The work per state: of evaluating its steps in Python, and of reading its edges there or in C."""

_WORK = 256
"""A limit of n states also ends the search after n times as many words of successors."""


class Mark(NamedTuple):
    """The labels of a state, as bits.

    `can`: the enabled events. `here`: those among them for which the instance lacks no value.
    `before` and `after`: the rows of the property's variables for which each formula holds.
    """

    can: int
    here: int
    before: int
    after: int


class Cycles(NamedTuple):
    """The result of a search for one row of a leads-to property.

    `due`: the premise holds in some state. `comes`: the goal follows in some execution. `fair`: a
    fair cycle avoids the goal. `missing`: events of pending states that the instance cannot take.
    """

    due: bool
    comes: bool
    fair: bool
    missing: int


class StateGraph:
    """States in breadth-first order. The expanded ones have `marks`, and steps in `graph`."""

    def __init__(self, layout: Layout, labels: Labels, renewals: Renewals | None = None) -> None:
        self._layout, self._labels = layout, labels
        self._renewals = renewals or Renewals()
        self._priority = HandlerPriority(layout.model)
        self._actions = {action.name: n for n, action in enumerate(layout.model.actions)}
        group = range(labels.first, labels.first + labels.events)
        self._can = [symbol for symbol, cells in layout.cells.items() if cells.start in group]
        self._states = [layout.pack(layout.start)]
        self._numbers = {self._states[0]: 0}
        self._parents, self._marks, self._kinds = [0], list[Mark](), dict[Kind, int]()
        self._targets, self._by = list[list[int]](), list[list[int]]()
        self._sources: dict[int, list[int]] = {}
        self._ran: set[int] = set()
        self.states: Sequence[int] = self._states
        self.parents: Sequence[int] = self._parents
        self.marks: Sequence[Mark] = self._marks
        self.graph = Graph()

    @property
    def complete(self) -> bool:
        """Whether every reachable state is expanded."""
        return len(self.marks) == len(self.states)

    def has_run(self, action: int) -> bool:
        """Whether some expanded state has a step of the action with this number."""
        return action in self._ran

    def evaluate(self, bits: int) -> tuple[Mark, list[tuple[int, Kind]]]:
        """Return the labels of a state, and its successors, according to the evaluator."""
        labels, state = self._labels, self._layout.unpack(bits)
        width, events = labels.events, (1 << labels.events) - 1
        can = here = formulas = 0
        steps = []
        for action, arguments, after in machine(self._layout.model).successors(state):
            if self._priority.take(state, action, arguments):
                continue
            if not self._layout.fits(after):  # as `left_range` in graph.h
                enabled = {symbol: after.relations[symbol] for symbol in self._can}
                marked = replace(state, relations={**state.relations, **enabled})
                can |= self._layout.pack(marked) >> labels.first | 1
                continue
            packed = self._layout.pack(after)  # `divmod` would take quadratic time
            said, target = packed >> labels.first, packed & (1 << labels.first) - 1
            can |= said & events
            formulas |= said >> len(GROUPS) * width
            if (number := self._actions[action.name]) < len(labels.lasts):
                here |= said & events
                self._ran.add(number)
                took, sent = said >> width & events, said >> 2 * width & events
                is_frozen = (target ^ bits) & self._renewals.frozen
                if not is_frozen and number not in self._renewals.skipped:
                    steps.append((target, Kind(took, sent, labels.lasts[number])))
        for renewal in self._renewals.edges:
            if (renewed := renewal.applied(bits, can)) is not None:
                took = 0 if renewed == bits else renewal.took
                steps.append((renewed, Kind(took, renewal.sent, action=renewal.action)))
        return Mark(can, here, formulas & (1 << labels.rows) - 1, formulas >> labels.rows), steps

    def expand(self, limit: int, deadline: Deadline) -> None:
        """Continue until `limit` states are expanded, or all. Raises `OutOfTime`."""
        while not self.complete and (source := len(self._marks)) < limit:
            deadline.check(EXPANSION)
            mark, steps = self.evaluate(self._states[source])
            targets, by = [], []
            for bits, kind in dict.fromkeys(steps):
                target = self._numbers.setdefault(bits, len(self._states))
                if target == len(self._states):
                    self._states.append(bits)
                    self._parents.append(source)
                if kind.lasts and not kind.took:
                    self._sources.setdefault(target, []).append(source)
                targets.append(target)
                by.append(self._kinds.setdefault(kind, len(self._kinds)))
            self._marks.append(mark)
            self._targets.append(targets)
            self._by.append(by)
        can = [mark.can for mark in self._marks]
        awaited, finite = self._labels.awaited, self._labels.finite
        self.graph = Graph(awaited, list(self._kinds), can, self._targets, self._by, finite)

    def failing(self, row: int) -> Graph:
        """Return the graph whose fair cycles among the pending states refute a row.

        If the goal has to last, a further awaited event is enabled where it holds.
        """
        if not self._labels.always:
            return self.graph
        marks, bit = self.marks, self._labels.events
        can = _View(len(marks), lambda s: marks[s].can | (marks[s].after >> row & 1) << bit)
        return replace(self.graph, awaited=self.graph.awaited | 1 << bit, can=can)

    def number(self, bits: int) -> int | None:
        """Return the number of a state, if it is known."""
        return self._numbers.get(bits)

    def path_to(self, state: int) -> list[Edge]:
        """Return a shortest path from the initial state."""
        path = []
        while state:
            parent = self.parents[state]
            path.append(next((parent, *s) for s in self.graph.steps(parent) if s[0] == state))
            state = parent
        return path[::-1]

    def pending(self, row: int) -> dict[int, Edge | None]:
        """Return the expanded states that follow the premise without the goal, nearest first.

        Each comes with the step that leads to it, or None if the premise holds there. A goal that
        has to last does not end them.
        """
        reached: dict[int, Edge | None] = {}
        begins: dict[int, list[tuple[int, Edge | None]]] = {}  # by depth
        depths, waits = list[int](), bytearray(len(self.states))
        for state, mark in enumerate(self.marks):
            depths.append(depths[self.parents[state]] + 1 if state else 0)
            waits[state] = self._labels.always or not mark.after >> row & 1
            if waits[state] and mark.before >> row & 1:
                begins.setdefault(depths[state], []).append((state, None))
        depth, level = 0, list[tuple[int, Edge | None]]()
        while begins or level:
            present, level = (*level, *begins.pop(depth, ())), []
            for state, by in present:
                if waits[state]:
                    reached[state], waits[state] = by, False
                    level += ((t, (state, t, n)) for t, n in self.graph.steps(state) if waits[t])
            depth += 1
        return reached

    def search(self, row: int) -> Cycles:
        """Search the pending states for fair cycles."""
        marks, pending = self.marks, self.pending(row)
        due = [mark for mark in marks if mark.before >> row & 1]
        later = (marks[t] for s in pending for t in self.graph.targets[s] if t < len(marks))
        comes = any(mark.after >> row & 1 for mark in (*due, *later))
        graph = self.failing(row)
        fair, missing = fair_part(graph, pending, graph.can) is not None, 0
        for state in pending:
            missing |= marks[state].can & ~marks[state].here
        return Cycles(bool(due), comes, fair, missing)

    def spread(self, good: bytearray, states: Iterable[int]) -> None:
        """Mark `states` as good, and all that reach one by lasting steps without an event."""
        waiting = list(states)
        while waiting:
            if not good[state := waiting.pop()]:
                good[state] = True
                waiting += self._sources.get(state, ())


class CompiledGraph(StateGraph):
    """The graph in C. Python decodes only the states that it is asked about."""

    def __init__(
        self, layout: Layout, labels: Labels, renewals: Renewals | None = None, most: float = inf
    ) -> None:
        """Raise `NoCompiler` if the instance cannot be compiled; for `most`, see `NativeGraph`."""
        super().__init__(layout, labels, renewals)
        self._native = NativeGraph(layout, labels, renewals, most)

    def expand(self, limit: int, deadline: Deadline) -> None:
        """See `StateGraph`. Large states and many successors lower the limit; see `_WORK`."""
        native, words = self._native, max(8, self._layout.words)
        most, expanded = min(max(limit, 1 << 18) * _WORK // words, 1 << 31), -1
        while expanded != native.count("ends"):
            deadline.check()
            expanded = native.count("ends")
            edges = min(most, native.count("by") + (1 << 22) // words)
            native.expand(min(limit, most), edges, deadline.seconds_left)
            deadline.check()
        native.compare_sample()
        ends, marked = native.numbers("ends"), native.numbers("marked")
        ends.insert(0, 0)
        mark = cache(lambda number: Mark(*native.record("marks", number)))
        column = cache(native.numbers)  # the edges are copied only for a counterexample
        kinds = (native.record("kinds", number) for number in range(native.count("kinds")))
        self.states = _View(native.count("states"), lambda s: native.record("states", s)[0])
        self.parents = native.numbers("parents")
        self.marks = _View(expanded, lambda s: mark(marked[s]))
        self.graph = Graph(
            self._labels.awaited,
            [Kind(took, sent, bool(lasts), action) for took, sent, lasts, action in kinds],
            _View(expanded, lambda s: mark(marked[s]).can),
            _View(expanded, lambda s: column("targets")[ends[s] : ends[s + 1]]),
            _View(expanded, lambda s: column("by")[ends[s] : ends[s + 1]]),
            self._labels.finite,
        )

    def seed(self, states: Sequence[int], later: int, skipped: Iterable[int]) -> int:
        """See `NativeGraph`."""
        return self._native.seed(states, later, skipped)

    def successors(self, state: int, skipped: Iterable[int]) -> list[int]:
        """Begin again with one state, and return the others to which it has a step."""
        native = self._native
        native.seed([state], 0, skipped)
        native.expand(1, 1 << 31)
        return [native.record("states", number)[0] for number in range(1, native.count("states"))]

    def has_run(self, action: int) -> bool:
        """See `StateGraph`."""
        return self._native.has_run(action)

    def number(self, bits: int) -> int | None:
        """See `StateGraph`."""
        return self._native.number(bits)

    def search(self, row: int) -> Cycles:
        """See `StateGraph`."""
        return Cycles(*self._native.search(row))

    def spread(self, good: bytearray, states: Iterable[int]) -> None:
        """See `StateGraph`."""
        self._native.spread(good, states)


class _View[Item](Sequence[Item]):
    """A sequence whose items are computed on demand."""

    def __init__(self, length: int, item: Callable[[int], Item]) -> None:
        self._length, self._item = length, item

    def __len__(self) -> int:
        return self._length

    def __getitem__(self, index: Any) -> Any:
        return self._item(index)

    def __iter__(self) -> Iterator[Item]:
        return map(self._item, range(self._length))
