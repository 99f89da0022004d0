"""The service that replicates a user's object: calls, comparison of replicas, and upgrades.

Twice a second each node sends the others a `_Report`. The leader writes a `CHECK` entry when the
object has changed, and an `UPGRADE` entry when all members have a newer class.
"""

from __future__ import annotations

import asyncio
import threading
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from time import perf_counter
from typing import Any, Final

import msgspec

from accordant_runtime.host.application import HostError, Node
from accordant_runtime.payloads import PayloadError
from accordant_runtime.replicated import audit
from accordant_runtime.replicated.audit import Audit, Digests, Record
from accordant_runtime.replicated.batch import Arguments
from accordant_runtime.replicated.classes import TIME, Class
from accordant_runtime.replicated.errors import ReplicaError, Unavailable, Uncertain
from accordant_runtime.replicated.members import learners, voters
from accordant_runtime.replicated.objects import (
    CALL,
    CHECK,
    REPAIR,
    UPGRADE,
    ObjectMachine,
    ObjectSnapshots,
)
from accordant_runtime.replicated.service import Service
from accordant_runtime.replicated.tuning import Tuning
from accordant_runtime.replicated.waiting import DOWN, NOT_MEMBER, Failure

TICK: Final = 0.5
_REPORT: Final = b"H"
_SHARE: Final = 50
"""The time between two checks is at least so many times the cost of one."""
_RECENT: Final = 10.0
"""Seconds. Older checks are being replayed, and older reports say nothing about a node's code."""
_LAST_WORDS: Final = 0.1
"""Seconds for a diverged replica's report to leave, so that the others can judge themselves."""
_ADVICE: Final = (
    "A method is not deterministic or was changed without a new version, or a read changes the "
    "state. See `Diverging replicas` in docs/replicated.md"
)
_encode: Final = msgspec.msgpack.Encoder().encode
_decode_replies: Final = msgspec.msgpack.Decoder(list[bytes]).decode
_decode_reads: Final = msgspec.msgpack.Decoder(list[tuple[bytes, bytes, bytes, bytes]]).decode


class _Report(msgspec.Struct, array_like=True):
    versions: list[int]
    index: int
    digests: Digests


class Call:
    """One command, as both a `Turn` and its `Client`. `done` gets its reply or an exception."""

    __slots__ = ("commands", "deadline", "done", "size", "writes")

    def __init__(self, command: Arguments, writes: bool, done: Callable[[Any], object]) -> None:
        self.commands = [command]
        self.writes = writes
        self.size = len(command[3]) + 64
        self.deadline = 0.0
        self.done = done

    def finish(self, turn: Call, results: Sequence[bytes]) -> None:
        """Pass on the reply."""
        self.done(results[0])

    def fail(self, turn: Call, error: Failure) -> None:
        """Pass on that there is none."""
        kind = Unavailable if error is DOWN or error is NOT_MEMBER else Uncertain
        self.done(kind(error.text.partition(" ")[2]))


class ObjectService(Service[ObjectMachine]):
    """One replica. If it has diverged, it stops, or waits for the state of `repair_from`."""

    title = "a replicated object"
    metrics = "accordant_replicated"

    def __init__(
        self, classes: Mapping[int, Class], options: Tuning, repair_from: str | None = None
    ) -> None:
        self._format = ObjectSnapshots(classes)
        super().__init__(options, self._format)
        self.classes = classes
        self.version = b"%d" % max(classes)
        self.ended: str | None = None  # why no more calls are taken
        self.on_end: set[Callable[[], None]] = set()
        self._repair_from = repair_from
        self._incoming: deque[Call] = deque()
        self._lock = threading.Lock()  # for `_scheduled` and `ended`
        self._scheduled = False
        self._record = Record()  # as stored
        self._replaying = False  # up to the record's index
        self._report = _Report(list(classes), 0, {})
        self._versions: dict[str, tuple[float, list[int]]] = {}  # of peers, and when reported
        self._checked_changes = -1  # so that a node that starts is compared at once
        self._check_at = self._upgrade_at = self._cost = 0.0
        self._proposing = False
        self._repaired = self._compact_from = 0

    async def start(self, node: Node) -> None:
        """Begin; `ConfigError` unless the protocol is Raft."""
        await super().start(node)
        self._audit = Audit(node.id, self.loop.time)
        self._path = node.directory / "digests"
        self._record = audit.read_record(self._path)
        self._replaying = self._record.index > 0
        self._format.allowed = not self._replaying
        self._ticking: asyncio.Handle = self.loop.call_soon(self._tick)
        if self._record.diverged and self._repair_from is None:
            self.loop.call_soon(node.fail, ReplicaError(f"{self._record.diverged}. {_ADVICE}"))

    async def stop(self) -> None:
        """Fail the calls that are still waiting, and store the last digests."""
        if self._stopping:
            return
        self.end(f"{self.node.id} has stopped")
        self._ticking.cancel()
        await super().stop()
        if self._is_sound() and not getattr(self.node, "failed", False):
            self._note()

    def end(self, reason: str) -> None:
        """Fail all calls, now and from now on."""
        with self._lock:
            if self.ended is not None:
                return
            self.ended = reason
        unsent: list[Any] = [*self._incoming, *(c for c, _ in (*self._writing, *self._reading))]
        unsent += (call for read in self._reads.values() for call, _ in read.turns)
        sent: list[Any] = [call for batch in self._batches.values() for call, _ in batch.turns]
        for waiting in (self._incoming, self._writing, self._reading, self._reads, self._batches):
            waiting.clear()
        for call in unsent:
            if isinstance(call, Call):
                call.done(HostError(reason))
        for call in sent:
            call.done(Uncertain(f"{reason}; the call may or may not be executed"))
        for callback in list(self.on_end):
            callback()

    # --- calls -----------------------------------------------------------------------------------

    def submit(self, call: Call, soon: Callable[[Callable[[], None]], object]) -> None:
        """Queue a call, from any thread; `soon` schedules on the event loop. Raises `HostError`."""
        with self._lock:
            if self.ended is not None:
                raise HostError(self.ended)
            self._incoming.append(call)
            if not self._scheduled:
                soon(self._take_calls)
                self._scheduled = True

    def _take_calls(self) -> None:
        with self._lock:
            calls, self._incoming, self._scheduled = self._incoming, deque(), False
        deadline, full, taken = self.loop.time() + self.options.patience, self.disk.full, []
        for call in calls:
            call.deadline = deadline
            if self._record.diverged:
                call.done(Unavailable(f"{self._record.diverged}, and waits for its repair"))
            elif full and call.writes and call.commands[0][0] == CALL:
                call.done(Unavailable(f"the disk is full ({', '.join(full)})"))
            else:
                taken.append((call, call))
        self._take(taken)

    def pack_replies(self, replies: Sequence[bytes]) -> bytes | None:
        """Encode replies, unless they come from a state that is known to be wrong."""
        return None if self._record.diverged else _encode(replies)

    def read_replies(self, body: bytes) -> list[bytes]:
        """Decode replies."""
        return _decode_replies(body)

    def read_reads(self, body: bytes) -> list[Arguments]:
        """Decode reads. The machine runs only those that its class marks as such."""
        return [list(command) for command in _decode_reads(body)]

    def received(self, peer: str, body: bytes) -> None:
        """Take bytes of another node; raises `ValueError`."""
        if body[:1] != _REPORT:
            super().received(peer, body)
            return
        report = msgspec.msgpack.decode(body[1:], type=_Report)
        self._versions[peer] = self.loop.time(), report.versions
        if report.index:
            self._audit.add(peer, report.index, report.digests)
            self._judge()

    # --- comparing replicas ----------------------------------------------------------------------

    def _is_sound(self) -> bool:
        """Whether the state is complete, and not known to be wrong."""
        return not (self._replaying or self._record.diverged or self.replica.is_loading)

    def _changed(self) -> None:
        machine, record = self.machine, self._record
        if machine.repaired > self._repaired:
            self._repaired = machine.repaired
            if machine.repaired > record.index:
                self.node.logger.warning("the state was replaced by a repair", index=machine.index)
                self._replaying, self._repair_from = False, None
                self._audit.clear()
                self._store(Record())
                self._note()
        if self._replaying and machine.index >= record.index:
            self._replaying = False
            if (machine.index, machine.time) == (record.index, record.time):
                self._compare_replay()
        self._format.allowed = not (self._replaying or self._record.diverged)
        self._compact_from = max(machine.upgraded, machine.repaired)
        if machine.checked == machine.index and self._is_sound():
            age = (self.clock.now() - machine.time) / 1000
            if age < _RECENT + self._cost and self._note():
                self._report = _Report(list(self.classes), machine.index, self._record.digests)
                self._audit.add(self.node.id, machine.index, self._record.digests)
                self._tell()
                self._judge()

    def _digests(self) -> Digests | None:
        began = perf_counter()
        try:
            return audit.digests(self.machine)
        except PayloadError as error:
            effect = "replicas are not compared, and the log is not compacted"
            self.node.logger.error("state not saved", reason=str(error), effect=effect)
            return None
        finally:
            self._cost = perf_counter() - began
            self._checked_changes = self.machine.changes
            self._check_at = self.loop.time() + _SHARE * self._cost

    def _note(self) -> bool:
        """Store the digests of the present state; False if it has none."""
        found = self._digests() if self.machine.version else None
        if found is not None:
            self._store(Record(self.machine.index, self.machine.time, found))
        return found is not None

    def _store(self, record: Record) -> None:
        self._record = record
        with suppress(OSError):  # a full disk, which is reported; an older record remains true
            audit.write_record(self._path, record)

    def _compare_replay(self) -> None:
        found = None if self._record.diverged else self._digests()
        self._checked_changes = -1
        if found is not None and (names := audit.differences(self._record.digests, found)):
            reason = (
                f"the replica has diverged from its last run in `{'`, `'.join(names)}`, while it "
                f"replayed the log up to entry {self.machine.index}"
            )
            if self._repair_from is None:
                # Nothing is stored, so the node starts again with the code that it had before.
                raise ReplicaError(f"{reason}. No data is lost. {_ADVICE}")
            self._record = msgspec.structs.replace(self._record, diverged=reason)

    def _judge(self) -> None:
        if self._record.diverged or (reason := self._audit.verdict(voters(self.node))) is None:
            return
        self._store(msgspec.structs.replace(self._record, diverged=reason))
        self._format.allowed = False
        if self._repair_from is None:
            error = ReplicaError(f"{reason}. {_ADVICE}")
            self.end(f"{self.node.id}: {error}")
            self.loop.call_later(_LAST_WORDS, self.node.fail, error)

    def _tell(self) -> None:
        body = _REPORT + _encode(self._report)
        for peer in self.node.peers:
            self.send(peer, body)

    # --- entries of the service's own ------------------------------------------------------------

    def _tick(self) -> None:
        self._ticking = self.loop.call_later(TICK, self._tick)
        self._tell()
        self._judge()
        if self._compact_from > self.node.code.base:  # type: ignore[attr-defined]  # Raft's
            self.replica.relieve()  # so that no node needs the entries before it again
        if self.ended is None and not self._proposing and (command := self._due()):
            self._proposing = True
            call = Call(command, True, lambda _: setattr(self, "_proposing", False))
            call.deadline = self.loop.time() + self.options.patience
            self._take([(call, call)])

    def _due(self) -> Arguments | None:
        machine, leader = self.machine, self._leader()
        if leader is None or self._replaying or self.replica.is_loading:
            return None
        if self._repair_from == self.node.id and machine.version:
            with suppress(PayloadError):  # logged by the check
                return [REPAIR, self.version, b"%d" % machine.changes, machine.save()]
        leads = leader == self.node.id
        if leads and self._is_sound() and (version := self._upgrade()):
            return [UPGRADE, b"%d" % version, b"%d" % machine.version, b""]
        changed = machine.changes != self._checked_changes and self.loop.time() >= self._check_at
        if changed and not self._record.diverged and (leads or self._checked_changes < 0):
            return [CHECK, self.version, b"", b""]
        return None

    def _upgrade(self) -> int | None:
        """Return the next version, if all members have it and a trial on a copy succeeds."""
        machine, now = self.machine, self.loop.time()
        version = min((one for one in self.classes if one > machine.version), default=None)
        if not machine.version or version is None or now < self._upgrade_at:
            return None
        for id in {*voters(self.node), *learners(self.node)} - {self.node.id}:
            at, versions = self._versions.get(id, (now, []))
            if version not in versions or now - at > _RECENT:
                return None
        old, new, before = machine.class_, self.classes[version], TIME.set(machine.time)
        try:
            new.save(new.upgraded(old.restore(old.save(machine.instance)), old))
        except Exception as error:
            self._upgrade_at = now + _RECENT
            self.node.logger.error("upgrade failed", stays_at=machine.version, exc_info=error)
            return None
        finally:
            TIME.reset(before)
        return version
