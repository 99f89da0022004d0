"""How one proof's time and work are divided among its stages.

Work steers, and time only ends. A stage is given work (see `deadline`), so that it takes the same
path on every machine. Its share of the time limit only keeps it from leaving none to later stages.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Final

from accordant.deadline import time_left
from accordant.model.system import Model
from accordant.modelcheck.shallow import usual_work
from accordant.options.stages import Stage
from accordant.prove.options import VerifyOptions

LEAST_SECONDS: Final = 1.0
"""Seconds without which the search for invariants does not begin."""

_SHARES: Final = {
    Stage.SCENARIOS: 1 / 3,
    Stage.DERIVED: 0.7,
    Stage.STUCK_RUNS: 1 / 3,
    Stage.PAST_INVARIANTS: 0.7,
}
"""Of the time that is left, a stage may take so much. The others may take all of it."""

_RESERVE: Final = 0.1
"""The share of the time limit that is kept for checking what inference has found."""

_FIRST_SEARCH: Final = 0.4
"""The most work for a search before lemmas are derived. It is all that a small spec gets."""

_CLAIM_SEARCH: Final = 2.0
"""The work of the searches in the stage of the verdicts, if inference follows; for all claims."""

_DERIVATION: Final = 10.0
"""The most work for reading candidate lemmas off the code."""

_LIVENESS_SHARE: Final = 0.4
"""Of the time that is left before inference, so much is kept for liveness claims that wait."""

_LIVENESS_MOST: Final = 4.0
"""But no more than so many times the work of a search, since their work is limited too."""

_SCENARIO_SHARE: Final = 0.25
"""The share of inference's time for undecided scenarios that expect a violation."""

_USUAL_ACTIONS: Final = 12
"""With so many actions, the long search has the same patience as inference."""


@dataclass(frozen=True, slots=True)
class Budget:
    """The limits of one proof. Inference may take so many `infer_seconds`.

    `kept`: seconds for the last stage.
    """

    options: VerifyOptions
    infer_seconds: float = 0.0
    kept: float = 0.0

    @property
    def allows_inferred(self) -> bool:
        """Whether inferred lemmas may be used. A quick run uses those of earlier runs."""
        return self.infer_seconds >= LEAST_SECONDS

    @property
    def derivation(self) -> float:
        """The work for reading candidate lemmas off the code."""
        return _DERIVATION

    @property
    def patience(self) -> float:
        """The work after which inference stops, if nothing has improved."""
        from accordant.inference.patience import patience_for

        return patience_for(self.options.timeout)

    def seconds(self, stage: Stage) -> float:
        """Return how long a stage may take from now on."""
        return _SHARES.get(stage, 1.0) * min(self.options.timeout, time_left())

    def looks(self, model: Model) -> tuple[float, float]:
        """Return the work of the search's first look before lemmas are derived, and after that."""
        most = self.options.search_seconds
        both = min(usual_work(model), most)
        before, after = self.options.policy.first_searches(min(both, _FIRST_SEARCH), both)
        return before, min(after, most - before)

    def claim_search(self, model: Model) -> float:
        """Return the work of the search for each open claim, before inference."""
        if not self.options.policy.searches_each_claim(usual_work(model)):
            return 0.0
        claims = sum(claim.kind == "safety" for claim in model.properties)
        return max(LEAST_SECONDS, _CLAIM_SEARCH / max(1, claims))

    # --- inference, and the long search beside it ---------------------------------------------

    def with_time_for_liveness(self) -> Budget:
        """Return the budget in which inference and the long search leave liveness a share."""
        share = _LIVENESS_SHARE * min(self.options.timeout, time_left())
        return replace(self, kept=min(share, _LIVENESS_MOST * self.options.search_seconds))

    def unreserved_seconds(self) -> float:
        """Return the seconds that are left, without those for inference's result and liveness."""
        reserve = min(_RESERVE * self.options.timeout, time_left() / 2)
        return max(0.0, time_left() - max(reserve, self.kept))

    def inference_seconds(self) -> float:
        """Return how long inference may take from now on."""
        return min(self.infer_seconds, self.unreserved_seconds())

    @property
    def scenario_search(self) -> float:
        """The work for the scenarios that a first look has not decided."""
        return min(self.options.search_seconds, self.infer_seconds * _SCENARIO_SHARE)

    @property
    def long_search(self) -> float:
        """The most work for the search beside inference; infinite if only time ends it."""
        options = self.options
        work = max(options.search_seconds, self.infer_seconds if options.endless else 0)
        return float("inf") if work >= options.timeout else work

    def long_search_in_all(self, model: Model) -> float:
        """Return the work in all after which that search ends, once inference has.

        A larger spec has deeper bugs, so it gets more: from half to twice inference's patience.
        """
        return self.patience * min(2.0, max(0.5, len(model.actions) / _USUAL_ACTIONS))
