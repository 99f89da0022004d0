"""Inference whose result does not depend on how fast or how busy the machine is.

With a fixed seed and one job, the search is steered by counts of work. Besides its overall limit it
has a few short ones, of five or ten seconds for one step, and it takes another path when one of
them expires. Here they all run on a clock that counts only this process's CPU time, and at a
fraction of its rate, so that a much slower machine still takes the same path.
"""

import time
from unittest.mock import patch

from accordant.inference.find import Options, find
from accordant.pipeline.claims import VerifyOptions

SLOWER = 5

CHECK = VerifyOptions(timeout=3600.0, search=False, instances=False)
"""For verifying the result again. The prover's own budgets count work, not time."""


def infer(model):
    now, used = time.monotonic(), time.process_time()
    with patch("time.monotonic", lambda: now + (time.process_time() - used) / SLOWER):
        return find(model, Options(seconds=300.0, seed=0, jobs=1))
