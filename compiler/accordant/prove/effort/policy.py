"""How much effort a verification spends on what fails: all it takes, or little, as with `--quick`.

There is one algorithm, and it asks its policy wherever the two forms differ. A policy only ever
leaves work out. So it decides how soon a report comes and how much that leaves open, but never
whether a proof counts. `quick_round` has the quick form with a budget and a memory.
"""

from collections.abc import Set
from enum import Enum, auto
from math import inf
from typing import Final

from accordant.prove.effort.stopped_checks import cut_short
lazy from accordant.prove.counterexample import CounterexampleFinder
lazy from accordant.prove.solvers.light import Light
lazy from accordant.prove.theory import Effort, Failures
lazy from accordant.verdict import Counterexample, Key, Obligation, Unknown

QUICK_PATIENCE: Final = 2.5
"""The work that failed attempts may take in a quick upgrade, or while lemmas are selected."""


_REPROOFS, _QUICK_REPROOFS = 60.0, 1.0
"""The work for proofs that do without what has failed, in a full run and in a quick one."""

_AFTER_FAILURE: Final = 4.0
"""Once a required claim has failed, the prover's further failures in a selection may take as much
work as was done before, and at least this."""


class Until(Enum):
    """The first sign at which an attempt at a whole proof ends, the latest first."""

    FAILURE = auto()
    """An obligation has a counterexample, or is undecided after all attempts."""
    HARD = auto()
    """One would need the solver's highest effort."""
    OPEN = auto()
    """The first attempts leave one open."""


class Policy:
    """The full form."""

    name = "full"

    # --- the stages ---------------------------------------------------------------------------

    has_slow_stages = True
    """Whether inference and the long search may follow."""

    written_proof_until = Until.HARD
    """When the written proof gives way to derived lemmas."""

    search_work = 60.0
    """The work for each search, unless the user gives it."""

    liveness_if_unproved = inf
    """The work for a liveness claim if safety is not proved, so that the report fails anyway."""

    def stopped[Verdict](self, verdict: Verdict, name: str) -> Verdict | Unknown:
        """Return the verdict on a check of instances, which says if this policy has stopped it."""
        return verdict

    # --- the prover ---------------------------------------------------------------------------

    @property
    def patience(self) -> float:
        """The work that the prover's failed attempts may still take."""
        return inf

    @property
    def is_hurried(self) -> bool:
        """Whether there is no work to spare for improving a report that fails anyway."""
        return False

    @property
    def is_stuck(self) -> bool:
        """Whether further long attempts will hardly complete the proof."""
        return False

    is_rationed = False
    """Whether all stages share one budget, so that no goal gets its long attempts at once."""

    def allows(self, effort: Effort) -> bool:
        """Whether what the first attempts leave open is worth some effort."""
        return True

    def turn(self, effort: Effort, work: float, open_claims: int) -> tuple[Effort, float]:
        """Return the effort and the work for one turn at a goal, given the usual ones."""
        return effort, work

    def reproofs(self) -> tuple[Effort, float]:
        """Return the effort and the work for proofs that do without what has failed."""
        return "normal", _REPROOFS

    def patience_after_failure(self, done: float, *, is_light: bool) -> float:
        """Return a selection's patience when a claim has failed, after so much work was `done`."""
        return max(_AFTER_FAILURE, done)

    trusts_models = False
    """Whether a claim fails in a selection if the light encoding shows that it probably does."""

    # --- failing steps ------------------------------------------------------------------------

    glances = 0.0
    """Looks that find no step for obligations that may be true end after so much work."""

    @property
    def glance(self) -> float:
        """The most work for one of them."""
        return inf

    after_first_steps = inf
    """The work for all that follows the first failing step of each claim."""

    repeats_looks = True
    """Whether a look for a step that runs out of work is repeated with fewer lemmas."""

    @property
    def plausible_step_work(self) -> float:
        """The work for a failing step that satisfies more of the likely lemmas."""
        return 6.0

    def step(
        self, finder: CounterexampleFinder, obligation: Obligation, work: float, *, is_likely: bool
    ) -> Counterexample | None:
        """Return a counterexample to an obligation. It `is_likely` if a solver has seen a state."""
        return finder.find(obligation, work)

    # --- the account and the memory, which only a quick round keeps ---------------------------

    failed_tasks: dict[str, Failures] | None = None
    """Where the prover notes its failures for the next run."""

    claims = ""
    """A digest of the written properties, if failures are remembered."""

    def share_failures(self, light: Light) -> None:
        """Let a light encoding skip the queries that have failed before."""

    def charge(self, obligation: Key, work: float, *, is_long: bool = False) -> None:
        """Count the work of an attempt that has not proved an obligation."""

    def refund(self, obligation: Key) -> None:
        """Forget the failed attempts at an obligation, which has now been proved."""

    def note_too_hard(self, label: str) -> None:
        """Note that a long attempt with lemmas was spent on an obligation in vain."""

    def is_too_hard(self, label: str) -> bool:
        """Whether that has happened in this run."""
        return False

    def was_too_hard(self, label: str) -> bool:
        """Whether it has happened in the last run, with the same properties."""
        return False

    def leave_open(self, labels: Set[str]) -> None:
        """Note the obligations that no derived lemma has proved."""

    def save(self, *, searched_in_vain: bool) -> None:
        """Store the failures for the next run."""


class Quick(Policy):
    """The quick form."""

    name = "quick"
    has_slow_stages = False
    written_proof_until = Until.OPEN
    search_work = 3.0
    liveness_if_unproved = 0.5
    trusts_models = True
    glances = 1.0
    after_first_steps = 1.0
    repeats_looks = False

    def stopped[Verdict](self, verdict: Verdict, name: str) -> Verdict | Unknown:
        """See `Policy`."""
        return cut_short(verdict, name, "stopped by --quick")

    @property
    def patience(self) -> float:
        """See `Policy`."""
        return QUICK_PATIENCE

    def reproofs(self) -> tuple[Effort, float]:
        """See `Policy`."""
        return "normal", _QUICK_REPROOFS

    @property
    def glance(self) -> float:
        """See `Policy`."""
        return self.glances

    @property
    def plausible_step_work(self) -> float:
        """See `Policy`."""
        return 0.0 if self.is_hurried else 1.0


FULL: Final = Policy()
QUICK: Final = Quick()
