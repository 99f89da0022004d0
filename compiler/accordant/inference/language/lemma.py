"""Lemmas: universally quantified clauses, stored as the literals that never all hold."""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import combinations

from msgspec import Struct
from msgspec.structs import replace

from accordant.inference.language.atom import (
    Atom,
    Kind,
    canonicalize,
    formals_for,
    needs_witness,
    positive,
)
from accordant.inference.language.facts import Facts, idle
from accordant.model.formulas.forms import numbered, rename
from accordant.model.term import (
    Not,
    Quantified,
    Sort,
    Term,
    Var,
    conjunction,
    forall,
    negation,
)
from accordant.modelcheck.circuits import conjuncts

_PLACES = 5
"""The most occurrences of a variable for which `looser` renames several at once."""


class Part(Struct, frozen=True):
    """A literal: an atom, the numbers of the variables that it is applied to, and its sign."""

    atom: Atom
    row: tuple[int, ...]
    truth: bool

    @staticmethod
    def of(variables: Sequence[Var], literal: Term, cost: int = 0, kind: Kind = "whole") -> Part:
        """Return a literal over some of a lemma's `variables`, with a new atom."""
        row, term = canonicalize(variables, positive(literal))
        atom = Atom(formals_for(variable.sort for variable in row), term, cost, kind)
        return Part(atom, tuple(map(variables.index, row)), not isinstance(literal, Not))


class Lemma(Struct, frozen=True, cache_hash=True, dict=True):
    """`forall variables of these sorts: not (all parts hold)`."""

    sorts: tuple[Sort, ...]
    parts: tuple[Part, ...]

    @staticmethod
    def of(
        facts: Facts, numbers: Collection[int], truth: Sequence[int] | Mapping[int, int]
    ) -> Lemma:
        """Return the lemma that excludes some facts, as in `truth`, and their side conditions."""
        held = {given: True for n in numbers for given in facts.given.get(n, ())}
        held.update((n, bool(truth[n])) for n in numbers)
        chosen = [(facts.facts[n], holds) for n, holds in held.items()]
        chosen.sort(key=lambda pair: (pair[0].atom, not pair[1], pair[0].row))
        elements = dict.fromkeys(element for fact, _ in chosen for element in fact.row)
        variable = {element: number for number, element in enumerate(elements)}
        return Lemma(
            tuple(facts.elements[element][0] for element in elements),
            tuple(
                Part(facts.atoms[fact.atom], tuple(variable[e] for e in fact.row), held)
                for fact, held in chosen
            ),
        )

    @staticmethod
    def saying(formula: Term) -> Lemma:
        """Return a closed formula as a lemma, with new atoms for its subformulas."""
        variables: list[Var] = []
        parts: list[Part] = []
        waiting = [negation(rename(formula, numbered("v"), {}))]
        while waiting:
            for term in conjuncts(waiting.pop()):
                inner, truth = positive(term), not isinstance(term, Not)
                if isinstance(inner, Quantified) and (inner.kind == "exists") == truth:
                    variables += inner.variables
                    waiting.append(inner.body if truth else negation(inner.body))
                else:
                    parts.append(Part.of(variables, term))
        return Lemma.numbered([variable.sort for variable in variables], parts)

    @staticmethod
    def numbered(sorts: Sequence[Sort], parts: Sequence[Part]) -> Lemma:
        """Return a lemma whose variables are numbered in the order in which they come."""
        order = dict.fromkeys(i for part in parts for i in part.row)
        number = {old: new for new, old in enumerate(order)}
        return Lemma(
            tuple(sorts[old] for old in order),
            tuple(Part(p.atom, tuple(number[i] for i in p.row), p.truth) for p in parts),
        )

    def looser(self, alone: Collection[Sort]) -> Iterator[Lemma]:
        """Yield stronger lemmas, with a new variable for some occurrences of an old one.

        That two fields of `sent M(e, f, e)` are equal is usually an accident of the counterexample.
        Sorts that are `alone` keep their single variable.
        """
        places: dict[int, list[tuple[int, int]]] = {}
        fixed = {i for part in self.parts if part.atom.rigid for i in part.row}
        for number, part in enumerate(self.parts):
            if not part.atom.rigid:
                for place, variable in enumerate(part.row):
                    places.setdefault(variable, []).append((number, place))
        for variable, where in places.items():
            if self.sorts[variable] in alone:
                continue
            # The variable keeps its first place, or how it compares with others.
            movable = where if variable in fixed else where[1:]
            for count in range(1, len(movable) + 1 if len(where) <= _PLACES else 2):
                for chosen in combinations(movable, count):
                    yield self._with_another(variable, chosen)

    def _with_another(self, variable: int, places: Collection[tuple[int, int]]) -> Lemma:
        """Return the lemma with a new variable at some occurrences of one."""
        parts = [
            Part(
                part.atom,
                tuple(
                    len(self.sorts) if (number, place) in places else old
                    for place, old in enumerate(part.row)
                ),
                part.truth,
            )
            for number, part in enumerate(self.parts)
        ]
        return Lemma.numbered((*self.sorts, self.sorts[variable]), parts)

    def rewritten(self, change: Callable[[Term], Term]) -> Lemma:
        """Return the lemma with the formula of each atom changed."""
        parts = (
            Part(replace(part.atom, term=change(part.atom.term)), part.row, part.truth)
            for part in self.parts
        )
        return Lemma(self.sorts, tuple(parts))

    def has_idle(self) -> bool:
        """Whether a variable is only compared with others; see `facts.idle`."""
        said = ((part.atom, part.row, part.truth) for part in self.parts)
        return idle(said) is not None

    @cached_property
    def existential(self) -> bool:
        """Whether it says that something exists."""
        return any(needs_witness(part.atom.term, part.truth) for part in self.parts)

    @cached_property
    def price(self) -> int:
        """The total cost of its literals and variables."""
        return sum(p.atom.cost + p.atom.neg_cost * (not p.truth) for p in self.parts) + len(
            self.sorts
        )

    @property
    def variables(self) -> tuple[Var, ...]:
        """The variables, each with a name of its own."""
        return tuple(Var(f"v{number}", sort) for number, sort in enumerate(self.sorts))

    @property
    def literals(self) -> tuple[Term, ...]:
        """The parts as formulas over the variables."""
        variables = self.variables
        terms = [(part.atom.at([variables[i] for i in part.row]), part) for part in self.parts]
        return tuple(term if part.truth else negation(term) for term, part in terms)

    @property
    def formula(self) -> Term:
        """The lemma as a closed formula."""
        return forall(self.variables, negation(conjunction(self.literals)))
