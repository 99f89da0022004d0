"""Holds a replica to its own past, so that changed code cannot give the log another meaning.

These files are stored beside the log. `digests` has the last comparison's record (audit.py), and
`outcomes` says which calls raised (outcomes.py): a replay must reproduce both. `own` is the state
itself, written when the node diverges, stops or is repaired. A repair starts from it, because
no replay can reproduce the state of a class that was not deterministic.

A node that is killed may leave calls that no record covers. So until it stops gracefully, `methods`
has the fingerprint of each method, and such a call is replayed only by the same code.
"""

from collections.abc import Callable
from contextlib import suppress
from typing import Final

import msgspec

from accordant_runtime.host.application import Node
from accordant_runtime.payloads import PayloadError
from accordant_runtime.replicated.divergence import audit
from accordant_runtime.replicated.divergence.audit import Record
from accordant_runtime.replicated.divergence.outcomes import Outcomes
from accordant_runtime.replicated.errors import ReplicaError
from accordant_runtime.replicated.log.batch import BatchError, Header, read_commands
from accordant_runtime.replicated.log.snapshot_files import ImageError
from accordant_runtime.replicated.user_objects.objects import (
    ObjectMachine,
    head_of,
    image_of,
    method_of,
    skipping,
)

Fingerprints = dict[int, dict[str, tuple[bytes, bytes]]]
"""By version and method; see `Class.fingerprint`."""

ADVICE: Final = (
    "A method is not deterministic or was changed without a new version, or a read changes the "
    "state. See `Diverging replicas` in docs/protocols/embedding.md"
)
_OLD_CODE: Final = "Repair with the previous code first, stop all nodes, and then change it"
_NOT_REPRODUCED: Final = (
    "If the class was changed, start the node with the previous code: the log is intact. Otherwise "
    "a method is not deterministic or a read changes the state, and no replay gives the same "
    "values. `repair_from` then keeps what this node stored when it last stopped gracefully, and "
    "replays the rest. See `Diverging replicas` in docs/protocols/embedding.md"
)


class Replay:
    """The past of `node`. `code` is the fingerprint of its class, `now` gives the log's time.

    While `repair_from` names another node, a difference only marks the record as diverged.
    """

    def __init__(
        self,
        node: Node,
        code: bytes,
        repair_from: str | None,
        now: Callable[[], int],
        methods: Fingerprints,
    ) -> None:
        self._node, self._code, self._started = node, code, now()
        self.repair_from = repair_from
        self.record = audit.read_record(node.directory / "digests")
        self.outcomes = Outcomes(node.directory / "outcomes")
        self.replaying = self.record.index > 0
        """Whether the record's index is yet to be reached."""
        self._before = self.record.code
        self._entry: tuple[int, int] | None = None  # the index and time of the one being applied
        self._body, self._waived = b"", False
        self._unchecked: tuple[int, int] | None = None  # first and last entry of replayed calls
        self._methods, self._killed = methods, Fingerprints()
        with suppress(FileNotFoundError, ValueError, msgspec.DecodeError):
            data = (node.directory / "methods").read_bytes()
            self._killed = msgspec.msgpack.decode(data, type=Fingerprints)
        last: int = node.code.last  # type: ignore[attr-defined]  # Raft's
        self._uncovered: range | None = range(self.record.index + 1, last + 1)
        self._pass(0)

    def _pass(self, index: int) -> None:
        """Store the fingerprints, once all entries of the last run have been replayed."""
        if self._uncovered is None or self.replaying or index + 1 < self._uncovered.stop:
            return
        self._uncovered, data = None, msgspec.msgpack.encode(self._methods)
        with suppress(OSError):  # a full disk, which is reported
            audit.write(self._node.directory / "methods", data, durable=True)

    def stopped(self, machine: ObjectMachine) -> None:
        """Store the state at a graceful stop, when the record covers all calls."""
        self.keep(machine)
        if self._uncovered is None:
            with suppress(OSError):
                (self._node.directory / "methods").unlink()

    def _check_code(self, index: int, time: int, version: int) -> None:
        """Stop at a call that no record covers, if its method has changed since it was made."""
        if index not in (self._uncovered or ()) or time >= self._started:
            return
        if self.repair_from is not None or self._waived:
            return
        with suppress(BatchError):
            for command in read_commands(self._body):
                method, running = method_of(command) or "", version or int(command[1])
                before = self._killed.get(running, {}).get(method)
                now = self._methods.get(running, {}).get(method)
                if not (before and now) or before == now:
                    continue
                if before[0] == now[0]:  # a value such as a process id differs in each run
                    self._node.logger.error(
                        "a call is replayed with other constants",
                        index=index,
                        method=method,
                        effect="if they affect the state, it differs from what callers saw",
                    )
                    del self._killed[running][method]
                else:
                    self._stop(
                        f"entry {index} of the log calls `{method}`, which was changed, and the "
                        "last run ended before it stored a digest to check the replay with. No "
                        "data is lost. Start the node with the previous code, and stop it "
                        "gracefully. A change to what a method does needs a new version"
                    )

    def own_state(self, base: int) -> bytes | None:
        """Return the snapshot to start from, if the log after `base` is not to be replayed."""
        with suppress(FileNotFoundError, ImageError):
            head = head_of(image := (self._node.directory / "own").read_bytes())
            if head.index >= base and (self.repair_from is not None or head.repaired > base):
                self.replaying &= self.record.index > head.index
                return image
        return None

    def keep(self, machine: ObjectMachine) -> None:
        """Store the state itself."""
        try:
            audit.write(self._node.directory / "own", image_of(machine), durable=True)
        except (OSError, PayloadError) as error:
            effect = "a repair from this node has to replay the log"
            self._node.logger.error("state not saved", reason=str(error), effect=effect)

    def note(self, machine: ObjectMachine) -> None:
        """Store the record of the present state; raises `PayloadError`."""
        # Until it is repaired, the state counts as the work of the previous code.
        code = (self.repair_from is not None and self._before) or self._code
        self._store(audit.record_of(machine, code))

    def _store(self, record: Record) -> None:
        self.record, data = record, msgspec.msgpack.encode(record)
        with suppress(OSError):  # a full disk, which is reported; an older record remains true
            audit.write(self._node.directory / "digests", data, durable=bool(record.diverged))

    def diverged(self, machine: ObjectMachine, reason: str) -> None:
        """Store that the other replicas contradict this one."""
        self.keep(machine)
        self._store(msgspec.structs.replace(self.record, diverged=reason))

    def repaired(self, machine: ObjectMachine) -> None:
        """Begin again with the state of a repair."""
        if self._unchecked is not None:
            first, last = self._unchecked
            reason = (
                f"no stored state or digest covers the calls in entries {first} to {last}, so "
                "their effects may differ from those that callers saw"
            )
            self._node.logger.error("the replayed state is used", reason=reason)
            self._unchecked = None
        self.keep(machine)
        self.replaying, self.repair_from = False, None
        self._store(Record())

    def begin(self, index: int, header: Header, body: bytes, machine: ObjectMachine) -> None:
        """Prepare for an entry; `ReplicaError` if the node must stop."""
        entry = self._entry = index, header.time
        self._body = body
        if entry not in self.outcomes.known and index not in machine.skip:
            self._check_code(*entry, machine.version)
        if self.repair_from == self._node.id and (
            entry in self.outcomes.known or header.time < self._started
        ):
            with suppress(BatchError):
                if any(map(method_of, read_commands(body))):
                    self._unchecked = self._unchecked[0] if self._unchecked else index, index
        if entry in self.outcomes.known and self.outcomes.known[entry] is None:
            self._killed = {}  # no later call was answered, and this one may need other code
            with suppress(BatchError):
                for method in sorted({*filter(None, map(method_of, read_commands(body)))}):
                    advice = f"if that happens again: {skipping(index, method)}"
                    self._node.logger.warning(
                        "the last run ended in this entry", index=index, advice=advice
                    )
        if self.outcomes.known.get(entry) is None:
            self.outcomes.begin(*entry)

    def check(self, machine: ObjectMachine) -> None:
        """Compare the last entry and the state with the past; `ReplicaError` if it must stop."""
        if self._entry is not None:
            entry, self._entry = self._entry, None
            before = self.outcomes.known.pop(entry, None)
            self._check_entry(machine, before)
            if before is None:
                self.outcomes.end([*machine.failed, *machine.skipped])
            else:
                self._check_code(*entry, machine.version)
        if self.replaying and machine.index >= self.record.index:
            self.replaying = False
            if (machine.index, machine.time) == (self.record.index, self.record.time):
                self._check_state(machine)
        self._pass(machine.index)

    def _check_entry(self, machine: ObjectMachine, before: frozenset[int] | None) -> None:
        index, chosen = machine.index, self.repair_from == self._node.id
        if index in machine.skip:
            calls, event = len(machine.skipped), "calls skipped by the operator"
            self._node.logger.error(event, index=index, method=machine.skip[index], calls=calls)
            self._waived |= bool(calls)
        for position, failed in machine.failed.items():
            what = f"entry {index} of the log calls `{failed.method}`, {failed.reason}"
            remedy = "Start the node with the code that wrote the log"
            if before is not None:
                if position in before:
                    continue
                what += ", but the call succeeded in the last run"
            elif not failed.fits and (failed.checked or chosen):
                remedy = "Start the node with code that takes the call"
            elif chosen and self._code_changed and machine.time < self._started:
                what += ", and may have succeeded with the previous code"
            else:
                continue
            remedy = _OLD_CODE if chosen else remedy
            self._stop(f"{what}. No data is lost. {remedy}; or {skipping(index, failed.method)}")
        if before and (now := before.difference(machine.failed, machine.skipped)):
            method = method_of(read_commands(self._body)[min(now)]) or ""
            self._stop(
                f"entry {index} of the log calls `{method}`, which succeeds, but raised or was "
                "skipped in the last run. No data is lost. Start the node with the code that wrote "
                f"the log; or {skipping(index, method)}"
            )

    @property
    def _code_changed(self) -> bool:
        return self._before not in (b"", self._code)

    def _check_state(self, machine: ObjectMachine) -> None:
        self._unchecked = None
        try:
            names = audit.replayed(machine, self.record)
        except PayloadError as error:
            self._stop(f"the state of the last run cannot be reproduced: {error}")
            return
        if not names:
            return
        reason = (
            f"the replica has diverged from its last run in `{'`, `'.join(names)}`, while it "
            f"replayed the log up to entry {machine.index}"
        )
        chosen = self.repair_from == self._node.id
        if self._waived or (chosen and not self._code_changed):
            # The operator has asked for it, or the node was killed and its state exists no more.
            self._node.logger.error("the replayed state is used", reason=reason)
        else:
            self._stop(f"{reason}. {_OLD_CODE if chosen else _NOT_REPRODUCED}")

    def _stop(self, reason: str) -> None:
        # Nothing is stored, so the node starts again with the code that it had before.
        if self.repair_from in (None, self._node.id):
            raise ReplicaError(reason)
        self.record = msgspec.structs.replace(self.record, diverged=self.record.diverged or reason)
