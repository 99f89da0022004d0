"""With one job and a fixed seed, the search depends neither on hash seeds nor on addresses."""

import os
import subprocess
import sys

import pytest

from tests.compiling import ROOT

TRACE = """
import os, sys, zlib
from itertools import count
from pathlib import Path
import z3
from accordant.modelcheck.circuits.sat import Solver
from benchmarks.infer import bare, verdict
from tests.inference.patiently import infer

asked, most = count(1), int(sys.argv[2])

def traced(owner, name):
    original = getattr(owner, name)
    def call(self, question, *rest):
        print(name, zlib.crc32(repr(question).encode()))
        if next(asked) == most:
            sys.stdout.flush()
            os._exit(0)
        return original(self, question, *rest)
    setattr(owner, name, call)

traced(Solver, "solve")
traced(z3.Solver, "from_string")
spec = bare(Path(sys.argv[1]))
found = infer(spec.model)
assert found.complete
print(*(one.text for one in found.invariants))
if not most:
    sys.stdout = sys.stderr
    assert verdict(spec, found) == "proved"
"""


def questions(name, hash_seed, most=0):
    """Return the first questions to the solvers, or all of them and then the proved invariants."""
    return subprocess.run(
        [sys.executable, "-c", TRACE, f"{name}.accord", str(most)],
        cwd=ROOT,
        env={**os.environ, "PYTHONHASHSEED": hash_seed},
        capture_output=True,
        text=True,
        check=True,
    ).stdout.splitlines()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "share"),
    [
        ("tests/inference/protocols/handover", 1),
        ("specs/shard_transfer", 1),
        ("tests/inference/logs/high_watermark", 0.25),
    ],
)
def test_two_processes_ask_the_solvers_the_same_questions(name, share):
    """A long search is repeated only for a share of its questions."""
    first = questions(name, "1")
    assert len(first) > 100
    most = int(share * len(first))
    assert questions(name, "2", most) == first[:most]
