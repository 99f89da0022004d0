"""Tells when two clusters were restored from the same one, and so would both serve its data.

A restored cluster has a removed founder (cluster/recovery.py), whose name is `restored-`, a digest
of the cluster that the data came from, and a random part. Peers send it with their directories.
"""

import re
from collections.abc import Mapping
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from secrets import token_hex
from typing import Final

from accordant_common.files import write_atomically

from accordant_runtime.contract import NodeId
from accordant_runtime.storage.directory import StorageError
from accordant_runtime.wire.directory import Entry

FILE: Final = "other-restore"
"""Says why the node has stopped. Otherwise nodes that are restarted in turn would each serve."""
_NAME: Final = re.compile("restored-[0-9a-f]{8}-[0-9a-f]{12}")


def new_name(disks: Mapping[NodeId, str]) -> str:
    """Return the name of a cluster that is restored from the one whose founders had these disks."""
    source = sha256(repr(sorted(disks.items())).encode()).hexdigest()[:8]
    return f"restored-{source}-{token_hex(6)}"


def name_in(entries: Mapping[NodeId, Entry]) -> str:
    """Return the name of a restored cluster, or an empty text."""
    return next((id for id, e in entries.items() if not e.join and _NAME.fullmatch(id)), "")


def are_rivals(own: Mapping[NodeId, Entry], theirs: Mapping[NodeId, Entry]) -> bool:
    """Whether two directories are those of different restores of one cluster."""
    one, other = name_in(own), name_in(theirs)
    return one != other and one.rpartition("-")[0] == other.rpartition("-")[0]


def is_alone(entries: Mapping[NodeId, Entry]) -> bool:
    """Whether no node has joined the restored one."""
    return sum(bool(entry.disk) and not entry.removed for entry in entries.values()) <= 1


def stop(data: Path, own: str, peer: NodeId, other: str) -> StorageError:
    """Keep a node from starting again, and return why."""
    reason = (
        f"{peer} runs another restore of the same data ({other}; this one is {own}), so clients "
        "would see two different histories. Restore on one host only. Stop all nodes, choose the "
        f"restore to keep, and delete the file `{FILE}` in the data of its nodes. On the other "
        "hosts, move the data aside, with any writes since the restore, and start with --join"
    )
    with suppress(OSError):  # it stops all the same
        write_atomically(data / FILE, reason.encode(), mode=0o600, durable=True)
    return StorageError(reason)


def check(data: Path) -> None:
    """Raise `StorageError` if the node has met another restore."""
    with suppress(FileNotFoundError):
        raise StorageError(f"{data / FILE}: {(data / FILE).read_text('utf-8', 'replace')}")
