"""With one job and a fixed seed, the search depends neither on hash seeds nor on addresses."""

import os
import subprocess
import sys

import pytest

from tests.compiling import ROOT

TRACE = """
import sys, zlib
from pathlib import Path
import z3
from accordant.modelcheck.bmc.sat import Solver
from benchmarks.infer import bare, verdict
from tests.inference.patiently import infer

def traced(owner, name):
    original = getattr(owner, name)
    def call(self, question, *rest):
        print(name, zlib.crc32(repr(question).encode()))
        return original(self, question, *rest)
    setattr(owner, name, call)

traced(Solver, "solve")
traced(z3.Solver, "from_string")
spec = bare(Path(sys.argv[1]))
found = infer(spec.model)
assert found.complete
print(*(one.text for one in found.invariants))
if sys.argv[2] == "1":
    sys.stdout = sys.stderr
    assert verdict(spec, found) == "proved"
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    [
        "tests/inference/protocols/handover",
        "specs/shard_transfer",
        "specs/consistent_hashing",
        "tests/inference/logs/high_watermark",
    ],
)
def test_two_processes_ask_the_solvers_the_same_questions(name):
    first, second = (
        subprocess.run(
            [sys.executable, "-c", TRACE, f"{name}.accord", seed],
            cwd=ROOT,
            env={**os.environ, "PYTHONHASHSEED": seed},
            capture_output=True,
            text=True,
            check=True,
        ).stdout.splitlines()
        for seed in "12"
    )
    assert len(first) > 100
    assert first == second
