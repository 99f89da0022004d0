"""Explicit-state model checking of specs with integers."""

from itertools import islice
from pathlib import Path
from random import Random

import accordant
import pytest
from accordant.diagnostics.diagnostic import SpecError
from accordant.diagnostics.span import Source
from accordant.errors import UsageError
from accordant.finite.domains.integers import OTHER, integer_range, lookup
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.runs.mutable_state import LiveState
from accordant.finite.steps.priority import HandlerPriority
from accordant.finite.steps.successors import machine
from accordant.frontend import compile_file, compile_source
from accordant.model.system import Model
from accordant.model.term import INT, Apply, Not, Or, Quantified, Var
from accordant.modelcheck.explore.breadth_first import EvaluatedVisit, NativeVisit
from accordant.modelcheck.explore.interactive import Path as Steps
from accordant.modelcheck.explore.interactive import small_scope
from accordant.modelcheck.liveness import eventually, possible
from accordant.modelcheck.liveness.graphs import labelled
from accordant.modelcheck.scenarios import check as search
from accordant.modelcheck.scenarios.check import decide
from accordant.native.engine import Engine, Limits, Stop
from accordant.native.roam import Roamer
from accordant.native.source import write
from accordant.verdict import Impossible, Possible, Reachable, Unknown

from benchmarks.sample_instance import instance
from tests.end_to_end.declarations import WITH_INTEGERS
from tests.end_to_end.specs import specs
from tests.native.instances import taken
from tests.thorough import examples

HERE = Path(__file__).parent / "integers"


def model_of(name: str) -> Model:
    return compile_file(HERE / f"{name}.accord").model


def written(folder: Path, text: str) -> Path:
    path = folder / "spec.accord"
    path.write_text(f"protocol P\n{text}", "utf-8")
    return path


@pytest.mark.ci
@pytest.mark.slow(only=["*-True"])
@pytest.mark.parametrize(
    ("name", "sizes", "limited"),
    [
        ("bank", {"Branch": 2, INT.name: 2}, True),
        ("limiter", {"Front": 1, "Call": 2, "limit": 1, INT.name: 1}, False),
        ("stock", {INT.name: 1}, True),
    ],
)
def test_both_engines_count_the_same_states(
    name: str, sizes: dict[str, int], limited: bool
) -> None:
    model = model_of(name)
    start = instance(model, sizes)
    visits = [
        EvaluatedVisit(model, start, ()),
        NativeVisit(model, start, (), Limits(threads=1), symmetric=False),
        NativeVisit(model, start, (), Limits(threads=1)),
    ]
    assert [visit.run(100)[0] for visit in visits] == [Stop.DONE] * 3
    counts = {(visit.progress.all_states, bool(visit.progress.limited)) for visit in visits}
    assert counts == {(visits[0].progress.states, limited)}
    assert visits[0].progress.states > 50


@pytest.mark.slow
def test_both_engines_take_the_same_steps_in_random_specs() -> None:
    compared = 0
    for seed, text in islice(specs(WITH_INTEGERS), examples(12)):
        try:
            model = compile_source(Source(f"{seed}.accord", text)).model
            state = instance(model, {INT.name: 1})
        except SpecError, ValueError:  # the spec is refused, or allows no such instance
            continue
        program, rivals, rng = write(model, state), HandlerPriority(model), Random(seed)
        layout = program.layout
        with Engine(program, Limits(threads=1, unoptimized=True)) as engine:
            for _ in range(8):
                steps = [(n, s) for n, s in taken(model, state, rivals) if layout.fits(s)]
                expected = {(number, layout.pack(after)) for number, after in steps}
                assert set(engine.successors(layout.pack(state))) == expected, seed
                state = rng.choice(steps)[1] if steps else state
        compared += 1
    assert compared >= 4


def test_the_evaluator_steps_with_integers_of_any_size() -> None:
    model, large = model_of("stock"), 10**30
    state, evaluator = instance(model), machine(model)
    actions = {action.handler: action for action in model.actions}
    stock = next(symbol for symbol in model.symbols if symbol.declared == "stock")
    put, (shop,) = actions["on_request_put"], state.carriers[stock.arguments[0]]
    for key in (large, 0):
        known = {put.parameters[1]: key}
        (arguments,) = evaluator.enabled(put, state, known)
        state = evaluator.apply(put, state, arguments)
    assert state.functions[stock] == {(shop, OTHER): 0, (shop, large): 1, (shop, 0): 1}
    assert not evaluator.properties["small"](state)
    expire = actions["on_timeout_expire"]
    state = evaluator.apply(expire, state, *evaluator.enabled(expire, state, {}))
    assert state.functions[stock] == {(shop, OTHER): 0, (shop, large): 1}
    assert lookup(stock, state.functions[stock], (shop, -large)) == 0


def test_the_content_of_an_empty_option_has_some_value() -> None:
    model, x, y = model_of("stock"), Var("x", INT), Var("y", INT)
    last = next(symbol for symbol in model.symbols if symbol.declared == "last")
    shop = Var("shop", last.arguments[0])
    none = Not(Quantified("exists", (y,), Apply(last, (shop, y))))
    formula = Quantified("exists", (shop, x), Or((Apply(last, (shop, x)), none)))
    state = instance(model)
    assert machine(model).compile(formula)(state) is evaluate(formula, state, {}) is True


def test_a_live_state_has_the_tables_of_a_stepped_one() -> None:
    model, rng = model_of("stock"), Random(0)
    state, evaluator = instance(model), machine(model)
    live = LiveState(evaluator, state)
    for _ in range(60):
        action, arguments, state = rng.choice(list(evaluator.successors(state)))
        live.move(evaluator.changes(action, live.structure, arguments))
        assert live.structure.functions == state.functions


@pytest.mark.ci
def test_a_limited_instance_is_reported() -> None:
    result = accordant.explore(HERE / "bank.accord", size="Branch=2,int=1")
    (data,) = result.data["instances"]
    assert (data["sizes"], data["integers"]) == ({"Branch": 2, "int": 1}, [[-1, 1]])
    assert data["limited"] is result.instances[0].limited is True
    assert "2 Branch, integers -1..1 (limited" in result.text
    with pytest.raises(UsageError, match="at most"):
        accordant.explore(HERE / "bank.accord", size="int=999999")


@pytest.mark.slow
def test_growing_instances_refute_the_limiter() -> None:
    assert accordant.explore(HERE / "limiter.accord").violated == "within_limit"


@pytest.mark.slow
def test_integer_constants_meet_the_assumptions(tmp_path: Path) -> None:
    text = """role A:
    const weight: int
    const peer: A
assume heavy: forall a: A: a.weight > 0
assume shared: sum(a.weight for a: A) = 4
assume other: forall a: A: a.peer != a
safety light: forall a: A: a.weight < a.peer.weight + 1
"""
    result = accordant.explore(written(tmp_path, text), size="A=3,int=2")
    assert result.violated == "light"


LARGE = """request Pay(amount: int)
role A single:
    durable fee: int = 0
    on request Pay(amount) when amount > {0}: fee := -1
safety s: A.fee * {1} >= 0
"""


@pytest.mark.slow
def test_the_range_has_the_values_near_literals(tmp_path: Path) -> None:
    path = written(tmp_path, LARGE.format(50_000, 7))
    assert integer_range(compile_file(path).model, {}, 1) == (-1, 0, 1, 49_999, 50_000, 50_001)
    result = accordant.explore(path, size="int=1")
    assert (result.violated, result.data["engine"]) == ("s", "native")


@pytest.mark.parametrize("numbers", [(2**59, 8), (2**40, 2**40)])
def test_what_could_overflow_is_left_to_the_evaluator(tmp_path: Path, numbers) -> None:
    result = accordant.explore(written(tmp_path, LARGE.format(*numbers)), size="int=1")
    assert (result.violated, result.data["engine"]) == ("s", "evaluator")


@pytest.mark.ci
def test_random_executions_stay_in_the_range_and_are_reachable() -> None:
    model = model_of("bank")
    roamer = Roamer(model, start := instance(model, {INT.name: 5}))
    found, size = roamer.roam(1, roamer.pack([start]), 40, 4, 100), roamer.size
    rows = {int.from_bytes(found[i : i + size], "little") for i in range(0, len(found), size)}
    assert len(rows) > 20
    for state in map(roamer.layout.unpack, rows):
        assert all(holds(state) for holds in machine(model).properties.values())


def test_interactive_steps_offer_the_range_and_are_not_limited_by_it() -> None:
    model = model_of("bank")
    steps = Steps(model, small_scope(model, {"Branch": 1, INT.name: 1}))
    for _ in range(3):
        (deposit,) = (o for o in steps.offers if o.step.action.handler == "on_request_deposit")
        steps.take(deposit)
    deposited = next(symbol for symbol in model.symbols if symbol.declared == "deposited")
    assert steps.trace.states[-1].functions[deposited] == {(): 3}


COUNTER = """role A single never crashes:
    durable count: int = 0
    durable done: bool = false
    timer tick
    on start: arm tick
    on timeout tick:
        count += 1
        if {0}:
            done := true
        {1}
"""
AGAIN, ONCE = "else:\n            arm tick", "if count < 2:\n            arm tick"


@pytest.mark.slow
@pytest.mark.parametrize("compiled", [False, True])
@pytest.mark.parametrize(
    ("goal", "rest", "leads_to", "reachable"),
    [
        ("count = 2", AGAIN, Possible, Unknown),  # `possible` lets timers fire at any time
        ("count = 9", AGAIN, Possible, Unknown),  # in the wider range
        ("count = 100", AGAIN, Possible, Unknown),  # in the range without gaps
        ("count = 5000", AGAIN, Unknown, Unknown),  # true, and not refuted by the range
        ("count < 0", AGAIN, Unknown, Unknown),  # false, and does not pass by the range
        ("count = 4", ONCE, Reachable, Unknown),
    ],
)
def test_the_range_decides_no_liveness_verdict(
    tmp_path: Path, monkeypatch, compiled: bool, goal: str, rest: str, leads_to, reachable
) -> None:
    monkeypatch.setattr(labelled, "_FEW", 0 if compiled else 100)
    claims = "eventually e: true leads to A.done\npossible p: A.done\n"
    model = compile_file(written(tmp_path, COUNTER.format(goal, rest) + claims)).model
    assert type(eventually.decide_eventually(model, model.eventualities[0], 60).verdict) is leads_to
    if not compiled:
        assert (
            type(possible.decide_possible(model, model.possibilities[0], 60).verdict) is reachable
        )


@pytest.mark.parametrize(
    ("handler", "verdict"),
    [
        ("Go when n < 2: n += 1", Possible),
        ("Go when n < 1: n += 1", Reachable),
        ("Set(x) when x // 1000 = 1: n := 2", Unknown),  # no input in the range helps
    ],
)
def test_possible_with_bounded_integers(tmp_path: Path, handler: str, verdict) -> None:
    text = f"""request Go
request Set(x: int)
role A single:
    durable n: int = 0
    on request {handler}
possible p: A.n = 2
"""
    model = compile_file(written(tmp_path, text)).model
    assert type(possible.decide_possible(model, model.possibilities[0], 60).verdict) is verdict


def test_a_leads_to_property_over_integers(tmp_path: Path) -> None:
    text = """request Go(x: int)
role A single never crashes:
    durable open: set int
    timer again(x: int)
    on request Go(x) when x > 0 and not x in open:
        open += x
        arm again(x)
    on timeout again(x) when x {}: open -= x
eventually e: forall x: int: x in A.open leads to not x in A.open
"""
    for condition, verdict in (("> 0", Possible), ("= 1", Reachable)):
        model = compile_file(written(tmp_path, text.format(condition))).model
        assert (
            type(eventually.decide_eventually(model, model.eventualities[0], 60).verdict) is verdict
        )


@pytest.mark.ci
@pytest.mark.slow(but=["5.0-*"])
@pytest.mark.parametrize(
    ("steps", "balance", "verdict"),
    [
        (
            "a: request Deposit(700)\n    a: request Pay(b, 300)\n    b: Total(300) from a",
            300,
            Reachable,
        ),
        ("a: request Deposit(700)\n    a: request Pay(b, 300)\n    ...", 300, Reachable),
        ("a: request Deposit(700)\n    a: request Pay(b, 800)", 0, Impossible),
        ("a: request Deposit(_)\n    b: request Deposit(1)", 0, Unknown),
    ],
)
@pytest.mark.parametrize("alone", [0.0, 5.0])
def test_scenarios(
    tmp_path: Path, monkeypatch, alone: float, steps: str, balance: int, verdict
) -> None:
    monkeypatch.setattr(search, "_ALONE", alone)  # without time, the native engine searches
    path = tmp_path / "bank.accord"
    scenario = (
        f"scenario s:\n    with a, b: Branch\n    {steps}\n    expect b.balance = {balance}\n"
    )
    path.write_text((HERE / "bank.accord").read_text("utf-8") + scenario, "utf-8")
    model = compile_file(path).model
    assert type(decide(model, model.scenarios[0], 60).verdict) is verdict
