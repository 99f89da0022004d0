"""Finite first-order structures: a state of the model, with its rigid symbols."""

import math
from collections.abc import Hashable, Mapping, Set
from dataclasses import dataclass
from typing import Final

from accordant.model.term import Sort, Symbol

type Value = Hashable
"""An element of a carrier. Members of enums are their names, Booleans are `bool`s, every
other element may be any hashable value."""

type Row = tuple[Value, ...]

OTHER: Final = math.inf
"""As a key, every integer or list that has no entry of its own."""


@dataclass(frozen=True, slots=True)
class Structure:
    """Carriers and the meaning of every symbol in them; never changed in place.

    `carriers`: of an ordered sort in ascending order, zero first; of an enum its members in
    the order of declaration; never empty. `relations`: the rows of which a relation holds, a
    `frozenset` or an `Order`. `functions`: the value at every row of arguments (total).
    Integers and lists need not be in their carriers, and tables with such keys are sparse: see
    `integers`.
    Equal states are equal; they are not hashable as they are, see `fingerprint`.
    """

    carriers: Mapping[Sort, tuple[Value, ...]]
    relations: Mapping[Symbol, Set[Row]]
    functions: Mapping[Symbol, Mapping[Row, Value]]

    def with_meanings(self, symbols: Set[Symbol], other: Structure) -> Structure:
        """Return this structure, with what some symbols mean in another."""
        return Structure(
            self.carriers,
            {s: (other if s in symbols else self).relations[s] for s in self.relations},
            {s: (other if s in symbols else self).functions[s] for s in self.functions},
        )

    def fingerprint(self) -> Hashable:
        """Return a hashable value, equal for two structures exactly if the structures are."""
        return (
            frozenset(self.carriers.items()),
            frozenset(self.relations.items()),
            frozenset((symbol, frozenset(rows.items())) for symbol, rows in self.functions.items()),
        )
