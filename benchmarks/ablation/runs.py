"""One run of `verify` or `infer` in a process of its own."""

from __future__ import annotations

import multiprocessing
import os
import tempfile
from contextlib import nullcontext
from pathlib import Path
from typing import NamedTuple

import accordant

from benchmarks.ablation.parts import Spec, part_named


class Run(NamedTuple):
    """The status of `verify`, or whether `infer` has proved liveness, and the CPU seconds."""

    status: str
    seconds: float

    def __str__(self) -> str:
        return f"{self.status}, {self.seconds:.1f} s"


def _verify(spec: Spec, without: str, folder: Path) -> Run:
    path = spec.file(folder)
    part = part_named(without)
    with nullcontext() if part is None else part.off():
        before = sum(os.times()[:4])
        if spec.inferred:
            proofs = accordant.infer(path, jobs=1, cache=folder, time=3600).proofs
            status = "proved" if proofs else "no proof"
        else:
            status = accordant.verify(
                path, jobs=1, cache=folder, timeout=3600, quick=spec.quick
            ).status
        return Run(status, sum(os.times()[:4]) - before)


def run(spec: Spec, without: str = "", seconds: float | None = None) -> Run | None:
    """Verify a spec in a new process; return None if that takes more than some seconds.

    The limit is not `--timeout`, because that would also change how the stages share their time.
    """
    context = multiprocessing.get_context("spawn")
    with tempfile.TemporaryDirectory() as folder, context.Pool(1) as pool:
        result = pool.apply_async(_verify, (spec, without, Path(folder)))
        result.wait(seconds)
        return result.get() if result.ready() else None
