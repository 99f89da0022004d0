"""Division and remainder by a variable."""

import accordant
import pytest
from accordant_runtime.load import load
from accordant_runtime.membership import ClusterError, make_cluster

from tests.features.data.tools import code_of, error_of, validation, verified

SPLIT = """protocol Split
request Divide(a: int, b: int)
output Result(a: int, b: int, quotient: int, remainder: int)
role N single:
    on request Divide(a, b) when b != 0: output Result(a, b, a // b, a % b)
"""

UNGUARDED = SPLIT.replace(" when b != 0", "")

OPERANDS = [(7, 2), (-7, 2), (7, -2), (-7, -2), (6, -3), (0, -1)]

SIGNS = """protocol Signs
enum Sign: Plus, Minus
request Divide(first: Sign, second: Sign)
role N single:
    a: int
    b: int = 1
    quotient: int
    remainder: int
    on request Divide(first, second):
        a := 7 if first = Plus else -7
        b := 2 if second = Plus else -2
        quotient := a // b
        remainder := a % b
"""

ROUNDING = " and ".join(
    f"(N.a = {a} and N.b = {b} implies N.quotient = {a // b} and N.remainder = {a % b})"
    for a, b in OPERANDS
)


def built(text, tmp_path):
    module = tmp_path / "module.py"
    module.write_text(code_of(text))
    (tmp_path / "test.accord").write_text(text)
    return module


@pytest.mark.slow
def test_the_prover_and_the_proof_checker_round_as_python_does(tmp_path):
    result = verified(f"{SIGNS}safety rounds_down: {ROUNDING}\n", tmp_path)
    assert result.claim("rounds_down").status == "proved"
    assert result.ok


@pytest.mark.slow
def test_a_counterexample_rounds_as_python_does(tmp_path):
    reached = "N.a = 7 and N.b = -2 and N.quotient = -4 and N.remainder = -1"
    result = verified(f"{SIGNS}safety never: not ({reached})\n", tmp_path)
    assert result.claim("never").status == "refuted"


def test_the_code_conforms_to_the_model(accordant_simulator, tmp_path):
    async def body(cluster):
        for a, b in OPERANDS:
            await cluster.request("n1", cluster.module.Divide(a, b))
            assert cluster.outputs[-1].output == cluster.module.Result(a, b, *divmod(a, b))

    accordant_simulator(built(SPLIT, tmp_path), body)


@pytest.mark.slow
def test_the_laws_of_the_manual_are_known(tmp_path):
    claim = """safety laws: forall a, b, q, r: int: output Result(a, b, q, r) implies
    a = q * b + r and (0 <= r and r < b or b < r and r <= 0)
"""
    assert verified(SPLIT + claim, tmp_path).ok


@pytest.mark.ci
def test_a_divisor_that_may_be_zero_is_refuted(tmp_path):
    result = verified(UNGUARDED, tmp_path)
    (claim,) = [one for one in result.claims if "non-zero divisor" in one.name]
    assert claim.status == "refuted"


@pytest.mark.ci
def test_the_simulator_reports_a_division_by_zero(tmp_path):
    result = accordant.simulate(built(UNGUARDED, tmp_path), seeds=20, jobs=1)
    assert not result.ok
    assert "a divisor is 0" in result.text


@pytest.mark.slow
def test_a_condition_that_divides_by_zero_is_false_in_a_formula(tmp_path):
    text = """protocol Undefined
role N single:
    b: int
safety neither: not (1 // N.b = 0) and not (1 // N.b != 0) and not (0 * (1 % N.b) = 0)
"""
    assert verified(text, tmp_path).ok


def test_an_assumption_that_divides_by_zero_is_not_met(accordant_simulator, tmp_path):
    text = "protocol Parts\nconst parts: int\nassume even: 12 % parts = 0\nrole N single\n"

    async def body(cluster):
        pass

    accordant_simulator(built(text, tmp_path), body, shared={"parts": 4})
    with pytest.raises(Exception, match="even"):
        accordant_simulator(built(text, tmp_path), body, shared={"parts": 0})


@pytest.mark.ci
def test_the_code_is_validated_and_other_rounding_is_not():
    code = code_of(SPLIT)
    assert validation(SPLIT) == "validated"
    assert "a // b" in code
    assert validation(SPLIT, code.replace("a // b", "-(-a // b)")) != "validated"


def test_a_negative_constant_divides():
    assert validation(SPLIT.replace("a // b, a % b", "a // -2, a % -2")) == "validated"


def test_no_index_stores_a_quotient_that_may_be_undefined():
    text = """protocol Rates
opaque Key
request Ask()
service Db:
    parts: map Key to option int
    operation large(): bool = exists k in parts: (parts[k] is some n and n != 0 and 100 // n > 3)
role N:
    async on request Ask(): await Db.large()
"""
    assert '"indexes": []' in (code := code_of(text))
    assert "100 //" not in code.partition("_INDEXES")[2]  # nor has the query for its rows
    assert '"indexes": [\n' in code_of(text.replace("100 // n", "n // 100"))


def test_an_initial_value_has_no_variable_divisor():
    text = "protocol Start\nparameter parts\nrole N:\n    share: int = 12 // parts\n"
    assert "a divisor in an initial value" in error_of(text)


def test_the_default_of_a_field_does_not_divide_by_zero():
    text = "protocol Parts\nfunction share(n: int): int = 12 // n\nrequest Go(a: int = share(0))\n"
    text += "role N:\n    on request Go(_): pass\n"
    assert "the default of `a`" in error_of(text)
    assert "12 // 4" in code_of(text.replace("share(0)", "share(4)"))


def test_a_shared_constant_whose_default_is_undefined_must_be_given(tmp_path):
    text = "protocol Parts\nconst parts: int\nconst share: int default 12 // parts\nrole N\n"
    module = load(built(text, tmp_path))
    with pytest.raises(ClusterError, match="default of a shared constant is undefined"):
        make_cluster(module, {}, {"parts": 0})
    assert make_cluster(module, {}, {"parts": 0, "share": 1}).share == 1
