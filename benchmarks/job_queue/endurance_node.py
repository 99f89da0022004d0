"""A front and a worker for the endurance benchmark. They run until the process gets a signal.

Each line of the output is an event and a job: `queued`, `began`, `charged`, or `abandoned` for a
charge that a stop has cut short.
"""

import asyncio
import os
import random
import signal
import sys
from pathlib import Path
from typing import Any, Final
from uuid import uuid4

from accordant_runtime import start
from accordant_runtime.load import load

POISON: Final = "poison"
"""The job that ends the process which runs it."""

_SETTINGS: Final = {"lease": 2000, "max_attempts": 4, "concurrency": 20}


def report(event: str, job: str) -> None:
    """Print a line that a kill cannot lose."""
    os.write(1, f"{event} {job}\n".encode())


async def main(module: str, url: str, rate: str) -> None:
    """Enqueue jobs at a rate, and work."""
    queue: Any = load(Path(module))

    class Payments:
        async def charge(self, job: str) -> object:
            report("began", job)
            try:
                await asyncio.sleep(random.uniform(0.02, 0.3))
            except asyncio.CancelledError:
                if stopping.is_set():
                    report("abandoned", job)
                raise
            if job == POISON:
                os._exit(1)
            report("charged", job)
            return queue.Outcome.PAID

    async def enqueue(job: str) -> None:
        await front.call(queue.Enqueue(job), queue.Queued, timeout=600)
        report("queued", job)

    stopping = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopping.set)
    services = {"Database": url, "Payments": Payments()}
    async with (
        start(queue, role="Front", services=services) as front,
        start(queue, role="Worker", services=services, settings=_SETTINGS),
    ):
        enqueuing = set[asyncio.Task[None]]()
        while not stopping.is_set():
            task = asyncio.create_task(enqueue(uuid4().hex))
            enqueuing.add(task)
            task.add_done_callback(enqueuing.discard)
            await asyncio.sleep(random.expovariate(float(rate)))


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
