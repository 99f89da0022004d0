"""Generalization: from a counterexample to induction to candidate lemmas that exclude it."""

import random
from array import array
from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import compress, islice
from operator import add
from typing import Protocol

from accordant.deadline import Deadline, spend
from accordant.inference.language import Atom, Facts, Lemma
from accordant.inference.sampling import ALIKE, HOLDS, Evidence, sample_of
from accordant.inference.search.costs import (
    ANNOTATION,
    FOCUSES,
    FOLLOWS,
    LOOKS,
    TWICE,
    WIDER,
    Focus,
    Prices,
)
from accordant.inference.search.cti import CTI
from accordant.inference.search.explain import ELEMENTS, NEVER, Finder, finder
from accordant.inference.search.generalize import generalised
from accordant.inference.search.strengthen import Strengthener
from accordant.model.term import Apply, Sort, subterms

_TRIES, _SLACK = 4, 10
"""The most explanations that are tried, and how much more than the cheapest they may cost."""

_TRUTH = bytes(flag & HOLDS for flag in range(256))
_FOLLOWING = bytes(FOLLOWS * bool(flag & ALIKE) for flag in range(256))


class Explainer(Protocol):
    """Turns counterexamples to induction into lemmas; see `Generalizer`."""

    gave_up: bool

    def avoid(self, lemma: Lemma) -> None:
        """Never offer a lemma again."""

    def against(self, found: CTI, known: Collection[object] = ()) -> Iterator[Lemma]:
        """Yield lemmas that exclude the state before a step, the cheapest first."""


class Generalizer:
    """An `Explainer` that uses hitting sets. `gave_up`: the last search hit its effort limit."""

    def __init__(self, evidence: Evidence, seed: int, deadline: Deadline) -> None:
        self._evidence, self._deadline = evidence, deadline
        self._rng = random.Random(seed)
        self._strengthener = Strengthener(evidence.model, evidence.atoms)
        self._prices = Prices(evidence.model, evidence.atoms)
        self._kinds = [*map(_kind, evidence.atoms)]
        self._tasks = {_kind(atom) for atom in evidence.atoms if atom.kind == "task"}
        self._avoided: set[Lemma] = set()
        self._finder = lru_cache(16)(self._new_finder)
        self.gave_up = False

    def avoid(self, lemma: Lemma) -> None:
        """Never guess a lemma again, and prefer other atoms."""
        self._avoided.add(lemma)
        self._prices.penalize(lemma)

    def against(self, found: CTI, known: Collection[object] = ()) -> Iterator[Lemma]:
        """Yield lemmas that exclude the state before a step, the cheapest first.

        None of them is `known`. Raises `OutOfTime`.
        """
        evidence, model = self._evidence, self._evidence.model
        near = {sort: min(seen, found.near.get(sort, 1)) for sort, seen in evidence.sizes.items()}
        while sum(near.values()) > ELEMENTS and max(near.values()) > 1:
            near[max(near, key=near.__getitem__)] -= 1
        solver, firsts = self._finder(frozenset(near.items()))
        flags = evidence.tabulate(found.worlds(model, self._rng)).flags(near)
        truth, places = flags.translate(_TRUTH), [*map(add, firsts, flags)]
        if found.others:
            others = evidence.tabulate(sample_of(model, [found.state, *found.others]))
            places = [*map(add, places, others.flags(near).translate(_FOLLOWING))]
        banned = [i for i, given in solver.facts.given.items() if not all(truth[j] for j in given)]
        if found.plain:
            existential = [atom.hides for atom in evidence.atoms]
            banned += [
                i
                for i, fact in enumerate(solver.facts.facts)
                if existential[fact.atom] and not truth[i]
            ]

        def ask(search: Finder, focus: Focus, left_out: Iterable[int] = ()) -> Finder:
            cost = array("i", map(self._prices.of(focus).__getitem__, places))
            for fact in (*solver.facts.empty, *banned, *left_out):
                cost[fact] = NEVER
            search.ask(truth, cost)
            return search

        seen, annotations = {*known, *self._avoided}, list[Lemma]()
        for left_out in self._all_but_one_kind(solver.facts, flags) if model.tasks else ():
            one = self._guesses(ask(solver, ANNOTATION, left_out), None, truth, ANNOTATION, seen)
            annotations += islice(one, 1)
        if annotations:
            self.gave_up = False
            yield from sorted(annotations, key=lambda lemma: lemma.price)
            return
        for focus in FOCUSES:
            wider = ask(solver.another(), WIDER) if focus.beside == NEVER else None
            guesses = self._guesses(ask(solver, focus), wider, truth, focus, seen)
            first, self.gave_up = next(guesses, None), solver.gave_up
            if first is not None:
                yield first
                yield from guesses
                return

    def _all_but_one_kind(self, facts: Facts, flags: bytes) -> Iterator[list[int]]:
        """Yield for each task, and each kind of row that the step reads, all other true rows.

        What is left says what one task, delayed call or output implies of the services. A lemma
        that sets two kinds against each other is often shorter, but follows from two such
        annotations, and needs one more for each site that either has come from.
        """
        kinds: dict[object, list[int]] = {}
        for number in compress(range(len(flags)), flags.translate(_TRUTH)):
            kinds.setdefault(self._kinds[facts.facts[number].atom], []).append(number)
        kinds.pop(None, None)
        for kind, own in kinds.items():
            if kind in self._tasks or (kind != "tie" and any(flags[n] & ALIKE for n in own)):
                yield [number for other in kinds if other != kind for number in kinds[other]]

    def _guesses(
        self, solver: Finder, wider: Finder | None, truth: bytes, focus: Focus, seen: set[object]
    ) -> Iterator[Lemma]:
        facts, most, patience = solver.facts, focus.most, float(focus.patience)
        for _ in range(_TRIES):
            self._deadline.check()
            best = solver.next(self._evidence.tables, most, patience)
            spend(0.02 + 0.3 * patience * solver.gave_up)
            if best is None:
                return
            better = best if wider is None else wider.cheapened(self._evidence.tables, best)
            general = generalised(self._evidence, wider or solver, better.facts, truth)
            guess = self._lemma(facts, general, truth)
            if guess in seen and {*general} != {*best.facts}:
                guess = self._lemma(facts, best.facts, truth)
            if guess not in seen:
                if patience == focus.patience:
                    most, patience = best.price + _SLACK, 0.1
                seen.add(guess)
                yield guess
            changing = [i for i in best.facts if not facts.atoms[facts.facts[i].atom].rigid]
            solver.ban(self._rng.choice(changing))

    def _lemma(self, facts: Facts, numbers: Sequence[int], truth: bytes) -> Lemma:
        return self._strengthener.strengthened(
            Lemma.of(facts, numbers, truth), self._evidence.allows
        )

    def _new_finder(self, sizes: frozenset[tuple[Sort, int]]) -> tuple[Finder, list[int]]:
        """Return the finder of an instance, and where the prices of each of its facts begin."""
        facts = Facts.of(self._evidence.model, self._evidence.atoms, dict(sizes))
        firsts = [LOOKS * atom + TWICE * (len({*row}) < len(row)) for atom, row in facts.facts]
        return finder(facts, self._rng.getrandbits(30)), firsts


def _kind(atom: Atom) -> object:
    """Return the mutable symbol that an atom tests, or "tie"; None for other comparisons."""
    if atom.kind in ("atom", "task", "whole"):
        symbols = (part.symbol for part in subterms(atom.term) if isinstance(part, Apply))
        return next((symbol for symbol in symbols if symbol.mutable), None)
    return "tie" if atom.kind == "tie" else None
