"""Changing the members of a running cluster, and copying its data, through the client protocol.

Each operation is a goal. It looks at the cluster, asks for the next step, and looks again until the
goal is reached, so it survives elections and can be repeated after an interruption. Raft's safety
does not depend on any of this. Its availability does: no step is taken after which the voters that
answer the leader and need no snapshot would not be a majority.
"""

import asyncio
import math
import ssl
import time
from collections.abc import Awaitable, Callable, Collection, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from shutil import rmtree
from typing import Any, Final

from accordant_common.errors import AccordantError

from accordant_runtime.contract import NodeId
from accordant_runtime.host.backups.backup import receive_copy
from accordant_runtime.host.clients.channel import Channel
from accordant_runtime.host.config import Address, ClusterConfig
from accordant_runtime.host.membership.directory import address_of
from accordant_runtime.host.membership.joining import View, ask_view
from accordant_runtime.host.raft_state import RaftState
from accordant_runtime.host.security.tls import client_context
from accordant_runtime.wire.calls import AccessDenied, ClientError, Disconnected, Unavailable
from accordant_runtime.wire.directory import Entry

SECONDS: Final = 60.0
_ANSWER_SECONDS: Final = 2.0
_PAUSE: Final = 0.05


class MembershipError(AccordantError):
    """A change of members is impossible; the message says why."""


class _Waiting(Exception):
    """A goal is not reached yet; the message says what it waits for."""


@dataclass(frozen=True, slots=True)
class MemberStatus:
    """One node. `state` is leader, voter, learner, joined (neither yet), member, or removed.

    `behind` counts the leader's committed entries that it lacks, if both have answered. If it
    `needs_snapshot`, the leader's log no longer has them.
    """

    id: NodeId
    role: str
    state: str
    reachable: bool
    address: str
    clients: str
    behind: int | None = None
    needs_snapshot: bool = False


class Administration:
    """The members of the cluster in which any node of `config` runs.

    Under TLS, `certificate` names an administrator in the certificate directory. An operation
    raises `TimeoutError`, and may be repeated, if one of its stages takes more than `seconds`, or
    once `timeout` seconds have passed since this object was made. Others raise `MembershipError`,
    or `AccessDenied`. `notice` is called with each step that is taken.
    """

    def __init__(
        self,
        config: ClusterConfig,
        certificate: str = "admin",
        *,
        seconds: float = SECONDS,
        timeout: float = math.inf,
        notice: Callable[[str], None] = lambda _: None,
    ) -> None:
        self._timeout, self._end = timeout, time.monotonic() + timeout
        self._config, self._seconds, self._notice = config, seconds, notice
        self._tls: ssl.SSLContext | None = None
        if config.tls is not None:
            self._tls = client_context(config.tls, certificate, "admin")
        self._addresses = {id: [node.address] for id, node in config.nodes.items()}
        self._entries: dict[NodeId, Entry] = {}
        self._fixed: Mapping[str, str] = {}
        self._is_raft = False
        self._first: View | None = None

    # --- operations ------------------------------------------------------------------------------

    async def members(self) -> list[MemberStatus]:
        """Return all nodes that are or were members; `TimeoutError` if no node answers."""
        try:
            views = await self._survey(thorough=True)
        except _Waiting as error:
            raise TimeoutError(str(error)) from None
        leader = _leader(views)
        rafts = [view.raft for view in views.values() if view.raft is not None]
        raft = leader.raft if leader else max(rafts, key=lambda r: r.term, default=None)

        def state(id: NodeId) -> str:
            # A removed name that the leader still counts has yet to be taken out of Raft.
            counted = leader and raft and id in raft.voters | raft.learners
            if raft is None or (self._entries[id].removed and not counted):
                return "removed" if self._entries[id].removed else "member"
            if leader is not None and id == leader.directory.node:
                return "leader"
            return "voter" if id in raft.voters else "learner" if id in raft.learners else "joined"

        def lag(id: NodeId) -> tuple[int | None, bool]:
            own = views[id].raft if id in views else None
            if not (leader and raft and own):
                return None, False
            return max(0, raft.committed - own.committed), own.committed < raft.base

        return [
            MemberStatus(id, e.role, state(id), id in views, e.address, e.clients, *lag(id))
            for id, e in sorted(self._entries.items())
        ]

    async def add(self, node: NodeId, *, learner: bool = False) -> None:
        """Wait until a node has joined. In Raft, make it a learner, and then a voter."""
        await self._pursue(partial(self._joined, node))
        if self._is_raft:
            await self._pursue(partial(self._learner, node))
            if not learner:
                await self.promote(node)

    async def promote(self, node: NodeId) -> None:
        """Make a learner a voter, once it has caught up."""
        await self._pursue(partial(self._voter, node))

    async def remove(self, node: NodeId) -> None:
        """Remove a node for ever, whether it is running or not. If it is, it stops."""
        await self._pursue(partial(self._removed, node))

    async def replace(self, old: NodeId, new: NodeId) -> None:
        """Add a node in the place of another, which is then removed."""
        if old == new:
            raise MembershipError(f"a name is never used again: {old} needs a successor's name")
        await self.add(new, learner=await self._pursue(partial(self._is_learner, old)))
        await self.remove(old)

    async def transfer(self, node: NodeId) -> None:
        """Make a voter the leader."""
        await self._pursue(partial(self._leading, node))

    async def copy(self, target: Path) -> tuple[View, int]:
        """Copy the data of Raft's leader to a new directory; return its view and commit index.

        That index covers all writes that were acknowledged before the call. May raise `OSError`.
        """
        return await self._pursue(partial(self._copied, target))

    # --- goals: each returns if it is reached, and else raises `_Waiting` ------------------------

    async def _joined(self, node: NodeId, views: Mapping[NodeId, View]) -> None:
        entry, listed = self._entries.get(node), self._config.nodes.get(node)
        if entry is None and listed is not None and listed.role in self._fixed:
            raise MembershipError(f"{node} cannot join: {self._fixed[listed.role]}")
        if entry is not None:
            self._known(node)
        if not any(node in view.connected for view in views.values()):
            raise _Waiting(f"{node} is not connected; start it with `accordant node … --join`")

    async def _learner(self, node: NodeId, views: Mapping[NodeId, View]) -> None:
        leader, raft = self._settled(views)
        self._known(node)
        if node not in raft.voters | raft.learners:
            await self._request(leader, "AddLearner", node)

    async def _voter(self, node: NodeId, views: Mapping[NodeId, View]) -> None:
        leader, raft = self._settled(views)
        self._known(node)
        if node in raft.voters:
            return
        if node not in raft.learners:
            raise MembershipError(f"{node} is not a learner; use `accordant members add {node}`")
        if node not in raft.adopters or node not in _current(leader, raft):
            raise _Waiting(f"{node} has not caught up with the leader")
        await self._request(leader, "Promote", node)

    async def _is_learner(self, node: NodeId, views: Mapping[NodeId, View]) -> bool:
        self._removable(node)
        return self._is_raft and node in self._settled(views)[1].learners

    async def _removed(self, node: NodeId, views: Mapping[NodeId, View]) -> None:
        entry = self._removable(node)
        others = [view for id, view in views.items() if id != node] or [*views.values()]
        if self._is_raft:
            leader, raft = self._settled(views)
            rest, others = raft.voters - {node}, [leader]
            if not rest:
                raise MembershipError(f"{node} is the only voter; add another one first")
            current = _current(leader, raft)
            if not _is_majority(current, rest):
                if late := (rest - current) & _reached(leader):
                    why = f"the leader is waiting for {', '.join(sorted(late))} to catch up"
                else:
                    why = f"first remove {', '.join(sorted(rest - current))}"
                raise _Waiting(f"without {node} no majority is reachable; {why}")
            if node == leader.directory.node and node in raft.voters:
                heir = max(rest & current, key=lambda id: (id in raft.adopters, raft.matched[id]))
                await self._request(leader, "Transfer", heir)
            if node in raft.voters | raft.learners:
                await self._request(leader, "Remove", node)
        elif not entry.removed and sum(not e.removed for e in self._entries.values()) == 1:
            raise MembershipError(f"{node} is the last node")
        if not entry.removed:
            await self._ask(others[0].directory.node, lambda c: c.ask("retire", node=node))
            self._notice(f"{node} is removed")

    async def _leading(self, node: NodeId, views: Mapping[NodeId, View]) -> None:
        leader, raft = self._settled(views)
        self._known(node)
        if node not in raft.voters:
            raise MembershipError(f"{node} is not a voter")
        if node not in _reached(leader):
            raise _Waiting(f"{node} is not connected to the leader")
        if node not in _current(leader, raft):
            raise _Waiting(f"{node} has not caught up with the leader")
        if node != leader.directory.node:
            await self._request(leader, "Transfer", node)

    async def _copied(self, target: Path, views: Mapping[NodeId, View]) -> tuple[View, int]:
        if not self._is_raft:
            raise MembershipError(
                f"this module of {self._config.protocol} has no leader whose data is a backup; "
                "stop all nodes and copy their directories instead"
            )
        leader, raft = self._settled(views)
        id = leader.directory.node
        rmtree(target, ignore_errors=True)
        target.mkdir()
        try:
            async with (
                asyncio.timeout(self._end - time.monotonic() if self._end < math.inf else None),
                await Channel.open(self._addresses[id][0], self._tls, id) as channel,
            ):
                return leader, await receive_copy(channel, raft.term, target, self._seconds)
        except (Unavailable, Disconnected, TimeoutError) as error:
            raise _Waiting(str(error) or f"{id} has not sent all of its data") from None
        except AccessDenied:
            raise
        except ClientError as error:
            older = "; upgrade Accordant on that node" if "no operation" in str(error) else ""
            raise MembershipError(f"{id} made no backup: {error}{older}") from None

    def _known(self, node: NodeId, *, or_removed: bool = False) -> Entry:
        entry = self._entries.get(node)
        if entry is None:
            known = ", ".join(id for id, entry in self._entries.items() if not entry.removed)
            raise MembershipError(f"no node is called `{node}`; there are: {known}")
        if entry.removed and not or_removed:
            raise MembershipError(f"{node} was removed, and a name is never used again")
        return entry

    def _removable(self, node: NodeId) -> Entry:
        entry = self._known(node, or_removed=True)
        if entry.role in self._fixed:
            raise MembershipError(f"{node} cannot be removed: {self._fixed[entry.role]}")
        return entry

    def _settled(self, views: Mapping[NodeId, View]) -> tuple[View, RaftState]:
        """Return the leader, if its last change is complete."""
        if not self._is_raft:
            raise MembershipError(
                f"this module of {self._config.protocol} has no learners and no leader to change"
            )
        leader = _leader(views)
        if leader is None or leader.raft is None:
            raise _Waiting(f"there is no leader; these nodes answer: {', '.join(sorted(views))}")
        if not _is_majority(leader.raft.adopters, leader.raft.voters):
            raise _Waiting("the last change of the configuration is not complete")
        return leader, leader.raft

    async def _request(self, leader: View, name: str, node: NodeId) -> None:
        """Make a request of the leader; the next round sees what has come of it."""
        id = leader.directory.node
        if await self._ask(id, lambda channel: channel.ask("request", request={name: [node]})):
            self._notice(f"{id} accepted {name}({node})")
        raise _Waiting(f"{name}({node}) has not taken effect")

    # --- asking ----------------------------------------------------------------------------------

    async def _pursue[T](self, goal: Callable[[Mapping[NodeId, View]], Awaitable[T]]) -> T:
        end, limit = min(
            (time.monotonic() + self._seconds, self._seconds), (self._end, self._timeout)
        )
        pause = _PAUSE
        while True:
            try:
                return await goal(await self._survey(thorough=not self._entries))
            except _Waiting as waiting:
                if time.monotonic() > end:
                    raise TimeoutError(f"not done after {limit:g} s: {waiting}") from None
            await asyncio.sleep(pause)
            pause = min(1.5 * pause, 0.5)

    async def _survey(self, *, thorough: bool) -> dict[NodeId, View]:
        """Ask all nodes, also those that the answers name, or until a leader is confirmed."""
        views: dict[NodeId, View] = {}
        tasks: dict[NodeId, asyncio.Task[View]] = {}
        try:
            while thorough or _leader(views) is None:
                for id in self._addresses.keys() - tasks.keys():
                    tasks[id] = asyncio.create_task(self._ask(id, ask_view))
                if not (pending := [t for id, t in tasks.items() if not t.done()]):
                    break
                await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
                for id, task in tasks.items():
                    answered = task.done() and id not in views and task.exception() is None
                    if answered and self._belongs(task.result()):
                        views[id] = self._learn(task.result())
        finally:
            for task in tasks.values():
                task.cancel()
            results = await asyncio.gather(*tasks.values(), return_exceptions=True)
        for result in () if views else results:
            if isinstance(result, Exception) and not isinstance(result, _Waiting):
                raise result
        if not views:
            raise _Waiting(f"no node answers: {'; '.join(map(str, results))}")
        return views

    def _belongs(self, view: View) -> bool:
        """Whether a view is of this cluster; `MembershipError` if the file leads to two."""
        self._first = self._first or view
        conflict = self._first.conflict(view)
        if conflict is not None and view.directory.node in self._config.nodes:
            raise MembershipError(conflict)
        return conflict is None

    def _learn(self, view: View) -> View:
        self._fixed, self._is_raft = view.fixed, view.raft is not None
        for id, entry in view.directory.entries.items():
            known = self._entries.get(id)
            if known is None or (entry.removed, entry.moved) > (known.removed, known.moved):
                self._entries[id] = entry
                address = address_of(entry.address)
                if entry.removed:
                    self._addresses.pop(id, None)
                elif address is not None and address not in self._addresses.get(id, ()):
                    self._addresses.setdefault(id, []).append(address)
        return view

    async def _ask(self, node: NodeId, ask: Callable[[Channel], Awaitable[Any]]) -> Any:
        """Return a node's answer, from the first of its addresses at which it gives one."""
        reason = f"{node} has no address"
        addresses: list[Address] = self._addresses.get(node, [])
        for address in list(addresses):
            try:
                async with asyncio.timeout(_ANSWER_SECONDS):
                    async with await Channel.open(address, self._tls, node) as channel:
                        if (runs := channel.welcome.get("protocol")) != self._config.protocol:
                            raise MembershipError(f"{node} at {address} runs {runs}")
                        answer = await ask(channel)
            except AccessDenied:
                raise
            except (ClientError, TimeoutError) as error:
                reason = str(error) or f"{node} at {address} does not answer"
            else:
                addresses.sort(key=address.__ne__)
                return answer
        raise _Waiting(reason)


def _leader(views: Mapping[NodeId, View]) -> View | None:
    """Return a leader in whose term a majority of its voters still is, so that it is not stale."""
    for id, view in views.items():
        if view.raft is not None and view.raft.leads == id:
            term = view.raft.term
            level = [n for n, other in views.items() if other.raft and other.raft.term == term]
            if _is_majority(level, view.raft.voters):
                return view
    return None


def _reached(view: View) -> frozenset[NodeId]:
    return view.connected | {view.directory.node}


def _current(leader: View, raft: RaftState) -> frozenset[NodeId]:
    """Return the nodes that can help to commit. A connection may outlast its host."""
    return _reached(leader) & {id for id, index in raft.matched.items() if index >= raft.base}


def _is_majority(nodes: Collection[NodeId], voters: frozenset[NodeId]) -> bool:
    return 2 * len(voters.intersection(nodes)) > len(voters)
