"""Values of every sort in a circuit, and the operations on lists and maps, which are exact."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import product, zip_longest
from typing import Any, NamedTuple, assert_never

from accordant.finite.domains import Value, collection_sorts, computed_sorts
from accordant.model.layout import leaves
from accordant.model.sorts import ListSort, MapSort
from accordant.model.system import Model
from accordant.model.term import BOOL, INT, Operation, Sort
from accordant.modelcheck.circuits import FALSE_LITERAL, TRUE_LITERAL, IntegerCircuit, Literal, Node

type Cell = Any
"""By its sort: a literal, the node of an integer, a `Listed`, or a map as a tuple of `Entry`s. An
element of a finite sort is its position, or a tuple with a literal for each position."""

type Cells = tuple[Cell, ...]
type Guarded = tuple[Literal, Cells]
"""A row, after the literal that it is there."""


class Listed(NamedTuple):
    """A list: the first `length` of some `items`."""

    length: Node
    items: tuple[Cells, ...]


class Entry(NamedTuple):
    """An entry of a map, if it is `present`. It hides the earlier ones with an equal key."""

    present: Literal
    key: Cells
    value: Cells


@dataclass(slots=True)
class Drawn:
    """The variables in some free values. With false `flags` these are first, short or empty."""

    flags: list[Literal] = field(default_factory=list)
    unknowns: list[Node] = field(default_factory=list)


class Values:
    """The values of one model's sorts. A free list or map has up to `rows` elements.

    `bounds` names the limits on sizes that solutions have so far.
    """

    def __init__(
        self,
        model: Model,
        carriers: Mapping[Sort, Sequence[Value]],
        circuit: IntegerCircuit,
        rows: int,
    ) -> None:
        self.carriers = carriers
        self.circuit = circuit
        self.rows = rows
        self.bounds: dict[str, int] = {}
        self.computed = computed_sorts(model)
        self.collections = collection_sorts(model)
        self.sizes = {s: len(c) for s, c in carriers.items() if s not in self.computed}
        self._columns = {
            sort: (leaves(of.element), ())
            if isinstance(of, ListSort)
            else (leaves(of.key), of.value_sorts)
            for sort, of in self.collections.items()
        }

    # --- any sort -----------------------------------------------------------------------------

    def every(self, sort: Sort) -> Sequence[Cell]:
        """Return the values of a finite sort."""
        return (FALSE_LITERAL, TRUE_LITERAL) if sort == BOOL else range(self.sizes[sort])

    def blank(self, sort: Sort) -> Cell:
        """Return false, 0, the first element, or the empty list or map."""
        if sort == BOOL:
            return FALSE_LITERAL
        if sort in self.sizes:
            return 0
        if sort == INT:
            return self.circuit.number(0)
        return Listed(self.blank(INT), ()) if self._is_list(sort) else ()

    def free(self, sort: Sort, drawn: Drawn) -> Cell:
        """Return a new unknown value. Each assignment of its variables is one of the sort."""
        circuit = self.circuit
        if sort == BOOL:
            drawn.flags.append(circuit.variable())
            return drawn.flags[-1]
        if sort == INT:
            drawn.unknowns.append(circuit.unknown())
            return drawn.unknowns[-1]
        if sort in self.sizes:
            beyond = self.ladder(self.sizes[sort] - 1, drawn)
            steps = zip((TRUE_LITERAL, *beyond), (*beyond, FALSE_LITERAL), strict=True)
            return tuple(circuit.conjunction((a, -b)) for a, b in steps) if beyond else 0
        keys, values = self._columns[sort]
        present = self.ladder(self.rows, drawn)
        self.bounds["lists" if self._is_list(sort) else "maps"] = self.rows
        if self._is_list(sort):
            length = self.blank(INT)
            for count, has in enumerate(present, 1):
                length = circuit.select(has, circuit.number(count), length)
            return Listed(length, tuple(self.free_row(keys, drawn) for _ in present))
        return tuple(
            Entry(has, self.free_row(keys, drawn), self.free_row(values, drawn)) for has in present
        )

    def free_row(self, sorts: Iterable[Sort], drawn: Drawn) -> Cells:
        """Return unknown values of several sorts."""
        return tuple(self.free(sort, drawn) for sort in sorts)

    def ladder(self, count: int, drawn: Drawn) -> list[Literal]:
        """Return literals of which each implies the one before."""
        found = [TRUE_LITERAL]
        for _ in range(count):
            found.append(self.circuit.conjunction((found[-1], self.free(BOOL, drawn))))
        return found[1:]

    def constant(self, sort: Sort, value: Any) -> Cell:
        """Return a value of a structure."""
        if sort == BOOL:
            return TRUE_LITERAL if value else FALSE_LITERAL
        if sort == INT:
            return self.circuit.number(value)
        if sort in self.sizes:
            return self.carriers[sort].index(value)
        keys, values = self._columns[sort]
        if self._is_list(sort):
            items = tuple(tuple(map(self.constant, keys, row)) for row in value)
            return Listed(self.circuit.number(len(items)), items)
        return tuple(
            Entry(TRUE_LITERAL, (*map(self.constant, keys, k),), (*map(self.constant, values, v),))
            for k, v in sorted(value, key=repr)
        )

    def solved(self, sort: Sort, cell: Cell) -> Value:
        """Return what a value is in the circuit's last solution."""
        value_of = self.circuit.value_of
        if sort == BOOL:
            return self.circuit.is_true(cell)
        if sort == INT:
            return value_of(cell)
        if sort in self.sizes:
            place = cell if type(cell) is int else [*map(self.circuit.is_true, cell)].index(True)
            return self.carriers[sort][place]
        keys, values = self._columns[sort]
        if self._is_list(sort):
            return tuple(self.solved_row(keys, row) for row in cell.items[: value_of(cell.length)])
        there = (entry for entry in cell if self.circuit.is_true(entry.present))
        entries = {self.solved_row(keys, e.key): self.solved_row(values, e.value) for e in there}
        return frozenset(entries.items())

    def solved_row(self, sorts: Iterable[Sort], row: Cells) -> tuple[Value, ...]:
        """Return what a row is in the last solution."""
        return tuple(map(self.solved, sorts, row))

    def equal(self, sort: Sort, one: Cell, other: Cell) -> Literal:
        """Return the literal that two values are equal."""
        circuit = self.circuit
        if one == other:
            return TRUE_LITERAL
        if sort == BOOL:
            return circuit.equivalence(one, other)
        if sort in self.sizes:
            if type(one) is int:
                return FALSE_LITERAL if type(other) is int else int(other[one])
            if type(other) is int:
                return int(one[other])
            return circuit.disjunction(map(circuit.conjunction, zip(one, other, strict=True)))
        if sort == INT:
            return circuit.equal(one, other)
        if self._is_list(sort):
            lengths = circuit.equal(one.length, other.length)
            return circuit.conjunction((lengths, self._is_prefix(sort, one, other)))
        return circuit.conjunction(
            circuit.disjunction((-entry.present, self._agree(sort, one, other, entry.key)))
            for entry in (*one, *other)
        )

    def same(self, sorts: Iterable[Sort], one: Cells, other: Cells) -> Literal:
        """Return the literal that two rows are equal, as far as all three go."""
        found = []
        for literal in map(self.equal, sorts, one, other):
            if literal == FALSE_LITERAL:
                return literal
            found.append(literal)
        return self.circuit.conjunction(found)

    def choose(self, sort: Sort, test: Literal, then: Cell, otherwise: Cell) -> Cell:
        """Return `then` where `test` is true, else `otherwise`."""
        circuit = self.circuit
        if test == TRUE_LITERAL or then == otherwise:
            return then
        if test == FALSE_LITERAL:
            return otherwise
        if sort == BOOL:
            return circuit.choice(test, then, otherwise)
        if sort == INT:
            return circuit.select(test, then, otherwise)
        if sort in self.sizes:
            both = (
                (self.equal(sort, then, p), self.equal(sort, otherwise, p))
                for p in self.every(sort)
            )
            return tuple(circuit.choice(test, *pair) for pair in both)
        keys, values = self._columns[sort]
        if self._is_list(sort):
            rows = zip_longest(then.items, otherwise.items)
            items = tuple(self.choose_row(keys, test, a or b, b or a) for a, b in rows)
            return Listed(circuit.select(test, then.length, otherwise.length), items)
        entries = []
        for a, b in zip_longest(then, otherwise):
            a, b = a or b._replace(present=FALSE_LITERAL), b or a._replace(present=FALSE_LITERAL)
            key = self.choose_row(keys, test, a.key, b.key)
            value = self.choose_row(values, test, a.value, b.value)
            entries.append(Entry(circuit.choice(test, a.present, b.present), key, value))
        return tuple(entries)

    def choose_row(self, sorts: Iterable[Sort], test: Literal, then: Cells, other: Cells) -> Cells:
        """Do the same for each column of two rows."""
        return tuple(self.choose(s, test, a, b) for s, a, b in zip(sorts, then, other, strict=True))

    def cases(self, sorts: Sequence[Sort], row: Cells) -> Iterator[Guarded]:
        """Yield the constant rows that a row of finite sorts may be, with their conditions."""
        columns = []
        for sort, cell in zip(sorts, row, strict=False):
            tests = ((self.equal(sort, cell, value), value) for value in self.every(sort))
            columns.append([pair for pair in tests if pair[0] != FALSE_LITERAL])
        for case in product(*columns):
            yield self.circuit.conjunction(t for t, _ in case), tuple(value for _, value in case)

    def distinct(self, sorts: Sequence[Sort], rows: Sequence[Guarded]) -> list[Guarded]:
        """Return rows that are absent wherever they equal an earlier one that is present."""
        both = self.circuit.conjunction
        found = []
        for count, (there, row) in enumerate(rows):
            repeats = (both((g, self.same(sorts, row, other))) for g, other in rows[:count])
            found.append((both((there, *(-one for one in repeats))), row))
        return found

    def total(self, parts: Iterable[tuple[Literal, Node]]) -> Node:
        """Return the sum of the integers that are present."""
        circuit = self.circuit
        return circuit.total(circuit.select(there, part, self.blank(INT)) for there, part in parts)

    # --- lists and maps -----------------------------------------------------------------------

    def operation(self, term: Operation, cells: Cells) -> Cell:
        """Return the value of an operation, given those of its arguments."""
        circuit, position = self.circuit, term.position
        of = term.arguments[0].sort if cells else term.sort
        match term.operator:
            case "empty":
                return self.blank(term.sort)
            case "unit":
                return Listed(circuit.number(1), (cells,))
            case "entry":
                return (Entry(TRUE_LITERAL, cells[:position], cells[position:]),)
            case "+":
                return self.plus(term.sort, *cells)
            case "slice":
                return self._slice(of, *cells)
            case "length" if self._is_list(of):
                return cells[0].length
            case "length":
                keys = self.distinct(self._columns[of][0], self.members(of, cells[0]))
                return self.total((there, circuit.number(1)) for there, _ in keys)
            case "at":
                return self._column(term.sort, cells[0], cells[1], position)
            case "get":
                return self._get(of, cells[0], cells[1:-1], position, cells[-1])
            case "contains":
                return self._contains(of, cells[0], cells[1:])
            case "prefix":
                return self._is_prefix(of, *cells)
        assert_never(term.operator)

    def members(self, sort: Sort, whole: Cell) -> list[Guarded]:
        """Return the elements of a list, or the keys of a map."""
        if self._is_list(sort):
            return [(self._has(whole, n), row) for n, row in enumerate(whole.items)]
        return [(entry.present, entry.key) for entry in whole]

    def prefixes(self, whole: Listed) -> list[Listed]:
        """Return lists among which are all prefixes of one."""
        ends = range(len(whole.items) + 1)
        return [Listed(self.circuit.number(end), whole.items[:end]) for end in ends]

    def plus(self, sort: Sort, first: Cell, second: Cell) -> Cell:
        """Return two lists concatenated, or a map with the entries of a second one."""
        if not self._is_list(sort):
            return (*first, *second)
        return self._placed(sort, [(self.blank(INT), first), (first.length, second)])

    def joined(self, sort: Sort, parts: Sequence[tuple[Cells, Cell]]) -> Cell:
        """Return the `+` of some lists or maps. Lists are in the order of their distinct keys."""
        if not self._is_list(sort):
            return tuple(entry for _, part in parts for entry in part)

        def start(key: Node) -> Node:
            earlier = ((-self.circuit.at_most(key, k), part.length) for (k,), part in parts)
            return self.total(earlier)

        return self._placed(sort, [(start(key), part) for (key,), part in parts])

    def shortened(self, sort: Sort, cell: Cell, most: int) -> tuple[Cell, Literal]:
        """Return a value without the items beyond `most`, and the literal that none is lost."""
        if not self._is_list(sort) or len(cell.items) <= most:
            return cell, TRUE_LITERAL
        fits = -self._has(cell, most)
        length = self.circuit.select(fits, cell.length, self.circuit.number(most))
        return Listed(length, cell.items[:most]), fits

    def _is_list(self, sort: Sort) -> bool:
        return isinstance(self.collections.get(sort), ListSort)

    def _has(self, whole: Listed, position: int) -> Literal:
        return self.circuit.at_most(self.circuit.number(position + 1), whole.length)

    def _placed(self, sort: Sort, parts: Sequence[tuple[Node, Listed]]) -> Listed:
        """Return the list that consists of some parts, each from a position on."""
        circuit, sorts = self.circuit, self._columns[sort][0]
        items = []
        for position in range(sum(len(part.items) for _, part in parts)):
            found = None
            for start, part in parts:
                for offset, row in enumerate(part.items[: position + 1]):
                    is_here = circuit.equal(start, circuit.number(position - offset))
                    test = circuit.conjunction((is_here, self._has(part, offset)))
                    if test != FALSE_LITERAL:
                        found = row if found is None else self.choose_row(sorts, test, row, found)
            items.append(tuple(map(self.blank, sorts)) if found is None else found)
        length = circuit.total(part.length for _, part in parts)
        return Listed(length, tuple(items))

    def _column(self, sort: Sort, whole: Listed, index: Node, position: int) -> Cell:
        circuit, found = self.circuit, self.blank(sort)
        for n, row in enumerate(whole.items):
            is_here = circuit.equal(index, circuit.number(n)), self._has(whole, n)
            found = self.choose(sort, circuit.conjunction(is_here), row[position], found)
        return found

    def _slice(self, sort: Sort, whole: Listed, start: Node, stop: Node) -> Listed:
        circuit, sorts, zero = self.circuit, self._columns[sort][0], self.blank(INT)
        low = circuit.select(circuit.at_most(start, zero), zero, start)
        high = circuit.select(circuit.at_most(stop, whole.length), stop, whole.length)
        length = circuit.select(circuit.at_most(high, low), zero, circuit.operation("-", high, low))
        items = []
        for position, found in enumerate(whole.items):
            for skipped, row in enumerate(whole.items[position + 1 :], 1):
                is_here = circuit.equal(low, circuit.number(skipped))
                found = self.choose_row(sorts, is_here, row, found)
            items.append(found)
        return Listed(circuit.narrow(length, 0, len(items)), tuple(items))

    def _is_prefix(self, sort: Sort, part: Listed, whole: Listed) -> Literal:
        circuit, sorts = self.circuit, self._columns[sort][0]
        rows = enumerate(zip(part.items, whole.items, strict=False))
        agree = (circuit.disjunction((-self._has(part, n), self.same(sorts, *r))) for n, r in rows)
        return circuit.conjunction((circuit.at_most(part.length, whole.length), *agree))

    def _contains(self, sort: Sort, whole: Cell, row: Cells) -> Literal:
        circuit, sorts = self.circuit, self._columns[sort][0]
        return circuit.disjunction(
            circuit.conjunction((there, self.same(sorts, member, row)))
            for there, member in self.members(sort, whole)
        )

    def _get(self, sort: Sort, whole: Cell, key: Cells, position: int, default: Cell) -> Cell:
        keys, values = self._columns[sort]
        for entry in whole:
            is_here = self.circuit.conjunction((entry.present, self.same(keys, entry.key, key)))
            default = self.choose(values[position], is_here, entry.value[position], default)
        return default

    def _agree(self, sort: Sort, one: Cell, other: Cell, key: Cells) -> Literal:
        """Return the literal that two maps both have a key, with equal values."""
        of = self.collections[sort]
        assert isinstance(of, MapSort)
        found = [self._contains(sort, whole, key) for whole in (one, other)]
        for position, column in enumerate(of.value_sorts):
            both = (self._get(sort, m, key, position, self.blank(column)) for m in (one, other))
            found.append(self.equal(column, *both))
        return self.circuit.conjunction(found)
