"""Translates a search of mapped variables into queries.

The module describes a search by an index (indexing/indexes.py): a method that returns a row's group
and key, and a query that bounds these. symbolic.py runs that very method. Each of its paths on
which the row matches becomes a query with the path's tests, in the order of the path's key.
"""

import operator
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import reduce
from types import FunctionType
from typing import Any, Final, NamedTuple, assert_never

from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.indexing.indexes import Index, Query
from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.dialect import Wire
from accordant_runtime.services.mapping.layout import MappedTable, Variable
from accordant_runtime.services.mapping.models import TIMES, Kind
from accordant_runtime.services.mapping.queries import Where, is_null
from accordant_runtime.services.mapping.searching import symbolic
from accordant_runtime.services.mapping.searching.symbolic import (
    Bound,
    Entries,
    Equals,
    Guess,
    Is,
    IsNull,
    Number,
    Opaque,
    Plain,
    StandIn,
    Terms,
    Test,
    UnknownRow,
    Within,
)
from accordant_runtime.services.mapping.statements import Expression, Infix, Order, Term
from accordant_runtime.services.sql.transaction import Violation
from accordant_runtime.types import IntegerShape, IntShape

_SIGNS: Final = {
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
    "!=": operator.ne,
}
_OPPOSITES: Final = {"=": "<>", ">=": "<"}

type Group = tuple[MappedTable, *tuple[Column, ...]]


class Alternative(NamedTuple):
    """Some matching rows: those `where` conditions hold. Their `order` depends on `sorted_by`.

    All of them are `equal` to some values in some columns.
    """

    where: Where
    equal: Mapping[Column, Any]
    order: Sequence[Order]
    sorted_by: Sequence[Column]


def matches(index: Index, entry: Any, query: Query) -> bool:
    """Whether the result of an index's method is within a query. Its values may be stand-ins."""
    _, group, skipped, bounds = query
    if entry is None or entry[0] != group:
        return False
    if index.order == "equality":
        return all(_SIGNS[sign](entry[1][0], value) for sign, value in bounds)
    key = tuple(_flattened(entry[1][skipped:]))
    for sign, value in bounds:
        limit = tuple(_flattened([value]))
        pair = (key[0], limit[0]) if len(limit) == 1 else (key[: len(limit)], limit)
        if not _SIGNS[sign](*pair):
            return False
    return True


def _flattened(values: Sequence[Any]) -> Iterator[Any]:
    for value in values:
        if isinstance(value, tuple | list):
            yield from _flattened(value)
        else:
            yield value


class Translator:
    """Translates the searches of one `index`, whose `source` is in the `table`.

    `columns` are those that its searches test or sort by, in the best order for an index. They
    select rows by the values in some `groups` of a table's columns, and `selected_by` has the best
    column of each. If it `is_exact`, SQL can make all their tests.
    """

    def __init__(
        self, declaration: Declaration, index: Index, variables: Mapping[str, Variable]
    ) -> None:
        self.index = index
        self.source = variables[index.source]
        self.table = self.source.table
        self._code = declaration.code()
        self._method = _without_hashing(getattr(type(self._code), index.entry))
        self._shapes = declaration.variables
        self._variables = variables
        self.columns: list[Column] = []
        self.is_exact = True
        given: list[Group] = []
        constant: list[Group] = []
        for tests, entry in symbolic.paths(self.table, self._entry):
            if entry is not None:
                self._note_columns(tests, entry)
                given += self._groups_of(entry[0])
                constant += ((self.table, column) for column in equations(tests))
        self.groups = [*dict.fromkeys(given or constant)]
        self.selected_by = [(table, _best(table, columns)) for table, *columns in self.groups]

    def _groups_of(self, values: Sequence[Any]) -> Iterator[Group]:
        """Yield the columns that have some values, and the foreign keys that lead to their rows."""
        by_row: dict[UnknownRow, dict[Column, None]] = defaultdict(dict)
        for row, column in filter(None, map(symbolic.origin, _flattened(values))):
            by_row[row][column] = None
        for row in [one for one in by_row if not one.joins] or by_row:
            tables = self.table, *(join.table for join in row.joins)
            for table, join in zip(tables, row.joins, strict=False):
                if [*join.columns] != table.key:
                    yield from ((table, column) for column in join.columns)
            yield row.table, *by_row[row]

    def matching(self, query: Query) -> list[tuple[list[Test], list[Any]]]:
        """Return the tests and the key of each path that matches. It may raise anything."""

        def key_if_matching(row: UnknownRow) -> list[Any] | None:
            entry = self._entry(row)
            return [*_flattened(entry[1])] if matches(self.index, entry, query) else None

        found = symbolic.paths(self.table, key_if_matching)
        return [(tests, key) for tests, key in found if key is not None]

    def selects(self, query: Query, row: UnknownRow) -> bool:
        """Whether a row matches a query, on the path that it is on."""
        return matches(self.index, self._entry(row), query)

    def _entry(self, row: UnknownRow) -> Any:
        for name in (read.variable for read in self.index.reads):
            value = (
                Entries(row, self._variables[name])
                if name in self._variables
                else symbolic.any_value(row, self._shapes[name], name)
            )
            setattr(self._code, self._code.VARIABLES[name], value)
        return self._method(self._code, *map(row.value, self.source.keys))

    def _note_columns(self, tests: Sequence[Test], entry: Any) -> None:
        equal = [test.column for test in tests if isinstance(test, IsNull | Is | Equals)]
        self.is_exact &= all(isinstance(test, Plain) for test in tests)
        for value in _flattened(entry):
            if isinstance(value, Opaque) and value.is_comparable:
                equal.append(value.column)
            elif isinstance(value, Number) and value.is_comparable:
                equal += [column for column, _ in value.terms]
            elif isinstance(value, StandIn):
                self.is_exact = False
        bounded = [column for one in tests if isinstance(one, Bound) for column, _ in one.terms]
        self.columns = [*dict.fromkeys([*self.columns, *equal, *bounded])]

    def alternative(self, tests: Sequence[Test], key: Sequence[Any]) -> Alternative:
        """Return the query for a path. Raises `Violation`, and `TypeError` if none is exact."""
        where = Where(self.table)
        where.conditions += [condition(self.table, where, test) for test in tests]
        if self.index.order == "equality":
            return Alternative(where, equations(tests), (), ())
        if not all(
            one.is_comparable if isinstance(one, Number) else isinstance(one, int) for one in key
        ):
            raise TypeError("only integers have the same order in SQL")
        sums = [part.terms for part in key if isinstance(part, Number) and part.terms]
        order = [self._order(where, terms, is_last=terms is sums[-1]) for terms in sums]
        columns = [column for terms in sums for column, _ in terms]
        return Alternative(where, equations(tests), order, columns)

    def _order(self, where: Where, terms: Terms, *, is_last: bool) -> Order:
        is_descending = self.index.order == "descending"
        if not symbolic.is_plain(terms):
            return Order(_sum(self.table, terms), is_descending)
        [(column, factor)] = terms
        key = where.column(column)
        # Values that the spec finds equal may differ in the column. The next part must decide.
        if not is_last:
            key = self.table.dialect.sorted(column.field, column.places)
        return Order(key, is_descending != (factor < 0))


def _best(table: MappedTable, columns: Sequence[Column]) -> Column:
    indexed = table.stored.indexed
    return min(columns, key=lambda one: (one.stored.name not in indexed, one.stored.name))


def _without_hashing(method: FunctionType) -> FunctionType:
    """Return a method that has `x in (1, 2)` for `x in {1, 2}`, since no stand-in has a hash."""
    code = method.__code__
    constants = [tuple(one) if isinstance(one, frozenset) else one for one in code.co_consts]
    return FunctionType(code.replace(co_consts=tuple(constants)), method.__globals__)


def translator(
    declaration: Declaration, index: Index, variables: Mapping[str, Variable]
) -> Translator | None:
    """Return None unless an index is over mapped rows, and its method can run on unknown ones."""
    if index.source not in variables:
        return None
    try:
        return Translator(declaration, index, variables)
    except Exception:  # the code may do anything with a stand-in
        return None


def equations(tests: Sequence[Test]) -> dict[Column, Any]:
    """Return the spec's values in those columns that have only one where some tests hold."""
    found: dict[Column, Any] = {}
    for test in tests:
        match test:
            case Is(column, value) | Equals(column, value, True):
                found[column] = value
            case Bound(((column, 1),), "=", value, True):
                found[column] = value
            case _:
                pass
    return found


def condition(table: MappedTable, where: Where, test: Test) -> Expression:
    """Return a test as SQL, whose parameters are added to `where`. Raises `TypeError`."""
    match test:
        case IsNull(column, holds):
            return is_null(column, holds=holds)
        case Is(column, member):
            # It is a constant of the spec. With a parameter, no partial index could serve.
            return Infix(where.column(column), "=", table.dialect.literal(column.encode(member)))
        case Equals(column, value, holds):
            is_integer = isinstance(column.shape, IntegerShape | IntShape)
            wire = _limit(column, value) if is_integer else column.encode_to_find(value)
            parameter = where.parameter(column, wire)
            return Infix(where.column(column), "=" if holds else "<>", parameter)
        case Bound():
            return _bound(table, where, test)
        case Guess() | Within():
            raise TypeError("SQL has no exact form of this")
        case _:
            assert_never(test)


def _limit(column: Column, value: object) -> Wire:
    try:
        return column.encode_to_find(value)
    except Violation:
        raise TypeError("the column has no such value to compare with") from None


def _bound(table: MappedTable, where: Where, test: Bound) -> Expression:
    sign = test.sign if test.holds else _OPPOSITES[test.sign]
    if not symbolic.is_plain(test.terms):
        return Infix(_sum(table, test.terms), sign, where.parameter(None, str(test.limit)))
    [(column, _)] = test.terms
    kind = column.field.kind

    def compared(sign: str, value: int) -> Expression:
        wire = table.dialect.lower_bound(_limit(column, value), kind, column.places)
        return Infix(where.column(column), sign, where.parameter(column, wire))

    may_drift = kind is Kind.DECIMAL and not table.dialect.has_exact_decimals
    if test.sign == "=" and (kind in TIMES or may_drift):
        if test.holds:
            return Infix(compared(">=", test.limit), "AND", compared("<", test.limit + 1))
        return Infix(compared("<", test.limit), "OR", compared(">=", test.limit + 1))
    return compared(sign, test.limit)


def _sum(table: MappedTable, terms: Terms) -> Expression:
    products = (
        Infix(Term(f"({factor})"), "*", table.dialect.number(column.field, column.places))
        for column, factor in terms
    )
    return reduce(lambda left, right: Infix(left, "+", right), products)
