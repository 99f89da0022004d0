"""A table of sampled integers, in which a linear inequality is tested on all rows at once.

This is SIMD within a register (SWAR): a column is packed into one Python integer, with a lane of
fixed width for each row. Packing is linear, so a linear form of columns is that form of their
packed integers. A set of rows is a mask with the top bit of each of their lanes.
"""

from collections.abc import Iterable, Sequence
from math import gcd

type Form = tuple[tuple[int, int], ...]
"""Numbers of columns in ascending order, each with a coefficient that is not zero."""

_WEIGHT = 1 << 12
"""A lane has room for a form whose coefficients add up to this, in absolute value."""


def form_of(parts: Iterable[tuple[int, int]]) -> Form:
    """Return the sum of multiples of columns."""
    found: dict[int, int] = {}
    for column, factor in parts:
        found[column] = found.get(column, 0) + factor
    return tuple(sorted(part for part in found.items() if part[1]))


def negated(form: Form) -> Form:
    """Return the form with opposite signs."""
    return tuple((column, -factor) for column, factor in form)


class Table:
    """Columns with `rows` values each; `everywhere` is the mask of all rows."""

    def __init__(self, columns: Sequence[Sequence[int]], rows: int) -> None:
        self._columns, self._rows = columns, rows
        self._largest = max((abs(value) for column in columns for value in column), default=0) + 1
        self._bytes = (self._largest * _WEIGHT).bit_length() // 8 + 2
        self._width = 8 * self._bytes
        self._ones = int.from_bytes((1).to_bytes(self._bytes, "little") * rows, "little")
        self.everywhere = self._ones << (self._width - 1)
        self._packed = [*map(self._pack, columns)]

    def _pack(self, values: Sequence[int]) -> int:
        bias = self._largest
        lanes = {value: (value + bias).to_bytes(self._bytes, "little") for value in {*values}}
        packed = int.from_bytes(b"".join(map(lanes.__getitem__, values)), "little")
        return packed - bias * self._ones

    def where(self, truths: Sequence[int]) -> int:
        """Return the mask of the rows for which a sequence has `True`."""
        return self._pack(truths) << (self._width - 1)

    def value(self, form: Form, row: int) -> int:
        """Return the value of a form in one row."""
        return sum(factor * self._columns[column][row] for column, factor in form)

    def first(self, rows: int) -> int:
        """Return the number of one row of a mask that is not empty."""
        return rows.bit_length() // self._width - 1

    def above(self, form: Form, bound: int) -> int:
        """Return the mask of the rows in which a form exceeds a bound."""
        weight = sum(abs(factor) for _, factor in form)
        if abs(bound) > weight * self._largest:
            return self.everywhere if bound < 0 else 0
        if weight > _WEIGHT:
            return self.where([self.value(form, row) > bound for row in range(self._rows)])
        lanes = self.everywhere - (bound + 1) * self._ones
        for column, factor in form:
            lanes += factor * self._packed[column]
        return lanes & self.everywhere

    def equalities(self, columns: Sequence[int], rows: int) -> list[tuple[Form, int]]:
        """Return a basis of the equations `form = constant` of some rows, by Gaussian elimination.

        Each expresses its last column by earlier ones that no equation expresses.
        """
        origin = self.first(rows)
        waiting: list[Form] = [((column, 1),) for column in columns]
        found = []
        while waiting:
            form = waiting.pop(0)
            constant = self.value(form, origin)
            wrong = rows & (self.above(form, constant) | ~self.above(form, constant - 1))
            if not wrong:
                found.append((form, constant))
                continue
            row = self.first(wrong)
            pivot = self.value(form, row) - constant
            for number, other in enumerate(waiting):
                if change := self.value(other, row) - self.value(other, origin):
                    waiting[number] = _combined(other, pivot, form, -change)
        return found


def _combined(first: Form, times: int, second: Form, more: int) -> Form:
    """Return `times * first + more * second` in lowest terms."""
    form = form_of((*((c, f * times) for c, f in first), *((c, f * more) for c, f in second)))
    divisor = gcd(*(factor for _, factor in form)) * (1 if form[-1][1] > 0 else -1)
    return tuple((column, factor // divisor) for column, factor in form)
