"""The prover's attempts at one obligation, in their order: a table for each kind of theory.

Every attempt uses only consequences of the hypotheses. So these tables decide whether a proof is
found and how soon, never whether it is valid.

The time for one obligation has a heavy tail: where one seed diverges, the next mostly proves it in
a fraction of a second. So budgets are small at first, and other seeds come before larger ones.

How to read a row. `Attempt(NORMAL, "near", "both ways", MEDIUM)` says: at every effort from
"normal" upwards, select the hypotheses that are about nearly the same variables as the obligation,
and instantiate them by E-matching for at most `MEDIUM` of Z3's steps. `selection.py` describes the
choices of hypotheses, and `theory.py` the efforts.

Why fewer hypotheses help. Paxos has invariants such as "for every proposal there is a quorum that
has promised". Each instance of one creates a new term, its *witness*, at which the solver
instantiates the other invariants, and so on without end. A proof needs few of them, but we do not
know which. So the rows try different subsets; "one of many witnesses" tries such invariants singly.

Each row has a comment with a spec that needs it. Without the row, some obligation of the spec takes
more than twice as long, or is not decided at the same effort. The selection of lemmas makes no
effort beyond "normal", so there such a proof would be lost. `python -m benchmarks.ablation.rows`
measures this, and `python -m benchmarks.prover --attempts` counts what each row proves.
"""

from collections.abc import Iterator
from functools import partial
from typing import Final, Literal, NamedTuple

from accordant.prove.encoding import Depth, Strength
from accordant.prove.hypotheses import Selection
from accordant.prove.obligations import Effort
from accordant.prove.solvers.direct import Reach
from accordant.prove.solvers.instantiation import ELEMENTS, HORIZON, WORK

type Engine = Literal["z3", "forward", "both ways", "model-based", "blocking", "direct"]
"""What instantiates the quantifiers: Z3 itself; E-matching alone, in one of the two forms of
`triggers`; `instantiation`, without or with `blocking`; or E-matching in the `direct` encoding."""

type Condition = Literal[
    "",
    "hinted",
    "sums",
    "no sums",
    "only maps",
    "openable",
    "heavy",
    "probe",
    "comprehension",
    "wide",
    "no projections",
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
    projected: bool = False
    """Whether the hidden `exists` of `sent M(_)` become `projections`. Only for E-matching."""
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
    repeated: bool = False
    """Whether the highest effort makes this attempt again; see `_with_retries`."""

    @property
    def is_model_based(self) -> bool:
        """Whether Z3 sees no quantifiers. Functions are then functions, and so `total`."""
        return self.engine in ("model-based", "blocking")

    @property
    def name(self) -> str:
        """What the engine is given besides hypotheses, as a proof file says it."""
        defaults = self._field_defaults.items()
        options = (
            option if value is True else f"{option} {value:d}"
            for option, default in defaults
            if (value := getattr(self, option)) != default and option not in _OF_THE_TABLE
        )
        return ", ".join((f"{self.engine} {self.budget}", *options))

    def is_part_of(self, effort: Effort) -> bool:
        """Whether an effort makes this attempt."""
        if effort == "z3 only":
            return "normal" in self.efforts and not self.is_model_based
        return effort in self.efforts


_OF_THE_TABLE: Final = ("when", "movable", "repeated")

MINIMAL: Final[tuple[Effort, ...]] = ("minimal",)
NORMAL: Final[tuple[Effort, ...]] = ("normal", "high", "highest")
HIGH: Final[tuple[Effort, ...]] = ("high", "highest", "high only")
HIGHEST: Final[tuple[Effort, ...]] = ("highest", "highest only")

SMALL: Final = 100_000
MEDIUM: Final = 500_000
LARGE: Final = 2_000_000
"""Budgets in Z3's steps. The last is about half a second."""

_RETRIES: Final = (2, 8, 32)
"""The factors by which the rounds of the highest effort multiply the budgets."""


def _with_retries(*rows: Attempt) -> Iterator[Attempt]:
    """Yield the rows of a table, and then those of the highest effort.

    It makes the `repeated` attempts again, with other seeds and larger budgets. Few proofs get this
    far, but which ones do changes with `--seed` and with any edit. So these cover the engines.

    Needed by tests/inference/replication/raft_batches.accord with its inferred invariants.
    """
    yield from rows
    repeated = [row for row in rows if row.repeated]
    for retry, factor in enumerate(_RETRIES, 1):
        for row in repeated:
            yield row._replace(
                efforts=HIGHEST,
                repeated=False,
                budget=factor * row.budget,
                seed=row.seed + retry,
                horizon=HORIZON + retry if row.is_model_based else HORIZON,
            )


def _first_order() -> Iterator[Attempt]:
    """Yield the rows for a theory without integers, lists or maps, such as that of Paxos."""
    # Needed by benchmarks/rounds/paxos_owned_ballots.accord:
    yield Attempt(MINIMAL, "all", "model-based", WORK // 10)

    # Hints come from inference, so begin with the engine with which it has found the proof.
    # Needed by tests/inference/logs/fetch.accord with its inferred invariants:
    yield Attempt(NORMAL, "all", "model-based", WORK, when="hinted")

    # A step of a liveness proof assumes all earlier steps, whose witnesses need more elements.
    # Needed by specs/paxos.accord:
    yield Attempt(
        NORMAL, "universal or own", "model-based", WORK, elements=4 * ELEMENTS, when="probe"
    )

    # Most obligations end here, with a part of the hypotheses or with few instances.
    # Needed by specs/raft.accord:
    yield Attempt(NORMAL, "cached", "z3", LARGE)
    # Needed by specs/consistent_hashing.accord:
    yield Attempt(NORMAL, "stratified", "z3", SMALL, movable=True)
    # Needed by tests/survey/tendermint.accord:
    yield Attempt(NORMAL, "near", "both ways", MEDIUM, movable=True)
    # Needed by specs/raft.accord:
    yield Attempt(NORMAL, "one of many witnesses", "both ways", 2 * SMALL)
    # Needed by tests/survey/etcd_raft.accord:
    yield Attempt(NORMAL, "all", "model-based", WORK // 10, movable=True)
    # Needed by tests/survey/etcd_raft.accord:
    yield Attempt(NORMAL, "all", "blocking", WORK // 5, movable=True)

    # E-matching, with more hypotheses and more terms to match from row to row.
    # Needed by tests/survey/tendermint.accord:
    yield Attempt(NORMAL, "stratified", "both ways", MEDIUM, movable=True)
    # Needed by tests/prove/fixes/paxos_pruning.accord:
    yield Attempt(NORMAL, "all", "forward", MEDIUM, movable=True)
    # Needed by tests/inference/fenced_log.accord:
    yield Attempt(NORMAL, "all", "both ways", MEDIUM, total=True, movable=True)
    # Needed by specs/causal_broadcast.accord, for its liveness proof:
    yield Attempt(
        NORMAL, "all", "both ways", MEDIUM, total=True, opened=True, when="openable", movable=True
    )

    yield from _projected()

    # Larger budgets.
    # Model-based instantiation tries too many names for the columns of a message with a record.
    # Needed by tests/prove/spellings/cas_store_named.accord:
    yield Attempt(HIGH, "all", "both ways", 4 * LARGE, when="wide")
    # Needed by tests/survey/paxos_register.accord:
    yield Attempt(NORMAL, "all", "model-based", WORK, seed=1, movable=True)
    # Needed by specs/consistent_hashing.accord:
    yield Attempt(HIGH, "stratified", "z3", LARGE, repeated=True)
    # Needed by tests/survey/etcd_raft.accord:
    yield Attempt(HIGH, "all", "model-based", WORK, seed=2, repeated=True)
    # Needed by tests/prove/fixes/paxos_pruning.accord:
    yield Attempt(HIGH, "all", "both ways", LARGE, total=True, seed=2, repeated=True)


def _projected() -> Iterator[Attempt]:
    """Yield the rows for invariants that conclude `sent M(_)`, or a `sent` without `from`."""
    # Needed by tests/prove/spellings/cas_store.accord:
    yield Attempt(NORMAL, "all", "both ways", MEDIUM, projected=True, movable=True)
    # Needed by tests/prove/spellings/cas_store.accord:
    yield Attempt(HIGH, "all", "both ways", 4 * LARGE, projected=True, repeated=True)


def _integers() -> Iterator[Attempt]:
    """Yield the rows for a theory with arithmetic, such as that of a bank, or with maps."""
    # Brief attempts with few lemmas about sums mostly fail, and use up a quick round.
    # Needed by `RING_WITH_ORIGINS` in tests/inference/messages/test_protocols.py:
    yield Attempt(MINIMAL, "all", "both ways", SMALL, total=True, when="no sums")
    # Needed by benchmarks/papers/stoppable_paxos.accord:
    yield Attempt(NORMAL, "near universal", "forward", MEDIUM, when="only maps")
    # Needed by specs/job_queue.accord:
    yield Attempt(NORMAL, "stratified", "z3", SMALL)
    # Needed by specs/bank_transfer.accord:
    yield Attempt(NORMAL, "all", "model-based", WORK // 5, when="no sums")
    # Needed by specs/job_queue.accord:
    yield Attempt(NORMAL, "all", "forward", MEDIUM)
    # Needed by tests/prove/integers/ledger.accord:
    yield Attempt(NORMAL, "all", "both ways", LARGE, total=True, sums=Depth.PAIRS, when="sums")
    # A step of a liveness proof assumes all claims, so each new claim makes it harder.
    # Needed by specs/job_queue.accord:
    yield Attempt(NORMAL, "all", "forward", LARGE, seed=1, when="probe")
    # Needed by `INTEGER_PAXOS` in benchmarks/ablation/mutants.py:
    yield Attempt(HIGH, "all", "model-based", 2 * WORK, seed=1, when="no sums", repeated=True)
    yield from _projected()
    yield from _larger_budgets()
    # Only with the most lemmas about sums does a state end the attempts at a false claim.
    # Needed by tests/prove/integers/ledger.accord:
    yield Attempt(HIGH, "all", "z3", LARGE, total=True, seed=1, sums=Depth.TRIPLES, repeated=True)


def _larger_budgets() -> Iterator[Attempt]:
    """Yield the rows for integers, maps and lists that have the most lemmas, terms and laws."""
    row = partial(Attempt, HIGH, "all", seed=1, repeated=True)
    # Needed by tests/prove/integers/ledger.accord.
    # Needed by `LEDGER_AND_LIST` in benchmarks/ablation/mutants.py:
    yield row("both ways", 2 * LARGE, total=True, sums=Depth.TRIPLES, when="sums")
    # Needed by `OWNED_BALLOTS` in tests/prove/test_attempts.py.
    # Needed by `BALLOTS_AND_LIST` in benchmarks/ablation/mutants.py:
    yield row("both ways", LARGE, total=True, owners=True, opened=True, laws=Strength.EXTENSIONAL)


def _lists_directly() -> Iterator[Attempt]:
    """Yield the rows of the direct encoding, which proves most obligations about lists."""
    # Needed by tests/inference/replication/raft_batches.accord with its inferred invariants:
    yield Attempt(MINIMAL, "all", "direct", MEDIUM)
    # Needed by specs/viewstamped_replication.accord:
    yield Attempt(NORMAL, "cached", "direct", LARGE, reach=Reach.NORMAL)
    # Needed by tests/inference/replication/raft_batches.accord with its inferred invariants:
    yield Attempt(NORMAL, "light", "direct", MEDIUM, when="heavy")
    # Needed by specs/viewstamped_replication.accord:
    yield Attempt(NORMAL, "all", "direct", LARGE)
    # Needed by specs/viewstamped_replication.accord:
    yield Attempt(NORMAL, "all", "direct", LARGE, reach=Reach.NORMAL)
    # Needed by specs/viewstamped_replication.accord:
    yield Attempt(NORMAL, "light", "direct", MEDIUM, reach=Reach.WIDE, repeated=True)
    # Needed by tests/inference/replication/raft_batches.accord with its inferred invariants:
    yield Attempt(
        HIGH, "all", "direct", LARGE, seed=1, reach=Reach.NORMAL, split=True, repeated=True
    )


def _lists_by_laws() -> Iterator[Attempt]:
    """Yield the rows in which lists are uninterpreted, and `collection_laws` describe them.

    None has the engine "z3": on the laws about positions it diverges, and ignores its budget.

    Needed by tests/prove/lists/store.accord.
    """
    # Needed by benchmarks/rounds/billing_with_ledger.accord, in a quick round:
    yield Attempt(MINIMAL, "all", "both ways", SMALL, total=True)
    extensional = Attempt(
        NORMAL, "near universal", "both ways", MEDIUM, total=True, laws=Strength.EXTENSIONAL
    )
    # Needed by benchmarks/rounds/billing.accord:
    yield extensional._replace(when="comprehension")
    # Needed by specs/viewstamped_replication.accord:
    yield Attempt(NORMAL, "one witness", "forward", MEDIUM, total=True)
    # Needed by `EQUAL_BATCHES` in benchmarks/ablation/mutants.py:
    yield extensional
    # Needed by tests/prove/lists/store.accord:
    yield Attempt(NORMAL, "all", "model-based", WORK // 5, laws=Strength.ORDER, repeated=True)
    # Needed by specs/viewstamped_replication.accord:
    yield Attempt(HIGH, "few witnesses", "forward", LARGE, total=True)
    # As for integers, so that a list elsewhere in a spec does not cost a proof about sums.
    # Needed by `LEDGER_AND_LIST` in benchmarks/ablation/mutants.py:
    yield Attempt(NORMAL, "all", "both ways", LARGE, total=True, sums=Depth.PAIRS, when="sums")
    yield from _larger_budgets()


TABLES: Final = {
    "first-order": tuple(_with_retries(*_first_order())),
    "integers": tuple(_with_retries(*_integers())),
    "lists": tuple(_with_retries(*_lists_directly(), *_lists_by_laws())),
}
