"""A node without a given name and without a data directory.

Each start is a new node with a random name. Its role needs no cluster file, so the argument of
without_cluster.py covers it: to the model, a process that has ended is a node that has crashed and
takes no more steps. That is why the role must be allowed to crash. It must have no durable variable
either, since nobody would ever read that again.
"""

import os
from collections.abc import Mapping
from secrets import token_hex

from accordant_runtime.contract import Module, NodeId, pausing
from accordant_runtime.host.config import ClusterConfig, ConfigError
from accordant_runtime.host.restarts import volatile_variables


def new_name() -> NodeId:
    """Return a name that no other node has had, with the process id for operators."""
    return f"pid{os.getpid()}-{token_hex(12)}"


def check_role(module: Module, config: ClusterConfig, id: NodeId) -> None:
    """Raise `ConfigError` unless the node of `alone` can run without a data directory."""
    role = config.nodes[id].role
    if reason := _why_data(module, config, id, role):
        raise ConfigError(
            f"a {role} needs a name and a data directory, since {reason}. Give `start` both `node` "
            "and `data`, or the command both --id and --data"
        )


def _why_data(module: Module, config: ClusterConfig, id: NodeId, role: str) -> str | None:
    if not config.alone:
        return "it has a cluster file"
    if role in module.NEVER_CRASHES or role in pausing(module):
        return "the spec does not let it lose its state"
    constants: Mapping[str, object] = config.constants(module, id)
    volatile = volatile_variables(module, config.cluster(module), id, role, constants)
    for variable, attribute in module.ROLES[role].VARIABLES.items():
        if variable not in volatile and constants.keys().isdisjoint((variable, attribute)):
            return f"its variable `{variable}` is durable"
    return None
