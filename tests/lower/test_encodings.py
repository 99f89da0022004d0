"""Shared subterms and tagged options keep models small, and do not change what they mean."""

from itertools import islice
from random import Random

import pytest
from accordant.deadline import Deadline
from accordant.describe.counterexamples.executions import counterexample_text
from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.inference.find import Options, find
from accordant.lower.actions import sharing
from accordant.lower.state import storage
from accordant.model.slicing import relevant
from accordant.modelcheck.circuits.transition import Transition
from accordant.modelcheck.explore.breadth_first import NativeVisit
from accordant.modelcheck.explore.exhaustive import ExploreOptions, begin, explore
from accordant.modelcheck.instances.enumeration import growing_scopes
from accordant.modelcheck.sizes.scope import Scope
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pipeline.proof.lemmas.declarations import extended
from accordant.verdict import Refuted

from benchmarks.scaling import KINDS, sizes, spec
from tests.compiling import model_of
from tests.deciding import decide_claims
from tests.end_to_end import test_code_is_model, test_proofs
from tests.end_to_end.declarations import WITH_DATA
from tests.end_to_end.specs import specs
from tests.end_to_end.states import small_starts
from tests.finite import exploring

RELAY = """protocol Relay
opaque V
request Put(a: option V, b: option bool)
message M(a: option V, b: option bool)
role Node:
    durable busy: bool
    durable kept: option V
    durable empty: bool
    on request Put(a, b) when not busy:
        busy := true
        kept := a
        send M(kept, b) to self
    on M(a, _):
        if a is none: empty := true
safety asked: forall n: Node: n.empty implies requested Put(none, _) at n
"""


def always_share(patch):
    patch.setattr(sharing, "INLINE", 0)
    patch.setattr(sharing, "TRIVIAL", 2)


@pytest.fixture
def forced(monkeypatch):
    """Use both encodings for specs of any size."""
    always_share(monkeypatch)
    monkeypatch.setattr(storage, "SPLIT_OPTIONS", 0)


@pytest.mark.ci
@pytest.mark.slow(but=["let"])
@pytest.mark.parametrize("kind", KINDS)
def test_sizes_are_linear_or_quadratic(kind):
    factor = 4 if kind in ("entry", "option") else 2  # each read goes through all earlier writes
    small, large = (sizes(model_of(spec(kind, size))) for size in (12, 24))
    assert all(after <= factor * before for before, after in zip(small, large, strict=True))
    assert max(small) < 10_000


def test_a_message_with_many_options_has_one_relation():
    (message,) = model_of(spec("options", 12)).messages
    (history,) = message.histories
    assert len(history.symbol.arguments) == 1 + 2 * 12


def test_formulas_as_fields_do_not_multiply():
    def each(text, separator=", "):
        return separator.join(text.format(i) for i in range(16))

    constants = each("    const b{}: bool", "\n")
    model = model_of(f"""protocol Flags
request Go
output O({each("f{}: bool")})
role Node:
{constants}
    durable done: bool
    on request Go:
        done := true
        output O({each("b{}")})
safety s: forall n: Node: n.done implies output O({each("n.b{}")}) at n
""")
    assert max(sizes(model)) < 2000
    assert decide_claims(model).status == "proved"


def test_grounding_does_not_enumerate_shared_subterms():
    step = Transition(model_of(spec("max", 24)), Scope((("Node", 2), ("T", 3))), Deadline(None))
    assert step.circuit.count < 10_000


@pytest.mark.ci
def test_symmetry_reduction_takes_a_message_with_more_than_sixteen_columns():
    model = model_of(spec("options", 8))
    start = begin(model, next(growing_scopes(model, {"Node": 2})))[0][0]
    visit = NativeVisit(model, start)
    visit.run(0.01)
    assert visit.progress.states > 0
    visit.close()


def test_a_shared_subterm_is_relevant_only_to_what_uses_it():
    model = model_of(spec("max", 12))
    symbols = {symbol.name: symbol for symbol in model.symbols}
    assert relevant(model, [symbols["Node.done"]]) == {symbols["Node.done"]}
    assert symbols["Node.c0"] in relevant(model, [symbols["Node.x"]])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "right", "wrong"), [("max", "c7 > x", "c7 < x"), ("options", "if f0", "if f1")]
)
def test_large_specs_are_proved_and_their_bugs_found(kind, right, wrong):
    text = spec(kind, 12)
    assert decide_claims(model_of(text)).status == "proved"
    assert decide_claims(model_of(text.replace(right, wrong))).status == "refuted"


@pytest.mark.slow
def test_sharing_keeps_the_successors_of_random_specs(monkeypatch):
    def reached(text, seed):
        model = model_of(text)
        (start,) = small_starts(model, Random(seed), 1)
        states = exploring.explore(model, start, depth=2, limit=10**6).states
        return {state.fingerprint() for state in states}

    for seed, text in islice(specs(0), 6):
        inline = reached(text, seed)
        with monkeypatch.context() as patch:
            always_share(patch)
            assert reached(text, seed) == inline, text


@pytest.mark.slow
def test_tags_keep_the_number_of_states(monkeypatch):
    def states():
        (visited,) = explore(model_of(RELAY), ExploreOptions({"Node": 2, "V": 2})).visited
        return visited.states

    assert states() == 13**2  # per node: idle, nine requests, and three that make it empty
    monkeypatch.setattr(storage, "SPLIT_OPTIONS", 0)
    assert states() == 13**2


@pytest.mark.slow
def test_code_and_proofs_agree_with_the_encodings(forced):
    test_code_is_model.check(0, 8, range(1))
    test_code_is_model.check(WITH_DATA, 4, range(1))
    test_proofs.check_proofs(100, 3, limit=100)


@pytest.mark.ci
def test_a_tagged_field_is_some_or_none(forced):
    claim = "sent M(_, _) iff (sent M(none, _) or exists v: V: sent M(some v, _))"
    text = RELAY.partition("safety")[0] + f"invariant cases: {claim}\n"
    assert decide_claims(model_of(text)).status == "proved"


@pytest.mark.ci
def test_counterexamples_show_tagged_fields_as_options(forced):
    report = decide_claims(model_of(RELAY), VerifyOptions(search=False))
    (failed,) = (r.verdict for r in report.obligations if isinstance(r.verdict, Refuted))
    assert "sent M(none, " in counterexample_text(report.model, failed.counterexample)


@pytest.mark.ci
def test_invariants_are_inferred_over_tagged_fields(forced):
    one = compile_source(Source("relay.accord", RELAY))
    found = find(one.model, Options(states=2000))
    assert any("sent M(none, " in invariant.text for invariant in found.invariants)
    assert decide_claims(extended(one, found.invariants).model).status == "proved"


@pytest.mark.slow
def test_a_shared_formula_that_fails_only_in_an_instance_refutes_nothing(forced):
    model = model_of("""protocol Top
ordered T
request Go(t: T)
role Node:
    ghost below: bool
    on request Go(t):
        below := exists u: T: u > t
        assert below
""")
    assert model.actions[0].definitions
    assert decide_claims(model, VerifyOptions(search_seconds=0.5)).status == "not inductive"


@pytest.mark.ci
@pytest.mark.slow(only=["*-refuted"])
@pytest.mark.parametrize(
    ("claim", "status"),
    [
        ("n.busy implies sent M(n.kept, _) from n", "proved"),
        ("n.busy implies not sent M(n.kept, _) from n", "refuted"),
        ("n.busy implies sent M(n.kept, none) from n", "refuted"),
    ],
)
def test_a_tagged_field_is_compared_with_a_variable(forced, claim, status):
    text = RELAY.partition("safety")[0] + f"safety kept: forall n: Node: {claim}\n"
    assert decide_claims(model_of(text)).status == status
