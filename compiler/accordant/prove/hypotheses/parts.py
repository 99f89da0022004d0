"""Splits the theory of a spec with many independent operations into small parts.

An attempt takes time in proportion to its theory, and the number of obligations grows with the
theory too. So an obligation is first tried with only the parts that it mentions. That is sound,
since a proof from fewer hypotheses is a proof. Symbols and enums are left out only if neither the
task nor a remaining hypothesis has them, so every formula keeps its meaning.

Hypotheses are in one part if they share a symbol, unless that symbol is common to many. This is
the idea of SInE (Hoder and Voronkov, Sine Qua Non for Large Theory Reasoning, 2011).

Needed by `MANY_SUMS` in tests/prove/test_parts.py.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

from accordant.model.term import BOOL, Join, Quantified, Sort, Sum, Symbol, Term, subterms
from accordant.prove.goals import Hypothesis, Task
from accordant.prove.obligations import Theory

_LARGE: Final = 64
"""A theory with fewer hypotheses is not split."""

_SHARE: Final = 1 / 8
"""The greatest share of the hypotheses in a part. A symbol that occurs in more is common."""


class Parts:
    """The parts of one theory. A theory that is small or tightly connected has none."""

    def __init__(self, theory: Theory) -> None:
        self._theory = theory
        self._hypotheses = (*theory.axioms, *theory.properties)
        self._parts: list[list[int]] = []  # positions among the hypotheses
        self._part_of: dict[Symbol, int] = {}
        self._shared: list[int] = []  # the hypotheses that have only common symbols
        if len(self._hypotheses) >= _LARGE:
            self._split(_SHARE * len(self._hypotheses))

    def _split(self, most: float) -> None:
        mentions: dict[Symbol, list[int]] = {}
        for position, hypothesis in enumerate(self._hypotheses):
            for symbol in hypothesis.symbols:
                mentions.setdefault(symbol, []).append(position)
        rare = {symbol: found for symbol, found in mentions.items() if len(found) <= most}
        placed: set[int] = set()
        for first, hypothesis in enumerate(self._hypotheses):
            if rare.keys().isdisjoint(hypothesis.symbols):
                self._shared.append(first)
            elif first not in placed:
                part = [first]
                placed.add(first)
                for position in part:
                    for symbol in self._hypotheses[position].symbols:
                        if symbol in rare and symbol not in self._part_of:
                            self._part_of[symbol] = len(self._parts)
                            new = [n for n in rare[symbol] if n not in placed]
                            part += new
                            placed.update(new)
                self._parts.append(part)
        if any(len(part) > most for part in (self._shared, *self._parts)):
            self._parts = []

    def theory_for(self, task: Task, has_collections: bool) -> Theory | None:
        """Return the parts that a task mentions; None unless they are few."""
        if not self._parts:
            return None
        parts = {self._part_of[symbol] for symbol in task.symbols if symbol in self._part_of}
        positions = sorted((*self._shared, *(n for part in parts for n in self._parts[part])))
        if len(positions) > len(self._hypotheses) / 2:
            return None
        theory = self._theory
        kept = [self._hypotheses[position] for position in positions]
        axioms = sum(position < len(theory.axioms) for position in positions)
        mentioned = task.symbols.union(*(hypothesis.symbols for hypothesis in kept))
        symbols = tuple(s for s in theory.symbols if s in mentioned or _gives_terms(s))
        members = theory.members
        if not has_collections:  # whose elements may be of any sort
            sorts = _sorts(task, kept, symbols)
            members = {sort: own for sort, own in members.items() if sort in sorts}
        return replace(
            theory,
            axioms=tuple(kept[:axioms]),
            properties=tuple(kept[axioms:]),
            symbols=symbols,
            members=members,
        )


def _gives_terms(symbol: Symbol) -> bool:
    """Whether an engine may use a symbol that no formula has, such as an order or a zero."""
    return not symbol.mutable and (bool(symbol.arguments) or symbol.result != BOOL)


def _sorts(task: Task, hypotheses: Sequence[Hypothesis], symbols: Iterable[Symbol]) -> set[Sort]:
    """Return the sorts that occur in a task, some hypotheses and some symbols."""
    formulas: tuple[Term, ...] = (*task.formulas, *(one.formula for one in hypotheses))
    found = {sort for symbol in symbols for sort in (*symbol.arguments, symbol.result)}
    for formula in formulas:
        for term in subterms(formula):
            found.add(term.sort)
            if isinstance(term, Quantified | Sum | Join):
                found.update(variable.sort for variable in term.variables)
    return found
