"""Values of every sort in a circuit, lists and maps among them, for `symbolic`.

A list is a node for its length and a row of cells for each position that it can have. A map is
entries with a literal each; of those that are present, no two have equal keys. Either is known by
its number among the values of its sort, which takes the part of a place; the empty value is 0.

Operations are exact. Only the lists that are free or stored have a greatest length, `longest`.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, combinations, product
from typing import Any, Final, NamedTuple

from accordant.deadline import Deadline
from accordant.finite.domains.collections import collection_sorts, column_sorts
from accordant.finite.domains.integers import has_computed_values
from accordant.finite.structure import Row, Value
from accordant.model.formulas.tags import padded
from accordant.model.layout import Flat, leaves
from accordant.model.sorts import ListSort, MapSort
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    INT,
    Apply,
    AtMost,
    Equal,
    Number,
    Operation,
    Sort,
    Symbol,
    Term,
    subterms,
)
from accordant.modelcheck.bmc.expander import Choice, Place, PlaceRow, cases_of
from accordant.modelcheck.bmc.ground import Grounder
from accordant.modelcheck.bmc.sat import FALSE_LITERAL, TRUE_LITERAL, Literal
from accordant.modelcheck.bmc.smt import BooleanCircuit, IntegerCircuit, Node
from accordant.modelcheck.instances.scope import Scope

type Cell = Place | Choice
"""By its sort: the literal of a formula, the node of an integer, the number of a list or map, or a
place or choice of places."""

type Cells = tuple[Cell, ...]

_LEAST, _MOST = 4, 16
"""The range of `longest`, unless a spec writes out a longer list."""

_KEYS: Final = 3
"""Values of each computed column among the keys of a free map."""


def plain(cell: Cell) -> int:
    """Return a cell that is known to be no choice."""
    assert isinstance(cell, int)
    return cell


class _List(NamedTuple):
    length: Node
    rows: tuple[Cells, ...]


class _Entry(NamedTuple):
    """Its key has no choice and no undecided literal, so equal finite keys are identical."""

    key: Cells
    present: Literal
    value: Cells


def longest(model: Model) -> int:
    """Return a length that exceeds the small constants that lengths are compared with."""
    found = _LEAST
    terms = [update.value for update in model.initial]
    terms += (*(a.formula for a in model.axioms), *(p.formula for p in model.properties))
    for action in model.actions:
        terms += (action.guard, *(update.value for update in action.updates))
        terms += (*(c.formula for c in action.contents), *(a.formula for a in action.assertions))
    for term in chain.from_iterable(map(subterms, terms)):
        if isinstance(term, AtMost | Equal) and term.left.sort == INT:
            parts = list(subterms(term))
            if any(isinstance(p, Operation) and p.operator == "length" for p in parts):
                numbers = (abs(p.value) for p in parts if isinstance(p, Number))
                found = max((found, *(n + 2 for n in numbers if n + 2 <= _MOST)))
        found = max(found, _written(term))
    return found


def _written(term: Term) -> int:
    if not isinstance(term, Operation):
        return 0
    return sum(map(_written, term.arguments)) if term.operator == "+" else term.operator == "unit"


class _Computed[C](dict[PlaceRow, C]):
    """A table whose cells are computed when they are first read."""

    def __init__(self, compute: Callable[[PlaceRow], C]) -> None:
        self._compute = compute

    def __missing__(self, row: PlaceRow) -> C:
        cell = self[row] = self._compute(row)
        return cell


class CellGrounder(Grounder):
    """A grounder with cells of every sort. It raises `OutOfTime` after `deadline()`.

    `keys`: for a symbol and a computed column, the values in the rows that are not the default.
    """

    circuit: IntegerCircuit

    def __init__(self, model: Model, scope: Scope, deadline: Callable[[], Deadline]) -> None:
        self.remembers_all = boolean = not has_computed_values(model)
        super().__init__(model, scope, BooleanCircuit() if boolean else IntegerCircuit())
        self.keys: dict[Symbol, Callable[[int], Sequence[Node]]] = {}
        self.collections = SymbolicCollections(self)
        self._deadline = deadline

    def check_time(self) -> None:
        """Count the work of grounding so far, and raise `OutOfTime` after the deadline."""
        self.circuit.count_work()
        self._deadline().check()

    def set_table(self, symbol: Symbol, compute: Callable[[PlaceRow], Cell]) -> None:
        """Give a symbol its meaning. Do so before compiling a formula with it."""
        if symbol.result == BOOL:
            self.relations[symbol] = _Computed(lambda row: plain(compute(row)))
        else:
            self.functions[symbol] = _Computed(compute)

    def value(self, term: Term) -> Cell:
        """Return the value of a term of any sort for the bound variables."""
        return self.formula(term)() if term.sort == BOOL else self.expression(term)()

    def blank(self, sort: Sort) -> Cell:
        """Return false, 0, the empty value, or the first element."""
        return FALSE_LITERAL if sort == BOOL else self.circuit.number(0) if sort == INT else 0

    def constant(self, sort: Sort, value: Value) -> Cell:
        """Return the cell of a concrete value."""
        if sort == BOOL:
            return TRUE_LITERAL if value else FALSE_LITERAL
        if sort == INT:
            assert isinstance(value, int)
            return self.circuit.number(value)
        if sort in self.computed:
            return self.collections.constant(sort, value)
        return self.carriers[sort].index(value)

    def new_cell(self, sort: Sort) -> Cell:
        """Return a free value of a sort."""
        if sort == BOOL:
            return self.circuit.variable()
        if sort == INT:
            return self.circuit.unknown()
        if sort in self.computed:
            return self.collections.new(sort)
        if len(self.places(sort)) == 1:
            return 0
        choice = tuple((place, self.circuit.variable()) for place in self.places(sort))
        self.circuit.require(self.one_value({(): choice}))
        return choice

    def choose(self, sort: Sort, condition: Literal, then: Cell, otherwise: Cell) -> Cell:
        """Return `then` where `condition` is true, else `otherwise`."""
        if sort == BOOL:
            return self.circuit.choice(condition, plain(then), plain(otherwise))
        if sort == INT:
            return self.circuit.select(condition, plain(then), plain(otherwise))
        if sort in self.computed:
            return self.collections.choose(sort, condition, then, otherwise)
        if then == otherwise or abs(condition) == TRUE_LITERAL:
            return otherwise if condition == FALSE_LITERAL else then
        return self._merge([(then, (condition,)), (otherwise, (-condition,))])

    def same(self, sort: Sort, one: Cell, other: Cell) -> Literal:
        """Return the literal that two values are equal."""
        if sort == BOOL:
            return self.circuit.equivalence(plain(one), plain(other))
        if sort == INT:
            return self.circuit.equal(plain(one), plain(other))
        if sort in self.computed:
            return self.collections.same(sort, one, other)
        return self.circuit.disjunction(
            [self.circuit.conjunction(why) for (a, b), why in cases_of((one, other)) if a == b]
        )

    def element(self, sort: Sort, cell: Cell) -> Value:
        """Return the value of a free cell in the circuit's last solution."""
        assignment = self.circuit.assignment
        if sort == BOOL:
            return cell in assignment.true
        if sort == INT:
            return assignment[plain(cell)]
        if sort in self.computed:
            return self.collections.element(sort, cell)
        if not isinstance(cell, int):
            cell = next(place for place, literal in cell if literal in assignment.true)
        return self.carriers[sort][cell]


class SymbolicCollections:
    """The lists and maps of all states in one circuit. `lengths`: those of the free lists."""

    def __init__(self, ground: CellGrounder) -> None:
        self.sorts = collection_sorts(ground.model)
        self.longest = longest(ground.model) if self.sorts else 0
        self.lengths: dict[Node, Sort] = {}
        self._ground, self._circuit = ground, ground.circuit
        self._values: dict[Sort, list[Any]] = {sort: [] for sort in self.sorts}
        self._numbers: dict[tuple[Sort, object], int] = {}
        self._known: dict[tuple[object, ...], int] = {}
        for sort, of in self.sorts.items():
            self._number(sort, _List(self._int(0), ()) if isinstance(of, ListSort) else ())

    def _number(self, sort: Sort, value: _List | tuple[_Entry, ...]) -> int:
        if (sort, value) not in self._numbers:
            self._numbers[sort, value] = len(self._values[sort])
            self._values[sort].append(value)
        return self._numbers[sort, value]

    def _int(self, value: int) -> Node:
        return self._circuit.number(value)

    def _list(self, sort: Sort, cell: Cell) -> _List:
        found: _List = self._values[sort][plain(cell)]
        return found

    def _entries(self, sort: Sort, cell: Cell) -> tuple[_Entry, ...]:
        found: tuple[_Entry, ...] = self._values[sort][plain(cell)]
        return found

    def _columns(self, sort: Sort) -> tuple[tuple[Sort, ...], tuple[Sort, ...]]:
        """Return the sorts of an element or key, and of a map's value."""
        of = self.sorts[sort]
        return (
            (leaves(of.element), ())
            if isinstance(of, ListSort)
            else (leaves(of.key), of.value_sorts)
        )

    def _is_list(self, sort: Sort) -> bool:
        return isinstance(self.sorts[sort], ListSort)

    def _same_row(self, sorts: Sequence[Sort], one: Cells, other: Cells) -> Literal:
        return self._circuit.conjunction(map(self._ground.same, sorts, one, other))

    def _choose_row(self, sorts: Sequence[Sort], test: Literal, then: Cells, other: Cells) -> Cells:
        cells = zip(sorts, then, other, strict=True)
        return tuple(self._ground.choose(sort, test, a, b) for sort, a, b in cells)

    def _has(self, value: _List, position: int) -> Literal:
        return self._circuit.at_most(self._int(position + 1), value.length)

    def items(self, sort: Sort, cell: Cell) -> list[tuple[Literal, Cells]]:
        """Return the possible elements or keys, each with the literal that it is present."""
        if self._is_list(sort):
            value = self._list(sort, cell)
            return [(self._has(value, k), row) for k, row in enumerate(value.rows)]
        return [(entry.present, entry.key) for entry in self._entries(sort, cell)]

    # --- values of any kind -------------------------------------------------------------------

    def choose(self, sort: Sort, test: Literal, then: Cell, otherwise: Cell) -> int:
        """Return `then` where `test` is true, else `otherwise`."""
        if test == TRUE_LITERAL or then == otherwise:
            return plain(then)
        if test == FALSE_LITERAL:
            return plain(otherwise)
        if not self._is_list(sort):
            cases = ((test, then), (-test, otherwise))
            return self._map(sort, [e for c, m in cases for e in self._where(sort, m, c)])
        one, other, sorts = (
            self._list(sort, then),
            self._list(sort, otherwise),
            self._columns(sort)[0],
        )
        rows = [
            self._choose_row(sorts, test, *both) for both in zip(one.rows, other.rows, strict=False)
        ]
        rest = one.rows[len(rows) :] + other.rows[len(rows) :]
        length = self._circuit.select(test, one.length, other.length)
        return self._number(sort, _List(length, (*rows, *rest)))

    def same(self, sort: Sort, one: Cell, other: Cell) -> Literal:
        """Return the literal that two values are equal."""
        if one == other:
            return TRUE_LITERAL
        key = (sort, *sorted((plain(one), plain(other))))
        if key not in self._known:
            if self._is_list(sort):
                lengths = (self._list(sort, cell).length for cell in (one, other))
                parts = [self._circuit.equal(*lengths), self._prefix(sort, one, other)]
            else:
                parts = [self._within(sort, one, other), self._within(sort, other, one)]
            self._known[key] = self._circuit.conjunction(parts)
        return self._known[key]

    def operation(self, term: Operation, cells: Sequence[Cell]) -> Cell:
        """Return the value of an operation, given those of its arguments."""
        circuit, row = self._circuit, tuple(cells)
        sort = term.sort if term.operator in ("empty", "unit", "entry") else term.arguments[0].sort
        match term.operator:
            case "empty":
                return 0
            case "unit":
                return self._number(sort, _List(self._int(1), (row,)))
            case "entry":
                return self._map(
                    sort, self._entry(sort, row[: term.position], row[term.position :])
                )
            case "+":
                return self.plus(sort, row[0], row[1])
            case "slice":
                return self._slice(sort, row[0], plain(row[1]), plain(row[2]))
            case "length" if self._is_list(sort):
                return self._list(sort, row[0]).length
            case "length":
                one, zero = self._int(1), self._int(0)
                return circuit.total(
                    circuit.select(p, one, zero) for p, _ in self.items(sort, row[0])
                )
            case "at":
                found = self._ground.blank(term.sort)
                for k, (present, element) in enumerate(self.items(sort, row[0])):
                    here = circuit.conjunction(
                        (present, circuit.equal(plain(row[1]), self._int(k)))
                    )
                    found = self._ground.choose(term.sort, here, element[term.position], found)
                return found
            case "get":
                found, sorts = row[-1], self._columns(sort)[0]
                for key, present, value in self._entries(sort, row[0]):
                    here = circuit.conjunction((present, self._same_row(sorts, key, row[1:-1])))
                    found = self._ground.choose(term.sort, here, value[term.position], found)
                return found
            case "contains":
                return self._contains(sort, row[0], row[1:])
            case "prefix":
                return self._prefix(sort, row[0], row[1])

    def plus(self, sort: Sort, one: Cell, other: Cell) -> int:
        """Return two lists concatenated, or a map with the entries of another put in."""
        if one == 0 or other == 0:
            return plain(one or other)
        if self._is_list(sort):
            first, second = self._list(sort, one), self._list(sort, other)
            return self._placed(sort, [(self._int(0), first), (first.length, second)])
        kept = (
            e._replace(
                present=self._circuit.conjunction((e.present, -self._contains(sort, other, e.key)))
            )
            for e in self._entries(sort, one)
        )
        return self._map(sort, (*kept, *self._entries(sort, other)))

    def _contains(self, sort: Sort, cell: Cell, row: Cells) -> Literal:
        circuit, sorts = self._circuit, self._columns(sort)[0]
        return circuit.disjunction(
            circuit.conjunction((present, self._same_row(sorts, own, row)))
            for present, own in self.items(sort, cell)
        )

    # --- lists --------------------------------------------------------------------------------

    def _prefix(self, sort: Sort, one: Cell, other: Cell) -> Literal:
        circuit, sorts = self._circuit, self._columns(sort)[0]
        first, second = self._list(sort, one), self._list(sort, other)
        rows = (
            circuit.disjunction((-self._has(first, k), self._same_row(sorts, a, b)))
            for k, (a, b) in enumerate(zip(first.rows, second.rows, strict=False))
        )
        return circuit.conjunction((circuit.at_most(first.length, second.length), *rows))

    def _placed(self, sort: Sort, parts: Sequence[tuple[Node, _List]]) -> int:
        """Return the list that consists of some lists, each at its offset."""
        circuit, sorts = self._circuit, self._columns(sort)[0]
        rows: list[Cells] = []
        for position in range(sum(len(part.rows) for _, part in parts)):
            found: Cells | None = None
            for offset, part in parts:
                for k, row in enumerate(part.rows[: position + 1]):
                    there = circuit.equal(offset, self._int(position - k))
                    here = circuit.conjunction((there, self._has(part, k)))
                    if here != FALSE_LITERAL:
                        found = row if found is None else self._choose_row(sorts, here, row, found)
            if found is None:
                break
            rows.append(found)
        return self._number(sort, _List(circuit.total(p.length for _, p in parts), tuple(rows)))

    def _slice(self, sort: Sort, cell: Cell, start: Node, stop: Node) -> int:
        circuit, whole, zero = self._circuit, self._list(sort, cell), self._int(0)
        sorts, size = self._columns(sort)[0], len(whole.rows)
        low = circuit.select(circuit.at_most(zero, start), start, zero)
        high = circuit.select(circuit.at_most(stop, whole.length), stop, whole.length)
        length = circuit.select(circuit.at_most(high, low), zero, circuit.operation("-", high, low))
        circuit.narrow(length, 0, size)
        rows = list(whole.rows)
        for offset in range(1, size):
            there = circuit.equal(low, self._int(offset))
            for k in range(size - offset):
                rows[k] = self._choose_row(sorts, there, whole.rows[k + offset], rows[k])
        return self._number(sort, _List(length, tuple(rows)))

    def prefixes(self, sort: Sort, cell: Cell) -> list[int]:
        """Return all prefixes of a list."""
        whole, circuit = self._list(sort, cell), self._circuit
        return [
            self._number(
                sort,
                _List(
                    circuit.select(self._has(whole, k - 1), self._int(k), whole.length),
                    whole.rows[:k],
                ),
            )
            for k in range(len(whole.rows) + 1)
        ]

    def joined(self, sort: Sort, bodies: Sequence[tuple[Node, Cell]]) -> int:
        """Return lists concatenated in the order of their indexes, one for each index."""
        circuit, zero = self._circuit, self._int(0)
        parts: list[tuple[Node, _List]] = []
        for index, body in bodies:
            repeated = circuit.disjunction(circuit.equal(index, other) for other, _ in parts)
            parts.append((index, self._list(sort, self.choose(sort, repeated, 0, body))))

        def offset(index: Node) -> Node:
            return circuit.total(
                circuit.select(circuit.at_most(index, other), zero, part.length)
                for other, part in parts
            )

        return self._placed(sort, [(offset(index), part) for index, part in parts])

    def shortened(self, sort: Sort, cell: Cell) -> tuple[Cell, Literal]:
        """Return a value whose lists have `longest` rows at most, and when it equals the given."""
        if sort not in self.sorts:
            return cell, TRUE_LITERAL
        circuit, (first, second) = self._circuit, self._columns(sort)
        fits: list[Literal] = []

        def cut(sorts: Sequence[Sort], present: Literal, row: Cells) -> Cells:
            pairs = list(map(self.shortened, sorts, row))
            fits.extend(circuit.disjunction((-present, kept)) for _, kept in pairs)
            return tuple(cell for cell, _ in pairs)

        if not self._is_list(sort):
            entries = [
                e._replace(value=cut(second, e.present, e.value)) for e in self._entries(sort, cell)
            ]
            return self._number(sort, tuple(entries)), circuit.conjunction(fits)
        length, most = self._list(sort, cell).length, self._int(self.longest)
        rows = tuple(cut(first, *item) for item in self.items(sort, cell)[: self.longest])
        fits.append(circuit.at_most(length, most))
        length = circuit.select(fits[-1], length, most)
        circuit.narrow(length, 0, len(rows))
        return self._number(sort, _List(length, rows)), circuit.conjunction(fits)

    # --- maps ---------------------------------------------------------------------------------

    def _where(self, sort: Sort, cell: Cell, test: Literal) -> Iterator[_Entry]:
        for entry in self._entries(sort, cell):
            yield entry._replace(present=self._circuit.conjunction((test, entry.present)))

    def _map(self, sort: Sort, entries: Iterable[_Entry]) -> int:
        """Return the map of some entries, of which those with equal keys exclude each other."""
        found: dict[Cells, _Entry] = {}
        for key, present, value in entries:
            if present == FALSE_LITERAL:
                continue
            if (other := found.get(key)) is not None:
                value = self._choose_row(self._columns(sort)[1], present, value, other.value)
                present = self._circuit.disjunction((present, other.present))
            found[key] = _Entry(key, present, value)
        return self._number(sort, tuple(found.values()))

    def _entry(self, sort: Sort, key: Cells, value: Cells) -> Iterator[_Entry]:
        columns = [
            ((FALSE_LITERAL, -plain(cell)), (TRUE_LITERAL, plain(cell))) if of == BOOL else cell
            for of, cell in zip(self._columns(sort)[0], key, strict=True)
        ]
        for decided, why in cases_of(columns):
            yield _Entry(decided, self._circuit.conjunction(why), value)

    def _within(self, sort: Sort, one: Cell, other: Cell) -> Literal:
        """Return the literal that each entry of one map is an entry of the other."""
        circuit, (keys, values) = self._circuit, self._columns(sort)

        def matches(own: _Entry) -> Iterator[Literal]:
            for key, present, value in self._entries(sort, other):
                if (same := self._same_row(keys, own.key, key)) != FALSE_LITERAL:
                    yield circuit.conjunction(
                        (present, same, self._same_row(values, own.value, value))
                    )

        entries = self._entries(sort, one)
        return circuit.conjunction(circuit.disjunction((-e.present, *matches(e))) for e in entries)

    # --- free values, and back to structures --------------------------------------------------

    def new(self, sort: Sort) -> int:
        """Return a free value that a spec can have: padded, and without entries for the default."""
        circuit, of = self._circuit, self.sorts[sort]
        if isinstance(of, MapSort):
            return self._number(sort, tuple(self._free_entries(of)))
        length = circuit.unknown()
        circuit.limit("lists", self.longest, circuit.at_most(length, self._int(self.longest)))
        circuit.require([[circuit.at_most(self._int(0), length)]])
        circuit.narrow(length, 0, self.longest)
        self.lengths[length] = sort
        value = _List(length, ())
        rows = (self._free_row(of.element, self._has(value, k)) for k in range(self.longest))
        return self._number(sort, _List(length, tuple(rows)))

    def _free_entries(self, of: MapSort) -> Iterator[_Entry]:
        ground, circuit, sorts = self._ground, self._circuit, leaves(of.key)
        columns: list[Sequence[Cell]] = []
        for sort in sorts:
            if sort in ground.computed:
                columns.append([ground.new_cell(sort) for _ in range(_KEYS)])
                pairs = combinations(columns[-1], 2)
                circuit.limit(
                    "maps", _KEYS, -circuit.disjunction(ground.same(sort, *p) for p in pairs)
                )
            else:
                columns.append(
                    (FALSE_LITERAL, TRUE_LITERAL) if sort == BOOL else ground.places(sort)
                )
        default = tuple(map(ground.value, of.default))
        for key in product(*columns):
            if (allowed := self._padded(of.key, key)) == FALSE_LITERAL:
                continue
            present = circuit.variable()
            value = () if of.value is None else self._free_row(of.value, present)
            circuit.require([[-present, allowed]])
            if value:
                circuit.require([[-present, -self._same_row(of.value_sorts, value, default)]])
            yield _Entry(key, present, value)

    def _free_row(self, shape: Flat, used: Literal) -> Cells:
        """Return a free value of a shape, which is blank unless it is used."""
        ground, sorts = self._ground, leaves(shape)
        ground.check_time()
        row = tuple(map(ground.new_cell, sorts))
        blank = self._same_row(sorts, row, tuple(map(ground.blank, sorts)))
        self._circuit.require([[used, blank], [-used, self._padded(shape, row)]])
        return row

    def _padded(self, shape: Flat, row: Cells) -> Literal:
        ground = self._ground.alike()
        symbols = [Symbol(f"column {k}", (), sort, True) for k, sort in enumerate(leaves(shape))]
        for symbol, cell in zip(symbols, row, strict=True):
            table: dict[PlaceRow, Cell] = {(): cell}
            ground.set_table(symbol, table.__getitem__)
        return ground.closed(padded(shape, [Apply(symbol, ()) for symbol in symbols]))

    def unknowns(self, sort: Sort, cell: Cell) -> list[Node]:
        """Return the integers of a free value of any sort, a length before the elements."""
        if sort not in self.sorts:
            return [plain(cell)] if sort == INT else []
        if self._is_list(sort):
            found, rows = [self._list(sort, cell).length], list(self._list(sort, cell).rows)
        else:
            found, rows = [], [(*e.key, *e.value) for e in self._entries(sort, cell)]
        for row in rows:
            for of, part in zip(column_sorts(self.sorts[sort]), row, strict=True):
                found += self.unknowns(of, part)
        return list(dict.fromkeys(found))

    def element(self, sort: Sort, cell: Cell) -> Value:
        """Return a free value in the circuit's last solution."""
        assignment, (first, second) = self._circuit.assignment, self._columns(sort)

        def read(sorts: Sequence[Sort], row: Cells) -> Row:
            return tuple(map(self._ground.element, sorts, row))

        if self._is_list(sort):
            length, rows = self._list(sort, cell)
            return tuple(read(first, row) for row in rows[: assignment[length]])
        entries = (e for e in self._entries(sort, cell) if e.present in assignment.true)
        return frozenset((read(first, e.key), read(second, e.value)) for e in entries)

    def constant(self, sort: Sort, value: Any) -> int:
        """Return the number of a concrete value."""
        first, second = self._columns(sort)

        def cells(sorts: Sequence[Sort], row: Row) -> Cells:
            return tuple(map(self._ground.constant, sorts, row))

        if self._is_list(sort):
            rows = tuple(cells(first, row) for row in value)
            return self._number(sort, _List(self._int(len(rows)), rows))
        return self._map(
            sort, (_Entry(cells(first, k), TRUE_LITERAL, cells(second, v)) for k, v in value)
        )
