"""Mutants of the bundled modules do not validate, and the validator stands alone."""

import subprocess
import sys

import pytest

from benchmarks.mutant_replay import replay
from benchmarks.validation_mutants import OPERATORS, judge, judge_quickly, mutants
from tests.packages import NAMES, within


@pytest.mark.slow
def test_the_validator_imports_nothing_of_the_emitter():
    names = ", ".join(name for name in NAMES if within(name, "accordant.validation"))
    script = f"import sys, {names}; print(*sys.modules)"
    done = subprocess.run(
        [sys.executable, "-c", script], capture_output=True, text=True, check=True
    )
    assert "accordant.validation.validator" in done.stdout.split()
    assert [name for name in done.stdout.split() if name.startswith("accordant.emit")] == []


@pytest.mark.slow
def test_mutants_that_validate_behave_like_their_originals():
    sample = mutants(["paxos", "pn_counter", "raft_election"], 30, seed=0)
    assert {mutant.operator for mutant in sample} == set(OPERATORS)
    verdicts = [(mutant, judge(mutant)[0]) for mutant in sample]
    assert sum(status == "differs" for _, status in verdicts) >= len(sample) / 2
    survivors = {m.title: replay(m) for m, status in verdicts if status == "validated"}
    assert {title: found for title, found in survivors.items() if "different" in found} == {}
    assert all(judge_quickly(mutant)[0] == status for mutant, status in verdicts[:10])
