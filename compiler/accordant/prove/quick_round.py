"""The budget of `verify --quick` on one spec, and what the next round may take over from it.

An unfinished proof is slow because of what fails: a true obligation of Raft takes the solver a
tenth of the work after which it gives up on a false one. So proofs cost nothing here, and a round
continues for as long as it may end in a proof:

- A small spec has work to *spare*, and gets all attempts and the best report.
- Brief attempts that fail use up the *patience*. After that, a claim with one open obligation waits
  until all other claims have had their turn.
- Long attempts continue until one fails. The round is then *stuck*, unless a lemma proves that one.

The attempts that have failed are stored under digests of their formulas. The next round skips them,
and so spends its patience on what an edit has changed and on what was never tried. These records
are hints: they can leave an obligation undecided, and never decide one. A full run ignores them.
"""

from __future__ import annotations

from collections.abc import Set
from typing import Final, TypeVar

from msgspec import Struct

from accordant.cache import Cache
from accordant.deadline import meter
from accordant.prove.theory import Failures
from accordant.verdict import Key

QUICK_PATIENCE: Final = 2.5
"""The work that failed attempts may take in an upgrade, or while lemmas are selected."""

_PATIENCE: Final = 1.0
_CONTINUED: Final = 0.5
"""The patience of a round, and that after a large one with the same written properties."""

_SMALL: Final = 2.0
"""Once a round has done so much work of any kind, it has none to spare."""

_MANY_CLAIMS: Final = 8
"""A round in which more claims have resisted the brief attempts is stuck without a long one."""

_KEPT_QUERIES: Final = 5000
_KEPT_TASKS: Final = 300
"""How many of the latest failures are stored."""

_Value = TypeVar("_Value")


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
    code: str = ""
    failed_candidates: frozenset[str] | None = None


class QuickRound:
    """One round, which continues the one that the `cache` has under a `key`."""

    def __init__(self, cache: Cache | None, key: str, claims: str, code: str = "") -> None:
        """`claims` is a digest of the written properties, and `code` one of the rest."""
        self._code = code
        self.claims = claims
        self._cache = cache
        self._key = f"quick round of {key}"
        self._record = (cache and cache.get(self._key, _Record)) or _Record()
        self._start = meter().done
        self._wasted: dict[Key, float] = {}
        self._resisted: set[Key] = set()
        self._open: frozenset[str] = frozenset()
        self.too_hard: set[str] = set()
        """The obligations on which this round has spent a long attempt with lemmas, in vain."""
        self.failed_candidates = self._record.failed_candidates
        """Digests of the first derived candidates that have failed; None if these sufficed."""

    @property
    def failed_queries(self) -> dict[str, str]:
        """Where the light encoding notes its failures."""
        return self._record.queries

    @property
    def failed_tasks(self) -> dict[str, Failures]:
        """Where the prover notes its failures."""
        return self._record.tasks

    @property
    def patience(self) -> float:
        """The work that the prover's failed attempts may still take."""
        is_continued = bool(self._record.searched) and self._record.claims == self.claims
        whole = _CONTINUED if is_continued else _PATIENCE
        return max(0.0, whole - sum(self._wasted.values()), self.spare)

    @property
    def spare(self) -> float:
        """The work that is left for improving the report."""
        if self._record.searched:
            return 0.0
        return max(0.0, _SMALL - (meter().done - self._start))

    @property
    def has_searched_code(self) -> bool:
        """Whether only claims have changed since a large round has searched for a bug."""
        return bool(self._record.searched) and self._record.code == self._code

    @property
    def is_repeated(self) -> bool:
        """Whether all open obligations were already open during an earlier search."""
        return bool(self._open) and self._open <= self._record.searched

    @property
    def is_stuck(self) -> bool:
        """Whether the round is a large one that further long attempts will hardly complete."""
        claims = {name for _, name, _ in self._wasted}
        return (bool(self._resisted) or len(claims) > _MANY_CLAIMS) and self.spare <= 0

    def charge(self, obligation: Key, work: float, *, is_long: bool = False) -> None:
        """Count the work of an attempt that has not proved an obligation."""
        if is_long:
            self._resisted.add(obligation)
        self._wasted[obligation] = self._wasted.get(obligation, 0.0) + work

    def refund(self, obligation: Key) -> None:
        """Forget the failed attempts at an obligation, which has now been proved."""
        self._wasted.pop(obligation, None)
        self._resisted.discard(obligation)

    def was_too_hard(self, label: str) -> bool:
        """Whether an obligation was `too_hard` in the last round, with the same properties."""
        return self._record.claims == self.claims and label in self._record.too_hard

    def leave_open(self, labels: Set[str]) -> None:
        """Note the obligations that no derived lemma has proved."""
        self._open = frozenset(labels)

    def save(self, *, searched_in_vain: bool) -> None:
        """Store the failures. A round that was cheap anyway lets the next one search again."""
        if self._cache is None:
            return
        searched = self._open if searched_in_vain and not self.spare else frozenset()
        record = _Record(
            queries=_latest(self.failed_queries, _KEPT_QUERIES),
            tasks=_latest(self.failed_tasks, _KEPT_TASKS),
            searched=searched,
            too_hard=frozenset(self.too_hard),
            claims=self.claims,
            code=self._code,
            failed_candidates=self.failed_candidates,
        )
        self._cache.put(self._key, record)


def _latest(entries: dict[str, _Value], count: int) -> dict[str, _Value]:
    return dict([(key, value) for key, value in entries.items() if value][-count:])
