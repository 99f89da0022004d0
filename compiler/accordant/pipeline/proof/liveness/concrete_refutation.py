"""When the search for stuck runs gets its turns at an `eventually`.

Where a service's rows hold times, model checking refuses the claim. There it runs first: briefly
before any proof is looked for, and longer afterwards. In other specs with services or clocks, and
on a stable network, it runs only if model checking has left the claim open. A claim on a stable
network also gets a turn before inference, since hard proofs of safety can use up all the time
before its own turn comes.
"""

from collections.abc import Callable
from functools import cached_property
from typing import Final

from accordant.finite.domains import has_ticks
from accordant.heuristics import heuristic
from accordant.model.system import Eventuality, Model
from accordant.modelcheck.executions import confirmed, untimed
from accordant.modelcheck.liveness.fairness import observed_terms
from accordant.modelcheck.sizes import BUDGETS
from accordant.prove import VerifyOptions
from accordant.prove.obligations import Findings, StuckSearch
from accordant.verdict import EventualityResult, Unknown

_BRIEF: Final = 0.08
"""The work of the first turn, for each action of the model."""

_EARLY: Final = 4.0
"""The work of the turn before inference, in a spec with services."""

_EARLY_IN_A_CLUSTER: Final = 12.0
"""The same in other specs, where a livelock needs one order of many timers and few runs have it."""

_LONGER: Final = 5.0
"""The work of the turn before model checking."""

_LAST: Final = 12.0
"""The work of the turn after it."""

_SHARE: Final = 0.25
"""Of the work for a claim's model check, a turn gets at most so much in addition."""


class ConcreteRefutation:
    """The turns for one claim, whose model check may take so much `work`.

    A model that comes without its code has no `simulation` in its findings, and gets no turns.
    """

    def __init__(
        self,
        findings: Findings,
        model: Model,
        claim: Eventuality,
        options: VerifyOptions,
        work: float,
    ) -> None:
        self._simulation = findings.simulation
        self._model = model
        self._claim = claim
        self._options = options
        self._most = _SHARE * work

    def before_proofs(self) -> EventualityResult | None:
        """Return the refutation of a claim without a written proof, if a brief search finds one."""
        if self._claim.proof or not self._is_first:
            return None
        found = self._turn(_BRIEF * len(self._model.actions))
        if found is not None:
            confirmed(self._model, found.verdict)
        return found

    def before_inference(self) -> EventualityResult | None:
        """Return the refutation of a claim on a stable network that has no written proof."""
        if self._claim.proof or not self._claim.stable or self._options.sizes:
            return None
        found = self._turn(_EARLY if self._model.calls else _EARLY_IN_A_CLUSTER)
        if found is not None:
            confirmed(self._model, found.verdict)
        return found

    def around(self, model_check: Callable[[], EventualityResult]) -> EventualityResult:
        """Return a refutation, or else the result of model checking. The caller confirms either."""
        if self._is_first and (found := self._turn(_LONGER)) is not None:
            return found
        result = model_check()
        is_suited = has_ticks(self._model) or bool(self._model.calls) or self._claim.stable
        is_open = isinstance(result.verdict, Unknown) and is_suited
        has_budget = not BUDGETS.keys().isdisjoint(dict(self._options.sizes))
        return (self._turn(_LAST) if is_open and not has_budget else None) or result

    @cached_property
    def _is_first(self) -> bool:
        model = self._model
        if not model.calls or self._options.sizes:
            return False
        return untimed(model, observed_terms(model, self._claim), armed=False) is None

    @cached_property
    def _search(self) -> StuckSearch | None:
        options = self._options
        if self._simulation is None:
            return None
        return self._simulation(self._model, self._claim, options.seed, dict(options.sizes))

    def _turn(self, work: float) -> EventualityResult | None:
        found = None
        with heuristic("the search for stuck runs"):
            if self._search is not None:
                found = self._search.refutation(min(work, self._most))
        return None if found is None else EventualityResult(self._claim, found)
