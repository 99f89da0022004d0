"""A load for any spec: random requests, and random answers to its questions."""

import asyncio
from contextlib import suppress
from random import Random
from typing import Final
from uuid import uuid4

from accordant_runtime.calls import application_questions
from accordant_runtime.cluster.cluster import Cluster
from accordant_runtime.cluster.driver import NodeDown
from accordant_runtime.contract import Message, NodeId
from accordant_runtime.groups import group_of, grouped_services, service_of
from accordant_runtime.host.application import RequestError
from accordant_runtime.simulation.workload import RandomApplication, RandomWorkload

_ANSWER_SECONDS: Final = 0.25
"""How often one node's answers are drawn again."""


class RandomLoad:
    """At most `rate` requests per second to a running cluster, `clients` at a time for each node.

    `requests` counts those that were made, and `unanswered` those whose node went down or stalled.
    With `answers`, the nodes' answers keep changing.
    """

    def __init__(
        self, cluster: Cluster, seed: int, rate: float, clients: int, *, answers: bool
    ) -> None:
        self._cluster = cluster
        self._random = Random(f"{seed}:load")
        self._answers = answers
        self._follow()
        self._rate = rate
        self._clients = clients
        self._open = dict.fromkeys(cluster.members, 0)
        self._ending = asyncio.Event()
        self.requests = self.unanswered = 0

    def _follow(self) -> None:
        """Draw for the cluster's present module, which an upgrade replaces."""
        self._module = module = self._cluster.module
        members = self._cluster.config.cluster(module)
        # An adapter's service may have the data of earlier runs, and nobody can tell.
        is_unread = any(url.startswith("python:") for url in self._cluster.config.services.values())
        suffix = f"-{uuid4().hex[:8]}" if is_unread else ""
        groups: dict[str, list[str]] = {}  # by type; a call to any other group would never run
        for label in self._cluster.config.services:
            if group := group_of(label):
                groups.setdefault(grouped_services(module)[service_of(label)], []).append(group)
        self._workload = RandomWorkload(module, members, interval=1, suffix=suffix, fixed=groups)
        self._application = RandomApplication(module, members)

    async def run(self) -> None:
        """Make requests until `stop`, and wait for their results."""
        async with asyncio.TaskGroup() as group:
            if self._answers:
                group.create_task(self._change_answers())
            while (arrival := self._workload.next(self._random)) is not None:
                if await self._ends_within(arrival.delay / 1000 / self._rate):
                    return
                if self._module is not self._cluster.module:
                    self._follow()
                    continue
                node = arrival.node
                has_room = self._open.get(node, self._clients) < self._clients  # a service has none
                if has_room and self._cluster.process(node).state == "up":
                    self._open[node] += 1
                    group.create_task(self._request(node, arrival.request))

    def stop(self) -> None:
        """Make no more requests."""
        self._ending.set()

    async def _ends_within(self, seconds: float) -> bool:
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._ending.wait()
        return self._ending.is_set()

    async def _request(self, node: NodeId, request: Message) -> None:
        self.requests += 1
        try:
            await self._cluster.request(node, request)
        except RequestError:  # the node's version lacks it
            self.requests -= 1
        except NodeDown, TimeoutError, ValueError:  # the last: it stopped before the step
            self.unanswered += 1
        finally:
            self._open[node] -= 1

    async def _change_answers(self) -> None:
        cluster, random = self._cluster, self._random
        while cluster.module.QUESTIONS and not await self._ends_within(_ANSWER_SECONDS):
            node = random.choice(cluster.members)
            for name in application_questions(cluster.module):
                if self._module is cluster.module and not cluster.reconfiguring.locked():
                    with suppress(NodeDown, TimeoutError):
                        answer = self._application.answer(node, name, None, random)
                        await cluster.answer(node, name, answer)
