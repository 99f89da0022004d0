"""The initial values of a model's symbols, computed for a few rows at a time.

A new element of a carrier, or a new key of a map, needs new rows. Enumerating all tuples would cost
more the longer a run is, so a relation's true rows are found by a compiled search.
"""

from collections.abc import Callable, Iterator, Mapping
from itertools import product

from accordant.finite.domains import OTHER, Row, Structure, Value
from accordant.finite.fast import Compiled, Indexes, Program, compile_formula
from accordant.finite.reference import carrier
from accordant.model.system import Model, Update
from accordant.model.term import BOOL, FALSE, Sort, Symbol

Columns = tuple[int, ...]


class Initial:
    """The initial values of a model's mutable symbols, compiled when they are first needed."""

    def __init__(self, model: Model, indexes: Indexes, sizes: Mapping[Sort, int]) -> None:
        self._updates = {update.symbol: update for update in model.initial}
        self._indexes = indexes
        self._sizes = sizes
        self._searches: dict[tuple[Symbol, Columns], Callable[..., list[Row]]] = {}
        self._values: dict[Symbol, Compiled] = {}
        self._sorts: dict[Sort, list[tuple[Update, Columns]]] = {}

    def with_element(
        self, structure: Structure, sort: Sort, element: Value
    ) -> Iterator[tuple[Symbol, dict[Row, Value]]]:
        """Yield each symbol's values at all rows with `element` of `sort`.

        Of a relation there are only the rows of which it holds, with True.
        """
        for update, columns in self._with_sort(sort):
            rows: dict[Row, Value] = {}
            for column in columns:
                rows |= self._at(structure, update, {column: element})
            yield update.symbol, rows

    def below(self, structure: Structure, symbol: Symbol, prefix: Row) -> dict[Row, Value]:
        """Return the symbol's values at all rows that begin with `prefix`; see `with_element`."""
        return self._at(structure, self._updates[symbol], dict(enumerate(prefix)))

    def _with_sort(self, sort: Sort) -> list[tuple[Update, Columns]]:
        """Return the initial values with a column of `sort`, and which; not those of no rows."""
        found = self._sorts.get(sort)
        if found is None:
            found = self._sorts[sort] = [
                (update, columns)
                for update in self._updates.values()
                if (columns := tuple(i for i, f in enumerate(update.formals) if f.sort == sort))
                and update.value != FALSE
            ]
        return found

    def _at(
        self, structure: Structure, update: Update, known: Mapping[int, Value]
    ) -> dict[Row, Value]:
        if update.symbol.result == BOOL:
            if update.value == FALSE:
                return {}
            search = self._search(update, tuple(known))
            return dict.fromkeys(search(structure, *known.values()), True)
        value = self._value(update)
        carriers = [
            (known[i],)
            if i in known
            else (OTHER,)
            if update.symbol.is_sparse_in(formal.sort)
            else carrier(structure, formal.sort)
            for i, formal in enumerate(update.formals)
        ]
        return {row: value(structure, *row) for row in product(*carriers)}

    def _search(self, update: Update, columns: Columns) -> Callable[..., list[Row]]:
        """Return the search for the rows of which a relation holds, given some columns."""
        search = self._searches.get((update.symbol, columns))
        if search is None:
            known = tuple(update.formals[i] for i in columns)
            program = Program(known, self._indexes, self._sizes)
            row = "(" + "".join(f"{program.name(formal)}, " for formal in update.formals) + ")"
            program.lines.append("found = []")
            program.collect(
                [formal for formal in update.formals if formal not in known],
                [program.normalizer.formula(update.value)],
                known,
                lambda: [f"found.append({row})"],
            )
            program.lines.append("return found")
            search = self._searches[update.symbol, columns] = program.build()[1]
        return search

    def _value(self, update: Update) -> Compiled:
        value = self._values.get(update.symbol)
        if value is None:
            value = compile_formula(update.value, update.formals, self._indexes, self._sizes)
            self._values[update.symbol] = value
        return value
