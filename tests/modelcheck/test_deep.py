"""The search for deep violations in C: what it finds, and that it claims nothing else."""

from __future__ import annotations

from random import Random

import pytest
from accordant.model.system import Model
from accordant.modelcheck.background import Question, answers
from accordant.modelcheck.confirm import confirmed
from accordant.modelcheck.explicit.deep import DeepSearch
from accordant.modelcheck.explicit.reachability import Sweep
from accordant.modelcheck.explicit.starts import begin
from accordant.modelcheck.instances.enumeration import deep_scopes
from accordant.modelcheck.novelty.search import NoveltySearch
from accordant.modelcheck.portfolio import Search, SearchOptions
from accordant.modelcheck.replay import ReplayError, violations
from accordant.native import source
from accordant.native.build import NoCompiler, compiler
from accordant.native.novelty import Novelty, Violation
from accordant.verdict import Reachable

from benchmarks.refute import flawed_specs
from tests.compiling import compile_spec, model_of

pytestmark = pytest.mark.skipif(compiler() is None, reason="needs a C compiler")

LONG = 3600.0

LOCK = """protocol Lock
counter Round
request Turn(left: bool)
request Open
role Dial single never crashes:
    round: Round
    recent: list bool
    right: int
    on request Turn(left):
        right := right + 1 if left = (right % 3 = 0) else 0
        recent := [left]
    on request Open:
        assert right < 2
        round := round.next
safety has_more: exists r: Round: r > Dial.round
safety closed: Dial.right < 2
safety never_negative: Dial.right >= 0
"""


@pytest.fixture(autouse=True)
def only_in_c(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(NoveltySearch, "violations", lambda *given: iter(()))
    monkeypatch.setattr(NoveltySearch, "idle", True)


def lock() -> tuple[Model, str]:
    model = model_of(LOCK)
    (assertion,) = (a.name for action in model.actions for a in action.assertions)
    return model, assertion


def test_the_flawed_specs_of_the_benchmark_have_lost_their_scenarios_only() -> None:
    specs = flawed_specs()
    assert not any("\nscenario " in text for text in specs.values())
    assert "\nsafety leader_completeness:" in specs["raft_counts_older_terms"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "claim", "seed"),
    [
        ("raft_counts_older_terms", "leader_completeness", 0),
        ("reliable_broadcast_minority", "agreement", 0),
        *(
            pytest.param("textbook_raft", "state_machine_safety", seed, marks=pytest.mark.slow)
            for seed in range(3)
        ),
    ],
)
def test_deep_bugs_need_no_scenario(name: str, claim: str, seed: int) -> None:
    model = model_of(flawed_specs()[name])
    search = Search(model, SearchOptions(seed=seed))
    found = confirmed(model, search._deep_violation([claim], LONG))
    assert isinstance(found, Reachable)
    assert claim in violations(model, found.trace)
    assert found.bound.endswith("no single step can be removed")


@pytest.mark.ci
def test_it_gets_a_turn_with_and_without_inference(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Sweep, "first_violation", lambda *given: None)
    monkeypatch.setattr(Search, "_unroll", lambda *given: None)
    model, _ = lock()
    assert isinstance(Search(model).find_violation("closed", LONG), Reachable)
    assert any(isinstance(one, Reachable) for _, one in answers(Question(model, ("closed",), LONG)))


@pytest.mark.ci
def test_an_assertion_fails_in_the_last_step() -> None:
    model, assertion = lock()
    _, found = DeepSearch(model).violation([assertion], LONG)
    assert found.trace.steps[-1].action.handler == "on_request_open"
    assert assertion in violations(model, confirmed(model, found).trace)


@pytest.mark.ci
def test_a_search_finds_nothing_if_the_claim_holds_and_repeats_with_its_seed() -> None:
    model, _ = lock()
    (start,), _ = begin(model, next(deep_scopes(model))[0])
    engine = Novelty(model, start, None)
    assert engine.search(["never_negative"], Random(0), 20_000, LONG) is None
    first, second = (engine.search(["closed"], Random(1), 1_000, LONG) for _ in range(2))
    assert first is not None
    assert first == second


@pytest.mark.ci
def test_the_end_of_an_instance_is_no_violation() -> None:
    assert DeepSearch(lock()[0]).violation(["has_more"], LONG) is None


@pytest.mark.ci
def test_the_compiled_code_is_not_believed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Novelty, "search", lambda *given: Violation("closed", (), 0))
    with pytest.raises(ReplayError):
        DeepSearch(lock()[0]).violation(["closed"], LONG)


@pytest.mark.ci
def test_an_instance_that_is_too_large_gives_way_to_a_smaller_one(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(source, "_WORDS", 7)
    model = model_of(flawed_specs()["raft_counts_older_terms"])
    search = DeepSearch(model)
    assert search.violation(["leader_completeness"], LONG) is not None
    assert "5 Term" in search.bound.sizes[0]


def test_without_a_compiler_it_ends_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*given: object) -> None:
        raise NoCompiler

    monkeypatch.setattr("accordant.native.novelty.Novelty", refuse)
    assert DeepSearch(lock()[0]).violation(["closed"], LONG) is None


def test_peers_without_a_quorum_begin_with_three_nodes() -> None:
    model = compile_spec("benchmarks/broken/vshard_bug.accord").model
    assert [plan[0].size("Storage") for plan in deep_scopes(model)][:2] == [3, 2]


@pytest.mark.slow
def test_a_bug_that_needs_messages_left_over_from_long_before() -> None:
    model = compile_spec("benchmarks/broken/etcd_bug.accord").model
    found = confirmed(model, Search(model)._deep_violation(["reads_are_fresh"], LONG))
    assert "reads_are_fresh" in violations(model, found.trace)
