"""Grounding with unbounded integers: all other sorts are finite, and integers stay symbolic.

Where the `Expander` has a place, an integer term has a node of an `IntegerCircuit`. A symbol with
an integer argument has no finite table, so its cells are computed when they are first read. Only
finitely many of them differ from the default, and `keys` lists terms for their integer arguments.
A variable over the integers is guarded (see `finite.domains.integers`), so it need only take these
keys and the terms that it is equated with. Sums are therefore exact here, unlike in a proof.

Lists and maps are treated alike: see `symbolic_collections`, and `symbolic_domains` for the values
of variables. A model with none of these needs no Z3, and gets a `BooleanCircuit`.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cache, partial, reduce
from itertools import combinations, product
from typing import Any, Self, assert_never

from accordant.deadline import Deadline, spend
from accordant.finite.domains.collections import with_ranges
from accordant.finite.domains.integers import OTHER, canonical
from accordant.finite.fast.bounds import contributes
from accordant.finite.steps.successors import initial_structure
from accordant.finite.structure import Row, Structure, Value
from accordant.model.formulas.forms import uniqueness
from accordant.model.formulas.tags import padding_invariants
from accordant.model.sorts import ListSort
from accordant.model.system import Model, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    And,
    Apply,
    Arithmetic,
    AtMost,
    Element,
    Equal,
    Iff,
    Implies,
    Ite,
    Join,
    Not,
    Number,
    Operation,
    Or,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Truth,
    Var,
    symbols_of,
)
from accordant.modelcheck.bmc.expander import (
    Expression,
    Formula,
    Place,
    PlaceRow,
    cases_of,
)
from accordant.modelcheck.bmc.sat import FALSE_LITERAL, TRUE_LITERAL, Literal
from accordant.modelcheck.bmc.smt import Node
from accordant.modelcheck.bmc.symbolic_collections import Cell as Cell
from accordant.modelcheck.bmc.symbolic_collections import CellGrounder
from accordant.modelcheck.bmc.symbolic_collections import plain as plain
from accordant.modelcheck.bmc.symbolic_domains import Domains, changes
from accordant.modelcheck.instances.scope import Scope

type _Keys = Callable[[int], Sequence[Node]]

_COMPARISON = 3e-6
"""The work of comparing a column of a row with that of a key."""


def _both(one: _Keys, other: _Keys, column: int) -> list[Node]:
    return [*one(column), *other(column)]


class SymbolicGrounder(CellGrounder):
    """One state. It begins with the rigid symbols; see `updated` and `arbitrary` for the others.

    A parameter of the spec that the scope leaves out is an unknown. `unknowns` are the free
    integers of the state. Grounding raises `OutOfTime` after `deadline()`.
    """

    def __init__(self, model: Model, scope: Scope, deadline: Callable[[], Deadline]) -> None:
        super().__init__(model, scope, deadline)
        self.unknowns: list[Node] = []
        self._stored: dict[Symbol, dict[PlaceRow, Cell]] = {}  # free cells that involve integers
        self._defaults: dict[Symbol, dict[PlaceRow, Cell]] = {}  # of rigid keyed functions
        self.is_arbitrary = False
        given = dict(scope.parameters)
        rigid = [s for s in model.symbols if not s.mutable and self.is_computed(s)]
        for symbol in rigid:
            if symbol.kind == "parameter" and symbol.declared in given:
                self._stored[symbol] = {(): self.circuit.number(given[symbol.declared])}
                self.set_table(symbol, self._stored[symbol].__getitem__)
            else:
                self._add_free(symbol, partial(self._rigid_default, symbol))
        self.circuit.require(self.rigid_constraints)
        self.circuit.require([self.closed(axiom.formula)] for axiom in model.axioms)

    # --- states -------------------------------------------------------------------------------

    def alike(self) -> Self:
        """Return a grounder for another state in the same circuit, as yet with the same tables."""
        other = super().alike()
        other.keys, other.unknowns = dict(self.keys), list(self.unknowns)
        other._stored = dict(self._stored)
        return other

    def updated(self, updates: Iterable[tuple[Literal, Update]]) -> Self:
        """Return the state after those updates whose literals are true, one a symbol at most."""
        by_symbol: dict[Symbol, list[tuple[Literal, Update]]] = {}
        for taken, update in updates:
            by_symbol.setdefault(update.symbol, []).append((taken, update))
        after = self.alike()
        for symbol, cases in by_symbol.items():
            after.set_table(symbol, partial(self._new_cell, symbol, cases))
            after.keys[symbol] = cache(partial(self._new_keys, symbol, cases))
        return after

    def initial(self) -> Self:
        """Return the initial state."""
        return self.updated((TRUE_LITERAL, update) for update in self.model.initial)

    def arbitrary(self) -> Self:
        """Return any state in which each symbol differs from its initial value at few integers."""
        state, initial = self.alike(), self.initial()
        state.is_arbitrary = True
        mutable = [symbol for symbol in self.model.symbols if symbol.mutable]
        finite = [symbol for symbol in mutable if not self.is_computed(symbol)]
        for symbol in mutable:
            if symbol in finite:
                state.add(symbol)
            else:
                state._add_free(symbol, partial(initial.cell, symbol))
                state.keys[symbol] = partial(_both, state.keys[symbol], initial.keys[symbol])
        self.circuit.require(state.one_value_each(finite))
        shapes = []
        empty = {update.symbol for update in self.model.initial if update.value == FALSE}
        for symbol in (symbol for symbol in mutable if symbol.unique and symbol not in finite):
            if symbol in empty and sum(sort in self.computed for sort in symbol.arguments) > 1:
                self.circuit.require(state._one_row_per_key(symbol))
            else:
                shapes.append(uniqueness(symbol))
        paddings = (invariant.formula for invariant in padding_invariants(self.model))
        for formula in paddings:
            match formula:
                case Quantified(
                    variables=formals, body=Implies(left=Apply() as row, right=blank)
                ) if row.arguments == formals and row.symbol in empty and row.symbol not in finite:
                    self.circuit.require(state._of_each_row(row.symbol, formals, blank))
                case _ if any(map(self.is_computed, symbols_of(formula))):
                    shapes.append(formula)
        if self.model.clocks is not None:
            shapes += (formula for _, formula in self.model.clocks.invariants())
        # The layouts still name the tables that `prove.encoding.columns` has replaced.
        own = [formula for formula in shapes if {*self.model.symbols} >= {*symbols_of(formula)}]
        self.circuit.require([state.closed(formula)] for formula in own)
        return state

    def _of_each_row(
        self, symbol: Symbol, formals: Sequence[Var], formula: Term
    ) -> Iterator[list[Literal]]:
        """Yield clauses that all rows satisfy a formula; see `_one_row_per_key`."""
        for row, cell in self._stored[symbol].items():
            self.check_time()
            for formal, place in zip(formals, row, strict=True):
                self.bind(formal, place)
            yield [-plain(cell), plain(self.value(formula))]

    def _one_row_per_key(self, symbol: Symbol) -> Iterator[list[Literal]]:
        """Yield clauses for the `uniqueness` of a relation in which only free cells can be true.

        Their rows are distinct, so no two with the same key may be true. The formula itself would
        range over all combinations of the columns' values, twice.
        """
        sorts = symbol.arguments[: -symbol.unique]
        finite = [column for column, sort in enumerate(sorts) if sort not in self.computed]
        computed = [column for column, sort in enumerate(sorts) if sort in self.computed]
        groups: dict[PlaceRow, list[PlaceRow]] = {}
        cells = self._stored[symbol]
        for row in cells:
            groups.setdefault(tuple(row[column] for column in finite), []).append(row)
        for rows in groups.values():
            for one, other in combinations(rows, 2):
                self.check_time()
                apart = (-self.same(sorts[i], one[i], other[i]) for i in computed)
                yield [-plain(cells[one]), -plain(cells[other]), *apart]

    def _new_cell(
        self, symbol: Symbol, cases: Sequence[tuple[Literal, Update]], row: PlaceRow
    ) -> Cell:
        self.check_time()
        known = symbol in self.relations or symbol in self.functions
        cell = self.cell(symbol, row) if known else None
        for taken, update in cases:
            for formal, place in zip(update.formals, row, strict=True):
                self.bind(formal, place)
            new = self.value(update.value)
            if known and symbol.result in self.collections.sorts:
                new, fits = self.collections.shortened(symbol.result, new)
                self.circuit.limit(
                    "lists", self.collections.longest, self.circuit.disjunction((-taken, fits))
                )
            cell = new if cell is None else self.choose(symbol.result, taken, new, cell)
        assert cell is not None
        return cell

    def _new_keys(
        self, symbol: Symbol, cases: Sequence[tuple[Literal, Update]], column: int
    ) -> list[Node]:
        found = list(self.keys[symbol](column)) if symbol in self.keys else []
        initial = next((u.value for u in self.model.initial if u.symbol == symbol), None)
        for _, update in cases:
            domains = Domains(self, [update.value], [changes(update, initial)], update.formals)
            found += domains.of(update.formals[column])()
        return list(dict.fromkeys(found))

    # --- cells --------------------------------------------------------------------------------

    def cell(self, symbol: Symbol, row: PlaceRow) -> Cell:
        """Return the value of a symbol at a row."""
        return (self.relations if symbol.result == BOOL else self.functions)[symbol][row]

    def free_cells(self, symbol: Symbol) -> Mapping[PlaceRow, Cell]:
        """Return the free cells of a rigid symbol, or of any symbol in an `arbitrary` state."""
        if symbol in self._stored:
            return self._stored[symbol]
        return self.relations[symbol] if symbol.result == BOOL else self.functions[symbol]

    def _add_free(self, symbol: Symbol, default: Callable[[PlaceRow], Cell]) -> None:
        """Give a symbol free values at a few distinct unknown keys, and the default elsewhere."""
        circuit = self.circuit
        columns = [i for i, sort in enumerate(symbol.arguments) if sort in self.computed]
        sorts = [symbol.arguments[column] for column in columns]
        count = 1 + max((size for _, size in self.scope.sizes), default=2) if columns else 1
        keys = [tuple(plain(self.new_cell(sort)) for sort in sorts) for _ in range(count)]

        def matches(one: Iterable[Node], other: Iterable[Node]) -> Literal:
            return circuit.conjunction(map(self.same, sorts, one, other))

        def at(row: PlaceRow, key: Sequence[Node]) -> PlaceRow:
            put = dict(zip(columns, key, strict=True))
            return tuple(put.get(column, place) for column, place in enumerate(row))

        def compute(row: PlaceRow) -> Cell:
            if row in stored:
                return stored[row]
            spend(
                _COMPARISON * len(keys) * len(columns)
            )  # most make no new gate, which would count
            cell = default(row)
            for key in keys:
                here = matches(key, (row[column] for column in columns))
                cell = self.choose(symbol.result, here, stored[at(row, key)], cell)
            return cell

        circuit.require([-matches(one, other)] for one, other in combinations(keys, 2))
        stored = self._stored[symbol] = {}
        for row, key in product(self._finite_rows(symbol), keys):
            self.check_time()
            stored[at(row, key)] = self.new_cell(symbol.result)
        if columns and not symbol.mutable and symbol.result != BOOL:
            rows = self._finite_rows(symbol)
            self._defaults[symbol] = {row: self.new_cell(symbol.result) for row in rows}
        inside = self.collections.unknowns
        self.unknowns += [n for key in keys for some in map(inside, sorts, key) for n in some]
        for cell in (*stored.values(), *self._defaults.get(symbol, {}).values()):
            self.unknowns += inside(symbol.result, cell)
        self.set_table(symbol, compute)
        self.keys[symbol] = lambda column: [key[columns.index(column)] for key in keys]

    def _finite_rows(self, symbol: Symbol) -> Iterator[PlaceRow]:
        """Yield the rows of a symbol with 0 in the computed columns."""
        return product(
            *((0,) if sort in self.computed else self.places(sort) for sort in symbol.arguments)
        )

    def _rigid_default(self, symbol: Symbol, row: PlaceRow) -> Cell:
        if symbol.result == BOOL:
            return FALSE_LITERAL
        pairs = zip(symbol.arguments, row, strict=True)
        return self._defaults[symbol][tuple(0 if sort == INT else place for sort, place in pairs)]

    # --- back to structures -------------------------------------------------------------------

    def solution(self) -> Structure:
        """Return the circuit's last solution: this state if it is arbitrary, else the initial."""
        relations: dict[Symbol, frozenset[Row]] = {}
        functions: dict[Symbol, Mapping[Row, Value]] = {}
        carriers = with_ranges(self.model, {s: c for s, c in self.carriers.items() if s != BOOL})

        def read(symbol: Symbol, table: Mapping[Row, Value]) -> None:
            values = {**table, **dict(self._entries(symbol, self.free_cells(symbol), False))}
            if symbol.result == BOOL:
                relations[symbol] = frozenset(row for row, holds in values.items() if holds)
            else:
                functions[symbol] = canonical(symbol, values)

        for symbol in (s for s in self.model.symbols if not s.mutable):
            read(symbol, dict(self._entries(symbol, self._defaults.get(symbol, {}), True)))
        initial = initial_structure(self.model, Structure(carriers, relations, functions))
        if not self.is_arbitrary:
            return initial
        for symbol in (s for s in self.model.symbols if s.mutable):
            rows = dict.fromkeys(initial.relations.get(symbol, ()), True)
            read(symbol, initial.functions.get(symbol, rows))
        return Structure(carriers, relations, functions)

    def _entries(
        self, symbol: Symbol, cells: Mapping[PlaceRow, Cell], defaults: bool
    ) -> Iterator[tuple[Row, Value]]:
        def column(sort: Sort, place: Place) -> Value:
            if sort == INT:
                return OTHER if defaults else self.circuit.assignment[place]
            if sort in self.computed:
                return self.element(sort, place)
            return self.carriers[sort][place]

        for row, cell in cells.items():
            yield tuple(map(column, symbol.arguments, row)), self.element(symbol.result, cell)

    # --- terms --------------------------------------------------------------------------------

    def _formula(self, term: Term) -> Formula:
        if isinstance(term, Operation):
            return self._computed(term)
        if not isinstance(term, AtMost):
            return super()._formula(term)
        left, right = self._computed(term.left), self._computed(term.right)
        return lambda: self.circuit.at_most(left(), right())

    def _equality(self, left: Term, right: Term) -> Formula:
        if left.sort not in self.computed:
            return super()._equality(left, right)
        one, other = self._computed(left), self._computed(right)
        same = self.circuit.equal if left.sort == INT else partial(self.same, left.sort)
        return lambda: same(one(), other())

    def expression(self, term: Term) -> Expression:
        """Compile a term of any sort. The closure of an integer returns a node."""
        if term.sort in self.computed or (isinstance(term, Operation) and term.sort != BOOL):
            return self._computed(term)
        return super().expression(term)

    def _computed(self, term: Term) -> Callable[[], Any]:
        """Compile an operation, or a term of a computed sort. The closure returns a cell."""
        found = self._compiled.get(term)
        if found is None:
            found = self._compiled[term] = self._compile(term)
        return found

    def _compile(self, term: Term) -> Callable[[], Any]:
        circuit = self.circuit
        match term:
            case Var():
                return partial(self.value_of, term)
            case Number(value=value):
                return partial(circuit.number, value)
            case Arithmetic(operator=operator):
                left, right = self._computed(term.left), self._computed(term.right)
                return lambda: circuit.operation(operator, left(), right())
            case Ite():
                test = self.formula(term.condition)
                then, otherwise = self._computed(term.then), self._computed(term.otherwise)

                def select() -> Cell:
                    if (decided := test()) == FALSE_LITERAL:
                        return plain(otherwise())
                    if decided == TRUE_LITERAL:
                        return plain(then())
                    return self.choose(term.sort, decided, then(), otherwise())

                return select
            case Apply(symbol=symbol):
                table, parts = self.functions[symbol], [*map(self.expression, term.arguments)]

                def read() -> Cell:
                    (last, _), *others = cases_of([part() for part in parts])
                    cell = table[last]
                    for row, why in others:
                        cell = self.choose(term.sort, circuit.conjunction(why), table[row], cell)
                    return cell

                return read
            case Operation(arguments=arguments):
                cells = [
                    (self.formula if a.sort == BOOL else self.expression)(a) for a in arguments
                ]

                def operate() -> Any:
                    self.check_time()
                    return self.collections.operation(term, [cell() for cell in cells])

                return self._remembered(self.free(term), operate)
            case Sum() | Join():
                return self._remembered(self.free(term), self._fold(term))
            case (
                Truth()
                | Element()
                | Equal()
                | AtMost()
                | Not()
                | And()
                | Or()
                | Implies()
                | Iff()
                | Quantified()
            ):
                raise TypeError(f"not an integer, list or map: {term}")
            case _:
                assert_never(term)

    def _fold(self, term: Sum | Join) -> Callable[[], int]:
        """Compile a sum or join, one variable after another; computed ones come last."""
        order = sorted(term.variables, key=lambda v: (v.sort in self.computed, v.sort == INT))
        variable, *others = order
        inner = type(term)(tuple(others), term.body) if others else term.body
        circuit, body, sort = self.circuit, self._computed(inner), variable.sort
        domain = Domains(self, [inner], [contributes(inner)]).of(variable)

        def run() -> int:
            places, saved, bodies = domain(), self.value_of(variable), []
            for place in places:
                self.bind(variable, place)
                bodies.append(body())
            self.bind(variable, saved)
            if isinstance(self.collections.sorts.get(term.sort), ListSort):
                return self.collections.joined(term.sort, [*zip(places, bodies, strict=True)])
            if isinstance(term, Join):
                return reduce(partial(self.collections.plus, term.sort), bodies, 0)
            for index, place in enumerate(places if sort in self.computed else ()):
                repeated = circuit.disjunction([self.same(sort, place, p) for p in places[:index]])
                bodies[index] = circuit.select(repeated, circuit.number(0), bodies[index])
            return circuit.total(bodies)

        return run

    def _domain(self, variable: Var, terms: Sequence[Term]) -> Callable[[], Sequence[Place]]:
        if variable.sort not in self.computed:
            return super()._domain(variable, terms)
        candidates = Domains(self, terms, terms).of(variable)
        return lambda: candidates() or [plain(self.blank(variable.sort))]
