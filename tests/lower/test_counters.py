"""In a formula, a comparison of counters with offsets means what it does in code."""

import operator
from itertools import product

import pytest
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.steps.successors import rigid_structure, sized_carriers
from accordant.model.term import Sort

from tests.compiling import compile_text

SIDES = {
    "{}": lambda x: x,
    "{} + 1": lambda x: x + 1,
    "{} + 3": lambda x: x + 3,
    "{} - 2": lambda x: max(x - 2, 0),
    "{} - 2 + 1": lambda x: max(x - 2, 0) + 1,
    "({}.next - 2)": lambda x: max(x - 1, 0),
}
OPERATORS = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
OPERATORS |= {"=": operator.eq, "!=": operator.ne}


@pytest.mark.slow
@pytest.mark.parametrize("sign", OPERATORS)
def test_offsets_are_exact_in_a_truncated_instance(sign: str) -> None:
    cases = list(product(SIDES, SIDES))
    claims = "".join(
        f"eventually p{n}: forall i, j: N: true leads to {a.format('i')} {sign} {b.format('j')}\n"
        for n, (a, b) in enumerate(cases)
    )
    model = compile_text(f"protocol P\ncounter N\n{claims}").model
    structure = rigid_structure(model, sized_carriers(model, {"N": 5}))
    values = list(enumerate(structure.carriers[Sort("N")]))
    for (a, b), claim in zip(cases, model.eventualities, strict=True):
        for (i, left), (j, right) in product(values, values):
            given = dict(zip(claim.variables, (left, right), strict=True))
            expected = OPERATORS[sign](SIDES[a](i), SIDES[b](j))
            assert evaluate(claim.after, structure, given) == expected, (a, b, i, j)


@pytest.mark.ci
@pytest.mark.slow(but=[">="])
@pytest.mark.parametrize("sign", OPERATORS)
def test_formulas_compare_with_the_extremes_of_sets(sign: str) -> None:
    sides = {"i": lambda i, j: i}
    for extreme in (min, max):
        name = extreme.__name__
        sides[f"{name}({{i, j}})"] = extreme
        sides[f"{name}({{x in {{i, j}} where x > 1}}, default=2)"] = lambda i, j, of=extreme: of(
            (x for x in (i, j) if x > 1), default=2
        )
    sides["larger(i, j)"] = sides["top({i, j})"] = max
    cases = list(product(sides, sides))
    claims = "".join(
        f"eventually p{n}: forall i, j: N: true leads to {a} {sign} {b}\n"
        for n, (a, b) in enumerate(cases)
    )
    larger = "function larger(a: N, b: N): N = a if a >= max({a, b}) else b"
    functions = f"{larger}\nfunction top(s: set N): N = max(s, default=0)\n"
    model = compile_text(f"protocol P\ncounter N\n{functions}{claims}").model
    structure = rigid_structure(model, sized_carriers(model, {"N": 4}))
    values = list(enumerate(structure.carriers[Sort("N")]))
    for (a, b), claim in zip(cases, model.eventualities, strict=True):
        for (i, left), (j, right) in product(values, values):
            given = dict(zip(claim.variables, (left, right), strict=True))
            expected = OPERATORS[sign](sides[a](i, j), sides[b](i, j))
            assert evaluate(claim.after, structure, given) == expected, (a, b, i, j)
