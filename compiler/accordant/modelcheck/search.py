"""Bounded search for real executions that break a property.

Random executions come first (`random_walks`), since they cost little. Then the native engine
explores small instances (`explicit/reachability.py`), and searches larger ones for deep violations
(`explicit/deep.py`). What is left, and everything where there is no C compiler, goes to bounded
model checking (`bmc/`). A model with integers also goes there briefly before the
exploration, which knows only small integers.

The first execution that a complete exploration finds is a shortest one of its instance. No single
step can be removed from a random execution, which is shown only if the solver does not soon find
one as short. `Reachable.bound` says what is known of an execution's length. Every execution is
replayed in the evaluator, which must agree on each step and on the violation.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING

from msgspec.structs import replace

from accordant.deadline import Deadline, time_left
from accordant.finite.integers import has_computed_values
from accordant.finite.timed import has_ticks
from accordant.model.system import Assertion, Model
from accordant.model.term import FALSE
from accordant.modelcheck.armed import preferring_armed, with_armed_timers
from accordant.modelcheck.enumeration import search_scopes, sweep_scopes, with_fewer_voters
from accordant.modelcheck.explicit.deep import DeepSearch
from accordant.modelcheck.explicit.reachability import Sweep
from accordant.modelcheck.needs import Needs, claim_needs
from accordant.modelcheck.random_walks import Walks
from accordant.modelcheck.replay import is_broken
from accordant.modelcheck.scope import (
    Scope,
)
from accordant.modelcheck.untimed import claims, retimed, simplified
from accordant.verdict import NotReached, Reachable

if TYPE_CHECKING:
    from accordant.modelcheck.bmc.symbolic_search import SymbolicSearch

_FIRST_SECONDS = 1.0
"""How long random executions are tried first. Most that can be found by them is found by then."""

_SHORTER_SECONDS = 4.0
"""How long there may be a search for a shorter execution than the first one."""

_EARLY_SECONDS = 2.0
"""How long Z3 looks for an execution with integers before the sweep."""

_DEEP_SECONDS = 1.5
"""With less time than this, the deep search would only compile."""

_ENDS = "the only one found violates it only because a finite instance lacks further values or sets"


@dataclass(frozen=True, slots=True)
class SearchOptions:
    """How far a search goes: `seconds` for a question, `layers` at most.

    `shorter`: seconds for each search for a shorter execution, if not the usual ones. `seed`: of
    the random walks and the deep search.
    """

    seconds: float = 20.0
    layers: int = 16
    shorter: float | None = None
    seed: int = 0


class Search:
    """A search over the executions of one model; all questions share its unrollings."""

    def __init__(
        self, model: Model, options: SearchOptions | None = None, hints: Iterable[Needs] = ()
    ) -> None:
        """`hints`: the sizes of counterexamples to induction."""
        self.model = model
        self.options = options or SearchOptions()
        self._shorter = self.options.shorter or _SHORTER_SECONDS
        ranks: dict[Scope, int] = {}
        needs = [*claim_needs(model).values(), *hints]
        for rank, scope in search_scopes(model, needs):
            ranks.setdefault(scope, rank)
        self._ranks, self._needs = ranks, needs
        self.scopes = tuple(ranks)
        self.walks = Walks(model, self.scopes, self.options.seed)
        self.sweep = Sweep(
            simplified(model, claims(model)), tuple(sweep_scopes(model, self.scopes)), needs
        )
        self._deep = DeepSearch(self.sweep.model, needs, self.options.seed)
        self._met: dict[str, Reachable | None] = {}
        self.exhausted: set[str | None] = set()
        """The claims for which only the sweep may have something left to search."""

    @cached_property
    def _bounded(self) -> SymbolicSearch:
        from accordant.modelcheck.bmc.symbolic_search import SymbolicSearch  # loads Z3

        return SymbolicSearch(self.model, self._ranks, self.options.layers)

    @cached_property
    def _armed(self) -> Search:
        return Search(with_armed_timers(self.model), self.options, self._needs)

    # --- violations -----------------------------------------------------------------------

    def look(self, names: Collection[str], seconds: float) -> None:
        """Have random executions break what they can of claims that will all be asked about."""
        self._met = dict.fromkeys(names)
        for found in self.walks.violations(names, min(_FIRST_SECONDS, seconds)):
            self._met[found.name] = found

    def look_deep(self, names: Collection[str], seconds: float) -> str | None:
        """Search for a deep violation of some claims; return the one for which there is one.

        `find_violation` then returns it or a shorter one. Nothing is searched if the sweep has
        finished its instances. Invariants count only if no other claim is among the `names`.
        """
        if seconds < _DEEP_SECONDS or self.sweep.idle:
            return None
        invariants = {p.name for p in self.model.properties if p.kind == "invariant"}
        found = self._deep.violation([n for n in names if n not in invariants] or names, seconds)
        if found is None:
            return None
        scope, execution = found
        name, trace = execution.name, retimed(self.model, execution).trace
        self._met[name] = self.walks.shortened(scope, trace.states[0], trace.steps, name)
        return name

    def find_violation(
        self,
        name: str | None = None,
        seconds: float | None = None,
        explicit: float = 0.5,
        deep: float = 0.4,
    ) -> Reachable | NotReached:
        """Look for an execution that breaks the property or assertion `name`, or any if None.

        Random executions come first, and again where the solver has not come to its end in time, or
        where the protocol uses up the ordered values of the instances that it has looked at.
        `seconds` is the time for this question, if not what the options say, and `explicit` the
        sweep's share of it; the deep search has the share `deep` of the rest. Raises `ReplayError`
        if the evaluator does not agree with the solver.
        """
        seconds = self.options.seconds if seconds is None else seconds
        found = self._violation(name, Deadline(seconds), explicit, deep)
        if isinstance(found, NotReached):
            return found
        more = min(self._shorter, max(seconds, _FIRST_SECONDS), time_left() / 2)
        return preferring_armed(
            self.model, found, lambda: self._armed.find_violation(found.name, more)
        )

    def _violation(
        self, name: str | None, deadline: Deadline, explicit: float, deep: float
    ) -> Reachable | NotReached:
        if name in self._met:
            met = self._met.pop(name)
        else:
            met = self.walks.violation(name, min(_FIRST_SECONDS, deadline.remaining / 4))
        met = self._rounded(met)
        if met is not None:
            self.sweep.begin_with(with_fewer_voters(self.model, self.walks.instances[met.name]))
        if has_computed_values(self.model):
            early, _ = self._unroll(
                name, deadline.within(min(_EARLY_SECONDS, deadline.remaining / 4))
            )
            if isinstance(early, Reachable):
                return early if met is None else min(early, met, key=lambda r: len(r.trace.steps))
        share = self._shorter if met is not None else deadline.remaining * explicit
        nearest = self.sweep.violation(name, min(share, deadline.remaining))
        if nearest is not None:
            nearest = self._nearer(nearest, min(self._shorter, deadline.remaining / 4))
            if met is not None and len(met.trace.steps) < len(nearest.trace.steps):
                return met
            return nearest
        if met is None:
            names = tuple(claim_needs(self.model)) if name is None else (name,)
            if (broken := self.look_deep(names, deadline.remaining * deep)) is not None:
                met = self._rounded(self._met.pop(broken))
        if met is None and self.walks.grown:  # what the solver looks at may lack values
            met = self._rounded(self.walks.violation(name, deadline.remaining / 8))
        if met is None:
            found, complete = self._unroll(name, deadline.within(deadline.remaining * 3 / 4))
            if isinstance(found, Reachable) or (complete and not self.walks.grown):
                self.exhausted.add(name)
                return found
            return self._rounded(self.walks.violation(name, deadline.remaining)) or found
        shorter, _ = self._unroll(name, deadline.within(self._shorter))
        if isinstance(shorter, Reachable) and len(shorter.trace.steps) <= len(met.trace.steps):
            return shorter
        return met

    def _rounded(self, met: Reachable | None) -> Reachable | None:
        """Return a random execution with fewer ticks and round clock values, if it has clocks."""
        if met is None or self.model.clocks is None or not has_computed_values(self.model):
            return met
        found = self._bounded.simplified(met.name, self.walks.instances[met.name], met.trace)
        better = found.trace.steps != met.trace.steps and is_broken(
            self.model, met.name, found.trace
        )
        return found if better else met

    def _nearer(self, found: Reachable, seconds: float) -> Reachable:
        """Return a shorter execution than one from a sweep that may have passed by some."""
        scope, shortest = self.sweep.shortest(found, seconds)
        shortest = retimed(self.model, shortest)
        if shortest.bound:
            return shortest
        trace = shortest.trace
        return self.walks.shortened(scope, trace.states[0], trace.steps, found.name)

    def _unroll(self, name: str | None, deadline: Deadline) -> tuple[Reachable | NotReached, bool]:
        """Return what the solver finds, and whether it looked at all that it was to look at."""
        execution = self._bounded.violation(name, deadline.after_work(deadline.remaining))
        if execution is None:
            return self.not_reached(name), self._bounded.is_complete(name)
        if is_broken(self.model, execution.name, execution.trace):
            return execution, True
        return NotReached(_ENDS), False

    def not_reached(self, name: str | None) -> NotReached:
        """Return how far the search for a violation has come."""
        complete, partial = self.sweep.coverage(name)
        whole = [f"all {i.states:,} states with {i.sizes}" for i in complete[-3:]]
        return NotReached("; ".join((*whole, self._layers_seen(name))), complete, partial)

    def _layers_seen(self, name: str | None) -> str:
        if words := self._bounded.describe(name):
            return f"{words}, and {self.walks.bound}"
        return (
            self.walks.bound if self.walks.number else "nothing was searched within the time limit"
        )

    # --- what can happen ------------------------------------------------------------------

    def has_initial_state(self, scope: Scope, deadline: Deadline) -> bool:
        """Return whether the scope has an initial state that satisfies the axioms."""
        return self._bounded.has_initial_state(scope, deadline)

    def find_enabled(
        self, seconds: float | None = None, known: frozenset[str] = frozenset()
    ) -> tuple[frozenset[str], str]:
        """Return the names of the actions seen enabled, and in words how far it looked.

        Those that are `known` to be are among them without a search.
        """
        deadline = Deadline(self.options.seconds if seconds is None else seconds)
        missing = {action.name for action in self.model.actions if not action.skips} - known
        seen = set(known)
        walking = _FIRST_SECONDS if has_computed_values(self.model) else deadline.remaining
        seen |= self.walks.actions(frozenset(missing), min(deadline.remaining / 4, walking))
        if missing - seen and has_ticks(self.sweep.model):
            seen |= self._taken_in_time(missing - seen, deadline.within(deadline.remaining * 3 / 4))
        missing -= seen
        deadline = deadline.after_work(deadline.remaining)
        taken, words = self._bounded.enabled(missing, deadline) if missing else (set[str](), "")
        return frozenset(seen | taken), "; ".join(filter(None, (self.walks.bound, words)))

    def _taken_in_time(self, names: Collection[str], deadline: Deadline) -> set[str]:
        """Return the actions that executions with zones take; they may need many exact ticks."""
        model = self.sweep.model
        actions = (
            replace(a, assertions=(Assertion(a.name, FALSE),) * (a.name in names))
            for a in model.actions
        )
        marked = replace(model, actions=tuple(actions), properties=())
        sweep = Sweep(marked, tuple(sweep_scopes(self.model, self.scopes)))
        try:
            return {name for name in sorted(names) if sweep.violation(name, deadline.remaining)}
        finally:
            sweep.close()
