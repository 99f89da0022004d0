"""Detects replicas that diverge, by comparing digests of their attributes at the same index.

A replica is compared with the voters at each `CHECK` entry. If one disagrees, the replica stays
only if a majority agrees with it. It is also compared with its own past: it stores its last
digests, and must reach the same state when it replays the log, which it may do with changed code.
"""

from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from typing import Final

import msgspec
from accordant_common.files import write_atomically

from accordant_runtime.payloads import PayloadError, encode, name_of
from accordant_runtime.replicated.divergence.state_watch import survey
from accordant_runtime.replicated.errors import encoding
from accordant_runtime.replicated.user_objects import encoding as state
from accordant_runtime.replicated.user_objects.objects import ObjectMachine
from accordant_runtime.replicated.user_objects.shapes import ATOMS, STANDARD

type Digests = dict[str, tuple[bytes, bool]]
"""By attribute: the digest of its value, and whether `__init__` creates it."""

GRACE: Final = 3.0
"""Seconds for which a replica that was contradicted waits for a majority to agree with it."""
_KEPT: Final = 16


class Record(msgspec.Struct):
    """A replica's digests after an entry, which `index` and the log's `time` identify."""

    index: int = 0
    time: int = 0
    digests: Digests = {}
    diverged: str = ""  # why the replica was stopped
    changed: dict[str, bool] = {}  # see `Class.changed`
    code: bytes = b""  # the fingerprint of the class; empty if the digests are those of payloads
    defaults: dict[str, bytes] = {}  # by `Class.field`: digests of those that `digests` leave out


def record_of(machine: ObjectMachine, code: bytes) -> Record:
    """Return the record of an object; `PayloadError` if it cannot be encoded."""
    class_ = machine.class_
    omitted: state.Omitted = {}
    with encoding():
        saved = class_.save(machine.instance, comparing=True, omitted=omitted)
    defaults = {}
    for (kind, name), one in omitted.items():
        with suppress(PayloadError):  # such a state is reported when a snapshot is taken
            defaults[f"{name_of(kind)}.{name}"] = _digest(state.save({"": one}, comparing=True)[""])
    digests = {name: (_digest(one), name in class_.initial) for name, one in saved.items()}
    changed = class_.changed(saved, comparing=True)
    return Record(machine.index, machine.time, digests, "", changed, code, defaults)


def _digest(data: bytes) -> bytes:
    return sha256(data).digest()[:16]


def replayed(machine: ObjectMachine, record: Record) -> list[str]:
    """Return the attributes in which an object differs from its record of the same index.

    Raises `PayloadError` if it cannot be encoded, or if its class ignores recorded data.
    """
    class_ = machine.class_
    class_.check_takes(record.changed)
    now = record_of(machine, b"")
    found = now.digests
    if not record.code:  # such digests can be reproduced for trees of standard types only
        attributes = class_.attributes(machine.instance)
        trees = survey(attributes.values()).is_tree
        for name in attributes.keys() & record.digests.keys():
            found[name] = record.digests[name]
            with suppress(PayloadError):
                if (trees or type(attributes[name]) in ATOMS) and _is_built_in(attributes[name]):
                    found[name] = _digest(encode(attributes[name], keep_order=True)), True
    gone = class_.dropped - class_.declared
    fields = sorted(
        name for name, one in now.defaults.items() if record.defaults.get(name, one) != one
    )
    return [name for name in differences(record.digests, found) if name not in gone] + fields


def _is_built_in(value: object) -> bool:
    return survey([value]).kinds <= STANDARD.keys()  # payloads refuse those of `collections`


def differences(one: Digests, other: Digests) -> list[str]:
    """Return the attributes that differ, except those that only one side's `__init__` creates."""
    changed = [name for name in one.keys() & other.keys() if one[name][0] != other[name][0]]
    either = one | other
    return sorted(changed + [name for name in one.keys() ^ other.keys() if not either[name][1]])


def read_record(path: Path) -> Record:
    """Return the stored record. It is not synced, so a power failure may have left none."""
    try:
        return msgspec.msgpack.decode(path.read_bytes(), type=Record)
    except FileNotFoundError, ValueError, msgspec.DecodeError:
        return Record()


def write(path: Path, data: bytes, *, durable: bool) -> None:
    """Replace a file in the service's directory; raises `OSError`."""
    path.parent.mkdir(mode=0o700, exist_ok=True)
    write_atomically(path, data, mode=0o600, name=path.with_suffix(".new"), durable=durable)


class Audit:
    """The recent digests of all replicas, as node `id` knows them; `clock` counts seconds."""

    def __init__(self, id: str, clock: Callable[[], float]) -> None:
        self._id = id
        self._clock = clock
        self._known: dict[str, dict[int, Digests]] = {}
        self._disputed: dict[int, float] = {}  # by index, since when

    def add(self, node: str, index: int, found: Digests) -> None:
        """Note a replica's digests."""
        known = self._known.setdefault(node, {})
        known[index] = found
        if len(known) > _KEPT:
            del known[min(known)]

    def clear(self) -> None:
        """Forget this replica's digests: its state was replaced."""
        self._known.pop(self._id, None)
        self._disputed.clear()

    def verdict(self, voters: Collection[str]) -> str | None:
        """Return why this replica must stop, if it must."""
        own = self._known.get(self._id, {})
        self._disputed = {index: at for index, at in self._disputed.items() if index in own}
        for index in sorted(own, reverse=True):
            heard = {
                id: differences(own[index], self._known[id][index])
                for id in voters
                if index in self._known.get(id, ())
            }
            against: Mapping[str, list[str]] = {id: names for id, names in heard.items() if names}
            if 2 * (len(heard) - len(against)) > len(voters):
                return None  # which settles earlier disputes too
            if against:
                waited = self._clock() - self._disputed.setdefault(index, self._clock())
                if 2 * len(against) >= len(voters) or waited >= GRACE:
                    names = sorted({f"`{name}`" for found in against.values() for name in found})
                    return (
                        f"the replica has diverged from {', '.join(sorted(against))} in "
                        f"{', '.join(names)}, at entry {index} or before"
                    )
        return None
