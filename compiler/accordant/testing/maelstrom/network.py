"""The processes of one run, and the network between them.

As in Maelstrom, messages are delayed, reordered, and lost in partitions, but never duplicated, and
clients and services can reach every node.
"""

import json
import time
from collections.abc import Callable, Mapping
from heapq import heappop, heappush
from random import Random
from textwrap import indent
from typing import Final

from accordant_runtime.codec import Json

from accordant.testing.maelstrom import services
from accordant.testing.model_based.connection import Misbehaved
from accordant.testing.model_based.programs import Process

MOST_MESSAGES: Final = 200_000

_LATENCY: Final = 0.01
"""The mean delay of a message, in seconds."""

_LONGEST_TICK: Final = 0.1
"""A longer gap between two polls is the harness's own, and must not use up a program's time."""


class Network:
    """`now` is the time since the start, in seconds. The nodes `apart` do not hear the others.

    `log` has every envelope with its time, and whether it was lost. `arrivals` has, by its index,
    the time at which a node got it, and the length of the log then. `to_client` takes those that
    are for neither a node nor a service, and may raise `Misbehaved`.
    """

    def __init__(
        self, processes: Mapping[str, Process], random: Random, to_client: Callable[[Json], None]
    ) -> None:
        self.now = 0.0
        self.apart: frozenset[str] = frozenset()
        self.log: list[tuple[float, Json, bool]] = []
        self.arrivals: dict[int, tuple[float, int]] = {}
        self._processes, self._random, self._to_client = processes, random, to_client
        self._services = services.Services()
        self._in_flight: list[tuple[float, int, Json]] = []
        self._held: dict[str, list[Json]] = {node: [] for node in processes}
        self._polled = time.monotonic()

    def send(self, src: str, dest: str, body: Json) -> None:
        """Send a message to a node."""
        envelope = {"id": len(self.log), "src": src, "dest": dest, "body": body}
        lost = src in self._processes and (src in self.apart) != (dest in self.apart)
        self.log.append((self.now, envelope, lost))
        if src in self._processes and dest in self._held:
            self._held[dest].append(envelope)
        elif not lost:
            self._transmit(envelope)

    def admit(self, node: str) -> None:
        """Let a node hear the others. Before it has answered `init`, it may not know its name."""
        for envelope in self._held.pop(node, ()):
            self._transmit(envelope)

    def _transmit(self, envelope: Json) -> None:
        due = self.now + self._random.expovariate(1 / _LATENCY)
        heappush(self._in_flight, (due, envelope["id"], envelope))

    def poll(self) -> None:
        """Deliver what is due, and route what the programs have printed. Raises `Misbehaved`."""
        before, self._polled = self._polled, time.monotonic()
        self.now += min(self._polled - before, _LONGEST_TICK)
        while self._in_flight and self._in_flight[0][0] <= self.now:
            envelope = heappop(self._in_flight)[2]
            self.arrivals[envelope["id"]] = self.now, len(self.log)
            self._processes[envelope["dest"]].post(envelope)
        for node, process in self._processes.items():
            try:
                for envelope in process.poll():
                    self._route(node, envelope)
            except Misbehaved as error:
                raise self.blame(node, error) from None

    def blame(self, node: str, error: Misbehaved) -> Misbehaved:
        """Kill a node; return the error with its name and the end of its standard error."""
        log = indent(self._processes[node].kill(), "    | ", lambda _: True)
        return Misbehaved(error.how, f"{node} {error}\n{log}".rstrip())

    def stderr(self) -> dict[str, str]:
        """Return the standard error of each node that has written any."""
        return {node: text for node, one in self._processes.items() if (text := one.stderr)}

    def close(self) -> None:
        """Kill the processes."""
        for process in self._processes.values():
            process.kill()

    def _route(self, node: str, envelope: Json) -> None:
        dest, body = envelope["dest"], envelope["body"]
        if envelope.get("src") != node:
            raise Misbehaved("garbage", f"sent {json.dumps(envelope):.300}: `src` must be {node}")
        if dest in self._processes:
            self.send(node, dest, body)
            return
        self.log.append((self.now, envelope, False))
        if dest in services.NAMES:
            reply = self._services.answer(dest, body)
            self.send(dest, node, {**reply, "in_reply_to": body.get("msg_id")})
        else:
            self._to_client(envelope)
