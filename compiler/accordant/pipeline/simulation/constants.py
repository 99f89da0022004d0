"""The constants of a cluster's nodes, read from a file."""

from collections.abc import Mapping
from pathlib import Path

from accordant_runtime.codec import CodecError, Json
from accordant_runtime.contract import Module, NodeId, shared_fields
from accordant_runtime.host.config import (
    ConfigError,
    constants_by_node,
    decode_constants,
    read_constants,
)
from accordant_runtime.membership import ClusterError, make_cluster, nodes
from accordant_runtime.shared import SHARED, decode_shared


def constants_of(
    module: Module, sizes: Mapping[str, int], path: Path | None
) -> dict[NodeId, dict[str, Json]]:
    """Return the constants that a file gives to nodes; `ConfigError` if one is wrong.

    The shared constants of its table `[constants]` are under the key `SHARED`.
    """
    if path is None:
        return {}
    roles = nodes(module, make_cluster(module, sizes))
    read = read_constants(path)
    shared = read.pop("constants", {}) if shared_fields(module) else {}
    try:
        make_cluster(module, sizes, decode_shared(module, shared, complete=False))
        given = constants_by_node(module, roles, read)
        for id, values in given.items():
            decode_constants(module, roles, id, values, complete=False)
    except (ClusterError, CodecError, ConfigError) as error:
        raise ConfigError(f"{path}: {error}") from None
    return given | ({SHARED: shared} if shared else {})
