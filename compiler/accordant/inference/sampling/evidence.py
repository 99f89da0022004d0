"""What is known of the reachable states, by way of random executions of small instances.

A false lemma leads to many others, so much depends on rare states. A guess that is to be leaned on
is hunted: executions go on from the states that come nearest to what it excludes. States that have
refuted one are kept, and executions go on from these too, since rare states are near each other.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from operator import is_
from re import finditer
from typing import TypeVar

from accordant.deadline import in_threads, spend
from accordant.finite.structure import Structure
from accordant.inference.atoms.atom import Word
from accordant.inference.lemma import Lemma
from accordant.inference.sampling.samples import NoBeginning, Places, States, beginning, sample_of
from accordant.inference.sampling.store import Known, Pool, Store
from accordant.inference.sampling.table import CompiledTable, Said, Table, Tables, library
from accordant.model.system import Model
from accordant.model.term import Sort, Term, symbols_of
from accordant.modelcheck.scope import Scope

_From = TypeVar("_From")
_To = TypeVar("_To")

Tabled = tuple[Mapping[Sort, int], list[dict[Places, int]]]
"""One state: the sizes of the sorts, and the rows of each symbol with their values."""

_STEPS = 40
"""Steps that are taken for each state that is asked for."""

_FIRST = 2_000
"""States of an instance at least that a search begins with: few are enough for a small protocol."""

_LEARNT = 32
"""States that are kept of those that refute a lemma."""

_DENSE = 20
"""Where one in so many states is wanted, some are soon hit upon."""

_COMPILING, _STATE = 0.5, 3e-5
"""The work of compiling an instance, and of discovering a state."""

_NEAR, _WAYS = 64, 16
"""A hunt begins in so many states of each kind, for so many choices of elements."""

_ON, _HUNT = 16, 10
"""It goes on for so many steps, to a state for so many that are known."""

_RACES, _APART = 4_000, 4
"""States of a hunt in a spec with tasks, and the steps between those of a sample. Its races need
long executions, and their steps cost a tenth of those that look for something new."""


class Evidence:
    """One search's view of a `store`: the instances that it has sampled, as tables of its words."""

    def __init__(
        self,
        model: Model,
        words: Sequence[Word],
        seed: int,
        *,
        states: int = 30_000,
        jobs: int = 1,
        native: bool = True,
        store: Store | None = None,
    ) -> None:
        """`states`: of each instance at most. `native`: whether to compile, if that is possible."""
        self.model, self.store = model, store or Store()
        self.words = tuple(words)
        self.tabulate = Tables(model, self.words)
        self._supposed: list[Table] = []
        self._chance = random.Random(seed)
        self._native = native
        self._states, self._jobs = states, jobs
        self._limit = max(min(states, _FIRST), states // 8)
        self._anew = 0

    @property
    def _pools(self) -> list[Pool]:
        return self.store.pools(self)

    @property
    def tables(self) -> list[Table]:
        """What the words say of all states that are known."""
        return [*(known.table for pool in self._pools for known in pool.known), *self._supposed]

    @property
    def sizes(self) -> dict[Sort, int]:
        """How many elements of each sort have been seen together."""
        every = [pool.common.table.sizes for pool in self._pools]
        return {d.sort: max((one[d.sort] for one in every), default=1) for d in self.model.sorts}

    def covers(self, scope: Scope) -> bool:
        """Whether states are known of an instance that is no smaller."""
        every = (pool.common.table.sizes for pool in self._pools)
        counted = [d.sort for d in self.model.sorts if d.atomic]
        return any(all(one[sort] >= scope.size(sort.name) for sort in counted) for one in every)

    def gather(self, scopes: Sequence[Scope]) -> None:
        """Take states of some instances; none where no constants meet the spec's assumptions."""

        def pool(scope: Scope, seed: int) -> Pool | None:
            try:
                first = beginning(self.model, scope, seed, self._native)
            except NoBeginning:
                return None
            common = self._discover(self._limit, first, seed)
            return Pool(self.model, self, first, common, self._limit)

        self.store.batches += filter(None, self._beside(pool, scopes))
        spend(len(scopes) * (_COMPILING + _STATE * self._limit))

    def _discover(self, limit: int, first: States, seed: int) -> Known:
        if not self.model.tasks:
            return self._known(first.discover(limit * _STEPS, limit, seed))
        new = first.discover(limit * _STEPS // 4, limit // 2, seed)
        return self._known(new.joined(new.roam(2 * _ON, _APART, 2 * _RACES + limit, seed)))

    def _beside(self, work: Callable[[_From, int], _To], items: Sequence[_From]) -> list[_To]:
        """Do something for each item, with a seed. Threads mostly wait for the compiler, and C."""
        library()
        return in_threads(self._jobs, [partial(work, item, self._seed) for item in items])

    def suppose(self, state: Structure) -> None:
        """Take a state for a reachable one."""
        self._supposed.append(self.tabulate(sample_of(self.model, [state])))

    def forget_supposed(self) -> None:
        """Know no more than what was reached."""
        self._supposed.clear()

    def holds(self, formula: Term) -> bool:
        """Whether a closed formula holds in all states that this search has reached."""
        return all(pool.holds(formula) for pool in self._pools)

    def others_allow(self, lemma: Lemma) -> bool:
        """Whether no other source has reached a state that a lemma excludes."""
        return self.store.allows(lemma.formula, self)

    def allows(self, lemma: Lemma) -> bool:
        """Whether no state is known that a lemma excludes."""
        said = self._said(lemma)
        spend(3e-4)
        return not any(table.together(said) for table in self.tables)

    def some_states(self, count: int) -> list[Tabled]:
        """Return about so many of the known states. That takes a C compiler."""
        each = count // max(1, len(self._pools)) + 1
        tables = (pool.common.table for pool in self._pools)
        return [state for table in tables for state in self._states_in(table, table.all, each)]

    def refuting(self, lemma: Lemma, count: int) -> list[Tabled]:
        """Return up to so many known states that a lemma excludes. That takes a C compiler."""
        said = self._said(lemma)
        for table in self.tables:
            if column := table.together(said, count):
                return self._states_in(table, column, count)
        return []

    def _states_in(self, table: Table, column: int, count: int) -> list[Tabled]:
        assert isinstance(table, CompiledTable)
        return [(table.sizes, table.state(number)) for number in self._some(column, count)]

    def refuted(self, lemmas: Sequence[Lemma]) -> list[Lemma]:
        """Return those of some lemmas, once allowed, that exclude a state which has come since."""
        later = [*(pool.rare.table for pool in self._pools if pool.rare), *self._supposed]
        return [one for one in lemmas if any(t.together(self._said(one)) for t in later)]

    def hunt(self, lemma: Lemma, effort: int = 1) -> bool:
        """Look for states that a lemma excludes; return whether some are known from now on."""
        said = self._said(lemma)
        nearly = [said[:i] + said[i + 1 :] for i, p in enumerate(lemma.parts) if not p.word.rigid]
        others = self._pools[:-1]
        for pool in self._pools[-1:] + self._chance.sample(others, min(len(others), 3)):
            starts = pool.common.states.chosen([0])
            for known in pool.known:
                for rest in nearly:
                    near = self._some(known.table.together(rest, _WAYS), _NEAR * effort)
                    starts = starts.joined(known.states.chosen(near))
            count = effort * pool.common.states.count // _HUNT + 1
            count = effort * _RACES if self.model.tasks else count
            if self._learn(pool, starts.roam(_ON, 3, count, self._seed), [lemma]):
                self.store.batches.sort(key=partial(is_, pool))  # the next hunt begins there
                return True
        return False

    def look_further(self, lemmas: Sequence[Lemma]) -> list[Lemma]:
        """Look at new states, of each instance in turn; return the lemmas that they refute."""
        if self._limit < self._states or not self._pools:
            self._limit = self._states
            return self._fill(self._pools, lemmas)
        self._anew += 1
        pool = self._pools[self._anew % len(self._pools)]
        count = pool.common.states.count
        starts = pool.common.states.chosen(self._some(pool.common.table.all, 8 * _NEAR))
        if pool.rare is not None:
            starts = starts.joined(pool.rare.states)
        if self.model.tasks:
            self._learn(pool, starts.roam(2 * _ON, _APART, 2 * count, self._seed), lemmas)
        else:
            self._learn(pool, starts.discover(count * _STEPS // 4, count, self._seed), lemmas)
        return self.refuted(lemmas)

    def deepen(self, lemmas: Sequence[Lemma]) -> list[Lemma]:
        """Take all samples of the instances in which a hunt has found states that they lacked.

        Return the lemmas that they refute. Many protocols need no more than the first samples.
        """
        return self._fill([pool for pool in self._pools if pool.rare is not None], lemmas)

    def _fill(self, pools: Sequence[Pool], lemmas: Sequence[Lemma]) -> list[Lemma]:
        """Take as many states of some instances as are allowed; return the refuted lemmas."""
        pools = [pool for pool in pools if pool.limit < self._states]
        discover = partial(self._discover, self._states)
        found = self._beside(discover, [pool.first for pool in pools])
        for pool, known in zip(pools, found, strict=True):
            pool.common, pool.limit = known, self._states
        spend(len(pools) * _STATE * self._states)
        return [lemma for lemma in lemmas if pools and not self.allows(lemma)]

    def _learn(self, pool: Pool, states: States, lemmas: Sequence[Lemma]) -> bool:
        """Keep some of the states that refute lemmas; return whether there are any."""
        spend(_STATE / 3 * states.count)
        words = {part.word for lemma in lemmas for part in lemma.parts}
        table = self.tabulate(states.sample({s for word in words for s in symbols_of(word.term)}))
        refuting = (table.together(self._said(lemma), _WAYS) for lemma in lemmas)
        numbers = {number for column in refuting for number in self._some(column, _LEARNT)}
        if numbers:
            found = states.chosen(sorted(numbers))
            found = found.joined(found.roam(_ON, 3, 4 * _LEARNT, self._seed))
            pool.rare = self._known(found if pool.rare is None else pool.rare.states.joined(found))
        return bool(numbers)

    def _known(self, states: States) -> Known:
        return Known(states, self.tabulate(states.sample()))

    def _said(self, lemma: Lemma) -> list[Said]:
        return [(self.tabulate.number(part.word), part.row, part.truth) for part in lemma.parts]

    @property
    def _seed(self) -> int:
        return self._chance.getrandbits(30)

    def _some(self, column: int, most: int) -> list[int]:
        """Return the numbers of some of the states in a column."""
        if column.bit_count() * _DENSE < column.bit_length() or column.bit_count() < 4 * most:
            found = [place.start() for place in finditer("1", bin(column)[:1:-1])]
            return sorted(self._chance.sample(found, min(len(found), most)))
        chosen: set[int] = set()
        bits = bin(column)[:1:-1]
        while len(chosen) < most:  # to list all of very many takes longer
            chosen.add(bits.index("1", self._chance.randrange(len(bits))))
        return sorted(chosen)
