"""Width-based search of several small instances, which take turns by their work.

The smallest instance comes first. Each has a search for each slice and for a few initial states. An
instance gets less work once it has no novel states left.

It takes the place of novelty search in a quick round, without a C compiler, and where a row has so
many integers that no instance can be compiled.

Needed by tests/modelcheck/shallow/seats.accord, in a quick round.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from random import Random
from typing import NamedTuple

from accordant.deadline import Deadline, OutOfTime, allowance, spend
from accordant.finite.domains.clock_taint import has_ticks
from accordant.finite.domains.collections import renewed
from accordant.finite.domains.integers import needs_range
from accordant.finite.structure import Structure, Value
from accordant.model.sorts import SetSort
from accordant.model.system import Model
from accordant.model.term import INT, Sort
from accordant.modelcheck.instances.initial_states import starts
from accordant.modelcheck.instances.needs import claim_needs, meets
from accordant.modelcheck.instances.scenario_carriers import small_sets
from accordant.modelcheck.instances.scope import Scope, carriers
from accordant.modelcheck.watch import Watch
from accordant.modelcheck.width.best_first import BestFirst, Stepper, Violation
from accordant.modelcheck.width.facts import Facts, Novelty
from accordant.modelcheck.width.schedules import Bounds, Schedule
from accordant.modelcheck.width.slices import Dependencies, Slice
from accordant.turns import Share, Turns, interleave

_FEW_INTEGERS = (-1, 0, 1, 2)
"""The values of integer inputs in most instances."""

_FINE = 2
"""So many of the first instances are also searched *finely*: with the whole range of integers,
with all ticks that the evaluator selects, and with more classes of ages."""

_STARTS = 3
"""The most initial states of an instance that are searched."""

_STATES = 16
"""The states of one turn."""

_NEXT = 0.6
"""The factor on the share of an instance with novel states, for each such instance before it."""

_LEAST_WEIGHT = 0.01
"""The least product of those factors."""

_WITHOUT_NOVELTY = 0.5
_ALIKE = 3
"""Without novel states, the n-th instance has 1/n of this share; the first few have the same."""

_HEAD_START = 0.004
"""The work that an instance is taken to have done before its first turn."""

_MOST_STATES = 200_000
"""The most states that all searches together expand, which bounds their memory."""

_START = 2e-3
"""The work of an initial state."""

_Found = tuple[Scope, Violation]


class _Plan(NamedTuple):
    """An instance, whether it is searched `fine`ly, and the `bounds` on its executions, if any."""

    scope: Scope
    fine: bool = False
    bounds: Bounds | None = None


class WidthSearch:
    """The searches of one model, which all questions share."""

    def __init__(
        self,
        model: Model,
        scopes: Sequence[Scope],
        claims: Collection[str],
        seed: int = 0,
        fine: int = _FINE,
    ) -> None:
        """`scopes`: the instances, small ones first. `claims`: all that may be asked about.

        `fine`: how many of the instances are also searched finely.
        """
        self.model = model
        self._rng = Random(seed)
        self._needs = claim_needs(model)
        dependencies = Dependencies(model)
        self._stepper = Stepper(model, dependencies.inputs, seed)
        self._slices = dependencies.slices(claims)
        self._facts: dict[tuple[Slice, bool], Facts] = {}
        self._watches = {part: Watch(model, part.claims) for part in self._slices}
        self._found: dict[str, _Found] = {}
        self._asked: Collection[str] = claims
        self._deadline = Deadline(None)
        self._states = 0
        self._shares: dict[_Plan, Share[_Found]] = {}
        for plan in _plans(model, scopes, fine):
            self._shares[plan] = Share(self._search(plan), work=_HEAD_START)
        self._novel = set(self._shares.values())
        self._set_weights()

    def add(self, bounded: Iterable[tuple[Scope, Bounds]]) -> None:
        """Search further instances, each with bounds. Their shares do not depend on novelty."""
        for scope, bounds in bounded:
            if (plan := _Plan(scope, bounds=bounds)) not in self._shares:
                self._shares[plan] = Share(self._search(plan), work=_HEAD_START)
        self._set_weights()

    @property
    def idle(self) -> bool:
        """Whether no state is left to search."""
        return self._states >= _MOST_STATES or all(one.ended for one in self._shares.values())

    def violation(self, names: Collection[str], work: float) -> _Found | None:
        """Return an execution that violates one of some claims, with its instance."""
        self._asked = names
        self._deadline = allowance(work)
        return self._known() or next(filter(None, interleave((), self._choose)), None)

    def close(self) -> None:
        """Free the states."""
        for share in self._shares.values():
            share.turns.close()
            share.ended = True

    def _known(self) -> _Found | None:
        return next((found for name, found in self._found.items() if name in self._asked), None)

    def _choose(self, _: object) -> Share[_Found] | None:
        if self._deadline.remaining <= 0 or self.idle:
            return None
        return min((one for one in self._shares.values() if not one.ended), key=lambda s: s.due)

    def _set_weights(self) -> None:
        weight = 1.0
        for number, share in enumerate(self._shares.values(), 1):
            if share in self._novel:
                share.weight = weight * 2 / (1 + number)
                weight = max(weight * _NEXT, _LEAST_WEIGHT)
            else:
                share.weight = _WITHOUT_NOVELTY / max(_ALIKE, number)

    def _without_novelty(self, share: Share[_Found]) -> None:
        if share in self._novel:
            self._novel.remove(share)
            self._set_weights()

    def _search(self, plan: _Plan) -> Turns[_Found]:
        """Search an instance. Its slices and initial states take turns, the most novel first."""
        share = self._shares[plan]
        scope = plan.scope
        parts = [p for p in self._slices if any(meets(scope, self._needs[n]) for n in p.claims)]
        while (initial := self._starts(plan) if parts else []) is None:
            yield None
        searches = [(part, self._begin(plan, part, start)) for start in initial for part in parts]
        while searches := [(p, s) for p, s in searches if s.novelty and p in self._watches]:
            novel = [(p, s) for p, s in searches if s.novelty is not Novelty.NOTHING]
            if not novel:
                self._without_novelty(share)
            for part, search in novel or searches:
                for _ in range(_STATES):
                    if search.novelty is None or part not in self._watches:
                        break
                    self._states += 1
                    self._note(scope, search.expand(self._watches[part]))
                yield self._known()
        self._without_novelty(share)

    def _begin(self, plan: _Plan, part: Slice, start: Structure) -> BestFirst:
        key = part, plan.fine
        if key not in self._facts:
            self._facts[key] = Facts(self.model, part.symbols, plan.fine)
        schedule = None if plan.bounds is None else Schedule(self.model, plan.bounds)
        return BestFirst(self._stepper, part, self._facts[key], start, plan.fine, schedule)

    def _note(self, scope: Scope, violations: Iterable[Violation]) -> None:
        """Keep the first violation of each claim, which is then watched no more."""
        for violation in violations:
            self._found.setdefault(violation.claim, (scope, violation))
            for part in (part for part in self._slices if violation.claim in part.claims):
                if left := part.claims - self._found.keys():
                    self._watches[part] = Watch(self.model, left)
                else:
                    self._watches.pop(part, None)

    def _starts(self, plan: _Plan) -> list[Structure] | None:
        """Return a few initial states, most faulty nodes first; None if the deadline passes."""
        model = self.model
        known: dict[Sort, tuple[Value, ...]] = dict(carriers(model, plan.scope))
        if INT in known and not plan.fine:
            integers = _FEW_INTEGERS if plan.bounds is None else plan.bounds.integers
            known = renewed({**known, INT: integers})
        for declaration in model.sorts_of(SetSort):
            known[declaration.sort] = small_sets(declaration.element, known)
        parameters = dict(plan.scope.parameters)
        try:
            found = list(starts(model, known, parameters, deadline=self._deadline, offsets=False))
        except OutOfTime:
            return None
        spend(_START * max(1, len(found)))
        self._rng.shuffle(found)
        faulty = [byzantine.faulty for byzantine in model.byzantine]
        found.sort(key=lambda start: -sum(len(start.relations[symbol]) for symbol in faulty))
        return found[:_STARTS]


def _plans(model: Model, scopes: Sequence[Scope], fine: int) -> Iterator[_Plan]:
    differs = needs_range(model) or has_ticks(model)
    for number, scope in enumerate(scopes):
        yield _Plan(scope)
        if differs and number < fine:
            yield _Plan(scope, fine=True)
