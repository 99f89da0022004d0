"""The written proof of an `eventually`: its obligations, and why one of them fails."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Collection, Sequence

from msgspec.structs import replace

from accordant.deadline import Deadline, time_left
from accordant.finite.integers import has_computed_values
from accordant.model.fairness import row_of
from accordant.model.liveness_rule import reduced
from accordant.model.system import Axiom, Eventuality, Model, Property, Update
from accordant.model.term import FALSE, Term, conjunction, forall, negation
from accordant.prove.assumed import assumptions, work_of
from accordant.prove.obligations import Obligations
from accordant.prove.solve import Answer
from accordant.prove.theory import Effort
from accordant.verdict import (
    LivenessProof,
    Obligation,
    ObligationResult,
    Proved,
    Reachable,
    Refuted,
    Unknown,
)

_COUNTEREXAMPLE_WORK = 10.0
_WALK_WORK = 3.0  # for a random execution in which the goal is due, before the other engines


def prove(
    model: Model,
    claim: Eventuality,
    facts: Sequence[Axiom],
    solve: Callable[[Obligations, Effort], list[Answer]],
    limit: Callable[[], Deadline],
    abstract: Model | None = None,
    unproved: Collection[str] = (),
) -> LivenessProof:
    """Check the proof of a claim. All properties and assertions of the model must be proved.

    `limit` gives each search its own deadline, so that a slow proof does not use up their time.
    The obligations are those of the `abstract` model if there is one, which `facts` are then about.
    They include those of the encoding's own invariants that are still `unproved`.
    """
    base = abstract or model
    problem = reduced(base, next(one for one in base.eventualities if one.name == claim.name))
    own = {p.name for p in problem.properties[len(base.properties) :]}
    work = work_of(problem, facts, only={*own, *unproved})
    answers = solve(work, "quick")
    results = []
    for answer in answers:
        if not isinstance(answer.outcome, Proved):
            found = _counterexample(problem, facts, answer.obligation, limit())
            if found is None:
                (answer,) = solve(dataclasses.replace(work, tasks=(answer.task,)), "long")
            if not isinstance(answer.outcome, Proved):
                if found is None and time_left() < 1:
                    return LivenessProof(reason="the time limit was reached")
                verdict = found or Unknown(answer.outcome.reason)
                return LivenessProof(failed=ObligationResult(answer.obligation, verdict, 0.0))
        result = ObligationResult(answer.obligation, answer.outcome, answer.seconds)
        results.append(replace(result, uses=answer.depends_on))
    deadline = limit()
    if not all(_occurs(model, claim, case, deadline) for case in _cases(claim)):
        late = " in time" * (deadline.remaining <= 0)
        return LivenessProof(reason=f"no execution was found{late} in which the goal is still due")
    used = frozenset[str]().union(*(result.uses for result in results))
    places = tuple(dict.fromkeys(assumptions(problem, used)))
    return LivenessProof(tuple(results), places, abstracted=abstract is not None)


def _counterexample(
    problem: Model, facts: Sequence[Axiom], obligation: Obligation, deadline: Deadline
) -> Refuted | None:
    from accordant.prove.counterexample import Context, CounterexampleFinder

    if has_computed_values(problem):  # the evaluator needs guards, which a proof may lack
        return None
    alone = replace(problem, actions=() if obligation.action is None else (obligation.action,))
    finder = CounterexampleFinder(Context(alone, alone.properties, tuple(facts)))
    found = finder.find(obligation, min(_COUNTEREXAMPLE_WORK, deadline.work_left))
    return None if found is None else Refuted(found)


def _cases(claim: Eventuality) -> tuple[Term, ...]:
    """Return what must be reachable for the claim not to be vacuous."""
    parts = claim.before, negation(claim.after)
    return parts if claim.always else (conjunction(parts),)


def _occurs(model: Model, claim: Eventuality, formula: Term, deadline: Deadline) -> bool:
    """Whether a formula holds in some execution, in which only armed timers fire."""
    from accordant.modelcheck.search import Search
    from accordant.modelcheck.untimed import with_arming

    armed = [timer.armed for timer in model.timers]
    timed = replace(
        model.without_instances,
        symbols=(*model.symbols, *armed),
        initial=(*model.initial, *(Update(symbol, row_of(symbol), FALSE) for symbol in armed)),
        actions=tuple(replace(with_arming(model, a), assertions=()) for a in model.actions),
        properties=(Property("safety", claim.name, forall(claim.variables, negation(formula))),),
        linearizabilities=(),
    )
    search = Search(timed)
    if search.walks.violation(claim.name, min(_WALK_WORK, deadline.work_left / 4)):
        return True  # it is not shown, so no engine need look for a shorter one
    return isinstance(search.find_violation(claim.name, deadline.work_left), Reachable)
