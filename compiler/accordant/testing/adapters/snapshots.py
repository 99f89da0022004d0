"""Comparing the rows that were read from a place with a state of the declaration."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from accordant_runtime.contract import Role
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.state_rows import Row, Rows, layout_of, rows_in
from accordant_runtime.types import Shape, default, has_default, within

from accordant.testing.adapters.choices import Time, has_time, parts_of
from accordant.testing.adapters.footprints import ABSENT


class Comparison:
    """How the `variables` that a place shows are compared.

    A module does not list the initial values of its maps' entries. So `initial` has those that
    its operations have been seen to use, and for other maps the type's default is taken.
    """

    def __init__(
        self, declaration: Declaration, variables: Sequence[str], initial: Mapping[str, Any]
    ) -> None:
        self.declaration = declaration
        self.variables = variables
        self.layouts = {name: layout_of(shape) for name, shape in declaration.variables.items()}
        self._initial = initial

    def value(self, row: Row, stored: Any) -> Any:
        """Return the value of a row that may be `ABSENT`."""
        if stored is not ABSENT or row[0] in self._initial:
            return self._initial[row[0]] if stored is ABSENT else stored
        shape = self.layouts[row[0]].value
        return default(shape) if has_default(shape) else ABSENT

    def keys_of(self, row: Row) -> list[tuple[Shape, Any]]:
        """Return all values within a row's keys, with their shapes."""
        keys = zip(self.layouts[row[0]].keys, row[1:], strict=False)  # a scan has fewer
        return [part for key in keys for part in within(*key)]


@dataclass(frozen=True, eq=False)
class Snapshot:
    """A place's `rows` at one moment, of which some have `changed` since the last."""

    comparison: Comparison
    rows: Rows
    changed: Sequence[Row]

    def differences(self, code: Role) -> list[tuple[Row, Any, Any]]:
        """Return each row that differs, with its value here and its value in the code.

        A reading of the clock may be any number, which only allows more histories.
        """
        return [one for one in self._pairs(code) if not _fits(one[2], one[1])]

    def clock(self, code: Role) -> int | None:
        """Return a time that the clock has reached, as the stored readings show; None if none."""
        times = (
            real - own.offset
            for _, here, there in self._pairs(code)
            for own, real in _leaves(there, here)
            if isinstance(own, Time) and [factor for _, factor in own.terms] == [1]
        )
        return max(times, default=None)

    def new_values(self) -> list[tuple[Shape, Any]]:
        """Return all values within the changed rows, with their shapes."""
        values: list[tuple[Shape, Any]] = []
        for row in self.changed:
            values += self.comparison.keys_of(row)
            if row in self.rows:
                values += within(self.comparison.layouts[row[0]].value, self.rows[row])
        return values

    def _pairs(self, code: Role) -> Iterator[tuple[Row, Any, Any]]:
        comparison = self.comparison
        declared = rows_in(comparison.declaration, code, comparison.variables)
        for row in declared | self.rows:
            here = self.rows.get(row, ABSENT)
            there = declared.get(row, ABSENT)
            if here != there:
                yield row, comparison.value(row, here), comparison.value(row, there)


def _fits(declared: Any, real: Any) -> bool:
    return all(isinstance(own, Time) or own == other for own, other in _leaves(declared, real))


def _leaves(declared: Any, real: Any) -> Iterator[tuple[Any, Any]]:
    """Yield the corresponding parts of two values, down to each reading of the clock."""
    own = parts_of(declared)
    if isinstance(declared, Time) and not isinstance(real, int):
        yield ABSENT, real
    elif has_time(declared) and isinstance(declared, dict) and isinstance(real, dict):
        for key in declared | real:  # a time that is 0 has no entry
            if key in real or not has_time(declared[key]):
                yield from _leaves(declared.get(key, ABSENT), real.get(key, ABSENT))
    elif own and type(declared) is type(real) and len(own) == len(parts_of(real)):
        for pair in zip(own, parts_of(real), strict=True):
            yield from _leaves(*pair)
    else:
        yield declared, real
