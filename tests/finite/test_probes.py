"""Guards that mention their own variable, and bounds that map entries make unnecessary."""

import pytest
from accordant.deadline import Deadline
from accordant.finite.reference.evaluator import evaluate
from accordant.model.system import Model
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.modelcheck.explore.breadth_first import EvaluatedVisit, NativeVisit
from accordant.modelcheck.sizes.scope import uniform_scopes
from accordant.modelcheck.small_instance.bounded_search import SymbolicSearch
from accordant.modelcheck.small_instance.instance import Instance
from accordant.native.engine import Stop
from accordant.prove.vacuity import findings

from benchmarks.sample_instance import instance
from tests.compiling import model_of

ROLE = """protocol P
enum C: A, B
request Go
role R single:
    durable m: map int to int = 9
    durable a: map int to int
    durable b: map C to map int to int
    durable c: map int to map int to int
    durable s: map int to set int
    durable far: int = 1000000000000
    on request Go: a[0] := 0
"""

WITH_ITSELF = [
    "exists i: int: i = R.m[i]",
    "exists i: int: i = R.m[i + 1] + 100",
    "exists i: int: i = R.m[R.m[i]] * 7",
    "exists i: int: i = (50 * R.m[0] if i > 3 else 40)",
    "exists i: int: i = size(R.s[i]) + R.m[i] * 5",
    "exists i, j: int: i = R.m[j] * 3 and j = R.m[i] * 5",
]

ENTRIES = [
    f"not (exists i: int: 0 <= i and i < R.far and ({guard}))"
    for guard in (
        "R.a[i] > 0 or R.b[A][i] > 0",
        "R.a[i] > 0 or i in R.s[0]",
        "exists x: C: R.b[x][i] > 0",
        "exists j: int: R.c[i][j] > 0",
        "size(R.s[i]) > 0",
    )
]


def model(*formulas: str) -> Model:
    return model_of(ROLE + "".join(f"safety p{n}: {f}\n" for n, f in enumerate(formulas)))


@pytest.mark.parametrize("formula", [*WITH_ITSELF, *ENTRIES])
def test_a_true_formula_is_true_without_a_limit(formula: str) -> None:
    found = model(formula)
    claim, start, deadline = found.properties[0].formula, instance(found), Deadline(30)
    small = Instance(found, next(uniform_scopes(found, 1)), 4, deadline)
    assert small.circuit.solve([small.initial.holds(claim)], deadline)
    assert not small.values.bounds
    assert evaluate(claim, start, {})
    assert EvaluatedVisit(found, start).run(30)[0] == Stop.DONE


@pytest.mark.regression
@pytest.mark.ci
def test_they_are_true_in_native_code() -> None:
    found = model(*WITH_ITSELF, *ENTRIES)
    assert NativeVisit(found, instance(found)).run(30)[0] == Stop.DONE


def test_a_limit_on_a_range_leaves_the_inputs_of_other_actions_free() -> None:
    found = model_of("""protocol P
request Fill(n: int)
request Put(x: int)
role R single:
    durable a: map int to int
    durable v: int
    on request Fill(n):
        for i in range(n): a[i] := 1
    on request Put(x): v := x
safety small: R.v < 100
""")
    search = SymbolicSearch(found, {next(uniform_scopes(found, 1)): 0}, 2)
    execution = search.violation("small", Deadline(30))
    assert execution is not None
    assert len(execution.trace.steps) == 1


def test_no_initial_state_within_the_limits_is_not_a_timeout() -> None:
    found = model_of("""protocol P
request Go
role R single:
    const xs: list int
    durable v: int
    on request Go: v := 1
assume long: len(R.xs) > 100
safety small: R.v < 100
""")
    first = findings(found, ViolationSearch(found), seconds=2)[0]
    assert first.kind == "vacuity_unknown"
    assert "lists of up to 4 elements" in first.message
