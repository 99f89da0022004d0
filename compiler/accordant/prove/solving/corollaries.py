"""Properties that follow from the others in one state.

A consequence of invariants about sums is often much easier to derive in one state than across a
step, where every sum occurs twice. If P follows from Q, and a step leads from all properties to Q,
then it leads to P. So P's obligations count as proved, and P depends on Q.

That would be circular if Q were in turn derived from P. So a property is never used as a premise
once it has been derived, or while it is being derived. Hence in a chain of derivations each premise
is derived later than its conclusion, if at all.

Needed by tests/prove/integers/counter.accord.
"""

from collections.abc import Callable, Sequence, Set
from dataclasses import replace

from accordant.model.history import has_histories
from accordant.prove.goals import Goal
from accordant.prove.obligations import Obligations, consequence
from accordant.prove.solving.scheduling import Answer
from accordant.verdict import Proved
lazy from accordant.prove.solvers import Effort


class Corollaries:
    """The derivations in one verification; `solve` answers their goals."""

    def __init__(
        self, work: Obligations, solve: Callable[[Obligations, Effort], list[Answer]]
    ) -> None:
        self._work, self._solve = work, solve
        self._derived: set[str] = set()
        self._tried: set[tuple[str, frozenset[str], Effort]] = set()

    def beforehand(
        self, goals: Sequence[Goal], advise: Callable[[Obligations], Obligations] | None
    ) -> dict[Goal, Answer]:
        """Return answers for the goals of each safety property that the invariants imply.

        With histories that is the usual case, and its proof across a step is often out of reach.
        `advise` adds hints for a second attempt.

        Needed by tests/inference/logs/fetch.accord with its inferred invariants.
        """
        model, found = self._work.model, dict[Goal, Answer]()
        invariants = {p.name for p in model.properties if p.kind == "invariant"}
        premises = invariants - self._derived
        names = dict.fromkeys(goal.obligation.name for goal in goals if has_histories(model))
        for name in (p.name for p in model.properties if p.kind == "safety" and p.name in names):
            work = consequence(self._work, name).assuming(premises)
            (proof,) = self._solve(work, "normal")
            if advise is not None and not isinstance(proof.outcome, Proved):
                (proof,) = self._solve(advise(work), "normal")
            found |= self._answers(proof, goals)
        return found

    def again(self, goals: Sequence[Goal], names: Set[str]) -> dict[Goal, Answer]:
        """Return answers for the goals of some properties, whose derivations have hints."""
        found: dict[Goal, Answer] = {}
        claims = sorted(self._work.model.properties, key=lambda claim: claim.kind != "safety")
        for name in (claim.name for claim in claims if claim.name in names):
            work = consequence(self._work, name).assuming(self._work.names - self._derived)
            (proof,) = self._solve(work, "none")
            found |= self._answers(proof, goals)
        return found

    def _answers(self, proof: Answer, goals: Sequence[Goal]) -> dict[Goal, Answer]:
        if not isinstance(proof.outcome, Proved):
            return {}
        self._derived.add(name := proof.obligation.name)
        own = (goal for goal in goals if goal.obligation.name == name)
        return {goal: replace(proof, goal=goal, corollary=True) for goal in own}

    def derive(self, answers: list[Answer], refuted: Set[str], effort: Effort) -> None:
        """Replace, in place, the open answers of each property that follows from the others."""
        unproved = {a.obligation.name for a in answers if not isinstance(a.outcome, Proved)}
        premises = self._work.names - unproved - self._derived
        for name in (p.name for p in self._work.premises if p.name in unproved - refuted):
            attempt = (name, premises, effort)
            if attempt in self._tried:
                continue
            (proof,) = self._solve(consequence(self._work, name).assuming(premises), effort)
            if not isinstance(proof.outcome, Proved):
                self._tried.add(attempt)
                continue
            self._derived.add(name)
            for place, answer in enumerate(answers):
                if answer.obligation.name == name and not isinstance(answer.outcome, Proved):
                    answers[place] = replace(
                        answer, outcome=proof.outcome, core=proof.core, corollary=True
                    )
