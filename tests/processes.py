"""Processes that a test starts."""

import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any


@contextmanager
def started(command: Sequence[str], **options: Any) -> Iterator[subprocess.Popen[Any]]:
    """Start a process, as `subprocess.Popen` does; it is killed if it goes on after the block.

    `Popen` itself waits for it, so a test that fails would never end.
    """
    with subprocess.Popen(command, **options) as process:
        try:
            yield process
        finally:
            process.kill()


def children(pid: int | str = "self") -> set[int]:
    """Return the processes that any thread of one has started and that have not ended."""
    found: set[int] = set()
    for task in Path(f"/proc/{pid}/task").glob("*/children"):
        with suppress(OSError):  # the thread, or all of it, has ended
            found |= {int(child) for child in task.read_text().split()}
    return found
