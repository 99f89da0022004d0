"""Kills the nodes of a local cluster while their application works.

A crash at a random moment rarely hits the moments that matter, for instance the one between a step
that is durable and an application that has not been told of it. So an application names such
moments by `crash_point`, and the `Killer` has a node die at one of them, or just anywhere.
"""

import asyncio
import os
import signal
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import Final

from accordant_common.files import write_atomically

lazy from accordant_runtime.cluster.cluster import Cluster

DIRECTORY: Final = "ACCORDANT_EXAMPLE_DIRECTORY"
"""The variable of the environment by which the processes know the directory of the run."""

type Points = Mapping[str, Sequence[str]]
"""Where nodes are killed, by their role or name: crash points, and `ANYWHERE`."""
ANYWHERE: Final = "anywhere"

PATIENCE: Final = 3.0


def data_directory() -> Path:
    """Return the directory of the run, in the process of a node."""
    return Path(os.environ[DIRECTORY])


def crash_point(node: str, name: str) -> None:
    """Die here, as by SIGKILL, if the killer has said so."""
    order = data_directory() / f"{node}.dies"
    with suppress(FileNotFoundError):
        if order.read_text("utf-8") == name:
            order.unlink()
            os.kill(os.getpid(), signal.SIGKILL)


class Killer:
    """Kills nodes of a cluster at `points`, and starts them again; those without any it lets be."""

    def __init__(self, cluster: Cluster, directory: Path, points: Points, random: Random) -> None:
        self._cluster = cluster
        self._directory = directory
        self._points = {
            node: points.get(node) or points[cluster.role(node)]
            for node in cluster.members
            if node in points or cluster.role(node) in points
        }
        self._random = random
        self.deaths: Counter[str] = Counter()
        """How many have died, by node and crash point."""

    async def run(self, kills: int, progress: Callable[[], float]) -> None:
        """Kill so many, one or two at a time, spread over the work as it goes from 0 to 1."""
        victims = list(self._points)
        done = 0
        while done < kills:
            while progress() < done / kills:
                self._cluster.check()
                await asyncio.sleep(0.02)
            several = min(self._random.choice((1, 1, 2)), kills - done, len(victims))
            await asyncio.gather(*map(self.kill, self._random.sample(victims, several)))
            done += several

    async def kill(self, node: str) -> None:
        """Kill a node, now or when it comes to one of its crash points; start it again."""
        cluster, process = self._cluster, self._cluster.process(node)
        point = self._random.choice(self._points[node])
        await asyncio.sleep(self._random.uniform(0, 0.1))
        if point != ANYWHERE:
            process.doomed = True
            order = self._directory / f"{node}.dies"
            write_atomically(order, point.encode())
            with suppress(TimeoutError):
                async with asyncio.timeout(PATIENCE):
                    await process.ended()
            if process.running:
                point = ANYWHERE
            order.unlink(missing_ok=True)
        await cluster.kill(node)
        self.deaths[f"{node} {point}"] += 1
        await asyncio.sleep(self._random.uniform(0, 0.2))
        await cluster.restart(node)

    def account(self) -> str:
        """Return who died where, for people."""
        each = ", ".join(f"{place} {count}" for place, count in sorted(self.deaths.items()))
        return f"killed {self.deaths.total()}: {each}" if each else "nobody was killed"
