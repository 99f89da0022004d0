"""Houdini on demand: proving some claims with those candidate lemmas that their proofs need.

An obligation is tried with the candidates assumed. Those in its unsat core become claims too. See
`fixpoint` for the loop.

The prover is slow to give up on a false obligation, so it gets only those that no step of the small
instance breaks; see `in_instance`. The work goes breadth first, by `Pass`. If all passes leave an
obligation open, larger instances are asked. If they have no step either, the prover is *stuck*.

The result is no verdict. The proofs go into the cache, where the verification of the model with the
needed candidates finds them.
"""

import time
from collections.abc import Callable, Iterable, Iterator, Sequence, Set
from enum import IntEnum
from functools import cached_property, partial
from typing import Final

from msgspec import structs

from accordant.cache import RunCache
from accordant.deadline import Deadline
from accordant.model.system import Axiom, Model
from accordant.model.term import size_of
from accordant.prove import VerifyOptions
from accordant.prove.goals import Goal
from accordant.prove.hypotheses import generator_of
from accordant.prove.lemmas.fixpoint import Fixpoint, reached
from accordant.prove.lemmas.in_instance import InInstance
from accordant.prove.obligations import (
    Context,
    CounterexampleFinder,
    Effort,
    Seals,
    Theory,
    total_digest,
)
from accordant.stopwatch import note_proof
from accordant.verdict import Obligation
lazy from accordant.prove.solvers import Prover

Offers = Callable[[Obligation], Iterable[Set[str]]]
"""Gives the candidates for an obligation, in groups: the most reliable ones first."""

type _Attempt = Callable[[Set[str]], frozenset[str] | None]
"""Tries one goal with some candidates. It gives the names of what a proof uses, or None."""

_HUGE: Final = 200_000
"""A task with more terms takes minutes to translate, for each set of candidates."""

_MANY: Final = 100
"""Among more candidates than this, no others are tried in place of those in a core."""


class Pass(IntEnum):
    """How an obligation is tried. Most follow at once, from their own property or needed ones."""

    OBVIOUS = 1
    INSTANCE = 2
    LIGHT = 3
    INSTANCE_AGAIN = 4
    MINIMAL = 5
    NORMAL = 6


_QUERIES: Final = {Pass.INSTANCE: 0.3, Pass.INSTANCE_AGAIN: 4.0}
"""The work for a query of the small instance. Where E-matching fails, a step is likely."""


class OnDemand(Fixpoint[str, Goal]):
    """The selection among the `candidates`, which are properties of one model. Of several that
    would do, the one nearest to the obligation is taken, and then the earliest.

    `stuck` are the obligations of claims that are not proved and have no failing step. The
    candidates of which that is so are `undecided`.
    """

    def __init__(
        self,
        model: Model,
        facts: Sequence[Axiom],
        candidates: Sequence[str],
        offers: Offers,
        options: VerifyOptions,
        instance: InInstance,
        avoided: Set[str] = frozenset(),
    ) -> None:
        """The `avoided` candidates are offered last, even if the instance has used them."""
        self._avoided = avoided
        self._work = generator_of(model, facts, counted=True)(None)
        self._light = self._work.light
        self._candidates = {name: position for position, name in enumerate(candidates, 1)}
        self._offers = offers
        self._instance = instance
        self._cache = options.cache or RunCache(None)
        self._seed = options.seed
        self._ends_at_step = options.ends_at_step
        self._larger = options.counterexample_seconds
        self._properties = self._work.names
        self._claims = frozenset(one.name for one in model.properties)
        """The same without the invariants of the prover's encoding, which it always gets."""
        self._goals: dict[str, list[Goal]] = {}
        for goal in self._work.goals:
            self._goals.setdefault(goal.obligation.name, []).append(goal)
        self._uses: dict[Goal, list[str]] = {}
        """The claims that each proof depends on. A goal that was given up depends on none."""
        self._passes: dict[Goal, Pass] = {}
        self.has_ended = False
        self.stuck: list[Obligation] = []
        self.undecided: set[str] = set()

    def select(
        self,
        roots: Sequence[str],
        deadline: Deadline,
        progress: Callable[[str], None] = lambda activity: None,
        *,
        is_trial: bool = False,
    ) -> set[str]:
        """Prove some claims as far as possible; return the needed candidates.

        They are proved from each other and the claims, but for those that a stuck obligation needs
        in the instance. A trial ends at the first obligation that cannot be proved.
        """
        instance, is_stopped = self._instance, False
        failures, pool = len(instance.failed), len(instance.candidates)

        def attempt(claims: Sequence[str]) -> Iterator[tuple[str, Goal]]:
            nonlocal is_stopped
            needed = {*claims}
            due, goals = self._due(claims)
            progress("selecting the derived lemmas that the proof needs")
            if work := _QUERIES.get(due):
                action = goals[0].obligation.key[2]
                own = [goal for goal in goals if goal.obligation.key[2] == action]
                instance.ask([goal.obligation for goal in own], needed, deadline, work)
                asked = (goal for goal in own if instance.is_asked(goal.obligation, work))
                self._passes.update(dict.fromkeys(asked, Pass(due + 1)))
                goals = []
            for goal in goals:
                seconds = time.process_time()
                if goal.obligation.key in instance.failed:
                    self._uses[goal] = []
                elif (uses := self._prove(goal, due, needed, deadline)) is not None:
                    note_proof(goal.obligation.key, time.process_time() - seconds)
                    self._uses[goal] = sorted(uses)
                    needed |= uses
                elif due is not Pass.NORMAL:
                    self._passes[goal] = Pass(due + 1)
                elif is_trial or deadline.remaining <= 0:
                    is_stopped = True
                elif not instance.fails_in_larger(
                    goal.obligation, deadline.after_work(self._larger)
                ):
                    yield goal.obligation.name, goal
            has_failed = self._ends_at_step and (
                len(instance.failed) > failures or bool(self.stuck)
            )
            is_stopped |= has_failed or deadline.remaining <= 0 or len(instance.candidates) > pool

        self.has_ended = self._settle(partial(self._needed_for, roots), attempt, lambda: is_stopped)
        return self._candidates.keys() & reached(roots, self._hoped_for)

    def blocked(self, roots: Sequence[str]) -> list[str]:
        """Return those of some claims that have not failed, but whose proofs use one that has."""
        failing = self._instance.failing
        own = (name for name in roots if name not in failing)
        return [name for name in own if not failing.isdisjoint(self._needed_for([name]))]

    @property
    def dropped(self) -> set[str]:
        """The candidates that the prover no longer assumes."""
        return self._instance.dropped | self.undecided

    @property
    def failed(self) -> list[Obligation]:
        """The obligations of claims that a step breaks, or at which the prover is stuck."""
        return [*self._instance.failed.values(), *self.stuck]

    @property
    def is_complete(self) -> bool:
        """Whether the claims are proved."""
        return self.has_ended and not self.failed

    def _hoped_for(self, claim: str) -> list[str]:
        """Return what the proofs of a claim use, and what its other goals use in the instance."""
        goals = self._goals_of(claim)
        open_ = (g.obligation for g in goals if not self._is_done(g) or g.obligation in self.stuck)
        hoped = frozenset[str]().union(*map(self._instance.core, open_))
        return [*{*self._used(claim), *(hoped & self._properties)}]

    # --- the agenda ---------------------------------------------------------------------------

    def _goals_of(self, claim: str) -> list[Goal]:
        return self._goals.get(claim, [])

    def _core_of(self, goal: Goal) -> list[str] | None:
        return self._uses.get(goal)

    def _is_dropped(self, claim: str) -> bool:
        return claim in self._instance.dropped or claim in self.undecided

    def _due(self, needed: Iterable[str]) -> tuple[Pass, list[Goal]]:
        """Return the earliest pass for which goals of some claims wait, and these goals.

        In the last pass the candidates come first, the latest ones leading: a long proof of a claim
        is wasted if a lemma in it is dropped.
        """
        goals = [goal for _, goal in self._open_goals(needed)]
        for goal in goals:
            if self._uses.pop(goal, None) is not None:  # it begins again with the cheapest attempt
                self._passes.pop(goal, None)
        due = min((self._passes.get(goal, Pass.OBVIOUS) for goal in goals), default=Pass.OBVIOUS)
        goals = [goal for goal in goals if self._passes.get(goal, Pass.OBVIOUS) is due]
        if due is not Pass.NORMAL:
            return due, goals
        lemmas = [goal for goal in goals if goal.obligation.name in self._candidates]
        return due, (lemmas[::-1] or goals)[:1]

    def _give_up(self, claim: str, goal: Goal) -> None:
        if claim in self._candidates and claim not in self._instance.blamed:
            self.undecided.add(claim)
        else:
            self._uses[goal] = []
            self.stuck.append(goal.obligation)

    # --- one goal -----------------------------------------------------------------------------

    def _prove(
        self, goal: Goal, due: Pass, needed: Set[str], end: Deadline
    ) -> frozenset[str] | None:
        """Try a goal in one pass. Candidates that are `needed` anyway cost nothing."""
        if not self.dropped.isdisjoint(goal.given):  # it assumes an assertion that has failed
            return None
        given = (self._candidates.keys() & needed) - self.dropped
        if due is Pass.OBVIOUS:
            core = self._obviously(goal, given, end)
        elif due is Pass.LIGHT:
            core = self._lightly(goal, given, end)
        elif (core := self._stored(goal, given)) is None and not _is_huge(goal):
            core = self._by_prover(goal, given, due, end)
        return None if core is None else (core & self._properties).union(goal.given)

    def _relevant(self, goal: Goal) -> frozenset[str]:
        """Return the claims and remaining candidates that can matter to a goal."""
        return self._light.relevant(goal, self._properties - self.dropped)

    def _obviously(self, goal: Goal, given: Set[str], end: Deadline) -> frozenset[str] | None:
        light, cache = self._light, self._cache
        usable = self._properties - self.dropped
        if (core := light.cached(goal, usable, cache)) is not None:
            return core
        if light.was_hard(goal, cache) and (core := self._stored(goal, given)) is not None:
            return core
        if (core := light.attempt(goal, usable & {goal.obligation.name}, end)) is None:
            core = self._matching(goal, end, given)
        if core is not None:
            light.store(goal, core, cache)
        return core

    def _matching(self, goal: Goal, end: Deadline, candidates: Set[str]) -> frozenset[str] | None:
        usable = (self._properties - self._candidates.keys()).union(candidates) - self.dropped
        return self._light.attempt(goal, self._light.relevant(goal, usable), end)

    def _lightly(self, goal: Goal, given: Set[str], end: Deadline) -> frozenset[str] | None:
        light, cache = self._light, self._cache
        written = self._properties - self._candidates.keys()
        attempt = partial(self._matching, goal, end)
        core = self._with_fewest(goal, given, attempt)
        if core is None:
            relevant = self._relevant(goal)
            if (core := light.prove(goal, relevant, end)) is None:
                return None
            core = self._shrunk(goal, core, given, relevant - written - given, attempt)
        light.store(goal, core, cache)
        return core

    def _by_prover(
        self, goal: Goal, given: Set[str], due: Pass, end: Deadline
    ) -> frozenset[str] | None:
        cores: dict[frozenset[str], frozenset[str]] = {}  # their digests, by their names

        def attempt(effort: Effort, candidates: Set[str]) -> frozenset[str] | None:
            usable = (self._properties - self._candidates.keys() - self.dropped) | candidates
            without = self._claims - self._light.relevant(goal, usable)
            failed = self._cache.failures(goal.task.digest)
            finding = self._prover.prove(goal.task, effort, (), end, without, failed)
            if finding.status != "unsat":
                return None
            cores[names := self._names(finding.core, given)] = finding.core
            return names

        briefly = partial(attempt, "minimal")
        if due is Pass.MINIMAL:
            core = self._with_fewest(goal, given, briefly)
        else:
            live = self._candidates.keys() & self._relevant(goal)
            # The candidates that the instance did not need mostly mislead.
            likely = given | (live & self._instance.core(goal.obligation))
            core = attempt("normal", likely)
            if (
                core is None
                and not live <= likely
                and (core := attempt("normal", live)) is not None
            ):
                core = self._shrunk(goal, core, given, live - given, briefly)
        if core is not None:
            self._cache.store(goal.task.digest, cores[core], self._seals.of(goal.task))
            self._light.note_hard(goal, self._cache)
        return core

    def _with_fewest(self, goal: Goal, given: Set[str], attempt: _Attempt) -> frozenset[str] | None:
        """Return a proof with the `given` candidates, and as few others as will do."""
        for offered in self._offered(goal, given):
            if (core := attempt(given | offered)) is not None:
                return self._shrunk(goal, core, given, offered, attempt)
        return None

    def _offered(self, goal: Goal, given: Set[str]) -> Iterator[set[str]]:
        """Yield ever more of the candidates that are near a goal, besides the `given` ones."""
        offered: set[str] = set()
        yield offered
        relevant = self._candidates.keys() & self._relevant(goal)
        others = relevant - given if goal.inductive else set()
        if offered := others & self._instance.core(goal.obligation) - self._avoided:
            yield offered
        for group in self._offers(goal.obligation):
            new = (others & group) - offered
            if near := {name for name in new if self._light.distance(goal, name) <= 1}:
                offered = offered | near
                yield offered

    def _shrunk(
        self,
        goal: Goal,
        core: frozenset[str],
        given: Set[str],
        offered: Set[str],
        attempt: _Attempt,
    ) -> frozenset[str]:
        """Return a core in which each new candidate is replaced by cheaper ones, if it can be."""
        kept = {*given}
        prices = {n: (self._light.distance(goal, n), self._candidates[n]) for n in offered}
        while new := (core & offered) - kept:
            last = max(new, key=prices.__getitem__)
            earlier = {name for name in offered if prices[name] < prices[last]}
            if len(offered) > _MANY:
                earlier &= new
            if not earlier or (found := attempt(kept | earlier)) is None:
                kept.add(last)
            else:
                core = found
        return core

    # --- the prover, whose cores are digests --------------------------------------------------

    @cached_property
    def _prover(self) -> Prover:
        return Prover(Theory.of(self._work), self._seed)

    @cached_property
    def _seals(self) -> Seals:
        return Seals(Theory.of(self._work))

    def _stored(self, goal: Goal, given: Set[str]) -> frozenset[str] | None:
        """Return what the prover's stored proof of a goal uses, if there is one."""
        task, work = goal.task, self._work
        if task.is_unchanged:
            return frozenset()
        digests = {*(axiom.digest for axiom in work.axioms), *map(total_digest, work.total)}
        if task.inductive:
            digests.update(one.digest for one in work.properties if one.name not in self.dropped)
        core = self._cache.find(task.digest, digests, self._seals.of(task))
        return None if core is None else self._names(core, given)

    def _names(self, core: Set[str], given: Set[str]) -> frozenset[str]:
        """Return the properties of a core. Of equal ones, one that is needed anyway is taken."""

        def price(name: str) -> int:
            return 0 if name in given else self._candidates.get(name, -1)

        same: dict[str, list[str]] = {}
        for one in self._work.properties:
            if one.digest in core and one.name not in self.dropped:
                same.setdefault(one.digest, []).append(one.name)
        return frozenset(min(sorted(names), key=price) for names in same.values())


def _is_huge(goal: Goal) -> bool:
    return sum(map(size_of, goal.task.formulas)) > _HUGE


def on_demand(
    model: Model,
    facts: Sequence[Axiom],
    candidates: Sequence[str],
    offers: Offers,
    options: VerifyOptions,
) -> OnDemand:
    """Return the selection among some properties of a model, where no others can be derived."""
    claims = tuple(one for one in model.properties if one.name not in candidates)
    finder = CounterexampleFinder(
        Context(structs.replace(model, properties=claims), claims, (*facts,))
    )
    instance = InInstance(finder, (one for one in model.properties if one.name in candidates))
    return OnDemand(model, facts, candidates, offers, options, instance)
