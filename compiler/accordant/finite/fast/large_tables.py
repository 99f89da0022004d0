"""Join ordering for one known structure, whose relations and carriers may be large."""

from collections.abc import Mapping
from math import log2
from typing import Final

from accordant.finite.domains import Order, Structure
from accordant.finite.fast.joins import Planner
from accordant.model.term import BOOL, Sort, Symbol, Term

_ENUM: Final = 1e6
_ABOVE_OR_BELOW: Final = 1e8
_CARRIER: Final = 1e9
_ALL_PAIRS: Final = 1e12
"""The costs of the ways to bind a variable that read no rows, in the order of preference."""


class RowsFirst(Planner):
    """Binds variables from rows wherever it can, and takes the lookup with the fewest rows.

    Even a small carrier comes after all rows: a loop over it would need one more index.
    """

    def __init__(self, sizes: Mapping[Sort, int], structure: Structure) -> None:
        super().__init__(sizes)
        self._structure = structure

    def _size(self, sort: Sort) -> float:
        return _ENUM if sort == BOOL or sort in self._sizes else _CARRIER

    def _estimate(self, symbol: Symbol, columns: tuple[Term, ...], keys: tuple[int, ...]) -> float:
        rows = self._structure.relations.get(symbol)
        if rows is None or isinstance(rows, Order):
            return _ABOVE_OR_BELOW if keys else _ALL_PAIRS
        if symbol.unique and all(i in keys for i in range(len(columns) - symbol.unique)):
            return 0.5
        found = float(len(rows))
        for key in keys:
            found /= self._distinct(columns[key].sort, len(rows))
        # On this scale, any table costs less than a range of integers, whose length is not known.
        return 0.6 + log2(1 + found) / 10

    def _distinct(self, sort: Sort, rows: int) -> float:
        """Estimate how many values a column has."""
        if sort == BOOL:
            return 2.0
        if sort in self.computed:
            return float((rows + 1) ** 0.5)
        return float(len(self._structure.carriers[sort]))
