"""The service that replicates a user's object: calls, comparison of replicas, and upgrades.

Twice a second each node sends the others a `Report`. The leader writes a `CHECK` entry when the
object has changed, and an `UPGRADE` entry when all members have a newer class.
"""

import asyncio
import sys
from collections import deque
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from contextvars import Context
from functools import cache, partial
from time import monotonic, perf_counter
from typing import Any, Final

import msgspec

from accordant_runtime.host.application import HostError, Node
from accordant_runtime.payloads import PayloadError, encode
from accordant_runtime.replicated.classes import Class, if_harmless, mismatch
from accordant_runtime.replicated.divergence.audit import Audit
from accordant_runtime.replicated.divergence.budget import Budget
from accordant_runtime.replicated.divergence.replay import ADVICE, Replay
from accordant_runtime.replicated.divergence.state_watch import survey
from accordant_runtime.replicated.errors import (
    ReplicaError,
    Unavailable,
    Uncertain,
    as_payload,
    described,
)
from accordant_runtime.replicated.log.batch import Arguments, Header
from accordant_runtime.replicated.log.members import is_member, voters
from accordant_runtime.replicated.log.service import Service
from accordant_runtime.replicated.log.snapshot_files import ImageError
from accordant_runtime.replicated.log.waiting import DOWN, NOT_MEMBER, Failure
from accordant_runtime.replicated.tuning import Tuning
from accordant_runtime.replicated.user_objects import bytecode, encoding
from accordant_runtime.replicated.user_objects.objects import (
    CALL,
    CHECK,
    INVOKE,
    REPAIR,
    UPGRADE,
    ObjectMachine,
    ObjectSnapshots,
    head_of,
    is_interrupt,
)
from accordant_runtime.replicated.user_objects.reports import RECENT, Report, Reports
from accordant_runtime.threads import Lock

TICK: Final = 0.5
_REPORT: Final = b"H"
_SHARE: Final = 50
"""The time between two checks is at least so many times the cost of one."""
_QUICK: Final = 0.005
"""Seconds. Digests that cost no more are stored after every entry, as far as the budget allows."""
_LAST_WORDS: Final = 0.1
"""Seconds for a diverged replica's report to leave, so that the others can judge themselves."""
_encode: Final = msgspec.msgpack.Encoder().encode
_decode_replies: Final = msgspec.msgpack.Decoder(list[bytes]).decode
_decode_reads: Final = msgspec.msgpack.Decoder(list[tuple[bytes, bytes, bytes, bytes]]).decode


class Call:
    """One command, as both a `Turn` and its `Client`. `done` gets its reply or an exception.

    `form` is the number of positional arguments and the keywords, for a call of a user's method.
    """

    __slots__ = ("commands", "deadline", "done", "form", "size", "writes")

    def __init__(
        self,
        command: Arguments,
        writes: bool,
        done: Callable[[Any], object],
        form: tuple[int, tuple[str, ...]] | None = None,
    ) -> None:
        self.commands = [command]
        self.writes = writes
        self.size = len(command[3]) + 64
        self.deadline = 0.0
        self.done, self.form = done, form

    def finish(self, turn: Call, results: Sequence[bytes]) -> None:
        """Pass on the reply."""
        self.done(results[0])

    def fail(self, turn: Call, error: Failure) -> None:
        """Pass on that there is none."""
        kind = Unavailable if error is DOWN or error is NOT_MEMBER else Uncertain
        self.done(kind(error.text.partition(" ")[2]))


def _left_behind(id: str, peer: str, index: int) -> ReplicaError:
    return ReplicaError(
        f"no repair from this node: its state ends at entry {index}, and {peer} has compacted the "
        f"entries after it. Its data is unchanged. To keep the later calls, use "
        f"`repair_from={peer!r}`. To keep this state and lose them, make a new cluster of this "
        f"node's data with `accordant node --force-new-cluster`, and start it with "
        f"`repair_from={id!r}`; see `Recovering Raft from one disk` in docs/operators/restore.md"
    )


class ObjectService(Service[ObjectMachine]):
    """One replica. If it has diverged, it stops, or waits for the state of `repair_from`."""

    title = "a replicated object"
    metrics = "accordant_replicated"

    def __init__(
        self,
        classes: Mapping[int, Class],
        options: Tuning,
        repair_from: str | None = None,
        skip: Mapping[int, str] | None = None,
        harmless: Collection[str] = (),
    ) -> None:
        self._harmless = harmless
        self._format = ObjectSnapshots(classes, skip)
        super().__init__(options, self._format)
        self.classes = classes
        self.version = b"%d" % max(classes)
        self.ended: str | None = None  # why no more calls are taken
        self.on_end: set[Callable[[], None]] = set()
        self._repair_from = repair_from
        self._incoming: deque[Call] = deque()
        self._lock = Lock()  # for `_scheduled` and `ended`
        self._scheduled = False
        methods = {version: class_.methods for version, class_ in classes.items()}
        self._outsides = [class_.outside for class_ in classes.values()]  # before the node runs
        self._fingerprints = {
            version: {name: class_.fingerprint(name) for name in class_.writes}
            for version, class_ in classes.items()
        }
        upgrades = {
            version: class_.fingerprint("__init__")[0] + class_.fingerprint("upgrade")[0]
            for version, class_ in classes.items()
        }
        python = sys.implementation.cache_tag
        self._report = Report(
            list(classes), methods=methods, python=python, upgrades=upgrades, frozendicts=True
        )
        self._checked_changes = -1  # so that a node that starts is compared at once
        self._check_at = self._upgrade_at = self._cost = 0.0
        self._proposing = self._admitting = False
        self._replaced = False  # whether another node's snapshot has replaced a diverged state
        self._budget, self._noted_changes = Budget(), 0
        self._warned: set[str] = set()
        self._greeted: set[str] = set()
        self._repaired = self._compact_from = 0

    async def start(self, node: Node) -> None:
        """Begin; `ConfigError` unless the protocol is Raft."""
        await super().start(node)
        self._ticking: asyncio.Handle = self.loop.call_soon(self._tick)
        self._audit = Audit(node.id, self.loop.time)
        self._reports = Reports(node, self.loop.time)
        code = b"".join(bytecode.fingerprint(class_.kind) for class_ in self.classes.values())
        self._replay = replay = Replay(
            node, code, self._repair_from, self.clock.now, self._fingerprints
        )
        self._format.allowed = not replay.replaying
        if self.machine.class_.dropped:
            self._compact_from = self._base + 1
        if (chosen := self._repair_from) is not None:
            advice = f"{chosen} must be a running member, started with `repair_from={chosen!r}`"
            node.logger.warning("waiting for a repair", repair_from=chosen, advice=advice)
        try:
            if replay.record.diverged and self._repair_from is None:
                raise ReplicaError(f"{replay.record.diverged}. {ADVICE}")
            if (own := replay.own_state(self._base)) is not None:
                self._format.own = head_of(own)
                self.replica.machine = self._format.read(own)
                self._changed()
            elif replay.record.diverged:
                self._replaced = self._base > replay.record.index
        except ReplicaError as error:
            self.loop.call_soon(node.fail, error)

    @property
    def _base(self) -> int:
        base: int = self.node.code.base  # type: ignore[attr-defined]  # Raft's
        return base

    async def stop(self) -> None:
        """Fail the calls that are still waiting, and store the state."""
        if self._stopping:
            return
        self.end(f"{self.node.id} has stopped")
        self._ticking.cancel()
        await super().stop()
        self._replay.outcomes.close()
        if self._is_sound() and not getattr(self.node, "failure", None) and self._note():
            self._replay.stopped(self.machine)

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

    def submit(self, call: Call, soon: Callable[..., object]) -> None:
        """Queue a call, from any thread; `soon` schedules on the event loop. Raises `HostError`."""
        call.deadline = monotonic() + self.options.patience
        with self._lock:
            if self.ended is not None:
                raise HostError(self.ended)
            self._incoming.append(call)
            if not self._scheduled:
                soon(self._take_calls, context=Context())  # it takes other callers' calls too
                self._scheduled = True

    def _take_calls(self) -> None:
        if not self._admitting and self.ended is None:
            member = is_member(self.node, self.node.id)
            self._admitting = member and self._reports.are_known(TICK)
            if member and not self._admitting:
                self._hold_calls()
                return
        with self._lock:
            calls, self._incoming, self._scheduled = self._incoming, deque(), False
        offset, taken = self.loop.time() - monotonic(), []
        refusal, payloads = cache(self._refusal), self._reports.need_payloads()
        older = ", ".join(self._reports.without_frozendicts())
        for call in calls:
            call.deadline += offset
            command = call.commands[0]
            if (refused := refusal(command[2], call.writes, call.form)) is not None:
                call.done(refused())
                continue
            try:
                if older and call.form and frozendict in survey(encoding.loads(command[3])).kinds:
                    raise PayloadError(f"upgrade Accordant on {older} to pass a `frozendict`")
                if payloads and command[0] == INVOKE:
                    command[0] = CALL
                    command[3] = command[3] and encode(encoding.loads(command[3]), keep_order=True)
                taken.append((call, call))
            except PayloadError as error:
                call.done(error)
        self._take(taken)

    def _hold_calls(self) -> None:
        """Let calls wait until it is known which methods the other nodes have."""
        self._tell(asks=True)
        while self._incoming and self._incoming[0].deadline <= monotonic():
            call = self._incoming.popleft()
            call.fail(call, DOWN)
        with self._lock:
            self._scheduled = bool(self._incoming)
            if self._scheduled:
                self.loop.call_later(self.options.check, self._take_calls)

    def _refusal(
        self, name: bytes, writes: bool, form: tuple[int, tuple[str, ...]] | None
    ) -> Callable[[], Exception] | None:
        """Return what makes the error for a call that must not enter the log."""
        if diverged := self._replay.record.diverged:
            chosen = self._replay.repair_from
            return partial(Unavailable, f"{diverged}, and waits for its repair from {chosen}")
        if not writes or form is None:
            return None
        if self.disk.full:
            return partial(Unavailable, f"the disk is full ({', '.join(self.disk.full)})")
        method, newest = name.decode(), max(self.classes)
        if reason := mismatch(self.classes[newest].methods[method], *form):
            return partial(TypeError, f"{self.classes[newest].name}.{method}(): {reason}")
        for version, class_ in self.classes.items():
            if version < self.machine.version or method not in class_.methods:
                continue
            fits = not mismatch(class_.methods[method], *form)
            if fits and (lacking := ", ".join(self._reports.lacking(version, method, *form))):
                return partial(Unavailable, f"the code on {lacking} cannot run this `{method}`")
        return None

    def pack_replies(self, replies: Sequence[bytes]) -> bytes | None:
        """Encode replies, unless they come from a state that is known to be wrong."""
        if self._replay.record.diverged:
            return None
        return _encode([*map(as_payload, replies)] if self._reports.need_payloads() else replies)

    def read_replies(self, body: bytes) -> list[bytes]:
        """Decode replies."""
        return _decode_replies(body)

    def read_reads(self, body: bytes) -> list[Arguments]:
        """Decode reads. The machine runs only those that its class marks as such."""
        return [list(command) for command in _decode_reads(body)]

    def received(self, peer: str, body: bytes) -> None:
        """Take bytes of another node; raises `ValueError`."""
        if peer not in self._greeted and self.send(peer, _REPORT + _encode(self._report)):
            self._greeted.add(peer)  # which may have known other code on this node
        if body[:1] != _REPORT:
            super().received(peer, body)
            return
        report = msgspec.msgpack.decode(body[1:], type=Report)
        self._reports.add(peer, report)
        if report.asks:
            self.send(peer, _REPORT + _encode(self._report))
        if report.index:
            self._audit.add(peer, report.index, report.digests)
            self._judge()

    # --- comparing replicas ----------------------------------------------------------------------

    def prepare(self, peer: str, message: Any) -> asyncio.Future[bool] | None:
        """Stop before another node's snapshot replaces the state that a repair is to keep."""
        own, replay = self._format.own, self._replay
        if replay.repair_from == self.node.id:
            committed: int = self.node.code.committed  # type: ignore[attr-defined]  # Raft's
            reached = max(committed, own.index if own else 0)
            with suppress(ImageError):
                head = head_of(message.state)
                if head.index > reached and head.repaired <= replay.record.index:
                    self.loop.call_soon(self.node.fail, _left_behind(self.node.id, peer, reached))
                    refused: asyncio.Future[bool] = self.loop.create_future()
                    refused.set_result(False)
                    return refused
        return super().prepare(peer, message)

    def _is_sound(self) -> bool:
        """Whether the state is complete, and not known to be wrong."""
        replay = self._replay
        return not (replay.replaying or replay.record.diverged or self.replica.is_loading)

    def _apply(self, index: int, body: object) -> None:
        try:
            super()._apply(index, body)
        except (KeyboardInterrupt, SystemExit) as error:  # a signal, in the middle of a method
            self.node.fail(ReplicaError(f"entry {index} was interrupted by {error!r}"))
            raise

    def _applying(self, index: int, header: Header, body: Any) -> None:
        maker = header.node, header.incarnation, header.number
        own = maker[:2] == (self.node.id, self.incarnation)
        self.machine.answers = own or maker in self._forwarded
        if index > self.machine.index:
            self._replay.begin(index, header, body, self.machine)

    def _changed(self) -> None:
        machine, replay = self.machine, self._replay
        if machine.repaired > self._repaired:
            self._repaired = machine.repaired
            if machine.repaired > replay.record.index:
                replay.repaired(machine)
                self._audit.clear()
                self._note()
                self.node.logger.warning("the state was replaced by a repair", index=machine.index)
        replay.check(machine)
        self._format.allowed = not (replay.replaying or replay.record.diverged)
        skipped = machine.index if machine.skipped else 0
        self._compact_from = max(self._compact_from, machine.upgraded, machine.repaired, skipped)
        if machine.checked == machine.index and self._is_sound():
            age = (self.clock.now() - machine.time) / 1000
            if age < RECENT + self._cost and self._note():
                self._report.index, self._report.digests = machine.index, replay.record.digests
                self._audit.add(self.node.id, machine.index, replay.record.digests)
                self._tell()
                self._judge()
        quick = self._cost < _QUICK and self._budget.is_left
        if quick and machine.changes != self._noted_changes and self._is_sound():
            self._noted_changes = machine.changes
            with self._budget.spending(), suppress(PayloadError):  # the next check reports it
                replay.note(machine)
        self._refuse_outside_state()

    def _refuse_outside_state(self) -> None:
        """Stop the node if a call has changed a variable that no snapshot holds."""
        for name, place in (one for outside in self._outsides for one in outside.found.items()):
            if name not in self._harmless:
                problem = f"{place} has changed {name}, which a restart resets; keep it in `self`"
                self.node.fail(ReplicaError(f"{problem}. {if_harmless([name])}"))

    def _note(self) -> bool:
        """Store the digests of the present state; False if it has none."""
        if not self.machine.version:
            return False
        began = perf_counter()
        try:
            self._replay.note(self.machine)
        except PayloadError as error:
            effect = "replicas are not compared, and the log is not compacted"
            self.node.logger.error("state not saved", reason=str(error), effect=effect)
            return False
        finally:
            before = self._cost
            self._cost = perf_counter() - began
            self._checked_changes = self.machine.changes
            # One pause of the process, such as a garbage collection, must not postpone the checks.
            self._check_at = self.loop.time() + _SHARE * min(before, self._cost)
        return True

    def _judge(self) -> None:
        if not self._is_sound() or (reason := self._audit.verdict(voters(self.node))) is None:
            return
        self._replay.diverged(self.machine, reason)
        self._format.allowed = False
        if self._replay.repair_from is None:
            error = ReplicaError(f"{reason}. {ADVICE}")
            self.end(f"{self.node.id}: {error}")
            self.loop.call_later(_LAST_WORDS, self._give_up, error)

    def _give_up(self, error: ReplicaError) -> None:
        if not (self._stopping or getattr(self.node, "failure", None) or self.replica.is_loading):
            self._replay.keep(self.machine)  # again, with the calls that were under way
        self.node.fail(error)

    def _tell(self, *, asks: bool = False) -> None:
        body = _REPORT + _encode(msgspec.structs.replace(self._report, asks=asks))
        for peer in self.node.peers:
            self.send(peer, body)

    # --- entries of the service's own ------------------------------------------------------------

    def _tick(self) -> None:
        self._ticking = self.loop.call_later(TICK, self._tick)
        self._tell()
        self._judge()
        self._refuse_outside_state()
        self._replay.outcomes.forget(self._base)
        if self._compact_from > self._base and self._format.allowed:
            self.replica.relieve()  # so that no node needs the entries before it again
        if self.ended is None and not self._proposing and (command := self._due()):
            self._proposing = True
            call = Call(command, True, lambda _: setattr(self, "_proposing", False))
            call.deadline = self.loop.time() + self.options.patience
            self._take([(call, call)])

    def _due(self) -> Arguments | None:
        machine, leader, replay = self.machine, self._leader(), self._replay
        if leader is None or replay.replaying or self.replica.is_loading:
            return None
        if replay.repair_from == self.node.id and machine.version:
            if self._replaced:
                reason = "another node's snapshot has replaced its state. Choose another node"
                self.node.fail(ReplicaError(f"no repair from this node: {reason}"))
                return None
            try:
                return [REPAIR, self.version, b"%d" % machine.changes, machine.save()]
            except PayloadError as error:
                self.node.fail(ReplicaError(f"no repair from this node: {error}"))
                return None
        leads = leader == self.node.id
        if leads and self._is_sound() and (upgrade := self._upgrade()):
            return upgrade
        changed = machine.changes != self._checked_changes and self.loop.time() >= self._check_at
        if changed and not replay.record.diverged and (leads or self._checked_changes < 0):
            return [CHECK, self.version, b"", b""]
        return None

    def _upgrade(self) -> Arguments | None:
        """Return the switch to the next version, if all members have it and a trial succeeds."""
        machine, now = self.machine, self.loop.time()
        version = min((one for one in self.classes if one > machine.version), default=None)
        if not machine.version or version is None or now < self._upgrade_at:
            return None
        if not self._reports.all_have(version):
            return None
        if others := self._reports.upgrading_otherwise(version, self._report):
            if (key := f"{version} {others}") not in self._warned:  # the trial says nothing of them
                self._warned.add(key)
                reason = f"`upgrade` or `__init__` of version {version} differs on these nodes"
                self.node.logger.warning("upgrade waits", nodes=others, reason=reason)
            return None
        old, new = machine.class_, self.classes[version]
        try:
            new.try_upgrade(machine.instance, old, machine.time)
            tried = (
                encoding.dumps(sorted(old.holding_data(machine.instance))) if new.migrates else b""
            )
        except BaseException as error:
            if is_interrupt(error):
                raise
            self._upgrade_at = now + RECENT
            about = {"stays_at": machine.version, "reason": described(error)}
            self.node.logger.error("upgrade failed", **about, exc_info=error)
            return None
        return [UPGRADE, b"%d" % version, b"%d" % machine.version, tried]
