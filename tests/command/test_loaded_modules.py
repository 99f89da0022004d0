"""A command loads the searches and the model of upgrades only for a spec that needs them."""

import subprocess
import sys

import pytest

from tests.manual import block
from tests.packages import NAMES, within

pytestmark = pytest.mark.slow

PROOF = """
fact meet: forall p, q: Majority: exists n: Voter: n in p and n in q
invariant cast: forall v: Voter, c: Candidate: sent Vote from v to c implies v.voted = some c
invariant counted: forall v: Voter, c: Candidate: v in c.votes implies v.voted = some c
invariant won:
    forall c: Candidate: output Elected at c implies
        exists q: Majority: forall v: Voter: v in q implies v.voted = some c
"""

PROGRAM = """
import sys
from accordant.command.main import main
code = main(sys.argv[1:])
print(*sys.modules)
sys.exit(code)
"""

UNNEEDED = (
    "accordant.inference",
    "accordant.modelcheck.liveness",
    "accordant.modelcheck.scenarios",
    "accordant.native.source",
    "accordant.upgrade",
)


@pytest.mark.parametrize(
    ("command", "needed"),
    [("verify", "accordant.prove.solving.scheduling"), ("build", "accordant.proofcheck.subjects")],
    ids=["verify", "build"],
)
def test_a_first_version_with_a_written_proof_of_safety(tmp_path, command, needed):
    spec = tmp_path / "election.accord"
    spec.write_text(block("README.md", "accord", "protocol Election") + PROOF, "utf-8")
    words = [sys.executable, "-c", PROGRAM, command, spec.name, "--no-cache", "--jobs", "1"]
    done = subprocess.run(words, cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    loaded = done.stdout.splitlines()[-1].split()
    assert needed in loaded
    assert NAMES.keys() >= set(UNNEEDED)
    assert [name for name in loaded if any(within(name, one) for one in UNNEEDED)] == []
