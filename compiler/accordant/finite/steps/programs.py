"""The compiled formulas, guards and updates of a machine, which similar models can share."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from functools import lru_cache, partial
from typing import Final

from accordant.finite.fast import Indexes, compile_formula
from accordant.finite.steps.stepping import Guard, Updates
from accordant.model.term import Sort

_KEPT: Final = 4096
"""How many programs of each kind are kept for other models."""


class Programs:
    """Compiles for the sorts' known `sizes`, and remembers the last `kept` programs of each kind.

    A program depends only on its terms and these sizes, and compiling counts no work. So a search
    gives the same result whether or not its programs were compiled before.
    """

    def __init__(self, sizes: Mapping[Sort, int], kept: int) -> None:
        self.indexes = Indexes()
        cached = lru_cache(kept)
        self.formula = cached(partial(compile_formula, indexes=self.indexes, sizes=sizes))
        self.guard = cached(partial(Guard, indexes=self.indexes, sizes=sizes))
        self.updates = cached(partial(Updates, indexes=self.indexes, sizes=sizes))


class SharedPrograms:
    """The programs of many models that differ in little. They must be used by one thread."""

    def __init__(self) -> None:
        self._by_sizes: dict[frozenset[tuple[Sort, int]], Programs] = {}

    @contextmanager
    def in_use(self) -> Iterator[None]:
        """Give these programs to the machines that are made in the block."""
        token = _SHARED.set(self)
        try:
            yield
        finally:
            _SHARED.reset(token)

    def of(self, sizes: Mapping[Sort, int]) -> Programs:
        """Return the programs for some sizes."""
        return self._by_sizes.setdefault(frozenset(sizes.items()), Programs(sizes, _KEPT))


_SHARED: Final[ContextVar[SharedPrograms | None]] = ContextVar("shared programs", default=None)


def programs_for(sizes: Mapping[Sort, int]) -> Programs:
    """Return the programs for a new machine: the shared ones if any are in use, or its own."""
    shared = _SHARED.get()
    return Programs(sizes, kept=0) if shared is None else shared.of(sizes)
