"""Clusters of hosts in this process, on free ports of the loopback."""

import socket
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from random import Random
from typing import Any

from accordant_runtime.calls import services
from accordant_runtime.codec import Codec
from accordant_runtime.contract import Module, NodeId
from accordant_runtime.host.application import Application
from accordant_runtime.host.config import Address, ClusterConfig, NodeConfig, TlsFiles
from accordant_runtime.host.host import DEFAULT_OPTIONS, Host, Options
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.membership import by_role, make_cluster, nodes, parameters
from accordant_runtime.random_values import Pool, drawer
from accordant_runtime.shared import encode_shared
from accordant_runtime.types import Types

from benchmarks.ports import free_port


def bound() -> socket.socket:
    """Return a socket that is bound to a free port."""
    listener = socket.socket()
    listener.bind(("127.0.0.1", free_port()))
    return listener


def configure(
    module: Module, sizes: Mapping[str, int], tls: TlsFiles | None = None
) -> tuple[ClusterConfig, dict[NodeId, socket.socket]]:
    """Return the config of a cluster, and the bound sockets of its nodes. Constants are random."""
    cluster = make_cluster(module, sizes)
    members = {id: r for id, r in nodes(module, cluster).items() if r not in services(module)}
    types, codec, random = Types(module), Codec(module), Random(0)
    sockets = {id: bound() for id in members}
    configs = {}
    for id, role in members.items():
        constants = {
            name: codec.encode(drawer(shape, by_role(module, cluster), Pool())(random))
            for name, shape in types.constants(module.ROLES[role]).items()
        }
        address = Address("127.0.0.1", sockets[id].getsockname()[1])
        configs[id] = NodeConfig(id, role, address, constants=constants)
    shared = encode_shared(module, cluster)
    return (
        ClusterConfig(module.PROTOCOL, configs, parameters(module, cluster), tls, shared=shared),
        sockets,
    )


@asynccontextmanager
async def running(
    module: Module,
    sizes: Mapping[str, int],
    directory: Path,
    application: Callable[[NodeId], Application | None] = lambda _: None,
    *,
    options: Callable[[NodeId], Options] = lambda _: DEFAULT_OPTIONS,
    tls: TlsFiles | None = None,
    **more: Any,
) -> AsyncIterator[dict[NodeId, Host]]:
    """Run a cluster; yields its hosts."""
    config, sockets = configure(module, sizes, tls)
    async with AsyncExitStack() as stack:
        hosts = {}
        for id in config.nodes:
            host = Host(
                module,
                id,
                config,
                directory / id,
                application(id),
                options=options(id),
                listener=sockets[id],
                logger=node_logger(id, "warning"),
                **more,
            )
            hosts[id] = await stack.enter_async_context(host)
        yield hosts
