"""What goes wrong while a cluster is tortured: drawn from a seed, one fault after the other.

Several hands work at the same time, each with its own random numbers, so that faults overlap; a
node is in one hand at a time. Every fault is undone by the hand that made it.
"""

import asyncio
import time
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from random import Random
from shutil import rmtree
from typing import Final

from accordant_runtime.calls import services
from accordant_runtime.cluster.clients import Load
from accordant_runtime.cluster.cluster import Cluster
from accordant_runtime.cluster.driver import NodeDown
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.upgrade_data import UpgradeOptions
from accordant_runtime.contract import Module, NodeId, clock_drift, pausing, stopping
from accordant_runtime.host.raft_state import reconfigurable
from accordant_runtime.roster import open_roles

_OF_CALLS: Final = ("lost answers", "late calls")
FAULTS: Final = (
    *("kill", "kill all", "pause", "partition", "clog", "disk", "clock", "messages"),
    *("restart all", "new disk", "restore", "full disk", "one-way", "members"),
    *_OF_CALLS,
)
_ALL: Final = frozenset({"kill all", "restart all", "restore"})
"""What is for all nodes at once."""
_RESTARTING: Final = _ALL | {"kill", "disk", "clock", "new disk"}
HANDS: Final = 2
_MOST_JOINS: Final = 12
"""In one run: each name makes the model that validates the trace larger."""
_CHANGE_SECONDS: Final = 120.0
_DAY: Final = 86_400.0
_DIE_SECONDS: Final = 10.0


def possible_faults(module: Module) -> tuple[str, ...]:
    """Return the faults that stay within what a spec assumes.

    A node's clock falls back on the wall clock across a reboot, and traces are aligned by it. So
    are calls to services, which a backup cannot cover.
    """
    calls = bool(services(module))
    impossible = {
        **dict.fromkeys(_OF_CALLS, not calls),
        **dict.fromkeys(
            ("partition", "clog", "one-way", "messages"), calls and not module.MESSAGES
        ),
        **dict.fromkeys(("restore", "new disk"), calls),
        "clock": calls or clock_drift(module) is not None,
        "members": not (reconfigurable(module) and open_roles(module)),
    }
    return tuple(fault for fault in FAULTS if not impossible.get(fault))


class Nemesis:
    """The faults of one run. `counts` are those that happened, by kind.

    `interval` is the mean time from one fault of a hand to its next, `length` that of a fault, in
    seconds. `faults` may leave some out. Nodes that join are spread over the run's `seconds`.
    """

    def __init__(
        self,
        cluster: Cluster,
        seed: int,
        *,
        interval: float = 1.0,
        length: float = 1.0,
        faults: Sequence[str] = FAULTS,
        load: Load | None = None,
        seconds: float = 0.0,
    ) -> None:
        self.counts: Counter[str] = Counter()
        self.stuck: str | None = None  # a change of members or an upgrade that did not complete
        self._cluster = cluster
        self._seed = seed
        self._interval = interval
        self._length = length
        self._faults = [one for one in faults if services(cluster.module) or one not in _OF_CALLS]
        self._load = load
        self._held: set[NodeId] = set()
        self._parted = self._changing = False
        self._size, self._joins = len(cluster.members), 0
        self._began, self._seconds = time.monotonic(), seconds
        final = stopping(cluster.module) - pausing(cluster.module)
        self._spared = {node for node in cluster.members if cluster.role(node) in final}
        self._ending = asyncio.Event()

    async def run(self) -> None:
        """Do harm until `stop`; then everything is undone."""
        async with asyncio.TaskGroup() as group:
            for hand in range(HANDS):
                group.create_task(self._work(Random(f"{self._seed}:nemesis:{hand}")))
        await self._cluster.heal()

    def stop(self) -> None:
        """Let the hands undo what they are doing, and end."""
        self._ending.set()

    async def upgrade(self, module: Path, options: UpgradeOptions) -> None:
        """Upgrade the cluster amid the faults; a rolling upgrade takes the run's second quarter."""

        async def wait(seconds: float) -> None:
            with suppress(TimeoutError):
                await asyncio.wait_for(self._ending.wait(), seconds)

        @asynccontextmanager
        async def turn(nodes: Sequence[NodeId]) -> AsyncIterator[None]:
            for node in nodes:
                while node in self._held:
                    await asyncio.sleep(0.02)
                self._held.add(node)
            try:
                yield
            finally:
                self._held.difference_update(nodes)
            if self._cluster.versions.behind:
                await wait(self._seconds / 4 / len(self._cluster.members))

        await wait(self._seconds / 4)
        while self._changing:
            await asyncio.sleep(0.02)
        try:
            await self._cluster.upgrade(module, options, turn)
            self.counts["upgrade"] += 1
        except (ClusterFailure, NodeDown) as error:
            self.stuck = f"the upgrade failed: {error}"
            self._ending.set()

    async def _work(self, random: Random) -> None:
        while not self._ending.is_set():
            await self._wait(random, self._interval)
            if self._ending.is_set():
                return
            fault = random.choice(self._faults)
            nodes = self._take(random, fault)
            if nodes is None:
                continue
            self.counts[fault] += 1
            try:
                await self._harm(random, fault, nodes)
            except NodeDown, ClusterFailure:
                if not self._cluster.deaths:
                    raise
                return  # a node has died of something else: that is the result of the run
            finally:
                self._held.difference_update(nodes)

    def _take(self, random: Random, fault: str) -> list[NodeId] | None:
        """Return the nodes that a fault is for, now held; None if others have hold of them."""
        members = self._cluster.members
        busy = self._changing or self._cluster.reconfiguring.locked()
        if fault == "members" and (busy or fault not in possible_faults(self._cluster.module)):
            return None
        if fault in ("partition", "clog", "one-way"):
            return None if len(members) < 2 or (fault == "partition" and self._parted) else []
        spared = self._spared if fault in _RESTARTING else ()  # they could not restart
        free = [node for node in members if node not in self._held and node not in spared]
        if self._changing:  # a node that is starting for the first time is not to be harmed yet
            free = [node for node in free if self._cluster.process(node).state == "up"]
        if fault in _ALL:
            nodes = list(members) if len(free) == len(members) else []
        else:
            most = 1 if fault == "members" else max(1, len(members) // 2)
            nodes = random.sample(free, min(len(free), random.randint(1, most)))
        self._held.update(nodes)
        return nodes or None

    async def _harm(self, random: Random, fault: str, nodes: list[NodeId]) -> None:
        match fault:
            case "kill" | "kill all":
                await self._kill(random, nodes)
            case "pause":
                await self._pause(random, nodes)
            case "partition":
                await self._partition(random)
            case "clog":
                await self._clog(random)
            case "one-way":
                await self._one_way(random)
            case "members":
                await self._change_members(random, nodes)
            case "disk":
                await self._fail_disk(random, nodes)
            case "restart all":
                await self._restart_all(random, nodes)
            case "new disk":
                for node in nodes:
                    await self._cluster.replace_disk(node)
            case "restore":
                await self._restore(random, nodes)
            case "full disk":
                await self._fill_disk(random, nodes)
            case "clock":
                await self._set_clock(random, nodes)
            case "lost answers" | "late calls":
                await self._disturb_calls(random, nodes, late=fault == "late calls")
            case _:
                await self._disturb(random, nodes)

    async def _wait(self, random: Random, mean: float) -> None:
        """Wait for a random time, or until the end."""
        with suppress(TimeoutError):
            async with asyncio.timeout(min(random.expovariate(1 / mean), 5 * mean)):
                await self._ending.wait()

    async def _kill(self, random: Random, nodes: list[NodeId]) -> None:
        await asyncio.gather(*map(self._cluster.kill, nodes))
        await self._wait(random, self._length)
        for node in nodes:
            await self._cluster.restart(node)

    async def _pause(self, random: Random, nodes: list[NodeId]) -> None:
        for node in nodes:
            await self._cluster.pause(node)
        await self._wait(random, self._length)
        for node in nodes:
            await self._cluster.resume(node)

    async def _partition(self, random: Random) -> None:
        self._parted = True
        try:
            members = list(self._cluster.members)
            random.shuffle(members)
            cut = random.randrange(1, len(members))
            groups = [members[:cut], members[cut:]]
            await self._cluster.partition(groups, reset=random.random() < 0.5)
            await self._wait(random, self._length)
            await self._cluster.heal()
        finally:
            self._parted = False

    async def _clog(self, random: Random) -> None:
        """Clog links one after another, and release them in another order."""
        members = self._cluster.members
        links = [(a, b) for a in members for b in members if a != b]
        chosen = random.sample(links, random.randint(1, len(links) - 1))
        for sender, receiver in chosen:
            await self._on_link(self._cluster.clog, sender, receiver)
            await self._wait(random, self._length / 8)
        await self._wait(random, self._length)
        random.shuffle(chosen)
        for sender, receiver in chosen:
            await self._on_link(self._cluster.release, sender, receiver)
            await self._wait(random, self._length / 8)

    async def _on_link(
        self, act: Callable[[NodeId, NodeId], Awaitable[None]], sender: NodeId, receiver: NodeId
    ) -> None:
        if {sender, receiver} <= set(self._cluster.members):  # either may have been removed
            await act(sender, receiver)

    async def _one_way(self, random: Random) -> None:
        """Let a node, the leader if there is one, only send or only receive."""
        cluster = self._cluster
        leaders = [s.id for s in await cluster.status() if s.protocol_state == "Leader"]
        node, deaf = random.choice(leaders or cluster.members), random.random() < 0.5
        links = [(o, node) if deaf else (node, o) for o in cluster.members if o != node]
        for link in links:
            await self._on_link(cluster.clog, *link)
        await self._wait(random, 2 * self._length)
        for link in links:
            await self._on_link(cluster.release, *link)

    async def _change_members(self, random: Random, nodes: list[NodeId]) -> None:
        """Add a node, remove or replace one that is up or dead, or transfer the leadership."""
        cluster, (node,), size = self._cluster, nodes, len(self._cluster.members)
        changes = ["transfer", *(["remove"] * 2 if size > self._size else [])]
        due = time.monotonic() - self._began >= self._joins * self._seconds / _MOST_JOINS
        if due and self._joins < _MOST_JOINS:
            changes = [*changes[1:], "replace", *(["add"] if size < self._size + 2 else [])]
        change = random.choice(changes)
        self._changing = True
        self._joins += change in ("add", "replace")
        try:
            # Without a third voter, the dead one would be needed for its own removal.
            if change in ("remove", "replace") and size > 2 and random.random() < 0.5:
                await cluster.kill(node)
            arguments = () if change == "add" else (node,)
            await getattr(cluster, change)(*arguments, seconds=_CHANGE_SECONDS)
        except TimeoutError as error:
            self.stuck = f"{change} of {node} failed: {error}"
            self._ending.set()
        finally:
            self._changing = False
        if self._load is not None:
            self._load.follow({id: cluster.clients(id) for id in cluster.members})

    async def _fail_disk(self, random: Random, nodes: list[NodeId]) -> None:
        """Let writes fail, somewhere in what is written next, until the nodes have died of it."""
        for node in nodes:
            with suppress(NodeDown):
                await self._cluster.fail_disk(node, random.choice((0, random.randrange(40_000))))
        ended = [asyncio.ensure_future(self._cluster.process(node).ended()) for node in nodes]
        try:
            await asyncio.wait(ended, timeout=_DIE_SECONDS, return_when=asyncio.FIRST_COMPLETED)
            await asyncio.wait(
                ended, timeout=self._length
            )  # the rest may have nothing to write now
        finally:
            for waiting in ended:
                waiting.cancel()
        await self._wait(random, self._length)
        for node in nodes:
            await self._cluster.restart(node)

    async def _restart_all(self, random: Random, nodes: list[NodeId]) -> None:
        """Stop all nodes as `cluster down` does, and start them in another order."""
        await asyncio.gather(*map(self._cluster.shut_down, nodes))
        await self._wait(random, self._length / 4)
        for node in random.sample(nodes, len(nodes)):
            await self._cluster.restart(node)

    async def _restore(self, random: Random, nodes: list[NodeId]) -> None:
        """Make a backup, lose all disks, and have it back; nobody asks for anything meanwhile.

        Else what was acknowledged after the backup would be gone, as it has to be.
        """
        if self._load is not None:
            await self._load.pause()
        directory = self._cluster.layout.directory / "backup"
        try:
            await self._cluster.back_up(directory)
            await asyncio.gather(*map(self._cluster.kill, nodes))
            for node in random.sample(nodes, random.randint(1, len(nodes))):
                rmtree(self._cluster.layout.node(node) / "data")
            await self._cluster.restore(directory, random.sample(nodes, len(nodes)))
        finally:
            rmtree(directory, ignore_errors=True)
            if self._load is not None:
                self._load.resume()

    async def _fill_disk(self, random: Random, nodes: list[NodeId]) -> None:
        """Let there be no room for writes for a while."""
        for node in nodes:
            await self._cluster.fill_disk(node, full=True)
        await self._wait(random, 2 * self._length)
        for node in nodes:
            await self._cluster.fill_disk(node, full=False)

    async def _set_clock(self, random: Random, nodes: list[NodeId]) -> None:
        """Set clocks ahead or back, a little or by days; some nodes begin a life with that."""
        for node in nodes:
            shift = random.choice((1.0, 60.0, _DAY)) * random.uniform(-1, 1)
            await self._cluster.set_clock(node, shift)
            if random.random() < 0.5:
                await self._cluster.restart(node)

    async def _disturb_calls(self, random: Random, nodes: list[NodeId], *, late: bool) -> None:
        """Let calls to services lose their answers, or run after their tasks have gone on."""
        for node in nodes:
            share, delay = random.uniform(0.1, 0.5), 10 ** random.uniform(-2, 0)
            lost = 0.0 if late else share
            await self._cluster.set_call_faults(node, lost=lost, late=share - lost, delay=delay)
        await self._wait(random, self._length)
        for node in nodes:
            await self._cluster.set_call_faults(node)

    async def _disturb(self, random: Random, nodes: list[NodeId]) -> None:
        """Let messages be lost, come twice, and overtake each other."""
        for node in nodes:
            share, delay = random.uniform(0.05, 0.5), random.uniform(0.01, 0.3)
            await self._cluster.set_message_faults(node, share, delay)
        await self._wait(random, self._length)
        for node in nodes:
            await self._cluster.set_message_faults(node, 0.0, 0.0)
