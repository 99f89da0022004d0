"""Each quantifier that the checker accepts is evaluated over all values that matter."""

import pytest
from accordant.diagnostics import SpecError
from accordant.finite.reference.evaluator import evaluate
from accordant.model.system import Model
from accordant.modelcheck.explore.breadth_first import EvaluatedVisit, NativeVisit
from accordant.native.engine import Stop
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.solving.scheduling import solve
from accordant.verdict import Proved

from benchmarks.sample_instance import instance
from tests.compiling import model_of

HEAD = """protocol P
enum C: A, B
record Box(hits: map C to int, n: int)
request Go
message M(s: set C)
function nonpositive(x: int): bool = not x > 0
definition small(x: int): not x > 0
"""


def model(variables: str, formula: str, code: str = "send M({A}) to self") -> Model:
    declared = "".join(f"    durable {line}\n" for line in variables.split("; "))
    role = f"role R single:\n{declared}    on request Go: {code}\n    on M(_): pass\n"
    return model_of(f"{HEAD}{role}safety p: {formula}\n")


XS, BOX, SETS = "xs: list int = [3, 4]", "box: Box = Box({A: 3}, 1)", "ss: set set C = {{A}}"


@pytest.mark.parametrize(
    ("variables", "formula"),
    [
        (XS, "forall k: int: (1 if 20 < k < 30 else 0) = 0"),
        (XS, "forall k: int: sum(1 for j in R.xs where j * 9 < k < j * 9 + 2) = 0"),
        (XS, "forall k: int: len(R.xs if 20 < k < 30 else []) = 0"),
        (XS, "forall k: int: {j: 1 for j in range(20, 30)}[k] = 0"),
        (XS, "sum(len(R.xs if 20 < k < 30 else []) for k: int) = 0"),
        ("xss: list list int = [[], [0, 1]]", "not (exists i, j: int: R.xss[i][j] = 1)"),
        (BOX, "forall x: map C to int: Box(x, 1) != R.box"),
        (BOX, "forall x: Box: (x, 1) != (R.box, 1)"),
        (BOX, "size({x: map C to int where x = R.box.hits}) = 0"),
        (BOX, "sum(1 for x: Box where x = R.box) = 0"),
        (SETS, "forall s: set C: s != {B} + {A} or s = {A}"),
    ],
)
def test_a_false_formula_is_false(variables: str, formula: str) -> None:
    found = model(variables, formula)
    start = instance(found)
    assert not evaluate(found.properties[0].formula, start, {})
    assert EvaluatedVisit(found, start).run(30)[0] == Stop.BROKEN


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("visit", [EvaluatedVisit, NativeVisit])
@pytest.mark.parametrize(
    "formula",
    [
        "forall s: set C: sent M(s) implies s in R.ss",
        "sum(size(s) for s: set C where sent M(s)) = 0",
    ],
)
def test_a_history_guards_a_nested_set(formula: str, visit: type[EvaluatedVisit]) -> None:
    found = model(SETS, formula, "send M({B}) to self")
    assert visit(found, instance(found)).run(30)[0] == Stop.BROKEN


@pytest.mark.parametrize(
    ("formula", "truth"),
    [
        ("forall v: int: v in R.s or R.on", False),
        ("forall v: int: v in R.s or not R.on", True),
        ("forall v: int: v != 3 implies (v in R.s iff R.on)", False),
        ("exists v: int: v not in R.s and v != 1 and not R.on", True),
        ("exists v: list int: v != [] and v != R.xs and R.on", False),
        ("exists v: list int: v != [] and v != R.xs and not R.on", True),
        ("forall v: Box: v = R.box or R.on", False),
        ("forall v: int: R.m[v] = B or R.on", True),
        ("forall v: int: R.m[v] = A or R.on", False),
        ("forall v: int: exists c: C: R.m[v] = c and (c = A or v not in R.s)", False),
        ("forall v, w: int: (v in R.s and w in R.s implies v = w) and not R.on", False),
    ],
)
def test_a_variable_that_is_only_compared_needs_no_guard(formula: str, truth: bool) -> None:
    variables = f"{XS}; {BOX}; s: set int = {{0, 3, 4}}; on_: bool; m: map int to C = B"
    found = model(variables, formula.replace("R.on", "R.on_"))
    start = instance(found)
    assert evaluate(found.properties[0].formula, start, {}) == truth
    assert (EvaluatedVisit(found, start).run(30)[0] != Stop.BROKEN) == truth


@pytest.mark.parametrize("atom", ["f(v) = v", "exists k: Key: h(k) = v", "v in g", "fixed(v)"])
def test_a_constant_function_may_take_every_value(atom: str) -> None:
    text = """protocol P
opaque Key
const f(k: int): int
const h(k: Key): int
ghost g: set int
history fixed(v: int): f(v) = v
role R single:
    durable x: int
    on start: g := {{v: int where f(v) = v}}
safety p: exists v: int: not ({}) and R.x = 0
"""
    assert model_of(text.format("v = f(R.x)")).properties
    with pytest.raises(SpecError, match="ranges over all integers"):
        model_of(text.format(atom))


CONSTANTS = """protocol P
opaque Key
const f(k: int): int
const h(k: Key): int
const peers(k: Key): set R
ghost g: set int
history hashed(k: Key, v: int): v = h(k)
history listed(k: Key, ks: list Key): ks = [k]
role R single:
    s: set Key
    on start: g := {v: int where f(v) = v}
safety p: """


@pytest.mark.parametrize(
    "formula",
    [
        "sum(1 for v: int where f(v) = v) > 0",
        "size({v: int where exists k: Key: h(k) = v}) > 0",
        "size(g) > 0",
        "len([{v: int where f(v) = v}]) = 1",
        "sum(v for v: int where exists k: Key: hashed(k, v)) > 0",
        "sum(1 for ks: list Key where exists k: Key: listed(k, ks)) > 0",
    ],
)
def test_what_a_constant_function_or_a_history_leaves_infinite_has_no_sum(formula: str) -> None:
    with pytest.raises(SpecError) as raised:
        model_of(CONSTANTS + formula)
    assert {d.code.value for d in raised.value.diagnostics if d.code.value[0] == "E"} == {"E325"}


def test_a_constant_function_has_few_values_for_few_arguments() -> None:
    formulas = (
        "sum(v for k in R.s, v: int where v = f(h(k))) > 0",
        "forall k: Key: sum(v for v: int where hashed(k, v)) > 0",
        "sum(1 for rs: set R where exists k: Key: rs = peers(k)) > 0",
        "forall v: int: f(v) = v implies v <= max(g, default=0)",
    )
    assert model_of(CONSTANTS + " and ".join(f"({one})" for one in formulas)).properties


@pytest.mark.ci
@pytest.mark.parametrize("visit", [EvaluatedVisit, NativeVisit])
def test_an_entry_that_has_changed_guards_its_key(visit: type[EvaluatedVisit]) -> None:
    code = "\n        m[2] := A\n        send M({A}) to self"
    found = model("m: map int to C = B", "forall v: int: R.m[v] != A", code)
    assert visit(found, instance(found)).run(30)[0] == Stop.BROKEN


@pytest.mark.slow
def test_such_a_guard_can_be_proved() -> None:
    found = model(SETS, "{A} in R.ss and (forall s: set C: sent M(s) implies s in R.ss)")
    assert all(isinstance(a.outcome, Proved) for a in solve(work_of(found, ())))


@pytest.mark.parametrize(
    "formula",
    [
        # The call is false wherever the index is out of range.
        "forall i: int: nonpositive(R.xs[i])",
        "forall i: int: small(R.xs[i])",
        "forall i: int: small(R.xs[i]) or R.xs = []",
        # The guard depends on its own variable.
        "exists i: int: 0 <= i < R.m[i]",
        "exists i: int: 0 <= i < (9 if i > 2 else 1)",
        "exists i: int: i in range(R.m[i])",
        "exists i: int: i in (R.xs if i > 3 else [])",
        "exists i: int: R.lists[i][i] = 4",
        "exists x: list int: x = R.lists[len(x)]",
        "exists x: list int: is_prefix(x, R.lists[len(x)])",
        # A set inside another value is like a list.
        "forall s: set C: s = {} or s in R.ss",
        "forall s: set C: [s] = [{A}]",
        "2 in {size(s) for s: set C}",
    ],
)
def test_what_cannot_be_evaluated_is_refused(formula: str) -> None:
    with pytest.raises(SpecError) as raised:
        model(f"{XS}; {SETS}; m: map int to int = 9; lists: map int to list int = [3, 4]", formula)
    assert {d.code.value for d in raised.value.diagnostics if d.code.value[0] == "E"} == {"E326"}


@pytest.mark.parametrize("value", ["[1, 2][2]", "[1, 2][-3]", "([1] + [])[1]"])
def test_an_initial_value_does_not_raise(value: str) -> None:
    assert model("x: int = [1, 2][1] + [1, 2][-2]", "true")
    with pytest.raises(SpecError) as raised:
        model(f"x: int = {value}", "true")
    assert any("index in an initial value" in d.message for d in raised.value.diagnostics)
