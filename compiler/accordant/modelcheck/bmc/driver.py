"""The driver of bounded model checking: which instance is unrolled next, how far, and how long.

Depths grow in all instances in turn, with the smaller instances ahead. An instance that exceeds its
share of the time is dropped, since the smaller ones may still go further. A subclass supplies the
unrolling: `BooleanSearch` for a SAT solver, and `SymbolicSearch` for Z3.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from itertools import takewhile
from typing import ClassVar, TypeAlias

from accordant.deadline import Deadline, OutOfTime
from accordant.model.system import Model
from accordant.modelcheck.scope import Scope
from accordant.verdict import Reachable

Turn: TypeAlias = tuple[Scope, int]
"""An instance, and a depth to which it is unrolled."""


class BoundedSearch(ABC):
    """Questions about the executions of up to `depth` layers; they share their unrollings.

    `ranks` has the instances, each with a measure of its cost. A claim is named by a property or an
    assertion, or by None for any of them.
    """

    _SHARES: ClassVar[int]
    """A turn in the search for a violation gets the remaining time divided by this."""

    _RETRIES: ClassVar[bool]
    """Whether an instance that timed out in the search for enabled actions gets further turns."""

    def __init__(self, model: Model, ranks: Mapping[Scope, int], depth: int) -> None:
        self._model, self._ranks, self._depth = model, ranks, depth
        self._clear: dict[str | None, dict[Scope, int]] = {}  # depths without a violation

    def violation(self, name: str | None, deadline: Deadline) -> Reachable | None:
        """Return a short execution that breaks a claim. Another call continues where this one ends.

        Raises `ReplayError` if the evaluator does not agree with the solver.
        """
        found = _deepen(
            self._turns(),
            lambda scope, depth, limit: self._violates(scope, name, depth, limit),
            self._clear.setdefault(name, {}),
            deadline,
            self._SHARES,
        )
        return None if found is None else self._shortest(found[0], name, found[1], deadline)

    def is_complete(self, name: str | None) -> bool:
        """Whether the search for a violation has reached its bounds in every instance."""
        clear = self._clear.get(name, {})
        return all(depth <= clear.get(scope, -1) for scope, depth in self._turns())

    def enabled(self, names: set[str], deadline: Deadline) -> tuple[set[str], str]:
        """Look for steps of some actions. Return the actions seen, and in words how far it went."""
        seen: set[str] = set()
        looked: dict[Scope, int] = {}

        def attempt(scope: Scope, depth: int, limit: Deadline) -> bool:
            for name in self._taken(scope, depth, names - seen, limit):
                seen.add(name)
            return False

        turns = takewhile(lambda _: not names <= seen, self._enabling_turns())
        _deepen(turns, attempt, looked, deadline, 3, self._RETRIES)
        return seen, self._describe_depths(looked)

    @abstractmethod
    def has_initial_state(self, scope: Scope, deadline: Deadline) -> bool:
        """Return whether the instance has an initial state that satisfies the axioms."""

    @abstractmethod
    def describe(self, name: str | None) -> str:
        """Return in words how far the search for a violation has gone; empty if nowhere."""

    @abstractmethod
    def _describe_depths(self, depths: Mapping[Scope, int]) -> str:
        """Return in words how far some instances were unrolled."""

    @abstractmethod
    def _turns(self) -> Iterator[Turn]:
        """Yield the turns of the search for a violation."""

    @abstractmethod
    def _enabling_turns(self) -> Iterator[Turn]:
        """Yield the turns of the search for enabled actions."""

    @abstractmethod
    def _violates(self, scope: Scope, name: str | None, depth: int, deadline: Deadline) -> bool:
        """Return whether an execution within the depth breaks a claim."""

    @abstractmethod
    def _shortest(
        self, scope: Scope, name: str | None, depth: int, deadline: Deadline
    ) -> Reachable:
        """Minimise the execution that `_violates` has just found, and replay it."""

    @abstractmethod
    def _taken(
        self, scope: Scope, depth: int, names: Collection[str], deadline: Deadline
    ) -> Iterator[str]:
        """Yield those of the actions that are enabled within the depth, and perhaps others."""


def _deepen(
    turns: Iterable[Turn],
    attempt: Callable[[Scope, int, Deadline], bool],
    reached: dict[Scope, int],
    deadline: Deadline,
    shares: int,
    retries: bool = False,
) -> Turn | None:
    """Return the first turn whose attempt succeeds. `reached` records those that finish without."""
    dropped: set[Scope] = set()
    for scope, depth in turns:
        if deadline.remaining <= 0:
            break
        if scope in dropped or depth <= reached.get(scope, -1):
            continue
        try:
            if attempt(scope, depth, deadline.within(max(1.0, deadline.remaining / shares))):
                return scope, depth
            reached[scope] = depth
        except OutOfTime:
            if not retries:
                dropped.add(scope)
    return None
