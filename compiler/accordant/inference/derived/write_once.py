"""Entries that are written only until some condition holds, such as that their key is in use.

Needed by `SEALED` in tests/inference/derived/specs.py.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from accordant.inference.derived.literals import canonical, substituted
from accordant.inference.derived.paths import Path, Write
from accordant.model.term import (
    BOOL,
    Apply,
    Symbol,
    Term,
    Var,
    free_variables,
    negation,
    symbols_of,
)


class WriteOnce:
    """The conditions for each variable. `is_stable` says whether a formula stays true for ever."""

    def __init__(self, paths: Sequence[Path], is_stable: Callable[[Term], bool]) -> None:
        self._paths, self._is_stable = paths, is_stable
        self._conditions: dict[Symbol, list[Term]] = {}

    def conditions(self, entry: Apply) -> Iterator[Term]:
        """Yield formulas that stay true, and each of which prevents all changes of an entry."""
        symbol = entry.symbol
        if symbol not in self._conditions:
            self._conditions[symbol] = self._common(symbol)
        if not self._conditions[symbol]:
            return iter(())
        values = dict(zip(_key(symbol), entry.arguments, strict=False))
        return (substituted(condition, values) for condition in self._conditions[symbol])

    def _common(self, symbol: Symbol) -> list[Term]:
        found: list[Term] | None = None
        for path in (path for path in self._paths if symbol in path.updates):
            for write in (*path.gains[symbol], *path.losses.get(symbol, ())):
                own = [*_preventing(symbol, path, write)]
                found = own if found is None else [one for one in found if one in own]
                if not found:
                    return []
        return [*filter(self._is_stable, found or ())]


def _key(symbol: Symbol) -> list[Var]:
    """Return variables for the columns of a symbol, except those of an option's content."""
    count = len(symbol.arguments) - (symbol.unique if symbol.result == BOOL else 0)
    return [Var(f"key {number}", sort) for number, sort in enumerate(symbol.arguments[:count])]


def _preventing(symbol: Symbol, path: Path, write: Write) -> Iterator[Term]:
    """Yield the opposites of those conditions of a write that are only about its key."""
    pairs = zip(write.row, _key(symbol), strict=False)
    names: dict[Var, Term] = {value: key for value, key in pairs if isinstance(value, Var)}
    for literal in (*path.literals, *write.literals):
        if free_variables(literal) <= names.keys() and symbols_of(literal):
            yield canonical(negation(substituted(literal, names)))
