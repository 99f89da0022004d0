"""Explanations: the cheapest facts of a state that no sample satisfies together.

This is an implicit hitting set problem. Each sample that satisfies the current guess adds a set:
the facts in which it differs from the state. explain.c solves it, or without C the MaxSAT solver
RC2.
"""

import ctypes
import random
from abc import ABC, abstractmethod
from array import array
from collections.abc import Sequence
from copy import copy
from dataclasses import dataclass
from typing import Final

lazy from pysat.examples.rc2 import RC2
lazy from pysat.formula import WCNF

from accordant.inference.language import NEVER as NEVER
from accordant.inference.language import Facts, idle
from accordant.inference.sampling import CompiledTable, PlainTable, Table, library, packed

_ELEMENT = 2
"""The cost of each element that an explanation mentions."""

_EFFORT = 20_000_000
"""The most facts that the search for a hitting set may try."""

_OTHERS = 12
"""The most alternatives that `instead` returns."""

ELEMENTS: Final = 64
"""The most elements that facts can mention: C has a bit for each."""

ANY_COST: Final = 1 << 30
_LITERALS, _TOO_MANY = 12, 2
"""As in explain.c."""


@dataclass(frozen=True, slots=True)
class Explanation:
    """Facts, by number, that all hold in the state to be explained and in no sample."""

    facts: tuple[int, ...]
    price: int


class Finder(ABC):
    """Finds explanations in one instance. `gave_up`: the last search hit its effort limit."""

    gave_up = False

    def __init__(self, facts: Facts, seed: int) -> None:
        self.facts = facts
        self._rng = random.Random(seed)

    def another(self) -> Finder:
        """Return an independent finder for the same facts."""
        return copy(self)

    @abstractmethod
    def ask(self, truth: bytes, cost: array[int]) -> None:
        """Start on a new state, given the truth value and the cost of each fact."""

    @abstractmethod
    def ban(self, fact: int) -> None:
        """Explain this state without a fact from now on."""

    @abstractmethod
    def next(
        self, tables: Sequence[Table], most: int = ANY_COST, patience: float = 1
    ) -> Explanation | None:
        """Return the cheapest explanation below `most` that none of the tables refutes.

        `patience`: how many times the usual effort to make.
        """

    def instead(self, tables: Sequence[Table], fact: int, more: int) -> list[int]:
        """Return replacements for a fact of the last explanation that cost at most `more` extra.

        Without C this would take too long, and none are returned.
        """
        return []

    def cheapened(self, tables: Sequence[Table], found: Explanation) -> Explanation:
        """Return an explanation with some facts replaced by cheaper ones; unchanged without C."""
        return found


def finder(facts: Facts, seed: int) -> Finder:
    """Return a finder: the compiled one if there is a C compiler."""
    compiled = library()
    return _PlainFinder(facts, seed) if compiled is None else _CompiledFinder(facts, seed, compiled)


class _CompiledFinder(Finder):
    """Finds explanations with explain.c."""

    def __init__(self, facts: Facts, seed: int, compiled: ctypes.CDLL) -> None:
        super().__init__(facts, seed)
        self._library = compiled
        self._finder: int | None = None
        self._parts = b"".join([packed(atom, row, True) for atom, row in facts.facts])
        ordered = {atom.formals[0].sort for atom in facts.atoms if atom.kind == "order"}
        sorts = [sort for sort, _ in facts.elements]
        alike = (
            sum((s == t and s not in ordered) << i for i, t in enumerate(sorts)) for s in sorts
        )
        self._alike = array("Q", alike).tobytes()
        self._changes = bytes(not atom.rigid for atom in facts.atoms)
        self._pins = bytes(
            sum(1 << place for place in places)
            for atom in facts.atoms
            for places in (atom.pins(False), atom.pins(True), atom.ties)
        )

    def another(self) -> Finder:
        other = copy(self)
        other._finder = None
        return other

    def __del__(self) -> None:
        self._close()

    def _close(self) -> None:
        opened, self._finder = self._finder, None
        if opened is not None:
            self._library.close_finder(opened)

    def ask(self, truth: bytes, cost: array[int]) -> None:
        self._close()
        self._finder = self._library.open_finder(
            len(truth),
            self._parts,
            truth,
            cost.tobytes(),
            self._changes,
            self._pins,
            self._alike,
            len(self.facts.elements),
            self._rng.getrandbits(64),
        )

    def ban(self, fact: int) -> None:
        self._library.ban(self._finder, fact)

    def next(
        self, tables: Sequence[Table], most: int = ANY_COST, patience: float = 1
    ) -> Explanation | None:
        given, guess = _addresses(tables), (ctypes.c_int * (2 + _LITERALS))()
        effort = int(patience * _EFFORT)
        answer = self._library.explain(self._finder, given, len(given), most, effort, guess)
        self.gave_up = answer == _TOO_MANY
        count, price, *found = guess
        return Explanation(tuple(sorted(found[:count])), price) if count else None

    def instead(self, tables: Sequence[Table], fact: int, more: int) -> list[int]:
        given, found = _addresses(tables), (ctypes.c_int * _OTHERS)()
        count = self._library.instead(self._finder, given, len(given), fact, more, found, _OTHERS)
        return [*found][:count]

    def cheapened(self, tables: Sequence[Table], found: Explanation) -> Explanation:
        given = _addresses(tables)
        guess = (ctypes.c_int * (2 + _LITERALS))(len(found.facts), found.price, *found.facts)
        self._library.cheapen(self._finder, given, len(given), _EFFORT, guess)
        count, price, *facts = guess
        return Explanation(tuple(sorted(facts[:count])), price)


def _addresses(tables: Sequence[Table]) -> ctypes.Array[ctypes.c_void_p]:
    opened = [table.address for table in tables if isinstance(table, CompiledTable)]
    return (ctypes.c_void_p * len(opened))(*opened)


class _PlainFinder(Finder):
    """Finds explanations without C."""

    def ask(self, truth: bytes, cost: array[int]) -> None:
        facts = self.facts
        self._truth = truth
        self._cost = {fact: price + _ELEMENT for fact, price in enumerate(cost) if price < NEVER}
        self._rows = [[i for i in self._cost if not facts.atoms[facts.facts[i].atom].rigid]]

    def ban(self, fact: int) -> None:
        self._cost.pop(fact, None)

    def next(
        self, tables: Sequence[Table], most: int = ANY_COST, patience: float = 1
    ) -> Explanation | None:
        soft = WCNF()  # a fact is the variable with the next number
        for fact, price in self._cost.items():
            soft.append([-fact - 1], weight=price)
        clauses = [[fact + 1 for fact in row if fact in self._cost] for row in self._rows]
        self.gave_up = False
        with RC2(soft) as solver:
            for _ in range(int(patience * _EFFORT) // (200 * len(self._cost) + 1) + 1):
                for clause in clauses:
                    solver.add_clause(clause)
                model = solver.compute() if all(clauses) else None
                if model is None or solver.cost >= most:
                    return None
                guess = [x - 1 for x in model if x - 1 in self._cost]
                violated = self._violated_clause(tables, guess)
                if violated is None:
                    return Explanation(tuple(guess), solver.cost)
                clauses = [violated]
        self.gave_up = True
        return None

    def _violated_clause(self, tables: Sequence[Table], guess: Sequence[int]) -> list[int] | None:
        """Return a clause that every explanation meets and a guess does not; None if it is one."""
        facts = self.facts
        literals = [(*facts.facts[n], bool(self._truth[n])) for n in guess]
        unpinned = idle(((facts.atoms[atom], row, truth) for atom, row, truth in literals))
        if unpinned is not None:
            about = [n for n in self._cost if unpinned in facts.facts[n].row]
            return [-n - 1 if n in guess else n + 1 for n in about]
        for table in tables:
            assert isinstance(table, PlainTable)
            for places, states in table.matches(literals):
                rows = (self._nearest(table, places, states) for _ in range(4))
                self._rows.append(min(rows, key=len))
                return [fact + 1 for fact in self._rows[-1]]
        return None

    def _nearest(self, table: PlainTable, places: dict[int, int], states: int) -> list[int]:
        """Return the facts that differ in one of some states, greedily chosen to have few."""
        given = [
            places.get(element, self._rng.randrange(table.sizes[sort]))
            for element, (sort, _) in enumerate(self.facts.elements)
        ]
        differing = []
        for number in sorted(self._cost, key=self._cost.__getitem__):
            atom, row = self.facts.facts[number]
            column = table.column(atom, [given[element] for element in row])
            fewer = states & (column if self._truth[number] else ~column)
            if fewer:
                states = fewer
            else:
                differing.append(number)
        return differing
