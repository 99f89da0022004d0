"""Runs generated code on a row whose values are unknown, to find the conditions that it tests.

The code gets a stand-in for each value. When it compares one, the run takes one of the two answers
and notes that as a `Test`; `paths` repeats the run until all answers have been taken. So the paths
exclude each other, and together they cover every row that fits the spec.

Only integers and opaque values have stand-ins. Whether an option is `none`, and the value of an
enum or a `bool`, are decided in the same way before the code sees them, since `is` cannot be
overloaded. A stand-in raises `TypeError` for whatever SQL could not do exactly.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, NamedTuple, NoReturn, TypeAlias, TypeVar

from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.layout import MappedTable, Part, Variable
from accordant_runtime.types import BoolShape, EnumShape, IntegerShape, IntShape, TupleShape

T = TypeVar("T")

Terms: TypeAlias = tuple[tuple[Column, int], ...]
"""A sum of columns, each with its factor."""

_MOST_PATHS: Final = 256


class IsNull(NamedTuple):
    """A `column` is NULL, if the test `holds`."""

    column: Column
    holds: bool


class Is(NamedTuple):
    """A `column` has a `member` of an enum or of `bool`."""

    column: Column
    member: object


class Equals(NamedTuple):
    """A `column` has an opaque `value`, if the test `holds`."""

    column: Column
    value: object
    holds: bool


class Bound(NamedTuple):
    """A sum of `terms` is `=` or `>=` a `limit`, if the test `holds`."""

    terms: Terms
    sign: str
    limit: int
    holds: bool


Test: TypeAlias = IsNull | Is | Equals | Bound


def paths(table: MappedTable, function: Callable[[UnknownRow], T]) -> list[tuple[list[Test], T]]:
    """Return each path's tests, and the result of a function there. It may raise anything."""
    found: list[tuple[list[Test], T]] = []
    waiting: list[list[int]] = [[]]
    while waiting:
        if len(found) == _MOST_PATHS:
            raise TypeError("too many paths")
        row = UnknownRow(table, waiting.pop(), waiting)
        result = function(row)
        found.append((row.tests, result))
    return found


class UnknownRow:
    """An existing row, in a run that begins with some `answers`. Others go to `waiting`."""

    def __init__(self, table: MappedTable, answers: list[int], waiting: list[list[int]]) -> None:
        self.table = table
        self.tests: list[Test] = []
        self._answers = answers
        self._waiting = waiting
        self._decided: dict[object, int] = {}
        self._values: dict[Column, Any] = {}

    def decide(self, tests: Sequence[Test]) -> int:
        """Return which of some tests is true on this path. Exactly one is, of any row."""
        question = type(tests[0]), *tests[0]
        if question not in self._decided:
            if len(self.tests) == len(self._answers):
                self._waiting += ([*self._answers, other] for other in range(1, len(tests)))
                self._answers.append(0)
            answer = self._decided[question] = self._answers[len(self.tests)]
            self.tests.append(tests[answer])
        return self._decided[question]

    def holds(self, test: IsNull | Equals | Bound) -> bool:
        """Return whether a test that `holds` is true on this path."""
        return self.decide([test, test._replace(holds=False)]) == 0

    def value(self, part: Part) -> Any:
        """Return the value in some columns."""
        if not isinstance(part, Column):
            if isinstance(part.shape, TupleShape):
                return tuple(map(self.value, part.parts))
            return _Record(self, dict(zip(part.shape.names, part.parts, strict=True)))
        if part not in self._values:
            self._values[part] = self._new_value(part)
        return self._values[part]

    def _new_value(self, column: Column) -> Any:
        shape = column.shape
        if column.field.has_json_null:
            raise TypeError("`none` has two forms")
        if column.is_optional and self.holds(IsNull(column, holds=True)):
            return None
        if isinstance(shape, BoolShape | EnumShape):
            members = [*shape.enum] if isinstance(shape, EnumShape) else [False, True]
            _require_comparable(self.table, column)
            return members[self.decide([Is(column, member) for member in members])]
        if isinstance(shape, IntegerShape | IntShape):
            if column.field.is_custom or column.has_functions:
                raise TypeError("the conversion may not keep the order")
            return Number(self, {column: 1}, 0)
        return Opaque(self, column)

    def has_key(self, part: Part, key: Any) -> bool:
        """Whether a key is this row's on this path."""
        if isinstance(part, Column):
            return bool(self.value(part) == key)
        if isinstance(part.shape, TupleShape):
            return all(self.has_key(*pair) for pair in zip(part.parts, key, strict=True))
        shares = (getattr(key, name) for name in part.shape.names)
        return all(map(self.has_key, part.parts, shares))


def _require_comparable(table: MappedTable, column: Column) -> None:
    """A field may have several forms of a value. For a key, that is an error anyway."""
    has_one_form = not column.field.is_custom and table.dialect.finds_equal(column.field)
    is_ambiguous = not has_one_form and column not in table.key
    if is_ambiguous or not column.stored.compares_exactly:
        raise TypeError("the database compares its values differently")


class StandIn:
    """A value with which the code can do nothing."""

    def _refuse(self, *_: object) -> NoReturn:
        raise TypeError("SQL has no exact form of this")

    def __eq__(self, other: object) -> bool:
        """Python's default would call it unequal to everything."""
        self._refuse()

    __hash__ = __bool__ = __repr__ = _refuse


class Entries(StandIn):
    """Stands for a `variable` below some `keys`. It has only the entry of the unknown `row`."""

    def __init__(self, row: UnknownRow, variable: Variable, keys: int = 0) -> None:
        self._row = row
        self._variable = variable
        self._keys = keys

    def get(self, key: Any, default: Any = None) -> Any:
        """Return the entry, or the collection that has it."""
        variable = self._variable
        if not self._row.has_key(variable.keys[self._keys], key):
            self._refuse()
        if self._keys + 1 < len(variable.keys):
            return Entries(self._row, variable, self._keys + 1)
        return True if variable.value is None else self._row.value(variable.value)

    def __contains__(self, element: Any) -> bool:
        if self._variable.value is not None or self.get(element) is not True:
            self._refuse()
        return True


class _Record(StandIn):
    """Its fields are decided only when they are used."""

    def __init__(self, row: UnknownRow, fields: Mapping[str, Part]) -> None:
        self.__row = row
        self.__fields = fields

    def __getattr__(self, name: str) -> Any:
        return self.__row.value(self.__fields[name])

    def __eq__(self, other: object) -> bool:
        return other is not None and all(
            getattr(self, name) == getattr(other, name) for name in self.__fields
        )


class Opaque(StandIn):
    """The opaque value or the node in a `column`."""

    def __init__(self, row: UnknownRow, column: Column) -> None:
        self._row = row
        self.column = column

    def require_comparable(self) -> None:
        """Raise `TypeError` unless the database can compare it."""
        _require_comparable(self._row.table, self.column)

    def __eq__(self, other: object) -> bool:
        if other is self or other is None:
            return other is self
        if isinstance(other, StandIn):
            self._refuse()
        self.require_comparable()
        return self._row.holds(Equals(self.column, other, holds=True))


class Number(StandIn):
    """A sum of columns with `factors`, and of a `constant`."""

    def __init__(self, row: UnknownRow, factors: Mapping[Column, int], constant: int) -> None:
        self._row = row
        self._factors = {column: factor for column, factor in factors.items() if factor}
        self.constant = constant
        self.terms: Terms = tuple(self._factors.items())

    def require_comparable(self) -> None:
        """Raise `TypeError` unless the database can compute it for a comparison or an order."""
        if self.terms and not (is_plain(self.terms) or self._row.table.dialect.has_exact_sums):
            self._refuse()

    def __add__(self, other: object) -> Number:
        if isinstance(other, int):
            return Number(self._row, self._factors, self.constant + other)
        if not isinstance(other, Number):
            self._refuse()
        factors = dict(self._factors)
        for column, factor in other.terms:
            factors[column] = factors.get(column, 0) + factor
        return Number(self._row, factors, self.constant + other.constant)

    def __mul__(self, other: object) -> Number:
        if not isinstance(other, int):
            self._refuse()
        factors = {column: factor * other for column, factor in self.terms}
        return Number(self._row, factors, self.constant * other)

    __radd__ = __add__
    __rmul__ = __mul__

    def __neg__(self) -> Number:
        return self * -1

    def __sub__(self, other: Any) -> Number:
        difference: Number = self + -other
        return difference

    def __rsub__(self, other: Any) -> Number:
        return (-self).__add__(other)

    def _is(self, sign: str) -> bool:
        """Compare with 0."""
        if not self.terms:
            return self.constant == 0 if sign == "=" else self.constant >= 0
        (column, factor), *others = self.terms
        if factor < 0:
            return (-self)._is(sign) if sign == "=" else not (-self - 1)._is(sign)
        if factor > 1 and not others:  # as in `max(x, -x)`
            whole, rest = divmod(self.constant, factor)
            return (sign != "=" or not rest) and Number(self._row, {column: 1}, whole)._is(sign)
        self.require_comparable()
        return self._row.holds(Bound(self.terms, sign, -self.constant, holds=True))

    def __eq__(self, other: object) -> bool:
        return other is not None and (self - other)._is("=")

    def __ge__(self, other: Any) -> bool:
        return self.__sub__(other)._is(">=")

    def __gt__(self, other: Any) -> bool:
        return self.__ge__(other + 1)

    def __lt__(self, other: Any) -> bool:
        return not self >= other

    def __le__(self, other: Any) -> bool:
        return not self > other


def is_plain(terms: Terms) -> bool:
    """Whether a sum is one column or its negation, so that an index of the database can serve."""
    return len(terms) == 1 and abs(terms[0][1]) == 1
