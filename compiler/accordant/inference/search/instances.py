"""The instances of a search: where a claim fails that holds in one, another that shows it.

Mostly a step breaks it that needs a node or a value more. Such a step is sooner found and explained
than one of the prover's, and so are all others like it. Where a greater instance would be too slow,
lean ones have more of one sort and less of the others.
"""

from __future__ import annotations

from collections.abc import Sequence

from accordant.deadline import OutOfTime
from accordant.inference.sampling import sizes
from accordant.inference.search.cti import Claim
from accordant.inference.search.cti_solver import Steps
from accordant.model.system import Action
from accordant.modelcheck.scope import Scope

_GROUNDING = 5.0
"""The most work for grounding one instance."""


class Instances:
    """The `first` instance, the `greatest` so far, and those that are somewhat greater or lean.

    They stay grounded, and those that take too long are left out from then on.
    """

    def __init__(self, first: Steps) -> None:
        self.first = first
        self._known: dict[Scope, Steps | None] = {}
        self.grow_to(first)

    def grow_to(self, steps: Steps) -> None:
        """Take an instance for the greatest one."""
        model, scope = steps.model, steps.transition.scope
        self.greatest, self.lean = steps, [*sizes.lean(model, scope)]
        others = (*self.lean, *sizes.greater(model, scope))
        self._known = {scope: steps, **{one: self._known.get(one) for one in others}}

    def showing(self, claim: Claim, given: Sequence[Claim], by: Action | None) -> Steps | None:
        """Return an instance in which an action breaks a claim, if any. Raises `OutOfTime`."""
        deadline = self.first.deadline
        for scope, known in [*self._known.items()]:
            try:
                steps = known or Steps(self.first.model, scope, deadline.after_work(_GROUNDING))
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
        """Let all solvers do away with the clauses of a claim."""
        for steps in filter(None, (self.first, *self._known.values())):
            steps.forget(claim)
