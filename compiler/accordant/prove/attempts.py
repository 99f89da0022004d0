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

Most rows have a comment with a spec that needs them. Without the row, some obligation of the spec
takes at least twice as long, or is left to a greater effort. The selection of lemmas makes no
effort beyond "quick", so there such a proof would be lost.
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
    "", "hinted", "no sums", "only maps", "openable", "heavy", "probe", "comprehension"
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

_RETRIES: Final = (2, 8, 32)
"""The factors by which the rounds of the long effort multiply the budgets."""


def _with_retries(*rows: Attempt) -> Iterator[Attempt]:
    """Yield the rows of a table, and then those of the long effort.

    It repeats each row of the short effort that has all hypotheses, with other seeds and larger
    budgets. Few proofs get this far, but which ones do changes with `--seed` and with any edit. So
    the repeated rows cover the engines, whether or not a spec needs each one today.

    Needed by tests/prove/fixes/paxos_pruning.accord.
    """
    yield from rows
    repeated = [row for row in rows if row.efforts == SHORT and row.hypotheses == "all"]
    for retry, factor in enumerate(_RETRIES, 1):
        for row in repeated:
            yield row._replace(
                efforts=LONG,
                budget=factor * row.budget,
                seed=row.seed + retry,
                horizon=HORIZON + retry if row.is_model_based else HORIZON,
            )


def _first_order() -> Iterator[Attempt]:
    """Yield the rows for a theory without integers, lists or maps, such as that of Paxos."""
    # The only rows of their efforts.
    yield Attempt(ALONE, "alone", "z3", TINY)
    yield Attempt(BRIEF, "all", "model-based", WORK // 10)
    yield Attempt(TRIAGE, "all", "model-based", WORK // 10)

    # Hints come from inference, so begin with the engine with which it has found the proof.
    # Needed by tests/inference/logs/fetch.accord, with its inferred invariants:
    yield Attempt(FIRST, "all", "model-based", WORK, when="hinted")

    # A step of a liveness proof assumes all earlier steps, whose witnesses need more elements.
    # Needed by specs/paxos.accord:
    yield Attempt(
        FIRST, "universal or own", "model-based", WORK, elements=4 * ELEMENTS, when="probe"
    )

    # Most obligations end here, with a part of the hypotheses or with few instances.
    # Needed by specs/raft.accord:
    yield Attempt(FIRST, "cached", "z3", LARGE)
    # Needed by tests/released/c13b8567/specs/bucket_log.accord:
    yield Attempt(FIRST, "stratified", "z3", SMALL, movable=True)
    # Needed by specs/raft.accord, both:
    yield Attempt(FIRST, "near", "both ways", MEDIUM, movable=True)
    yield Attempt(FIRST, "one of many witnesses", "both ways", 2 * SMALL)
    # Needed by tests/survey/etcd_raft.accord:
    yield Attempt(FIRST, "all", "model-based", WORK // 10, movable=True)
    # Needed by specs/raft.accord:
    yield Attempt(FIRST, "all", "blocking", WORK // 5, movable=True)

    # E-matching, with more hypotheses and more terms to match from row to row.
    # Needed by tests/survey/tendermint.accord:
    yield Attempt(FIRST, "stratified", "both ways", MEDIUM, movable=True)
    # Needed by benchmarks/papers/vertical_paxos.accord, both:
    yield Attempt(FIRST, "all", "forward", MEDIUM, movable=True)
    yield Attempt(FIRST, "all", "both ways", MEDIUM, total=True, movable=True)
    # Needed by specs/causal_broadcast.accord, for its liveness proof:
    yield Attempt(
        FIRST, "all", "both ways", MEDIUM, total=True, opened=True, when="openable", movable=True
    )

    # Larger budgets.
    # Needed by tests/survey/paxos_register.accord:
    yield Attempt(FIRST, "all", "model-based", WORK, seed=1)
    # Needed by specs/consistent_hashing.accord:
    yield Attempt(SHORT, "stratified", "z3", LARGE)
    # For the retries:
    yield Attempt(SHORT, "all", "model-based", WORK, seed=2)
    yield Attempt(SHORT, "all", "both ways", LARGE, total=True, seed=2)
    yield Attempt(SHORT, "all", "z3", LARGE)


def _integers() -> Iterator[Attempt]:
    """Yield the rows for a theory with arithmetic, such as that of a bank, or with maps.

    A row that asks for more lemmas about `sums` is skipped if there is no sum.
    """
    # The only rows of their efforts.
    yield Attempt(ALONE, "alone", "z3", TINY)
    yield Attempt(BRIEF, "all", "both ways", SMALL, total=True)

    # Needed by benchmarks/papers/stoppable_paxos.accord:
    yield Attempt(FIRST, "near universal", "forward", MEDIUM, when="only maps")
    # After an edit, this finds again a proof that took a greater effort.
    yield Attempt(FIRST, "cached", "z3", MEDIUM, total=True)
    # Needed by specs/job_queue.accord:
    yield Attempt(FIRST, "stratified", "z3", SMALL)
    # Needed by specs/bank_transfer.accord:
    yield Attempt(FIRST, "all", "model-based", WORK // 5, when="no sums")
    # Needed by specs/job_queue.accord:
    yield Attempt(FIRST, "all", "forward", MEDIUM)
    # A state that this row finds ends the attempts at a false claim.
    yield Attempt(FIRST, "all", "z3", MEDIUM, total=True)
    # Needed by tests/prove/integers/ledger.accord:
    yield Attempt(FIRST, "all", "both ways", LARGE, total=True, sums=Depth.PAIRS)
    yield from _larger_budgets()
    # For the retries:
    yield Attempt(SHORT, "all", "z3", LARGE, total=True, seed=1)
    # Only with the most lemmas about sums does a state end the attempts at a false claim.
    yield Attempt(SHORT, "all", "z3", LARGE, total=True, seed=1, sums=Depth.TRIPLES)


def _larger_budgets() -> Iterator[Attempt]:
    """Yield the rows for integers, maps and lists that have the most lemmas, terms and laws."""
    row = partial(Attempt, SHORT, "all", seed=1)
    # For the retries:
    yield row("model-based", 2 * WORK, when="no sums")
    # Needed by tests/prove/integers/ledger.accord:
    yield row("both ways", 2 * LARGE, total=True, sums=Depth.TRIPLES)
    # Needed by `OWNED_BALLOTS` in tests/prove/test_attempts.py:
    yield row("both ways", LARGE, total=True, owners=True, opened=True, laws=Strength.EXTENSIONAL)


def _lists_directly() -> Iterator[Attempt]:
    """Yield the rows of the direct encoding, which proves most obligations about lists."""
    # Needed by tests/inference/replication/raft_batches.accord, with its inferred invariants:
    yield Attempt(BRIEF, "all", "direct", MEDIUM)
    # Needed by specs/viewstamped_replication.accord:
    yield Attempt(FIRST, "cached", "direct", LARGE, reach=Reach.NORMAL)
    # Needed by tests/inference/replication/raft_batches.accord, with its inferred invariants:
    yield Attempt(FIRST, "light", "direct", MEDIUM, when="heavy")
    # Inference finds many of its proofs with this reach, and they must be found again here.
    yield Attempt(FIRST, "all", "direct", LARGE)
    # Needed by specs/viewstamped_replication.accord, both:
    yield Attempt(FIRST, "all", "direct", LARGE, reach=Reach.NORMAL)
    yield Attempt(FIRST, "light", "direct", MEDIUM, reach=Reach.WIDE)
    # Needed by tests/inference/replication/raft_batches.accord, with its inferred invariants:
    yield Attempt(SHORT, "all", "direct", LARGE, seed=1, reach=Reach.NORMAL, split=True)
    # For the retries:
    yield Attempt(SHORT, "all", "direct", LARGE, seed=1, reach=Reach.WIDE)


def _lists_by_laws() -> Iterator[Attempt]:
    """Yield the rows in which lists are uninterpreted, and `collection_laws` describe them.

    None has the engine "z3": on the laws about positions it diverges, and ignores its budget.

    Needed by tests/prove/lists/store.accord.
    """
    # Needed by the checkout's migration in tests/services/test_checkout.py, both:
    yield Attempt(ALONE, "alone", "forward", TINY)
    yield Attempt(BRIEF, "all", "both ways", SMALL, total=True)
    # After an edit, this finds again a proof that took a greater effort.
    yield Attempt(FIRST, "cached", "both ways", MEDIUM, total=True)
    extensional = Attempt(
        FIRST, "near universal", "both ways", MEDIUM, total=True, laws=Strength.EXTENSIONAL
    )
    # Needed by benchmarks/rounds/billing.accord:
    yield extensional._replace(when="comprehension")
    # Needed by the checkout's migration:
    yield Attempt(FIRST, "near universal", "forward", SMALL)
    # Needed by specs/viewstamped_replication.accord, both:
    yield Attempt(FIRST, "all", "forward", MEDIUM, total=True)
    yield Attempt(FIRST, "one witness", "forward", MEDIUM, total=True)
    # Needed by the checkout's migration:
    yield extensional
    # Needed by tests/prove/lists/store.accord:
    yield Attempt(FIRST, "all", "model-based", WORK // 5, laws=Strength.ORDER)
    # Needed by specs/viewstamped_replication.accord:
    yield Attempt(SHORT, "few witnesses", "forward", LARGE, total=True)
    # As for integers, so that a list elsewhere in a spec does not cost a proof about sums.
    yield Attempt(FIRST, "all", "both ways", LARGE, total=True, sums=Depth.PAIRS)
    yield from _larger_budgets()


TABLES: Final = {
    "first-order": tuple(_with_retries(*_first_order())),
    "integers": tuple(_with_retries(*_integers())),
    "lists": tuple(_with_retries(*_lists_directly(), *_lists_by_laws())),
}
