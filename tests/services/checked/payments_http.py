"""Adapters for `Payments` in job_queue, on the stand-in at `PROVIDER`."""

import asyncio
import os
import subprocess
import time
from pathlib import Path

from examples.jobs.payments import HttpPayments
from generated.job_queue import Charged, Outcome


class Right(HttpPayments):
    def __init__(self, node):
        super().__init__(os.environ["PROVIDER"])


class Retries(Right):
    """It is right, since the provider knows the key."""

    async def charge(self, job):
        try:
            return await super().charge(job)
        except OSError:
            return await super().charge(job)


class LooksAfterError(Right):
    """It answers for a request that has not arrived."""

    async def charge(self, job):
        try:
            return await super().charge(job)
        except OSError:
            return (
                Outcome.PAID if Charged(job) in await self.recorded_outputs() else Outcome.REFUSED
            )


class RefusesAfterTimeout(Right):
    async def charge(self, job):
        try:
            return await asyncio.wait_for(super().charge(job), 1)
        except TimeoutError:
            return Outcome.REFUSED


class Hangs(Right):
    """It starts a program, writes down both processes, and never returns."""

    def charge(self, job):
        child = subprocess.Popen(["sleep", "600"])
        Path("pids.new").write_text(f"{os.getpid()} {child.pid}")
        Path("pids.new").rename("pids")
        time.sleep(600)


class Crashes(Right):
    calls = 0

    async def charge(self, job):
        self.calls += 1
        if self.calls > 4:
            os._exit(1)
        return await super().charge(job)
