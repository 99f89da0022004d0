"""Why a state can't be reached: the cheapest facts of it that are never together.

The question is one of implicit hitting sets. A guess is held against the samples; a state in which
all of its facts hold, for some choice of elements, says which facts the next guess may choose from.
explain.c does it. Where there is no C compiler it is done here, more slowly.
"""

from __future__ import annotations

import ctypes
import random
from abc import ABC, abstractmethod
from array import array
from collections.abc import Sequence
from copy import copy
from dataclasses import dataclass
from typing import Final

from accordant.inference.atoms.atom import NEVER as NEVER
from accordant.inference.atoms.facts import Facts, idle
from accordant.inference.sampling.table import CompiledTable, PlainTable, Table, library, packed

_ELEMENT = 2
"""What it costs to speak of one more element."""

_EFFORT = 20_000_000
"""Facts that the search for a hitting set may try."""

_OTHERS = 12
"""Facts at most that are named in place of one."""

ANY_COST: Final = 1 << 30
_LITERALS, _TOO_MANY = 12, 2
"""As in explain.c."""


@dataclass(frozen=True, slots=True)
class Explanation:
    """Facts, by number, that are together in the state to be explained and in no sampled one."""

    facts: tuple[int, ...]
    price: int


class Finder(ABC):
    """Finds explanations in the facts of one instance.

    `gave_up`: whether there may be one for the last question that would take too long to find.
    """

    gave_up = False

    def __init__(self, facts: Facts, seed: int) -> None:
        self.facts = facts
        self._chance = random.Random(seed)

    def another(self) -> Finder:
        """Return a finder of the same facts, to be asked beside this one."""
        return copy(self)

    @abstractmethod
    def ask(self, truth: bytes, cost: array[int]) -> None:
        """Begin with another state: of each fact whether it holds there, and what it costs."""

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
        """Return some facts that do as well in place of one of the last explanation.

        They cost so much `more` at most. Without C it takes too long to find any.
        """
        return []

    def cheapened(self, tables: Sequence[Table], found: Explanation) -> Explanation:
        """Return an explanation from other costs, with cheaper facts in place of a few of its own.

        Without C it stays as it is.
        """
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
        self._parts = b"".join([packed(word, row, True) for word, row in facts.facts])
        ordered = {word.formals[0].sort for word in facts.words if word.kind == "order"}
        sorts = [sort for sort, _ in facts.elements]
        alike = (
            sum((s == t and s not in ordered) << i for i, t in enumerate(sorts)) for s in sorts
        )
        self._alike = array("Q", alike).tobytes()
        self._changes = bytes(not word.rigid for word in facts.words)
        self._pins = bytes(
            sum(1 << place for place in places)
            for word in facts.words
            for places in (word.pins(False), word.pins(True), word.ties)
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
            self._chance.getrandbits(64),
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
        self._rows = [[i for i in self._cost if not facts.words[facts.facts[i].word].rigid]]

    def ban(self, fact: int) -> None:
        self._cost.pop(fact, None)

    def next(
        self, tables: Sequence[Table], most: int = ANY_COST, patience: float = 1
    ) -> Explanation | None:
        from pysat.examples.rc2 import RC2
        from pysat.formula import WCNF

        wishes = WCNF()  # a fact is the variable with the next number
        for fact, price in self._cost.items():
            wishes.append([-fact - 1], weight=price)
        clauses = [[fact + 1 for fact in row if fact in self._cost] for row in self._rows]
        self.gave_up = False
        with RC2(wishes) as solver:
            for _ in range(int(patience * _EFFORT) // (200 * len(self._cost) + 1) + 1):
                for clause in clauses:
                    solver.add_clause(clause)
                model = solver.compute() if all(clauses) else None
                if model is None or solver.cost >= most:
                    return None
                guess = [x - 1 for x in model if x - 1 in self._cost]
                objection = self._objection(tables, guess)
                if objection is None:
                    return Explanation(tuple(guess), solver.cost)
                clauses = [objection]
        self.gave_up = True
        return None

    def _objection(self, tables: Sequence[Table], guess: Sequence[int]) -> list[int] | None:
        """Return a clause that every explanation meets and a guess does not; None if it is one."""
        facts = self.facts
        said = [(*facts.facts[n], bool(self._truth[n])) for n in guess]
        lonely = idle(((facts.words[word], row, truth) for word, row, truth in said))
        if lonely is not None:
            about = [n for n in self._cost if lonely in facts.facts[n].row]
            return [-n - 1 if n in guess else n + 1 for n in about]
        for table in tables:
            assert isinstance(table, PlainTable)
            for places, states in table.matches(said):
                rows = (self._nearest(table, places, states) for _ in range(4))
                self._rows.append(min(rows, key=len))
                return [fact + 1 for fact in self._rows[-1]]
        return None

    def _nearest(self, table: PlainTable, places: dict[int, int], states: int) -> list[int]:
        """Return what differs in one of some states that differs in little."""
        given = [
            places.get(element, self._chance.randrange(table.sizes[sort]))
            for element, (sort, _) in enumerate(self.facts.elements)
        ]
        differing = []
        for number in sorted(self._cost, key=self._cost.__getitem__):
            word, row = self.facts.facts[number]
            column = table.column(word, [given[element] for element in row])
            fewer = states & (column if self._truth[number] else ~column)
            if fewer:
                states = fewer
            else:
                differing.append(number)
        return differing
