"""The advice is not to strengthen an outline that already excludes the state of a failing step."""

import pytest
from accordant.describe.proofs.failure import failure_of
from accordant.describe.proofs.outline_advice import already_excluded
from accordant.verdict import Refuted

from tests.compiling import compile_text
from tests.deciding import decide_claims
from tests.inference.derived.test_derived import PROOF_ONLY, derived
from tests.upgrade.verified import edited

pytestmark = pytest.mark.ci

# No other step changes `chosen` while the task lives. That none does later needs `b = 2 * a`.
READS = """protocol Reads
request Read
output Seen(value: bool)
service Store:
    operation get(): bool: return true
role Client single never crashes:
    chosen: bool
    a: int
    b: int
    async on request Read:
        if a = 2 and b = 5: chosen := not chosen
        a += 1
        b += 2
        let value = chosen
        await Store.get()
        invariant value = chosen
        output Seen(value)
safety reads_agree: not (output Seen(true) and output Seen(false))
"""
LATE = edited(
    READS,
    ("get(): bool: return true", "log(value: bool): output Seen(value)"),
    ("await Store.get()", "pass"),
    ("        output Seen(value)", "        await Store.log(value)"),
)


@pytest.mark.slow(only=["an output"])
@pytest.mark.parametrize("text", [READS, LATE], ids=["an output", "a late call"])
def test_an_outline_that_does_not_outlast_its_task_is_not_to_be_strengthened(text):
    advice = failure_of(derived(text), "reads.accord").advice
    assert "line 16 already excludes it" in advice
    assert "strengthen" not in advice


def test_an_outline_that_is_too_weak_is_to_be_strengthened():
    text = edited(READS, ("invariant value = chosen", "invariant requested Read"))
    assert "strengthen the `invariant` in line 16" in failure_of(derived(text), "a.accord").advice


def test_an_outline_that_the_step_itself_violates_is_to_be_proved_first():
    text = edited(READS, ("invariant value = chosen", "invariant not output Seen(not value)"))
    report = decide_claims(compile_text(text).model, PROOF_ONLY)
    found = next(
        one.verdict
        for one in report.obligations
        if isinstance(one.verdict, Refuted) and one.obligation.kind == "assertion"
    )
    model = report.model
    claim = next(one for one in model.properties if one.name == "reads_agree")
    assert "first prove" in already_excluded(report, claim.span, found.counterexample)
