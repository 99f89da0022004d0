"""The searches that run on the evaluator, and so need no C compiler and no solver.

Width-based search (see `width`) and random walks take short turns. Each finds shallow bugs that the
other misses. Neither proves anything.

In a spec with services, about half of the actions are crashes, lost answers and late calls. They
multiply the states, and most bugs need one of them at most. So most of the work for such a spec
goes into walks with rare faults (see `task_order`), and into a width-based search with few tasks
and faults (see `width.schedules`).
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from functools import cached_property
from typing import TYPE_CHECKING
from weakref import finalize

from accordant.deadline import Deadline, allowance, meter, spend
from accordant.model.claims import supporting_claims
from accordant.model.formulas.membership import mentioned
from accordant.model.system import Model
from accordant.model.term import size_of
from accordant.modelcheck.instances.enumeration import (
    bounded_scopes,
    hinted_scopes,
    search_scopes,
    smallest_scopes,
)
from accordant.modelcheck.instances.needs import Needs, claim_needs
from accordant.modelcheck.random_walks import Walks
from accordant.modelcheck.replay import ReplayError, replay
from accordant.modelcheck.untimed import claims, retimed, simplified
from accordant.verdict import Reachable

if TYPE_CHECKING:
    from accordant.modelcheck.width.instances import WidthSearch

_TURN = 0.03
"""The work of a turn of either search."""

_INVARIANTS_TURN = 0.01
"""The same for width-based search of invariants, while another claim is asked about too."""

_SERVICE_WALKS = 0.1
_BOUNDED = 0.14
"""With services, the turns of the walks and of the search with few tasks and faults."""

_UNBOUNDED_AFTER = 2.0
"""With services, the other width-based searches only join after so much work."""

_COMPILING = 5e-5
"""The work of compiling a model for the evaluator, for each subterm."""

_LEAST = 0.001
"""The work that a turn counts at least."""


class EvaluatedSearch:
    """Both searches of one model. Each question continues where the last one has stopped.

    `work`: what they have done so far. `invariants`: the claims that only support others.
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
        self.invariants = supporting_claims(model)
        self._widths: dict[bool, WidthSearch] = {}
        self.walks = Walks(model, self._scopes, seed)

    @cached_property
    def simplified(self) -> Model:
        """The model with the same executions and fewer states."""
        return simplified(self.model, claims(self.model))

    @cached_property
    def _searched(self) -> Model:
        if not self.model.calls:
            return self.simplified
        from accordant.modelcheck.liveness.clocks.timed_calls import with_named_fields

        return with_named_fields(self.simplified)

    def _width(self, of_invariants: bool) -> WidthSearch:
        """Return the search for the invariants, or that for the other claims.

        They are apart, since checking many invariants in each state would slow down the other.
        """
        from accordant.modelcheck.width.instances import WidthSearch

        if of_invariants not in self._widths:
            needs = {
                name: own
                for name, own in claim_needs(self._searched).items()
                if (name in self.invariants) == of_invariants
            }
            smallest = smallest_scopes(self.model, (*needs.values(), *self._hints))
            scopes = tuple(dict.fromkeys((*smallest, *self._scopes)))
            width = WidthSearch(self._searched, scopes, needs, self._seed)
            finalize(self, width.close)  # its suspended searches form a cycle with it
            self._widths[of_invariants] = width
        return self._widths[of_invariants]

    @cached_property
    def _bounded(self) -> WidthSearch:
        """The search with few tasks and faults."""
        from accordant.modelcheck.width.instances import WidthSearch

        needs = claim_needs(self._searched)
        asked = [own for name, own in needs.items() if name not in self.invariants]
        width = WidthSearch(self._searched, (), needs, self._seed)
        width.add(bounded_scopes(self.model, asked))
        width.add(hinted_scopes(self.model, self._hints))
        finalize(self, width.close)
        return width

    def take_hints(self, hints: Iterable[Needs]) -> None:
        """Also search with the sizes of failing steps that were found after this search began."""
        if self.model.calls and (hints := tuple(hints)):
            self._bounded.add(hinted_scopes(self.model, hints))

    def violations(self, names: Collection[str] | None, work: float) -> Iterator[Reachable]:
        """Yield an execution for each of some claims, or of all, that is found to be violated.

        No single step can be removed from it. Raises `ReplayError`.
        """
        if not self.work:  # so that a short search is not all spent before its first step
            spend(_COMPILING * sum(map(size_of, mentioned(self.model))))
        deadline = allowance(work)
        left = list(self._needs if names is None else names)
        while left and deadline.remaining > 0:
            before = meter().done
            spend(_LEAST)
            found = self._round(left, deadline)
            self.work += meter().done - before
            if found is not None:
                left.remove(found.name)
                yield found

    def _round(self, names: Collection[str], deadline: Deadline) -> Reachable | None:
        """Give each search a turn."""
        if not self.model.calls:
            return self._unbounded(names, deadline) or self._walk(names, _TURN, deadline)
        found = self._walk(names, _SERVICE_WALKS, deadline)
        if found is None:
            found = self._width_violation(self._bounded, names, min(_BOUNDED, deadline.work_left))
        if found is None and self.work >= _UNBOUNDED_AFTER:
            found = self._unbounded(names, deadline)
        return found

    def _walk(self, names: Collection[str], turn: float, deadline: Deadline) -> Reachable | None:
        return next(self.walks.violations(names, min(turn, deadline.work_left)), None)

    def _unbounded(self, names: Collection[str], deadline: Deadline) -> Reachable | None:
        """Give the width-based searches a turn that allow any number of tasks and faults."""
        invariants = [name for name in names if name in self.invariants]
        others = [name for name in names if name not in self.invariants]
        turns = ((others, _TURN), (invariants, _INVARIANTS_TURN if others else _TURN))
        for asked, turn in turns:
            if asked:
                width = self._width(asked[0] in self.invariants)
                if found := self._width_violation(width, asked, min(turn, deadline.work_left)):
                    return found
        return None

    def _width_violation(
        self, width: WidthSearch, names: Collection[str], work: float
    ) -> Reachable | None:
        if (found := width.violation(names, work)) is None:
            return None
        scope, violation = found
        trace = replay(width.model, violation.start, violation.steps)
        if trace is None:
            raise ReplayError("an execution to a violating state does not replay")
        trace = retimed(self.model, Reachable(violation.claim, trace)).trace
        return self.walks.shortened(scope, trace.states[0], trace.steps, violation.claim)
