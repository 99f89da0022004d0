"""The monitor: it is silent where code and model agree, and finds every change to the code."""

from pathlib import Path
from typing import Any

import pytest
from accordant.conformance import CheckingError, Monitor, Violation
from accordant.conformance.abstraction import Abstraction
from accordant.conformance.actions import followed
from accordant.finite.runs.swept_ghosts import swept, swept_above
from accordant.model.term import Sort, conjuncts
from accordant_runtime.contract import Effects, Role
from accordant_runtime.membership import make_cluster
from accordant_runtime.simulation.faults import DEFAULT_FAULTS, Faults, Latency
from accordant_runtime.simulation.simulator import simulate
from accordant_runtime.step import Crash, Step

from tests.runtime.building import (
    ALL_CONSTRUCTS,
    PAXOS,
    PAXOS_SIZES,
    SPECS,
    TWO_PHASE_COMMIT,
    model_of,
    module_of,
)

FLAWED = SPECS / "flawed"
GATE = """protocol Gating
opaque Value
request Open
request Pass(value: Value)
ghost welcome: set Value
role Gate:
    open: bool
    passed: set Value
    on request Open when not open:
        open := true
        welcome := {v: Value where v not in passed}
    on request Pass(value) when open: passed += value
safety passed_were_welcome: forall g: Gate, v: Value: v in g.passed implies v in welcome
"""


def first_violation(
    spec: Path,
    changes: tuple[tuple[str, str], ...] = (),
    *,
    seeds: range,
    sizes: dict[str, int] | None = None,
    model: Path | None = None,
    **options: Any,
) -> Violation | None:
    module = module_of(spec, changes)
    cluster = make_cluster(module, sizes)
    monitor = Monitor(model_of(model or spec), **options)
    for seed in seeds:
        simulate(module, cluster, seed, steps=200, observer=monitor)
        if monitor.violations:
            return monitor.violations[0]
    return None


@pytest.mark.slow
@pytest.mark.parametrize(
    ("spec", "sizes"),
    [
        (PAXOS, PAXOS_SIZES),
        (PAXOS, {"Proposer": 1, "Acceptor": 1, "Learner": 1}),
        (PAXOS, {"Proposer": 2, "Acceptor": 4, "Learner": 1}),
        (TWO_PHASE_COMMIT, {}),
        (TWO_PHASE_COMMIT, {"Participant": 1}),
        (ALL_CONSTRUCTS, {"f": 1, "spare": 1}),
    ],
)
def test_generated_code_takes_the_steps_of_its_model(spec: Path, sizes: dict[str, int]) -> None:
    assert first_violation(spec, seeds=range(10), sizes=sizes) is None


@pytest.mark.regression
@pytest.mark.ci
def test_a_ghost_has_a_meaning_at_values_that_come_up_later(tmp_path: Path) -> None:
    spec = tmp_path / "gate.accord"
    spec.write_text(GATE)
    assert {str(sort) for sort in swept(model_of(spec))} == {"Value"}
    assert first_violation(spec, seeds=range(5), sizes={"Gate": 1}) is None


GHOSTS = """protocol Ghosts
opaque Key
counter Index
ordered Stamp
request Go(key: Key, keys: set Key)
ghost kept: {type}
role Node:
    last: Index
    stamp: Stamp
    stamps: map Key to Stamp
    on request Go(key, keys):
        pick later in Stamp where later > stamp
        last += 1
        stamp := later
        stamps[key] := later
        kept := {value}
"""


@pytest.mark.regression
@pytest.mark.parametrize(
    ("type", "value", "sorts"),
    [
        ("set Index", "{i: Index where i <= last}", set()),
        ("set Index", "{i: Index where i >= last}", {"Index"}),
        ("set Stamp", "{s: Stamp where s <= stamp}", {"Stamp"}),  # a new one may lie between
        ("set Key", "keys", set()),
        ("set Key", "{k: Key where k not in keys}", {"Key"}),
        ("map Key to Stamp", "stamps", set()),
        ("set (Key, Key)", "{a: Key, b: Key where a = b}", {"Key"}),
        ("set (Index, Index)", "{i: Index, j: Index where i < j}", {"Index"}),
        ("set Key", "{a: Key where exists b: Key: a in [b]}", {"Key"}),
    ],
)
def test_a_run_is_replayed_only_for_a_ghost_that_a_step_changes_at_new_values(
    type: str, value: str, sorts: set[str], tmp_path: Path
) -> None:
    spec = tmp_path / "ghosts.accord"
    spec.write_text(GHOSTS.format(type=type, value=value))
    assert {str(sort) for sort in swept(model_of(spec))} == sorts


@pytest.mark.regression
def test_a_ghost_is_swept_in_each_sort_that_reaches_it(tmp_path: Path) -> None:
    """`kept` has rows at new keys by itself, and at further stamps only through `above`."""
    spec = tmp_path / "ghosts.accord"
    spec.write_text(
        GHOSTS.format(type="set (Key, Stamp)", value="{k: Key, s: Stamp where s = stamp}")
        + "        above := {s: Stamp where s > stamp}\n"
        "    on request Copy(key): kept := {k: Key, s: Stamp where k = key and s in above}\n"
        "request Copy(key: Key)\nghost above: set Stamp\n"
    )
    assert {one.name for one in swept_above(model_of(spec))} == {"ghost.kept", "ghost.above"}


@pytest.mark.ci
def test_picks_that_a_step_does_not_reach_are_not_combined(tmp_path: Path) -> None:
    spec = tmp_path / "picks.accord"
    spec.write_text(
        "protocol Picks\nopaque Key\nrequest Go(keys: set Key, way: int)\noutput Got(key: Key)\n"
        "role Node:\n    on request Go(keys, way):\n"
        + "".join(
            f"        {case}:\n            pick key in keys\n            output Got(key)\n"
            for case in ("if way = 0", "elif way = 1", "else")
        )
    )
    model = model_of(spec)
    [action] = [action for action in model.actions if action.choices]
    assert len(conjuncts(followed(action, {Sort("Key")}).guard)) == 2 + len(
        conjuncts(action.enabling)
    )
    assert first_violation(spec, seeds=range(2), sizes={"Node": 1}) is None


@pytest.mark.regression
def test_a_crash_that_resets_an_answer_sweeps_nothing(tmp_path: Path) -> None:
    spec = tmp_path / "counting.accord"
    spec.write_text(
        "protocol Counting\nopaque Id\nrequest Count(id: Id)\noutput Counted(total: int)\n"
        "service Db:\n    total: int\n    operation read(): int = total\n"
        "role Web:\n    async on request Count(id) by id:\n"
        "        let total = await Db.read()\n        output Counted(total)\n"
    )
    assert not swept(model_of(spec))


def test_a_name_that_begins_with_skip_is_like_any_other(tmp_path: Path) -> None:
    spec = tmp_path / "gaps.accord"
    spec.write_text(
        "protocol Gaps\nrequest SkipOne\noutput Skipped\n"
        "service Db:\n    passed: bool\n    operation skip_gap(): passed := true\n"
        "role Web:\n    async on request SkipOne:\n"
        "        await Db.skip_gap()\n        output Skipped\n"
    )
    assert first_violation(spec, seeds=range(1), sizes={"Web": 1}) is None


@pytest.mark.slow
def test_most_ghosts_speak_of_known_values() -> None:
    for name in ("paxos", "raft", "previous/raft_1", "lineage", "prepared_commit"):
        assert not swept(model_of(SPECS / f"{name}.accord"))


MUTANTS = [
    # A guard is weaker, or gone.
    (PAXOS, "ballot > self.promised", "ballot >= self.promised"),
    (PAXOS, "if number != self.ballot:", "if False:"),
    # A guard is stronger.
    (PAXOS, "ballot >= self.promised", "ballot > self.promised"),
    # A quorum is too small.
    (PAXOS, "2 * len(self.promises) >", "4 * len(self.promises) >"),
    # Something is not made durable, or made durable and not done.
    (PAXOS, 'persist(Write("promised", (), self.promised)),', ""),
    (PAXOS, 'persist(Write("decided", (), self.decided)),', ""),
    (TWO_PHASE_COMMIT, "self.in_doubt.add(transaction)", "pass"),
    # A variable is not changed, or changed otherwise.
    (PAXOS, "self.highest = voted", "pass"),
    (PAXOS, "self.state = ProposerState.PROPOSING", "pass"),
    # A message has another content, goes to too few, or is another.
    (PAXOS, "Prepare(fresh)", "Prepare(BALLOT_ZERO)"),
    (PAXOS, "cluster.acceptor, Accept(", "cluster.acceptor[1:], Accept("),
    (TWO_PHASE_COMMIT, " Yes(transaction)", " No(transaction)"),
    (TWO_PHASE_COMMIT, " DoAbort(transaction)", " DoCommit(transaction)"),
    # A pick that the model excludes.
    (PAXOS, "Ballot(self.ballot.number + 1, self.id)", "Ballot(self.ballot.number, self.id)"),
    (
        PAXOS,
        "Ballot(self.ballot.number + 1, self.id)",
        "Ballot(self.ballot.number + 1, self.cluster.proposer[0])",
    ),
]


@pytest.mark.ci
@pytest.mark.slow(
    but=[
        "spec6-self.in_doubt.add(transaction)-pass",
        "spec8-self.state = ProposerState.PROPOSING-pass",
    ]
)
@pytest.mark.parametrize(("spec", "old", "new"), MUTANTS)
def test_a_change_to_the_code_is_a_mismatch(spec: Path, old: str, new: str) -> None:
    violation = first_violation(spec, ((old, new),), seeds=range(60))
    assert violation is not None
    assert violation.kind == "mismatch"
    assert violation.detail


@pytest.mark.ci
def test_an_output_that_the_model_does_not_make() -> None:
    violation = first_violation(
        ALL_CONSTRUCTS,
        (("Tell(Acquired(lease))", "Disarm(RetryTimer(lease))"),),
        seeds=range(60),
        sizes={"f": 1, "spare": 1},
    )
    assert violation is not None
    assert violation.kind == "mismatch"
    assert violation.detail.startswith("Client.on_grant: the model records")


UNLUCKY = Faults(latency=Latency(500, 100_000), crash_interval=60, down_range=(5, 30))
"""Messages as slow as the retries of proposers, and many short crashes."""


@pytest.mark.ci
@pytest.mark.slow(but=["two_phase_commit_majority-sizes0-faults0-20"])
@pytest.mark.parametrize(
    ("name", "sizes", "faults", "seeds"),
    [
        ("two_phase_commit_majority", {}, DEFAULT_FAULTS, 20),
        ("paxos_deaf_proposer", {}, DEFAULT_FAULTS, 20),
        ("paxos_half_quorum", {"Acceptor": 4, "Proposer": 2, "Learner": 2}, UNLUCKY, 400),
        ("paxos_volatile_promise", {"Proposer": 2, "Learner": 2}, UNLUCKY, 400),
    ],
)
def test_a_flawed_protocol_is_unsafe(
    name: str, sizes: dict[str, int], faults: Faults, seeds: int
) -> None:
    """Code and model agree, and both are wrong: that is the properties' to find."""
    spec = FLAWED / f"{name}.accord"
    model, module = model_of(spec), module_of(spec)
    monitor = Monitor(model, invariants=False)
    for seed in range(seeds):
        simulate(
            module,
            make_cluster(module, sizes),
            seed,
            steps=200,
            faults=faults,
            observer=monitor,
        )
        if monitor.violations:
            break
    assert monitor.violations
    safety = {prop.name for prop in model.properties if prop.kind == "safety"}
    assert monitor.violations[0].kind == "property"
    assert monitor.violations[0].name in safety


def test_at_the_end_is_enough_where_nothing_is_undone() -> None:
    spec = FLAWED / "two_phase_commit_majority.accord"
    violation = first_violation(spec, seeds=range(20), check="end", invariants=False)
    assert violation is not None
    assert violation.name in ("agreement", "unanimity")


def test_a_module_of_another_protocol_is_refused() -> None:
    module = module_of(PAXOS)
    monitor = Monitor(model_of(TWO_PHASE_COMMIT))
    with pytest.raises(CheckingError, match="Paxos, but the model is TwoPhaseCommit"):
        simulate(module, make_cluster(module), 1, observer=monitor)


def test_more_quorums_than_can_be_listed_are_refused() -> None:
    cluster = make_cluster(module_of(PAXOS), {**PAXOS_SIZES, "Acceptor": 41})
    with pytest.raises(CheckingError, match="41 nodes of Acceptor form"):
        simulate(module_of(PAXOS), cluster, 1, observer=Monitor(model_of(PAXOS)))


def test_details_name_the_place() -> None:
    violation = first_violation(PAXOS, (("self.highest = voted", "pass"),), seeds=range(60))
    assert violation is not None
    assert violation.name == "Proposer.deliver"
    assert "Proposer.highest(p" in violation.detail
    assert "the code has" in violation.detail


class Thorough(Monitor):
    """After each step that was compared by its changes, compares everything."""

    def after(self, step: Step, code: Role, effects: Effects | None) -> bool:
        stop = super().after(step, code, effects)
        if not stop and not isinstance(step, Crash):
            rows = self._abstraction.rows(code)
            assert self._node_difference(code, rows) is None
        return stop


@pytest.mark.slow
@pytest.mark.parametrize(
    ("spec", "sizes"),
    [
        (PAXOS, PAXOS_SIZES),
        (TWO_PHASE_COMMIT, {}),
        (ALL_CONSTRUCTS, {"f": 1, "spare": 1}),
        (SPECS / "raft.accord", {}),
        (SPECS / "map_reduce.accord", {}),
    ],
    ids=["paxos", "two_phase_commit", "all_constructs", "raft", "map_reduce"],
)
def test_what_is_equal_in_its_changes_is_equal(spec: Path, sizes: dict[str, int]) -> None:
    module = module_of(spec)
    monitor = Thorough(model_of(spec), check="end", invariants=False)
    for seed in range(3):
        cluster = make_cluster(module, sizes)
        simulate(module, cluster, seed, steps=150, observer=monitor)
        assert monitor.violations == []


@pytest.mark.ci
def test_a_long_run_is_replayed_ever_more_rarely(tmp_path: Path, monkeypatch) -> None:
    spec = tmp_path / "rising.accord"
    spec.write_text(
        "protocol Rising\ncounter Round\nrequest Step\nghost later: set Round\n"
        "role Node single never crashes:\n    round: Round\n    on request Step:\n"
        "        round += 1\n        later := {r: Round where r > round}\n"
        "safety passed: Node.round not in later\n"
    )
    grown, grow = [], Abstraction._grow
    monkeypatch.setattr(Abstraction, "_grow", lambda *given: (grown.append(given), grow(*given)))
    assert first_violation(spec, seeds=range(1)) is None
    assert max(given[-1] for given in grown) > 100
    assert len(grown) < 20
