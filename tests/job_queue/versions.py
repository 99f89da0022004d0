"""The modules of the queue's earlier versions."""

from functools import cache
from pathlib import Path

from accordant.emit.module import emit

from tests.compiling import ROOT, compile_spec
from tests.runtime.building import scratch


@cache
def _built(version: int) -> Path:
    spec = ROOT / f"specs/previous/job_queue_{version}.accord"
    path = scratch() / f"job_queue_{version}.py"
    path.write_text(emit(compile_spec(str(spec)).protocol, spec_path=str(spec), proved=False))
    return path


def first_queue() -> Path:
    """It has a fixed lease, and its workers take any open job."""
    return _built(1)


def second_queue() -> Path:
    """It has dead letters, but neither suspects nor pages."""
    return _built(2)
