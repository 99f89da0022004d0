"""Runs generated code on a row whose values are unknown, to find the conditions that it tests.

The code gets a stand-in for each value. When it compares one, the run takes one of the two answers
and notes that as a `Test`; `paths` repeats the run until all answers have been taken. So the paths
exclude each other, and together they cover every row that fits the spec.

Only integers and opaque values have stand-ins. Whether an option is `none`, and the value of an
enum or a `bool`, are decided in the same way before the code sees them, since `is` cannot be
overloaded.

Where SQL could not do exactly what the code does, the run takes both answers too, and notes a
`Guess`. A lookup whose key is in the row leads to another unknown row, whose tests are `Within` a
`Join`. The other tests of such a path still hold for each row that takes it, so they select at
least those rows. A stand-in raises `TypeError` for anything else.
"""

from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple, NoReturn

from accordant_runtime.services.mapping.columns import Column
from accordant_runtime.services.mapping.layout import MappedTable, Part, Variable
from accordant_runtime.types import (
    BoolShape,
    ClassShape,
    EnumShape,
    MapShape,
    OptionShape,
    Shape,
    TupleShape,
    UnionShape,
)

type Terms = tuple[tuple[Column, int], ...]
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


class Guess(NamedTuple):
    """A `question` for which SQL has no test, and its `answer`."""

    question: Hashable
    answer: object


class Join(NamedTuple):
    """The row of a `table` whose key is in some `columns` of another row, or else is some `key`."""

    table: MappedTable
    columns: tuple[Column, ...]
    key: Hashable = None


class Within(NamedTuple):
    """A `test` of the row to which a `join` leads."""

    join: Join
    test: Test


Plain = IsNull | Is | Equals | Bound
type Test = Plain | Guess | Within


def paths[T](table: MappedTable, function: Callable[[UnknownRow], T]) -> list[tuple[list[Test], T]]:
    """Return each path's tests, and the result of a function there. It may raise anything."""
    found: list[tuple[list[Test], T]] = []
    waiting: list[list[int]] = [[]]
    while waiting:
        if len(found) == _MOST_PATHS:
            raise TypeError("too many paths")
        run = _Run(waiting.pop(), waiting)
        result = function(UnknownRow(table, run))
        found.append((run.tests, result))
    return found


class _Run:
    """It begins with some `answers`. The others go to `waiting`."""

    def __init__(self, answers: list[int], waiting: list[list[int]]) -> None:
        self.tests: list[Test] = []
        self._answers = answers
        self._waiting = waiting
        self._decided: dict[object, int] = {}

    def decide(self, tests: Sequence[Test]) -> int:
        question = identity(tests[0])
        if question not in self._decided:
            if len(self.tests) == len(self._answers):
                self._waiting += ([*self._answers, other] for other in range(1, len(tests)))
                self._answers.append(0)
            answer = self._decided[question] = self._answers[len(self.tests)]
            self.tests.append(tests[answer])
        return self._decided[question]


def identity(test: Test) -> object:
    """Return what is equal only for the same tests, since tuples of two classes may be equal."""
    return (test.join, identity(test.test)) if isinstance(test, Within) else (test, type(test))


class UnknownRow:
    """An existing row in a `run`. Some `joins` lead to it from the row that is searched for."""

    def __init__(self, table: MappedTable, run: _Run, joins: tuple[Join, ...] = ()) -> None:
        self.table = table
        self.joins = joins
        self._run = run
        self._values: dict[Column, Any] = {}
        self._joined: dict[Join, UnknownRow] = {}

    def decide(self, tests: Sequence[Test]) -> int:
        """Return which of some tests is true on this path. Exactly one is, of any row."""
        for join in reversed(self.joins):
            tests = [Within(join, test) for test in tests]
        return self._run.decide(tests)

    def guess(self, question: Hashable = None, answers: Sequence[Any] = (True, False)) -> Any:
        """Return any answer. On one path, a `question` always gets the same."""
        question = question or len(self._run.tests)
        return answers[self._run.decide([Guess(question, one) for one in answers])]

    def joined(self, join: Join) -> UnknownRow | None:
        """Return the row to which a join leads, if that exists on this path."""
        joins = *self.joins, join
        if not self.guess(joins):
            return None
        return self._joined.setdefault(join, UnknownRow(join.table, self._run, joins))

    def holds(self, test: IsNull | Equals | Bound) -> bool:
        """Return whether a test that `holds` is true on this path."""
        return self.decide([test, test._replace(holds=False)]) == 0

    def value(self, part: Part) -> Any:
        """Return the value in some columns."""
        if not isinstance(part, Column):
            if isinstance(part.shape, TupleShape):
                return tuple(map(self.value, part.parts))
            parts = dict(zip(part.shape.names, part.parts, strict=True))
            return _Record(part.shape.names, lambda name: self.value(parts[name]))
        if part not in self._values:
            self._values[part] = self._new_value(part)
        return self._values[part]

    def _new_value(self, column: Column) -> Any:
        shape = column.shape
        if column.field.has_json_null:  # `none` has two forms
            whole = OptionShape(shape) if column.is_optional else shape
            return any_value(self, whole, (self.joins, column))
        if column.is_optional and self.holds(IsNull(column, holds=True)):
            return None
        if isinstance(shape, BoolShape | EnumShape):
            members = [*shape.enum] if isinstance(shape, EnumShape) else [False, True]
            if not is_comparable(self.table, column):
                return self.guess((self.joins, column), members)
            return members[self.decide([Is(column, member) for member in members])]
        if column.is_number and not column.field.is_custom:
            return Number(self, {column: 1}, 0)
        return Opaque(self, column)  # also an integer whose conversion may not keep the order


def is_comparable(table: MappedTable, column: Column) -> bool:
    """Whether a query finds all rows with a value in a column, and no others.

    A field may have several forms of a value. For a key, that is an error anyway.
    """
    has_one_form = not column.field.is_custom and table.dialect.finds_equal(column.field)
    return (has_one_form or column in table.key) and column.stored.compares_exactly


def origin(value: object) -> tuple[UnknownRow, Column] | None:
    """Return the row and the column that a value stands for, or its negation, plus a constant.

    Return None unless a query can select by that value.
    """
    if isinstance(value, Number) and is_plain(value.terms):
        return value.row, value.terms[0][0]
    return (value.row, value.column) if isinstance(value, Opaque) and value.is_comparable else None


class StandIn:
    """A value with which the code can do nothing."""

    def _refuse(self, *_: object) -> NoReturn:
        raise TypeError("SQL has no exact form of this")

    def __eq__(self, other: object) -> bool:
        """Python's default would call it unequal to everything."""
        self._refuse()

    __hash__ = __bool__ = __repr__ = _refuse


class Unsure(StandIn):
    """A value that depends on a `row` in a way that SQL cannot follow."""

    def __init__(self, row: UnknownRow) -> None:
        self.row = row

    def __eq__(self, other: object) -> bool:
        return other is not None and (other is self or self.row.guess())

    def _test(self, _: object) -> bool:
        return bool(self.row.guess())

    def __neg__(self) -> Any:
        return Unsure(self.row)

    def _compute(self, _: Any, /) -> Any:
        return Unsure(self.row)

    __lt__ = __le__ = __gt__ = __ge__ = _test
    __add__ = __sub__ = __mul__ = __floordiv__ = __mod__ = _compute
    __radd__ = __rsub__ = __rmul__ = _compute


def any_value(row: UnknownRow, shape: Shape, place: Hashable) -> Any:
    """Return a value of which nothing is known. On one path, a `place` always has the same."""
    match shape:
        case OptionShape():
            return None if row.guess(place) else any_value(row, shape.content, (place, None))
        case BoolShape():
            return row.guess(place)
        case EnumShape():
            return row.guess(place, [*shape.enum])
        case TupleShape():
            return tuple(any_value(row, one, (place, at)) for at, one in enumerate(shape.parts))
        case ClassShape(ordered=False):
            parts = dict(zip(shape.names, shape.parts, strict=True))
            return _Record(shape.names, lambda name: any_value(row, parts[name], (place, name)))
        case UnionShape():
            raise TypeError("`isinstance` cannot be overloaded")
        case _:
            return _Unmapped(row, shape, place)


class _Unmapped(Unsure):
    """A variable of a `shape` that has no rows of the application's, or a `place` inside one."""

    def __init__(self, row: UnknownRow, shape: Shape, place: Hashable) -> None:
        super().__init__(row)
        self._shape = shape
        self._place = place

    def get(self, key: Any, default: Any = None) -> Any:
        """Return an entry of a map."""
        assert isinstance(self._shape, MapShape)
        return any_value(self.row, self._shape.value, (self._place, _place(key)))

    def __contains__(self, element: Any) -> bool:
        return bool(self.row.guess((self._place, _place(element))))


def _place(key: Any) -> Hashable:
    """Return what is equal only for equal keys."""
    if isinstance(key, tuple):
        return tuple(map(_place, key))
    if isinstance(key, Number):
        return key.row.joins, key.terms, key.constant
    if isinstance(key, Opaque):
        return key.row.joins, key.column
    return object() if isinstance(key, StandIn) else (key,)


class Entries(StandIn):
    """Stands for a mapped `variable` below some `keys`, in the run for an unknown `row`."""

    def __init__(self, row: UnknownRow, variable: Variable, keys: tuple[Any, ...] = ()) -> None:
        self._row = row
        self._variable = variable
        self._keys = keys

    def get(self, key: Any, default: Any = None) -> Any:
        """Return the entry, or the collection that has it."""
        variable, keys = self._variable, (*self._keys, key)
        if len(keys) < len(variable.keys):
            return Entries(self._row, variable, keys)
        shares = dict(
            one for pair in zip(variable.keys, keys, strict=True) for one in _shares(*pair)
        )
        row = self._row_with([shares[column] for column in variable.table.key])
        if row is None:
            return default
        return True if variable.value is None else row.value(variable.value)

    def __contains__(self, element: Any) -> bool:
        if self._variable.value is not None or len(self._keys) + 1 < len(self._variable.keys):
            self._refuse()
        return bool(self.get(element, False))

    def _row_with(self, key: Sequence[Any]) -> UnknownRow | None:
        """Return the row with a key, if it exists on this path."""
        row, table = self._row, self._variable.table
        is_own = row.table is table and all(
            one is row.value(column) or not isinstance(one, StandIn)
            for one, column in zip(key, table.key, strict=True)
        )
        if is_own and [*map(row.value, table.key)] == key:
            return row
        origins = [found for found in map(origin, key) if found]
        holder = origins[0][0] if origins else row
        columns = tuple(column for _, column in origins)
        if len(columns) < len(key) or any(
            own is not holder or one is not holder.value(column)
            for one, (own, column) in zip(key, origins, strict=True)
        ):
            return row.joined(Join(table, (), _place(tuple(key))))
        return holder.joined(Join(table, columns))


def _shares(part: Part, key: Any) -> Iterator[tuple[Column, Any]]:
    if isinstance(part, Column):
        yield part, key
        return
    shape = part.shape
    values = key if isinstance(shape, TupleShape) else (getattr(key, one) for one in shape.names)
    for inner, value in zip(part.parts, values, strict=True):
        yield from _shares(inner, value)


class _Record(StandIn):
    """Its fields are decided only when they are used."""

    def __init__(self, fields: Sequence[str], value: Callable[[str], Any]) -> None:
        self.__fields = fields
        self.__value = value

    def __getattr__(self, name: str) -> Any:
        return self.__value(name)

    def __eq__(self, other: object) -> bool:
        return other is not None and all(
            getattr(self, name) == getattr(other, name) for name in self.__fields
        )


class Opaque(Unsure):
    """The opaque value or the node in a `column`."""

    def __init__(self, row: UnknownRow, column: Column) -> None:
        super().__init__(row)
        self.column = column
        self.is_comparable = is_comparable(row.table, column)

    def __eq__(self, other: object) -> bool:
        is_given = not (other is None or isinstance(other, StandIn))
        if is_given and self.is_comparable:
            return self.row.holds(Equals(self.column, other, holds=True))
        return super().__eq__(other)


class Number(Unsure):
    """A sum of a row's columns with `factors`, and of a `constant`."""

    def __init__(self, row: UnknownRow, factors: Mapping[Column, int], constant: int) -> None:
        super().__init__(row)
        self._factors = {column: factor for column, factor in factors.items() if factor}
        self.constant = constant
        self.terms: Terms = tuple(self._factors.items())

    @property
    def is_comparable(self) -> bool:
        """Whether the database can compute it for a comparison or an order."""
        return not self.terms or is_plain(self.terms) or self.row.table.dialect.has_exact_sums

    def __add__(self, other: object) -> Any:
        if isinstance(other, int):
            return Number(self.row, self._factors, self.constant + other)
        if not isinstance(other, Number) or other.row is not self.row:
            return Unsure(self.row)
        factors = dict(self._factors)
        for column, factor in other.terms:
            factors[column] = factors.get(column, 0) + factor
        return Number(self.row, factors, self.constant + other.constant)

    def __mul__(self, other: object) -> Any:
        if not isinstance(other, int):
            return Unsure(self.row)
        factors = {column: factor * other for column, factor in self.terms}
        return Number(self.row, factors, self.constant * other)

    __radd__ = __add__
    __rmul__ = __mul__

    def __neg__(self) -> Any:
        return self * -1

    def __sub__(self, other: Any) -> Any:
        return self + -other

    def __rsub__(self, other: Any) -> Any:
        return (-self).__add__(other)

    def _is(self, sign: str) -> bool:
        """Compare with 0."""
        if not self.terms:
            return self.constant == 0 if sign == "=" else self.constant >= 0
        (column, factor), *others = self.terms
        if factor < 0:
            return bool((-self)._is(sign) if sign == "=" else not (-self - 1)._is(sign))
        if factor > 1 and not others:  # as in `max(x, -x)`
            whole, rest = divmod(self.constant, factor)
            return (sign != "=" or not rest) and Number(self.row, {column: 1}, whole)._is(sign)
        if not self.is_comparable:
            return bool(self.row.guess())
        return self.row.holds(Bound(self.terms, sign, -self.constant, holds=True))

    def __eq__(self, other: object) -> bool:
        return other is not None and self._compared(other, "=")

    def _compared(self, other: Any, sign: str) -> bool:
        difference = self - other
        return difference._is(sign) if isinstance(difference, Number) else bool(self.row.guess())

    def __ge__(self, other: Any) -> bool:
        return self._compared(other, ">=")

    def __gt__(self, other: Any) -> bool:
        return self.__ge__(other + 1)

    def __lt__(self, other: Any) -> bool:
        return not self >= other

    def __le__(self, other: Any) -> bool:
        return not self > other


def is_plain(terms: Terms) -> bool:
    """Whether a sum is one column or its negation, so that an index of the database can serve."""
    return len(terms) == 1 and abs(terms[0][1]) == 1
