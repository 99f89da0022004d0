"""The quick policy for one spec: its budget, and what the next round may take over from it.

An unfinished proof is slow because of what fails: a true obligation of Raft takes the solver a
tenth of the work after which it gives up on a false one. So proofs cost nothing here, and a round
continues for as long as it may end in a proof:

- A small spec has work to *spare*, and gets all attempts and the best report.
- First attempts that fail use up the *patience*. After that, a claim with one open obligation waits
  until all other claims have had their turn.
- Long attempts continue until one fails. The round is then *stuck*, unless a lemma proves that one.

The attempts that have failed are stored under digests of their formulas. The next round skips them,
and so spends its patience on what an edit has changed and on what was never tried. These records
are hints: they can leave an obligation undecided, and never decide one. A full run ignores them.
"""

from collections.abc import Set
from functools import cached_property
from math import inf
from typing import Final

from msgspec import Struct

from accordant.cache import Cache
from accordant.deadline import meter
from accordant.prove.effort.policy import Quick
from accordant.prove.theory import Effort, Failures
from accordant.verdict import Counterexample, Key, Obligation
lazy from accordant.prove.counterexample import CounterexampleFinder
lazy from accordant.prove.effort.known_steps import KnownSteps
lazy from accordant.prove.solvers.light import Light

_PATIENCE: Final = 1.0
_CONTINUED: Final = 0.5
"""The patience of a round, and that after a large one with the same written properties."""

_SMALL: Final = 2.0
"""Once a round has done so much work of any kind, it has none to spare."""

_MANY_CLAIMS: Final = 8
"""A round in which more claims have resisted the first attempts is stuck without a long one."""

_SHARED_WORK: Final = 0.6
"""The work for the long attempts at one goal while several claims are open."""

_RESERVE: Final = 0.5
"""In a large round, a selection's patience once a claim has failed in the light encoding."""

_ONE_GLANCE: Final = 0.5
"""In a large round, one look for a step gets only so much, so that others get their turn."""

_HURRIED_REPROOFS: Final = 0.3
"""In a large round, the work for proofs that do without what has failed."""

_KEPT_QUERIES: Final = 5000
_KEPT_TASKS: Final = 300
"""How many of the latest failures are stored."""


class _Record(Struct):
    """The failures of light `queries` and of the prover's `tasks`, by their digests.

    `searched`: the open obligations of a round whose searches have found no bug, if it was a
    large one. The other fields are those of its `QuickRound`.
    """

    queries: dict[str, str] = {}
    tasks: dict[str, Failures] = {}
    searched: frozenset[str] = frozenset()
    too_hard: frozenset[str] = frozenset()
    claims: str = ""


class QuickRound(Quick):
    """One round, which continues the one that the `cache` has under a `key`."""

    is_rationed = True

    def __init__(self, cache: Cache | None, key: str, claims: str) -> None:
        """`claims` is a digest of the written properties."""
        self.claims = claims
        self._cache = cache
        self._key = f"quick round of {key}"
        self._record = (cache and cache.get(self._key, _Record)) or _Record()
        self._start = meter().done
        self._wasted: dict[Key, float] = {}
        self._resisted: set[Key] = set()
        self._open: frozenset[str] = frozenset()
        self._too_hard: set[str] = set()
        self.failed_tasks = self._record.tasks

    # --- the account --------------------------------------------------------------------------

    @property
    def patience(self) -> float:
        """See `Policy`."""
        is_continued = bool(self._record.searched) and self._record.claims == self.claims
        whole = _CONTINUED if is_continued else _PATIENCE
        return max(0.0, whole - sum(self._wasted.values()), self._spare)

    @property
    def _spare(self) -> float:
        """The work that is left for improving the report."""
        if self._record.searched:
            return 0.0
        return max(0.0, _SMALL - (meter().done - self._start))

    @property
    def is_hurried(self) -> bool:
        """See `Policy`."""
        return self._spare <= 0

    @property
    def is_stuck(self) -> bool:
        """See `Policy`."""
        claims = {name for _, name, _ in self._wasted}
        return (bool(self._resisted) or len(claims) > _MANY_CLAIMS) and self.is_hurried

    def charge(self, obligation: Key, work: float, *, is_long: bool = False) -> None:
        """See `Policy`."""
        if is_long:
            self._resisted.add(obligation)
        self._wasted[obligation] = self._wasted.get(obligation, 0.0) + work

    def refund(self, obligation: Key) -> None:
        """See `Policy`."""
        self._wasted.pop(obligation, None)
        self._resisted.discard(obligation)

    @property
    def _is_repeated(self) -> bool:
        """Whether all open obligations were already open during an earlier search."""
        return bool(self._open) and self._open <= self._record.searched

    # --- the prover ---------------------------------------------------------------------------

    def allows(self, effort: Effort) -> bool:
        """See `Policy`."""
        return effort == "normal" or not self._is_repeated

    def turn(self, effort: Effort, work: float, open_claims: int) -> tuple[Effort, float]:
        """See `Policy`."""
        if effort != "normal":
            return effort, work
        if work < inf:
            return "low", work
        # With other claims open, a proof of this goal would not complete the round.
        return effort, _SHARED_WORK if open_claims > 1 else work

    def reproofs(self) -> tuple[Effort, float]:
        """See `Policy`."""
        if self.is_hurried:
            return "low", _HURRIED_REPROOFS
        return super().reproofs()

    def patience_after_failure(self, done: float, *, is_light: bool) -> float:
        """See `Policy`."""
        if self.is_hurried:
            return _RESERVE if is_light else 0.0
        return super().patience_after_failure(done, is_light=is_light)

    # --- failing steps ------------------------------------------------------------------------

    @property
    def glance(self) -> float:
        """See `Policy`."""
        return _ONE_GLANCE if self.is_hurried else super().glance

    def step(
        self, finder: CounterexampleFinder, obligation: Obligation, work: float, *, is_likely: bool
    ) -> Counterexample | None:
        """Replay a step of this round or of an earlier one, before a new one is looked for."""
        if self.is_hurried and not is_likely:
            finder = finder.shallow()
        return self._known_steps.find(finder, obligation, work)

    @cached_property
    def _known_steps(self) -> KnownSteps:
        return KnownSteps(self._cache)

    # --- the memory ---------------------------------------------------------------------------

    def share_failures(self, light: Light) -> None:
        """See `Policy`."""
        light.join_round(self._record.queries)

    def note_too_hard(self, label: str) -> None:
        """See `Policy`."""
        if self.is_hurried:
            self._too_hard.add(label)

    def is_too_hard(self, label: str) -> bool:
        """See `Policy`."""
        return label in self._too_hard

    def was_too_hard(self, label: str) -> bool:
        """See `Policy`."""
        return self._record.claims == self.claims and label in self._record.too_hard

    def leave_open(self, labels: Set[str]) -> None:
        """See `Policy`."""
        self._open = frozenset(labels)

    def save(self, *, searched_in_vain: bool) -> None:
        """Store the failures. A round that was cheap anyway lets the next one search again."""
        if self._cache is None:
            return
        record = _Record(
            queries=_latest(self._record.queries, _KEPT_QUERIES),
            tasks=_latest(self._record.tasks, _KEPT_TASKS),
            searched=self._open if searched_in_vain and self.is_hurried else frozenset(),
            too_hard=frozenset(self._too_hard),
            claims=self.claims,
        )
        self._cache.put(self._key, record)


def _latest[Value](entries: dict[str, Value], count: int) -> dict[str, Value]:
    return dict([(key, value) for key, value in entries.items() if value][-count:])
