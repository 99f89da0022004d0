"""Facts, or ground atoms: every atom applied to every tuple of elements of the small instance.

A counterexample to induction is a state of that instance. A set of its facts becomes a lemma when
each element is replaced by a variable.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import product
from typing import NamedTuple

from accordant.inference.language.atom import Atom, byzantine_nodes
from accordant.model.system import Model
from accordant.model.term import Apply, Not, Sort

type Element = tuple[Sort, int]


class Fact(NamedTuple):
    """An atom applied to elements, all given by their numbers."""

    atom: int
    row: tuple[int, ...]


@dataclass(frozen=True)
class Facts:
    """All facts of an instance, in the order of the columns of a table of its states."""

    atoms: tuple[Atom, ...]
    elements: tuple[Element, ...]
    facts: tuple[Fact, ...] = field(repr=False)
    empty: tuple[int, ...] = field(repr=False)
    """Facts that duplicate another, or whose value is the same in every state."""
    given: Mapping[int, tuple[int, ...]] = field(repr=False)
    """The side conditions of each fact: that the nodes whose state it reads are correct."""

    @staticmethod
    def of(model: Model, atoms: Sequence[Atom], sizes: Mapping[Sort, int]) -> Facts:
        """Return the facts of an instance with carriers of these sizes."""
        sorts = sorted({formal.sort for atom in atoms for formal in atom.formals}, key=str)
        elements = tuple((sort, place) for sort in sorts for place in range(sizes[sort]))
        numbers = {s: [i for i, (sort, _) in enumerate(elements) if sort == s] for s in sorts}
        facts = tuple(
            Fact(index, row)
            for index, atom in enumerate(atoms)
            for row in product(*(numbers[formal.sort] for formal in atom.formals))
        )
        return Facts(
            tuple(atoms),
            elements,
            facts,
            tuple(i for i, (atom, row) in enumerate(facts) if _is_empty(atoms[atom], row)),
            _given(model, atoms, facts) if model.byzantine else {},
        )


def _given(
    model: Model, atoms: Sequence[Atom], facts: Sequence[Fact]
) -> dict[int, tuple[int, ...]]:
    """Map each fact about possibly Byzantine nodes to the facts that these are correct."""
    saying = {
        number
        for number, atom in enumerate(atoms)
        if any(atom.term == Not(Apply(b.faulty, atom.formals)) for b in model.byzantine)
    }
    correct = {row[0]: i for i, (atom, row) in enumerate(facts) if atom in saying}
    places = [
        [k for k, v in enumerate(a.formals) if v in byzantine_nodes(model, a.term)] for a in atoms
    ]
    return {
        i: tuple(correct[row[k]] for k in places[atom])
        for i, (atom, row) in enumerate(facts)
        if places[atom]
    }


def _is_empty(atom: Atom, row: tuple[int, ...]) -> bool:
    if atom.kind == "equal":
        return row[0] >= row[1]
    return atom.kind in ("order", "tie") and len(row) == 2 and row[0] == row[1]


def idle(literals: Iterable[tuple[Atom, Sequence[int], bool]]) -> int | None:
    """Return an element that the literals (atom, elements, truth) only compare with others.

    Every large enough instance has such an element, so it explains nothing. An element does count
    if it is in a tie and in one more literal, as when two ballots have the same owner.
    """
    times: Counter[int] = Counter()
    pinned: set[int] = set()
    tied: set[int] = set()
    for atom, row, truth in literals:
        times.update({*row})
        pinned.update(row[place] for place in atom.pins(truth))
        tied.update(row[place] for place in atom.ties if truth)
    return next((e for e in times if e not in pinned and (e not in tied or times[e] < 2)), None)
