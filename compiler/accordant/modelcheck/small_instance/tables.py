"""States whose tables are unknown: the constants of an instance, and any state before a step.

A table with few possible keys has a row for each. Any other has a few rows whose keys are unknown
too. A function has its initial value wherever it has no row.
"""

from collections.abc import Iterator, Sequence
from itertools import combinations, product
from math import inf
from typing import NamedTuple

from accordant.finite.domains import OTHER, Row, Structure, Value, canonical, is_keyed
from accordant.model.sorts import OrderedSort, RoleSort
from accordant.model.term import BOOL, INT, Sort, Symbol
from accordant.modelcheck.circuits import FALSE_LITERAL, TRUE_LITERAL, Literal
from accordant.modelcheck.sizes import meets, most_faulty, quorum_pairs, quorum_sets
from accordant.modelcheck.small_instance.grounding import Grounding
from accordant.modelcheck.small_instance.states import State
from accordant.modelcheck.small_instance.values import Cell, Cells, Drawn, Guarded


class Table(NamedTuple):
    """Rows by their keys, which are constants if it `is_listed`.

    The other columns are a function's value, or those that the key of a relation determines.
    """

    rows: dict[Cells, Guarded]
    is_listed: bool = True


class _Free(State):
    """A state whose changed symbols have tables of variables, which are all `drawn`."""

    _initial: State  # it has the defaults of mutable symbols

    def __init__(
        self, instance: Grounding, before: State | None, symbols: Sequence[Symbol]
    ) -> None:
        super().__init__(instance, before, symbols)
        self.symbols = symbols
        self.drawn = Drawn()
        self.tables: dict[Symbol, Table] = {}

    def _default(self, symbol: Symbol, arguments: Cells) -> Cell:
        """Return the value of a function where its table has no row."""
        return self._initial.apply(symbol, arguments)

    def _draw(self, symbol: Symbol) -> Table:
        values, (keys, rest) = self.instance.values, _split(symbol)

        def row(there: Literal) -> Guarded:
            return there, values.free_row(rest, self.drawn)

        if self.instance.is_listed(symbol):
            every = product(*map(values.every, keys))
            if symbol.result != BOOL:
                return Table({key: row(TRUE_LITERAL) for key in every})
            return Table({key: row(values.free(BOOL, self.drawn)) for key in every})
        values.bounds["maps"] = values.rows
        present = values.ladder(values.rows, self.drawn)
        rows = {values.free_row(keys, self.drawn): row(there) for there in present}
        guards = values.distinct(keys, [(there, key) for key, (there, _) in rows.items()])
        return Table({key: (there, rows[key][1]) for there, key in guards}, is_listed=False)

    def _apply(self, symbol: Symbol, arguments: Cells) -> Cell:
        values, both = self.instance.values, self.instance.circuit.conjunction
        table, (keys, rest) = self.tables[symbol], _split(symbol)
        key = arguments[: len(keys)]
        if table.is_listed:
            cases = [(TRUE_LITERAL, key)] if key in table.rows else values.cases(keys, key)
        else:
            cases = ((values.same(keys, key, other), other) for other in table.rows)
        rows = [(both((test, table.rows[case][0])), table.rows[case][1]) for test, case in cases]
        if symbol.result == BOOL:
            others = arguments[len(keys) :]
            tests = (both((there, values.same(rest, row, others))) for there, row in rows)
            return self.instance.circuit.disjunction(tests)
        found = rows.pop()[1][0] if table.is_listed else self._default(symbol, arguments)
        for there, (value,) in rows:
            found = values.choose(symbol.result, there, value, found)
        return found

    def _rows(self, symbol: Symbol) -> Sequence[Guarded]:
        rows = self.tables[symbol].rows.items()
        if symbol.result == BOOL:
            return [(there, (*key, *rest)) for key, (there, rest) in rows]
        initial = self._initial.rows(symbol) if symbol.mutable else ()
        return [*((there, key) for key, (there, _) in rows), *initial]

    def cells(self, symbol: Symbol) -> list[Cell]:
        """Return the values in a function's table."""
        return [value for _, (value,) in self.tables[symbol].rows.values()]

    def columns(self, symbol: Symbol) -> Iterator[tuple[Sort, Cell]]:
        """Yield all that a table consists of, with the sorts."""
        sorts = (BOOL, *sum(_split(symbol), ()))
        for key, (there, rest) in self.tables[symbol].rows.items():
            yield from zip(sorts, (there, *key, *rest), strict=True)

    def solution(self, others: Structure) -> Structure:
        """Return a structure with these tables as they are in the circuit's last solution."""
        values, is_true = self.instance.values, self.instance.circuit.is_true
        relations, functions = {**others.relations}, {**others.functions}
        for symbol in self.symbols:
            sorts = sum(_split(symbol), ())
            table = self.tables[symbol].rows.items()
            rows = [values.solved_row(sorts, (*k, *rest)) for k, (g, rest) in table if is_true(g)]
            if symbol.result == BOOL:
                relations[symbol] = frozenset(rows)
            else:
                entries = {**functions.get(symbol, {}), **{row[:-1]: row[-1] for row in rows}}
                functions[symbol] = canonical(symbol, entries)
        return Structure(others.carriers, relations, functions)


class AnyState(_Free):
    """Any state of an instance, as far as its tables have room."""

    def __init__(self, constants: Constants, initial: State) -> None:
        mutable = [symbol for symbol in constants.instance.model.symbols if symbol.mutable]
        super().__init__(constants.instance, constants, mutable)
        self._initial = initial
        self.tables = {symbol: self._draw(symbol) for symbol in mutable}

    def is_initial(self, symbol: Symbol) -> Iterator[Literal]:
        """Yield for each row of a table the literal that it is as in the initial state."""
        instance, table = self.instance, self.tables[symbol]
        for key, (there, rest) in table.rows.items():
            if not table.is_listed:
                yield -there
            elif symbol.result != BOOL:
                yield instance.values.equal(
                    symbol.result, rest[0], self._initial.apply(symbol, key)
                )
            elif rest and instance.starts_empty(symbol):
                yield -there
            else:
                yield instance.circuit.equivalence(
                    there, self._initial.apply(symbol, (*key, *rest))
                )


class Constants(_Free):
    """The rigid symbols. Those of orders and quorums are fixed by the scope."""

    def __init__(self, instance: Grounding) -> None:
        rigid = [symbol for symbol in instance.model.symbols if not symbol.mutable]
        super().__init__(instance, None, rigid)
        self._defaults: dict[Symbol, dict[Cells, Cell]] = {}
        self._fix_sorts()
        if not instance.scope.free_quorums:
            self._fix_quorums()
        values = instance.values
        for symbol in (symbol for symbol in rigid if symbol not in self.tables):
            self.tables[symbol] = self._draw(symbol)
            if is_keyed(symbol):
                keys = product(*(values.every(s) for s in symbol.arguments if s in values.sizes))
                self._defaults[symbol] = {k: values.free(symbol.result, self.drawn) for k in keys}
        for owner in instance.model.owners.values():  # zero belongs to the first node
            self.tables[owner].rows[0,] = TRUE_LITERAL, (0,)

    def constraints(self) -> Iterator[Literal]:
        """Yield that no role has more faulty nodes than it may, and that a free quorum is met."""
        scope = self.instance.scope
        for quorum in self.instance.model.quorums if scope.free_quorums else ():
            if quorum.met is not None:
                yield self.apply(quorum.met, (0,))
        for byzantine in () if scope.free_quorums else self.instance.model.byzantine:
            faulty = [there for there, _ in self.tables[byzantine.faulty].rows.values()]
            for some in combinations(faulty, most_faulty(byzantine, scope) + 1):
                yield -self.instance.circuit.conjunction(some)

    def _fix_sorts(self) -> None:
        values, given = self.instance.values, dict(self.instance.scope.parameters)
        for declared in self.instance.model.sorts:
            first = [declared.blank, declared.the if isinstance(declared, RoleSort) else None]
            if isinstance(declared, OrderedSort):
                first.append(declared.zero)
                for symbol, gap in ((declared.less, inf), (declared.next, 1)):
                    pairs = combinations(values.every(declared.sort), 2)
                    self._fix(symbol, {(a, b) for a, b in pairs if b - a <= gap})
            for symbol in filter(None, first):
                self.tables[symbol] = Table({(): (TRUE_LITERAL, (values.blank(declared.sort),))})
        for symbol in self.symbols:
            if symbol.kind == "parameter" and symbol.declared in given:
                value = values.constant(INT, given[symbol.declared])
                self.tables[symbol] = Table({(): (TRUE_LITERAL, (value,))})

    def _fix_quorums(self) -> None:
        scope = self.instance.scope
        for quorum in self.instance.model.quorums:
            sets = [*enumerate(quorum_sets(quorum, scope))]
            self._fix(quorum.member, {(node, q) for q, members in sets for node in members})
            self._fix(
                quorum.met, {(q,) for q, members in sets if meets(quorum, scope, len(members))}
            )
            if quorum.base is not None:
                pairs = enumerate(quorum_pairs(quorum, scope))
                self._fix(quorum.base, {(node, q) for q, pair in pairs for node in pair.base})

    def _fix(self, symbol: Symbol | None, true: set[Cells]) -> None:
        if symbol is not None:
            values, (keys, rest) = self.instance.values, _split(symbol)
            absent = FALSE_LITERAL, tuple(map(values.blank, rest))
            rows = dict.fromkeys(product(*map(values.every, keys)), absent)
            rows |= {row[: len(keys)]: (TRUE_LITERAL, row[len(keys) :]) for row in true}
            self.tables[symbol] = Table(rows)

    def _default(self, symbol: Symbol, arguments: Cells) -> Cell:
        values = self.instance.values
        finite = [
            pair
            for pair in zip(symbol.arguments, arguments, strict=True)
            if pair[0] in values.sizes
        ]
        found = values.blank(symbol.result)
        for test, key in values.cases([s for s, _ in finite], tuple(cell for _, cell in finite)):
            found = values.choose(symbol.result, test, self._defaults[symbol][key], found)
        return found

    def defaults(self) -> dict[Symbol, dict[Row, Value]]:
        """Return the values of keyed functions where they have no entry, in the last solution."""
        values = self.instance.values
        found: dict[Symbol, dict[Row, Value]] = {symbol: {} for symbol in self._defaults}
        for symbol, defaults in self._defaults.items():
            for key, cell in defaults.items():
                rest = iter(key)
                row = (
                    values.solved(s, next(rest)) if s in values.sizes else OTHER
                    for s in symbol.arguments
                )
                found[symbol][tuple(row)] = values.solved(symbol.result, cell)
        return found


def _split(symbol: Symbol) -> tuple[tuple[Sort, ...], tuple[Sort, ...]]:
    """Return the sorts of a symbol's key, and of the other columns of its table."""
    if symbol.result != BOOL:
        return symbol.arguments, (symbol.result,)
    count = len(symbol.arguments) - symbol.unique
    return symbol.arguments[:count], symbol.arguments[count:]
