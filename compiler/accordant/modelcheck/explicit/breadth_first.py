"""Breadth-first search of one instance, until a state violates a claim.

The native engine searches, or without a C compiler the evaluator. Neither is trusted: a violating
execution is replayed, and a violation does not count if it is due to an instance's greatest value.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import IO, TypeAlias

from accordant.cache.keys import platform_name
from accordant.cache.store import Store
from accordant.deadline import Deadline, spend
from accordant.finite.priority import HandlerPriority
from accordant.finite.structure import Structure, Value
from accordant.finite.successors import machine
from accordant.model.system import Action, Model, Ticked
from accordant.model.term import Symbol, Var
from accordant.modelcheck.replay import (
    ReplayError,
    broken_assertions,
    is_broken,
    replay,
    violations,
)
from accordant.native.engine import Engine, Limits, Progress, Stop
from accordant.native.layout import Layout
from accordant.native.source import write
from accordant.native.symmetry import symmetric_sorts
from accordant.native.zones import Zones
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

Broken: TypeAlias = tuple[str, Trace]
"""A claim, and an execution that breaks it."""


class Visit(ABC):
    """The states that can be reached from `start`, as far as they were visited.

    `doubts`: levels on which a claim is broken in its instance alone, after which it is looked at
    no more. `deadline`: a `run` may do more than it is asked to, in order to finish a state with
    very many steps, but not past this. `work`: that of all runs, without compilation.
    """

    doubts = 3

    def __init__(self, model: Model, start: Structure, claims: Collection[str] | None) -> None:
        """`claims`: the properties and assertions to look at; None for all."""
        self.model = model
        self.start = start
        self.claims = claims
        self.unsure: dict[str, int] = {}
        self._ignored: Collection[str] = ()
        self._told: Collection[str] = ()
        self._ends: frozenset[str] | set[str] = frozenset()
        self._rivals = HandlerPriority(model)
        self.deadline, self.work = Deadline(None), 0.0

    def run(self, work: float) -> tuple[Stop, tuple[Broken, ...]]:
        """Spend about so much work; return why it stopped, and what is broken on a level.

        Each claim comes with a shortest execution, in the order in which the spec has them.
        """
        until = self.deadline.after_work(work)
        while True:
            stop = self._go_on(max(_LEAST, until.work_left))
            found = self._found() if stop is Stop.BROKEN else ()
            if found or stop is not Stop.BROKEN:
                return stop, found

    def ignore(self, claims: Collection[str]) -> None:
        """Go on, and look at some claims no more."""
        self._ignored = {*self._ignored, *claims}
        self._forget()

    def pass_by(self, claims: Collection[str]) -> None:
        """Go on for the other claims after some were broken.

        No execution goes on from where a safety property is broken: whatever it breaks later, a
        reader would ask about the first. That holds from the first call on, with no claims.
        """
        self._ends = {p.name for p in self.model.properties if p.kind == "safety"}
        self._told = {*self._told, *self._ends.intersection(claims)}
        self.ignore(set(claims) - self._ends)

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

    def save(self, folder: Path) -> bool:
        """Write a checkpoint; return whether it did."""
        return False

    def restore(self, folder: Path) -> bool:
        """Resume from a checkpoint of the same instance; return whether there was one."""
        return False

    @property
    @abstractmethod
    def progress(self) -> Progress:
        """How far it is."""

    @abstractmethod
    def close(self) -> None:
        """Free its resources."""

    @abstractmethod
    def _go_on(self, work: float) -> Stop: ...

    @abstractmethod
    def _executions(self) -> Iterator[tuple[str, list[Step]]]:
        """Yield the claims that are broken, each with the steps to a state that breaks it."""

    @abstractmethod
    def _forget(self) -> None:
        """Forget the broken states, so that the visit can go on without what is ignored."""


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
        rivals: HandlerPriority | None = None,
        counted: bool = True,
        quick: bool = True,
        zones: Zones | None = None,
    ) -> None:
        """`symmetric`: whether to use symmetry reduction.

        `kept`, `rivals`: see `write`. `counted`: see `symmetric_sorts`. `quick`: whether to begin
        with a program that compiles sooner, in case there are few states. `zones`: what is
        compiled in place of the model.
        """
        super().__init__(model, start, claims)
        self._rivals = rivals or self._rivals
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
            rivals=self._rivals if zones is None else True,
            zones=zones,
        )
        self._limits = limits or Limits()
        self.engine = Engine(self.program, replace(self._limits, quick=quick))

    @property
    def progress(self) -> Progress:
        """How far it is."""
        return self.engine.progress

    def close(self) -> None:
        """Free memory and disk."""
        self.engine.close()

    def save(self, folder: Path) -> bool:
        """Write a checkpoint, if there is room."""
        if self.engine.limits.quick:
            return False  # it takes less time to begin again
        return Store(folder).save("states", self._key, self.engine.save)

    def restore(self, folder: Path) -> bool:
        """Resume from a checkpoint of the same program in a cache directory, if one is intact."""

        def resume(file: IO[bytes]) -> None:
            self.engine.close()
            self.engine = Engine(self.program, self._limits)
            self.engine.restore(file)

        store = Store(folder)
        resumed = store.load("states", self._key, resume)
        store.delete("states", self._key)
        return resumed

    @property
    def _key(self) -> str:
        return "\0".join((platform_name(), *self.program.files))

    def _go_on(self, work: float) -> Stop:
        until, stop = self.work + work, Stop.TIME
        while stop is Stop.TIME and self.work < until and self.deadline.seconds_left > 0:
            if self.engine.limits.quick and self._has_many_states():  # begin again, faster
                self.engine.close()
                self.engine = Engine(self.program, self._limits)
                self._forget()
            engine, before = self.engine, self.engine.work
            engine.set_deadline(self.deadline.seconds_left)
            stop = engine.run(min(until - self.work, _EARLY if engine.limits.quick else work))
            self.work += engine.work - before
        return stop

    def _has_many_states(self) -> bool:
        seen = self.progress
        grows = not self._limits.width and seen.level >= _GROWING * seen.states
        return self.work >= (_EARLY if grows else _QUICK)

    def _forget(self) -> None:
        self.engine.go_on(self._ignored, self._told, self._ends)

    def _executions(self) -> Iterator[tuple[str, list[Step]]]:
        for hit in self.engine.hits:
            steps, state = self._steps(hit.print)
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
            step, state = step_to(layout, self._rivals, self.model.actions[number], state, bits)
            steps.append(step)
        return steps, state


def step_to(
    layout: Layout, rivals: HandlerPriority, action: Action, state: Structure, bits: int
) -> tuple[Step, Structure]:
    """Return the step of an action that leads to the state with these bits, and that state."""
    evaluator = machine(layout.model)
    for arguments in evaluator.enabled(action, state, {}):
        after = evaluator.apply(action, state, arguments)
        if (
            layout.fits(after)
            and layout.pack(after) == bits
            and not rivals.take(state, action, arguments)
        ):
            return Step(action, dict(arguments)), after
    raise ReplayError(f"the evaluator does not take a step of {action.name}")


def failing_step(model: Model, action: Action, state: Structure, claim: str) -> Step:
    """Return a step of an action whose assertion fails in a state."""
    for arguments in machine(model).enabled(action, state, {}):
        step = Step(action, dict(arguments))
        if claim in broken_assertions(state, step):
            return step
    raise ReplayError(f"{claim} does not fail in the evaluator")


class EvaluatedVisit(Visit):
    """A search by the evaluator: some thousand states a second.

    It ends for good where it finds more than `most` states. So few it has seen before a C compiler
    has begun. `ticks`: how often time passes in an execution at most, if that is limited.
    """

    def __init__(
        self,
        model: Model,
        start: Structure,
        claims: Collection[str] | None = None,
        most: int = 1 << 62,
        ticks: int | None = None,
    ) -> None:
        super().__init__(model, start, claims)
        self._most = most
        self._layout = Layout(model, start)
        self._states = [start]
        self._parents: list[tuple[int, Step] | None] = [None]
        self._depths = [0]
        self._ticks = [ticks]  # that are left in each state
        self._seen = {self._layout.key(start): ticks}
        self._steps = 0
        self._next = 0
        self._broken: list[tuple[str, list[Step]]] = []
        self._dropped = self._limited = False
        self._look(0)

    @property
    def progress(self) -> Progress:
        """How far it is."""
        count, depth = len(self._states), self._depths[min(self._next, len(self._states) - 1)]
        level = self._depths.count(depth)
        waiting = self._depths.count(depth + 1)
        counts = (count, self._steps, depth, level, waiting, 0, 0, count)
        return Progress(*counts, dropped=self._dropped, limited=self._limited)

    def close(self) -> None:
        """Forget the states."""
        self._states.clear()

    def _look(self, number: int) -> None:
        """Look at the claims in a state."""
        for name, holds in machine(self.model).properties.items():
            if self._asked(name) and not holds(self._states[number]):
                self._broken.append((name, self._path(number)))

    def _asked(self, name: str) -> bool:
        return name not in (*self._ignored, *self._told) and (
            self.claims is None or name in self.claims
        )

    def _path(self, number: int) -> list[Step]:
        steps = []
        while (parent := self._parents[number]) is not None:
            number, step = parent
            steps.append(step)
        return steps[::-1]

    def _spend(self, work: float) -> None:
        self.work += work
        spend(work)

    def _go_on(self, work: float) -> Stop:
        until = self.work + work
        while self._next < len(self._states):
            if self._broken:
                return Stop.BROKEN
            if self.work > until:
                return Stop.TIME
            number, state = self._next, self._states[self._next]
            self._next += 1
            self._spend(_GUARD * len(self.model.actions))
            if any(not machine(self.model).properties[name](state) for name in self._ends):
                self._dropped = True
                continue
            for action, arguments, after, ticks in self._successors(number):
                self._spend(_STEP)
                if self.deadline.remaining <= 0:
                    self._next = number
                    return Stop.TIME
                if self._rivals.take(state, action, arguments):
                    continue
                self._steps += 1
                if len(self._states) > self._most or self._steps > _EACH * self._most:
                    return Stop.LIMIT
                step = Step(action, dict(arguments))
                failed = filter(self._asked, broken_assertions(state, step))
                self._broken += [(name, [*self._path(number), step]) for name in failed]
                if not self._layout.fits(after):
                    self._limited = True
                    continue
                key = self._layout.key(after)
                if key not in self._seen or (ticks or 0) > (self._seen[key] or 0):
                    self._seen[key] = ticks
                    self._ticks.append(ticks)
                    self._states.append(after)
                    self._parents.append((number, step))
                    self._depths.append(self._depths[number] + 1)
                    self._look(len(self._states) - 1)
        return Stop.BROKEN if self._broken else Stop.DONE

    def _successors(
        self, number: int
    ) -> Iterator[tuple[Action, Mapping[Var, Value], Structure, int | None]]:
        """Yield the steps of a state, each with the state after it and the ticks left there."""
        evaluator, state = machine(self.model), self._states[number]
        for action in self.model.actions:
            ticks = self._ticks[number]
            if ticks is not None and isinstance(action.trigger, Ticked):
                ticks -= 1
                if ticks < 0:
                    continue
            for arguments in evaluator.enabled(action, state, {}):
                yield action, arguments, evaluator.apply(action, state, arguments), ticks

    def _executions(self) -> Iterator[tuple[str, list[Step]]]:
        yield from self._broken

    def _forget(self) -> None:
        self._broken.clear()
