"""A state machine as an application on the generated Raft: the base of the store and of objects.

Every node serves clients. What all of them sent in one turn of the event loop goes to the leader
as one batch, one entry of the log. The leader sends the results back when it has applied it: a
follower learns that an entry is committed with the next one, which may take until the next
heartbeat. Reads go no way through the log: the leader asks, once for all reads that have come,
whether it still leads, and answers them from a state that has all that was committed by then; so
no reply is ever older than the read. Another node that asks for a read gets the replies too; but
where they are large, or it had to ask again, only the index of that state, and it reads its own
when it has come so far. While a batch is under way, what comes gathers for the next
one: the more load, the larger the batches (`pace.py`).

Nobody may ever be told what did not happen, and nothing may happen twice. So a batch whose fate is
not known is sent again, to whoever leads now, and the replicas apply it once (`batch.py`). If
no leader takes it within `Tuning.patience`, its clients get an error that says whether it was
certainly not executed (`CLUSTERDOWN`) or nobody can tell (`UNCERTAIN`).

Batches carry the log's time, which the leader gives them (`clock.py`). A node that is neither a
voter nor a learner refuses its clients, and the leader takes nothing from it.

The log does not grow for ever: now and then the state is handed to the protocol (`compaction.py`).
A node that is given such a state in place of entries never sees their results. Of a batch of its
own among them it knows only that it was executed.
"""

import asyncio
import secrets
import time
from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import count
from math import inf
from struct import Struct
from struct import error as struct_error
from typing import Any, Final, cast

from prometheus_client import Counter

from accordant_runtime.contract import Message
from accordant_runtime.host.application import Node
from accordant_runtime.host.config import ConfigError
from accordant_runtime.replicated.log.batch import (
    Arguments,
    BatchError,
    Header,
    pack,
    pack_commands,
    read_header,
    stamp,
)
from accordant_runtime.replicated.log.clock import Clock
from accordant_runtime.replicated.log.disk_space import Disk
from accordant_runtime.replicated.log.machine import Snapshots, StateMachine
from accordant_runtime.replicated.log.members import is_member, voters
from accordant_runtime.replicated.log.pace import Pace
from accordant_runtime.replicated.log.replica import Replica
from accordant_runtime.replicated.log.snapshot_files import ImageError
from accordant_runtime.replicated.log.submissions import Submissions
from accordant_runtime.replicated.log.waiting import (
    DOWN,
    LOST,
    NOT_MEMBER,
    UNCERTAIN,
    Batch,
    Failure,
    Queue,
    Read,
    Turn,
    Waiting,
)
from accordant_runtime.replicated.log.waiting import Client as Waiter
from accordant_runtime.replicated.tuning import Tuning

# What it asks of the protocol, and is told by it.
_REQUESTS: Final = frozenset({"Submit", "Read", "Keep"})
_OUTPUTS: Final = frozenset({"Applied", "Answered", "Refused", "Declined", "Restored"})

# What nodes send each other: a kind, then what belongs to it.
_SUBMIT: Final = b"S"  # a batch
_ASK: Final = b"Q"  # a read: incarnation, number, commands; without any it asks for the index
_REFUSED: Final = b"N"  # incarnation and number of a batch or read that has to be sent again
_RESULTS: Final = b"R"  # incarnation, number, and the replies
_INDEX: Final = b"I"  # incarnation and number of a read, and the index from which to answer it
_ID: Final = Struct(">QQ")
_PLACE: Final = Struct(">QQQ")
_LARGEST_SENT: Final = 1024 * 1024
"""Bytes of replies to reads that are sent to another node."""


@dataclass(slots=True)
class _RemoteTurn:
    """Reads of another node's clients."""

    commands: list[Arguments]
    size: int
    deadline: float
    writes: bool = False


class _Remote:
    """In the place of a connection: commands that another node's clients have sent."""

    def __init__(self, service: Service[Any], peer: str, incarnation: int, number: int) -> None:
        self._service = service
        self._peer = peer
        self._id = _ID.pack(incarnation, number)

    def finish(self, turn: Turn, results: Sequence[Any]) -> None:
        """Send the results to the other node, or from where on it can answer by itself."""
        service, replies = self._service, self._service.pack_replies(results)
        if replies and 0 < len(results) == len(turn.commands) and len(replies) <= _LARGEST_SENT:
            service.send(self._peer, _RESULTS + self._id + replies)
        else:
            index = service.machine.index.to_bytes(8, "big")
            service.send(self._peer, _INDEX + self._id + index)

    def fail(self, turn: Turn, error: Failure) -> None:
        """Let the other node send it again."""
        self.refuse()

    def refuse(self) -> None:
        """Let the other node send it again."""
        self._service.send(self._peer, _REFUSED + self._id)


_MOST_FORWARDED: Final = 10_000


class Service[M: StateMachine](ABC):
    """The service on one node. A subclass serves clients, and passes their commands to `_take`."""

    title: str  # for messages
    metrics: str  # the prefix of the metrics' names
    stored_outputs = False  # what a crash swallows is in the log, which is applied again

    def __init__(self, options: Tuning, snapshots: Snapshots[M]) -> None:
        self.options = options
        self._snapshots = snapshots
        self.incarnation = time.time_ns()  # so a later process has a larger one, as a rule
        self._numbers = count(1)
        self._writing = Queue()
        self._reading = Queue()
        self._forwarded: dict[tuple[str, int, int], None] = {}  # batches of other nodes
        self._batches: dict[int, Batch] = {}
        self._reads: dict[int, Read] = {}
        self._stopping = True  # until it has started
        self._checking: asyncio.TimerHandle | None = None
        self.replica: Replica[M]
        self.clock: Clock
        self.disk: Disk
        self.node: Node
        self.loop: asyncio.AbstractEventLoop

    @property
    def machine(self) -> M:
        """This node's copy of the state."""
        return self.replica.machine

    # --- for subclasses ------------------------------------------------------------------------

    @abstractmethod
    def pack_replies(self, replies: Sequence[Any]) -> bytes | None:
        """Encode replies for another node; None if it must compute them itself."""

    @abstractmethod
    def read_replies(self, body: bytes) -> list[Any]:
        """Decode `pack_replies`; raises `ValueError`."""

    @abstractmethod
    def read_reads(self, body: bytes) -> list[Arguments]:
        """Decode the commands that another node wants to read with; raises `ValueError`."""

    @abstractmethod
    def _changed(self) -> None:
        """React to an applied entry or a restored snapshot, before clients are answered."""

    def _applying(self, index: int, header: Header, body: object) -> None:  # noqa: B027  optional
        """Prepare for a batch that is about to be applied."""

    def _time(self) -> int:
        """Return the time for a batch that this node submits."""
        return self.clock.now()

    # --- the application -----------------------------------------------------------------------

    async def start(self, node: Node) -> None:
        """Begin to take commands.

        Raises `ConfigError` if the node's protocol is another than Raft.
        """
        if not (
            node.module.REQUESTS.keys() >= _REQUESTS and node.module.OUTPUTS.keys() >= _OUTPUTS
        ):
            raise ConfigError(
                f"{self.title} needs a Raft module, but this is {node.module.PROTOCOL}"
            )
        self.node = node
        self.loop = asyncio.get_running_loop()
        self.clock = Clock(node, self.loop)
        self.replica = Replica(
            node, self.loop, self.options, self.send, self._went_on, self._apply, self._snapshots
        )
        self.replica.files.damaged = self._damaged
        self.disk = Disk(
            node, self.loop, self.replica.room_needed, self.replica.relieve, self.metrics
        )
        self._pace = Pace(self.loop, self.options, self._go_on)
        submit_type = node.module.REQUESTS["Submit"]
        self._submissions = Submissions(
            lambda body: node.request(submit_type(stamp(body, self._time()))),
            lambda: node.code.term,  # type: ignore[attr-defined]  # any Raft's has one
            self.options.submitted_bytes,
        )
        self._read_type = node.module.REQUESTS["Read"]
        outputs = node.module.OUTPUTS
        self._applied_type, self._answered_type = outputs["Applied"], outputs["Answered"]
        self._refused_type, self._declined_type = outputs["Refused"], outputs["Declined"]
        self._restored_type = outputs["Restored"]
        self._stopping = False
        commands = Counter(
            f"{self.metrics}_commands",
            "Commands of this node's clients that were executed. The access is log for those "
            "that went through the Raft log, and read for the others.",
            labelnames=["access"],
            registry=node.registry,
        )
        self._count_writes = commands.labels("log")
        self._count_reads = commands.labels("read")
        self.clock.ask()
        self.disk.look()

    async def stop(self) -> None:
        """Stop all timers and background work."""
        if self._stopping:
            return  # it has not started
        self._stopping = True
        self.clock.stop()
        self.disk.stop()
        self.replica.stop()
        self._pace.stop()
        if self._checking is not None:
            self._checking.cancel()

    def answer(self, question: Message) -> object:
        """Raise `LookupError`: the protocol asks nothing."""
        raise LookupError(f"{question!r} is not for {self.title}")

    def output(self, output: Any) -> None:
        """Take what the protocol tells."""
        kind = type(output)
        if kind is self._applied_type:
            if not self.replica.has_to_wait(output):
                self._apply(output.index, output.command)
        elif kind is self._answered_type:
            self._answered(output.query, output.index)
        elif kind is self._refused_type:
            self._refused(output.command)
        elif kind is self._declined_type:
            self._declined(output.query)
        elif kind is self._restored_type:
            self._restored(output.state)

    def received(self, peer: str, body: bytes) -> None:
        """Take what the service on another node has sent; raises `ValueError` if it is nothing."""
        kind, rest = body[:1], body[1:]
        try:
            match kind:
                case b"S":
                    self._receive_batch(peer, rest)
                case b"Q":
                    incarnation, number = _ID.unpack(rest[: _ID.size])
                    self._receive_read(peer, incarnation, number, rest[_ID.size :])
                case b"R":
                    incarnation, number = _ID.unpack(rest[: _ID.size])
                    if incarnation == self.incarnation:
                        self._receive_results(number, self.read_replies(rest[_ID.size :]))
                case b"I":
                    incarnation, number, index = _PLACE.unpack(rest)
                    if incarnation == self.incarnation:
                        self._settle_read(number, index)
                case b"N":
                    incarnation, number = _ID.unpack(rest)
                    if incarnation == self.incarnation:
                        self._again(self._batches.get(number) or self._reads.get(number))
                case b"P":
                    self.replica.files.give(peer, rest)
                case b"D":
                    self.replica.files.take(rest)
                case b"F":
                    self.disk.hear(peer, rest)
                case b"C":
                    self.clock.tell(peer, rest)
                case b"T":
                    self.clock.hear(peer, rest)
                case _:
                    raise ValueError(f"unknown kind {kind!r}")
        except struct_error as error:
            raise ValueError(str(error)) from None

    def _receive_batch(self, peer: str, body: bytes) -> None:
        header = read_header(body)
        if header.node != peer:
            raise BatchError(f"made by {header.node}")
        if not is_member(self.node, peer):
            return
        while len(self._forwarded) >= _MOST_FORWARDED:
            del self._forwarded[next(iter(self._forwarded))]
        self._forwarded[peer, header.incarnation, header.number] = None
        # If that is not possible now, the other node will send it again.
        self._submit(header, body)

    def _submit(self, header: Header, body: bytes) -> bool:
        """Give the protocol a batch, with the time; False if that is not possible now."""
        ready = self.clock.is_known and not self.replica.is_loading
        return ready and self._submissions.submit(header, body)

    def _receive_read(self, peer: str, incarnation: int, number: int, body: bytes) -> None:
        commands = self.read_reads(body)
        remote = _Remote(self, peer, incarnation, number)
        if self._leader() != self.node.id or not is_member(self.node, peer):
            remote.refuse()
            return
        deadline = self.loop.time() + self.options.patience
        self._reading.append((remote, _RemoteTurn(commands, len(body), deadline)))
        self._go_on()

    def _receive_results(self, number: int, results: list[Any]) -> None:
        waiting = self._batches.get(number) or self._reads.get(number)
        if waiting is None:
            return
        if sum(len(turn.commands) for _, turn in waiting.turns) != len(results):
            raise ValueError("results do not fit")
        self._batches.pop(number, None)
        self._reads.pop(number, None)
        self._distribute(waiting, results)
        self._go_on()

    def send(self, peer: str, body: bytes) -> bool:
        """Send bytes to the service on another node; False if that is not possible.

        How large a message may be is the host's to say, and what a client asks for must not end
        the node, whatever that is.
        """
        try:
            return self.node.send(peer, body)
        except KeyError:  # it is no longer a peer
            return False
        except ValueError as error:
            self.node.logger.error("message too large, lost", peer=peer, reason=str(error))
            return False

    # --- clients ---------------------------------------------------------------------------------

    def _take(self, turns: Sequence[tuple[Waiter, Turn]]) -> None:
        """Take what clients have sent in one turn of the loop."""
        if not is_member(self.node, self.node.id):
            for client, turn in turns:
                client.fail(turn, NOT_MEMBER)
            return
        for client, turn in turns:
            (self._writing if turn.writes else self._reading).append((client, turn))
        self._go_on()

    def _go_on(self) -> None:
        """Send off what is waiting, as far as enough has come back."""
        if self._stopping:
            return
        while self._writing and self._pace.allows(len(self._writing), len(self._batches)):
            self._make_batch()
        while self._reading and len(self._reads) < self.options.reads_in_flight:
            self._make_read()
        if (self._batches or self._reads) and self._checking is None:
            self._checking = self.loop.call_later(self.options.check, self._check)

    def _make_read(self) -> None:
        turns = self._reading.gather(self.options.batch_bytes)
        number = next(self._numbers)
        read = self._reads[number] = Read(turns, min(turn.deadline for _, turn in turns))
        self._send_read(number, read)

    def _make_batch(self) -> None:
        turns = self._writing.gather(self.options.batch_bytes)
        commands = [words for _, turn in turns for words in turn.commands]
        self._propose(turns, commands, min(turn.deadline for _, turn in turns))

    def _propose(
        self, turns: list[tuple[Waiter, Turn]], commands: list[Arguments], deadline: float
    ) -> None:
        latest = self.machine.applied.latest(self.node.id)
        if latest > self.incarnation:
            # The clock was set back. What is under way comes back unexecuted, or is sent again.
            self.incarnation = latest + 1 + secrets.randbits(32)
        number = next(self._numbers)
        floor = min(self._batches, default=number)
        header = Header(self.node.id, self.incarnation, number, floor)
        batch = self._batches[number] = Batch(
            turns, deadline, header=header, commands=commands, body=pack(header, commands)
        )
        self._pace.went()
        self._send_batch(batch)

    # --- to the leader and back ----------------------------------------------------------------

    def _send_batch(self, batch: Batch) -> None:
        leader = self._leader()
        if leader is None:
            return
        if leader == self.node.id:
            if not self._submit(batch.header, batch.body):
                return
        elif not self.send(leader, _SUBMIT + batch.body):
            return
        self._sent(batch, leader)

    def _send_read(self, number: int, read: Read) -> None:
        leader = self._leader()
        if leader is None:
            return
        if leader == self.node.id:
            self.node.request(self._read_type((self.incarnation, number)))
        else:
            turns = () if read.sent else read.turns  # the leader may still be at it
            commands = [words for _, turn in turns for words in turn.commands]
            body = _ASK + _ID.pack(self.incarnation, number) + pack_commands(commands)
            if not self.send(leader, body):
                return
        self._sent(read, leader)

    def _leader(self) -> str | None:
        leader: str | None = self.node.code.leads  # type: ignore[attr-defined]  # Raft's
        return leader

    def _sent(self, waiting: Waiting, leader: str) -> None:
        waiting.sent_to, waiting.sent_at, waiting.sent = leader, self.loop.time(), True

    def _again(self, waiting: Waiting | None) -> None:
        """Let something be sent again at the next check."""
        if waiting is not None:
            waiting.sent_to = None

    def _check(self) -> None:
        """Send again what was sent to nobody, or to who leads no more, or too long ago."""
        self._checking = None
        if self._stopping:
            return
        now, leader = self.loop.time(), self._leader()
        member = is_member(self.node, self.node.id)
        down = DOWN if member else NOT_MEMBER
        for number, batch in list(self._batches.items()):
            # A node that was just removed may still get the result of what it has sent.
            if now >= batch.deadline or not (member or now < batch.sent_at + self.options.resend):
                del self._batches[number]
                self._fail(batch, UNCERTAIN if batch.sent else down)
            elif self._is_due(batch, leader, now):
                self._send_batch(batch)
        for number, read in list(self._reads.items()):
            if now >= read.deadline or not member:
                del self._reads[number]
                self._fail(read, down)
            elif read.index is None and self._is_due(read, leader, now):
                self._send_read(number, read)
        self._writing.give_up(now if member else inf, down)
        self._reading.give_up(now if member else inf, down)
        self._go_on()

    def _is_due(self, waiting: Waiting, leader: str | None, now: float) -> bool:
        if leader is None:
            return False
        return waiting.sent_to != leader or now - waiting.sent_at > self.options.resend

    def _fail(self, waiting: Waiting, error: Failure) -> None:
        for connection, turn in waiting.turns:
            connection.fail(turn, error)

    def _refused(self, body: object) -> None:
        header = _header(body)
        if header is None:
            return
        self._submissions.ended(header)
        if header.node != self.node.id:
            self.send(header.node, _REFUSED + _ID.pack(header.incarnation, header.number))
        elif header.incarnation == self.incarnation:
            self._again(self._batches.get(header.number))

    def _declined(self, query: tuple[int, int]) -> None:
        incarnation, number = query
        if incarnation == self.incarnation:
            self._again(self._reads.get(number))

    def _answered(self, query: tuple[int, int], index: int) -> None:
        incarnation, number = query
        if incarnation == self.incarnation:
            self._settle_read(number, index)

    # --- results ---------------------------------------------------------------------------------

    def _apply(self, index: int, body: object) -> None:
        batch: Batch | None = None
        header = _header(body)
        if header is not None:
            self._submissions.ended(header)
            batch = self._awaited(header)
            self._applying(index, header, body)
        commands = None if batch is None else batch.commands
        results = self.replica.apply(index, body, header, commands)
        self._changed()
        self.replica.compactor.applied(self.machine)
        # Only now, so that its clients still wait if the node has failed in the entry.
        batch = batch and self._batches.pop(batch.header.number, None)
        if self._forwarded and header is not None:
            self._return_results(header, results)
        if batch is not None:
            if results is None:  # it was of an earlier incarnation, see `_propose`
                self._writing.extendleft(batch.turns)
            else:
                self._distribute(batch, results)
        answered = self._answer_reads()
        if batch is not None or answered:
            self._go_on()

    def _awaited(self, header: Header) -> Batch | None:
        """Return the batch with that header, if it is of this node's clients."""
        batch = self._batches.get(header.number) if header.node == self.node.id else None
        return batch if batch and batch.header.incarnation == header.incarnation else None

    awaited = ("Install",)
    """The messages of the protocol that wait until the files are there that they need."""

    def prepare(self, peer: str, message: Any) -> asyncio.Future[bool] | None:
        """Get the files of a state that another node sends; see host/admission.py."""
        return self.replica.prepare(peer, message.state)

    def _damaged(self, name: str, error: ImageError) -> None:
        """Replace a snapshot that another node cannot get, or else let another voter lead."""
        compactor, node = self.replica.compactor, self.node
        if self._stopping or not compactor.needs(name):
            return  # the other node asks for a snapshot that has been replaced
        effect, code = "a new one is taken from the state in memory", cast(Any, node.code)
        others = set(voters(node)) - {node.id}
        if not compactor.renew() and others and "Transfer" in node.module.REQUESTS:
            heir = max(sorted(others), key=lambda id: code.matched.get(id, 0))
            effect = f"no new one could be taken, so {heir} is asked to lead"
            node.request(node.module.REQUESTS["Transfer"](heir))
        node.logger.error("snapshot damaged", reason=str(error), effect=effect)
        self._propose([], [], self.loop.time() + self.options.patience)
        self._go_on()

    def _restored(self, state: object) -> None:
        """Go on from a state, in place of entries; `ImageError` if it is none."""
        self.replica.restore(state)

    def _went_on(self) -> None:
        """Settle what is under way, now that the node has gone on from another state.

        A batch of this node's clients that is not in it may be sent again as before.
        """
        self._changed()
        applied = self.machine.applied
        for number, batch in list(self._batches.items()):
            incarnation = batch.header.incarnation
            if applied.has_settled(self.node.id, incarnation, number):
                del self._batches[number]
                later = incarnation < applied.latest(self.node.id)
                self._fail(batch, UNCERTAIN if later else LOST)
        self._answer_reads()
        self._go_on()

    def _settle_read(self, number: int, index: int) -> None:
        read = self._reads.get(number)
        if read is None or read.index is not None:
            return
        read.index = index
        if index <= self.machine.index:
            self._answer_read(number, read)
            self._go_on()

    def _answer_reads(self) -> bool:
        """Answer the reads that waited for what is applied now; return whether there were any."""
        due = [
            (number, read)
            for number, read in self._reads.items()
            if read.index is not None and read.index <= self.machine.index
        ]
        for number, read in due:
            self._answer_read(number, read)
        return bool(due)

    def _answer_read(self, number: int, read: Read) -> None:
        del self._reads[number]
        now = self.clock.now()
        self._count(read)
        for connection, turn in read.turns:
            connection.finish(turn, self.machine.read(turn.commands, now))

    def _return_results(self, header: Header, results: list[Any] | None) -> None:
        """Send the results of a batch to the node that has sent it here.

        If they are too large for a message, that node has them when it applies the entry itself.
        """
        maker = header.node, header.incarnation, header.number
        if maker in self._forwarded:
            del self._forwarded[maker]
            if results is not None and (replies := self.pack_replies(results)):
                self.send(header.node, _RESULTS + _ID.pack(*maker[1:]) + replies)

    def _distribute(self, waiting: Waiting, results: list[Any]) -> None:
        self._count(waiting)
        at = 0
        for connection, turn in waiting.turns:
            end = at + len(turn.commands)
            connection.finish(turn, results[at:end])
            at = end
        if isinstance(waiting, Batch):
            size = sum(turn.size for _, turn in waiting.turns)
            if size < self.options.batch_bytes:
                self._pace.answered(len(waiting.turns), len(self._writing))

    def _count(self, waiting: Waiting) -> None:
        """Count the commands of this node's own clients."""
        own = (turn for client, turn in waiting.turns if not isinstance(client, _Remote))
        counter = self._count_writes if isinstance(waiting, Batch) else self._count_reads
        counter.inc(sum(len(turn.commands) for turn in own))


def _header(body: object) -> Header | None:
    """Return the header of an entry of the log, None if it is no batch."""
    try:
        return read_header(body) if isinstance(body, bytes) else None
    except BatchError:
        return None
