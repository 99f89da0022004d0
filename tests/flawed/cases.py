"""The wrong twins, and clusters in which the simulator meets what is wrong with them soon."""

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from accordant.frontend import Compiled, compile_file
from accordant.pipeline.files.modules import module_of
from accordant_runtime.contract import Module

SPECS = Path(__file__).parents[2] / "specs"


@dataclass(frozen=True, slots=True)
class Case:
    """A flawed spec, the correct one that it is a twin of, and a cluster for both.

    `correct_sizes`: those of the correct spec, where they must differ. `breaks`: the safety
    property that an execution must break; or, if not `unsafe`, the `possible` that is out of
    reach for ever at its end, or the `eventually` that never comes about. `rare`: too many things
    must come together for the simulator to meet it by chance. `long`: to prove what holds of it all
    the same takes ten times as long as to find the execution, so only the slow tests do both.
    """

    name: str
    twin: str
    sizes: Mapping[str, int]
    breaks: str = "agreement"
    unsafe: bool = True
    correct_sizes: Mapping[str, int] | None = None
    rare: bool = False
    long: bool = False

    @property
    def path(self) -> Path:
        """The flawed spec."""
        return SPECS / "flawed" / f"{self.name}.accord"

    @property
    def has_scenarios(self) -> bool:
        """Whether the spec tells its execution itself."""
        return "\nscenario " in self.path.read_text("utf-8")

    @property
    def twin_sizes(self) -> Mapping[str, int]:
        """The cluster of the correct spec."""
        return self.sizes if self.correct_sizes is None else self.correct_sizes

    @property
    def twin_path(self) -> Path:
        """The correct spec."""
        return SPECS / f"{self.twin}.accord"


CASES = (
    Case("paxos_deaf_proposer", "paxos", {"Proposer": 2, "Acceptor": 3, "Learner": 2}, long=True),
    # Half of the acceptors is not a majority where their number is even.
    Case("paxos_half_quorum", "paxos", {"Proposer": 2, "Acceptor": 4, "Learner": 2}, long=True),
    # One acceptor is a majority: one crash is enough. Of three learners one hears the second
    # decision before the others do, and holds it beside theirs.
    Case(
        "paxos_volatile_promise", "paxos", {"Proposer": 2, "Acceptor": 1, "Learner": 3}, long=True
    ),
    Case(
        "paxos_hasty_learner",
        "paxos",
        {"Proposer": 2, "Acceptor": 3, "Learner": 2},
        "told_for_good",
    ),
    Case(
        "linearizable_register_dirty_read",
        "linearizable_register",
        {"Backup": 2, "Client": 3},
        "atomic",
    ),
    Case("two_phase_commit_majority", "two_phase_commit", {"Participant": 3}),
    Case("three_phase_commit_partition", "three_phase_commit", {"Participant": 2}, long=True),
    # Safe, but it blocks: no run shows that, since it is about what can happen no more.
    Case("two_phase_commit_blocking", "two_phase_commit", {"Participant": 3}, "decided", False),
    # It agrees, but a split vote stays split.
    Case(
        "textbook_paxos",
        "paxos",
        {"Node": 3},
        "still_learnable",
        False,
        {"Proposer": 2, "Acceptor": 3, "Learner": 2},
    ),
    Case("one_phase_paxos", "paxos", {"Proposer": 2, "Acceptor": 1, "Learner": 3}),
    Case(
        "flexible_paxos_touching_quorums",
        "flexible_paxos",
        {"Proposer": 2, "Acceptor": 2, "Learner": 2, "q1": 1, "q2": 1},
        correct_sizes={"Proposer": 2, "Acceptor": 2, "Learner": 2, "q1": 2, "q2": 1},
    ),
    Case(
        "fast_paxos_majorities",
        "fast_paxos",
        {"Proposer": 2, "Coordinator": 2, "Acceptor": 3, "Learner": 2},
        # Two coordinators break the twin; where all is well they disturb each other.
        correct_sizes={"Proposer": 2, "Coordinator": 1, "Acceptor": 3, "Learner": 3},
    ),
    # As for Paxos: one acceptor is a majority, and of three learners one hears the second decision
    # first.
    Case(
        "multi_paxos_fresh_commands",
        "multi_paxos",
        {"Proposer": 2, "Acceptor": 1, "Learner": 3},
        long=True,
    ),
    Case("shard_transfer_two_servers", "shard_transfer", {"Node": 2}, "one_server"),
    Case(
        "consistent_hashing_repeated_changes",
        "consistent_hashing",
        {"Router": 2},
        "routers_agree",
    ),
    Case("map_reduce_both_counted", "map_reduce", {"Worker": 2}, "one_result_of_every_map"),
    Case(
        "chain_replication_early_answers",
        "chain_replication",
        {"Replica": 2},
        "nothing_is_lost",
        long=True,
    ),
    Case("chain_replication_first_answers", "chain_replication", {"Replica": 2}, "reads_are_fresh"),
    Case(
        "primary_backup_unacknowledged_view",
        "primary_backup",
        {"Server": 2},
        "reads_are_fresh",
    ),
    Case("viewstamped_replication_own_log", "viewstamped_replication", {"Replica": 3}),
    Case(
        "logless_reconfiguration_uncommitted",
        "logless_reconfiguration",
        {"Node": 3},
        "one_primary_per_term",
        rare=True,  # two particular removals, and two elections in the same term after them
    ),
    Case("causal_broadcast_fifo", "causal_broadcast", {"Node": 3}, "causal_order"),
    Case("vector_clocks_one_ahead", "vector_clocks", {"Node": 3}, "causal_order"),
    Case("money_transfer_credits_twice", "money_transfer", {"Branch": 2}, "nothing_is_created"),
    Case("pn_counter_one_total", "pn_counter", {"Replica": 2}, "exact_when_up_to_date"),
    Case("timed_lease_late_start", "timed_lease", {"Client": 2}, "one_holder"),
    # Work has to cross the token in both directions before random requests make all passive.
    Case(
        "safra_without_colours", "safra", {"Worker": 2}, "announced_only_when_terminated", rare=True
    ),
    Case("lineage_missing_inputs", "lineage", {"Worker": 2}, "all_have_the_same"),
    # Of three nodes one lies: any two share one, which may be the liar.
    Case(
        "reliable_broadcast_minority",
        "reliable_broadcast",
        {"Node": 3, "f": 1},
        correct_sizes={"Node": 4, "f": 1},
    ),
    # Safe as well, but a candidate waits for votes that nobody sends.
    Case(
        "raft_election_asks_once", "raft_election", {"Server": 3}, "who_stands_alone_leads", False
    ),
    Case("table_commit_cleans_up", "table_commit", {"Writer": 2}, "head_exists"),
    Case(
        "ordered_recovery",
        "prepared_commit",
        {"App": 1},
        correct_sizes={"Writer": 2, "Sweeper": 2},
    ),
    Case("bank_transfer_credits_twice", "bank_transfer", {"Teller": 2}, "conserved"),
    Case("job_queue_key_per_attempt", "job_queue", {"Front": 1, "Worker": 2}, "charged_once"),
    Case(
        "bucket_log_deletes_first",
        "bucket_log",
        {"Writer": 2, "Collector": 1},
        "nothing_lost",
    ),
    Case(
        "sharded_store_installs_twice",
        "sharded_store",
        {"Router": 2, "Mover": 2},
        "reads_find_the_last_write",
    ),
    Case(
        "sharded_store_unlocks_undecided",
        "sharded_store",
        {"Router": 2},
        "transfers_are_atomic",
        correct_sizes={"Router": 2, "Mover": 2},
    ),
    Case(
        "sharded_documents_late_receipt",
        "sharded_documents",
        {"Router": 2},
        "pays_once",
        correct_sizes={"Router": 2, "Mover": 2},
    ),
    Case("raft_volatile_vote", "raft", {"Server": 3}, "election_safety"),
    Case("raft_no_up_to_date_check", "raft", {"Server": 3}, "state_machine_safety"),
    Case("raft_truncates_always", "raft", {"Server": 3}, "state_machine_safety"),
    # A snapshot has to wait while an entry is written and acknowledged, and then an election comes.
    Case("raft_install_cuts", "raft", {"Server": 3}, "state_machine_safety", rare=True),
    Case("raft_stale_read", "raft", {"Server": 3}, "reads_are_fresh"),
    # Four elections in the right order, among three servers: random runs don't meet it.
    Case(
        "raft_counts_older_terms",
        "raft",
        {"Server": 3},
        "leader_completeness",
        rare=True,
    ),
)
"""Every spec in specs/flawed; a test compares."""

STEPS = 200
"""Steps a seed."""


@cache
def compiled(path: Path) -> Compiled:
    """Return a spec as far as its model."""
    return compile_file(path)


@cache
def module(path: Path) -> Module:
    """Return the module of a spec, built unproved."""
    return module_of(compiled(path).protocol)
