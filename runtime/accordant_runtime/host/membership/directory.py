"""A node's stored directory of the cluster, and how it combines with the cluster file.

The directory records who founded the cluster. A node's identity, the handshake, the defaults of
shared constants and the owner of `zero` derive from the founders alone, so no later edit of the
file changes them. A node that the file lists and the directory does not is a joiner. Leaving a node
out of the file does not remove it, as the file may merely be old. Entries are never deleted, so
that a name cannot be used twice.
"""

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any, Final
from zlib import crc32

import msgspec
from accordant_common.files import write_atomically
from msgspec import structs

from accordant_runtime.calls import node_roles
from accordant_runtime.contract import Module, NodeId, shared_fields
from accordant_runtime.host.config import (
    NOWHERE,
    Address,
    ClusterConfig,
    NodeConfig,
    parse_address,
)
from accordant_runtime.host.raft_state import reconfigurable
from accordant_runtime.roster import fixed_roles, refusal
from accordant_runtime.storage.directory import StorageError, unusable
from accordant_runtime.wire.directory import Entry

FILE: Final = "members"
FORMAT: Final = 1
SAME_ROLES: Final = "a cluster cannot gain or lose a role"


class Directory(msgspec.Struct, frozen=True):
    """All nodes that `node` has heard of, and the settings that a joiner has to learn."""

    protocol: str
    node: NodeId
    entries: dict[NodeId, Entry]
    parameters: dict[str, int]
    shared: dict[str, Any]
    zero: dict[str, NodeId]


class _File(msgspec.Struct):
    format: int
    directory: msgspec.Raw
    checksum: int


def read_directory(data: Path) -> Directory | None:
    """Return the directory among a node's data, if it has one; `StorageError` if it is damaged."""
    path = data / FILE
    try:
        file = msgspec.json.decode(path.read_bytes(), type=_File)
        if file.format != FORMAT:
            raise StorageError(
                f"{path} has the format {file.format}; this version supports only {FORMAT}"
            )
        if file.checksum == crc32(file.directory):
            return msgspec.json.decode(file.directory, type=Directory)
    except FileNotFoundError, NotADirectoryError:
        return None
    except OSError as error:
        raise StorageError(unusable(data, error)) from None
    except msgspec.DecodeError, UnicodeDecodeError:
        pass
    raise StorageError(f"{path} is damaged; restore it from a copy")


def write_directory(data: Path, directory: Directory) -> None:
    """Store a directory atomically and durably; `StorageError` if that fails."""
    body = msgspec.json.encode(directory)
    text = msgspec.json.encode(_File(FORMAT, msgspec.Raw(body), crc32(body)))
    try:
        write_atomically(data / FILE, text, mode=0o600, name=data / f"{FILE}.new", durable=True)
    except OSError as error:
        raise StorageError(unusable(data / FILE, error)) from None


def effective(module: Module, config: ClusterConfig, data: Path, id: NodeId) -> ClusterConfig:
    """Return a cluster file as the node with this data reads it; it may raise `StorageError`."""
    stored = read_directory(data)
    if stored is None or (stored.protocol, stored.node) != (config.protocol, id):
        return config  # foreign data is refused when its store is opened
    if problem := misfit(module, config, stored):
        raise StorageError(f"{data} holds the data of another cluster or membership: {problem}")
    return combine(module, config, stored)


def misfit(module: Module, config: ClusterConfig, known: Directory) -> str | None:
    """Return why a cluster file cannot describe the cluster of a directory, if it cannot."""
    fixed, listed = fixed_roles(module), config.everyone
    for id, node in listed.items():
        entry = known.entries.get(id)
        if entry is not None and entry.role != node.role:
            return f"{id} has the role {entry.role}, not {node.role}"
        if entry is None and node.role in fixed:
            return f"the file adds {id}, but {refusal(module, node.role)}"
    roles = {node.role for node in listed.values()} if config.alone else set(node_roles(module))
    if changed := sorted({entry.role for entry in known.entries.values()} ^ roles):
        return f"only the module or only the data has the role {changed[0]}, and {SAME_ROLES}"
    for id, entry in known.entries.items():
        if entry.role in fixed and not entry.join and id not in config.nodes:
            return f"the file lacks {id}, but {refusal(module, entry.role)}"
    return None


def combine(module: Module, config: ClusterConfig, known: Directory) -> ClusterConfig:
    """Return a cluster file completed by a directory. Addresses and settings in the file win."""
    everyone = {id: replace(node, join=True) for id, node in config.everyone.items()}
    for id, entry in known.entries.items():
        node = everyone.get(id) or NodeConfig(
            id, entry.role, address_of(entry.address) or NOWHERE, address_of(entry.clients)
        )
        constants = node.constants if id in everyone else entry.constants
        everyone[id] = replace(node, join=entry.join, constants=constants)
    gone = {id for id, entry in known.entries.items() if entry.removed}
    # A file must not silence a node that may still be a voter.
    gone |= config.removed.keys() - (known.entries.keys() if reconfigurable(module) else set())
    declared = module.CLUSTER_FIELDS.keys() | shared_fields(module).keys()

    def settings(stored: Mapping[str, Any], given: Mapping[str, Any]) -> dict[str, Any]:
        return {**{name: value for name, value in stored.items() if name in declared}, **given}

    return replace(
        config,
        nodes={id: node for id, node in everyone.items() if id not in gone},
        removed={id: node for id, node in everyone.items() if id in gone},
        parameters=settings(known.parameters, config.parameters),
        shared=settings(known.shared, config.shared),
        zero=settings(known.zero, config.zero),
    )


def recorded(
    config: ClusterConfig, id: NodeId, owners: Mapping[str, NodeId], before: Directory | None
) -> Directory:
    """Return the directory to store for a config that `combine` has completed from `before`."""
    entries = {}
    for name, node in config.everyone.items():
        entry = (before.entries if before else {}).get(name) or Entry(node.role, join=node.join)
        entries[name] = structs.replace(
            entry,
            address=entry.address or text_of(node.address),
            clients=entry.clients or text_of(node.clients),
            removed=name in config.removed,
            constants={} if node.join else dict(node.constants),
        )
    parameters, shared = dict(config.parameters), dict(config.shared)
    return Directory(config.protocol, id, entries, parameters, shared, dict(owners))


def address_of(text: str) -> Address | None:
    """Return the address in an entry; `ConfigError` if it is malformed."""
    return parse_address(text, "a member's address") if text else None


def text_of(address: Address | None) -> str:
    """Return an address for an entry; empty if it is one that others cannot dial."""
    usable = address is not None and address.port and address.host not in ("0.0.0.0", "::")
    return str(address) if usable else ""
