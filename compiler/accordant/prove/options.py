"""The settings of a verification. `findings` has what it learns, and `observer` who is told."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from accordant.cache import Cache
from accordant.cache.hints import NO_HINTS, Hints
from accordant.prove.obligations import Resources
from accordant.searches import LIVENESS_STATES

if TYPE_CHECKING:
    from accordant_common.workers.pool import WorkerPool

    from accordant.prove.hypotheses import Advisor


@dataclass(frozen=True, slots=True)
class VerifyOptions:
    """How to verify. Times are in seconds."""

    timeout: float = 300.0
    jobs: int = 1
    seed: int = 0
    only: tuple[str, ...] = ()
    """Names of facts, properties, assertions and actions. A named property is proved with its
    dependencies; a named action is only shown to preserve the properties."""
    cache: Cache | None = None
    hints: Hints = NO_HINTS
    pool: WorkerPool | None = None
    """Who proves obligations, in place of `jobs` processes here."""
    is_quick: bool = False
    """Whether inference, the long search and the solver's longest attempts are left out."""
    skipped: frozenset[str] = frozenset()
    """The names of the stages that do not run."""
    needs_texts: bool = False
    """Whether each lemma must be expressible in the language, as the proof of an upgrade needs."""
    is_rechecked: bool = False
    """Whether the proof checker follows. A proof that nobody wrote must then pass it too."""
    advisor: Advisor | None = None
    """Who suggests hypotheses for the obligations that the first attempts leave open."""

    search: bool = True
    """Whether to search for counterexamples to failed claims."""
    searches_if_unproved: bool = False
    """Whether the search before inference runs even without `search`."""
    stops_at_bugs: bool = True
    """Whether the search comes first, and a violation ends the work on the other claims."""
    search_seconds: float = 60.0
    counterexample_seconds: float = 10.0
    is_search_given: bool = False
    """Whether the search for a bug takes all of `search_seconds`, however small the spec is."""

    instances: bool = True
    """Whether to decide scenarios, `possible` and `eventually`, which small instances do. Without
    `search`, they are decided only if the rest is proved."""
    objects: bool = True
    """Whether to decide `linearizable`. Otherwise marks count only as properties."""
    liveness_states: int = LIVENESS_STATES
    """The limit on the states of an instance for these claims."""
    sizes: tuple[tuple[str, int], ...] = ()
    """The sizes and parameters that are fixed in those instances, by their names in a scope."""
    left_open: tuple[str, ...] = ()
    """The liveness claims that may stay undecided, and so must not use up the time."""
    wants_outlines: bool = False
    """Whether the usual argument always comes first, and its outline replaces model checking."""
    hurries_after_proofs: bool = False
    """Whether a liveness claim gets only a short model check if a step of its proof fails."""
    vacuity: bool = True
    """False only where the caller checks a larger system for it."""
    shows_scenarios: bool = True
    """Whether a report has the execution of a scenario that happens as expected."""
    resumes_liveness: bool = False
    """Whether the caller has verdicts on all other claims, and has had a first look at these."""

    @property
    def ends_at_step(self) -> bool:
        """Whether the first failing step, or the first obligation that is stuck, ends the run."""
        return self.is_quick and self.stops_at_bugs

    @property
    def resources(self) -> Resources:
        """What the solvers may use."""
        return Resources(
            seed=self.seed, jobs=self.jobs, pool=self.pool, cache=self.cache, hints=self.hints
        )
