"""A local cluster: processes of nodes, and links between them that can be disturbed.

    async with Cluster("generated/raft.py", nodes=3, data=Path("data")) as cluster:
        await cluster.partition([["s1"], ["s2", "s3"]])
        await cluster.kill("s2")

Nodes reach each other through `Link`s of this process, so that a partition needs no privileges.
Whatever ends the `async with` stops all processes; they also end when this one does, however
that happens.
"""

import asyncio
import dataclasses
import shutil
import tempfile
import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import ExitStack, suppress
from itertools import chain, combinations
from pathlib import Path
from types import TracebackType
from typing import Any, Final

from msgspec.structs import replace

from accordant_runtime.calls import services
from accordant_runtime.cluster.backup import back_up, restore
from accordant_runtime.cluster.driver import NodeDown, NodeOutput, encode_answers, overdue
from accordant_runtime.cluster.errors import ClusterFailure, groups_of
from accordant_runtime.cluster.faults.call_steering import CallSteering
from accordant_runtime.cluster.faults.proxy import Link
from accordant_runtime.cluster.faults.steering import check_all_met
from accordant_runtime.cluster.members import Membership
from accordant_runtime.cluster.plan import Layout, configure, hold, member, write_config, write_view
from accordant_runtime.cluster.processes.forking import Forker
from accordant_runtime.cluster.processes.launch import Launch
from accordant_runtime.cluster.processes.process import NodeProcess
from accordant_runtime.cluster.services import absolute, refuse, urls
from accordant_runtime.cluster.status import ClusterEvent as ClusterEvent
from accordant_runtime.cluster.status import NodeStatus as NodeStatus
from accordant_runtime.cluster.status import Outcome
from accordant_runtime.cluster.upgrade import Turn, Versions
from accordant_runtime.cluster.upgrade_data import UpgradeOptions
from accordant_runtime.codec import Codec
from accordant_runtime.contract import Message, Module, NodeId, clock_skew
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.clients.requests import Requests
from accordant_runtime.host.config import Address, ClusterConfig
from accordant_runtime.host.membership.identity import founding
from accordant_runtime.integers import show
from accordant_runtime.load import LoadError, ModuleLike, load, locate
from accordant_runtime.payload_boundary import boundary_of
from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.final_state import after_stop, before_start
from accordant_runtime.storage.directory import DirectoryLock, unusable

CONNECT_SECONDS: Final = 30.0
_STATUS_SECONDS: Final = 1.0
_LOST_SECONDS: Final = 5.0
_TASK_SECONDS: Final = 5.0
_REMEMBERED: Final = 1000
"""How much of what has happened is kept."""


class Cluster(Membership, CallSteering):
    """A local cluster, in which each node is a process. Use it in `async with`.

    - `nodes` is the number of nodes of each role. A mapping gives the numbers by role, and the
      values of the parameters.
    - `data` is the cluster's directory. By default it is temporary, and is removed at the end.
    - `app` is the application of every node, as `package.module:factory`.
    - `answers` has the answers to the spec's questions, for nodes without an application.
    - `constants` has the `const` variables, under the name of a node or of a role. If `data` is
      from an earlier run, its nodes keep their constants, so you can leave them out.
    - `shared` has the shared constants by name.
    - `services` has URLs by name. Any other service stays where an earlier run had it, or else runs
      on SQLite in `data`. A service with groups has a URL for each, as in `{"Store": {"a": url}}`.
    - `collect_outputs` says whether outputs are collected in `outputs`. By default they are if
      there is no application.
    - `note_outputs` sends the collected outputs to the event log instead.
    - `notice` is called with each entry of the event log.
    - `links=False` connects the nodes directly. The network then cannot be partitioned.
    - `environment` has environment variables for the nodes.
    - `store` names another way to open a node's store, for tests with a faulty one.
    - `separate_hash_seeds` gives each node its own hashes of strings, as on separate machines.
      Otherwise all nodes are forked from one process, and share them.

    Leaving the block stops all nodes. It raises `ClusterFailure` if one has exited unexpectedly.
    """

    def __init__(
        self,
        module: ModuleLike,
        nodes: int | Mapping[str, int] = 3,
        *,
        data: Path | None = None,
        app: str | None = None,
        tls: bool = False,
        trace: bool = True,
        links: bool = True,
        answers: Mapping[str, object] | None = None,
        constants: Mapping[str, Mapping[str, object]] | None = None,
        note_outputs: bool = False,
        store: str | None = None,
        environment: Mapping[str, str] | None = None,
        log_level: str = "info",
        notice: Callable[[ClusterEvent], None] = lambda _: None,
        shared: Mapping[str, object] | None = None,
        collect_outputs: bool | None = None,
        separate_hash_seeds: bool = False,
        services: Mapping[str, object] | None = None,
    ) -> None:
        self._services = services
        self._unread: list[tuple[Declaration, str, Path]] = []
        self.used_services: list[str] = []
        """The services that are known to have held data before the cluster's first run.

        The list is filled in only with `trace=True`.
        """
        self._given = module
        self._asked = nodes
        self._temporary = data is None
        self._data = data
        self._lock: DirectoryLock | None = None
        self.reserved_ports = ExitStack()
        self._app = app
        self._tls = tls
        self._trace = trace
        self._with_links = links
        self._answers = dict(answers or {})
        self._constants = constants or {}
        self._shared = shared
        self._collect_outputs = app is None if collect_outputs is None else collect_outputs
        self._note_outputs = note_outputs
        self._store = store
        self._environment = environment or {}
        self._log_level = log_level
        self._notice = notice
        self._separate_seeds = separate_hash_seeds
        self._forkers: dict[NodeId, Forker] = {}
        self._arrived = asyncio.Event()
        self.reconfiguring = asyncio.Lock()
        self._may_start = asyncio.Event()
        self._may_start.set()
        self._stopped = False
        self._told: list[NodeOutput] = []
        self._listeners: list[Callable[[NodeId, Message], None]] = []  # to outputs
        self._links: dict[frozenset[NodeId], Link] = {}
        self._processes: dict[NodeId, NodeProcess] = {}
        self.versions = Versions(self, has_application=app is not None)
        self.events: list[ClusterEvent] = []
        self.deaths: list[str] = []
        """A description of each unexpected exit of a node."""
        self._module: Module | None = None
        self.layout: Layout
        self.config: ClusterConfig

    # --- lifecycle----------------------------------------------------------------------------

    async def __aenter__(self) -> Cluster:
        await self.start()
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self.stop()
        if error is None:
            self.check()
            for node, process in self._processes.items():
                check_all_met(node, process.launch.faults)

    async def start(self) -> None:
        """Start all nodes, and wait until they have connections to each other.

        Raises `ClusterFailure`, and `TimeoutError` as `connected` does.
        """
        self._stopped = False
        try:
            await self._start()
        except OSError as error:
            await self.stop()
            if error.errno is None:
                raise  # a timeout
            raise ClusterFailure(unusable(self.layout.directory, error)) from None
        except BaseException:
            await self.stop()
            raise

    async def _start(self) -> None:
        try:
            self._module = module = load(self._given)
            self._path = locate(self._given)
            self._codec = Codec(module)
            answers = encode_answers(self._codec, self._answers)
        except (LoadError, RequestError) as error:
            raise ClusterFailure(str(error)) from None
        if self._data is None:
            self._data = Path(tempfile.mkdtemp(prefix="accordant-"))
        self.layout = layout = Layout(self._data)
        self._lock = hold(layout)
        config = configure(
            module,
            self._asked,
            layout,
            tls=self._tls,
            constants=self._constants,
            shared=self._shared,
            reserved=self.reserved_ports,
            services=self._services,
        )
        await self._open_services(config, config.services)
        self._launch = Launch(
            "",
            "",
            "",
            "",
            -1,
            self._app,
            None,
            self._log_level,
            self._store,
            self._collect_outputs,
            answers,
        )
        await self.arrange(config)
        await _all(map(self._start_node, self._processes.values()))
        await self.connected()

    async def _start_node(self, process: NodeProcess, *, doomed: bool = False) -> None:
        """Start a node, or share the start that another task has made since it was seen down."""
        await self._may_start.wait()
        if self._stopped:
            raise ClusterFailure(f"{process.id} cannot be started: the cluster has been stopped")
        if process.id not in self._processes:
            raise ClusterFailure(f"{process.id} cannot be started: it has been removed")
        if process.running:
            await process.started()
        else:
            await process.start(doomed=doomed)

    async def add_group(self, service: str, group: object, url: str) -> None:
        """Add a group of a service to the cluster file, and have the nodes read that again."""
        before = self.config.services
        after = urls(self.module, self.config, {service: {group: url}})
        for label in before:
            if after[label] != before[label]:
                raise ClusterFailure(f"{label} has another URL; give a new group a new name")
        config = dataclasses.replace(self.config, services=after)
        await self._open_services(config, {n: after[n] for n in after if n not in before})
        write_config(self.layout.config, config)
        await self.arrange(config)

    async def _open_services(self, config: ClusterConfig, places: Mapping[str, str]) -> None:
        module, agreed = self.module, founding(self.module, config, {})
        for name, url in absolute(places, self.layout.directory).items():
            path = self.layout.directory / "traces" / f"{name}.state"
            service = Declaration(module, name, config.cluster(module), agreed), url, path
            try:
                empty = await before_start(*service, traced=self._trace)
            except ServiceError as error:
                raise ClusterFailure(str(error)) from None
            if self._trace:
                self._unread.append(service)
                self.used_services += [name] * (not empty and not url.startswith("python:"))

    async def arrange(self, config: ClusterConfig) -> None:
        """Create or remove links, cluster files and processes, so that they match `config`."""
        links, layout = self._links, self.layout
        for dialer, target in combinations(sorted(config.nodes), 2) if self._with_links else ():
            if (pair := frozenset((dialer, target))) not in links:
                link = Link(dialer, target, config.nodes[target].address)
                await link.open()
                links[pair] = link
        self.config, before = config, self._processes
        self._requests = Requests(self.module, {id: n.role for id, n in config.everyone.items()})
        self._processes = {}
        for id in config.nodes:
            seen = {link.target: link.entrance for link in links.values() if link.dialer == id}
            view = write_view(layout, config, id, seen)
            self._processes[id] = before.get(id) or self._process(id, view, before.values())
            if self._processes[id].running:
                self._processes[id].reload()
        for link in [links.pop(pair) for pair in list(links) if not pair <= config.nodes.keys()]:
            await link.close()
        removed = before.keys() - config.nodes.keys()
        await _all(before[id].stop() for id in removed)  # one may have been restarted meanwhile
        if self._separate_seeds:
            await _all(self._forkers.pop(id).close() for id in removed)

    def _process(self, id: NodeId, view: Path, others: Iterable[NodeProcess]) -> NodeProcess:
        directory, separate = self.layout.node(id), self._separate_seeds
        launch = replace(
            next((other.launch for other in others), self._launch),
            module=str(self._path.resolve()),
            version=self.module.SPEC_SHA256,
            id=id,
            cluster=str(view),
            data=str(directory / "data"),
            trace=str(self.layout.trace(id)) if self._trace else None,
            clock=0.0,
            faults=[],
        )
        forker = Forker("uvloop", *_ours(self._app), exclusive=separate)
        forker = self._forkers.setdefault(id if separate else "", forker)
        log = directory / "log"
        return NodeProcess(launch, log, forker, self._environment, self._changed, self._output)

    async def stop(self) -> None:
        """Stop all nodes, and close the links between them."""
        self._stopped = True
        await asyncio.shield(self._stop())

    async def _stop(self) -> None:
        try:
            with suppress(ClusterFailure, NodeDown):
                await _all(process.stop() for process in self._processes.values())
            await _all(forker.close() for forker in self._forkers.values())
            for link in self._links.values():
                await link.close()
            self._links.clear()
            while self._unread:
                try:
                    await after_stop(*self._unread.pop())
                except (ServiceError, OSError) as error:
                    self.note(f"the final state of a service could not be kept: {error}")
        finally:
            self.reserved_ports.close()
            if self._lock is not None:
                self._lock.close()
            if self._temporary and self._data is not None:
                shutil.rmtree(self._data, ignore_errors=True)

    def _changed(self, process: NodeProcess) -> None:
        if process.state == "died":
            text = process.account()
            if not process.doomed:
                self.deaths.append(text)
            self.note(text)
        else:
            self.note(f"{process.id} {'is ' if process.state != 'starting' else ''}{process.state}")
        self._arrived.set()

    def note(self, text: str) -> None:
        """Add an entry to the event log."""
        event = ClusterEvent(time.time(), text)
        self.events.append(event)
        del self.events[:-_REMEMBERED]
        self._notice(event)

    # --- nodes ---------------------------------------------------------------------------------

    @property
    def module(self) -> Module:
        """The generated module."""
        assert self._module is not None, "the cluster has not been started"
        return self._module

    @property
    def members(self) -> tuple[NodeId, ...]:
        """All nodes, in order."""
        return tuple(self.config.nodes)

    def role(self, node: NodeId) -> str:
        """Return the name of a node's role."""
        return self.config.nodes[self.node(node)].role

    def node(self, name: str) -> NodeId:
        """Return the node with this name, or this number from 1. Raises `ClusterFailure`."""
        return member(self.config, name)

    def process(self, node: NodeId) -> NodeProcess:
        """Return a node's process."""
        return self._processes[self.node(node)]

    def clients(self, node: NodeId) -> Address:
        """Return where a node's application listens for its clients."""
        address = self.config.nodes[self.node(node)].clients
        assert address is not None
        return address

    async def kill(self, node: NodeId) -> None:
        """End a node by SIGKILL."""
        await self.process(node).kill()

    async def shut_down(self, node: NodeId) -> None:
        """End a node by SIGTERM."""
        await self.process(node).stop()

    async def restart(self, node: NodeId) -> None:
        """Start a node again. If it is still running, it is killed first."""
        process = self.process(node)
        await process.kill()
        await self._start_node(process)

    async def back_up(self, target: Path) -> None:
        """Write a consistent backup of all nodes to `target`."""
        self._may_start.clear()
        try:
            await back_up(self.layout, self.config, tuple(self._processes.values()), target)
        finally:
            self._may_start.set()
        self.note(f"backup {target}")

    async def restore(self, backup: Path, order: Iterable[NodeId] = ()) -> None:
        """Kill all nodes, replace their data by a backup, and start them again.

        The nodes in `order` start first, one after the other.
        """
        refuse(self.config, "a restore")
        await asyncio.gather(*map(self.kill, self.members))
        await asyncio.to_thread(restore, self.layout, backup)
        self.note(f"restored {backup}")
        for node in order:
            await self.restart(node)
        await asyncio.gather(*(self.restart(id) for id in self.members if id not in order))

    async def upgrade(
        self, module: ModuleLike, options: UpgradeOptions | None = None, turn: Turn | None = None
    ) -> list[str]:
        """Upgrade all nodes to a module that was built `--from` theirs, and return a report.

        The nodes restart one at a time if that is proved safe. Otherwise all stop first. Raises
        `ClusterFailure`.
        """
        async with self.reconfiguring:
            return await self.versions.upgrade(module, options or UpgradeOptions(), turn)

    async def roll_back(self, module: ModuleLike, *, unproved: bool = False) -> list[str]:
        """Move all nodes back to an earlier module; otherwise as `upgrade`."""
        refuse(self.config, "a rollback")
        async with self.reconfiguring:
            return await self.versions.roll_back(module, unproved)

    def adopt(self, module: Module, path: Path, config: ClusterConfig) -> None:
        """Record that the cluster now runs another version. Upgrades and rollbacks call this."""
        self._module, self._given, self._path, self.config = module, path, path, config
        self._codec = Codec(module)
        self._requests = Requests(module, {id: node.role for id, node in config.everyone.items()})

    async def pause(self, node: NodeId) -> None:
        """Pause a node with SIGSTOP."""
        await self.process(node).pause()

    async def resume(self, node: NodeId) -> None:
        """Let a paused node continue."""
        await self.process(node).resume()

    async def fail_disk(self, node: NodeId, room: int = 0) -> None:
        """Make a node's writes fail after `room` more bytes of its log. The node then exits."""
        process = self.process(node)
        process.doomed = True
        await process.order("disk", room)

    async def fill_disk(self, node: NodeId, *, full: bool) -> None:
        """Make a node see its disk as full, or as having free space again."""
        await self.process(node).order("room", not full)
        self.note(f"{node}'s disk {'is full' if full else 'has free space'}")

    async def replace_disk(self, node: NodeId) -> bool:
        """Test that a node with an empty disk is refused, and then move its data to a new disk.

        The node first starts with an empty directory. Peers that have met it must refuse it. If
        none of them is reachable, it is killed after a while. It then starts with a copy of its old
        data. Returns whether it was refused.
        """
        process = self.process(node)
        await process.stop()
        data = Path(process.launch.data)
        old = data.with_name("old-disk")
        data.rename(old)
        launch, process.launch = process.launch, replace(process.launch, trace=None)
        await self._may_start.wait()
        with suppress(ClusterFailure, NodeDown, TimeoutError):
            async with asyncio.timeout(_LOST_SECONDS):
                await self._start_node(process, doomed=True)
                await process.ended()
        refused = process.state == "died"
        await process.kill()
        process.launch = launch
        shutil.rmtree(data, ignore_errors=True)
        await asyncio.to_thread(shutil.copytree, old, data)
        shutil.rmtree(old)
        await self._start_node(process)
        return refused

    async def set_message_faults(self, node: NodeId, share: float, delay: float) -> None:
        """Make a share of the messages to a node be lost, duplicated or delayed.

        The longest delay is `delay` seconds. These faults end when the node restarts.
        """
        await self.process(node).order("message faults", [share, delay])
        self.note(f"{node}: {share:.0%} of the messages are lost, duplicated or delayed")

    async def set_call_faults(
        self,
        node: NodeId,
        *,
        lost: float = 0.0,
        late: float = 0.0,
        delay: float = 0.1,
        only: str | None = None,
    ) -> None:
        """Give some of a node's calls an unknown outcome, until the node restarts.

        `lost` is the fraction of calls that run but lose their answer. `late` is the fraction that
        run only after `delay` seconds. `only` limits this to one operation, such as `Table.swap`.
        """
        known = {f"{s}.{name}" for s, names in services(self.module).items() for name in names}
        if not known or only not in (None, *known):
            raise ClusterFailure(f"the spec's calls are: {', '.join(sorted(known)) or 'none'}")
        await self.process(node).order("call faults", [lost, late, delay, only])
        self.note(f"{node}: {lost:.0%} of the calls lose their answers, and {late:.0%} are late")

    async def set_clock(self, node: NodeId, shift: float) -> None:
        """Shift a node's wall clock by `shift` seconds. Shifts add up, and outlast restarts."""
        if self.config.services and clock_skew(self.module) is None:
            raise ClusterFailure(
                "wall clocks cannot be set in a cluster with services: they are SQLite's `now`, "
                "and `check-trace` orders the calls by them"
            )
        process = self.process(node)
        process.shift_clock(shift)
        if process.state == "up":
            with suppress(NodeDown):
                await process.order("clock", shift)

    def check(self) -> None:
        """Raise `ClusterFailure` if a node has exited unexpectedly."""
        if self.deaths:
            raise ClusterFailure("\n".join(self.deaths))

    # --- links ---------------------------------------------------------------------------------

    def link(self, first: NodeId, second: NodeId) -> Link:
        """Return the link between two nodes."""
        pair = frozenset((self.node(first), self.node(second)))
        if len(pair) != 2:
            raise ClusterFailure("a link needs two different nodes")
        if pair not in self._links:
            raise ClusterFailure(
                "the nodes are connected directly, so network faults cannot be injected"
            )
        return self._links[pair]

    async def partition(self, groups: Iterable[Iterable[NodeId]], *, reset: bool = False) -> None:
        """Split the network into groups. The nodes that are not listed form one more group.

        This replaces any earlier partition. Messages between the groups are held back, and arrive
        when the partition heals. With `reset`, the connections break too, so the messages in flight
        are lost.
        """
        parts = [[self.node(node) for node in group] for group in groups_of(groups)]
        of = {node: number for number, part in enumerate(parts) for node in part}
        if len(of) != sum(map(len, parts)):
            raise ClusterFailure("a node can be in one group only")
        if not self._links and len(self.members) > 1:
            raise ClusterFailure(
                "the nodes are connected directly, so network faults cannot be injected"
            )
        for link in self._links.values():
            apart = of.get(link.dialer) != of.get(link.target)
            for end in (link.dialer, link.target):
                (link.hold if apart else link.release)(end, "partition")
            if apart and reset:
                link.reset()
        rest = [node for node in self.members if node not in of]
        shown = [part for part in [*parts, rest] if part]
        self.note("partition " + " / ".join(",".join(part) for part in shown))

    async def heal(self) -> None:
        """Undo all partitions."""
        for link in self._links.values():
            link.release(link.dialer, "partition")
            link.release(link.target, "partition")
        self.note("healed")

    async def clog(self, sender: NodeId, receiver: NodeId) -> None:
        """Hold back what one node sends to another."""
        self.link(sender, receiver).hold(self.node(sender), "clog")
        self.note(f"{sender} to {receiver} is clogged")

    async def release(self, sender: NodeId, receiver: NodeId) -> None:
        """Deliver the messages that `clog` has held back, and stop holding them."""
        self.link(sender, receiver).release(self.node(sender), "clog")
        self.note(f"{sender} to {receiver} is released")

    async def connected(self, seconds: float = CONNECT_SECONDS) -> None:
        """Wait until all nodes that are up have connections to each other.

        Raises `TimeoutError`, which names those that have none, and why they were refused.
        """
        end = time.monotonic() + seconds
        while apart := await self._apart():
            if time.monotonic() > end:
                pairs = ", ".join(f"{first} and {second}" for first, second in apart)
                refusals = (self.process(id).refusal() for id in dict.fromkeys(chain(*apart)))
                text = f"no connection in {seconds:g} s: {pairs}"
                raise TimeoutError("\n  ".join([text, *filter(None, refusals)]))
            await asyncio.sleep(0.02)

    async def delivered(self, seconds: float = CONNECT_SECONDS) -> None:
        """Wait until the fifo and reliable messages sent so far between running nodes are consumed.

        Raises `TimeoutError`, which names the links that still hold some.
        """
        up = [id for id, process in self._processes.items() if process.state == "up"]
        end, sent = time.monotonic() + seconds, await self._link_counts(up)
        while True:
            self.check()
            counts = await self._link_counts(up)
            late = [link for link in sent if counts[link][0] < sent[link][1]]
            if not late:
                return
            if time.monotonic() > end:
                links = ", ".join(f"{sender} to {receiver}" for sender, receiver in late)
                raise TimeoutError(f"messages not consumed in {seconds:g} s: {links}")
            await asyncio.sleep(0.02)

    async def _link_counts(self, up: list[NodeId]) -> dict[tuple[NodeId, NodeId], list[int]]:
        """Return how many messages are acknowledged and sent on each durable link."""
        return {
            (sender, receiver): counts
            for sender in up
            for receiver, counts in (await self.process(sender).order("links")).items()
            if receiver in up
        }

    async def _apart(self) -> list[tuple[NodeId, NodeId]]:
        """Return the pairs of nodes that are up and have no connection to each other."""
        self.check()
        up = [id for id, process in self._processes.items() if process.state == "up"]
        connected = {id: (await self.node_status(id)).connected for id in up}
        return [
            (first, second)
            for first, second in combinations(up, 2)
            if first not in connected[second] or second not in connected[first]
        ]

    # --- what it shows -------------------------------------------------------------------------

    async def status(self) -> list[NodeStatus]:
        """Return the status of all nodes; there are none before the cluster begins to start."""
        return list(await asyncio.gather(*map(self._status, self._processes.values())))

    async def node_status(self, node: NodeId) -> NodeStatus:
        """Return the status of one node."""
        return await self._status(self.process(node))

    async def _status(self, process: NodeProcess) -> NodeStatus:
        config = self.config.everyone[process.id]
        answer: dict[str, Any] = {}
        if process.state == "up":
            with suppress(NodeDown, TimeoutError):
                answer = await process.order("status", seconds=_STATUS_SECONDS)
        cut = tuple(
            other
            for other in self.members
            if other != process.id
            for link in [self._links.get(frozenset((process.id, other)))]
            if link is not None and link.held(other)
        )
        return NodeStatus(
            process.id,
            config.role,
            process.state,
            process.pid,
            "" if self._app is None else str(config.clients),
            process.starts,
            answer.get("state", ""),
            answer.get("variables"),
            tuple(answer.get("connected", ())),
            cut,
            answer.get("steps"),
        )

    # --- the driver ----------------------------------------------------------------------------

    @property
    def outputs(self) -> list[NodeOutput]:
        """All outputs so far."""
        return self._told

    def _output(self, node: NodeId, data: Any) -> None:
        output = self.versions.decode_output(node, data)
        if output is None:
            return
        output = boundary_of(self.module).unpack(output)
        for listener in self._listeners:
            listener(node, output)
        if self._note_outputs:
            self.note(f"{node} output {show(output):.200}")
        else:
            self._told.append(NodeOutput(node, output))
        self._arrived.set()

    async def request(self, node: NodeId, request: Message) -> bool:
        """Give a node a request; see `Driver`."""
        process = self.process(node)
        await self.versions.requests_allowed.wait()
        taken: bool = await process.order("request", self._encoded(process.id, request))
        return taken

    def _encoded(self, node: NodeId, request: Message) -> Any:
        request = self._requests.check(node, self.role(node), self.versions.current(request))
        return self.versions.encode_request(node, request)

    async def outcome(self, node: NodeId, request: Message) -> Outcome:
        """Make a request like `request`, and also return the node's outputs and state.

        If the request starts a task, this waits up to 5 seconds for the task to end.
        """
        own, told = self.node(node), []

        def listen(who: NodeId, output: Message) -> None:
            if who == own:
                told.append(f"{show(output):.200}")

        self._listeners.append(listen)
        try:
            running = taken = await self.request(own, request)
            if taken:
                data = self._encoded(own, request)
                running = await self.process(own).order("await task", [data, _TASK_SECONDS])
        finally:
            self._listeners.remove(listen)
        state = (await self.node_status(own)).protocol_state
        return Outcome(own, taken, tuple(told), state, running)

    async def answer(self, node: NodeId, name: str, answer: object) -> None:
        """Set a node's answer to a question from now on; see `Driver`."""
        process = self.process(node)
        data = encode_answers(self._codec, {name: answer})
        if process.running:
            await process.order("answer", data)
        process.add_answers(data)

    async def variables(self, node: NodeId) -> dict[str, Any]:
        """Return a node's variables; see `Driver`."""
        self.check()
        found: dict[str, Any] = await self.process(node).order("variables")
        return found

    async def until(self, condition: Callable[[], object], seconds: float = 30.0) -> None:
        """Wait until the condition holds; see `Driver`."""
        try:
            async with asyncio.timeout(seconds):
                while not condition():
                    self.check()
                    self._arrived.clear()
                    with suppress(TimeoutError):
                        async with asyncio.timeout(0.1):
                            await self._arrived.wait()
        except TimeoutError:
            text = "\n".join(h.text for h in self.events[-10:])
            raise TimeoutError(f"{overdue(f'{seconds:g} s', self.outputs)}\n{text}") from None

    async def sleep(self, seconds: float) -> None:
        """Let the cluster run."""
        await asyncio.sleep(seconds)


def _ours(app: str | None) -> Iterable[str]:
    """Return the module of an application that comes with this package."""
    module = (app or "").partition(":")[0]
    return [module] if module.startswith("accordant_runtime.") else []


async def _all(work: Iterable[Any]) -> None:
    """Do all the work at once; when it is done, raise the first of what went wrong."""
    for result in await asyncio.gather(*work, return_exceptions=True):
        if isinstance(result, BaseException):
            raise result
