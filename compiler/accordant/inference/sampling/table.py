"""Truth tables of atoms over all states of a sample, and conjunctive queries on them.

A column is a bitmap of states, and a query is a backtracking join that intersects columns. They are
computed on demand by table.c, or without a C compiler by the slower `Columns`.
"""

import ctypes
import struct
from abc import ABC, abstractmethod
from array import array
from collections.abc import Iterator, Mapping, Sequence
from functools import cache, cached_property, reduce
from itertools import compress, count, islice, product
from math import prod
from operator import or_
from typing import Final
from weakref import finalize

from accordant.inference.language import FORMALS, Atom
from accordant.inference.sampling.columns import Columns
from accordant.inference.sampling.program import AtomLiteral, Program
from accordant.inference.sampling.samples import Places, Sample
from accordant.model.system import Model
from accordant.model.term import BOOL, Sort
lazy from accordant.native import load_beside

HOLDS: Final = 1
ALIKE: Final = 2
"""The flags that `Table.flags` returns."""

_PART = struct.Struct(f"H?B{FORMALS}s")


class Table(ABC):
    """The truth table of the atoms in one sample. `all` is the column with all states."""

    def __init__(self, sample: Sample) -> None:
        self.sizes, self.all = sample.sizes, sample.all

    @abstractmethod
    def column(self, atom: int, places: Sequence[int]) -> int:
        """Return the states in which an atom holds of some elements."""

    @abstractmethod
    def together(self, literals: Sequence[AtomLiteral], ways: int = 1) -> int:
        """Return states that satisfy all `literals`, for up to `ways` variable assignments."""

    @abstractmethod
    def flags(self, near: Mapping[Sort, int]) -> bytes:
        """Return for each column whether it `HOLDS` in the first state, and is `ALIKE` in all.

        Only the first `near` elements of each sort are covered.
        """


class Tables:
    """Makes the tables of some atoms. `Table.flags` covers these; `number` adds others."""

    def __init__(self, model: Model, atoms: Sequence[Atom]) -> None:
        self._model, self._first, self._atoms = model, len(atoms), [*atoms]
        self._numbers = {atom: number for number, atom in enumerate(atoms)}
        self._programs: dict[frozenset[tuple[Sort, int]], Program] = {}

    def number(self, atom: Atom) -> int:
        """Return the number of an atom in all tables."""
        if atom not in self._numbers:
            self._numbers[atom] = len(self._atoms)
            self._atoms.append(atom)
        return self._numbers[atom]

    def __call__(self, sample: Sample) -> Table:
        """Return the table of a sample. An atom is undefined if the sample lacks its symbols."""
        compiled = library()
        if compiled is None:
            return PlainTable(self._model, self._atoms, sample)
        sizes = frozenset(sample.sizes.items())
        if sizes not in self._programs:
            self._programs[sizes] = Program(self._model, self._atoms, sample.sizes)
        return CompiledTable(compiled, self._programs[sizes], sample, self._first)


class PlainTable(Table):
    """A table without C."""

    def __init__(self, model: Model, atoms: Sequence[Atom], sample: Sample) -> None:
        super().__init__(sample)
        self._atoms = atoms
        columns = Columns(model, sample)
        self._relation = cache(lambda atom: columns.relation(atoms[atom].term, atoms[atom].formals))

    def column(self, atom: int, places: Sequence[int]) -> int:
        """See `Table`."""
        return self._relation(atom)(tuple(places))

    def together(self, literals: Sequence[AtomLiteral], ways: int = 1) -> int:
        """See `Table`."""
        return reduce(or_, (states for _, states in islice(self.matches(literals), ways)), 0)

    def flags(self, near: Mapping[Sort, int]) -> bytes:
        """See `Table`."""
        return bytes(
            (column & HOLDS) + ALIKE * (column in (0, self.all))
            for number, atom in enumerate(self._atoms)
            for row in product(*(range(near[formal.sort]) for formal in atom.formals))
            for column in [self.column(number, row)]
        )

    def matches(self, literals: Sequence[AtomLiteral]) -> Iterator[tuple[dict[int, int], int]]:
        """Yield assignments to the variables, each with the states that satisfy all `literals`."""
        return self._matches(literals, {}, self.all)

    def _matches(
        self, literals: Sequence[AtomLiteral], places: dict[int, int], states: int
    ) -> Iterator[tuple[dict[int, int], int]]:
        if not literals:
            yield places, states
            return
        (atom, row, truth), *rest = sorted(
            literals, key=lambda s: (len({*s[1]} - {*places}), not s[2])
        )
        pairs = zip(row, self._atoms[atom].formals, strict=True)
        new = {i: range(self.sizes[formal.sort]) for i, formal in pairs if i not in places}
        for chosen in product(*new.values()):
            more = places | dict(zip(new, chosen, strict=True))
            column = self.column(atom, [more[i] for i in row])
            if fewer := states & (column if truth else ~column):
                yield from self._matches(rest, more, fewer)


class CompiledTable(Table):
    """A table that table.c holds at an `address`. Beyond its limits, queries raise `TooLarge`."""

    def __init__(
        self, compiled: ctypes.CDLL, program: Program, sample: Sample, first: int | None = None
    ) -> None:
        """`first`: the number of atoms that `flags` covers; by default all."""
        super().__init__(sample)
        self._library, self._program, self._atoms = compiled, program, program.update()
        self._first = self._atoms if first is None else first
        # `flags` and explain.c read the first atoms without a query.
        program.check([(atom, (), True) for atom in program.refused if atom < self._first])
        self._size = -(-sample.count // 64) * 8
        self._where = array("i", bytes(4 * program.cells))
        columns, last, at = [0, self.all], None, 0
        for (symbol, _), cell in sample.cells.items():
            if symbol is not last:
                last, at = symbol, program.first[symbol]
            for column in (cell,) if isinstance(cell, int) else cell:
                if column:
                    self._where[at] = len(columns)
                    columns.append(column)
                at += 1
        self._cells = b"".join([column.to_bytes(self._size, "little") for column in columns])
        self._seeds = count()
        self._address: int = compiled.open_table(
            program.code.buffer_info()[0],
            program.heads.buffer_info()[0],
            program.columns,
            self._where.buffer_info()[0],
            self._cells,
            self._size // 8,
        )
        finalize(self, compiled.close_table, self._address)

    @property
    def address(self) -> int:
        """The address of the C table, after adding any new atoms to it."""
        program = self._program
        if self._atoms != (atoms := program.update()):
            code, heads = program.code.buffer_info()[0], program.heads.buffer_info()[0]
            self._library.grow_table(self._address, code, heads, program.columns)
            self._atoms = atoms
        return self._address

    def state(self, number: int) -> list[dict[Places, int]]:
        """Return for each symbol its rows in one state, with their values; 1 for a relation."""
        tables: list[dict[Places, int]] = [{} for _ in self._program.first]
        bit = 1 << number % 8
        column = self._cells[2 * self._size + number // 8 :: self._size]
        for symbol, row, value in compress(self._meanings, map(bit.__and__, column)):
            tables[symbol][row] = value
        return tables

    @cached_property
    def _meanings(self) -> list[tuple[int, Places, int]]:
        """The symbol, row and value of each stored column."""
        found = []
        for number, (symbol, first) in enumerate(self._program.first.items()):
            rows = product(*(range(self.sizes[sort]) for sort in symbol.arguments))
            values = (1,) if symbol.result == BOOL else range(self.sizes[symbol.result])
            count = len(values) * prod(self.sizes[sort] for sort in symbol.arguments)
            where = self._where[first : first + count]
            stored = zip(filter(None, where), compress(product(rows, values), where), strict=True)
            found += [(at, (number, row, value)) for at, (row, value) in stored]
        return [meaning for _, meaning in sorted(found)]

    def _packed(self, literals: Sequence[AtomLiteral]) -> bytes:
        self._program.update()
        self._program.check(literals)
        return b"".join(packed(*one) for one in literals)

    def column(self, atom: int, places: Sequence[int]) -> int:
        """See `Table`."""
        part = self._packed([(atom, (*range(len(places)),), True)])
        found = self._library.column(self.address, part, array("i", places).tobytes())
        return int.from_bytes(ctypes.string_at(found, self._size), "little")

    def together(self, literals: Sequence[AtomLiteral], ways: int = 1) -> int:
        """See `Table`."""
        parts = self._packed(literals)
        out = ctypes.create_string_buffer(self._size)
        self._library.together(self.address, parts, len(literals), ways, next(self._seeds), out)
        return int.from_bytes(out.raw, "little")

    def flags(self, near: Mapping[Sort, int]) -> bytes:
        """See `Table`."""
        heads, columns = self._program.heads_for(near, self._first)
        out = ctypes.create_string_buffer(columns)
        self._library.column_flags(self.address, heads.tobytes(), columns, out)
        return out.raw


def packed(atom: int, row: Sequence[int], truth: bool) -> bytes:
    """Return a literal as a `Part` of table.c."""
    return _PART.pack(atom, truth, len(row), bytes(row))


@cache
def library() -> ctypes.CDLL | None:
    """Return table.c and explain.c, compiled; None if there is no compiler."""
    compiled = load_beside(
        "accordant.inference", "sampling/table.c", "search/explain.c", "denial/hitting.c"
    )
    if compiled is None:
        return None
    pointer, whole, long, u64 = ctypes.c_void_p, ctypes.c_int, ctypes.c_long, ctypes.c_uint64
    types: dict[str, tuple[object, ...]] = {
        "open_table": (pointer, pointer, pointer, long, pointer, pointer, long),
        "grow_table": (None, pointer, pointer, pointer, long),
        "cheapest": (
            whole,
            pointer,
            long,
            whole,
            pointer,
            whole,
            pointer,
            pointer,
            whole,
            whole,
            pointer,
        ),
        "close_table": (None, pointer),
        "column": (pointer, pointer, pointer, pointer),
        "together": (None, pointer, pointer, whole, whole, u64, pointer),
        "column_flags": (None, pointer, pointer, long, pointer),
        "open_finder": (pointer, whole, *[pointer] * 6, whole, u64),
        "close_finder": (None, pointer),
        "ban": (None, pointer, whole),
        "instead": (whole, pointer, pointer, whole, whole, whole, pointer, whole),
        "cheapen": (None, pointer, pointer, whole, long, pointer),
        "explain": (whole, pointer, pointer, whole, whole, long, pointer),
    }
    for name, (result, *arguments) in types.items():
        function = getattr(compiled, name)
        function.restype, function.argtypes = result, arguments
    return compiled
