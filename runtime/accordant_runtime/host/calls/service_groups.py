"""A node's connections to the groups of its services, each of which opens by itself.

A plain service must be reachable when a node starts, but a group need not be. One that is not open
is tried again by the next call to it. Until an attempt succeeds, its calls are unknown and never
run, which the model allows for every call.

An attempt reads the group's place, compares that with what the witnesses have recorded, opens it,
and has them record it (services/group_records.py). Only then does the group get calls.
"""

import asyncio
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any, Final

from accordant_runtime.calls import services
from accordant_runtime.host.calls.service_opening import Wanted
from accordant_runtime.host.upgrades.service_overrides import warn_of_overrides
from accordant_runtime.services import places
from accordant_runtime.services.connection import (
    ADAPTED,
    BrokenPlace,
    Connection,
    ServiceError,
    Unknown,
    Unreachable,
)
from accordant_runtime.services.copies.connections import PartnerConnections
from accordant_runtime.services.group_records import (
    THIS_NODE,
    Contradiction,
    GroupRecords,
    common_services,
)
from accordant_runtime.services.identity import INSTANCE_OF, Identity, admit, check_group

SILENCE = 2.0
"""Seconds after which a starting node, or a new group, stops waiting for a silent group."""

_PAUSE: Final = 0.1
"""Seconds between two attempts to open a group."""


class _Disagreement(ServiceError):
    """A group has other constants or another cluster than this node, or excludes its version."""


@dataclass(slots=True)
class _Group:
    """A group that has a URL. `error` is why its last `attempt` has failed.

    `was_read` and `has_joined` are set once it has been read and is a witness, or else has failed.
    """

    wanted: Wanted
    is_initial: bool
    attempt: asyncio.Task[None] = field(init=False)
    identity: Identity | None = None
    error: ServiceError | None = None
    was_read: asyncio.Event = field(default_factory=asyncio.Event)
    has_joined: asyncio.Event = field(default_factory=asyncio.Event)

    def raise_refusal(self) -> None:
        """Raise the last error, unless the group was only out of reach."""
        if self.error is not None and not isinstance(self.error, Unreachable):
            raise self.error


class ServiceGroups:
    """The groups that the role of a `Host` calls. It adds those that are open to `connections`."""

    def __init__(
        self, host: Any, connections: dict[str, Connection], partners: PartnerConnections
    ) -> None:
        self._host = host
        self._partners = partners
        self._connections = connections
        self._records = GroupRecords(services(host.module), host.options.rebind)
        self._groups: dict[str, _Group] = {}
        self._plain: dict[str, Connection] = {}  # the plain services that store an identity
        self._peers: dict[str, Connection] = {}  # the groups that are witnesses
        self._registered: dict[str, Connection] = {}  # the groups that `_register` has recorded
        self._may_open = asyncio.Event()
        self._note: Callable[[Mapping[str, str]], None] | None = None

    def __contains__(self, label: object) -> bool:
        return label in self._groups

    @property
    def replaced(self) -> set[str]:
        """The labels for which a record has been found that the option `rebind` replaces."""
        return self._records.replaced

    async def inspect(
        self, wanted: Iterable[Wanted], used: Mapping[str, str]
    ) -> dict[str, Identity]:
        """Read the groups of a starting node, and change nothing. Raises `ServiceError`.

        `used` has the node's notes of instances. The result has the identities that were found.
        """
        self._records.learn(THIS_NODE, used)
        groups = [self._begin(one, is_initial=True) for one in wanted]
        await _wait_briefly(group.was_read for group in groups)
        for group in groups:
            group.raise_refusal()
        return {group.wanted.label: group.identity for group in groups if group.identity}

    async def open(self) -> None:
        """Open the groups that have answered, after the plain services. Raises `ServiceError`."""
        for name, connection in sorted(self._connections.items()):
            if connection.instance != ADAPTED:
                self._plain[name] = connection
        self._may_open.set()
        attempts = [one.attempt for one in self._groups.values() if one.was_read.is_set()]
        if attempts:
            await asyncio.wait(attempts, timeout=3 * SILENCE)
        for group in self._groups.values():
            group.raise_refusal()

    def note_with(self, note: Callable[[Mapping[str, str]], None]) -> None:
        """Have the instances of the groups that open from now on stored in the node's data."""
        self._note = note

    def add(self, wanted: Wanted) -> None:
        """Begin to open another group, or one at a corrected URL. Raises `ServiceError`."""
        label = wanted.label
        known = self._groups.get(label)
        if known is not None and known.wanted.place == wanted.place:
            return
        if known is not None and (label in self._connections or not known.attempt.done()):
            raise ServiceError(
                f"{label} is in use at another URL. Give a new group a new name; if this one has "
                "moved, restart the node with its new URL"
            )
        self._begin(wanted, is_initial=False)

    async def try_to_open(self, label: str) -> None:
        """Wait for an attempt, unless a group is open. Raises `Unreachable` or `ServiceError`."""
        group = self._groups[label]
        if label not in self._connections:
            if group.attempt.done():
                group.attempt = self._begin_attempt(group)
            await asyncio.wait([group.attempt])  # which continues if this caller gives up
        if label not in self._connections:
            error = group.error or Unreachable(f"{label}: the node has stopped")
            raise error.with_traceback(None)

    async def close(self) -> None:
        """End the attempts. The open connections belong to the caller."""
        attempts = [group.attempt for group in self._groups.values()]
        for attempt in attempts:
            attempt.cancel()
        if attempts:
            await asyncio.wait(attempts, timeout=SILENCE)

    def _begin(self, wanted: Wanted, *, is_initial: bool) -> _Group:
        for label, other in self._groups.items():
            if label != wanted.label and other.error is None and _collide(wanted, other.wanted):
                raise ServiceError(
                    f"{label} and {wanted.label} have the same URL; give each group its own file, "
                    "database, schema or cluster"
                )
        group = self._groups[wanted.label] = _Group(wanted, is_initial)
        group.attempt = self._begin_attempt(group)
        return group

    def _begin_attempt(self, group: _Group) -> asyncio.Task[None]:
        """The group will serve all callers, so it does not get the context of this one."""
        return asyncio.create_task(self._attempt(group), context=self._host.context.copy())

    async def _attempt(self, group: _Group) -> None:
        try:
            if group.error is not None:
                await asyncio.sleep(_PAUSE)
            await self._open(group)
            group.error = None
        except (ServiceError, Unknown) as error:
            self._failed(group, error)
        except Exception as error:  # as in a step, whatever goes wrong is a crash
            group.error = ServiceError(f"{group.wanted.label}: {error!r}")
            if self._host.is_running:
                self._host.fail(error)
        finally:
            group.was_read.set()
            group.has_joined.set()

    def _failed(self, group: _Group, error: ServiceError | Unknown) -> None:
        host = self._host
        label = group.wanted.label
        reason = str(error).removeprefix(f"{group.wanted.name}: ").removeprefix(f"{label}: ")
        kind = Unreachable if isinstance(error, Unreachable | Unknown) else ServiceError
        is_news = type(group.error) is not kind
        group.error = kind(str(error) if isinstance(error, Contradiction) else f"{label}: {reason}")
        self._records.forget(label)
        self._partners.forget(label)
        if kind is Unreachable:
            if is_news:
                host.logger.warning("group is unreachable", service=label, reason=reason)
            return
        if is_news:
            host.logger.error("group refused", service=label, reason=reason)
        if group.is_initial and host.is_running and self._discredits_node(group, error):
            host.fail(group.error)

    def _discredits_node(self, group: _Group, error: Exception) -> bool:
        """Whether a witness that was down at the start shows that the calls to others are wrong."""
        if isinstance(error, Contradiction):
            return error.label in self._peers
        return isinstance(error, _Disagreement) and self._needs_peers(group)

    async def _open(self, group: _Group) -> None:
        wanted = group.wanted
        label = wanted.label
        await self._read(group)
        group.was_read.set()
        await self._may_open.wait()
        await self._consult_witnesses(group)
        instance = group.identity.instance if group.identity else None
        caller = replace(wanted.caller, instance=instance)
        connection = await self._partners.connect(
            wanted.declaration, wanted.place, caller, was_read=True
        )
        try:
            await warn_of_overrides(wanted.declaration, connection, self._host.logger)
            await self._register(group, connection)
            self._registered[label] = connection
            await self._partners.use(label)
        except BaseException:
            self._peers.pop(label, None)
            self._registered.pop(label, None)
            await connection.close()
            raise
        self._connections[label] = connection
        if self._note is not None:
            self._note({INSTANCE_OF + label: str(connection.instance)})
        self._host.logger.info("service opened", service=label, instance=connection.instance)

    async def _read(self, group: _Group) -> None:
        """Learn what a group's place has, and refuse it if that contradicts what is known."""
        wanted = group.wanted
        label = wanted.label
        if places.is_adapter(wanted.place):
            self._records.learn(label, {INSTANCE_OF + label: ADAPTED})
            return
        # Only a record from before the read shows a loss: another node may be creating the state.
        was_recorded = self._records.witness_of(label) is not None
        identity = await self._partners.stored_identity(
            wanted.declaration, wanted.place, wanted.caller
        )
        if identity is not None:
            check_group(wanted.declaration, identity)
            self._records.learn(label, identity.founding)
            try:
                admit(wanted.declaration, identity.text, None)
            except ServiceError as error:
                raise _Disagreement(str(error)) from None
        elif was_recorded:
            self._records.check_unused(label)
        group.identity = identity

    async def _consult_witnesses(self, group: _Group) -> None:
        """Refuse a group whose name stands for another instance, before its place is changed."""
        label = group.wanted.label
        for name, witness in self._plain.items():
            if self._records.instance(name, label) is None:
                await self._tell(name, witness, {})  # which only reads its present record
        if self._needs_peers(group) and self._records.witness_of(label) is None:
            await _wait_briefly(other.was_read for other in self._groups.values())
        if group.identity is None and self._records.witness_of(label) is not None:
            await self._read(group)

    async def _register(self, group: _Group, connection: Connection) -> None:
        """Record a group in its witnesses, and in the group what it is used with."""
        label = group.wanted.label
        instance = str(connection.instance)
        needs_peers = self._needs_peers(group)
        if connection.instance != ADAPTED:
            others = self._connections | self._registered if needs_peers else self._plain
            if needs_peers:
                self._peers[label] = connection
            await self._tell(label, connection, {n: str(one.instance) for n, one in others.items()})
        group.has_joined.set()
        for name, witness in self._plain.items():
            if self._records.instance(name, label) != instance:
                await self._tell(name, witness, {label: instance})
        if needs_peers:
            await self._tell_peers(label, instance)

    def _needs_peers(self, group: _Group) -> bool:
        return common_services(self._host.module, group.wanted.name).isdisjoint(self._plain)

    async def _tell_peers(self, label: str, instance: str) -> None:
        """Tell the other groups in the order of their names, so that one of two rivals wins.

        One that joins after the last turn of this loop finds the group among the registered ones,
        provided that nothing is awaited in between.
        """
        if self._records.witness_of(label) is None:
            answering = [one for one in self._groups.values() if one.was_read.is_set()]
            await _wait_briefly(one.has_joined for one in answering)
        told = {label}
        while untold := self._peers.keys() - told:
            peer = min(untold)
            told.add(peer)
            if self._records.instance(peer, label) != instance:
                with suppress(Unknown, BrokenPlace, TimeoutError):
                    async with asyncio.timeout(SILENCE):
                        await self._tell(peer, self._peers[peer], {label: instance})

    async def _tell(
        self, witness: str, connection: Connection, instances: Mapping[str, str]
    ) -> None:
        """Add instances to the record of a witness, and learn all that it has."""
        results: list[Identity] = []

        def change(identity: Identity) -> Identity:
            results.append(self._records.added(witness, identity, instances))
            return results[-1]

        await connection.update_identity(change)
        self._records.learn(witness, results[-1].founding)


def _collide(one: Wanted, other: Wanted) -> bool:
    """Whether two groups plainly share a place. An adapter is told the group, so it may."""
    if one.name != other.name or places.is_adapter(one.place):
        return False
    return one.place == other.place and one.caller.directory == other.caller.directory


async def _wait_briefly(events: Iterable[asyncio.Event]) -> None:
    awaited = list(events)
    await asyncio.sleep(0)  # new attempts import their drivers, which must not count as silence
    with suppress(TimeoutError):
        async with asyncio.timeout(SILENCE):
            for event in awaited:
                await event.wait()
