"""The written proof of an `eventually`: its obligations, and why one of them fails."""

import dataclasses
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from itertools import groupby, islice

from msgspec.structs import replace

from accordant.cache import Cache, RunCache, key_of
from accordant.cache.hints import NO_HINTS, Hints
from accordant.deadline import Deadline, time_left
from accordant.finite.domains import computed_sorts, has_computed_values
from accordant.heuristics import ReplayError, heuristic
from accordant.model.added_steps import Addition, Additions
from accordant.model.fairness import row_of
from accordant.model.liveness.additions import Extended, extended
from accordant.model.liveness_rule import reduced, step_name
from accordant.model.system import Axiom, Eventuality, Model, Property, Update
from accordant.model.term import (
    FALSE,
    Symbol,
    Term,
    conjunction,
    exists,
    forall,
    negation,
    symbols_of,
)
from accordant.prove.hypotheses import assumptions, work_of
from accordant.prove.obligations import Effort, Obligations
from accordant.prove.solving import Answer
from accordant.verdict import (
    Cause,
    LivenessProof,
    Obligation,
    ObligationResult,
    Proved,
    Reachable,
    Refuted,
    Unknown,
)
lazy from accordant.inference.derived import is_guarded, timer_facts
lazy from accordant.modelcheck.bugs import ViolationSearch
lazy from accordant.modelcheck.executions import with_arming
lazy from accordant.pipeline.proof.liveness.liveness_additions import AdditionSearch
lazy from accordant.pipeline.proof.liveness.saved_additions import save_additions, saved_additions
lazy from accordant.prove.obligations import Context, CounterexampleFinder

_ADDITIONS_SHARE = 0.5  # of the time that is left, for choosing additions
_COUNTEREXAMPLE_WORK = 10.0
_SHALLOW_WORK = 3.0  # with integers, before the solver's long attempts
_LIKELY_WORK = 3.0  # for another counterexample, which satisfies the derived lemmas
_WALK_WORK = 3.0  # for a random execution in which the goal is due, before the other engines


@dataclass(frozen=True)
class Tools:
    """How obligations are solved. `limit` gives each search its own deadline, so that a slow proof
    does not use up their time. The `cache`, the `seed` and the `hints` are those of `solve`.
    """

    solve: Callable[[Obligations, Effort], list[Answer]]
    limit: Callable[[], Deadline]
    cache: Cache | None
    seed: int
    hints: Hints = NO_HINTS


def prove(
    model: Model,
    claim: Eventuality,
    facts: Sequence[Axiom],
    tools: Tools,
    abstract: Model | None = None,
    unproved: Collection[str] = (),
) -> LivenessProof:
    """Check the proof of a claim. All properties and assertions of the model must be proved.

    The obligations are those of the `abstract` model if there is one, which `facts` are then about.
    They include those of the encoding's own invariants that are still `unproved`.
    """
    base = abstract or model
    own = next(one for one in base.eventualities if one.name == claim.name)
    found = _with_additions(base, own, facts, tools, unproved, derive=abstract is None)
    if not found.obligations:
        return found
    return _unless_vacuous(model, claim, replace(found, abstracted=abstract is not None), tools)


def prove_as_it_is(
    model: Model,
    claim: Eventuality,
    facts: Sequence[Axiom],
    tools: Tools,
    unproved: Collection[str],
) -> LivenessProof:
    """Check a proof that needs no additions, and whose failure needs no counterexample."""
    found = _Check(model, claim, Additions(), facts, tools, unproved, explains=False).result
    return _unless_vacuous(model, claim, found, tools) if found.obligations else found


def _unless_vacuous(
    model: Model, claim: Eventuality, proof: LivenessProof, tools: Tools
) -> LivenessProof:
    deadline, cache = tools.limit(), tools.cache or RunCache(None)
    key = key_of("is due", model.without_instances, claim)
    if cache.find(key, frozenset()) is not None:
        return proof
    if not is_ever_due(model, claim, deadline):
        late = " in time" if deadline.remaining <= 0 else ""
        return LivenessProof(reason=f"no execution was found{late} in which the goal is still due")
    cache.store(key, ())
    return proof


def _with_additions(
    model: Model,
    claim: Eventuality,
    facts: Sequence[Axiom],
    tools: Tools,
    unproved: Collection[str],
    *,
    derive: bool,
) -> LivenessProof:
    """Check a proof as it is written, and with additions if that fails.

    A proof about calls mostly needs them, so they are tried before the solver's long attempts.
    """
    for added in saved_additions(tools.hints, model, claim):
        if not (again := _Check(model, claim, added, facts, tools, unproved)).unproved:
            save_additions(tools.hints, added)
            return again.result
    timers = Additions(lemmas=_unstated(model, claim))
    written = _Check(model, claim, timers, facts, tools, unproved)
    if written.has_unproved_additions:
        written = _Check(model, claim, Additions(), facts, tools, unproved)
    if (not written.unproved or not model.calls) and written.result.obligations:
        return written.result
    cache = tools.cache or RunCache(None)
    deadline = Deadline(_ADDITIONS_SHARE * time_left())
    search = AdditionSearch(model, claim, facts, cache, tools.seed, deadline)
    added = search.run(written.unproved, derive=derive)
    if added == Additions():
        return written.result_with(search.likely)
    longer = _Check(model, claim, added, facts, tools, unproved, stepwise=search.has_failed)
    if longer.result.obligations:
        save_additions(tools.hints, added)
    # A written step that fails with more hypotheses has failed without them too.
    if longer.fails_at_an_addition and written.result.obligations:
        return written.result
    return longer.result_with(search.likely)


def _unstated(model: Model, claim: Eventuality) -> tuple[Term, ...]:
    """Return the facts about those timers that a proof only waits for. It will need them."""
    awaited = set[Symbol]()
    stated = set[Symbol]()
    for step in claim.proof:
        (awaited if step.kind == "never" else stated).update(symbols_of(step.formula))
    timers = (awaited - stated).intersection(timer.armed for timer in model.timers)
    if not (timers and model.tasks):
        return ()
    return tuple(fact for fact in timer_facts(model) if timers & symbols_of(fact))


class _Check:
    """The obligations of a proof with some additions, after a first attempt at each."""

    def __init__(
        self,
        model: Model,
        claim: Eventuality,
        added: Additions,
        facts: Sequence[Axiom],
        tools: Tools,
        unproved: Collection[str],
        *,
        explains: bool = True,
        stepwise: bool = False,
    ) -> None:
        """`stepwise` is for a proof that will hardly pass: it stops at the first failing step."""
        self._explains = explains
        self._claim = claim
        self._added = added
        self._facts = facts
        self._tools = tools
        longer = extended(model, claim, added.steps, added.lemmas)
        origins = enumerate(longer.origins, 1)
        self._added_names = {step_name(claim, n) for n, one in origins if not isinstance(one, int)}
        self._problem = reduced(model, longer.claim)
        own = {p.name for p in self._problem.properties[len(model.properties) :]}
        self._work = work_of(self._problem, facts, only={*own, *unproved})
        self._order = _reporting_order(claim, longer) if added.steps else {}
        self._stepwise = stepwise

    @cached_property
    def _answers(self) -> list[Answer]:
        answers = self._tools.solve(self._work, "normal")
        return sorted(answers, key=lambda answer: self._order.get(answer.obligation.name, 0))

    def _answers_by_step(self) -> Iterator[Answer]:
        goals = sorted(self._work.goals, key=lambda goal: self._order.get(goal.obligation.name, 0))
        for _, own in groupby(goals, lambda goal: goal.obligation.name):
            yield from self._tools.solve(dataclasses.replace(self._work, goals=(*own,)), "normal")

    @property
    def unproved(self) -> list[Obligation]:
        """The obligations that the first attempt has not proved."""
        return [one.obligation for one in self._answers if not isinstance(one.outcome, Proved)]

    @property
    def has_unproved_additions(self) -> bool:
        """Whether some of these are not about a written step."""
        return any(obligation.name in self._added_names for obligation in self.unproved)

    @property
    def fails_at_an_addition(self) -> bool:
        """Whether the first obligation that fails is not one of a written step."""
        failed = self.result.failed
        return failed is not None and failed.obligation.name in self._added_names

    @cached_property
    def result(self) -> LivenessProof:
        """All obligations, or the first that fails."""
        results = []
        # With integers a search costs more than most proofs, so only a shallow one comes first.
        is_costly = has_computed_values(self._problem)
        for answer in self._answers_by_step() if self._stepwise else self._answers:
            if not isinstance(answer.outcome, Proved):
                found = self._refutation(answer.obligation, shallow=is_costly)
                if found is None and answer.obligation.name not in self._added_names:
                    alone = dataclasses.replace(self._work, goals=(answer.goal,))
                    (answer,) = self._tools.solve(alone, "highest")
                if not isinstance(answer.outcome, Proved):
                    if found is None and time_left() < 1:
                        late = Unknown("the time limit was reached", cause=Cause.TIME)
                        failed = ObligationResult(answer.obligation, late, 0.0)
                        return LivenessProof(
                            failed=failed, reason=late.reason, additions=self._added
                        )
                    if found is None and is_costly:
                        found = self._refutation(answer.obligation, shallow=False)
                    verdict = found or Unknown(answer.outcome.reason, cause=answer.outcome.cause)
                    failed = ObligationResult(answer.obligation, verdict, 0.0)
                    return LivenessProof(failed=failed, additions=self._added)
            result = ObligationResult(answer.obligation, answer.outcome, answer.seconds)
            results.append(replace(result, uses=answer.depends_on))
        used = frozenset[str]().union(*(result.uses for result in results))
        places = tuple(dict.fromkeys(assumptions(self._problem, used)))
        return LivenessProof(tuple(results), places, additions=self._added)

    def _refutation(self, obligation: Obligation, *, shallow: bool) -> Refuted | None:
        if not (self._explains and _can_be_evaluated(self._problem, self._claim)):
            return None
        limit = self._tools.limit().after_work(_SHALLOW_WORK if shallow else _COUNTEREXAMPLE_WORK)
        return _counterexample(self._problem, self._facts, obligation, limit, shallow=shallow)

    def result_with(self, likely: Sequence[Term]) -> LivenessProof:
        """Return the `result`, if possible with a counterexample in which some lemmas hold too.

        They need no proof: they only choose among the states that refute the same obligation.
        """
        failed = self.result.failed
        if failed is None or not isinstance(failed.verdict, Refuted) or not likely:
            return self.result
        lemmas = (Property("invariant", f"likely {n}", one) for n, one in enumerate(likely))
        problem = replace(self._problem, properties=(*self._problem.properties, *lemmas))
        limit = self._tools.limit().after_work(_LIKELY_WORK)
        found = _counterexample(problem, self._facts, failed.obligation, limit)
        return replace(self.result, failed=replace(failed, verdict=found or failed.verdict))


def _reporting_order(claim: Eventuality, longer: Extended) -> dict[str, int]:
    """Return a rank for the name of each step. An added one follows the written one it serves."""

    def place(numbered: tuple[int, int | Addition | None]) -> tuple[bool, bool, int, bool]:
        origin = numbered[1]
        number = origin.step if isinstance(origin, Addition) else origin or 0
        kind = claim.proof[number - 1].kind if number else "inductive"
        return kind != "inductive", kind != "meanwhile", number, isinstance(origin, Addition)

    numbers = [number for number, _ in sorted(enumerate(longer.origins, 1), key=place)]
    return {step_name(claim, number): rank for rank, number in enumerate((*numbers, 0), 1)}


def _can_be_evaluated(model: Model, claim: Eventuality) -> bool:
    """Whether a proof has the guards for integers that the evaluator needs, and the prover not."""
    if not has_computed_values(model):
        return True
    formulas = [exists(step.variables, step.formula) for step in claim.proof]
    formulas += (forall(claim.variables, s.formula) for s in claim.proof if s.kind == "inductive")
    computed = computed_sorts(model)
    return all(is_guarded(formula, computed) for formula in formulas)


def _counterexample(
    problem: Model,
    facts: Sequence[Axiom],
    obligation: Obligation,
    deadline: Deadline,
    *,
    shallow: bool = False,
) -> Refuted | None:
    alone = replace(problem, actions=() if obligation.action is None else (obligation.action,))
    finder = CounterexampleFinder(Context(alone, alone.properties, tuple(facts)))
    sizes, found = islice(finder.sizes(), 2 if shallow else None), None
    # The rule's own formulas may lack guards too. The evaluator then rejects the state.
    rejections = [ReplayError] if has_computed_values(problem) else []
    with heuristic("the search for a state in which a proof fails"), suppress(*rejections):
        found = finder.find(obligation, min(_COUNTEREXAMPLE_WORK, deadline.work_left), sizes)
    return None if found is None else Refuted(found)


def is_ever_due(model: Model, claim: Eventuality, deadline: Deadline) -> bool:
    """Whether executions are found which show that a claim is not vacuous."""
    return all(_occurs(model, claim, case, deadline) for case in _cases(claim))


def _cases(claim: Eventuality) -> tuple[Term, ...]:
    """Return what must be reachable for the claim not to be vacuous."""
    parts = claim.before, negation(claim.after)
    return parts if claim.always else (conjunction(parts),)


def _occurs(model: Model, claim: Eventuality, formula: Term, deadline: Deadline) -> bool:
    """Whether a formula holds in some execution, in which only armed timers fire."""
    armed = [timer.armed for timer in model.timers]
    timed = replace(
        model.without_instances,
        symbols=(*model.symbols, *armed),
        initial=(*model.initial, *(Update(symbol, row_of(symbol), FALSE) for symbol in armed)),
        actions=tuple(replace(with_arming(model, a), assertions=()) for a in model.actions),
        properties=(Property("safety", claim.name, forall(claim.variables, negation(formula))),),
        linearizabilities=(),
    )
    search = ViolationSearch(timed)
    if found := search.novelty.find([claim.name], min(_WALK_WORK, deadline.work_left / 4)):
        search.novelty.in_model(found)  # it is replayed, but not shown, so it need not be short
        return True
    return isinstance(search.find_violation(claim.name, deadline.work_left), Reachable)
