"""The engines agree on random specs with these constructs, and a faulty rewrite is noticed."""

import re

import pytest
from accordant.lower.terms.expressions import Scope
from accordant.lower.terms.option_contents import _Eliminator
from accordant.typecheck.code import loop_sums
from accordant.typecheck.code import skipped_passes as skips
from accordant.typecheck.tasks.iteration import Cursor
from accordant.typecheck.values import integers

from tests.fuzz.services import FEATURES, SHARES, examine
from tests.services.test_random_specs import mutate

pytestmark = pytest.mark.ci

SEEDS = (16, 1, 12)

MUTANTS = {
    "a product is a sum": (integers.product, 'Arithmetic("*", left', 'Arithmetic("+", left'),
    "every key has a value": (Scope._keys, "values.is_present(entry, self.names)", "TRUE"),
    "a tested content is arbitrary": (
        _Eliminator._tested,
        "opened[test] = substitute(first.body.condition, given)",
        "opened[test] = test",
    ),
    "repeated keys count once": (loop_sums._added, "left=old, right=amount", "left=old"),
    "a skipping pass has no effects": (
        skips._Paths._branches,
        "body=then[0] if then else ()",
        "body=()",
    ),
    "a skipped element stays": (Cursor.skipping, "(self._let(state, left),)", "()"),
    "a list skips too far": (Cursor._least, '"min"', '"max"'),
}


@pytest.mark.slow
def test_the_engines_agree():
    outcomes = [examine(seed, SHARES, data=True) for seed in SEEDS]
    for outcome in outcomes:
        assert not outcome.findings, "\n".join([outcome.text, *outcome.findings])
    text = "".join(outcome.text for outcome in outcomes)
    for name in (
        "continue before an await",
        "fields of optional records",
        "keys of maps",
        "products",
    ):
        assert re.search(FEATURES[name], text, re.MULTILINE), name


@pytest.mark.slow(but=["a tested content is arbitrary"])
@pytest.mark.parametrize("name", MUTANTS)
def test_a_mutant_is_caught(name, monkeypatch):
    mutate(monkeypatch, *MUTANTS[name])
    findings = (finding for seed in SEEDS for finding in examine(seed, (), data=True).findings)
    assert not next(findings, "internal error").startswith("internal error")
