"""The instances of a search, and the move to a larger one when a claim fails only there.

A claim that the prover rejects usually fails with one more node or value, and SAT finds that step
faster. If a larger instance is too slow, *lean* ones enlarge one sort and shrink the others.
"""

from collections.abc import Sequence

from accordant.deadline import OutOfTime
from accordant.inference.sampling import sizes
from accordant.inference.search.cti import Claim
from accordant.inference.search.cti_solver import StepSolver
from accordant.model.system import Action
from accordant.modelcheck.sizes import Scope

_GROUNDING = 5.0
"""The most work for grounding one instance."""


class Instances:
    """The `first` instance, the `greatest` so far, and those that are somewhat greater or lean.

    They stay grounded, and those that take too long are left out from then on.
    """

    def __init__(self, first: StepSolver) -> None:
        self.first = first
        self._known: dict[Scope, StepSolver | None] = {}
        self.grow_to(first)

    def grow_to(self, steps: StepSolver) -> None:
        """Make an instance the greatest one."""
        model, scope = steps.model, steps.transition.scope
        self.greatest, self.lean = steps, [*sizes.lean(model, scope)]
        others = (*self.lean, *sizes.greater(model, scope))
        self._known = {scope: steps, **{one: self._known.get(one) for one in others}}

    def showing(self, claim: Claim, given: Sequence[Claim], by: Action | None) -> StepSolver | None:
        """Return an instance in which an action breaks a claim, if any. Raises `OutOfTime`."""
        deadline = self.first.deadline
        for scope, known in [*self._known.items()]:
            try:
                steps = known or StepSolver(
                    self.first.model, scope, deadline.after_work(_GROUNDING)
                )
            except OutOfTime:
                deadline.check()
                del self._known[scope]
                continue
            self._known[scope], steps.deadline = steps, deadline
            if steps.shows(claim, given, by):
                if steps is not self.greatest and scope not in self.lean:
                    self.grow_to(steps)
                return steps
        return None

    def forget(self, claim: Claim) -> None:
        """Disable the clauses of a claim in all solvers."""
        for steps in filter(None, (self.first, *self._known.values())):
            steps.forget(claim)
