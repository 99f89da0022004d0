"""The searches that run on the evaluator, and so need no C compiler and no solver.

Width-based search (see `width`) and random walks take short turns. Each finds shallow bugs that the
other misses. Neither proves anything.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from functools import cached_property
from weakref import finalize

from accordant.deadline import allowance, meter, spend
from accordant.model.system import Model
from accordant.modelcheck.enumeration import search_scopes, smallest_scopes
from accordant.modelcheck.liveness.timed_calls import with_named_fields
from accordant.modelcheck.needs import Needs, claim_needs
from accordant.modelcheck.random_walks import Walks
from accordant.modelcheck.replay import ReplayError, replay
from accordant.modelcheck.untimed import claims, retimed, simplified
from accordant.modelcheck.width.instances import WidthSearch
from accordant.verdict import Reachable

_TURN = 0.03
"""The work of a turn of either search."""

_LEAST = 0.001
"""The work that a turn counts at least."""


class EvaluatedSearch:
    """Both searches of one model. Each question continues where the last one has stopped.

    `work`: what they have done so far.
    """

    def __init__(self, model: Model, hints: Iterable[Needs] = (), seed: int = 0) -> None:
        """`hints`: the sizes of counterexamples to induction."""
        self.model = model
        self.work = 0.0
        self._hints = tuple(hints)
        self._seed = seed
        self._needs = claim_needs(model)
        ranked = search_scopes(model, (*self._needs.values(), *self._hints))
        self._scopes = tuple(dict.fromkeys(scope for _, scope in ranked))
        self.walks = Walks(model, self._scopes, seed)

    @cached_property
    def simplified(self) -> Model:
        """The model with the same executions and fewer states."""
        return simplified(self.model, claims(self.model))

    @cached_property
    def _width(self) -> WidthSearch:
        invariants = {p.name for p in self.model.properties if p.kind == "invariant"}
        needs = [own for name, own in self._needs.items() if name not in invariants]
        smallest = smallest_scopes(self.model, (*needs, *self._hints))
        scopes = tuple(dict.fromkeys((*smallest, *self._scopes)))
        model = with_named_fields(self.simplified) if self.model.calls else self.simplified
        width = WidthSearch(model, scopes, claim_needs(model), self._seed)
        finalize(self, width.close)  # its suspended searches form a cycle with it
        return width

    def violations(self, names: Collection[str] | None, work: float) -> Iterator[Reachable]:
        """Yield an execution for each of some claims, or of all, that is found to be violated.

        No single step can be removed from it. Raises `ReplayError`.
        """
        deadline = allowance(work)
        left = list(self._needs if names is None else names)
        while left and deadline.remaining > 0:
            before = meter().done
            spend(_LEAST)
            found = self._width_violation(left, min(_TURN, deadline.work_left))
            if found is None:
                found = next(self.walks.violations(left, min(_TURN, deadline.work_left)), None)
            self.work += meter().done - before
            if found is not None:
                left.remove(found.name)
                yield found

    def _width_violation(self, names: Collection[str], work: float) -> Reachable | None:
        if (found := self._width.violation(names, work)) is None:
            return None
        scope, violation = found
        trace = replay(self._width.model, violation.start, violation.steps)
        if trace is None:
            raise ReplayError("an execution to a violating state does not replay")
        trace = retimed(self.model, Reachable(violation.claim, trace)).trace
        return self.walks.shortened(scope, trace.states[0], trace.steps, violation.claim)
