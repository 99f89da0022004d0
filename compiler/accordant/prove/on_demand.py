"""Houdini on demand: proving some claims with those candidate lemmas that their proofs need.

An obligation is tried with the candidates assumed. Those in its unsat core become claims too. See
`fixpoint` for the loop.

The work goes breadth first, by `Pass`. No obligation enters a pass while another waits for an
earlier one. So within a second or two, each obligation of the claims is known to hold if some
candidates do, to fail with all of them, or to be hard.

The result is no verdict. The proofs go into the cache, where the verification of the model with the
needed candidates finds them.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from enum import IntEnum
from functools import cached_property, partial
from typing import TYPE_CHECKING, Final, Literal, TypeAlias

from accordant.cache import RunCache, key_of
from accordant.deadline import Deadline, meter
from accordant.model.system import Axiom, Model
from accordant.prove.assumed import generator_of
from accordant.prove.cache_keys import Seals
from accordant.prove.fixpoint import Fixpoint
from accordant.prove.goals import Goal
from accordant.prove.obligations import total_digest
from accordant.prove.options import VerifyOptions
from accordant.prove.quick_round import QUICK_PATIENCE
from accordant.prove.theory import Effort, Theory
from accordant.stopwatch import note_proof
from accordant.verdict import Obligation

if TYPE_CHECKING:
    from accordant.prove.prover import Prover

Offers = Callable[[Obligation], Iterable[Set[str]]]
"""Gives the candidates for an obligation, in groups: the most reliable ones first."""

_Attempt: TypeAlias = Callable[[Set[str]], frozenset[str] | None]
"""Tries one goal with some candidates. It gives the names of what a proof uses, or None."""

_Result: TypeAlias = frozenset[str] | Literal["fails", "open"]
"""The names of what a proof uses; or that no candidates help; or that a later pass must decide."""

_MANY: Final = 100
"""Among more candidates than this, no others are tried in place of those in a core."""

_FEW_CLAIMS: Final = 6
"""A quick round that is stuck still gives so many hard claims to the prover."""

_AFTER_FAILURE: Final = 4.0
"""Once a required claim has failed, the prover's further failures may take as much work as was done
before, and at least this. Light attempts cost so little that they all take place."""

_QUICK_RESERVE: Final = 0.5
"""The same in a large quick round, in place of both."""


class Pass(IntEnum):
    """How an obligation is tried: in the light encoding, or by the prover with some effort."""

    LIGHT = 1
    MINIMAL = 2
    NORMAL = 3


class OnDemand(Fixpoint[str, Goal]):
    """The selection among the `candidates`, which are properties of one model. Of several that
    would do, the one nearest to the obligation is taken, and then the earliest.

    `failed` are the obligations of other claims that no candidates help to prove.
    """

    def __init__(
        self,
        model: Model,
        facts: Sequence[Axiom],
        candidates: Sequence[str],
        offers: Offers,
        options: VerifyOptions,
        restated: Mapping[str, Sequence[str]] = {},
    ) -> None:
        """`restated` has the claims that a candidate says again, such as for a delayed call."""
        self._restated = restated
        self._broken_by: dict[str, str | None] = {}
        """The action that has broken each such candidate."""
        self.blamed: dict[str, str] = {}
        """The candidates that stay although they fail, each with the claim whose fault that is."""
        self._work = generator_of(model, facts, counted=True)(None)
        self._light = self._work.light
        self._candidates = {name: position for position, name in enumerate(candidates, 1)}
        self._offers = offers
        self._cache = options.cache or RunCache(None)
        self._seed = options.seed
        self._first = options.first
        self._options = options
        self._round = options.round
        if self._round is not None:
            self._light.join_round(self._round.failed_queries)
        self._patience = options.patience
        self._is_quick = options.quick
        self._properties = frozenset(one.name for one in self._work.properties)
        self._claims = frozenset(one.name for one in model.properties)
        """The same without the invariants of the prover's encoding, which it always gets."""
        self._goals: dict[str, list[Goal]] = {}
        for goal in self._work.goals:
            self._goals.setdefault(goal.obligation.name, []).append(goal)
        self._uses: dict[Goal, list[str]] = {}
        """The claims that each proof depends on. A goal that has failed depends on none."""
        self._passes: dict[Goal, Pass] = {}
        self._ended = False
        self.dropped: set[str] = set()
        self.failed: list[Obligation] = []

    def select(
        self,
        roots: Sequence[str],
        deadline: Deadline,
        progress: Callable[[str], None],
        on_failure: Callable[[], None] = lambda: None,
    ) -> set[str]:
        """Prove some claims as far as possible; return the needed candidates.

        They are proved from each other and the claims, unless they are `blamed`. `on_failure` is
        called after each of the `failed` obligations. Its work counts against no budget here.
        """
        start = meter().done
        self._patience = max(self._options.patience, QUICK_PATIENCE)
        is_stopped = False

        def attempt(claims: Sequence[str]) -> Iterator[tuple[str, Goal]]:
            nonlocal is_stopped, start
            needed = {*claims}
            due, goals = self._due(dict.fromkeys(claims))
            for goal in goals:
                name = goal.obligation.name
                if name in self.dropped:
                    continue
                progress("selecting the derived lemmas that the proof needs")
                if due is not Pass.LIGHT and (self._patience <= 0 or self._is_stuck(goals)):
                    is_stopped = True
                    return
                begun = meter().done
                seconds = time.process_time()
                result = self._prove(goal, due, needed, deadline)
                self._count(goal, due, result, meter().done - begun)
                if isinstance(result, frozenset):
                    note_proof(goal.obligation.key, time.process_time() - seconds)
                    self._uses[goal] = sorted(result)
                    needed |= result
                elif deadline.remaining <= 0:  # it was cut short, so its failure means nothing
                    is_stopped = True
                    return
                elif result == "open":
                    self._passes[goal] = Pass(due + 1)
                else:
                    yield name, goal
                    if name not in self._candidates:
                        self._patience = min(self._patience, self._after_failure(due, start))
                        paused = meter().done
                        on_failure()
                        start += meter().done - paused
                    elif due is not Pass.LIGHT:
                        return  # the claims that used it come first

        self._ended = self._settle(lambda: self._needed_for(roots), attempt, lambda: is_stopped)
        used = {*self._needed_for(roots)}
        proved = self._inductive(used & self._candidates.keys(), used - self._candidates.keys())
        return {*proved} | (used & self.blamed.keys())

    def require(self, names: Set[str]) -> None:
        """Treat some dropped candidates as claims that have to be proved, and that may be used."""
        self.dropped -= names
        self._candidates = {n: at for n, at in self._candidates.items() if n not in names}
        failed = {obligation.key for obligation in self.failed}
        goals = [goal for goal in self._uses if goal.obligation.key in failed]
        again = [goal for goal in goals if not names.isdisjoint(self._relevant(goal))]
        self._reopen(again)
        self.failed = [goal.obligation for goal in goals if goal not in again]

    @property
    def has_ended(self) -> bool:
        """Whether each obligation of the claims is proved from proved candidates, or has failed."""
        return self._ended

    @property
    def is_complete(self) -> bool:
        """Whether the claims are proved."""
        return not self.failed and self._ended

    def open_labels(self, roots: Sequence[str]) -> frozenset[str]:
        """Return digests of the goals of some claims that have failed or have no proof yet.

        A goal that is merely hard goes by its name and claim, since an edit of its step that leaves
        it undecided is no sign of a new bug.
        """
        failed = {obligation.key for obligation in self.failed}
        goals = (goal for name in roots for goal in self._goals.get(name, ()))
        open_ = (goal for goal in goals if goal not in self._uses or goal.obligation.key in failed)
        return frozenset(
            key_of(goal.obligation.key, goal.question.goal)
            if goal in self._passes
            else self._light.label(goal)
            for goal in open_
        )

    # --- the budget ---------------------------------------------------------------------------

    def _count(self, goal: Goal, due: Pass, result: _Result, work: float) -> None:
        """Count the work of an attempt against the patience."""
        if isinstance(result, frozenset):
            if self._round is not None:
                self._round.refund(goal.obligation.key)
                if not self.failed:
                    self._patience = max(self._patience, self._round.patience)
        elif due is not Pass.LIGHT:
            self._patience -= work
            if self._round is not None:
                is_final = due is Pass.NORMAL and goal.obligation.name not in self._candidates
                self._round.charge(goal.obligation.key, work, is_long=is_final)
                if due is Pass.NORMAL and self._options.is_hurried:
                    self._round.too_hard.add(self._light.label(goal))

    def _after_failure(self, due: Pass, start: float) -> float:
        """Return the most patience that is left when a required claim has failed in some pass."""
        if not self._options.is_hurried:
            return max(_AFTER_FAILURE, meter().done - start)
        return _QUICK_RESERVE if due is Pass.LIGHT else 0.0

    def _is_stuck(self, goals: Sequence[Goal]) -> bool:
        """Whether a quick round is stuck, with too many hard claims to end in a proof."""
        claims = {goal.obligation.name for goal in goals} - self._candidates.keys()
        return self._round is not None and self._round.is_stuck and len(claims) > _FEW_CLAIMS

    def _was_too_hard(self, goal: Goal) -> bool:
        return self._round is not None and self._light.label(goal) in self._round.too_hard

    def _may_fail_unconfirmed(self, goal: Goal) -> bool:
        """Whether a goal may fail without the search for a model, or without the prover.

        That is so in a large quick round that can no longer end in a proof. The first failure of
        each claim is still confirmed, since the report shows it, and so is a reliable candidate's.
        """
        if not (self._options.is_hurried and self.failed):
            return False
        name = goal.obligation.name
        if name in self._candidates:
            return self._is_guess(goal)
        return any(obligation.name == name for obligation in self.failed)

    def _is_guess(self, goal: Goal) -> bool:
        """Whether a goal is that of a candidate which may well be false."""
        reliable = next(iter(self._offers(goal.obligation)), ())
        return goal.obligation.name in self._candidates and goal.obligation.name not in reliable

    # --- the agenda ---------------------------------------------------------------------------

    def _goals_of(self, claim: str) -> list[Goal]:
        return self._goals.get(claim, [])

    def _core_of(self, goal: Goal) -> list[str] | None:
        return self._uses.get(goal)

    def _is_dropped(self, claim: str) -> bool:
        return claim in self.dropped

    def _due(self, needed: Iterable[str]) -> tuple[Pass, list[Goal]]:
        """Return the earliest pass for which goals of some claims wait, and these goals.

        The claims get their brief attempts first. In the last pass the candidates come first, the
        latest ones leading: a long proof of a claim is wasted if a lemma in it is dropped.
        """
        goals = [goal for _, goal in self._open_goals(needed)]
        due = min((self._passes.get(goal, Pass.LIGHT) for goal in goals), default=Pass.LIGHT)
        goals = [goal for goal in goals if self._passes.get(goal, Pass.LIGHT) is due]
        lemmas = [goal for goal in goals if goal.obligation.name in self._candidates]
        claims = [goal for goal in goals if goal.obligation.name not in self._candidates]
        # A quick round may have only one long attempt that fails, so new goals go first there.
        is_reversed = due is Pass.NORMAL and self._round is not None
        claims.sort(key=lambda goal: goal.obligation.key not in self._first, reverse=is_reversed)
        if due is Pass.NORMAL:
            return due, (lemmas[::-1] or claims)[:1]
        return due, claims or lemmas

    def _give_up(self, claim: str, goal: Goal) -> None:
        if claim not in self._candidates:
            self._uses[goal] = []
            self.failed.append(goal.obligation)
        else:
            self.dropped.add(claim)
            self._reopen([user for user, uses in self._uses.items() if claim in uses])
            if self._restated.get(claim):
                self._broken_by[claim] = _step(goal.obligation)
        self._keep_restatements()

    def _reopen(self, goals: Iterable[Goal]) -> None:
        for goal in goals:
            self._uses.pop(goal, None)
            self._passes.pop(goal, None)  # it begins again with the cheapest attempt

    def _keep_restatements(self) -> None:
        """Assume a candidate again if the same step breaks it and the claim that it restates.

        Suppose that an outline says `dead(cert)` before `Ca.revoke(cert)`, and some step revives a
        certificate. Without the same fact for delayed calls, every claim about revocation would
        fail too, and hide the one fault. With it, the report calls these claims blocked.
        """
        failures = {(one.name, _step(one)) for one in self.failed}
        for name, step in [*self._broken_by.items()]:
            claim = next((c for c in self._restated[name] if (c, step) in failures), None)
            if claim is None:
                continue
            del self._broken_by[name]
            self.blamed[name] = claim
            self.require({name})

    # --- one goal -----------------------------------------------------------------------------

    def _prove(self, goal: Goal, due: Pass, needed: Iterable[str], end: Deadline) -> _Result:
        """Try a goal in one pass. Candidates that are `needed` anyway cost nothing."""
        given = (self._candidates.keys() & set(needed)) - self.dropped
        result: _Result
        if due is Pass.LIGHT:
            result = self._lightly(goal, given, end)
        elif (stored := self._stored(goal, given)) is not None:
            result = stored
        elif self._may_fail_unconfirmed(goal) or (due is Pass.NORMAL and self._was_too_hard(goal)):
            result = "fails"
        else:
            result = self._by_prover(goal, given, due, end)
        if isinstance(result, frozenset):
            return (result & self._properties).union(goal.given)
        is_cut = self._may_fail_unconfirmed(goal) or (
            due is Pass.NORMAL and self._options.is_hurried
        )
        if result == "fails" and end.remaining > 0 and not is_cut:
            self._light.note_failure(goal, self._relevant(goal), self._cache, self._way(goal))
        return result

    def _relevant(self, goal: Goal) -> frozenset[str]:
        """Return the claims and remaining candidates that can matter to a goal."""
        return self._light.relevant(goal, self._properties - self.dropped)

    def _way(self, goal: Goal) -> str:
        """Return what decides how hard a goal is tried. A later run that agrees repeats no failure.

        A failure is only a hint: the verification still tries each goal of a claim itself.
        """
        return f"{self._seed} {self._is_quick} {goal.obligation.name in self._candidates}"

    def _lightly(self, goal: Goal, given: Set[str], end: Deadline) -> _Result:
        light, cache = self._light, self._cache
        written = self._properties - self._candidates.keys()
        usable = self._properties - self.dropped
        if (core := light.cached(goal, usable, cache)) is not None:
            return core
        if light.was_hard(goal, cache) and (core := self._stored(goal, given)) is not None:
            return core
        # Most obligations need only their own property, and no later attempt is as cheap.
        core = light.attempt(goal, usable & {goal.obligation.name}, end)
        if core is not None:
            light.store(goal, core, cache)
            return core
        usable = self._relevant(goal)
        if light.has_failed(goal, usable, cache, self._way(goal)):
            return "fails"

        def attempt(candidates: Set[str]) -> frozenset[str] | None:
            return light.attempt(goal, light.relevant(goal, usable & (written | candidates)), end)

        if self._may_fail_unconfirmed(goal) and light.seems_false(goal, usable, end):
            return "fails"
        if light.is_worthwhile:
            core = self._with_fewest(goal, given, attempt)
        if core is None:
            status, core = light.prove(goal, usable, end)
            # A claim gets the benefit of the doubt, unless the run is quick.
            is_dispensable = goal.obligation.name in self._candidates or self._is_quick
            is_false = status == "probably sat" and is_dispensable
            if status != "unsat":
                return "fails" if status == "sat" or is_false else "open"
            core = self._shrunk(goal, core, given, usable - written - given, attempt)
        light.store(goal, core, cache)
        return core

    def _by_prover(self, goal: Goal, given: Set[str], due: Pass, end: Deadline) -> _Result:
        cores: dict[frozenset[str], frozenset[str]] = {}  # their digests, by their names

        def attempt(effort: Effort, candidates: Set[str]) -> frozenset[str] | None:
            usable = (self._properties - self._candidates.keys()) | candidates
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
            was_hard = self._round is not None and self._round.was_too_hard(self._light.label(goal))
            if (core := attempt("low" if was_hard else "normal", live)) is not None:
                core = self._shrunk(goal, core, given, live - given, briefly)
        if core is None:
            return "open" if due is Pass.MINIMAL else "fails"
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
        from accordant.prove.prover import Prover  # loads Z3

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


def _step(obligation: Obligation) -> str | None:
    return None if obligation.action is None else obligation.action.name
