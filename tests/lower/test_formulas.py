"""Formulas mean what the language reference says, however they are nested and inlined."""

import random

import pytest
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.steps.successors import initial_structure, rigid_structure, sized_carriers
from accordant.model.formulas.forms import instantiate
from accordant.model.term import INT, AtMost, Var, exists, free_variables
from accordant.pipeline.files.modules import module_of
from accordant.typecheck.names.capture_check import rebound
from accordant.typecheck.tree import checked, walk
from accordant_runtime.constants import broken_assumptions
from msgspec.structs import replace

from tests.compiling import compile_text
from tests.lower.formulas import DECLARATIONS, STATE, Formulas

FUNCTIONS = """
    function one(): int = 1
    function idle(): bool = not (9 in lo)
"""


def spec(variables, keyword, formulas):
    claims = "".join(f"{keyword} f{n}: {text}\n" for n, (text, _) in enumerate(formulas))
    role = "".join(f"    {variable}\n" for variable in variables)
    return f"protocol P\n{DECLARATIONS}role N single stops:\n{role}{FUNCTIONS}{claims}"


@pytest.mark.regression(only=["0", "1", "2"])
@pytest.mark.ci
@pytest.mark.slow(but=["0", "1", "2"])
@pytest.mark.parametrize("seed", range(40))
def test_the_model_of_a_formula(seed):
    source = Formulas(random.Random(seed))
    formulas = [source.formula(1 + number % 3) for number in range(30)]
    variables = [f"durable {name}: {type_} = {text}" for name, (type_, text, _) in STATE.items()]
    model = compile_text(spec(variables, "safety", formulas)).model
    state = initial_structure(model, rigid_structure(model, sized_carriers(model, {})))
    for (text, meaning), claim in zip(formulas, model.properties, strict=True):
        assert evaluate(claim.formula, state, {}) == meaning({}), text


@pytest.mark.regression(only=["0", "1", "2"])
@pytest.mark.ci
@pytest.mark.slow(but=["0", "1", "2"])
@pytest.mark.parametrize("seed", range(20))
def test_the_generated_check_of_an_assumption(seed):
    source = Formulas(random.Random(seed), constants=True)
    formulas = [source.formula(1 + number % 3) for number in range(20)]
    variables = [f"const {name}: {type_}" for name, (type_, _, _) in STATE.items()]
    module = module_of(compile_text(spec(variables, "assume", formulas)).protocol)
    values = {n: tuple(v) if isinstance(v, list) else v for n, (_, _, v) in STATE.items()}
    values |= {"log": (module.Entry(1, True),), "ops": (module.Put(1), module.Noop())}
    found = broken_assumptions(module, module.Cluster(n=("n",)), {"n": values})
    broken = {name for name, _ in found}
    for number, (text, meaning) in enumerate(formulas):
        assert (f"f{number}" not in broken) == meaning({}), text


NESTED = """
    protocol P
    function weight(s: set int, k: int): int = sum(x + k for x in s)
    role N single:
        durable s: set int
    safety nested: weight(N.s, weight(N.s, 1)) >= 0
"""


def test_a_variable_that_is_bound_inside_its_own_scope_is_noticed():
    protocol = compile_text(NESTED).protocol
    (claim,) = protocol.properties
    assert list(rebound(protocol)) == []
    inlined = claim.body.left.value
    captured = replace(claim, body=replace(inlined, element=inlined))
    assert [b.name for b in rebound(replace(protocol, properties=(captured,)))] == ["x"]


def test_substitution_renames_a_variable_that_would_capture():
    function = compile_text(NESTED).protocol.properties[0].body.left.function
    (x,) = walk.binders(function.body)
    found = walk.substituted(
        function.body, {function.parameters[1].number: checked.Local(x, x.span)}
    )
    (renamed,) = walk.binders(found)
    assert (found.element.left.binding, found.element.right.binding) == (renamed, x)
    assert renamed != x
    assert renamed.origin == x.origin


def test_so_does_substitution_in_the_model():
    x, y = Var("x", INT), Var("y", INT)
    assert free_variables(instantiate(exists((x,), AtMost(x, y)), {y: x})) == {x}
