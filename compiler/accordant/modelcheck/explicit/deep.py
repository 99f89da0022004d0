"""Novelty search for violations that are too deep for breadth-first search, in large instances.

It is a heuristic (see `native/novelty.h`): it finds executions, which are replayed like any other,
and no verdict or bound depends on what it does not find.

In the first instance of a spec with clocks, time stands still. Most bugs need none to pass, and
zones make each step many times slower.

Needed by `FIGURE_8` in benchmarks/ablation/mutants.py.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from random import Random
from typing import TYPE_CHECKING, TypeAlias

from msgspec import structs

from accordant.deadline import Deadline, OutOfTime, allowance, meter, spend
from accordant.finite.domains.clock_taint import has_ticks
from accordant.finite.steps.priority import HandlerPriority
from accordant.finite.structure import Structure
from accordant.model.system import Model, Ticked
from accordant.modelcheck.instances.enumeration import deep_scopes
from accordant.modelcheck.instances.needs import Needs
from accordant.modelcheck.instances.scope import TICKS, Scope
from accordant.modelcheck.replay import ReplayError, is_broken, replay, violations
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

_Plan: TypeAlias = tuple[Model, Sequence[Scope]]
"""A model, and the instances of which the first one that is not too large is searched."""


@dataclass(slots=True)
class _Instance:
    """An initial state, the engine that searches from it, and a plan in case that is too slow."""

    begun: Searched
    start: Structure
    engine: Novelty
    doubts: Counter[str]
    smaller: _Plan | None


_Found = tuple[_Instance, "Violation"]


class DeepSearch:
    """The deep searches of one model. The n-th instance gets about 1/n of the first one's work.

    One whose searches run out of novel states gets less and less.
    """

    def __init__(
        self,
        model: Model,
        needs: Iterable[Needs] = (),
        seed: int = 0,
        sizes: Mapping[str, int] = {},
    ) -> None:
        """`needs`: the sizes that the claims need. `sizes`: those that are fixed."""
        self.model = model
        self._sizes = sizes
        self._rng = Random(seed)
        self._instances: dict[Share[_Found], _Instance] = {}
        self._asked: Collection[str] = ()
        self._claims: frozenset[str] = frozenset()
        self._needs = tuple(needs)
        self._head_start = _HEAD_START
        self._plans: list[_Plan] = []
        self._waiting: list[tuple[Searched, Iterator[Structure]]] = []

    @property
    def idle(self) -> bool:
        """Whether there is no instance that it can search."""
        is_live = any(not share.ended for share in self._instances)
        return bool(self._claims) and not (is_live or self._plans or self._waiting)

    @property
    def bound(self) -> DeepBound | None:
        """How far it has looked, if it has begun."""
        engines = ((one.begun, one.engine) for one in self._instances.values())
        return joined([DeepBound((self._described(b),), e.steps, e.depth) for b, e in engines])

    def _described(self, begun: Searched) -> str:
        is_still = has_ticks(self.model) and not has_ticks(begun.model)
        sizes = begun.scope.describe(self.model)
        return f"{sizes}, while no time passes" if is_still else sizes

    def violation(self, names: Collection[str], work: float) -> tuple[Scope, Reachable] | None:
        """Return an execution that violates one of some claims, with its instance.

        Raises `ReplayError` if the evaluator disagrees with the compiled code.
        """
        self._asked, deadline = names, allowance(work)
        if not self._claims.issuperset(names):
            self._claims, self._instances, self._waiting = self._claims.union(names), {}, []
            self._plans = [*self._planned()]
        turns = interleave((), lambda _: self._next(deadline))
        for instance, found in filter(None, turns):
            trace = self._trace(instance, found)
            if trace is not None and is_broken(self.model, found.claim, trace):
                scope = instance.begun.scope
                trace = structs.replace(trace, parameters=scope.parameters)
                return scope, Reachable(found.claim, trace, "")
            instance.doubts[found.claim] += 1
        return None

    def _planned(self) -> Iterator[_Plan]:
        plans = [*deep_scopes(self.model, self._needs, self._sizes)]
        if has_ticks(self.model) and plans:
            steps = (one for one in self.model.actions if not isinstance(one.trigger, Ticked))
            still = structs.replace(self.model, clocks=None, actions=tuple(steps))
            yield still, [scope.without(TICKS) for scope in plans[0]]
        for scopes in plans:
            yield self.model, scopes

    def _searches(self, instance: _Instance) -> Turns[_Found]:
        """Search an instance once in each turn, until it seems to have no other states."""
        number = 0
        while instance.engine.exhausted < _EXHAUSTED:
            number += 1
            steps = _STEPS * (1 if number % _LONG else _LONGER)
            found = instance.engine.search(_open(instance, self._asked), self._rng, steps, _MOST)
            if found is None and instance.engine.steps < _SLOW and instance.smaller is not None:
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
                planned, (scope, *others) = self._plans[0]
                smaller = (planned, others) if others else None
                begun = searched(planned, scope, self._claims, deadline)
                starts = self._shuffled(begun.starts if begun.without is None else ())
                del self._plans[0]
            else:
                begun, starts = self._waiting.pop(0)
                smaller = None
            try:
                if (start := next(starts, None)) is not None:
                    zones = begun.zones(start) if begun.zoned else None
                    model, first = (zones.model, zones.start) if zones else (begun.model, start)
                    engine = Novelty(model, first, self._claims, zones)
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

    def _trace(self, instance: _Instance, found: Violation) -> Trace | None:
        """Return the execution as the evaluator takes it; None if zones have no real times."""
        from accordant.modelcheck.explicit.breadth_first import failing_step, step_to

        model, state, steps = instance.begun.model, instance.start, []
        layout, priority = instance.engine.layout, HandlerPriority(model)
        if instance.begun.zoned:
            return instance.begun.timed(layout, found.steps, found.last, found.claim)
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
    return DeepBound(sizes, sum(one.steps for one in bounds), max(one.depth for one in bounds))


def _open(instance: _Instance, names: Collection[str]) -> list[str]:
    return [name for name in names if instance.doubts[name] < _DOUBTS]
