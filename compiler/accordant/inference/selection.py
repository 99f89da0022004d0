"""Houdini on demand: the candidates that the spec's claims depend on, proved for all sizes.

Each obligation of a claim is proved from the candidates that are left. Those in the unsat core
become claims too. A claim with an obligation that fails is dropped, and the proofs that used it are
made again. The result is that of plain Houdini, but unused candidates cost no proof.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Generic, TypeVar

_Claim = TypeVar("_Claim")
_Task = TypeVar("_Task")


def self_supporting(uses: dict[_Claim, list[_Claim]]) -> dict[_Claim, list[_Claim]]:
    """Return the greatest subset of some proved claims whose proofs use no others."""
    while lacking := {claim for claim, used in uses.items() if not uses.keys() >= {*used}}:
        uses = {claim: used for claim, used in uses.items() if claim not in lacking}
    return uses


class Selection(ABC, Generic[_Claim, _Task]):
    """The loop. A subclass has the candidates and the prover."""

    dropped: Collection[_Claim]

    @abstractmethod
    def _roots(self) -> Iterable[_Claim]:
        """Return the claims that are to be proved in any case."""

    @abstractmethod
    def _tasks_of(self, claim: _Claim) -> Sequence[_Task]:
        """Return the obligations of a claim."""

    @abstractmethod
    def _core(self, task: _Task) -> Sequence[_Claim] | None:
        """Return what the last proof of an obligation has used; None if there was none."""

    @abstractmethod
    def _price(self, claim: _Claim) -> tuple[int, ...] | None:
        """Return how gladly to do without a candidate; None for a claim of the spec."""

    @abstractmethod
    def _discharge(self, claim: _Claim, task: _Task, needed: Sequence[_Claim]) -> bool:
        """Prove an obligation, with few claims besides the `needed` ones."""

    @abstractmethod
    def _give_up(self, claim: _Claim, task: _Task) -> None:
        """Drop a claim whose obligation has failed, or give it other obligations."""

    @abstractmethod
    def _prove_again(self, task: _Task, given: Sequence[_Claim]) -> bool:
        """Prove an obligation from other claims, in the way that has worked before."""

    def _in_turn(self, needed: Sequence[_Claim]) -> Iterable[_Claim]:
        """Return the needed claims, the latest first: if that fails, least work is lost."""
        return reversed(needed)

    def select(self, log: Callable[[str], None]) -> None:
        """Go on until every needed claim is proved. Raises `OutOfTime`."""
        while True:
            needed = self._needed()
            every = ((c, task) for c in self._in_turn(needed) for task in self._tasks_of(c))
            if (found := next((x for x in every if not self._is_done(x[1])), None)) is None:
                return
            log(f"{len(needed)} invariants needed, {len(self.dropped)} dropped")
            if not self._discharge(*found, needed):
                self._give_up(*found)

    def proved(self) -> dict[_Claim, list[_Claim]]:
        """Return the needed claims that are proved from each other, with those that each uses."""
        done = (c for c in self._needed() if all(map(self._is_done, self._tasks_of(c))))
        return self_supporting({claim: self._used(claim) for claim in done})

    def minimize(self) -> None:
        """Do without each lemma, the costliest first, if the others suffice. Raises `OutOfTime`."""
        for lemma in self._by_price(self.proved()):
            others = [claim for claim in self.proved() if claim != lemma]
            users = [t for c in others for t in self._tasks_of(c) if lemma in (self._core(t) or ())]
            all(self._prove_again(task, others) for task in users)

    def _shrink(self, task: _Task, needed: Sequence[_Claim]) -> None:
        """Take from a core the new lemmas that it can do without, the costliest first."""
        new = self._by_price(claim for claim in self._core(task) or () if claim not in needed)
        for lemma in new if len(new) > 1 else ():
            if lemma in (core := self._core(task) or ()):
                self._prove_again(task, [c for c in (*needed, *core) if c != lemma])

    def _by_price(self, claims: Iterable[_Claim]) -> list[_Claim]:
        prices = {claim: price for claim in claims if (price := self._price(claim)) is not None}
        return sorted(prices, key=prices.__getitem__, reverse=True)

    def _is_done(self, task: _Task) -> bool:
        core = self._core(task)
        return core is not None and not any(claim in self.dropped for claim in core)

    def _used(self, claim: _Claim) -> list[_Claim]:
        done = filter(self._is_done, self._tasks_of(claim))
        return [*dict.fromkeys(other for task in done for other in self._core(task) or ())]

    def _needed(self) -> list[_Claim]:
        """Return the roots that are left, then the claims that their proofs use, and so on."""
        order = [claim for claim in self._roots() if claim not in self.dropped]
        reached = {*order}
        for claim in order:
            more = [other for other in self._used(claim) if other not in reached]
            order += more
            reached.update(more)
        return order
