"""Goals that hold in an instance only because it has no unused value of an opaque type.

`forall j: Job: j in done` comes true once an instance's jobs are done, but a caller can always name
another. Such a claim does not pass. Nor is it refuted, since it may hold for each number of values.
"""

from collections.abc import Sequence
from functools import cached_property

from accordant.finite import Unbounded, open_opaque, open_quorums
from accordant.finite.domains import Structure, Value
from accordant.model.formulas.forms import lift_conditionals, negation_normal
from accordant.model.system import Model
from accordant.model.term import Term, Var
from accordant.verdict import Cause, Unknown


class UsedUp:
    """The opaque `sorts` of which an unused value may make a goal false."""

    def __init__(self, model: Model, goal: Term, parameters: Sequence[Var] = ()) -> None:
        self._given = model, goal, parameters
        normal = negation_normal(lift_conditionals(goal))
        self.sorts = [*open_opaque(model, normal), *(q.of for q in open_quorums(model, normal))]

    @cached_property
    def _goals(self) -> tuple[Unbounded, Unbounded]:
        return Unbounded(*self._given, more_opaque=False), Unbounded(*self._given)

    def doubt(self, state: Structure, *values: Value) -> Unknown | None:
        """Return the verdict in place of a pass, if the goal holds only without such a value."""
        if not self.sorts:
            return None
        without, with_unused = self._goals
        if not without(state, *values) or with_unused(state, *values):
            return None
        names = " or ".join(dict.fromkeys(sort.name for sort in self.sorts))
        return Unknown(
            f"the goal is reached, but may not hold for a further {names}, which a caller can "
            "always name; restrict its `forall` to the values that are in use",
            cause=Cause.UNCONFIRMED,
        )
