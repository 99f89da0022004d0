"""The search for violations that are too deep for breadth-first search, in large instances.

It is novelty search on concrete states (see `novelty`). Where no time passes, novelty search in C
takes turns with it (see `native/novelty.h`). That knows only small integers and short lists, but
takes fifty times as many steps. Both are heuristics: they find executions, which are replayed like
any other, and no verdict or bound depends on what they do not find.

Needed by `FIGURE_8` in benchmarks/ablation/mutants.py.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from random import Random
from typing import TYPE_CHECKING

from msgspec import structs

from accordant.deadline import Deadline, OutOfTime, allowance, meter, spend
from accordant.finite.domains.clock_taint import has_ticks
from accordant.finite.domains.integers import needs_range
from accordant.finite.steps.priority import HandlerPriority
from accordant.finite.structure import Structure
from accordant.model.sorts import ListSort
from accordant.model.system import Model
from accordant.modelcheck.instances.enumeration import deep_scopes
from accordant.modelcheck.instances.needs import Needs
from accordant.modelcheck.instances.scope import Scope
from accordant.modelcheck.novelty.search import NoveltySearch
from accordant.modelcheck.replay import ReplayError, is_broken, replay, violations
from accordant.modelcheck.shortening import shortened
from accordant.modelcheck.untimed import claims, retimed, simplified, untimed
from accordant.native.build import NoCompiler, TooLarge
from accordant.turns import Share, Turns, interleave
from accordant.verdict import DeepBound, Reachable, Trace

if TYPE_CHECKING:
    from accordant.modelcheck.explicit.searched import Searched
    from accordant.native.novelty import Novelty, Violation

_STEPS = 150_000
"""Steps of one search. Most depends on its random views, so many short ones beat a long one."""

_LONG, _LONGER = 8, 4
"""One of so many searches of an instance is so many times longer."""

_MOST = 0.5
"""The most work of one search, during which it cannot be interrupted."""

_HEAD_START = 2.5
"""The work in the first instance before a second is compiled; more if compiling costs more."""

_REFUSED = 0.05
"""The work of finding that an instance is too large."""

_EXHAUSTED = 24
"""An instance is left after so many searches in a row that ran out of novel states."""

_DOUBTS = 3
"""After so many violations that only the end of an instance causes, a claim is dropped there."""

_SLOW = 500
"""If the first search of an instance takes fewer steps, a smaller instance takes its place."""

_PER_ACTION, _LEAST_WORK, _MOST_WORK = 0.1, 2.0, 8.0
"""The work of a first turn for each action, and its limits."""

_TURN, _COMPILED_TURN = 0.25, 2.0
"""The work of a turn on concrete states, and of one in C."""

_FIRST = 0.3
"""The work on concrete states before C is compiled. With integers or lists it is a whole turn."""

_FINITE, _COMPUTED, _UNBOUNDED = 0.15, 1.0, 4.0
"""The work on concrete states in relation to that in C: without integers, with them, with lists."""


def outgrows_instances(model: Model) -> bool:
    """Whether a model has lists, or times that matter. Small instances hide most of its bugs."""
    return bool(model.sorts_of(ListSort)) or untimed(model, claims(model)) is None


def deep_work(model: Model) -> float:
    """Return the work of the first turn of a deep search."""
    least = _LEAST_WORK * (2 if outgrows_instances(model) else 1)
    return min(_MOST_WORK, max(least, _PER_ACTION * len(model.actions)))


class DeepSearch:
    """The deep searches of one model. Each question continues where the last one has stopped."""

    def __init__(
        self,
        model: Model,
        needs: Iterable[Needs] = (),
        seed: int = 0,
        sizes: Mapping[str, int] = {},
        concrete: NoveltySearch | None = None,
    ) -> None:
        """`needs`: the sizes that the claims need. `sizes`: fixed ones. `concrete`: to continue."""
        self.model, needs = model, tuple(needs)
        self._concrete = concrete or NoveltySearch(model, needs, seed, sizes)
        self._arguments = needs, seed, sizes
        self._compiled_work = 0.0

    @cached_property
    def _compiled(self) -> _CompiledSearch:
        return _CompiledSearch(simplified(self.model, claims(self.model)), *self._arguments)

    @cached_property
    def _share(self) -> tuple[float, float]:
        """The work on concrete states before any in C, and afterwards in relation to that."""
        first = deep_work(self.model) + _FIRST
        if outgrows_instances(self.model):
            return 2 * first, _UNBOUNDED
        return (first, _COMPUTED) if needs_range(self._compiled.model) else (_FIRST, _FINITE)

    @property
    def idle(self) -> bool:
        """Whether there is no instance left that it can search."""
        return self._concrete.idle and self._compiled.idle

    @property
    def bound(self) -> DeepBound | None:
        """How far it has looked, if it has begun."""
        own = self._concrete.bound
        other = self._compiled.bound if self._compiled_work else None
        if own is None or other is None:
            return own or other
        # The search in C does not say what it has reached.
        return joined([own, structs.replace(other, unreached=own.unreached, outputs=own.outputs)])

    def violation(self, names: Collection[str], work: float) -> tuple[Scope, Reachable] | None:
        """Return an execution that violates one of some claims, with its instance.

        No single step can be removed from it. Raises `ReplayError` if the evaluator disagrees with
        a search.
        """
        concrete, compiled = self._concrete, self._compiled
        deadline = allowance(work)
        (first, share), has_run = self._share, True
        while deadline.remaining > 0 and has_run:
            before = meter().done
            is_due = concrete.idle or concrete.work > first + share * self._compiled_work
            if is_due and not compiled.idle:
                result = compiled.violation(names, min(_COMPILED_TURN, deadline.work_left))
                self._compiled_work += meter().done - before
                if result is not None:
                    scope, found = result
                    return shortened(
                        self.model, scope, retimed(self.model, found).trace, found.name
                    )
            if meter().done == before and not concrete.idle:
                for found in concrete.violations(names, min(_TURN, deadline.work_left)):
                    return concrete.instances[found.name], found
            has_run = meter().done > before
        return None


@dataclass(slots=True)
class _Instance:
    """An initial state, the engine that searches from it, and `smaller` ones if that is slow."""

    begun: Searched
    start: Structure
    engine: Novelty
    doubts: Counter[str]
    smaller: Sequence[Scope]


_Found = tuple[_Instance, "Violation"]


class _CompiledSearch:
    """The searches in C. The n-th instance gets about 1/n of the first one's work.

    One whose searches run out of novel states gets less and less.
    """

    def __init__(
        self, model: Model, needs: Sequence[Needs], seed: int, sizes: Mapping[str, int]
    ) -> None:
        self.model = model
        self._sizes = sizes
        self._rng = Random(seed)
        self._instances: dict[Share[_Found], _Instance] = {}
        self._asked: Collection[str] = ()
        self._claims: frozenset[str] = frozenset()
        self._needs = needs
        self._head_start = _HEAD_START
        self._plans: list[Sequence[Scope]] = []
        self._waiting: list[tuple[Searched, Iterator[Structure]]] = []

    @property
    def idle(self) -> bool:
        """Whether there is no instance that it can search."""
        is_live = any(not share.ended for share in self._instances)
        has_ended = bool(self._claims) and not (is_live or self._plans or self._waiting)
        return has_ended or has_ticks(self.model)

    @property
    def bound(self) -> DeepBound | None:
        """How far it has looked, if it has begun."""
        engines = ((one.begun, one.engine) for one in self._instances.values())
        return joined(
            [DeepBound((b.scope.describe(self.model),), e.steps, e.depth) for b, e in engines]
        )

    def violation(self, names: Collection[str], work: float) -> tuple[Scope, Reachable] | None:
        """Return an execution that violates one of some claims, with its instance.

        Raises `ReplayError` if the evaluator disagrees with the compiled code.
        """
        self._asked, deadline = names, allowance(work)
        if not self._claims.issuperset(names):
            self._claims, self._instances, self._waiting = self._claims.union(names), {}, []
            self._plans = [*deep_scopes(self.model, self._needs, self._sizes)]
        turns = interleave((), lambda _: self._next(deadline))
        for instance, found in filter(None, turns):
            trace = self._trace(instance, found)
            if is_broken(self.model, found.claim, trace):
                return instance.begun.scope, Reachable(found.claim, trace)
            instance.doubts[found.claim] += 1
        return None

    def _searches(self, instance: _Instance) -> Turns[_Found]:
        """Search an instance once in each turn, until it seems to have no other states."""
        number = 0
        while instance.engine.exhausted < _EXHAUSTED:
            number += 1
            steps = _STEPS * (1 if number % _LONG else _LONGER)
            found = instance.engine.search(_open(instance, self._asked), self._rng, steps, _MOST)
            if found is None and instance.engine.steps < _SLOW and instance.smaller:
                self._plans.insert(0, instance.smaller)
                return
            yield None if found is None else (instance, found)

    def _next(self, deadline: Deadline) -> Share[_Found] | None:
        """Return the search whose turn it is, which may be that of a new instance."""
        if deadline.remaining <= 0:
            return None
        live = ((share, one) for share, one in self._instances.items() if not share.ended)
        ready = [share for share, one in live if _open(one, self._asked)]
        due = [
            (share.work + self._head_start) * (n + self._instances[share].engine.exhausted / 4)
            for n, share in enumerate(ready, 1)
        ]
        if not ready or min(due) > self._head_start * (len(ready) + 1):
            begun = meter().done
            try:
                if (new := self._compile(deadline)) is not None:
                    self._head_start = max(self._head_start, meter().done - begun)
                    first = Share(self._searches(new))
                    self._instances[first] = new
                    return first
            except OutOfTime:
                return None
            except NoCompiler:
                self._plans, self._waiting = [], []
        return ready[due.index(min(due))] if ready else None

    def _compile(self, deadline: Deadline) -> _Instance | None:
        """Compile the first initial state of each plan, and then further ones in rotation."""
        from accordant.modelcheck.explicit.searched import searched
        from accordant.native.novelty import Novelty

        while self._plans or self._waiting:
            deadline.check()
            if self._plans:
                scope, *smaller = self._plans[0]
                begun = searched(self.model, scope, self._claims, deadline)
                starts = self._shuffled(begun.starts)
                del self._plans[0]
            else:
                begun, starts = self._waiting.pop(0)
                smaller = []
            try:
                if (start := next(starts, None)) is not None:
                    engine = Novelty(begun.model, start, self._claims)
                    self._waiting.append((begun, starts))
                    return _Instance(begun, start, engine, Counter(), smaller)
            except TooLarge:
                spend(_REFUSED)
                self._plans[:0] = [smaller] if smaller else []
        return None

    def _shuffled(self, given: Iterable[Structure]) -> Iterator[Structure]:
        """Return the initial states in random order, but those with most Byzantine nodes first."""
        starts = list(given)
        self._rng.shuffle(starts)
        faulty = [byzantine.faulty for byzantine in self.model.byzantine]
        return iter(sorted(starts, key=lambda s: -sum(len(s.relations[f]) for f in faulty)))

    def _trace(self, instance: _Instance, found: Violation) -> Trace:
        """Return the execution as the evaluator takes it."""
        from accordant.modelcheck.explicit.breadth_first import failing_step, step_to

        model, state, steps = instance.begun.model, instance.start, []
        layout, priority = instance.engine.layout, HandlerPriority(model)
        for number, bits in found.steps:
            step, state = step_to(layout, priority, model.actions[number], state, bits)
            steps.append(step)
        if all(p.name != found.claim for p in model.properties):
            steps.append(failing_step(model, model.actions[found.last], state, found.claim))
        trace = replay(model, instance.start, steps)
        if trace is None or found.claim not in violations(model, trace):
            raise ReplayError("an execution to a violating state does not replay")
        return trace


def joined(bounds: Collection[DeepBound]) -> DeepBound | None:
    """Return how far several searches have looked together."""
    if not bounds:
        return None
    sizes = tuple(dict.fromkeys(words for bound in bounds for words in bound.sizes))
    first, steps = next(iter(bounds)), sum(one.steps for one in bounds)
    unreached = (n for n in first.unreached if all(n in one.unreached for one in bounds))
    outputs = (name for name in first.outputs if all(name in one.outputs for one in bounds))
    return DeepBound(sizes, steps, max(b.depth for b in bounds), tuple(unreached), tuple(outputs))


def _open(instance: _Instance, names: Collection[str]) -> list[str]:
    return [name for name in names if instance.doubts[name] < _DOUBTS]
