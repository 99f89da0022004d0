"""Houdini in the small instance: the step that breaks a claim, whichever candidates are assumed.

One query asks whether an action breaks any claim, with all remaining candidates assumed. Those in
its unsat core are asked about in turn, and one that a step breaks is dropped. A claim that fails
with these candidates also fails with fewer, so its failure is final at once.

Nothing is derived before it is needed: when a step breaks something, the pool first offers more
candidates. That no step fails proves nothing. It only tells the prover where to begin.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence, Set
from contextlib import suppress
from functools import partial
from math import inf
from typing import Protocol

from accordant.deadline import Deadline, OutOfTime, allowance, meter
from accordant.model.system import Action, Model, Property, Requested
from accordant.model.term import Term, symbols_of
from accordant.prove.lemmas.fixpoint import Fixpoint, reached
from accordant.prove.obligations import GLANCE, GROUNDING, QUERY_WORK, CounterexampleFinder, Size
from accordant.searches import Outcome, Query, voters_of
from accordant.stopwatch import timed
from accordant.verdict import Counterexample, Key, Obligation

_FIRST, _DOUBTED = 2.0, 6.0
"""The work for queries that find nothing, before the prover begins. After that a failing step is
rare, and E-matching shows sooner than the instance that an obligation holds. There is more for an
obligation that has failed with the first candidates."""


class Pool(Protocol):
    """Where candidates come from."""

    def more(self, dropped: Collection[str]) -> Sequence[Property]:
        """Return new candidates, with which some of the `dropped` ones may hold."""

    def restated(self, name: str) -> Sequence[str]:
        """Return the claims that a candidate says again, such as for a delayed call."""


class InInstance(Fixpoint[str, Key]):
    """The claims of a finder's model, and some candidates.

    `failed` has the obligations of claims that a step breaks. `blamed` has the candidates that
    stay although they fail, each with the claim whose fault that is.
    """

    def __init__(
        self,
        finder: CounterexampleFinder,
        candidates: Iterable[Property] = (),
        pool: Pool | None = None,
        first: Set[Key] = frozenset(),
    ) -> None:
        """The obligations in `first` are the likeliest to fail."""
        self.finder = finder
        self._model = model = finder.context.model
        self._pool = pool
        self._first = {action for _, _, action in first}
        self._formulas: dict[str, Term] = {
            one.name: one.formula for one in finder.context.hypotheses
        }
        self._obligations: dict[Key, Obligation] = {}
        self._goals: dict[str, list[Key]] = {}
        self._cores: dict[Key, frozenset[str]] = {}
        self._sizes: dict[Key, Size] = {}
        # Where both fail, a call that runs at once is easier to understand than its late effect.
        self._actions = [None, *sorted(model.actions, key=partial(_is_late_effect, model))]
        self._changed = [(action, action.changed) for action in model.actions]
        self._tried: dict[Key, float] = {}
        """The work of the query that has left each obligation undecided."""
        self._doubted: Key | None = None
        self._ever_needed: set[str] = set()
        self._guesses: set[str] = set()
        self._in_vain: set[tuple[Key, frozenset[str]]] = set()
        self._solving = 0.0
        self._turn = 0
        self._needed: Set[str] = frozenset()
        self.candidates: dict[str, None] = {}
        self.dropped: set[str] = set()
        self.broken_by: dict[str, Obligation] = {}
        self.failed: dict[Key, Obligation] = {}
        self.blamed: dict[str, str] = {}
        self.add(candidates)
        for action in model.actions:
            for assertion in action.assertions:
                self._add_goal(Obligation("assertion", assertion.name, action))

    def add(self, candidates: Iterable[Property]) -> None:
        """Assume further candidates."""
        for candidate in candidates:
            self._formulas[candidate.name] = candidate.formula
            self.candidates[candidate.name] = None

    def without_failing(self, optional: Set[str]) -> InInstance:
        """Return a new selection without the failing claims, in which some are `optional`."""
        other = InInstance(self.finder)
        other._formulas = {**self._formulas}
        other.candidates = dict.fromkeys((*sorted(optional), *self.candidates))
        other.dropped = self.dropped | self.failing
        return other

    @property
    def failing(self) -> set[str]:
        """The claims that have a failing step."""
        return {obligation.name for obligation in self.failed.values()}

    def needed(self, roots: Iterable[str]) -> list[str]:
        """Return some claims, and all that their unsat cores have used."""
        return self._needed_for(roots)

    def core(self, obligation: Obligation) -> frozenset[str]:
        """Return the hypotheses from which an obligation follows in the instance, if any do."""
        return self._cores.get(obligation.key, frozenset()) - self.dropped

    def settle(self, roots: Sequence[str], end: Deadline, *, until_failure: bool) -> None:
        """Ask about some claims, and for a while about all the candidates that they need."""
        if self.finder.small is None:
            return
        known, self._solving = len(self.failed), 0.0

        def attempt(claims: Sequence[str]) -> Iterator[tuple[str, Key]]:
            self._needed = {*claims}
            doubted = self._in_doubt()
            due = self._due(doubted or self._claims_first(claims))
            broken = self._ask(due, end, QUERY_WORK if doubted else GLANCE)
            return ((one.name, one.key) for one in broken)

        def is_stopped() -> bool:
            has_failed = until_failure and len(self.failed) > known
            return (
                has_failed
                or self._solving >= (_DOUBTED if self._in_doubt() else _FIRST)
                or end.remaining <= 0
            )

        with timed("failing steps"):
            self._settle(lambda: self._needed_for(roots), attempt, is_stopped)

    def ask(
        self, obligations: Sequence[Obligation], needed: Set[str], end: Deadline, work: float
    ) -> None:
        """Ask about obligations of one action. The `needed` candidates cost nothing."""
        self._needed = needed
        if open_ := [self._obligations[o.key] for o in obligations if not self.is_asked(o, work)]:
            with timed("failing steps"):
                for obligation in self._ask(open_, end, work):
                    self._give_up(obligation.name, obligation.key)

    def is_asked(self, obligation: Obligation, work: float) -> bool:
        """Whether so much work in the small instance would say nothing new about an obligation."""
        key = obligation.key
        if self.finder.small is None or key not in self._goals_of(obligation.name):
            return True
        return self._is_done(key) and self._tried.get(key, inf) >= work

    def fails_in_larger(self, obligation: Obligation, end: Deadline) -> bool:
        """Ask the other instances about an obligation that the prover cannot decide.

        Return whether that has changed anything: it has failed, or there are new candidates.
        """
        question = obligation.key, frozenset(self.dropped)
        if obligation.key not in self._goals_of(obligation.name) or question in self._in_vain:
            return False  # what an encoding adds is true of every state
        with timed("failing steps"), suppress(OutOfTime):
            for size in self.finder.sizes():
                outcome = self.finder.instance(size, end).ask(self._query([obligation]), end)
                if outcome.broken:
                    if not self._takes_more([obligation], outcome, size) and end.seconds_left > 0:
                        self._sizes[obligation.key] = size
                        self._give_up(obligation.name, obligation.key)
                    return True
                end.check()
        self._in_vain.add(question)
        return False

    def step(self, obligation: Obligation) -> Counterexample | None:
        """Return the step that has broken an obligation, from a state with all candidates left."""
        query, size = self._query([obligation]), self._sizes[obligation.key]
        if obligation.name in self.dropped:
            query = query._replace(hypotheses={**query.hypotheses, **query.goals})
        claim = Property("invariant", obligation.name, query.goals[obligation.name])
        finder = self.finder.assuming(claim) if obligation.name in self.candidates else self.finder
        # Voters cannot be removed from a state afterwards, since that changes the quorums.
        sizes = [next(finder.sizes()), size] if voters_of(self._model) else [size]
        with suppress(OutOfTime):
            for one in sizes:
                if found := finder.step(obligation, query, one, allowance(GROUNDING)):
                    return found
        return None

    # --- one query ----------------------------------------------------------------------------

    def _claims_first(self, names: Sequence[str]) -> list[Obligation]:
        open_ = [self._obligations[goal] for _, goal in self._open_goals(names)]
        return [one for one in open_ if one.name not in self.candidates] or open_

    def _in_doubt(self) -> list[Obligation]:
        """Return what is open of the last obligation that needed further guesses, and of these."""
        if (key := self._doubted) is None or not self._is_done(key):
            return [] if key is None else [self._obligations[key]]
        guesses = [name for name in sorted(self._cores[key]) if name in self._guesses]
        needed = reached(guesses, lambda name: self._guesses.intersection(self._used(name)))
        return [self._obligations[goal] for _, goal in self._open_goals(sorted(needed))]

    def _due(self, open_: Sequence[Obligation]) -> list[Obligation]:
        """Return those of the next action."""
        actions = self._actions
        due = {_name(one.action) for one in open_}
        turns = [n for n, action in enumerate(actions) if _name(action) in due]

        def rank(n: int) -> tuple[bool, bool, bool, bool, int]:
            action = actions[n]
            is_late = action is not None and _is_late_effect(self._model, action)
            return n > 0, _name(action) not in self._first, is_late, n <= self._turn, n

        self._turn = min(turns, key=rank)
        return [one for one in open_ if one.action is actions[self._turn]]

    def _ask(
        self, obligations: Sequence[Obligation], end: Deadline, work: float
    ) -> list[Obligation]:
        """Return the obligations that fail, and note the core of the others."""
        size, query = self.finder.small, self._query(obligations)
        self._ever_needed.update(query.goals)
        assert size is not None
        outcome = Outcome([], None)
        with suppress(OutOfTime):
            queries = self.finder.instance(size, end.after_work(GROUNDING))
            queries.read(query, end.after_work(GROUNDING))
            begun = meter().done
            outcome = queries.ask(query, end.after_work(work), self.candidates)
            self._solving += 0.0 if outcome.broken else meter().done - begun
        # Once the time is over, the pool may have held back a candidate.
        if self._takes_more(obligations, outcome, size) or end.seconds_left <= 0:
            return []
        if outcome.core is not None or not outcome.broken:
            kept = {one.key for one in obligations if one.name not in outcome.broken}
            self._cores.update(dict.fromkeys(kept, outcome.core or frozenset()))
            self._tried |= dict.fromkeys(kept, work if outcome.core is None else inf)
        own = {one.name: one for one in obligations}
        broken = [own.get(n) or Obligation("preserved", n, query.action) for n in outcome.broken]
        self._obligations.update((one.key, one) for one in broken)
        self._sizes.update((one.key, size) for one in broken)
        return broken

    def _takes_more(self, obligations: Sequence[Obligation], outcome: Outcome, size: Size) -> bool:
        """If a claim is broken, return whether new candidates may exclude the step."""
        claims = (one for one in obligations if one.name not in self.candidates)
        broken = next((one for one in claims if one.name in outcome.broken), None)
        known = {*self.candidates}
        if broken is None or not self.grow(self._missed(size)):
            return False
        self._solving = 0.0
        if known:
            self._doubted = broken.key
            self._cores.pop(broken.key, None)
            self._guesses |= self.candidates.keys() - known
        return True

    def _missed(self, size: Size) -> set[str]:
        """Return the dropped candidates that a core has used, or that exclude the last step."""
        dropped = {name: self._formulas[name] for name in self.broken_by}
        false = self.finder.instance(size, Deadline(None)).false_ones(dropped)
        return false | (self._ever_needed & dropped.keys())

    def grow(self, missed: Collection[str] = ()) -> bool:
        """Take further candidates from the pool, and return whether there are any."""
        if more := self._pool.more(missed) if self._pool else ():
            self.add(more)
            self.dropped -= self.broken_by.keys()
            self.broken_by.clear()
            self.blamed.clear()
            while self.failed:
                self._cores.pop(self.failed.popitem()[0], None)
        return bool(more)

    def _query(self, obligations: Sequence[Obligation]) -> Query:
        action = obligations[0].action
        asserted = {one.name: one.formula for one in (action.assertions if action else ())}
        goals = {
            one.name: asserted.get(one.name) or self._formulas[one.name] for one in obligations
        }
        hypotheses = {n: formula for n, formula in self._formulas.items() if n not in self.dropped}
        return Query(action, goals, hypotheses, reserve=self.candidates.keys() - self._needed)

    # --- the loop -----------------------------------------------------------------------------

    def _add_goal(self, obligation: Obligation) -> None:
        self._obligations[obligation.key] = obligation
        self._goals.setdefault(obligation.name, []).append(obligation.key)

    def _goals_of(self, claim: str) -> list[Key]:
        if claim not in self._goals and claim in self._formulas:
            read = symbols_of(self._formulas[claim])
            self._add_goal(Obligation("initial", claim, None))
            for action, changed in self._changed:
                if not changed.isdisjoint(read):
                    self._add_goal(Obligation("preserved", claim, action))
        return self._goals.get(claim, [])

    def _core_of(self, goal: Key) -> frozenset[str] | None:
        return self._cores.get(goal)

    def _is_dropped(self, claim: str) -> bool:
        return claim in self.dropped

    def _is_done(self, goal: Key) -> bool:
        return (core := self._cores.get(goal)) is not None and core.isdisjoint(self.dropped)

    def _used(self, claim: str) -> list[str]:
        cores = {self._cores[goal] for goal in self._goals_of(claim) if self._is_done(goal)}
        return sorted(frozenset[str]().union(*cores))

    def _give_up(self, claim: str, goal: Key) -> None:
        """Drop a candidate, unless it only restates a claim that fails.

        Suppose that an outline says `dead(cert)` before `Ca.revoke(cert)`, and some step revives a
        certificate. Without the same fact for delayed calls, every claim about revocation would
        fail too, and hide the one fault. With it, the report calls these claims blocked.
        """
        obligation = self._obligations[goal]
        restated = self._pool.restated(claim) if self._pool and claim in self.candidates else ()
        if blamed := sorted(self.failing.intersection(restated)):
            self.blamed[claim] = blamed[0]
        if claim in self.candidates and not blamed:
            self.dropped.add(claim)
            self.broken_by[claim] = obligation
        else:
            self.failed[goal] = obligation
            self._cores[goal] = frozenset()
            self._tried[goal] = inf


def _name(action: Action | None) -> str | None:
    return None if action is None else action.name


def _is_late_effect(model: Model, action: Action) -> bool:
    trigger = action.trigger
    return isinstance(trigger, Requested) and any(s.lands == trigger.request for s in model.calls)
