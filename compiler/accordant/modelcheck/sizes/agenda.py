"""The order in which a search attempts many instances.

The search of each instance is a share of `turns.interleave`. Each gets a first attempt in order.
Then the unfinished ones get further attempts, small ones more than large ones. This is only an
order: no report relies on it.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from itertools import chain

from accordant.modelcheck.sizes.scope import Scope
from accordant.turns import Share, Turns

_CHECKS = 2
"""After so many checks for induction that gave no answer, there are no more."""


@dataclass(eq=False, slots=True, kw_only=True)
class Entry[Result](Share[Result]):
    """The search of an instance.

    `attempts`: how many have ended. `finished`: no bug is left to find there. `busy`: an attempt
    waits for its result from another process.
    """

    scope: Scope
    attempts: int = 0
    finished: bool = False
    busy: bool = False

    def end_attempt(self, finished: bool) -> None:
        """Note the result of an attempt."""
        self.attempts += 1
        self.finished = finished
        self.busy = False


class Agenda[Result]:
    """The `entries` of one search. `search` makes the turns of an instance."""

    def __init__(self, search: Callable[[Scope], Turns[Result]], planned: Iterable[Scope]) -> None:
        self.entries: dict[Scope, Entry[Result]] = {}
        self._search = search
        self._planned: Iterator[Scope] = iter(planned)
        self._with_counterexample: list[Scope] = []
        self._checks = _CHECKS

    def choose(self, useful: Callable[[Scope], bool] = lambda scope: True) -> Entry[Result] | None:
        """Return the instance of the next attempt; None if there is none for now.

        One that is not `useful` gets only its first attempt.
        """
        for entry in chain([*self.entries.values()], map(self._entry, self._planned)):
            if not (entry.attempts or entry.busy):
                return entry
        open_ = (e for e in self.entries.values() if not (e.finished or e.ended or e.busy))
        ready = [entry for entry in open_ if useful(entry.scope)]

        def cost(entry: Entry[Result]) -> float:
            return entry.work * sum(other.scope.is_within(entry.scope) for other in ready)

        return min(ready, key=cost, default=None)

    def may_be_inductive(self, entry: Entry[Result]) -> bool:
        """Whether it is worth asking if an instance has no counterexample to induction."""
        known = any(scope.is_within(entry.scope) for scope in self._with_counterexample)
        return self._checks > 0 and not entry.attempts and not known

    def record_induction(self, entry: Entry[Result], inductive: bool | None) -> None:
        """Note the answer to that question."""
        self._checks -= inductive is None
        if inductive is False:
            self._with_counterexample.append(entry.scope)

    def _entry(self, scope: Scope) -> Entry[Result]:
        if scope not in self.entries:
            self.entries[scope] = Entry(self._search(scope), scope=scope)
        return self.entries[scope]
