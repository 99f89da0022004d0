"""The cheapest clause that holds in all samples, and not in a counterexample to induction (CTI).

In one context, some of the literals that are true of a row of the CTI must never be true together
of a sampled row. That is a hitting set problem, with a set for each sampled row: the atoms in which
the two rows differ. It starts with few rows, and gets more whenever the samples refute a solution.
"""

from __future__ import annotations

import random
from collections import defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property, reduce
from itertools import accumulate, chain, product
from operator import or_

from accordant.deadline import Deadline, spend
from accordant.finite.structure import Row, Structure
from accordant.inference.clauses.cause import Cause
from accordant.inference.clauses.contexts import LITERAL, Context, Language
from accordant.inference.clauses.forms import Forms, reads_relation
from accordant.inference.lemma import Lemma
from accordant.inference.numeric.frames import row_rank
from accordant.inference.numeric.templates import Templates
from accordant.inference.sampling.query import Query
from accordant.model.term import (
    INT,
    Equal,
    Quantified,
    Symbol,
    Term,
    Var,
    children,
    conjunction,
    free_variables,
    negation,
    subterms,
    symbols_of,
)

COSTS = range(1, 22)
"""The costs of clauses."""

_ASIDE, _ASIDE_OF_STATE = 7, 2
"""The extra cost of a record or literal outside the CTI's cause. Without a step it is less: a
property alone says little about the lemmas that imply it."""

_ALONE = 2
"""The discount for a comparison that is the only literal. Such clauses are few, and strong."""

_LITERALS, _COMPARISONS = 5, 2
"""The most literals of a clause, besides its records, and the most that compare numbers. With more
comparisons, many clauses hold in the samples by accident."""

_ROWS, _SEEDS = 40, 20
"""The most rows of one context that are read in a CTI, and at first in the samples."""

_EFFORT = 400_000
"""The sets that the hitting set searches for one row of a CTI may look at."""


@dataclass(slots=True)
class _Target:
    """A row to exclude: its vector, and for each cost the literals of it that cost no more."""

    vector: int
    within: list[int]
    effort: int = _EFFORT


class Separation:
    """Finds clauses for a model. `states` are the samples; more can be added.

    `gave_up`: whether the last search has left out a row that took too long.
    """

    def __init__(
        self, templates: Templates, states: Iterable[Structure], seed: int, deadline: Deadline
    ) -> None:
        self.templates, self.gave_up = templates, False
        self._deadline, self._rng = deadline, random.Random(seed)
        self.states = [*{state.fingerprint(): state for state in states}.values()]
        self._rng.shuffle(self.states)
        self.seeds = self.states[:_SEEDS]
        self._language = Language(templates)
        records = self._language.records
        self.derived = frozenset((*records.processed, *records.differences))
        """Records that count as part of any cause without a step: they tell a node's history."""
        contexts = sorted(self._language.contexts(), key=lambda context: context.cost)
        self._searches = [_Search(self, context) for context in contexts]

    def against(self, cause: Cause, banned: Collection[object]) -> Iterator[Lemma | None]:
        """Yield for each of `COSTS` a clause of that cost which a CTI violates, or None.

        Raises `OutOfTime`.
        """
        self.gave_up = False
        there = {record for record, rows in self._language.rows.items() if rows(cause.before)}
        read = {record for record in there if self._language.rows[record](cause.present)}
        penalty = _ASIDE_OF_STATE if cause.after is None else _ASIDE
        read.update(self.derived if cause.after is None else ())
        waiting = [
            (search.context.cost + penalty * max(aside, len({*records} - read)), search, aside > 0)
            for search in self._searches
            for records in [search.context.records]
            if there.issuperset(records)
            for aside in range(not read.issuperset(records), 1 + bool(records))
        ]
        targets: dict[tuple[_Search, bool], list[_Target]] = {}
        for cost in COSTS:
            found = None
            for least, search, aside in waiting:
                if found is None and least <= cost:
                    spend(0.015)
                    self._deadline.check()
                    if (search, aside) not in targets:
                        targets[search, aside] = search.targets(cause, penalty, aside=aside)
                    rows = targets[search, aside]
                    lemmas = (search.excluding(row, cost - least, banned) for row in rows)
                    found = next(filter(None, lemmas), None)
            yield found

    def violation(
        self, parts: Sequence[Term], variables: Sequence[Var] = ()
    ) -> tuple[Structure, Collection[Row]] | None:
        """Return a sample in which some parts all hold, with the values of the variables there."""
        spend(5e-3)
        self._deadline.check()
        formula = conjunction(parts)
        variables = variables or sorted(free_variables(formula), key=repr)
        query = Query(self.templates.model, variables, formula)
        for number, state in enumerate(self.states):
            if rows := query(state):
                self.states.insert(0, self.states.pop(number))  # it may refute the next one too
                return state, rows
        return None

    def some(self, rows: Collection[Row], most: int) -> list[Row]:
        """Return some rows at random, but the same ones in every process."""
        return self._rng.sample(sorted(rows, key=row_rank), min(most, len(rows)))


class _Search:
    """The search in one context. Sets of atoms are masks, like the context's vectors."""

    def __init__(self, whole: Separation, context: Context) -> None:
        self._whole, self.context = whole, context
        self._forms = Forms(whole.templates, context, whole.violation)
        self._tried: dict[frozenset[tuple[int, bool]], list[Lemma]] = {}

    @cached_property
    def _known(self) -> dict[int, None]:
        """The vectors of the sampled rows that were looked at."""
        context, some = self.context, self._whole.some
        rows = ((state, row) for state in self._whole.seeds for row in some(context.rows(state), 1))
        return {context.vector(*pair): None for pair in rows}

    @cached_property
    def _priced(self) -> list[list[int]]:
        """For each cost, the atoms that cost no more if they are false, and if they are true."""
        masks = [[0, 0] for _ in range(COSTS.stop)]
        for (number, atom), truth in product(enumerate(self.context.atoms), (False, True)):
            if atom.costs[truth] < len(masks):
                masks[atom.costs[truth]][truth] |= 1 << number
        return [*accumulate(masks, lambda less, more: [*map(or_, less, more)])]

    @cached_property
    def _using(self) -> defaultdict[Hashable, int]:
        """The atoms by the places of their terms, their record, what they search, and their kind.

        The kinds are `rows`, and `comparisons` of numbers other than equations of two variables.
        """
        numbers, count = {INT, *self._whole.templates.model.orders}, len(self.context.variables)
        found: defaultdict[Hashable, int] = defaultdict(int)
        for number, (template, places, _, record) in enumerate(self.context.atoms):
            formula = template.formula
            keys: list[Hashable] = [*places, record]
            if reads_relation(formula):
                keys += ("rows", *(symbols_of(formula) if isinstance(formula, Quantified) else ()))
            elif any(part.sort in numbers for part in subterms(formula)):
                joins = isinstance(formula, Equal) and children(formula) == template.variables
                keys += ["comparisons"] * (not joins or max(places) >= count)
            for key in keys:
                found[key] |= 1 << number
        return found

    def targets(self, cause: Cause, penalty: int, *, aside: bool) -> list[_Target]:
        """Return the rows whose records are part of a cause; with `aside`, the others."""
        context, using = self.context, self._using
        rows = context.rows(cause.before)
        history = self._whole.derived if cause.after is None else frozenset()
        own = rows if history & {*context.records} else rows & context.rows(cause.present)
        searchable = -1
        for key, atoms in using.items():
            if isinstance(key, Symbol) and key not in cause.searched:
                searchable &= ~atoms
        always = reduce(or_, map(using.__getitem__, history), ~using["rows"])
        found: dict[tuple[int, int], _Target] = {}
        for row in self._whole.some(rows - own if aside else own, _ROWS):
            vector = context.vector(cause.before, row)
            if vector in self._known:
                continue
            read = context.vector(cause.present, row) & vector
            missed = context.vector(cause.absent, row) & ~vector & searchable
            relevant = read | missed | always
            values = dict(zip(context.variables, row, strict=True))
            for place, term in enumerate(context.terms):
                if not cause.reads(term, values):
                    relevant &= ~using[place]
            plain = [false & ~vector | true & vector for false, true in self._priced]
            pairs = zip(plain, [0] * penalty + plain, strict=False)
            found[vector, relevant] = _Target(vector, [a & relevant | b for a, b in pairs])
        return [*found.values()]

    def excluding(self, target: _Target, budget: int, banned: Collection[object]) -> Lemma | None:
        """Return a clause with literals within a budget that excludes a row, and no sampled one."""
        context, vector = self.context, target.vector
        while vector not in self._known and target.effort > 0:
            sets = sorted((vector ^ other for other in self._known), key=int.bit_count)
            alone = budget + _ALONE * (budget >= LITERAL)
            for atoms in chain(
                self._hitting(target, sets, alone, 1, self._using["rows"]),
                self._hitting(target, sets, budget, _LITERALS),
            ):
                clause = frozenset((atom, bool(vector >> atom & 1)) for atom in atoms)
                if clause in self._tried and all(one in banned for one in self._tried[clause]):
                    continue
                said = ((context.formula(context.atoms[i]), truth) for i, truth in sorted(clause))
                literals = [formula if truth else negation(formula) for formula, truth in said]
                if found := self._whole.violation((*context.guard, *literals), context.variables):
                    state, rows = found
                    for row in self._whole.some(rows, 3):
                        self._known[context.vector(state, row)] = None
                    target.effort -= _EFFORT // 200
                    break
                self._tried[clause] = self._forms.of(literals)
                for lemma in self._tried[clause]:
                    if lemma not in banned:
                        return lemma
            else:
                break
        self._whole.gave_up |= target.effort <= 0
        return None

    def _hitting(
        self,
        target: _Target,
        sets: list[int],
        budget: int,
        count: int,
        excluded: int = 0,
        comparisons: int = _COMPARISONS,
    ) -> Iterator[tuple[int, ...]]:
        """Yield up to `count` atoms within a budget, of which each of some sets has one."""
        if not sets:
            yield ()
            return
        target.effort -= len(sets) + 10
        if target.effort <= 0 or not (count and budget):
            return
        within, comparing = target.within, self._using["comparisons"]
        budget = min(budget, len(within) - 1)
        excluded |= 0 if comparisons else comparing
        every = choices = sets[0] & within[budget] & ~excluded
        for one in sets:
            if not every:
                break
            every &= one
        # An atom that does not hit all sets must leave enough for another.
        choices = every | (choices & within[budget - 1] if count > 1 else 0)
        for cost in range(1, budget + 1) if choices else ():
            some = choices & within[cost] & ~within[cost - 1]
            while some:
                bit = some & -some
                some ^= bit
                rest = [one for one in sets if not one & bit]
                left = comparisons - bool(bit & comparing)
                for others in self._hitting(target, rest, budget - cost, count - 1, excluded, left):
                    yield (bit.bit_length() - 1, *others)
                excluded |= bit
