"""The sampled reachable states against which one search tests its lemmas.

A false lemma leads to many more, so rare states matter. *Falsification* is directed random testing:
it tries to refute a lemma by random walks from the states that satisfy all but one of its literals.
Refuting states are kept as further starting points, since rare states are near each other.
"""

import random
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from operator import is_
from re import finditer

from accordant.deadline import in_threads, spend
from accordant.finite.domains import Structure, has_computed_values
from accordant.inference.language import Atom, Lemma
from accordant.inference.sampling.program import AtomLiteral, TooLarge
from accordant.inference.sampling.samples import (
    NoInitialState,
    Places,
    States,
    initial_states,
    sample_of,
)
from accordant.inference.sampling.store import Known, Pool, Store
from accordant.inference.sampling.table import CompiledTable, Table, Tables, library
from accordant.model.sorts import SetSort
from accordant.model.system import Model
from accordant.model.term import Sort, Term, symbols_of
from accordant.modelcheck.sizes import Scope

Tabled = tuple[Mapping[Sort, int], list[dict[Places, int]]]
"""One state: the sizes of the sorts, and the rows of each symbol with their values."""

_STEPS = 40
"""The steps taken per requested state."""

_FIRST = 2_000
"""The least number of states per instance at the start; a small protocol needs no more."""

_LEARNT = 32
"""The most refuting states that are kept for one lemma."""

_DENSE = 20
"""A column with one set bit in this many is dense enough to draw from without listing it."""

_COMPILING, _STATE = 0.5, 3e-5
"""The work of compiling an instance, and of discovering a state."""

_NEAR, _WAYS = 64, 16
"""For `falsify`: the starting states per omitted literal, and the assignments to the variables."""

_LONG, _SHORT, _KNOWN_PER_NEW = 100, 16, 10
"""The length of a long walk and of one in `falsify`, and the known states per state it visits."""

_RACES, _STRIDE = 4_000, 4
"""With tasks: the states that `falsify` visits, and the steps between samples. Races need long
executions, whose steps cost a tenth of those of `States.discover`."""


class Evidence:
    """One search's view of a `store`: its sampled instances, as truth tables of its atoms."""

    def __init__(
        self,
        model: Model,
        atoms: Sequence[Atom],
        seed: int,
        *,
        states: int = 30_000,
        jobs: int = 1,
        native: bool = True,
        store: Store | None = None,
    ) -> None:
        """`states`: the most per instance. `native`: whether to compile to C if possible."""
        self.model, self.store = model, store or Store()
        self.atoms = tuple(atoms)
        self.tabulate = Tables(model, self.atoms)
        self._supposed: list[Table] = []
        self._rng = random.Random(seed)
        self._native = native
        self._states, self._jobs = states, jobs
        self._limit = max(min(states, _FIRST), states // 8)
        self._round = 0
        self._defined: Callable[[Lemma], Lemma] = lambda lemma: lemma
        """Replaces the relations that are not sampled with their definitions."""

    @property
    def _pools(self) -> list[Pool]:
        return self.store.pools(self)

    @property
    def tables(self) -> list[Table]:
        """The truth tables of all known states."""
        return [*(known.table for pool in self._pools for known in pool.known), *self._supposed]

    @property
    def sizes(self) -> dict[Sort, int]:
        """The greatest sampled size of each sort."""
        every = [pool.common.table.sizes for pool in self._pools]
        return {d.sort: max((one[d.sort] for one in every), default=1) for d in self.model.sorts}

    def covers(self, scope: Scope) -> bool:
        """Whether states are known of an instance that is no smaller."""
        every = (pool.common.table.sizes for pool in self._pools)
        counted = [d.sort for d in self.model.sorts if d.atomic]
        return any(all(one[sort] >= scope.size(sort.name) for sort in counted) for one in every)

    def gather(self, scopes: Sequence[Scope]) -> None:
        """Sample some instances, except those in which no constants satisfy the assumptions."""

        def pool(scope: Scope, seed: int) -> Pool | None:
            try:
                first = initial_states(self.model, scope, seed, self._native)
            except NoInitialState:
                return None
            common = self._discover(self._limit, first, seed)
            return Pool(self.model, self, first, common, self._limit)

        self.store.batches += filter(None, self._in_threads(pool, scopes))
        spend(len(scopes) * (_COMPILING + _STATE * self._limit))

    def _discover(self, limit: int, first: States, seed: int) -> Known:
        if not self.model.tasks:
            return self._known(first.discover(limit * _STEPS, limit, seed))
        new = first.discover(limit * _STEPS // 4, limit // 2, seed)
        return self._known(new.joined(new.roam(2 * _SHORT, _STRIDE, 2 * _RACES + limit, seed)))

    def _in_threads[From, To](
        self, work: Callable[[From, int], To], items: Sequence[From]
    ) -> list[To]:
        """Call `work` on each item with a seed. The threads mostly wait for the compiler and C."""
        library()
        return in_threads(self._jobs, [partial(work, item, self._seed) for item in items])

    def suppose(self, state: Structure) -> None:
        """Assume that a state is reachable."""
        self._supposed.append(self.tabulate(sample_of(self.model, [state])))

    def forget_supposed(self) -> None:
        """Forget the states that were only assumed reachable."""
        self._supposed.clear()

    def holds(self, formula: Term) -> bool:
        """Whether a closed formula holds in all states that this search has reached."""
        return all(pool.holds(formula) for pool in self._pools)

    def others_allow(self, lemma: Lemma) -> bool:
        """Whether no other source has reached a state that a lemma excludes."""
        return self.store.allows(self._defined(lemma).formula, self)

    def allows(self, lemma: Lemma) -> bool:
        """Whether no state is known that a lemma excludes."""
        literals = self._literals(lemma)
        spend(3e-4)
        return not any(_matching(table, literals) for table in self.tables)

    def counterexample(self, lemma: Lemma) -> Structure | None:
        """Return a known state that a lemma excludes."""
        for known in (known for pool in self._pools for known in pool.known):
            spend(3e-4)
            if column := _matching(known.table, self._literals(lemma)):
                return known.states.structure(column.bit_length() - 1)
        return None

    def some_states(self, count: int) -> list[Tabled]:
        """Return about `count` known states. This needs a C compiler."""
        each = count // max(1, len(self._pools)) + 1
        tables = (pool.common.table for pool in self._pools)
        return [state for table in tables for state in self._states_in(table, table.all, each)]

    def refuting(self, lemma: Lemma, count: int) -> list[Tabled]:
        """Return up to `count` known states that violate a lemma. This needs a C compiler."""
        literals = self._literals(lemma)
        for table in self.tables:
            if column := _matching(table, literals, count):
                return self._states_in(table, column, count)
        return []

    def _states_in(self, table: Table, column: int, count: int) -> list[Tabled]:
        assert isinstance(table, CompiledTable)
        return [(table.sizes, table.state(number)) for number in self._some(column, count)]

    def refuted(self, lemmas: Sequence[Lemma]) -> list[Lemma]:
        """Return the lemmas that a state violates which was added by `falsify` or `suppose`."""
        later = [*(pool.rare.table for pool in self._pools if pool.rare), *self._supposed]
        return [one for one in lemmas if any(_matching(t, self._literals(one)) for t in later)]

    def falsify(self, lemma: Lemma, effort: int = 1) -> bool:
        """Search for states that violate a lemma; return whether any were found and kept."""
        literals = self._literals(lemma)
        nearly = [
            literals[:i] + literals[i + 1 :] for i, p in enumerate(lemma.parts) if not p.atom.rigid
        ]
        others = self._pools[:-1]
        for pool in self._pools[-1:] + self._rng.sample(others, min(len(others), 3)):
            starts = pool.common.states.chosen([0])
            for known in pool.known:
                for rest in nearly:
                    near = self._some(_matching(known.table, rest, _WAYS), _NEAR * effort)
                    starts = starts.joined(known.states.chosen(near))
            count = effort * pool.common.states.count // _KNOWN_PER_NEW + 1
            count = effort * _RACES if self.model.tasks else count
            if self._learn(pool, starts.roam(_SHORT, 3, count, self._seed), [lemma]):
                self.store.batches.sort(key=partial(is_, pool))  # the next call begins there
                return True
        return False

    def sample_more(self, lemmas: Sequence[Lemma]) -> list[Lemma]:
        """Sample new states, of each instance in turn; return the lemmas that they refute."""
        if self._limit < self._states or not self._pools:
            self._limit = self._states
            return self._fill(self._pools, lemmas)
        self._round += 1
        pool = self._pools[self._round % len(self._pools)]
        count, starts = pool.common.states.count, self._starts(pool)
        if self.model.tasks:
            self._learn(pool, starts.roam(2 * _SHORT, _STRIDE, 2 * count, self._seed), lemmas)
        else:
            self._learn(pool, starts.discover(count * _STEPS // 4, count, self._seed), lemmas)
        return self.refuted(lemmas)

    def walk_on(self) -> None:
        """Replace all but the novel states of each instance by those of long walks."""
        for pool in self._pools:
            kept = pool.common.states.chosen(range(min(pool.limit, pool.common.states.count)))
            new = self._starts(pool).roam(_LONG, 2 * _STRIDE, 4 * pool.limit, self._seed)
            pool.common = self._known(kept.joined(new))
            spend(_STATE * pool.common.states.count)

    def _starts(self, pool: Pool) -> States:
        starts = pool.common.states.chosen(self._some(pool.common.table.all, 8 * _NEAR))
        return starts if pool.rare is None else starts.joined(pool.rare.states)

    def deepen(self, lemmas: Sequence[Lemma]) -> list[Lemma]:
        """Take all samples of the instances in which `falsify` has found states that they lacked.

        Return the lemmas that they refute. Many protocols need no more than the first samples.
        """
        return self._fill([pool for pool in self._pools if pool.rare is not None], lemmas)

    def _fill(self, pools: Sequence[Pool], lemmas: Sequence[Lemma]) -> list[Lemma]:
        """Sample some instances up to the limit; return the refuted lemmas."""
        pools = [pool for pool in pools if pool.limit < self._states]
        discover = partial(self._discover, self._states)
        found = self._in_threads(discover, [pool.first for pool in pools])
        for pool, known in zip(pools, found, strict=True):
            pool.common, pool.limit = known, self._states
        spend(len(pools) * _STATE * self._states)
        return [lemma for lemma in lemmas if pools and not self.allows(lemma)]

    def _learn(self, pool: Pool, states: States, lemmas: Sequence[Lemma]) -> bool:
        """Keep some of the states that refute lemmas; return whether there are any."""
        spend(_STATE / 3 * states.count)
        atoms = {part.atom for lemma in lemmas for part in self._defined(lemma).parts}
        table = self.tabulate(states.sample({s for atom in atoms for s in symbols_of(atom.term)}))
        refuting = (_matching(table, self._literals(lemma), _WAYS) for lemma in lemmas)
        numbers = {number for column in refuting for number in self._some(column, _LEARNT)}
        if numbers:
            found = states.chosen(sorted(numbers))
            found = found.joined(found.roam(_SHORT, 3, 4 * _LEARNT, self._seed))
            pool.rare = self._known(found if pool.rare is None else pool.rare.states.joined(found))
        return bool(numbers)

    def _known(self, states: States) -> Known:
        return Known(states, self.tabulate(states.sample()))

    def _literals(self, lemma: Lemma) -> list[AtomLiteral]:
        parts = self._defined(lemma).parts
        return [(self.tabulate.number(part.atom), part.row, part.truth) for part in parts]

    @property
    def _seed(self) -> int:
        return self._rng.getrandbits(30)

    def _some(self, column: int, most: int) -> list[int]:
        """Return the numbers of some of the states in a column."""
        if column.bit_count() * _DENSE < column.bit_length() or column.bit_count() < 4 * most:
            found = [place.start() for place in finditer("1", bin(column)[:1:-1])]
            return sorted(self._rng.sample(found, min(len(found), most)))
        chosen: set[int] = set()
        bits = bin(column)[:1:-1]
        while len(chosen) < most:  # to list all of very many takes longer
            chosen.add(bits.index("1", self._rng.randrange(len(bits))))
        return sorted(chosen)


def _matching(table: Table, literals: Sequence[AtomLiteral], ways: int = 1) -> int:
    """Return states that satisfy a query, or none if it is too large for the table.

    That is sound: samples only discard lemmas, and those that remain must still be proved.
    """
    try:
        return table.together(literals, ways)
    except TooLarge:
        return 0


def is_finite(model: Model) -> bool:
    """Whether small compiled instances show all kinds of behaviour, and there is a C compiler."""
    others = model.quorums or model.tasks or model.positions or model.sorts_of(SetSort)
    return not (others or has_computed_values(model)) and library() is not None
