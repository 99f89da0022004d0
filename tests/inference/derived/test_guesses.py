"""Specs that need a guess about tasks, exchanges or enums, and twins in which it is false."""

import pytest

from benchmarks.ablation.parts import PARTS
from tests.inference.derived.test_derived import HERE, derived, is_proved
from tests.upgrade.verified import edited

CASES = {
    "exchanges": ("one_exchange", ("Enter() when stage = Idle", "Enter() when stage != Served")),
    "at-most-one": (
        "slots_given_back",
        ("if over(earlier): return", "if earlier = Killed: return"),
    ),
    "other-members": ("covered_in_flight", ("elif status = Failed:", "elif status != Settled:")),
}


@pytest.mark.ci
@pytest.mark.slow(but=["exchanges"])
@pytest.mark.parametrize("kind", CASES)
def test_a_guess_completes_the_proof_unless_it_is_false(kind):
    name, bug = CASES[kind]
    text = (HERE / f"{name}.accord").read_text()
    assert is_proved(derived(text))
    assert derived(edited(text, bug)).status == "not inductive"
    with PARTS[kind].off():
        assert derived(text).status == "not inductive"
