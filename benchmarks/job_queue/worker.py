"""A worker process of one side. It prints a line after its first job, and answers each line that it
reads with the number of jobs that it has done. It ends with its input.
"""

import asyncio
import os
import sys
import threading

import uvloop

from benchmarks.job_queue.sides import SIDES, Worker


class Count:
    """The number of jobs that are done."""

    def __init__(self) -> None:
        self.jobs = 0

    def add(self) -> None:
        """Count a job."""
        self.jobs += 1
        if self.jobs == 1:
            print("working", flush=True)

    def serve(self) -> None:
        """Answer the benchmark."""
        for _ in sys.stdin:
            print(self.jobs, flush=True)
        os._exit(0)


def main(side: str, url: str, concurrency: str) -> None:
    """Work until the input ends."""
    count = Count()
    threading.Thread(target=count.serve, daemon=True).start()
    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
        runner.get_loop().run_until_complete(
            SIDES[side].work(Worker(url, int(concurrency), count.add))
        )


if __name__ == "__main__":
    main(*sys.argv[1:])
