"""One run of `verify` or `infer` in a process of its own."""

import math
import multiprocessing
import os
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks.ablation.parts import part_named
from benchmarks.ablation.specs import Spec
from benchmarks.without import without_proof_files

SLOWER: Final = 2
"""A verdict that takes more than so many times as long counts as lost."""


class Run(NamedTuple):
    """A status, which is "stopped" if the time ran out, and the CPU seconds."""

    status: str
    seconds: float

    def __str__(self) -> str:
        return f"{self.status}, {self.seconds:.1f} s"

    def is_worse_than(self, other: Run) -> bool:
        """Whether another run's verdict is lost in this one, or comes too late."""
        if other.status == "unknown":
            return False
        if self.status == other.status:
            return self.seconds > SLOWER * other.seconds
        return self.status not in ("proved", "refuted")


def _cpu_seconds() -> float:
    return sum(os.times()[:4])


def _verify(spec: Spec, file: Path, without: str, cache: Path, seconds: float) -> Run:
    part = part_named(without)
    with nullcontext() if part is None else part.off(), without_proof_files():
        before = _cpu_seconds()
        status = ThreadPoolExecutor().submit(spec.status, file, cache)
        while not status.done() and _cpu_seconds() - before < seconds:
            time.sleep(0.1)
        return Run(status.result() if status.done() else "stopped", _cpu_seconds() - before)


def run(spec: Spec, file: Path, without: str = "", seconds: float = math.inf) -> Run:
    """Verify the file of a spec in a new process, for at most some CPU seconds.

    The limit is not `--timeout`, because that would also change how the stages share their time.
    """
    context = multiprocessing.get_context("spawn")
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as cache, context.Pool(1) as pool:
        return pool.apply(_verify, (spec, file, without, Path(cache), seconds))
