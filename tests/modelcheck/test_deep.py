"""The search for deep violations in C: what it finds, and that it claims nothing else."""

import pytest
from accordant.deadline import spend
from accordant.describe.common import deep
from accordant.model.system import Model
from accordant.model.term import FALSE
from accordant.modelcheck.bugs import compiled
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.executions.replaying import ReplayError, violations
from accordant.native import build
from accordant.native.build import compiler, using_cores
from accordant.native.concrete.printer import Printer, Unit
from accordant.report.text.instances import deep_lines
from accordant.verdict import Reachable

from benchmarks.refute import flawed_specs
from tests.command.running import ROOT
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


@pytest.fixture
def only_in_c(monkeypatch):
    monkeypatch.setattr("accordant.modelcheck.bugs.search._ALONE", 0)
    monkeypatch.setattr(NoveltySearch, "_walks", lambda *given: spend(0.1))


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
    found = confirmed(model, NoveltySearch(model, seed=seed).violation(claim, LONG))
    assert isinstance(found, Reachable)
    assert claim in violations(model, found.trace)
    assert found.bound.endswith("no single step can be removed")


@pytest.mark.slow
def test_an_assertion_fails_in_the_last_step(only_in_c) -> None:
    model, assertion = lock()
    found = confirmed(model, NoveltySearch(model).violation(assertion, LONG))
    assert [step.action.handler for step in found.trace.steps] == [
        *["on_request_turn"] * 2,
        "on_request_open",
    ]
    assert assertion in violations(model, found.trace)


def test_a_handler_may_run_first_in_a_step_that_only_fails_its_assertion(only_in_c) -> None:
    model = model_of(
        """protocol Check
request Go
role Node single never crashes:
    is_ready: bool
    on request Go: assert is_ready
"""
    )
    assert isinstance(confirmed(model, NoveltySearch(model).violation(None, LONG)), Reachable)


@pytest.mark.slow
def test_the_end_of_an_instance_is_no_violation(only_in_c) -> None:
    assert NoveltySearch(lock()[0]).violation("has_more", 1) is None


@pytest.mark.ci
def test_the_compiled_code_is_not_believed(only_in_c, monkeypatch) -> None:
    right = Unit.formula
    monkeypatch.setattr(Unit, "formula", lambda unit, term, places: right(unit, FALSE, places))
    with pytest.raises(ReplayError, match="only the compiled search finds"):
        NoveltySearch(lock()[0]).violation("never_negative", 1)


@pytest.mark.ci
def test_a_wrong_step_is_noticed_without_a_violation(only_in_c, monkeypatch) -> None:
    right = Printer.expression

    def wrong(printer, term):
        return right(printer, term).replace("add(", "subtract(")

    monkeypatch.setattr(Printer, "expression", wrong)
    with pytest.raises(ReplayError, match="another value of Dial"):
        NoveltySearch(lock()[0]).violation("has_more", 1)


@pytest.mark.slow
def test_one_seed_with_one_job_repeats_and_more_jobs_take_more_seeds(only_in_c, monkeypatch):
    monkeypatch.setattr(compiled, "_ALONE", 1)
    monkeypatch.setattr(build, "usable_cpus", lambda: 3)

    def steps(seed, jobs):
        search = NoveltySearch(lock()[0], seed=seed)
        with using_cores(jobs):
            assert search.violation("never_negative", 0.4) is None
        assert len(search.compiled.seeds) == jobs
        return search.steps

    first = steps(0, 1)
    assert first == steps(0, 1) != steps(1, 1)
    assert steps(0, 3) > 2 * first


@pytest.mark.ci
def test_without_a_compiler_walks_remain_and_the_report_says_what_to_do(monkeypatch):
    monkeypatch.setattr(build, "compiler", lambda: None)
    monkeypatch.setattr("accordant.modelcheck.bugs.search._WITHOUT", 0.5)
    search = NoveltySearch(lock()[0])
    assert search.violation("never_negative", LONG) is None
    assert search.violation("closed", LONG) is None  # it has done all that it can
    assert NoveltySearch(lock()[0]).violation("closed", LONG) is not None
    assert "pip install ziglang" in "".join(deep_lines(deep(lock()[0], search.bound)))


@pytest.mark.ci
@pytest.mark.slow(but=["shard_lease"])
@pytest.mark.parametrize("name", ["shard_lease", "price_cache"])
def test_two_events_may_have_to_lie_between_250_and_1000_ms_apart(name, only_in_c) -> None:
    model = compile_spec(ROOT / f"benchmarks/broken/{name}.accord").model
    assert isinstance(confirmed(model, NoveltySearch(model).violation(None, 5)), Reachable)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["etcd_bug", "finished_shard_leased_again"])
def test_a_bug_that_needs_messages_or_calls_left_over_from_long_before(name) -> None:
    model = compile_spec(f"benchmarks/broken/{name}.accord").model
    assert isinstance(confirmed(model, NoveltySearch(model).violation(None, LONG)), Reachable)


COURSES = """protocol Courses
opaque Course
opaque Student
request Join(course: Course, student: Student)
output Overfull
service School:
    enrolled: set (Course, Student)
    taken: map Course to int
    operation has_room(course: Course): bool = taken[course] < 5
    operation join(course: Course, student: Student):
        if (course, student) in enrolled: return
        enrolled += (course, student)
        taken[course] += 1
        if taken[course] > 5: output Overfull
role Web:
    async on request Join(course, student):
        let room = await School.has_room(course)
        if room: await School.join(course, student)
safety fits: not output Overfull
"""


@pytest.mark.slow
def test_a_race_for_the_last_seat_needs_more_ids_than_the_usual_instances_have() -> None:
    model = model_of(COURSES)
    search = NoveltySearch(model)
    assert isinstance(confirmed(model, search.violation(None, 20)), Reachable)
    assert search.instances["fits"].size("Student") == 6
    assert NoveltySearch(model, sizes={"Student": 5}).violation(None, 2) is None
