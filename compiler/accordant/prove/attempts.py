"""The prover's attempts at one obligation, in their order: a table for each kind of theory.

Every attempt uses only consequences of the hypotheses. So these tables decide whether a proof is
found and how soon, never whether it is valid. `python -m benchmarks.prover --attempts` counts what
each row proves, and `python -m benchmarks.ablation` verifies a spec without a row or an engine.

The time for one obligation has a heavy tail: where one seed diverges, the next mostly proves it in
a fraction of a second. So budgets are small at first, and other seeds come before larger ones.

How to read a row. `Attempt(FIRST, "near", "both ways", MEDIUM)` says: at every effort from "quick"
upwards, select the hypotheses that are about nearly the same variables as the obligation, and
instantiate them by E-matching for at most `MEDIUM` of Z3's steps. `selection.py` describes the
choices of hypotheses, and `theory.py` the efforts.

Why fewer hypotheses help. Paxos has invariants such as "for every proposal there is a quorum that
has promised". Each instance of one creates a new term, its *witness*, at which the solver
instantiates the other invariants, and so on without end. A proof needs few of them, but we do not
know which. So the rows try different subsets; "one of many witnesses" tries such invariants singly.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import Final, Literal, NamedTuple, TypeAlias

from accordant.prove.collection_laws import Strength
from accordant.prove.direct import Reach
from accordant.prove.instantiation import ELEMENTS, HORIZON, WORK
from accordant.prove.selection import Selection
from accordant.prove.sum_lemmas import Depth
from accordant.prove.theory import Effort

Engine: TypeAlias = Literal["z3", "forward", "both ways", "model-based", "blocking", "direct"]
"""What instantiates the quantifiers: Z3 itself; E-matching alone, in one of the two forms of
`triggers`; `instantiation`, without or with `blocking`; or E-matching in the `direct` encoding."""

Condition: TypeAlias = Literal[
    "", "hinted", "no sums", "only maps", "openable", "cyclic", "heavy", "probe", "comprehension"
]
"""See `Prover._applies`."""


class Attempt(NamedTuple):
    """One row. The `budget` counts Z3's steps, or the work of model-based instantiation."""

    efforts: tuple[Effort, ...]
    hypotheses: Selection
    engine: Engine
    budget: int
    total: bool = False
    """Whether functions have values at the obligation's constants. They are total, so that is
    sound; general totality makes instantiation diverge, and is never asserted."""
    owners: bool = False
    """Whether they also have values at the owners of those constants, such as a ballot's."""
    opened: bool = False
    """Whether they also have values at the Skolem constants inside disjunctions, and at all noticed
    terms. Values of counters then have successors."""
    seed: int = 0
    horizon: int = HORIZON
    elements: int = ELEMENTS
    sums: Depth = Depth.STEP
    laws: Strength = Strength.ELEMENTS
    reach: Reach = Reach.NARROW
    split: bool = False
    when: Condition = ""
    movable: bool = False
    """Of these rows, the one that proved the last obligation of the same action comes first."""

    @property
    def is_model_based(self) -> bool:
        """Whether Z3 sees no quantifiers. Functions are then functions, and so `total`."""
        return self.engine in ("model-based", "blocking")

    def is_part_of(self, effort: Effort) -> bool:
        """Whether an effort makes this attempt."""
        if effort == "z3 only":
            return "quick" in self.efforts and not self.is_model_based
        return effort in self.efforts


ALONE: Final[tuple[Effort, ...]] = ("alone",)
BRIEF: Final[tuple[Effort, ...]] = ("brief",)
TRIAGE: Final[tuple[Effort, ...]] = ("triage",)
FIRST: Final[tuple[Effort, ...]] = ("quick", "short", "long")
SHORT: Final[tuple[Effort, ...]] = ("short", "long", "short only")
LONG: Final[tuple[Effort, ...]] = ("long", "long only")

TINY, SMALL, MEDIUM, LARGE = 30_000, 100_000, 500_000, 2_000_000
"""Budgets in Z3's steps. The last is about half a second."""

_RETRIES: Final = 5
"""The rounds of the long effort. Each has a new seed, and twice the budgets of the one before."""


def _first_order() -> Iterator[Attempt]:
    """Yield the rows for a theory without integers, lists or maps, such as that of Paxos."""
    yield Attempt(ALONE, "alone", "z3", TINY)
    yield Attempt(BRIEF, "all", "model-based", WORK // 10)
    yield Attempt(BRIEF, "all", "both ways", SMALL, total=True)
    yield Attempt(TRIAGE, "cached", "model-based", WORK // 6)
    yield Attempt(TRIAGE, "stratified", "z3", TINY)
    yield Attempt(TRIAGE, "all", "model-based", WORK // 10)

    # Hints come from inference, so begin with the engines with which it has found the proof.
    yield Attempt(FIRST, "all", "z3", TINY, when="hinted")
    for work in (WORK // 6, WORK):
        yield Attempt(FIRST, "all", "model-based", work, when="hinted")
        yield Attempt(FIRST, "all", "blocking", work, when="hinted")

    # A step of a liveness proof assumes all earlier steps, whose witnesses need more elements.
    yield Attempt(
        FIRST, "universal or own", "model-based", WORK, elements=4 * ELEMENTS, when="probe"
    )

    # Most obligations end here, with a part of the hypotheses or with few instances.
    yield Attempt(FIRST, "cached", "z3", LARGE)
    yield Attempt(FIRST, "stratified", "z3", SMALL, movable=True)
    yield Attempt(FIRST, "near", "both ways", MEDIUM, movable=True)
    yield Attempt(FIRST, "one of many witnesses", "both ways", 2 * SMALL)
    yield Attempt(FIRST, "all", "model-based", WORK // 10, movable=True)
    yield Attempt(FIRST, "all", "blocking", WORK // 5, movable=True)

    # E-matching, with more hypotheses and more terms to match from row to row.
    # Needed by tests/survey/tendermint.accord:
    yield Attempt(FIRST, "stratified", "both ways", MEDIUM, movable=True)
    yield Attempt(FIRST, "near", "both ways", MEDIUM, total=True, movable=True)
    yield Attempt(FIRST, "all", "forward", MEDIUM, movable=True)
    yield Attempt(FIRST, "all", "both ways", MEDIUM, total=True, movable=True)
    # Needed by specs/causal_broadcast.accord, for its liveness proof:
    yield Attempt(
        FIRST, "all", "both ways", MEDIUM, total=True, opened=True, when="openable", movable=True
    )

    # Larger budgets.
    yield Attempt(FIRST, "all", "model-based", WORK, seed=1)
    yield Attempt(SHORT, "all", "blocking", 2 * WORK, seed=1)
    yield Attempt(SHORT, "acyclic", "z3", LARGE, when="cyclic")
    yield Attempt(SHORT, "stratified", "z3", LARGE)
    yield Attempt(SHORT, "all", "z3", LARGE)
    yield Attempt(SHORT, "stratified", "z3", LARGE, total=True)
    for retry in range(1, _RETRIES + 1):
        steps = LARGE * 2**retry
        work = WORK * 2**retry
        row = partial(Attempt, LONG, seed=2 + retry)
        yield row("all", "model-based", work, horizon=HORIZON + retry)
        yield row("all", "blocking", work)
        yield row("stratified", "z3", steps)
        yield row("all", "both ways", steps, total=True)
        yield row("all", "z3", steps)
        yield row("all", "z3", steps, total=True)


def _integers(*, maps: bool = False) -> Iterator[Attempt]:
    """Yield the rows for a theory with arithmetic, such as that of a bank.

    A row that asks for more lemmas about `sums` is skipped if there is no sum.
    """
    yield Attempt(ALONE, "alone", "z3", TINY)
    yield Attempt(BRIEF, "all", "both ways", SMALL, total=True)
    yield Attempt(FIRST, "cached", "z3", MEDIUM, total=True)
    yield Attempt(FIRST, "stratified", "z3", SMALL)
    yield Attempt(FIRST, "near", "both ways", MEDIUM)
    yield Attempt(FIRST, "all", "model-based", WORK // 5, when="no sums")
    yield Attempt(FIRST, "all", "forward", MEDIUM)
    yield Attempt(FIRST, "all", "z3", MEDIUM, total=True)
    yield Attempt(FIRST, "all", "both ways", LARGE, total=True, sums=Depth.PAIRS)
    yield from _larger_budgets("z3", collections=maps)


def _larger_budgets(last_engine: Engine, *, collections: bool) -> Iterator[Attempt]:
    """Yield the last rows for integers, maps and lists. They all use every hypothesis."""
    for retry in range(_RETRIES + 1):
        steps = LARGE * 2**retry
        work = 2 * WORK * 2**retry
        row = partial(Attempt, LONG if retry else SHORT, "all", seed=1 + retry)
        yield row("model-based", work, horizon=HORIZON + retry // 2, when="no sums")
        yield row("both ways", 2 * steps, total=True, sums=Depth.TRIPLES)
        with_most_terms = row("both ways", steps, total=True, owners=True, opened=True)
        yield with_most_terms
        if collections:
            yield with_most_terms._replace(laws=Strength.EXTENSIONAL)
        yield row(last_engine, steps, total=True)
        yield row(last_engine, steps, total=True, sums=Depth.TRIPLES)


def _maps() -> Iterator[Attempt]:
    """Yield the rows for maps. These need few laws, so most rows are those for integers."""
    yield Attempt(FIRST, "own", "forward", MEDIUM, when="only maps")
    yield Attempt(FIRST, "near universal", "forward", MEDIUM, when="only maps")
    yield from _integers(maps=True)


def _lists_directly() -> Iterator[Attempt]:
    """Yield the rows of the direct encoding, which proves most obligations about lists."""
    yield Attempt(BRIEF, "all", "direct", MEDIUM)
    yield Attempt(FIRST, "cached", "direct", LARGE)
    yield Attempt(FIRST, "cached", "direct", LARGE, reach=Reach.NORMAL)
    yield Attempt(FIRST, "light", "direct", MEDIUM, when="heavy")
    yield Attempt(FIRST, "all", "direct", LARGE)
    yield Attempt(FIRST, "all", "direct", LARGE, reach=Reach.NORMAL)
    yield Attempt(FIRST, "light", "direct", MEDIUM, reach=Reach.WIDE)
    for retry in range(3):
        steps = LARGE * 2**retry
        row = partial(Attempt, LONG if retry else SHORT, seed=1 + retry)
        yield row("all", "direct", steps, split=True)
        yield row("all", "direct", steps, split=True, reach=Reach.NORMAL)
        for _ in range(3):  # each row draws other hypotheses
            yield row("random", "direct", steps, split=True, when="heavy")
            yield row("random", "direct", steps, split=True, when="heavy", reach=Reach.NORMAL)
        yield row("all", "direct", steps, reach=Reach.WIDE)


def _lists_by_laws() -> Iterator[Attempt]:
    """Yield the rows in which lists are uninterpreted, and `collection_laws` describe them.

    None has the engine "z3": on the laws about positions it diverges, and ignores its budget.

    Needed by tests/prove/lists/store.accord.
    """
    yield Attempt(ALONE, "alone", "forward", TINY)
    yield Attempt(BRIEF, "all", "both ways", SMALL, total=True)
    for laws in Strength:
        yield Attempt(FIRST, "cached", "both ways", MEDIUM, total=True, laws=laws)
    extensional = Attempt(
        FIRST, "near universal", "both ways", MEDIUM, total=True, laws=Strength.EXTENSIONAL
    )
    yield extensional._replace(when="comprehension")
    yield Attempt(FIRST, "near universal", "forward", SMALL)
    yield Attempt(FIRST, "universal", "forward", MEDIUM, total=True)
    yield Attempt(FIRST, "all", "forward", MEDIUM, total=True)
    yield Attempt(FIRST, "one witness", "forward", MEDIUM, total=True)
    yield extensional
    yield Attempt(FIRST, "all", "model-based", WORK // 5, laws=Strength.ORDER)
    yield Attempt(SHORT, "few witnesses", "forward", LARGE, total=True)
    yield Attempt(FIRST, "all", "both ways", LARGE, total=True, sums=Depth.PAIRS)
    yield from _larger_budgets("forward", collections=True)


TABLES: Final = {
    "first-order": tuple(_first_order()),
    "integers": tuple(_integers()),
    "maps": tuple(_maps()),
    "lists": (*_lists_directly(), *_lists_by_laws()),
}
