"""Holds a replica to its own past, so that changed code cannot give the log another meaning.

Three things are stored beside the log. `digests` has the last comparison's record (audit.py), and
`outcomes` says which calls raised (outcomes.py): a replay must reproduce both. `own` is the state
itself, written when the node diverges, stops or is repaired. A repair starts from it, because
no replay can reproduce the state of a class that was not deterministic.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Final

import msgspec

from accordant_runtime.host.application import Node
from accordant_runtime.payloads import PayloadError
from accordant_runtime.replicated import audit
from accordant_runtime.replicated.audit import Record
from accordant_runtime.replicated.batch import BatchError, Header, read_commands
from accordant_runtime.replicated.errors import ReplicaError
from accordant_runtime.replicated.objects import (
    ObjectMachine,
    head_of,
    image_of,
    method_of,
    skipping,
)
from accordant_runtime.replicated.outcomes import Outcomes
from accordant_runtime.replicated.snapshot_files import ImageError

ADVICE: Final = (
    "A method is not deterministic or was changed without a new version, or a read changes the "
    "state. See `Diverging replicas` in docs/embedding.md"
)
_OLD_CODE: Final = "Repair with the previous code first, stop all nodes, and then change it"
_NOT_REPRODUCED: Final = (
    "If the class was changed, start the node with the previous code: the log is intact. Otherwise "
    "a method is not deterministic or a read changes the state, and no replay gives the same "
    "values. `repair_from` then keeps what this node stored when it last stopped gracefully, and "
    "replays the rest. See `Diverging replicas` in docs/embedding.md"
)


class Replay:
    """The past of `node`. `code` is the fingerprint of its class, `now` gives the log's time.

    While `repair_from` names another node, a difference only marks the record as diverged.
    """

    def __init__(
        self, node: Node, code: bytes, repair_from: str | None, now: Callable[[], int]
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

    def begin(self, index: int, header: Header, body: bytes) -> None:
        """Prepare for an entry."""
        entry = self._entry = index, header.time
        self._body = body
        if self.repair_from == self._node.id and (
            entry in self.outcomes.known or header.time < self._started
        ):
            with suppress(BatchError):
                if any(map(method_of, read_commands(body))):
                    self._unchecked = self._unchecked[0] if self._unchecked else index, index
        if entry in self.outcomes.known and self.outcomes.known[entry] is None:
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
        if self.replaying and machine.index >= self.record.index:
            self.replaying = False
            if (machine.index, machine.time) == (self.record.index, self.record.time):
                self._check_state(machine)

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
