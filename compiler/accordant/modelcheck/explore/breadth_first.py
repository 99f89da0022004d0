"""Breadth-first search of one instance, until a state violates a claim.

The native engine searches, or without a C compiler the evaluator. Neither is trusted: a violating
execution is replayed, and a violation does not count if it is due to an instance's greatest value.
"""

from abc import ABC, abstractmethod
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from math import factorial, prod

from accordant.deadline import Deadline, OutOfTime, spend
from accordant.finite.domains import Structure, Value
from accordant.finite.steps import HandlerPriority, machine
from accordant.model.system import Action, Model, Ticked
from accordant.model.term import INT, Equal, Or, Symbol, Var, conjuncts, free_variables
from accordant.modelcheck.executions import (
    ReplayError,
    broken_assertions,
    handler_name,
    is_broken,
    replay,
    violations,
)
from accordant.modelcheck.sizes import NOTHING, Used
from accordant.native import Engine, Layout, Limits, Progress, Stop, Zones, symmetric_sorts, write
from accordant.verdict import Step, Trace

_QUICK = 0.7
"""After so much work it pays to compile with optimization, which costs about as much."""

_EARLY, _GROWING = 0.15, 1 / 8
"""Or after so much, if a level has this share of all states: then many more will follow."""

_LEAST = 0.01
"""The least work of a run."""

_STEP, _GUARD = 4e-5, 1e-5
"""The evaluator's work for a step, and for the guard of an action in a state."""

_EACH = 10
"""Steps from a state, on average, from which on there are too many for the evaluator."""

_MOST_INPUTS = 50_000
"""The same for the values of one action's inputs. A search cannot pause within a state."""


class _TooManyInputs(OutOfTime):
    """An action has more than `_MOST_INPUTS`."""


type Broken = tuple[str, Trace]
"""A claim, and an execution that breaks it."""


class Visit(ABC):
    """The states that can be reached from `start`, as far as they were visited.

    `doubts`: levels on which a claim is broken in its instance alone, after which it is looked at
    no more. `deadline`: a `run` may do more than it is asked to, in order to finish a state with
    very many steps, but not past this. `work`: that of all runs, without compilation.
    """

    doubts = 3

    def __init__(
        self,
        model: Model,
        start: Structure,
        claims: Collection[str] | None,
        priority: HandlerPriority | None,
    ) -> None:
        """`claims`: those to check; None for all. `priority`: of handlers, if not the model's."""
        self.model = model
        self.start = start
        self.claims = claims
        self.unsure: dict[str, int] = {}
        self._ignored: Collection[str] = ()
        self._priority = priority or HandlerPriority(model)
        self.deadline, self.work = Deadline(None), 0.0

    def run(self, work: float) -> tuple[Stop, tuple[Broken, ...]]:
        """Spend about so much work; return why it stopped, and what is broken on a level.

        Each claim comes with a shortest execution, in the order in which the spec has them.
        """
        until = self.deadline.after_work(work)
        while True:
            stop = self._advance(max(_LEAST, until.work_left))
            found = self._found() if stop is Stop.BROKEN else ()
            if found or stop is not Stop.BROKEN:
                return stop, found

    def ignore(self, claims: Collection[str]) -> None:
        """Continue without checking some claims."""
        self._ignored = {*self._ignored, *claims}
        self._forget()

    def _found(self) -> tuple[Broken, ...]:
        """Return the claims that are broken where no instance ends, with their executions."""
        found: dict[str, Trace] = {}
        doubted = set()
        for claim, trace in self._traces(found):
            if trace is not None and is_broken(self.model, claim, trace):
                found[claim] = trace
            else:
                doubted.add(claim)
        if not found:
            for claim in doubted:
                self.unsure[claim] = self.unsure.get(claim, 0) + 1
            self.ignore({claim for claim, times in self.unsure.items() if times >= self.doubts})
        return tuple(found.items())

    def _traces(self, found: Collection[str]) -> Iterator[tuple[str, Trace | None]]:
        """Yield the claims that are broken and not yet `found`, each with an execution."""
        for claim, steps in self._executions():
            if claim not in found:
                trace = replay(self.model, self.start, steps)
                if trace is None or claim not in violations(self.model, trace):
                    raise ReplayError("an execution to a violating state does not replay")
                yield claim, trace

    @property
    @abstractmethod
    def progress(self) -> Progress:
        """How far it is."""

    @abstractmethod
    def handlers_run(self) -> frozenset[str]:
        """Return the `handler_name` of each action that has had a step. It must not be closed."""

    @abstractmethod
    def close(self) -> None:
        """Free its resources."""

    @abstractmethod
    def _advance(self, work: float) -> Stop: ...

    @abstractmethod
    def _executions(self) -> Iterator[tuple[str, list[Step]]]:
        """Yield the claims that are broken, each with the steps to a state that breaks it."""

    @abstractmethod
    def _forget(self) -> None:
        """Forget the broken states, so that the visit can continue without ignored claims."""


class NativeVisit(Visit):
    """A search by the native engine. Raises `NoCompiler` when it is made."""

    def __init__(
        self,
        model: Model,
        start: Structure,
        claims: Collection[str] | None = None,
        limits: Limits | None = None,
        symmetric: bool = True,
        *,
        kept: Collection[Symbol] | None = None,
        priority: HandlerPriority | None = None,
        counted: bool = True,
        unoptimized: bool = True,
        zones: Zones | None = None,
    ) -> None:
        """`symmetric`: whether to use symmetry reduction.

        `kept`, `priority`: see `write`. `counted`: see `symmetric_sorts`. `unoptimized`: whether to
        begin with a program that compiles sooner, in case there are few states. `zones`: what is
        compiled in place of the model.
        """
        super().__init__(model, start, claims, priority)
        clocked = {s.arguments[0] for s in model.symbols if s.kind == "clock"}
        if zones is not None:
            model, start = zones.model, zones.start
        sorts = symmetric_sorts(model, start, counted=counted) if symmetric else ()
        self.program = write(
            model,
            start,
            claims=claims,
            kept=kept,
            symmetric=[sort for sort in sorts if sort not in clocked],  # a zone names its clocks
            priority=self._priority if zones is None else True,
            zones=zones,
        )
        self._can_count = prod(factorial(len(start.carriers[sort])) for sort in sorts) < 2**64
        self._limits = limits or Limits()
        self.engine = Engine(self.program, replace(self._limits, unoptimized=unoptimized))

    @property
    def progress(self) -> Progress:
        """How far it is. If the engine cannot count the permutations, each state counts once."""
        progress = self.engine.progress
        return progress if self._can_count else replace(progress, all_states=progress.states)

    def handlers_run(self) -> frozenset[str]:
        """See `Visit`."""
        actions = enumerate(self.model.actions)
        return frozenset(handler_name(one) for n, one in actions if self.engine.has_run(n))

    def close(self) -> None:
        """Free memory and disk."""
        self.engine.close()

    def restart(self) -> None:
        """Begin again, with the optimized program."""
        self.engine.close()
        self.engine = Engine(self.program, self._limits)

    def _advance(self, work: float) -> Stop:
        until, stop = self.work + work, Stop.TIME
        while stop is Stop.TIME and self.work < until and self.deadline.seconds_left > 0:
            if self.engine.limits.unoptimized and self._has_many_states():  # begin again, faster
                self.restart()
                self._forget()
            engine, before = self.engine, self.engine.work
            engine.set_deadline(self.deadline.seconds_left)
            stop = engine.run(min(until - self.work, _EARLY if engine.limits.unoptimized else work))
            self.work += engine.work - before
        return stop

    def _has_many_states(self) -> bool:
        seen = self.progress
        grows = not self._limits.width and seen.level >= _GROWING * seen.states
        return self.work >= (_EARLY if grows else _QUICK)

    def _forget(self) -> None:
        self.engine.resume(self._ignored)

    def _executions(self) -> Iterator[tuple[str, list[Step]]]:
        for hit in self.engine.hits:
            steps, state = self._steps(hit.fingerprint)
            if all(p.name != hit.claim for p in self.model.properties):
                assert hit.action is not None
                steps.append(
                    failing_step(self.model, self.model.actions[hit.action], state, hit.claim)
                )
            yield hit.claim, steps

    def _path(self, fingerprint: int) -> Iterator[tuple[int, int]]:
        """Yield the steps to a state: the number of each action, and the bits after it."""
        bits = self.program.layout.pack(self.program.layout.start)
        for wanted in self.engine.path(fingerprint):
            number, bits = next(self.engine.successors(bits, wanted))
            yield number, bits

    def _steps(self, fingerprint: int) -> tuple[list[Step], Structure]:
        """Return the steps to the state with a fingerprint, and that state."""
        layout, state = self.program.layout, self.start
        steps = []
        for number, bits in self._path(fingerprint):
            step, state = step_to(layout, self._priority, self.model.actions[number], state, bits)
            steps.append(step)
        return steps, state


def step_to(
    layout: Layout, priority: HandlerPriority, action: Action, state: Structure, bits: int
) -> tuple[Step, Structure]:
    """Return the step of an action that leads to the state with these bits, and that state."""
    evaluator = machine(layout.model)
    for arguments in evaluator.enabled(action, state, {}):
        after = evaluator.apply(action, state, arguments)
        if (
            layout.fits(after)
            and layout.pack(after) == bits
            and not priority.take(state, action, arguments)
        ):
            return Step(action, dict(arguments)), after
    raise ReplayError(f"the evaluator does not take a step of {action.name}")


def _listed(action: Action, known: Collection[Var]) -> int:
    """Return how many combinations a guard lists for its integers, as in `x = 1 or x = 2`."""
    counts: dict[Var, int] = {}
    for part in conjuncts(action.guard):
        if isinstance(part, Or) and all(isinstance(one, Equal) for one in part.operands):
            free = [*free_variables(part)]
            if len(free) == 1 and free[0].sort == INT and free[0] not in known:
                counts[free[0]] = len(part.operands)
    return prod(counts.values())


def failing_step(model: Model, action: Action, state: Structure, claim: str) -> Step:
    """Return a step of an action whose assertion fails in a state."""
    for arguments in machine(model).enabled(action, state, {}):
        step = Step(action, dict(arguments))
        if claim in broken_assertions(state, step):
            return step
    raise ReplayError(f"{claim} does not fail in the evaluator")


@dataclass(frozen=True, slots=True, eq=False)
class Node:
    """A state in the search tree, and the step that leads there from its `parent`.

    `depth`: the steps so far that were not free. `ticks`: how many more there may be, if that is
    limited. `used`: the ordered values so far, if the search tracks them.
    """

    state: Structure
    parent: Node | None = None
    step: Step | None = None
    depth: int = 0
    ticks: int | None = None
    used: Used = NOTHING

    def trace(self) -> Trace:
        """Return the execution that leads here."""
        path = [self]
        while path[-1].parent is not None:
            path.append(path[-1].parent)
        path.reverse()
        return Trace(tuple(n.state for n in path), tuple(n.step for n in path if n.step))


class EvaluatedVisit(Visit):
    """A search by the evaluator: some thousand states a second.

    It gives up after `most` states, which may be as few as it can search in the time of a
    compilation. `ticks`: how often time passes in an execution at most, if that is limited.

    A subclass may have free steps, which add nothing to the depth. They are taken from every new
    node before any other step, so nodes are still found by their depth (0-1 breadth-first search).
    """

    def __init__(
        self,
        model: Model,
        start: Structure,
        claims: Collection[str] | None = None,
        most: int = 1 << 62,
        ticks: int | None = None,
        priority: HandlerPriority | None = None,
    ) -> None:
        super().__init__(model, start, claims, priority)
        self._most = most
        self.nodes: list[Node] = []
        self._depths: list[int] = []
        self._seen: dict[Hashable, int] = {}  # with the most ticks that were left
        self._steps = 0
        self._ran: set[str] = set()
        self._next = self._next_free = 0
        self._broken: list[tuple[str, list[Step]]] = []
        self._limited = False
        self._add(Node(start, ticks=ticks))

    @property
    def progress(self) -> Progress:
        """How far it is."""
        count = len(self._depths)
        depth = self._depths[min(self._next, count - 1)]
        level = self._depths.count(depth)
        waiting = self._depths.count(depth + 1)
        counts = (count, self._steps, depth, level, waiting, 0, 0, count)
        return Progress(*counts, limited=self._limited)

    def handlers_run(self) -> frozenset[str]:
        """See `Visit`."""
        return frozenset(self._ran)

    def close(self) -> None:
        """Forget the states."""
        self.nodes.clear()

    @cached_property
    def _layout(self) -> Layout:
        return Layout(self.model, self.start)

    def _fits(self, node: Node) -> bool:
        return self._layout.fits(node.state)

    def _key(self, node: Node) -> Hashable:
        return self._layout.key(node.state)

    def _add(self, node: Node) -> None:
        key, ticks = self._key(node), node.ticks or 0
        if node.step is not None:
            self._ran.add(handler_name(node.step.action))
        if ticks > self._seen.get(key, -1):
            self._seen[key] = ticks
            self.nodes.append(node)
            self._depths.append(node.depth)
            self._look(node)

    def _look(self, node: Node) -> None:
        """Check the properties in a new state."""
        for name, holds in machine(self.model).properties.items():
            if self._asked(name) and not holds(node.state):
                self._broken.append((name, [*node.trace().steps]))

    def _asked(self, name: str) -> bool:
        return name not in self._ignored and (self.claims is None or name in self.claims)

    def _spend(self, work: float) -> None:
        self.work += work
        spend(work)

    def _advance(self, work: float) -> Stop:
        until = self.work + work
        while self._next < len(self.nodes):
            if self._broken:
                return Stop.BROKEN
            if self.work > until:
                return Stop.TIME
            free = self._next_free < len(self.nodes)
            node = self.nodes[self._next_free if free else self._next]
            try:
                for child in self._free_children(node) if free else self._children(node):
                    self._steps += 1
                    if len(self.nodes) > self._most or self._steps > _EACH * self._most:
                        return Stop.LIMIT
                    if self._fits(child):
                        self._add(child)
                    else:
                        self._limited = True
            except _TooManyInputs:
                return Stop.LIMIT
            except OutOfTime:
                return Stop.TIME
            self._next_free += free
            self._next += not free
        return Stop.BROKEN if self._broken else Stop.DONE

    def _free_children(self, node: Node) -> Iterable[Node]:
        return ()

    def _children(self, node: Node) -> Iterator[Node]:
        for action in self.model.actions:
            ticks = node.ticks
            if ticks is not None and isinstance(action.trigger, Ticked):
                ticks -= 1
                if ticks < 0:
                    continue
            for step in self._enabled(node, action, {}):
                failed = filter(self._asked, broken_assertions(node.state, step))
                self._broken += [(name, [*node.trace().steps, step]) for name in failed]
                after = machine(self.model).apply(action, node.state, step.arguments)
                yield Node(after, node, step, node.depth + 1, ticks)

    def _enabled(self, node: Node, action: Action, known: Mapping[Var, Value]) -> Iterator[Step]:
        """Yield an action's steps that extend `known`. Raises `OutOfTime`."""
        self._spend(_GUARD)
        large = machine(self.model).large_inputs(action, node.state, known.keys())
        if max(prod(rows.size for _, rows in large), _listed(action, known)) > _MOST_INPUTS:
            raise _TooManyInputs
        for arguments in machine(self.model).enabled(action, node.state, known):
            self._spend(_STEP)
            self.deadline.check()
            if not self._priority.take(node.state, action, arguments):
                yield Step(action, dict(arguments))

    def _executions(self) -> Iterator[tuple[str, list[Step]]]:
        yield from self._broken

    def _forget(self) -> None:
        self._broken.clear()
