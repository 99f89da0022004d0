"""Atoms compiled to the bytecode that table.c interprets, for given carrier sizes."""

from array import array
from collections.abc import Mapping, Sequence
from math import prod
from typing import assert_never

from accordant.inference.language import FORMALS, SLOTS, Atom, scoped
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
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
)

_ELEMENT, _VARIABLE, _SYMBOL, _EQUAL, _NOT, _AND, _OR, _IFF, _CHOICE, _ALL, _SOME = range(11)
"""The operations, as in table.c."""

LITERALS = VARIABLES = 64
"""The most literals and variables of a query: `PARTS` and `ELEMENTS` in table.c."""

_ATOMS, _COLUMNS = 1 << 16, 1 << 31
"""table.c numbers the atoms with a `uint16_t`, and their columns with an `int`."""

type AtomLiteral = tuple[int, tuple[int, ...], bool]
"""The number of an atom, the numbers of its variables, and its sign."""


class TooLarge(ValueError):
    """A query exceeds the fixed sizes of table.c, which does not check them itself."""


class Program:
    """The `code` of all terms, the `heads` of the atoms, and how many `columns` these have.

    `first`: where the rows of a symbol begin among all `cells`; a function has one for each value.
    `refused`: the numbers of the atoms that have too many variables or columns for table.c.
    """

    def __init__(self, model: Model, atoms: Sequence[Atom], sizes: Mapping[Sort, int]) -> None:
        self.code, self.cells = array("i"), 0
        self.first: dict[Symbol, int] = {}
        for symbol in model.symbols:
            self.first[symbol] = self.cells
            values = 1 if symbol.result == BOOL else sizes[symbol.result]
            self.cells += values * prod(sizes[sort] for sort in symbol.arguments)
        self._sizes = sizes
        self._enums = model.enums
        self._atoms: list[tuple[Atom, int]] = []
        self.refused: set[int] = set()
        self._slots: dict[Var, int] = {}
        self._terms: dict[Term, int] = {}
        self._source, self.heads, self.columns = atoms, array("i"), 0
        self.update()

    def update(self) -> int:
        """Write the atoms that were added to the sequence since; return how many there are."""
        for atom in self._source[len(self._atoms) :]:
            self._slots = {formal: slot for slot, formal in enumerate(atom.formals)}
            self._terms = {}
            term, row = self._term(scoped(atom.term)), [self._sizes[v.sort] for v in atom.formals]
            is_wide = len(row) > FORMALS or len(self._slots) > SLOTS
            if is_wide or self.columns + prod(row) >= _COLUMNS:
                self.refused.add(len(self._atoms))
                row = []  # it keeps its number, so that later atoms are usable
            self._atoms.append((atom, term))
            self.heads.extend((term, len(row), self.columns, *row, *[0] * (FORMALS - len(row))))
            self.columns += prod(row)
        return len(self._atoms)

    def check(self, literals: Sequence[AtomLiteral]) -> None:
        """Raise `TooLarge` unless table.c can evaluate a query on atoms that have been written."""
        if len(literals) > LITERALS or any(
            atom >= _ATOMS or atom in self.refused or max(row, default=0) >= VARIABLES
            for atom, row, _ in literals
        ):
            raise TooLarge("a query has too many literals, variables or columns for a truth table")

    def heads_for(self, sizes: Mapping[Sort, int], count: int) -> tuple[array[int], int]:
        """Return the heads of the first atoms for smaller `sizes`, and their number of columns."""
        heads, columns = array("i"), 0
        for atom, term in self._atoms[:count]:
            row = [sizes[formal.sort] for formal in atom.formals]
            heads.extend((term, len(row), columns, *row, *[0] * (FORMALS - len(row))))
            columns += prod(row)
        heads.extend((0, 0, columns, *[0] * FORMALS))
        return heads, columns

    def _slot(self, variable: Var) -> int:
        return self._slots.setdefault(variable, len(self._slots))

    def _put(self, *numbers: int) -> int:
        self.code.extend(numbers)
        return len(self.code) - len(numbers)

    def _term(self, term: Term) -> int:
        found = self._terms.get(term)
        if found is None:
            found = self._terms[term] = self._new(term)
        return found

    def _new(self, term: Term) -> int:
        """Write a term after its operands, and return its address."""
        part, sizes = self._term, self._sizes
        match term:
            case Truth(value=value):
                return self._put(_AND if value else _OR, 0)
            case Element(name=name, sort=sort):
                return self._put(_ELEMENT, self._enums[sort].index(name))
            case Var():
                return self._put(_VARIABLE, self._slot(term))
            case Apply(symbol=symbol, arguments=arguments):
                return self._put(*self._symbol(symbol, [part(a) for a in arguments], sizes))
            case Equal(left=left, right=right):
                return self._put(_EQUAL, sizes[left.sort], part(left), part(right))
            case Not(operand=operand):
                return self._put(_NOT, part(operand))
            case And(operands=operands):
                return self._put(_AND, len(operands), *[part(operand) for operand in operands])
            case Or(operands=operands):
                return self._put(_OR, len(operands), *[part(operand) for operand in operands])
            case Implies(left=left, right=right):
                return self._put(_OR, 2, self._put(_NOT, part(left)), part(right))
            case Iff(left=left, right=right):
                return self._put(_IFF, part(left), part(right))
            case Ite(condition=condition, then=then, otherwise=otherwise):
                return self._put(_CHOICE, part(condition), part(then), part(otherwise))
            case Quantified(kind=kind, variables=variables, body=body):
                bound = [n for v in variables for n in (self._slot(v), sizes[v.sort])]
                operation = _ALL if kind == "forall" else _SOME
                return self._put(operation, part(body), len(variables), *bound)
            case Number() | Arithmetic() | AtMost() | Sum() | Operation() | Join():
                raise ValueError("a table of bits has no integers, lists or maps")
        assert_never(term)

    def _symbol(
        self, symbol: Symbol, arguments: Sequence[int], sizes: Mapping[Sort, int]
    ) -> list[int]:
        row = [sizes[sort] for sort in symbol.arguments]
        values = 0 if symbol.result == BOOL else sizes[symbol.result]
        numbers = [_SYMBOL, self.first[symbol], values, len(row)]
        for i, argument in enumerate(arguments):
            numbers += [prod(row[i + 1 :]), row[i], argument]
        return numbers
