"""One instance of a labelled model (see `fairness`): its state graph, and paths as executions."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from math import inf

from msgspec import structs

from accordant.deadline import Deadline
from accordant.finite.domains import Row, Structure, Value, computed_sorts
from accordant.finite.steps import HandlerPriority, machine
from accordant.model.system import Model
from accordant.model.term import TRUE, Sort, Symbol
from accordant.modelcheck.executions import ReplayError, handler_name, replay, with_positions
from accordant.modelcheck.liveness.fairness import GROUPS, Labelled, has_ranges, in_range, renewed
from accordant.modelcheck.liveness.graphs.fair_cycles import Edge, Kind
from accordant.modelcheck.liveness.graphs.state_graph import CompiledGraph, StateGraph
from accordant.native import Labels, Layout, NoCompiler, Renewals, check_size, symmetric_sorts
from accordant.verdict import Step, Trace

_FEW = 100
"""The states that the evaluator expands before the instance is compiled."""


STAGE = 16_000
"""The number of states in the first stage of a search."""

Names = Mapping[tuple[Sort, Value], Value]
Path = tuple[Structure, Sequence[tuple[Edge, Names]]]
"""An initial state, and edges. Each has the true names of the ordered values in its states."""


class Instance:
    """An instance and the part of its state graph, `space`, that is known so far.

    `large`: whether it has enough states to be worth compiling, as a smaller instance may show.
    """

    def __init__(self, asked: Labelled, start: Structure, large: bool = False) -> None:
        """Raise `TooLarge` if its states are."""
        self.asked, self.large = asked, large
        added = (s for s in asked.model.symbols if s not in start.functions)
        relations = {**dict.fromkeys(added, frozenset[Row]()), **start.relations}
        check_size(Layout(asked.model, replace(start, relations=relations), asked.kept))
        for sort in computed_sorts(asked.model):
            if in_range(sort) in relations:
                relations[in_range(sort)] = frozenset((value,) for value in start.carriers[sort])
        self.start = replace(start, relations=relations)
        self.layout = Layout(asked.model, self.start, asked.kept)
        check_size(self.layout)
        self._first = first = self.layout.cells[asked.labels[0]].start
        before = self.layout.cells[asked.before]
        awaited = sum(self.rows_of(event.symbol("can")) for event in asked.events if event.awaited)
        events = (before.start - first) // len(GROUPS)
        finite = sum(self.rows_of(event.symbol("can")) for event in asked.events if event.finite)
        cells = (cells for symbol, cells in self.layout.cells.items() if symbol in asked.monotone)
        monotone = sum((1 << one.count) - 1 << one.start for one in cells)
        self.labels = Labels(
            first, events, before.count, asked.lasts, awaited, finite, asked.always, monotone
        )
        self.space = StateGraph(self.layout, self.labels)
        self._renewals: Renewals | None = None
        self.only_rows: Sequence[Row] | None = None
        """The rows to check in place of all, in a graph that `follow` has made asymmetric."""
        self.partial = 0
        """How many of the first states lack some of their steps, in such a graph."""

    def compile_for_paths(self, most: float = inf) -> CompiledGraph:
        """Return the graph for `follow` and `successors`. For `most`, see `NativeGraph`."""
        if not isinstance(self.space, CompiledGraph):
            self.labels = replace(self.labels, monotone=0)  # or else a seed could cover another
            self.space = CompiledGraph(self.layout, self.labels, most=most)
        return self.space

    def successors(self, state: int, actions: Collection[int]) -> list[int]:
        """Return the other states to which some actions lead. That discards the graph."""
        others = (number for number in range(self.asked.actions) if number not in actions)
        return self.compile_for_paths().successors(state, others)

    def follow(
        self,
        states: Sequence[int],
        later: int,
        skipped: Iterable[int],
        further: int,
        deadline: Deadline,
    ) -> bool:
        """Begin the graph again with the `states` of an execution, and expand `further` ones.

        Return whether each of them is indeed a successor of the one before. For `later` and
        `skipped`, see `NativeGraph.seed`. Raises `NoCompiler` and `OutOfTime`.
        """
        space = self.compile_for_paths()
        count = space.seed(states, later, skipped)
        self.partial = len(set(states[:later]))
        space.expand(count + further, deadline)
        return len(space.marks) >= count and all(
            state in space.graph.targets[space.parents[state]] for state in range(1, count)
        )

    def handlers_run(self) -> set[str]:
        """Return the `handler_name` of each action that has had a step in the graph."""
        steps = self.asked.model.actions[: self.asked.actions]
        return {handler_name(one) for n, one in enumerate(steps) if self.space.has_run(n)}

    def renew(self, renewals: Renewals) -> None:
        """Begin the graph again, with further edges."""
        self._renewals = renewals
        self.space = StateGraph(self.layout, self.labels, renewals)

    @property
    def compiled(self) -> bool:
        """Whether the native engine builds the graph."""
        return isinstance(self.space, CompiledGraph)

    def cut_states(self) -> list[int]:
        """Return the expanded states with a step that would leave the instance's ranges."""
        if not has_ranges(self.asked.model):
            return []
        return [state for state, mark in enumerate(self.space.marks) if mark.can & 1]

    def rows_of(self, symbol: Symbol) -> int:
        """Return the bits of a relation, as they are among the labels."""
        cells = self.layout.cells[symbol]
        return (1 << cells.count) - 1 << cells.start - self._first

    def lacking(self, missing: int) -> set[str]:
        """Return the types of which the instance lacks a value to take some events."""
        further = zip(self.asked.model.actions[self.asked.actions :], self.asked.lacks, strict=True)
        return {
            sort.name
            for action, sorts in further
            for sort in sorts
            if any(missing & self.rows_of(update.symbol) for update in action.updates)
        }

    def row_number(self, row: Row) -> int:
        """Return the bit of a row of the property's variables in a `Mark`."""
        cells = self.layout.cells[self.asked.before]
        return cells.bit(self.layout.row_places(cells.symbol, row)) - cells.start

    def stages(
        self, limit: int, slower: int, deadline: Deadline, factor: int = 6
    ) -> Iterator[None]:
        """Expand up to `limit` states, pausing after each stage so that bugs are found early.

        Each stage is `factor` times the last.
        Without a C compiler the limit is divided by `slower`. Raises `OutOfTime`.
        """
        if not self.large:
            self.space.expand(min(limit, _FEW), deadline)
            self.large = not self.space.complete
        if self.large:
            with suppress(NoCompiler):
                self.space = CompiledGraph(
                    self.layout, self.labels, self._renewals, deadline.work_left
                )
        limit, stage = limit if self.compiled else max(1, limit // slower), STAGE
        while True:
            self.space.expand(min(stage, limit), deadline)
            yield
            if self.space.complete or stage >= limit:
                return
            stage *= factor

    def describe(self, sizes: str) -> str:
        """Return how many states were searched, in words."""
        count, first = len(self.space.marks), "" if self.space.complete else "the first "
        return f"{first}{count:,} reachable state{'' if count == 1 else 's'} with {sizes}"

    def state(self, model: Model, number: int) -> Structure:
        """Return a state with the symbols of the model without labels."""
        return _restricted(model, self.layout.unpack(self.space.states[number]))

    def unlabelled(self, state: Structure) -> Structure:
        """Return a successor without the labels that its step has set."""
        cleared = dict.fromkeys(self.asked.labels, frozenset[Row]())
        return replace(state, relations={**state.relations, **cleared})

    def stem(self, pending: Mapping[int, Edge | None], state: int) -> tuple[list[Edge], int]:
        """Return a path to a pending state, and after how many steps the premise holds."""
        later = []
        while (step := pending[state]) is not None:
            later.append(step)
            state = step[0]
        path = self.space.path_to(state)
        return [*path, *reversed(later)], len(path)

    def trace(self, model: Model, steps: Iterable[Step], start: Structure | None = None) -> Trace:
        """Replay steps in the model without labels. Raises `ReplayError` if that fails."""
        own = {action.name: action for action in model.actions}
        taken = []
        for step in steps:
            # A step that changes nothing but timers changes nothing in the model.
            bare = structs.replace(step.action, guard=TRUE, updates=())
            taken.append(structs.replace(step, action=own.get(step.action.name, bare)))
        # The labelled model may have dropped a backlog of messages.
        for first in with_positions(model, _restricted(model, start or self.start), taken):
            if (trace := replay(model, *renewed(model, first, taken))) is not None:
                return trace
        raise ReplayError("an execution of an instance does not replay")

    def step(self, edge: Edge) -> Step:
        """Return the evaluator's step for an edge. Raises `ReplayError` if it has none."""
        asked, space, width = self.asked, self.space, self.labels.events
        lasts = dict(zip(asked.model.actions, asked.lasts, strict=False))
        state, events = self.layout.unpack(space.states[edge[0]]), (1 << width) - 1
        for action, arguments, after in machine(asked.model).successors(state):
            if action not in lasts or not self.layout.fits(after):
                continue
            packed = self.layout.pack(after)
            labels, bits = packed >> self._first, packed & (1 << self._first) - 1
            kind = Kind(labels >> width & events, labels >> 2 * width & events, lasts[action])
            if (
                bits == space.states[edge[1]]
                and kind == space.graph.kinds[edge[2]]
                and not self.priority.take(state, action, arguments)
            ):
                return Step(action, arguments)
        raise ReplayError("the evaluator does not take a step of an execution")

    @cached_property
    def priority(self) -> HandlerPriority:
        """The handlers that take an event before others."""
        return HandlerPriority(self.asked.model)

    def rows(self) -> Iterator[Row]:
        """Yield the rows of the property's variables, up to symmetry."""
        if self.only_rows is not None:
            yield from self.only_rows
            return
        symbol, layout = self.asked.before, self.layout
        symmetric = symmetric_sorts(self.asked.model, self.start)
        for row in layout.rows(symbol):
            used: dict[Sort, list[int]] = {sort: [] for sort in symmetric}
            for sort, place in zip(symbol.arguments, layout.row_places(symbol, row), strict=True):
                if sort in used and place not in used[sort]:
                    used[sort].append(place)
            if all(places == list(range(len(places))) for places in used.values()):
                yield row


def _restricted(model: Model, state: Structure) -> Structure:
    own = set(model.symbols)
    return replace(state, relations={s: rows for s, rows in state.relations.items() if s in own})
