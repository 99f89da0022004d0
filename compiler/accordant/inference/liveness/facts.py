"""The steps of an unfinished liveness proof, and the lemmas that are conjectured for them.

A counterexample to an obligation is first taken to be unreachable: the shortest clause that all
samples satisfy and that excludes it becomes a lemma. Only the lemmas that the finished argument
needs are shown to be inductive, in the same way. If that fails, the state after the step becomes a
sample. This is ICE learning (Garg et al., CAV 2014).
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from accordant.inference.liveness.atoms import cost
from accordant.inference.liveness.instance import Instance, Values
from accordant.inference.liveness.separation import Frame
from accordant.model.formulas import forms
from accordant.model.term import (
    Not,
    Term,
    Var,
    conjunction,
    disjunction,
    forall,
    implication,
    negation,
)
from accordant.modelcheck.bmc.sat import Literal

INDUCTIVE, MEANWHILE, ALWAYS, LATER = range(4)
"""The ranks of the three kinds of lemma, which may use each other, and the first of other steps."""


class Query(NamedTuple):
    """An obligation: literals that must contradict the facts up to a rank."""

    literals: tuple[Literal, ...]
    rank: int


@dataclass(eq=False)
class Fact:
    """A step of a proof. It lets later ones assume `literal`."""

    kind: str
    variables: Sequence[Var]
    formula: Term
    rank: int
    literal: Literal
    queries: Sequence[Query]
    uses: set[Fact] | None = None


@dataclass
class Layer:
    """A kind of lemma: what its steps are `given`, and what holds in its `first` states."""

    kind: str
    given: tuple[Literal, ...]
    first: tuple[Literal, ...]
    frames: list[Frame] = field(default_factory=list)


class Facts:
    """The steps and lemmas conjectured so far. A lemma has at most `size` literals."""

    def __init__(
        self, instance: Instance, layers: Sequence[Layer], claimed: Mapping[Var, Term], size: int
    ) -> None:
        """`claimed` has the constant for each variable of the claim."""
        self._claimed = claimed
        self._instance, self._layers, self._size = instance, layers, size
        self.all: list[Fact] = []
        self.rank = LATER

    def step(
        self,
        kind: str,
        variables: Sequence[Var],
        formula: Term,
        literal: Literal,
        *broken: tuple[Literal, ...],
    ) -> None:
        """Append a step of the tail. It fails if some of the `broken` are possible."""
        queries = [self.in_tail(*literals) for literals in broken]
        self.rank += 1
        self.all.append(Fact(kind, variables, formula, self.rank, literal, queries))

    def in_tail(self, *literals: Literal) -> Query:
        """Return the question whether literals are possible in a step of the tail."""
        return Query((*self._layers[ALWAYS].given, *literals), self.rank)

    def conjecture(self, rank: int, formula: Term) -> Fact:
        """Add a lemma. An invariant holds for all values of the claim's variables."""
        instance, layer = self._instance, self._layers[rank]
        before, after = instance.before.closed(formula), instance.after.closed(formula)
        queries = Query((*layer.first, -before), rank - 1), Query((*layer.given, -after), rank)
        if rank == INDUCTIVE:
            free = {constant: variable for variable, constant in self._claimed.items()}
            before = instance.before.closed(forall(self._claimed, forms.replace(formula, free)))
        self.all.append(Fact(layer.kind, (), formula, rank, before, queries))
        return self.all[-1]

    def _assumed(self, query: Query) -> list[Literal]:
        return [*(fact.literal for fact in self.all if fact.rank <= query.rank), *query.literals]

    def example(self, query: Query, learn: bool = True) -> tuple[Values, Values] | None:
        """Return a counterexample, with `learn` one that no lemma excludes, if any."""
        instance = self._instance
        while instance.core(assumed := self._assumed(query)) is None:
            states = instance.example(assumed)
            if not learn:
                return states
            causes = instance.causes(query.literals)
            wider = [causes, causes | instance.stored][: 1 + (query.rank < LATER)]
            if not any(self.exclude(states[0], cells, query.rank) for cells in wider):
                return states
        return None

    def core(self, query: Query) -> set[Literal] | None:
        """Return literals of a query or of facts that contradict each other, if there are any."""
        return self._instance.core(self._assumed(query))

    def fewest(self, query: Query, literals: Sequence[Literal]) -> list[Literal]:
        """Return a minimal part of literals that a query contradicts; the first are preferred."""
        return self._instance.fewest(self._assumed(query), literals)

    def exclude(self, state: Values, cells: Collection[int], highest: int = ALWAYS) -> bool:
        """Add a lemma that excludes a state for what some variables are, if one is found."""
        states = self._instance.blurred(state, cells)
        rows = [
            (rank, frame, row)
            for rank, layer in enumerate(self._layers[: highest + 1])
            for frame in layer.frames
            for row in frame.rows(states)
        ]
        for size in range(1, self._size + 1):
            cubes = ((rank, frame, frame.exclude(*row, size)) for rank, frame, row in rows)
            found = [(rank, frame, cube) for rank, frame, cube in cubes if cube is not None]
            if found:
                rank, frame, cube = min(found, key=lambda x: (x[0], sum(map(cost, x[2]))))
                given = conjunction(part for part in cube if not isinstance(part, Not))
                cases = disjunction(negation(part) for part in cube if isinstance(part, Not))
                self.conjecture(rank, forall(frame.variables, implication(given, cases)))
                return True
        return False

    def support(self, conclusion: Query) -> list[Fact] | None:
        """Return the facts that prove a conclusion, in order. None: one was wrong, and is gone."""
        needed: list[Fact] = []
        needed += self._uses(conclusion, needed)
        for fact in needed:
            if fact.uses is None or not fact.uses <= {*self.all}:
                uses = set[Fact]()
                for number, query in enumerate(fact.queries):
                    if states := self.example(query):
                        self._drop(fact, states[number > 0])
                        return None
                    uses.update(self._uses(query, [*needed, *uses]))
                fact.uses = uses
            needed += (other for other in self.all if other in fact.uses and other not in needed)
        return sorted((fact for fact in self.all if fact in needed), key=lambda fact: fact.rank)

    def _uses(self, query: Query, free: Iterable[Fact]) -> list[Fact]:
        """Return a minimal set of facts that decide a query, if possible from the `free` ones."""
        cheap = {*free}
        facts = [fact for fact in self.all if fact.rank <= query.rank]
        facts.sort(key=lambda fact: (fact not in cheap, fact.uses is None, cost(fact.formula)))
        of = {fact.literal: fact for fact in reversed(facts)}
        literals = [*dict.fromkeys(fact.literal for fact in facts)]
        return [of[literal] for literal in self._instance.fewest(query.literals, literals)]

    def _drop(self, fact: Fact, state: Values) -> None:
        """Remove a fact. If it is a lemma, no lemma of its kind may exclude this state."""
        self.all.remove(fact)
        if fact.rank < LATER:
            for frame in self._layers[fact.rank].frames:
                frame.admit(self._instance.blurred(state, self._instance.inputs))
            holds = self._instance.holds
            self.all = [f for f in self.all if f.rank != fact.rank or holds(f.literal, state)]
