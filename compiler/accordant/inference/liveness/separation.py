"""Separation by implicit hitting sets: the fewest literals of a state that no sample satisfies.

A *row* has the truth of each atom for one value of the variables. The literals must differ from
every sampled row somewhere, so they are a hitting set. Rows join that problem as they are missed.
"""

from __future__ import annotations

from bisect import insort
from collections.abc import Iterator, Sequence
from functools import reduce
from operator import and_
from random import Random

from accordant.inference.liveness.instance import Instance, Values
from accordant.model.term import Term, Var, negation
from accordant.modelcheck.bmc.sat import TRUE_LITERAL

_NODES = 400
"""The size of the search for one hitting set."""


class Frame:
    """Some variables, the atoms over them, and the rows that these have in samples."""

    def __init__(
        self, instance: Instance, variables: Sequence[Var], atoms: Sequence[Term], samples: Values
    ) -> None:
        self.variables, self._atoms, self._gates = variables, atoms, instance.other_gates
        formulas = [instance.apart.formula(atom) for atom in atoms]
        rows = instance.bindings(variables, instance.apart)
        self._table = [[holds() for holds in formulas] for _ in rows]
        self._cone = self._gates.cone(literal for row in self._table for literal in row)
        self._samples = self._gates.evaluate((g for g in self._cone if g not in samples), samples)
        columns = zip(*self._table, strict=True)
        self._counts = [
            [sum(self._samples[sign * x].bit_count() for x in column) for sign in (-1, 1)]
            for column in columns
        ]
        self._seen = set[int]()
        self._least = dict[tuple[int, int], int]()  # how many literals it takes to exclude a row
        self._rng = Random(0)

    def rows(self, state: Values) -> list[tuple[int, int]]:
        """Return the rows of the first of some states, each with the atoms on which all agree."""
        self._gates.evaluate((gate for gate in self._cone if gate not in state), state)
        rows = dict.fromkeys(bytes(map(state.__getitem__, reversed(row))) for row in self._table)
        agree = bytes(b"01"[value in (0, state[TRUE_LITERAL])] for value in range(256))
        return [
            (int(b"0" + row.translate(b"01" * 128), 2), int(b"0" + row.translate(agree), 2))
            for row in rows
        ]

    def admit(self, state: Values) -> None:
        """Take a state as a further sample."""
        self._seen.update(row for row, _ in self.rows(state))

    def exclude(self, row: int, among: int, size: int) -> list[Term] | None:
        """Return up to `size` literals of a row, from `among`, that no sample satisfies."""
        if self._least.get((row & among, among), 0) > size:
            return None
        differences = sorted({(row ^ other) & among for other in self._seen}, key=int.bit_count)
        while (found := _hitting(differences, size, [_NODES])) is not None:
            if (other := self._nearest(row, among, found)) is None:
                atoms = ((self._atoms[n], row >> n & 1) for n in self._widened(row, among, found))
                return [atom if true else negation(atom) for atom, true in atoms]
            self._seen.add(other)
            insort(differences, (row ^ other) & among, key=int.bit_count)
        self._least[row & among, among] = size + 1 if differences[0] else len(self._atoms) + size
        return None

    def _widened(self, row: int, among: int, atoms: Sequence[int]) -> list[int]:
        """Replace each literal by the most frequent one that also does, to exclude more states."""
        for atom in atoms[:]:
            rest = [other for other in atoms if other != atom]
            mask = sum(1 << n for n in rest)
            common = reduce(and_, (d for x in self._seen if not (d := x ^ row) & mask), among)
            for n in sorted(_bits(common), key=lambda n: -self._counts[n][row >> n & 1]):
                if common >> n & 1:
                    if (other := self._nearest(row, common, [*rest, n])) is None:
                        atoms = [*rest, n]
                        break
                    self._seen.add(other)
                    common &= row ^ other
        return sorted(atoms)

    def _nearest(self, row: int, among: int, atoms: Sequence[int]) -> int | None:
        """Return a sampled row that agrees with a row on some atoms, and on many `among` others."""
        samples = self._samples
        for literals in self._rng.sample(self._table, len(self._table)):
            agree = (samples[literals[n] if row >> n & 1 else -literals[n]] for n in atoms)
            if states := reduce(and_, agree, samples[TRUE_LITERAL]):
                for n in _bits(among):
                    states = (
                        states & samples[literals[n] if row >> n & 1 else -literals[n]] or states
                    )
                state = states & -states
                return sum(1 << n for n, literal in enumerate(literals) if samples[literal] & state)
        return None


def _hitting(sets: Sequence[int], size: int, nodes: list[int]) -> list[int] | None:
    """Return at most `size` bits of which each set has one. The small sets come first."""
    if not sets:
        return []
    if size <= 1:
        return [next(_bits(common))] if size and (common := reduce(and_, sets)) else None
    union = disjoint = 0
    for one in sets:
        if not one & union:
            union, disjoint = union | one, disjoint + 1
    for bit in _bits(sets[0]) if disjoint <= size else ():
        nodes[0] -= 1
        if nodes[0] < 0:
            break
        mask = 1 << bit
        if (found := _hitting([x for x in sets if not x & mask], size - 1, nodes)) is not None:
            return [bit, *found]
        sets = [x & ~mask for x in sets]
    return None


def _bits(number: int) -> Iterator[int]:
    while number:
        yield (number & -number).bit_length() - 1
        number &= number - 1
