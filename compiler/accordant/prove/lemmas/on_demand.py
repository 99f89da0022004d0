"""Houdini on demand: proving some claims with those candidate lemmas that their proofs need.

An obligation is tried with the candidates assumed. Those in its unsat core become claims too. See
`fixpoint` for the loop.

The work goes breadth first, by `Pass`. No obligation enters a pass while another waits for an
earlier one. So within a second or two, each obligation of the claims is known to hold if some
candidates do, to fail with all of them, or to be hard.

Within a pass, what is most likely to fail comes first: the claims, then the doubtful candidates,
then the reliable ones. When a claim fails, the caller looks for the state that shows it. Only
a candidate that is false in that state can help, so only those are taken from the *reserve*. If
there is none, the failure is final.

A hurried run first asks whether the claims follow if the candidates that hold in some samples are
assumed. It proves only the candidates of claims for which that succeeds, and postpones the rest.

The result is no verdict. The proofs go into the cache, where the verification of the model with the
needed candidates finds them.
"""

import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from enum import IntEnum
from functools import cached_property, partial
from math import inf
from typing import Final, Literal

from accordant.cache import RunCache, key_of
from accordant.deadline import Deadline, meter
from accordant.model.system import Axiom, Model
from accordant.prove.cache_keys import Seals
from accordant.prove.effort.policy import QUICK_PATIENCE
from accordant.prove.findings import Findings
from accordant.prove.goals import Goal
from accordant.prove.hypotheses.used_assumptions import generator_of
from accordant.prove.lemmas.fixpoint import Fixpoint, reached
from accordant.prove.obligations import total_digest
from accordant.prove.options import VerifyOptions
from accordant.prove.theory import Effort, Theory
from accordant.stopwatch import note_proof
from accordant.verdict import Key, Obligation
lazy from accordant.prove.solvers.prover import Prover

Offers = Callable[[Obligation], Iterable[Set[str]]]
"""Gives the candidates for an obligation, in groups: the most reliable ones first."""

type Examine = Callable[[Obligation, Set[str]], Set[str] | None]
"""Looks for a step that breaks an obligation although some properties hold before it. It gives the
candidates that are false in that state, or None if it has found no step."""

type Sample = Callable[[Set[str]], Set[str]]
"""Gives those of some candidates that are false in a state that a short search reaches."""

type _Attempt = Callable[[Set[str]], frozenset[str] | None]
"""Tries one goal with some candidates. It gives the names of what a proof uses, or None."""

type _Result = frozenset[str] | Literal["fails", "open"]
"""The names of what a proof uses; or that no candidates help; or that a later pass must decide."""

_MANY: Final = 100
"""Among more candidates than this, no others are tried in place of those in a core."""

_FEW_CLAIMS: Final = 6
"""A quick round that is stuck still gives so many hard claims to the prover."""

_BEFORE_GLANCE: Final = 0.6
"""The work for a hard claim in a quick round, before a look for a step and the `deep` effort."""

_WRONG_GUESSES: Final = 1.5
"""In a hurried run, the work for further candidates that fail. Then no others are taken."""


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
        findings: Findings | None = None,
        restated: Mapping[str, Sequence[str]] = {},
        reserve: Set[str] = frozenset(),
    ) -> None:
        """`restated` has the claims that a candidate says again, such as for a delayed call.

        The candidates in `reserve` are not offered to the claims until a state shows their use.
        """
        self._further = frozenset(reserve)
        self.reserve = {*reserve}
        self._with_reserve: set[Goal] = set()
        """The goals of claims that may use all of it, since no state is known for them."""
        self._retried: set[Goal] = set()
        """The goals that get the prover in any round: claims with other candidates, and these."""
        self._undecided: set[str] = set()
        """The claims for which a hurried run has no patience left."""
        self._sampled: set[str] = set()
        self._wrong_guesses = _WRONG_GUESSES
        self._dropped_at: set[Key] = set()
        """The obligations at which candidates were dropped, here or in the `resume`d selection."""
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
        self._findings = findings or Findings()
        self._policy = options.policy
        self._policy.share_failures(self._light)
        self._patience = self._policy.patience
        self._properties = self._work.names
        self._claims = frozenset(one.name for one in model.properties)
        """The same without the invariants of the prover's encoding, which it always gets."""
        self._goals: dict[str, list[Goal]] = {}
        for goal in self._work.goals:
            self._goals.setdefault(goal.obligation.name, []).append(goal)
        self._uses: dict[Goal, list[str]] = {}
        """The claims that each proof depends on. A goal that has failed depends on none."""
        self._passes: dict[Goal, Pass] = {}
        self._ended = False
        self.ends_at_failure = False
        """Whether the first claim that fails ends the selection, since another will `resume` it."""
        self._has_hard_proof = False
        self._examine: Examine = lambda obligation, assumed: None
        self.dropped: set[str] = set()
        self.failed: list[Obligation] = []
        self.postponed: set[str] = set()
        """The needed candidates that are not proved, since all claims that use them are blocked."""

    def resume(self, earlier: OnDemand) -> None:
        """Take over the proofs of a selection for the same claims with fewer candidates."""
        failed = {obligation.key for obligation in earlier.failed}
        proofs = {goal.obligation.key: uses for goal, uses in earlier._uses.items()}
        for goal in self._work.goals:
            key = goal.obligation.key
            if key in proofs and key not in failed and self._properties.issuperset(proofs[key]):
                self._uses[goal] = proofs[key]
        self._dropped_at = {*earlier._dropped_at}

    def select(
        self,
        roots: Sequence[str],
        deadline: Deadline,
        progress: Callable[[str], None],
        examine: Examine = lambda obligation, assumed: None,
        sample: Sample = lambda names: frozenset(),
    ) -> set[str]:
        """Prove some claims as far as possible; return the needed candidates.

        They are proved from each other and the claims, unless they are `blamed` or `postponed`. The
        work of `examine` counts against no budget here. If it finds a bug, the selection ends.
        """
        start = meter().done
        self._patience = max(self._policy.patience, QUICK_PATIENCE)
        self._examine = examine
        is_stopped = False

        def attempt(claims: Sequence[str]) -> Iterator[tuple[str, Goal]]:
            nonlocal is_stopped, start
            needed = {*claims}
            due, goals = self._due(dict.fromkeys(claims))
            is_guessing = any(goal.obligation.name in self._further for goal in goals)
            is_doubtful = due is not Pass.LIGHT or bool(self.failed) or is_guessing
            if is_doubtful and self._drops_sampled(roots, sample):
                return
            needed.update(self._needed_for(roots))
            for goal in goals:
                name = goal.obligation.name
                if name in self.dropped:
                    continue
                progress("selecting the derived lemmas that the proof needs")
                is_spent = self._patience <= 0 and (goal not in self._retried or bool(self.failed))
                if due is not Pass.LIGHT and (is_spent or self._is_stuck(goals)):
                    is_stopped = name in self._candidates or not self._policy.is_hurried
                    hard = (
                        one for one, _ in self._open_goals(claims) if one not in self._candidates
                    )
                    self._undecided.update([] if is_stopped else hard)
                    return
                begun = meter().done
                seconds = time.process_time()
                result = self._prove(goal, due, needed, deadline)
                self._count(goal, due, result, meter().done - begun)
                if isinstance(result, frozenset):
                    note_proof(goal.obligation.key, time.process_time() - seconds)
                    self._uses[goal] = sorted(result)
                    # What a hard claim lacked is likely to need the prover too.
                    if goal in self._retried and self._policy.is_too_hard(self._light.label(goal)):
                        self._retried.update(one for _, one in self._open_goals(result - needed))
                    needed |= result
                    self.reserve -= result
                elif deadline.remaining <= 0:  # it was cut short, so its failure means nothing
                    is_stopped = True
                    return
                elif result == "open" and not self._is_spared(goal, Pass(due + 1)):
                    self._passes[goal] = Pass(due + 1)
                elif name in self._candidates:
                    yield name, goal
                    if name in self._further and self._policy.is_hurried:
                        self._count_wrong_guess(meter().done - begun, roots)
                    return  # the claims that used it come first
                elif self.ends_at_failure:
                    is_stopped = True
                    yield name, goal
                    return
                else:
                    paused = meter().done
                    is_final = not self._takes_from_reserve(goal)
                    start += meter().done - paused
                    if is_final:
                        yield name, goal
                        left = self._policy.patience_after_failure(
                            meter().done - start, is_light=due is Pass.LIGHT
                        )
                        self._patience = min(self._patience, left)

        agenda = partial(self._agenda, roots)
        self._ended = self._settle(agenda, attempt, lambda: is_stopped)
        while self._ended and self.failed and self._drops_sampled(roots, sample):
            self._ended = self._settle(agenda, attempt, lambda: is_stopped)
        self._ended &= not self._undecided
        used = {*self._needed_for(roots)}
        waiting = (used & self._candidates.keys()) - self._hopeful(roots)
        open_ = self._open_goals(waiting if self._policy.is_hurried else ())
        self.postponed = {name for name, _ in open_}
        given = (used - self._candidates.keys()) | self.postponed
        proved = self._inductive(used & self._candidates.keys(), given)
        return {*proved} | self.postponed | (used & self.blamed.keys())

    def _takes_from_reserve(self, goal: Goal) -> bool:
        """Give a claim's failed goal further candidates, if there are any that can help."""
        if (false := self._examine(goal.obligation, self._usable(goal))) is None:
            relevant = self._light.relevant(goal, self._properties - self.dropped)
            if goal in self._with_reserve or relevant.isdisjoint(self.reserve):
                return False
            self._with_reserve.add(goal)
        elif (self.reserve - self.dropped).isdisjoint(false):
            return False
        else:
            self.reserve -= false
            self._retried.add(goal)
            self._policy.refund(goal.obligation.key)
        self._reopen([goal])
        return True

    def require(self, names: Set[str]) -> None:
        """Treat some dropped candidates as claims that have to be proved, and that may be used."""
        self.dropped -= names
        self._candidates = {n: at for n, at in self._candidates.items() if n not in names}
        failed = {obligation.key for obligation in self.failed}
        goals = [goal for goal in self._uses if goal.obligation.key in failed]
        again = [goal for goal in goals if not names.isdisjoint(self._relevant(goal))]
        self._reopen(again)
        self.failed = [goal.obligation for goal in goals if goal not in again]

    def blocked(self, roots: Sequence[str]) -> list[str]:
        """Return those of some claims that have not failed, but whose proofs use one that has."""
        hopeful, failing = self._hopeful(roots), self.failing
        return [name for name in roots if name not in hopeful and name not in failing]

    @property
    def assumed(self) -> set[str]:
        """What the proofs so far use."""
        return {name for uses in self._uses.values() for name in uses}

    @property
    def failing(self) -> set[str]:
        """The claims that have failed, or were left undecided."""
        return {obligation.name for obligation in self.failed} | self._undecided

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
            self._policy.refund(goal.obligation.key)
            if not self.failed:
                self._patience = max(self._patience, self._policy.patience)
        elif due is not Pass.LIGHT:
            self._patience -= work
            is_final = due is Pass.NORMAL and goal.obligation.name not in self._candidates
            self._policy.charge(goal.obligation.key, work, is_long=is_final)
            if due is Pass.NORMAL:
                self._retried.discard(goal)
                self._policy.note_too_hard(self._light.label(goal))

    def _count_wrong_guess(self, work: float, roots: Sequence[str]) -> None:
        """Count the work of a further candidate that has failed, and close the reserve at last."""
        self._wrong_guesses -= work
        if self._wrong_guesses <= 0:
            self.dropped |= self._further.difference(self._needed_for(roots))

    def _drops_sampled(self, roots: Sequence[str], sample: Sample) -> bool:
        """Drop the assumed candidates that a sample refutes, and return whether there are any.

        That pays only in a hurried run, or for the further candidates, of which many are false.
        """
        if not (self._policy.is_hurried or self._further):
            return False
        assumed = (name for name in self._needed_for(roots) if name in self._candidates)
        # A restatement has to fail at a step, which tells whose fault that is.
        doubtful = (name for name in assumed if not self._restated.get(name))
        new = {name for name, _ in self._open_goals(doubtful)} - self._sampled
        self._sampled |= new
        false = sample(new) if new else frozenset[str]()
        self.dropped |= false
        self._reopen([goal for goal, uses in self._uses.items() if not false.isdisjoint(uses)])
        return bool(false)

    def _is_stuck(self, goals: Sequence[Goal]) -> bool:
        """Whether a quick round is stuck, with too many hard claims to end in a proof."""
        claims = {goal.obligation.name for goal in goals} - self._candidates.keys()
        return self._policy.is_stuck and len(claims) > _FEW_CLAIMS

    def _is_spared(self, goal: Goal, due: Pass) -> bool:
        """Whether a goal fails without the prover. The reserve has too many guesses to try it."""
        if goal in self._retried and not self.failed:
            return False
        if self._policy.is_hurried and goal.obligation.name in self._further:
            return True
        is_too_hard = due is Pass.NORMAL and self._policy.is_too_hard(self._light.label(goal))
        return is_too_hard or self._may_fail_unconfirmed(goal)

    def _may_fail_unconfirmed(self, goal: Goal) -> bool:
        """Whether a goal may fail without the search for a model, or without the prover.

        That is so in a large quick round that can no longer end in a proof. The first failure of
        each claim is still confirmed, since the report shows it, and so is a reliable candidate's.
        A candidate that was dropped before the reserve came gets no second confirmation either.
        """
        if not self._policy.is_hurried:
            return False
        if goal.obligation.key in self._dropped_at:
            return True
        if not self.failed:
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

    def _agenda(self, roots: Sequence[str]) -> list[str]:
        """Return the needed claims and candidates, without those that can be postponed."""
        needed = self._needed_for(roots)
        if not self._policy.is_hurried:
            return needed
        claims = [n for n in needed if n not in self._candidates and n not in self._undecided]
        if any(self._open_goals(claims)):
            return claims
        hopeful = self._hopeful(roots)
        return [name for name in needed if name in hopeful or self._restated.get(name)]

    def _hopeful(self, roots: Sequence[str]) -> set[str]:
        """Return the claims whose proofs use none that is `failing`, and what these proofs use."""
        users: dict[str, list[str]] = {name: [] for name in self._needed_for(roots)}
        for name in users:
            for other in self._used(name):
                users[other].append(name)
        blocked = {*reached(self.failing & users.keys(), users.__getitem__)}
        return {*self._needed_for(root for root in roots if root not in blocked)}

    def _due(self, needed: Iterable[str]) -> tuple[Pass, list[Goal]]:
        """Return the earliest pass for which goals of some claims wait, and these goals.

        The claims get their first attempts first. In the last pass the candidates come first, the
        latest ones leading: a long proof of a claim is wasted if a lemma in it is dropped.
        """
        goals = [goal for _, goal in self._open_goals(needed)]
        suspects = self._findings.suspects
        for goal in goals:  # whether these hold decides whether to search for a bug first
            due = self._passes.get(goal, Pass.LIGHT)
            if goal.obligation.key in suspects and due is not Pass.NORMAL:
                return due, [goal]
        due = min((self._passes.get(goal, Pass.LIGHT) for goal in goals), default=Pass.LIGHT)
        goals = [goal for goal in goals if self._passes.get(goal, Pass.LIGHT) is due]
        lemmas = [goal for goal in goals if goal.obligation.name in self._candidates]
        claims = [goal for goal in goals if goal.obligation.name not in self._candidates]
        # A quick round may have only one long attempt that fails, so new goals go first there.
        is_reversed = due is Pass.NORMAL and self._policy.is_rationed
        claims.sort(key=lambda goal: goal.obligation.key not in suspects, reverse=is_reversed)
        if due is Pass.NORMAL:
            return due, (lemmas[::-1] or claims)[:1]
        again = [goal for goal in lemmas if goal.obligation.key in self._dropped_at]
        return due, claims or again or [*filter(self._is_guess, lemmas)] or lemmas

    def _give_up(self, claim: str, goal: Goal) -> None:
        if claim not in self._candidates:
            self._uses[goal] = []
            self.failed.append(goal.obligation)
        else:
            self.dropped.add(claim)
            self._dropped_at.add(goal.obligation.key)
            users = [user for user, uses in self._uses.items() if claim in uses]
            self._retried.update(u for u in users if u.obligation.name not in self._candidates)
            self._reopen(users)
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
        elif self._is_spared(goal, due):
            result = "fails"
        else:
            result = self._by_prover(goal, given, due, end)
        if isinstance(result, frozenset):
            uses = (result & self._properties).union(goal.given)
            return uses if uses.isdisjoint(self.dropped) else "fails"  # as after a false assertion
        is_cut = self._may_fail_unconfirmed(goal) or (
            due is not Pass.LIGHT and self._policy.is_hurried
        )
        if result == "fails" and end.remaining > 0 and not is_cut:
            self._light.note_failure(goal, self._relevant(goal), self._cache, self._way(goal))
        return result

    def _usable(self, goal: Goal) -> frozenset[str]:
        """Return the claims and remaining candidates that a goal may use."""
        remaining = self._properties - self.dropped
        if goal.obligation.name in self._candidates or goal in self._with_reserve:
            return remaining
        return remaining - self.reserve

    def _relevant(self, goal: Goal) -> frozenset[str]:
        """Return those of them that can matter to it."""
        return self._light.relevant(goal, self._usable(goal))

    def _way(self, goal: Goal) -> str:
        """Return what decides how hard a goal is tried. A later run that agrees repeats no failure.

        A failure is only a hint: the verification still tries each goal of a claim itself.
        """
        return f"{self._seed} {self._policy.name} {goal.obligation.name in self._candidates}"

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
            is_dispensable = goal.obligation.name in self._candidates or self._policy.trusts_models
            is_false = status == "probably sat" and is_dispensable
            if status != "unsat":
                return "fails" if status == "sat" or is_false else "open"
            core = self._shrunk(goal, core, given, usable - written - given, attempt)
        light.store(goal, core, cache)
        return core

    def _by_prover(self, goal: Goal, given: Set[str], due: Pass, end: Deadline) -> _Result:
        cores: dict[frozenset[str], frozenset[str]] = {}  # their digests, by their names

        def attempt(
            effort: Effort, candidates: Set[str], work: float = inf
        ) -> frozenset[str] | None:
            usable = (self._properties - self._candidates.keys() - self.dropped) | candidates
            without = self._claims - self._light.relevant(goal, usable)
            failed = self._cache.failures(goal.task.digest)
            finding = self._prover.prove(
                goal.task, effort, (), end.after_work(work), without, failed
            )
            if finding.status != "unsat":
                return None
            cores[names := self._names(finding.core, given)] = finding.core
            return names

        briefly = partial(attempt, "minimal")
        if due is Pass.MINIMAL:
            core = self._with_fewest(goal, given, briefly)
        else:
            live = self._candidates.keys() & self._relevant(goal)
            was_hard = self._policy.was_too_hard(self._light.label(goal))
            effort: Effort = "low" if was_hard else "normal"
            # Hard goals mostly need the same lemmas, and the other candidates only mislead.
            core = attempt(effort, given) if self._has_hard_proof else None
            if core is None and self._may_complete_round(goal) and not was_hard:
                core = attempt(effort, live, _BEFORE_GLANCE)
                if core is None and self._examine(goal.obligation, self._usable(goal)) is not None:
                    return "fails"
                core = attempt("deep", live) if core is None else core
            if (core := attempt(effort, live) if core is None else core) is not None:
                core = self._shrunk(goal, core, given, live - given, briefly)
            self._has_hard_proof |= core is not None
        if core is None:
            return "open" if due is Pass.MINIMAL else "fails"
        self._cache.store(goal.task.digest, cores[core], self._seals.of(goal.task))
        self._light.note_hard(goal, self._cache)
        return core

    def _may_complete_round(self, goal: Goal) -> bool:
        """Whether a goal is that of a claim, in a quick round in which none has failed yet."""
        is_claim = goal.obligation.name not in self._candidates
        return is_claim and self._policy.is_rationed and not self.failing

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
