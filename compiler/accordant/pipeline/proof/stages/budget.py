"""How one proof's time and work are divided among its stages.

Work steers, and time only ends. A stage is given work (see `deadline`), so that it takes the same
path on every machine. Its share of the time limit only keeps it from leaving none to later stages.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Final

from accordant.deadline import time_left
from accordant.model.system import Model
from accordant.modelcheck.novelty.budgets import deep_work, outgrows_instances
from accordant.modelcheck.shallow import usual_work
from accordant.options.stages import Stage
from accordant.prove.options import VerifyOptions

LEAST_SECONDS: Final = 1.0
"""Seconds without which the search for invariants does not begin."""

_SHARES: Final = {
    Stage.FIRST_SEARCH: 1 / 3,
    Stage.DERIVED: 0.7,
    Stage.SECOND_SEARCH: 1 / 3,
    Stage.DEEP_SEARCH: 1 / 3,
    Stage.SMALL_INSTANCES: 1 / 3,
    Stage.PAST_INVARIANTS: 0.7,
}
"""Of the time that is left, a stage may take so much. The others may take all of it."""

_RESERVE: Final = 0.1
"""The share of the time limit that is kept for checking what inference has found."""

_FIRST_SEARCH: Final = 0.4
"""The most work for a search before lemmas are derived. It is all that a small spec gets."""

_BEFORE_SEARCH, _EARLY_SEARCH = 0.25, 0.1
"""After so much work of the solver, the search gets its first work, whatever the stage."""

_HEAD_START: Final = 1.0
_HEAD_START_PER_ACTION: Final = 0.05
"""The work of selecting lemmas before the first pass. It suffices for most right specs that have no
outlines, and is less than that of compiling an instance."""

_FIRST_PASS: Final = 0.45
"""The share of the time that is left for the first pass, which is part of the selection's."""

_SMALL_INSTANCES: Final = 3.5
"""The work of the exhaustive search before inference: enough to compile about four instances."""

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

    `searched`: the work that compiled searches have had. `kept`: seconds for the last stage.
    """

    options: VerifyOptions
    infer_seconds: float = 0.0
    searched: float = 0.0
    kept: float = 0.0

    @property
    def allows_inferred(self) -> bool:
        """Whether inferred lemmas may be used. A quick run uses those that cost little."""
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

    @property
    def before_search(self) -> float:
        """The work after which the search begins at the latest."""
        return _BEFORE_SEARCH

    @property
    def early_search(self) -> float:
        """The work that it has then."""
        return _EARLY_SEARCH

    def has_first_searches(self, model: Model) -> bool:
        """Whether the options allow the work of the first and the second search."""
        return usual_work(model) <= self.options.search_seconds

    def search(self, stage: Stage, model: Model) -> float:
        """Return the work of the first or second search."""
        both = usual_work(model)
        before, after = self.options.policy.first_searches(min(both, _FIRST_SEARCH), both)
        return before if stage is Stage.FIRST_SEARCH else after

    def shallow_search(self, model: Model) -> float:
        """Return the work of the first and the second search together."""
        return min(usual_work(model), self.options.search_seconds)

    def deep_search(self, model: Model) -> float:
        """Return the work of a turn of novelty search before inference."""
        return min(deep_work(model), self.options.search_seconds)

    def head_start(self, model: Model, *, has_failed: bool) -> float:
        """Return the selection's work before the first pass; less if a claim `has_failed` in it."""
        if has_failed:
            return _HEAD_START
        return max(_HEAD_START, _HEAD_START_PER_ACTION * len(model.actions))

    def first_pass_seconds(self) -> float:
        """Return how long the first pass may take from now on."""
        return _FIRST_PASS * min(self.options.timeout, time_left())

    def small_instances(self, model: Model) -> float:
        """Return the work of the exhaustive search before inference."""
        work = _SMALL_INSTANCES / 2 if outgrows_instances(model) else _SMALL_INSTANCES
        return min(work, self.options.search_seconds)

    def claim_search(self, model: Model) -> float:
        """Return the work of the search for each open claim, before inference."""
        if self.searched:
            return 0.0  # it would repeat the search of small instances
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
