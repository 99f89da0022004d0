"""Products of two variables."""

import accordant
import pytest

from tests.compiling import compile_text
from tests.features.data.tools import code_of, error_of, validation, verified

TILL = """protocol Till
opaque Product
request SetPrice(product: Product, amount: int)
request Buy(product: Product, quantity: int)
output Billed(amount: int, quantity: int, due: int)
role Shop single:
    durable price: map Product to int
    durable sold: map Product to int
    durable takings: int
    on request SetPrice(product, amount) when amount >= 0: price[product] := amount
    on request Buy(product, quantity) when quantity > 0:
        takings += price[product] * quantity
        sold[product] += quantity
        output Billed(price[product], quantity, price[product] * quantity)
invariant prices: forall p: Product: Shop.price[p] >= 0
"""

CLOCKS = """protocol Rates
clocks drift 1 percent
function scaled(factor: int, time: int): int = factor * time
role Node:
    rate: int
safety claim: forall a, b: Node: {} <= b.now
"""


@pytest.mark.slow
def test_signs_zero_one_and_equal_factors_are_known(tmp_path):
    claims = """
safety signs: Shop.takings >= 0
safety bills: forall a, q, d: int: output Billed(a, q, d) implies
    d = q * a and (q = 1 implies d = a) and (a = 0 implies d = 0)
"""
    assert verified(TILL + claims, tmp_path).ok


@pytest.mark.slow
def test_a_counterexample_has_the_true_product(tmp_path):
    claim = "safety prime: forall a, q: int: output Billed(a, q, 9) implies a = 1 or q = 1\n"
    result = verified(TILL + claim, tmp_path)
    assert result.claim("prime").status == "refuted"
    assert "Billed(3, 3, 9)" in str(result)


@pytest.mark.ci
def test_either_factor_can_restrict_a_sum_over_all_integers(tmp_path):
    text = """protocol Weights
request Add(weight: int)
role Scale single:
    count: map int to int
    on request Add(n) when n = 2: count[n] += 1
safety light: sum(k * Scale.count[k] for k: int) < 4
"""
    assert verified(text, tmp_path).claim("light").status == "refuted"


@pytest.mark.slow
def test_a_claim_that_needs_more_says_so(tmp_path):
    spec = tmp_path / "cubes.accord"
    spec.write_text("""protocol Cubes
request Try(x: int, y: int, z: int)
role N single:
    found: bool
    on request Try(x, y, z) when x > 0 and y > 0 and z > 0:
        if x * x * x + y * y * y = z * z * z: found := true
safety fermat: not N.found
""")
    result = accordant.verify(spec, jobs=1, infer=False, search=1, timeout=60)
    assert result.claim("fermat").status == "unknown"
    assert "a product of two variables" in " ".join(str(result).split())


@pytest.mark.ci
def test_the_code_is_validated_and_a_wrong_product_is_not():
    code = code_of(TILL)
    assert validation(TILL) == "validated"
    assert ") * quantity" in code
    assert validation(TILL, code.replace(") * quantity", ") * quantity * quantity")) != "validated"


@pytest.mark.parametrize(
    ("product", "is_rounded"),
    [("2 * a.now", False), ("a.rate * a.now", True), ("scaled(2, a.now)", True)],
)
def test_a_clock_is_rounded_in_a_product_of_variables(product, is_rounded):
    (claim,) = [
        p for p in compile_text(CLOCKS.format(product)).model.properties if p.name == "claim"
    ]
    assert ("'//'" in repr(claim.formula)) == is_rounded


def test_a_fact_stays_linear():
    text = """protocol Squares
quorum Most of Node: 2 * size > total
role Node
fact squares: forall s: set Node: size(s) * size(s) >= 0
"""
    assert "E403" in error_of(text)
