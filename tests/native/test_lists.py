"""Explicit-state model checking of specs with lists, maps and unions."""

from pathlib import Path
from random import Random

import accordant
import pytest
from accordant.deadline import Deadline, OutOfTime
from accordant.errors import UsageError
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.steps.priority import HandlerPriority
from accordant.finite.steps.successors import machine
from accordant.frontend import compile_file
from accordant.model.system import Model
from accordant.model.term import INT
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.modelcheck.executions.replaying import broken_properties
from accordant.modelcheck.explore.breadth_first import EvaluatedVisit, NativeVisit
from accordant.modelcheck.explore.exhaustive import begin
from accordant.modelcheck.explore.interactive import small_scope
from accordant.modelcheck.liveness import eventually, possible
from accordant.modelcheck.liveness.graphs import labelled
from accordant.modelcheck.scenarios import check as search
from accordant.native.engine import Engine, Limits, Stop
from accordant.native.roam import Roamer
from accordant.native.source import write
from accordant.verdict import Impossible, Possible, Reachable, Unknown

from benchmarks.sample_instance import instance
from tests.native.instances import ROOT, taken
from tests.native.test_integers import written

HERE = Path(__file__).parent / "lists"


def model_of(name: str) -> Model:
    return compile_file(HERE / f"{name}.accord").model


def parsed(folder: Path, text: str) -> Model:
    return compile_file(written(folder, text)).model


@pytest.mark.parametrize(
    ("name", "sizes", "symmetric"),
    [
        ("mirror", {"Follower": 1, "Command": 2, INT.name: 2}, True),
        ("raft", {"Node": 3, "Command": 1, "Term": 2, "list Entry": 1}, True),
        ("clocks", {"Node": 2}, True),  # nodes are keys of a map in a message
        ("batches", {"Node": 3}, True),
        ("keys", {"Node": 3, "list Node": 1}, False),
    ],
)
@pytest.mark.ci
@pytest.mark.slow(but=["mirror-sizes0-True"])
def test_both_engines_count_the_same_states(name: str, sizes: dict, symmetric: bool) -> None:
    model = model_of(name)
    start = instance(model, sizes)
    reference, native = EvaluatedVisit(model, start), NativeVisit(model, start)
    assert [visit.run(100)[0] for visit in (reference, native)] == [Stop.DONE] * 2
    expected, found = reference.progress, native.progress
    assert (found.all_states, bool(found.limited)) == (expected.states, bool(expected.limited))
    assert (found.states < found.all_states) is symmetric
    assert found.states > 30


@pytest.mark.ci
@pytest.mark.slow(but=["raft"])
@pytest.mark.parametrize(
    ("path", "sizes"),
    [
        (HERE / "raft.accord", {"Node": 3, "Command": 2, "Term": 3, "list Entry": 3}),
        (ROOT / "tests/specs/all_data.accord", {"Key": 1, "Value": 1, INT.name: 1}),
    ],
    ids=["raft", "all_data"],
)
def test_both_engines_take_the_same_steps(path: Path, sizes: dict) -> None:
    model = compile_file(path).model
    start, rivals, rng = instance(model, sizes), HandlerPriority(model), Random(0)
    program = write(model, start)
    layout = program.layout
    with Engine(program, Limits(threads=1, unoptimized=True)) as engine:
        for _ in range(3):
            state = start
            for _ in range(15):
                steps = [(n, s) for n, s in taken(model, state, rivals) if layout.fits(s)]
                expected = {(number, layout.pack(after)) for number, after in steps}
                assert set(engine.successors(layout.pack(state))) == expected
                state = rng.choice([s for _, s in steps if s != state] or [state])


@pytest.mark.regression
@pytest.mark.ci
def test_a_crash_and_a_clear_reset_the_entries_of_list_keys(tmp_path: Path) -> None:
    text = """request Put
request Wipe
role N single:
    m: map list bool to int
    on request Put: m[[true]] := 1
    on request Wipe: clear m[p] where len(p) = 1
"""
    model = parsed(tmp_path, text)
    program = write(model, start := instance(model, {"list bool": 1}))
    priority, layout = HandlerPriority(model), program.layout
    (state,) = (after for _, after in taken(model, start, priority) if after != start)
    expected = {(number, layout.pack(after)) for number, after in taken(model, state, priority)}
    assert sum(bits == layout.pack(start) for _, bits in expected) == 2
    with Engine(program, Limits(threads=1, unoptimized=True)) as engine:
        assert set(engine.successors(layout.pack(state))) == expected


@pytest.mark.ci
def test_native_random_executions_keep_the_invariants() -> None:
    model = model_of("clocks")
    start = instance(model, {"Node": 2})
    roamer = Roamer(model, start)
    found = roamer.roam(1, roamer.pack([start]), steps=12, every=1, limit=200)
    packed = {found[at : at + roamer.size] for at in range(0, len(found), roamer.size)}
    states = [roamer.layout.unpack(int.from_bytes(bits, "little")) for bits in packed]
    assert len(states) > 20
    assert not any(broken_properties(model, state) for state in states)


@pytest.mark.ci
def test_symmetry_with_more_elements_in_a_row_than_the_least_table_has(tmp_path: Path) -> None:
    fields = [f"v{i}" for i in range(8)]
    text = f"""opaque V
request Go(a: V, b: V)
message Wide({", ".join(f"{field}: V" for field in fields)})
role A single:
    durable done: bool
    on request Go(a, b) when not done:
        done := true
        send Wide({", ".join(["a", "b"] * 4)}) to self
    on Wide({", ".join(fields)}): done := true
safety s: forall a, b: V: sent Wide(a, b, a, b, a, b, a, b) implies A.done
"""
    model = parsed(tmp_path, text)
    visit = NativeVisit(model, instance(model, {"V": 3}))
    assert visit.run(100)[0] is Stop.DONE
    assert (visit.progress.all_states, visit.progress.states) == (1 + 9, 1 + 2)


@pytest.mark.slow
def test_a_bug_in_raft_is_found_and_shown(tmp_path: Path) -> None:
    text = (HERE / "raft.accord").read_text("utf-8")
    path = tmp_path / "raft.accord"
    path.write_text(text.replace(" and is_current(theirs, log)", ""), "utf-8")
    result = accordant.explore(path, size="Node=3,Command=1,Term=3,list=1,int=1")
    assert result.violated == "agreement"
    assert "[Entry(t1, c0)]" in result.text


LENGTHS = """opaque V
request Add(v: V)
role A single:
    durable values: list V
    durable flags: list bool
    on request Add(v):
        values += [v]
        flags := [true]
safety short: len(A.values) < 4
"""


@pytest.mark.slow
def test_lengths_are_given_or_grow(tmp_path: Path) -> None:
    path = written(tmp_path, LENGTHS)
    (one,) = accordant.explore(path, size="V=2,list=1,list V=3").instances
    assert one.sizes == {"A": 1, "V": 2, "list V": 3, "list bool": 1}
    assert (one.states, one.distinct, one.limited) == (15, 8, True)
    assert accordant.explore(path, size="V=1").instances[-1].sizes["list V"] == 4
    with pytest.raises(UsageError, match="list is at most 100"):
        accordant.explore(path, size="list=101")


@pytest.mark.ci
def test_symmetry_where_a_list_has_more_values_than_a_word_has_bits(tmp_path: Path) -> None:
    path = written(tmp_path, LENGTHS.replace("< 4", "< 5"))
    (one,) = accordant.explore(path, size="V=3,list=4").instances
    # Up to symmetry, a list is a partition of its positions into three parts at most.
    assert (one.states, one.distinct) == (1 + 3 + 9 + 27 + 81, 1 + 1 + 2 + 5 + 14)


def test_the_evaluator_takes_over_where_a_range_is_too_large(tmp_path: Path) -> None:
    result = accordant.explore(written(tmp_path, LENGTHS), size="V=3,list=100")
    assert (result.violated, result.data["engine"]) == ("short", "evaluator")


def test_random_walks_draw_inputs_from_a_huge_range(tmp_path: Path) -> None:
    text = """union Op: Put(key: int, value: int), Noop
request Load(ops: list list list Op)
role A single:
    durable count: int
    on request Load(ops) when ops != []: count += len(ops)
safety few: A.count < 9
"""
    model = parsed(tmp_path, text)
    assert NoveltySearch(model).violation("few", 30) is not None


QUEUE = """opaque Job
request Add(job: Job)
role A single never crashes:
    durable queue: list Job
    timer work
    on request Add(job) when {}:
        queue += [job]
        arm work
    on timeout work when queue != []:
        queue := {}
        arm work
eventually e: forall q: list Job: q != [] and A.queue = q leads to A.queue != q
possible p: A.queue = []
"""


@pytest.mark.ci
@pytest.mark.slow(but=["true-queue[[]1:]-Unknown-False"])
@pytest.mark.parametrize("compiled", [False, True])
@pytest.mark.parametrize(
    ("guard", "rest", "verdict"),
    [
        ("len(queue) < 3", "queue[1:]", Possible),  # only with longer lists than at first
        ("len(queue) < 2", "queue[:1]", Reachable),
        ("true", "queue[1:]", Unknown),
    ],
)
def test_liveness(
    tmp_path: Path, monkeypatch, compiled: bool, guard: str, rest: str, verdict
) -> None:
    model = parsed(tmp_path, QUEUE.format(guard, rest))
    if compiled:
        monkeypatch.setattr(labelled, "_FEW", 1)
    found = eventually.decide_eventually(model, model.eventualities[0], 60).verdict
    if verdict is Unknown:  # no length is enough, unless the requests are bounded
        assert all(one.sizes.endswith("up to 3 requests") for one in found.instances)
    else:
        assert type(found) is verdict
    if not compiled:
        assert type(possible.decide_possible(model, model.possibilities[0], 60).verdict) is verdict


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("choice", "verdict"),
    [
        ("pick x in xs\n        got := x", Possible),
        ("pick x in set(xs)\n        got := x", Reachable),
        ("got := max(xs, key=lambda x: x - x)", Possible),
        (
            "pick x in range(len(xs) * 5, len(xs) * 6)\n        got := x - len(xs) * 5 + 1",
            Reachable,
        ),
    ],
)
def test_possible_picks_from_a_list_in_its_order(tmp_path: Path, choice: str, verdict) -> None:
    text = f"""request Go
role A single:
    durable xs: list int = [2, 1]
    durable got: int
    on request Go:
        {choice}
possible p: A.got = 2
"""
    model = parsed(tmp_path, text)
    assert type(possible.decide_possible(model, model.possibilities[0], 60).verdict) is verdict


def test_inputs_with_unions_are_taken_one_at_a_time(tmp_path: Path) -> None:
    text = """union Op: Put(key: int, value: int), Swap(a: int, b: int), Noop
request Go(a: Op, b: option Op, c: Op, ys: list int)
role A single:
    durable count: int
    on request Go(a, b, c, ys) when a is Swap and b != none: count += len(ys)
safety few: A.count < 9
"""
    model = parsed(tmp_path, text)
    (action,) = (action for action in model.actions if action.handler == "on_request_go")
    first = next(machine(model).enabled(action, instance(model), {}))
    assert evaluate(action.guard, instance(model), first)
    assert NoveltySearch(model).violation("few", 30) is not None


@pytest.mark.ci
@pytest.mark.slow(but=["*-5.0", "...-len(f.log) = 3-Reachable-0.0"])
@pytest.mark.parametrize("alone", [0.0, 5.0])
@pytest.mark.parametrize(
    ("steps", "expected", "verdict"),
    [
        ("Primary: request Submit(x)\n    ...", "f.log = [x]", Reachable),
        ("...", "len(f.log) = 3", Reachable),  # longer than the range
        ("Primary: request Submit(x)", "f.log = [x]", Impossible),
    ],
)
def test_scenarios(
    tmp_path: Path, monkeypatch, alone: float, steps: str, expected: str, verdict
) -> None:
    monkeypatch.setattr(search, "_ALONE", alone)  # without time, the native engine searches
    path = tmp_path / "mirror.accord"
    scenario = f"scenario s:\n    with f: Follower\n    {steps}\n    expect {expected}\n"
    path.write_text((HERE / "mirror.accord").read_text("utf-8") + scenario, "utf-8")
    model = compile_file(path).model
    assert type(search.decide(model, model.scenarios[0], 60).verdict) is verdict


def test_a_scenario_says_in_words_that_a_set_is_too_large(tmp_path: Path) -> None:
    text = """request Go
message All(xs: set int)
role A single:
    durable xs: set int = {2, 5, 8, 11, 14}
    on request Go: send All(xs) to self
    on All(ys): xs := ys
scenario s:
    A: request Go
    expect true
"""
    model = parsed(tmp_path, text)
    verdict = search.decide(model, model.scenarios[0], 60).verdict
    assert isinstance(verdict, Unknown)
    assert "the instance lacks the set that this step sends" in verdict.reason


@pytest.mark.ci
@pytest.mark.slow(but=["a + b + c + d != 7"])
@pytest.mark.parametrize("guard", ["a + b + c + d != 7", "(a + b + c + d) % 2 = 7"])
def test_the_deadline_holds_within_one_state(tmp_path: Path, guard: str) -> None:
    text = f"""request Go(a: int, b: int, c: int, d: int)
role A single:
    durable done: bool
    on request Go(a, b, c, d) when {guard}: done := true
safety s: A.done or not A.done
"""
    model = parsed(tmp_path, text)
    visit = NativeVisit(model, instance(model, {INT.name: 1000}))
    visit.deadline = Deadline(0.3)  # the first state has 10**12 requests
    assert visit.run(1000)[0] is Stop.TIME


def test_the_search_for_constants_has_a_deadline(tmp_path: Path) -> None:
    text = """role A:
    const rank: int
    durable done: bool
    on start: done := true
assume distinct: forall a, b: A: a != b implies a.rank != b.rank
safety s: forall a: A: a.done or not a.done
"""
    model = parsed(tmp_path, text)
    scope = small_scope(model, {"A": 3})
    assert begin(model, scope)[0]
    with pytest.raises(OutOfTime):
        begin(model, scope, deadline=Deadline(0))
