"""Where a claim fails that holds in one instance: the next greater instance that shows it.

Mostly a step breaks it that needs a node or a value more than the instance of the search has. Such
a step is sooner found and explained than one of the prover's, and so are all others like it.
"""

from __future__ import annotations

from collections.abc import Sequence

from accordant.deadline import OutOfTime
from accordant.explore.scope import Scope
from accordant.infer import sizes
from accordant.infer.breaks import Claim
from accordant.infer.steps import Steps
from accordant.model.system import Action

_SECONDS = 5.0
"""Seconds for one instance at most."""


class Greater:
    """The instances that are somewhat greater than that of some steps.

    They stay grounded, and those that take too long are left out from then on.
    """

    def __init__(self, steps: Steps) -> None:
        self._steps = steps
        scopes = sizes.greater(steps.model, steps.transition.scope)
        self._known: dict[Scope, Steps | None] = dict.fromkeys(scopes)

    def showing(self, claim: Claim, given: Sequence[Claim], by: Action | None) -> Steps | None:
        """Return an instance in which an action breaks a claim, if any. Raises `OutOfTime`."""
        deadline = self._steps.deadline
        for scope, known in [*self._known.items()]:
            soon = deadline.within(_SECONDS)
            try:
                steps = self._known[scope] = known or Steps(self._steps.model, scope, soon)
                steps.deadline = soon
                if steps.needed(claim, given, by=by) is None:
                    steps.deadline = deadline
                    return steps
            except OutOfTime:
                deadline.check()
                del self._known[scope]
        return None
