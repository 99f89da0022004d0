"""The directory of a local cluster, its addresses, and its cluster files.

    lock                    held by the process whose cluster is up
    cluster.toml            where each node really listens, for you and for clients
    control.sock            where the running cluster takes orders
    certs/                  with TLS: the authority, the nodes', and a client's certificate
    nodes/s1/               what belongs to a node:
        cluster.toml            the cluster as it sees it: its peers' addresses are those of links
        data/                   what it has made durable
        log                     what it wrote to standard output and error
    traces/s1.trace         its steps
    traces/Table.state      the final state of a service
    Commit.Table.db         a service without a URL of its own

Addresses are kept from one run to the next as long as nobody else has taken them.
"""

import random
import shutil
import socket
from collections import Counter
from collections.abc import Iterable, Mapping
from contextlib import ExitStack, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from accordant_common.files import write_atomically

from accordant_runtime.calls import node_roles, without_roles
from accordant_runtime.cluster.errors import ClusterFailure, unknown_node
from accordant_runtime.cluster.services import absolute, urls
from accordant_runtime.contract import Module, NodeId
from accordant_runtime.host.config import (
    Address,
    ClusterConfig,
    ConfigError,
    NodeConfig,
    TlsFiles,
    constants_by_node,
    dump_config,
    read_config,
    shared_data,
    shared_values,
)
from accordant_runtime.host.creation import create_data, is_created
from accordant_runtime.host.membership.directory import read_directory
from accordant_runtime.membership import ClusterError, make_cluster, nodes, parameters
from accordant_runtime.shared import encode_shared
from accordant_runtime.storage.counter_file import read_count
from accordant_runtime.storage.directory import (
    DirectoryInUse,
    DirectoryLock,
    StorageError,
    unusable,
)
from accordant_runtime.storage.store import BEGINNING, COMMITS
from accordant_runtime.types import by_spec_name
lazy from accordant_runtime.host.security import certificates

HOST = "127.0.0.1"
_LOWEST, _HIGHEST = 12_000, 32_000
_TRIES = 100
ADMIN = "admin"
CLIENT = "client"
"""The name of the client that has a certificate."""


class Layout:
    """Where things are in a cluster's directory."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.config = directory / "cluster.toml"
        self.certificates = directory / "certs"

    def node(self, id: NodeId) -> Path:
        """Return the directory of a node; it is made if there is none."""
        path = self.directory / "nodes" / id
        path.mkdir(mode=0o700, parents=True, exist_ok=True)
        return path

    def data(self, id: NodeId) -> Path:
        """Return where a node's data is: its directory may be a link to another disk."""
        return (self.node(id) / "data").resolve()

    def trace(self, id: NodeId) -> Path:
        """Return the path of a node's trace."""
        path = self.directory / "traces"
        path.mkdir(mode=0o700, exist_ok=True)
        return path / f"{id}.trace"


def member(config: ClusterConfig, name: str) -> NodeId:
    """Return the node that a name or a number, from 1, means; `ClusterFailure` if none."""
    if name in config.nodes:
        return name
    if name.isdecimal() and 0 < int(name) <= len(config.nodes):
        return tuple(config.nodes)[int(name) - 1]
    raise unknown_node(name, config.nodes)


def hold(layout: Layout) -> DirectoryLock:
    """Take the directory for one cluster; it is made if there is none.

    Whoever changed the cluster files of a cluster that is up would cut off each of its nodes that
    is started again. Raises `ClusterFailure` if another one has the directory.
    """
    try:
        return DirectoryLock(layout.directory)
    except DirectoryInUse as error:
        raise ClusterFailure(
            f"{error}: a cluster is up already; "
            f"`accordant cluster down --data {layout.directory}` ends it"
        ) from None
    except StorageError as error:
        raise ClusterFailure(str(error)) from None


def sizes(module: Module, asked: int | Mapping[str, int]) -> dict[str, int]:
    """Return the number of nodes of each role: a number alone is for all that may have several."""
    if isinstance(asked, int):
        return {role: asked for role in module.ROLES if role not in module.SINGLE}
    return dict(asked)


def configure(
    module: Module,
    asked: int | Mapping[str, int],
    layout: Layout,
    *,
    tls: bool,
    constants: Mapping[str, Mapping[str, object]],
    shared: Mapping[str, object] | None = None,
    reserved: ExitStack | None = None,
    services: Mapping[str, object] | None = None,
) -> ClusterConfig:
    """Write `cluster.toml`, and the certificates that are missing; return the config.

    The caller holds the directory. For a new cluster, the nodes' data is created as well.
    Constants and URLs that are not given are those that `cluster.toml` has. Other local clusters
    avoid its ports until `reserved` is closed.
    Raises `ClusterFailure` if the cluster cannot be as asked for, or the directory has another.
    """
    if not node_roles(module):
        raise ClusterFailure(without_roles(module))
    try:
        cluster = make_cluster(module, sizes(module, asked))
        everyone = nodes(module, cluster)
        members = {id: role for id, role in everyone.items() if role in node_roles(module)}
        constants = {id: c for id, c in constants.items() if c or id not in everyone}
        fixed = parameters(module, cluster)
        old = read_config(layout.config) if layout.config.exists() else None
        if old is not None:
            roles = {node.id: node.role for node in old.nodes.values()}
            founders = {node.id: node.role for node in old.founders.values()}
            fits = founders == members or Counter(roles.values()) == Counter(members.values())
            if old.protocol != module.PROTOCOL or not fits:
                raise ClusterFailure(
                    f"{layout.directory} has a cluster of {old.protocol} with the nodes "
                    f"{', '.join(roles)}; use another directory"
                )
            if old.parameters != fixed:
                values = ", ".join(f"{name}={value}" for name, value in old.parameters.items())
                raise ClusterFailure(
                    f"{layout.directory} has a cluster whose parameters are {values or 'none'}; "
                    "use another directory"
                )
            _check_generated(layout, old)
            old = _without_removed(layout, old)
            members = {id: role for id, role in roles.items() if id in old.nodes}
        _check_room(layout, members)
        given = constants_by_node(module, members, constants)
        if old is not None:
            given = {
                id: _kept(
                    layout, id, by_spec_name(module.ROLES[role], old.nodes[id].constants), new
                )
                for (id, role), new in zip(members.items(), given.values(), strict=True)
            }
        addresses = _addresses(members, old, reserved)
        configs = {
            id: NodeConfig(
                id,
                role,
                *addresses[id],
                constants={name: v for name, v in given[id].items() if v is not None},
                join=old is not None and old.nodes[id].join,
            )
            for id, role in members.items()
        }
        files = _certificates(layout, members) if tls else None
        config = ClusterConfig(
            module.PROTOCOL,
            configs,
            fixed,
            files,
            require_init=old is None or old.require_init,
            shared=_shared(module, asked, layout, old, shared or {}),
            removed={} if old is None else old.removed,
            services=urls(module, old, services or {}),
        )
        for id in members:
            config.constants(module, id)  # a mistake is told here, not in the log of a node
        config.cluster(module)
        if old is None:
            _create(module, layout, config)
        write_config(layout.config, config, durable=False)
    except (ClusterError, ConfigError, StorageError) as error:
        raise ClusterFailure(str(error)) from None
    except OSError as error:
        raise ClusterFailure(unusable(layout.directory, error)) from None
    return config


def _without_removed(layout: Layout, config: ClusterConfig) -> ClusterConfig:
    """Return a config in which the nodes are removed that any node has stored as removed."""
    stored = filter(None, (read_directory(layout.data(id)) for id in config.nodes))
    gone = {id for directory in stored for id, entry in directory.entries.items() if entry.removed}
    nodes = {id: node for id, node in config.nodes.items() if id not in gone}
    removed = {id: node for id, node in config.everyone.items() if id not in nodes}
    return replace(config, nodes=nodes, removed=removed)


def new_node(
    module: Module,
    layout: Layout,
    config: ClusterConfig,
    id: NodeId,
    role: str,
    constants: Mapping[str, object],
    reserved: ExitStack | None = None,
) -> ClusterConfig:
    """Create a joiner's data and certificate, and return the config that has it."""
    roles = {node.id: node.role for node in config.everyone.values()} | {id: role}
    given = constants_by_node(module, roles, {id: constants})[id]
    with ExitStack() as stack:
        first, second, third = (_free(stack, None, reserved or stack) for _ in range(3))
    given = {name: value for name, value in given.items() if value is not None}
    node = NodeConfig(id, role, first, second, third, given, join=True)
    config = replace(config, nodes={**config.nodes, id: node})
    config.constants(module, id)
    _check_room(layout, [id])
    if config.tls is not None:
        _certificates(layout, [id])
    if not is_created(layout.data(id)):
        create_data(module, id, config, layout.data(id))
    return config


def cluster_with(
    module: Module, asked: int | Mapping[str, int], shared: Mapping[str, object]
) -> Any:
    """Return the module's `Cluster` with these shared constants, and defaults for the others.

    Raises `ClusterError` and `ConfigError`.
    """
    cluster = make_cluster(module, sizes(module, asked))
    if not shared:
        return cluster
    data = shared_data(module, shared)
    values = shared_values(module, nodes(module, cluster), data, complete=False)
    values |= {name: None for name in shared if name not in data}
    return make_cluster(module, sizes(module, asked), values)


def _shared(
    module: Module,
    asked: int | Mapping[str, int],
    layout: Layout,
    old: ClusterConfig | None,
    given: Mapping[str, object],
) -> Mapping[str, Any]:
    """Return the table of shared constants; an existing cluster keeps its own."""
    new = encode_shared(module, cluster_with(module, asked, given))
    if old is None:
        return {name: value for name, value in new.items() if value is not None}
    kept = encode_shared(module, old.cluster(module)) if given else {}
    for name in given:
        if new[name] != kept[name]:
            raise ClusterFailure(
                f"{layout.directory} has a cluster in which the shared constant `{name}` is "
                f"{'none' if kept[name] is None else repr(kept[name]):.80}; use another directory"
            )
    return old.shared


def _check_generated(layout: Layout, old: ClusterConfig) -> None:
    """Raise `ClusterFailure` if the cluster file, which every start rewrites, is a user's own."""
    has_run = any((layout.directory / "nodes" / id).is_dir() for id in old.nodes)
    if not has_run and layout.config.read_bytes() != dump_config(old).encode():
        raise ClusterFailure(
            f"{layout.config} was not generated for a local cluster and would be overwritten; use "
            "another directory, or start its nodes with `accordant node`"
        )


def _create(module: Module, layout: Layout, config: ClusterConfig) -> None:
    """Create the data of a new cluster, or finish a creation that was interrupted.

    If any node has committed something, the cluster is not new and has only lost its file.
    """
    if any(read_count(layout.data(id) / COMMITS) for id in config.nodes):
        return
    for id in config.nodes:
        if not is_created(layout.data(id)):
            create_data(module, id, config, layout.data(id))


def _check_room(layout: Layout, members: Iterable[NodeId]) -> None:
    """Raise `ClusterFailure` if nodes that are new have no room to begin; others need none."""
    new = [id for id in members if not (layout.node(id) / "data").exists()]
    if shutil.disk_usage(layout.directory).free < len(new) * BEGINNING:
        raise ClusterFailure(
            f"the disk of {layout.directory} is full: {len(new)} new nodes need "
            f"{len(new) * BEGINNING // 1_000_000} MB there. Free some space, or use another "
            "directory"
        )


def _kept(
    layout: Layout, id: NodeId, constants: Mapping[str, Any], given: Mapping[str, Any]
) -> dict[str, Any]:
    """Return a node's constants: those that it has, of which none may be another now."""
    for name, value in given.items():
        old = constants.get(name)
        if value != old:
            raise ClusterFailure(
                f"{layout.directory} has a cluster in which the constant `{name}` of {id} is "
                f"{'none' if old is None else repr(old):.80}; use another directory"
            )
    return dict(constants)


def write_view(
    layout: Layout, config: ClusterConfig, id: NodeId, links: Mapping[NodeId, Address]
) -> Path:
    """Write the cluster file of one node, which reaches the nodes of `links` there."""
    seen = {
        peer: replace(node, address=links.get(peer, node.address))
        for peer, node in config.nodes.items()
    }
    path = layout.node(id) / "cluster.toml"
    write_config(
        path,
        replace(config, nodes=seen, services=absolute(config.services, layout.directory)),
        durable=False,
    )
    return path


def write_config(path: Path, config: ClusterConfig, *, durable: bool = True) -> None:
    """Replace a cluster file. One with URLs, which may have passwords, is for its owner alone."""
    draft, mode = path.with_suffix(".accordant-partial"), 0o600 if config.services else 0o666
    write_atomically(path, dump_config(config).encode(), mode=mode, name=draft, durable=durable)


def _addresses(
    members: Iterable[NodeId], old: ClusterConfig | None, reserved: ExitStack | None
) -> dict[NodeId, tuple[Address, Address, Address]]:
    """Return three addresses a node: for peers, for clients, for metrics."""
    found: dict[NodeId, tuple[Address, Address, Address]] = {}
    with ExitStack() as stack:
        for id in members:
            before: Any = None if old is None else old.nodes[id]
            wanted = (
                [None] * 3 if before is None else [before.address, before.clients, before.metrics]
            )
            first, second, third = (_free(stack, one, reserved or stack) for one in wanted)
            found[id] = (first, second, third)
    return found


def _free(stack: ExitStack, wanted: Address | None, reserved: ExitStack) -> Address:
    """Return an address that nobody uses, `wanted` if possible; it is kept until `stack` ends.

    New ones lie outside the range from which the system takes ports for outgoing connections. So
    none of these takes the port of a node while that is down. Nor does another local cluster: until
    `reserved` ends, the UDP port of the same number is bound as a mark, which leaves TCP free.
    """
    tries = (random.randrange(_LOWEST, _HIGHEST) for _ in range(_TRIES))
    for port in tries if wanted is None else (wanted.port, *tries):
        taken = stack.enter_context(socket.socket())
        if wanted is not None and port == wanted.port:
            # As the node binds it: earlier connections to it may not be forgotten yet. For a new
            # port that would not do: two sockets may have one as long as neither listens.
            taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        with suppress(OSError):
            taken.bind((HOST, port))
            reserved.enter_context(socket.socket(type=socket.SOCK_DGRAM)).bind((HOST, port))
            return Address(HOST, port)
    raise ClusterFailure("there is no free port on the loopback")


def _certificates(layout: Layout, members: Iterable[NodeId]) -> TlsFiles:
    """Return the files of certificates; those that are missing are made."""
    directory = layout.certificates.resolve()
    files = TlsFiles(directory / "ca.pem", directory)
    try:
        if not files.ca.exists():
            certificates.make_authority(directory)
        for id in members:
            if not files.certificate(id).exists():
                certificates.make_node(directory, id)
        if not files.certificate(CLIENT).exists():
            certificates.make_client(directory, CLIENT)
        if not files.certificate(ADMIN).exists():
            certificates.make_admin(directory, ADMIN)
    except certificates.CertificateError as error:
        raise ClusterFailure(str(error)) from None
    return files
