"""Random executions of the bundled specs, and of those that were once proved wrongly."""

from pathlib import Path

import pytest
from accordant.interpreter import Machine, Spec, Upgrade, search
from accordant.interpreter.values import Undecided
from accordant.syntax import load

ROOT = Path(__file__).parents[2]


def spec(path):
    return Spec(load(ROOT / f"{path}.accord"))


@pytest.mark.parametrize(
    "name", ["index_max", "index_pattern", "int_option_initial", "max_capture", "step_crash"]
)
def test_a_past_false_proof_is_found(name):
    assert search(Machine(spec(f"tests/verdicts/{name}"))).violation.steps <= 1


@pytest.mark.ci(only=["upgrade_loses_register-atomic-stop"])
@pytest.mark.parametrize("mode", ["stop", "rolling"])
@pytest.mark.parametrize(
    ("name", "claim"),
    [
        ("stop_new_field", "never_lost"),
        ("stop_old_output", "agree"),
        ("upgrade_loses_register", "atomic"),
        ("upgrade_resets_counter", "s"),
    ],
)
def test_a_past_false_upgrade_verdict_is_found(name, claim, mode):
    path = f"tests/upgrade/specs/{name}"
    assert search(Upgrade(spec(f"{path}_old"), spec(path), mode)).violation.claim == claim


@pytest.mark.ci
def test_the_result_is_the_same_each_time():
    first, second = (search(Machine(spec("specs/paxos")), work=10_000) for _ in range(2))
    assert first == second


@pytest.mark.ci
@pytest.mark.slow(but=["pn_counter", "timed_lease"])
@pytest.mark.parametrize("name", sorted(path.stem for path in ROOT.glob("specs/*.accord")))
def test_a_bundled_spec_can_be_upgraded_to_itself(name):
    """test_bundled.py runs the interpreter on each spec alone, and on its declared upgrade."""
    versions = spec(f"specs/{name}"), spec(f"specs/{name}")
    if name == "sharded_store":  # its assertions speak of late calls
        with pytest.raises(Undecided, match="calls of both versions"):
            Upgrade(*versions, "rollback")
        return
    same = Upgrade(*versions, "rollback")
    assert search(same, work=30_000).violation is None
