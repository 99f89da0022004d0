"""The options of a verification."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, TypeAlias

from accordant.cache import Cache
from accordant.modelcheck import LIVENESS_STATES
from accordant.prove.quick_round import QUICK_PATIENCE, QuickRound
from accordant.verdict import Key, Reachable

if TYPE_CHECKING:
    from accordant_common.workers.pool import WorkerPool

    from accordant.model.system import Model, Property
    from accordant.modelcheck.evaluated import EvaluatedSearch
    from accordant.modelcheck.liveness.instances import Survey
    from accordant.modelcheck.search import Search
    from accordant.prove.advice import Advisor
    from accordant.verdict import ObligationResult, Result, ScenarioResult

Progress: TypeAlias = Callable[[int, int, str], None]
"""Called with how much is done, of how much, and a description of the current work."""


@dataclass(frozen=True, slots=True)
class Unsettled:
    """Candidate `lemmas` that are neither proved nor dropped, since their selection was ended.

    Any of them might exclude the state before a failing step. So such a step counts only if its
    state satisfies them all, or if its obligation has `failed` with all of them assumed.
    """

    lemmas: tuple[Property, ...]
    failed: frozenset[Key] = frozenset()


@dataclass(frozen=True, slots=True)
class VerifyOptions:
    """How to verify. Times are in seconds.

    `only`: names of facts, properties, assertions and actions. A named property is proved with its
    dependencies; a named action is only shown to preserve the properties.
    `search`: whether to search for counterexamples to failed claims. Every proof is checked for
    vacuity regardless. `instances`: whether to decide scenarios,
    `possible` and `eventually`, which small instances do; without `search` only if the rest is
    proved.
    `claim_search_seconds`: a lower limit than `search_seconds` for the search of each claim.
    `pool`: who proves obligations, in place of `jobs` processes here.
    `liveness_states`: the limit on the states of an instance for `possible`, `eventually` and
    `linearizable`. `objects`: whether to decide the latter; else marks count only as properties.
    `sizes`: the sizes and parameters that are fixed in those instances, by their names in a scope.
    `vacuity`: false only where the caller checks a larger system for it.
    `endless`: whether the search beside inference may use all of inference's time, if that is more
    than `search_seconds`, and continue with ever larger instances.
    `advisor`: who suggests hypotheses for the obligations that the first attempts leave open.
    `derived`: the names of the properties that were read off the code.
    `likely`: unproved invariants, which a counterexample to induction satisfies if it can.
    `unsettled`: the candidate lemmas of a selection that has not ended.
    `first`: the obligations to try first. `skipped`: the names of the stages that do not run.
    `on_failure` is called when an obligation has turned out to be false, and `on_hard` before the
    long attempts at one that is still open.
    `on_step` gets a counterexample to induction while the search for a proof continues, and later
    ones that satisfy more lemmas. `quick`: neither inference nor a long search follows.
    `round`: the budget that the stages of a quick run share.
    `brief`: `on_hard` is called at the first obligation that stays open, since lemmas come next.
    `on_early` gets verdicts ahead of their turn: known violations, proofs before any search, and
    a liveness proof that has failed, before its claim is model checked.
    `executions`: known violations of the claims. `scenarios`: the verdicts of a first look.
    `stops_at_bugs`: a shallow bug is looked for first, and ends the work on the other claims.
    `begun`: the search that has looked for them, which later ones of the same model continue.
    `paused`: the liveness checks that a first look has left unfinished, which later ones continue.
    """

    timeout: float = 300.0
    jobs: int = 1
    seed: int = 0
    only: tuple[str, ...] = ()
    cache: Cache | None = None
    search: bool = True
    instances: bool = True
    search_seconds: float = 60.0
    claim_search_seconds: float = float("inf")
    counterexample_seconds: float = 10.0
    pool: WorkerPool | None = None
    liveness_states: int = LIVENESS_STATES
    sizes: tuple[tuple[str, int], ...] = ()
    objects: bool = True
    vacuity: bool = True
    endless: bool = False
    advisor: Advisor | None = None
    derived: frozenset[str] = frozenset()
    likely: tuple[Property, ...] = ()
    unsettled: Unsettled | None = None
    first: frozenset[Key] = frozenset()
    skipped: frozenset[str] = frozenset()
    on_failure: Callable[[ObligationResult], None] | None = None
    on_hard: Callable[[], None] | None = None
    on_step: Callable[[Model, ObligationResult], None] | None = None
    on_early: Callable[[Result], None] = lambda result: None
    quick: bool = False
    round: QuickRound | None = None
    brief: bool = False
    stops_at_bugs: bool = True
    executions: tuple[Reachable, ...] = ()
    scenarios: tuple[ScenarioResult, ...] = ()
    begun: EvaluatedSearch | Search | None = None
    paused: dict[str, Survey] = field(default_factory=dict, compare=False)

    @property
    def has_violation(self) -> bool:
        """Whether a claim is known to be false."""
        led_to = (isinstance(result.verdict, Reachable) for result in self.scenarios)
        return bool(self.executions) or any(led_to)

    @property
    def patience(self) -> float:
        """The work that the prover's failed attempts may take."""
        if self.round is not None:
            return self.round.patience
        return QUICK_PATIENCE if self.quick else float("inf")

    @property
    def is_hurried(self) -> bool:
        """Whether this is a quick round with no work to spare for improving its report."""
        return self.round is not None and self.round.spare <= 0

    @property
    def before_inference(self) -> bool:
        """Whether the searches are only a first look, since inference comes next."""
        return self.claim_search_seconds < self.search_seconds
