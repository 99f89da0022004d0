"""Specs with lists and maps are proved, and their wrong twins refuted with real values."""

from pathlib import Path
from random import Random

import pytest
from accordant.cache import Cache
from accordant.deadline import Deadline
from accordant.finite.reference.evaluator import evaluate
from accordant.model.formulas.forms import instantiate, numbered, rename
from accordant.model.system import Model
from accordant.model.term import Apply, Symbol, Term, Var, equal, free_variables
from accordant.modelcheck.sizes.scope import uniform_scopes
from accordant.modelcheck.small_instance.bounded_search import SymbolicSearch
from accordant.modelcheck.small_instance.instance import Instance
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.obligations.counterexample import Context, CounterexampleFinder
from accordant.verdict import Obligation, Proved
from msgspec.structs import replace

from tests.compiling import model_of
from tests.deciding import decide_claims
from tests.prove import graphs
from tests.prove.both import solve_both
from tests.prove.test_collection_laws import FALSE_CLAIMS, JOINS, SORTS, TRUE_CLAIMS

SHORT = "safety short: len(Primary.log) <= 5"


def _model(name: str, old: str = "", new: str = "") -> Model:
    text = (Path(__file__).parent / "lists" / f"{name}.accord").read_text(encoding="utf-8")
    assert not old or text.count(old) == 1
    return model_of(text.replace(old, new))


def _open(model: Model) -> list[Obligation]:
    answers = solve_both(work_of(model, ()), effort="normal")
    return [answer.obligation for answer in answers if not isinstance(answer.outcome, Proved)]


@pytest.mark.ci
@pytest.mark.slow(but=["gossip"])
@pytest.mark.parametrize("name", ["mirror", "gossip", "store"])
def test_it_is_proved(name: str) -> None:
    assert _open(_model(name)) == []


@pytest.mark.slow
def test_log_matching_with_batches_is_proved() -> None:
    report = decide_claims(_model("log_matching"), VerifyOptions(search=False))
    assert {result.status for result in report.properties} == {"proved"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "old", "new", "broken"),
    [
        ("mirror", "offset = len(log) and", "offset <= len(log) and", "prefix"),
        ("gossip", "max(clock[n], other[n])", "clock[n] + other[n]", "never_ahead"),
        ("store", "total += amount", "total += 1", "total_is_the_sum"),
        ("store", "where amount > 10]", "where amount > 9]", "only_large_ones"),
    ],
)
def test_a_twin_has_a_counterexample_to_induction(
    name: str, old: str, new: str, broken: str
) -> None:
    model = _model(name, old, new)
    failed = next(obligation for obligation in _open(model) if obligation.name == broken)
    found = CounterexampleFinder(Context(model, model.properties)).find(failed, 60)
    assert found is not None
    assert found.after is not None
    formula = next(p.formula for p in model.properties if p.name == broken)
    assert evaluate(formula, found.before, {})
    assert not evaluate(formula, found.after, {})


@pytest.mark.ci
def test_the_search_reaches_lists_beyond_the_range_of_an_instance() -> None:
    model = _model(
        "mirror", "safety prefix:", "safety short: len(Primary.log) <= 5\nsafety prefix:"
    )
    search = SymbolicSearch(model, {next(uniform_scopes(model, 1)): 0}, 8)
    found = search.violation("short", Deadline(60))
    assert found is not None
    assert len(found.trace.steps) == 6
    assert "lists of up to 7 elements" in found.bound


@pytest.mark.parametrize("term", [*TRUE_CLAIMS.values(), *FALSE_CLAIMS.values(), *JOINS[:-1]])
def test_the_grounding_agrees_with_the_evaluator(term: Term) -> None:
    formula = term if term not in JOINS else equal(term, Var("value", term.sort))
    variables = sorted(free_variables(formula), key=str)
    symbols = {v: Symbol(v.name, (), v.sort, mutable=False) for v in variables}
    closed = instantiate(formula, {v: Apply(symbol, ()) for v, symbol in symbols.items()})
    closed = rename(closed, numbered("v"), {})
    empty = replace(graphs.MODEL, axioms=(), initial=(), actions=(), properties=(), quorums=())
    model = replace(empty, sorts=SORTS, symbols=tuple(symbols.values()))
    deadline, rng = Deadline(60), Random(0)
    instance = Instance(model, next(uniform_scopes(model, 2)), 4, deadline)
    state, circuit, outcomes = instance.constants, instance.circuit, set()
    for wanted in (True, False) * 3:
        kept = [state.holds(closed) if wanted else state.fails(closed)]
        if circuit.solve(kept, deadline):
            wishes = [
                circuit.equal(n, circuit.number(rng.randint(-1, 4))) for n in state.drawn.unknowns
            ]
            circuit.prefer(kept, rng.sample(wishes, min(6, len(wishes))), deadline)
            assert evaluate(closed, instance.solution(state), {}) is wanted
            outcomes.add(wanted)
    assert outcomes == ({True} if term in TRUE_CLAIMS.values() else {True, False})


@pytest.mark.regression
@pytest.mark.ci
def test_a_cached_proof_does_not_outlive_the_shape_of_an_element(tmp_path: Path) -> None:
    def outcome(fields: str) -> object:
        model = model_of(f"""protocol P
record Entry({fields})
request Go(xs: list Entry, ys: list Entry)
role R single:
    on request Go(xs, ys) when len(xs) = 1 and len(ys) = 1 and xs[0].a = ys[0].a:
        assert xs = ys
""")
        return solve_both(work_of(model, ()), effort="normal", cache=Cache(tmp_path))[-1].outcome

    assert [outcome("a: int"), outcome("a: int")] == [Proved("solver"), Proved("cache")]
    assert not isinstance(outcome("a: int, b: int"), Proved)
