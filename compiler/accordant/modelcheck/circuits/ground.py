"""Grounding: the tables of a model's symbols in one scope, for the `Expander`."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from copy import copy
from itertools import combinations, product
from math import inf, prod
from typing import Self, assert_never

from accordant.finite.domains import Structure, Value, computed_sorts
from accordant.model.formulas.tags import paddings
from accordant.model.sorts import (
    EnumSort,
    IntegerSort,
    ListSort,
    MapSort,
    OpaqueSort,
    OrderedSort,
    QuorumSort,
    RoleSort,
    SetSort,
)
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    Sort,
    Symbol,
    Term,
    Var,
)
from accordant.modelcheck.circuits.expander import (
    Choice,
    Expander,
    Expression,
    Formula,
    Place,
    PlaceRow,
    conjuncts,
    disjuncts,
    equated,
)
from accordant.modelcheck.circuits.sat import FALSE_LITERAL, TRUE_LITERAL, Circuit, Literal
from accordant.modelcheck.sizes import (
    Scope,
    carriers,
    meets,
    most_faulty,
    quorum_pairs,
    quorum_sets,
)

__all__ = [
    "Choice",
    "Expander",
    "Expression",
    "Formula",
    "Grounder",
    "Place",
    "PlaceRow",
    "conjuncts",
    "disjuncts",
    "equated",
]


class Grounder(Expander):
    """Compiles terms of one model over the carriers of one scope into a Boolean circuit.

    All rigid symbols have their tables from the start. `rigid_constraints` say of the free ones
    that functions have one value, and that no more nodes are faulty than may be.
    """

    def __init__(self, model: Model, scope: Scope, circuit: Circuit | None = None) -> None:
        self.scope, self.computed = scope, computed_sorts(model)
        self.carriers = carriers(model, scope)
        sizes = {sort: len(carrier) for sort, carrier in self.carriers.items()}
        super().__init__(model, sizes, circuit or Circuit())
        self.rigid_constraints: list[list[Literal]] = []
        self._fix_rigid_symbols()

    # --- tables -------------------------------------------------------------------------

    def is_computed(self, symbol: Symbol) -> bool:
        """Whether a symbol has no finite table, since it involves integers, lists or maps."""
        return not self.computed.isdisjoint((*symbol.arguments, symbol.result))

    def rows(self, sorts: Sequence[Sort]) -> Iterator[PlaceRow]:
        """Yield all rows over `sorts`."""
        return product(*(self._ranges[sort] for sort in sorts))

    def places(self, sort: Sort) -> range:
        """Return the elements of `sort`."""
        return self._ranges[sort]

    def variables_of(self, symbol: Symbol) -> int:
        """Return how many variables the table of a symbol has."""
        sorts = symbol.arguments if symbol.result == BOOL else (*symbol.arguments, symbol.result)
        return prod(len(self._ranges[sort]) for sort in sorts)

    def new_relation(self, symbol: Symbol) -> dict[PlaceRow, Literal]:
        """Return a table with a new variable for every row of a relation."""
        return {row: self.circuit.variable() for row in self.rows(symbol.arguments)}

    def new_function(self, symbol: Symbol) -> dict[PlaceRow, Place | Choice]:
        """Return a table with new variables for every row of a function and every value."""
        values = self._ranges[symbol.result]
        return {
            row: tuple((value, self.circuit.variable()) for value in values)
            for row in self.rows(symbol.arguments)
        }

    def add(self, symbol: Symbol) -> None:
        """Give a symbol a table of new variables."""
        if symbol.result == BOOL:
            self.relations[symbol] = self.new_relation(symbol)
        else:
            self.functions[symbol] = self.new_function(symbol)

    def alike(self) -> Self:
        """Return a grounder for another state in the same circuit, as yet with the same tables."""
        other = copy(self)
        other.relations, other.functions = dict(self.relations), dict(self.functions)
        other._slots, other._values, other._compiled, other._memories = {}, [], {}, []
        return other

    def structure(self, true: Collection[Literal]) -> Structure:
        """Return the structure in which exactly the given variables are true."""
        carriers = self.carriers
        own = frozenset(self.model.symbols)

        def elements(sorts: tuple[Sort, ...], row: PlaceRow) -> tuple[Value, ...]:
            return tuple(carriers[sort][place] for sort, place in zip(sorts, row, strict=True))

        def value(symbol: Symbol, choice: Place | Choice) -> Value:
            if isinstance(choice, int):
                return carriers[symbol.result][choice]
            return next(carriers[symbol.result][p] for p, literal in choice if literal in true)

        return Structure(
            {sort: members for sort, members in carriers.items() if sort != BOOL},
            {
                symbol: frozenset(
                    elements(symbol.arguments, row)
                    for row, literal in table.items()
                    if literal == TRUE_LITERAL or literal in true
                )
                for symbol, table in self.relations.items()
                if symbol in own
            },
            {
                symbol: {
                    elements(symbol.arguments, row): value(symbol, choice)
                    for row, choice in table.items()
                }
                for symbol, table in self.functions.items()
                if symbol in own
            },
        )

    def one_value_each(self, symbols: Iterable[Symbol]) -> Iterator[list[Literal]]:
        """Yield the clauses that give a function one value, and a partial one at most.

        They also exclude the rows of tagged relations that stand for no value.
        """
        tagged = {symbol: (row, padded) for symbol, row, padded in paddings(self.model)}
        for symbol in symbols:
            if symbol in tagged:
                yield from self._only_rows(symbol, *tagged[symbol])
            if symbol.result != BOOL:
                yield from self.one_value(self.functions[symbol])
            elif symbol.unique:
                groups: dict[PlaceRow, list[Literal]] = {}
                for row, literal in self.relations[symbol].items():
                    groups.setdefault(row[: -symbol.unique], []).append(literal)
                for literals in groups.values():
                    for index, literal in enumerate(literals):
                        for other in literals[:index]:
                            yield [-literal, -other]

    def _only_rows(
        self, symbol: Symbol, columns: Sequence[Var], condition: Term
    ) -> Iterator[list[Literal]]:
        allowed = self.formula(condition)
        for row, literal in self.relations[symbol].items():
            for column, place in zip(columns, row, strict=True):
                self.bind(column, place)
            if allowed() == FALSE_LITERAL:
                yield [-literal]

    @staticmethod
    def one_value(table: dict[PlaceRow, Place | Choice]) -> Iterator[list[Literal]]:
        """Yield the clauses that say that a function has exactly one value at each row."""
        for value in table.values():
            if isinstance(value, int):
                continue
            literals = [literal for _, literal in value]
            yield literals
            for index, literal in enumerate(literals):
                for other in literals[:index]:
                    yield [-literal, -other]

    def _fix_rigid_symbols(self) -> None:
        for declaration in self.model.sorts:
            first = [declaration.blank]
            match declaration:
                case OrderedSort(sort=sort):
                    first.insert(0, declaration.zero)
                    for relation, gap in ((declaration.less, inf), (declaration.next, 1)):
                        if relation is not None:
                            self.relations[relation] = {
                                (a, b): TRUE_LITERAL if 0 < b - a <= gap else FALSE_LITERAL
                                for a, b in self.rows((sort, sort))
                            }
                case RoleSort():
                    first.insert(0, declaration.the)
                case OpaqueSort() | EnumSort() | QuorumSort() | SetSort() | IntegerSort():
                    pass
                case ListSort() | MapSort():
                    pass
                case _:
                    assert_never(declaration)
            self.functions.update((constant, {(): 0}) for constant in filter(None, first))
        if not self.scope.free_quorums:
            for quorum in self.model.quorums:
                sets = quorum_sets(quorum, self.scope)
                self.relations[quorum.member] = {
                    (node, place): TRUE_LITERAL if node in members else FALSE_LITERAL
                    for place, members in enumerate(sets)
                    for node in self._ranges[quorum.of]
                }
                if quorum.base is not None:
                    self.relations[quorum.base] = {
                        (node, place): TRUE_LITERAL if node in pair.base else FALSE_LITERAL
                        for place, pair in enumerate(quorum_pairs(quorum, self.scope))
                        for node in self._ranges[quorum.of]
                    }
                if quorum.met is not None:
                    self.relations[quorum.met] = {
                        (place,): TRUE_LITERAL
                        if meets(quorum, self.scope, len(members))
                        else FALSE_LITERAL
                        for place, members in enumerate(sets)
                    }
        fixed, owners = {*self.relations, *self.functions}, self.model.owners.values()
        for symbol in self.model.symbols:
            if symbol.mutable or symbol in fixed or self.is_computed(symbol):
                continue
            if symbol.result == BOOL:
                self.relations[symbol] = self.new_relation(symbol)
            else:
                table = self.new_function(symbol)
                if symbol in owners:  # zero belongs to the first node
                    table[(0,)] = 0
                self.functions[symbol] = table
                self.rigid_constraints.extend(self.one_value(table))
        if not self.scope.free_quorums:
            for byzantine in self.model.byzantine:
                faulty = self.relations[byzantine.faulty].values()
                too_many = combinations(faulty, most_faulty(byzantine, self.scope) + 1)
                self.rigid_constraints.extend([-one for one in chosen] for chosen in too_many)
