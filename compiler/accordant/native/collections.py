"""Lists and maps in C: the tables of their ranges, and calls of the functions in values.h."""

from collections.abc import Mapping, Sequence
from typing import assert_never

from accordant.finite.domains import (
    Lists,
    Maps,
    Row,
    collection_sorts,
    column_sorts,
    shape_rows,
    shape_size,
)
from accordant.model.layout import leaves
from accordant.model.sorts import MapSort
from accordant.model.term import INT, Operation, Sort
from accordant.native.build import TooLarge
from accordant.native.layout import Layout

_ROWS = 1 << 16
"""The most distinct elements or entries in the values of a range."""

_TABLED = 1 << 16
"""The most cells in the lookup tables of one range; see `fill_tables` in values.h."""


class Collections:
    """The list and map sorts of an instance."""

    def __init__(self, layout: Layout) -> None:
        self._layout = layout
        self._declared = collection_sorts(layout.model)
        self.numbers: Mapping[Sort, int] = {sort: n for n, sort in enumerate(self._declared)}

    def range(self, sort: Sort) -> str:
        """Return the first two arguments of the functions of values.h."""
        return f"w,ranges+{self.numbers[sort]}"

    def about(self, sort: Sort) -> int:
        """Return the code for a column's sort in symmetry.h."""
        if sort in self.numbers and self._layout.is_renamed(sort):
            return -1 - self.numbers[sort]
        return self._layout.first_elements.get(sort, 0)

    @property
    def text(self) -> str:
        """The table `ranges`. Raises `TooLarge`."""
        ranges = ",".join(map(self._range, self._declared)) or "{0}"
        filled = "".join(f"fill_tables(ranges+{number});" for number in self.numbers.values())
        return (
            f"static const Range ranges[]={{{ranges}}};\n"
            f"__attribute__((constructor))static void fill_all(void){{{filled}}}\n"
        )

    def _range(self, sort: Sort) -> str:
        """Return a `Range`. Of a sort that is only computed with, all values are in the pool."""
        layout, declaration = self._layout, self._declared[sort]
        columns, values = column_sorts(declaration), layout.start.carriers[sort]
        is_map = isinstance(declaration, MapSort)
        keys = len(leaves(declaration.key)) if isinstance(declaration, MapSort) else len(columns)
        rows, size, longest, base = list[Row](), 1, 0, 1
        if sort in layout.ranged:
            rows, size = self._rows(sort), layout.size(sort)
            longest = values.longest if isinstance(values, Lists) else 0
            base = values.base if isinstance(values, Maps) else 1
        cells = (
            f"{value}ll" if s == INT else str(layout.places[s][value])
            for row in rows
            for s, value in zip(columns, row, strict=True)
        )
        table = f"(const Int[]){{{','.join((*cells, '0'))}}}"
        about = f"(const short[]){{{''.join(f'{self.about(s)},' for s in columns)}0}}"
        numbers = (int(is_map), len(columns), keys, len(rows), size, longest, base)
        most = values.keys if rows and isinstance(values, Maps) else longest
        tabled = min(size, _TABLED // (1 + most * len(columns))) if most < 256 else 0
        buffers = f"(u8[{tabled + 1}]){{0}},(Int[{tabled * most * len(columns) + 1}]){{0}}"
        return f"{{{','.join(map(str, numbers))},{table},{about},{tabled},{most},{buffers}}}"

    def _rows(self, sort: Sort) -> list[Row]:
        carriers = self._layout.start.carriers
        values = carriers[sort]
        if isinstance(values, Maps):
            if values.keys * (values.base - 1) <= _ROWS:
                digits = range(1, values.base)
                entries = (values.entry(key, d) for key in range(values.keys) for d in digits)
                return [(*key, *value) for key, value in entries]
        elif isinstance(values, Lists) and shape_size(values.element, carriers) <= _ROWS:
            return shape_rows(values.element, carriers)
        raise TooLarge(f"a `{sort}` of this size has more than {_ROWS:,} different elements")

    def operation(self, term: Operation, values: Sequence[str]) -> str:
        """Return C for an operation, given C for its arguments."""

        def row(columns: Sequence[str]) -> str:
            return f"(const Int[]){{{','.join((*columns, '0'))}}}"

        def call(function: str, *others: object) -> str:
            arguments = (self.range(term.arguments[0].sort), values[0], *map(str, others))
            return f"{function}({','.join(arguments)})"

        match term.operator:
            case "empty":
                return "0"
            case "unit" | "entry":
                return f"single({self.range(term.sort)},{row(values)})"
            case "+":
                return call("plus", values[1])
            case "slice":
                return call("sliced", *values[1:])
            case "length":
                return call("length_of")
            case "at":
                return call("element_at", values[1], term.position)
            case "get":
                return call("value_for", row(values[1:-1]), term.position, values[-1])
            case "contains":
                return f"({call('row_with', row(values[1:]))}>=0)"
            case "prefix":
                return call("is_prefix", values[1])
        assert_never(term.operator)
