"""A pool of processes on this machine."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from accordant_common.workers.pool import Ask, WorkerPool
from accordant_common.workers.processes import JobProcesses


class Processes(WorkerPool):
    """Some processes here, for each job anew."""

    def __init__(self, size: int) -> None:
        self.size = max(1, size)

    @contextmanager
    def employ(self, job: bytes) -> Iterator[Ask]:
        """Have processes that answer pieces of a pickled `Job`; they end with the block."""
        processes = JobProcesses(job)
        threads = ThreadPoolExecutor(self.size + 1)  # each waits for one process
        try:
            yield lambda piece, half: threads.submit(processes.ask, piece, half)
        finally:
            processes.close()
            threads.shutdown(cancel_futures=True)
