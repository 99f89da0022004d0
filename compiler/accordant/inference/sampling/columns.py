"""Formulas evaluated in all states of a sample at once, by the expander of bounded model checking.

A column is an integer with one bit per state. Here a literal is `2 * c + 1`, where `c` is the
column of the states in which it is false, sign-extended from the last state. So true is 1, false is
-1 and negation is `-`, as in a circuit; conjunction is `|` and disjunction is `&`.
"""

from collections.abc import Callable, Iterable, Sequence
from functools import reduce
from itertools import product
from operator import and_, or_

from accordant.inference.sampling.samples import Sample
from accordant.model.system import Model
from accordant.model.term import Symbol, Term, Var, symbols_of
from accordant.modelcheck.circuits import FALSE_LITERAL, TRUE_LITERAL, Circuit, Expander, Literal

_MAX_BYTES = 1 << 28
"""The size of the memo table of columns, which is cleared when it is full."""


class _Bitwise(Circuit):
    """Computes each gate at once, for all states."""

    def conjunction(self, literals: Iterable[Literal]) -> Literal:
        return reduce(or_, literals, TRUE_LITERAL)

    def disjunction(self, literals: Iterable[Literal]) -> Literal:
        return reduce(and_, literals, FALSE_LITERAL)


class _Sampled(Expander):
    remembers_all = True


class Columns:
    """Evaluates formulas in the states of one sample.

    `bind` gives a variable its place; `formula` returns a function that reads these places.
    """

    def __init__(self, model: Model, sample: Sample) -> None:
        self.sample, self.full = sample, sample.all
        self._expander = _Sampled(
            model, sample.sizes, _Bitwise(), _MAX_BYTES / (sample.count / 8 + 100)
        )
        self.bind = self._expander.bind

    def formula(self, term: Term) -> Callable[[], int]:
        """Compile a formula to a function that returns the column of states in which it holds."""
        for symbol in symbols_of(term).difference(
            self._expander.relations, self._expander.functions
        ):
            self._load(symbol)
        literal, full = self._expander.formula(term), self.full
        return lambda: ~literal() >> 1 & full

    def relation(self, term: Term, formals: Sequence[Var]) -> Callable[[tuple[int, ...]], int]:
        """Compile a formula as a function of the places of its variables."""
        holds = self.formula(term)

        def at(places: tuple[int, ...]) -> int:
            for formal, place in zip(formals, places, strict=True):
                self.bind(formal, place)
            return holds()

        return at

    def _load(self, symbol: Symbol) -> None:
        for row in product(*(range(self.sample.sizes[sort]) for sort in symbol.arguments)):
            cell = self.sample.cells[symbol, row]
            if isinstance(cell, int):
                self._expander.relations.setdefault(symbol, {})[row] = self._literal(cell)
            else:
                cases = tuple((place, self._literal(one)) for place, one in enumerate(cell) if one)
                value = cases[0][0] if len(cases) == 1 else cases
                self._expander.functions.setdefault(symbol, {})[row] = value

    def _literal(self, column: int) -> Literal:
        false, last = self.full ^ column, 1 << self.sample.count >> 1
        return 2 * ((false ^ last) - last) + 1
