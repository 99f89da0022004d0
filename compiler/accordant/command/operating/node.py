"""`accordant node`: the runtime's command, with the compiler's check of unproved upgrades."""

import argparse
from collections.abc import Mapping

from accordant_runtime.contract import Module, NodeId
from accordant_runtime.host.upgrades.data import Preview
from accordant_runtime.node_command import run as node

from accordant.errors import UsageError
lazy from accordant.pipeline.audit import StoredStateCheck


def run(options: argparse.Namespace) -> int:
    """Run a node until it is stopped; return 0, or 1 if it has failed."""

    def check(module: Module, nodes: Mapping[NodeId, Preview]) -> str:
        accepted = options.accept_violation or ()
        return StoredStateCheck(module, options.module, options.spec, accepted)(nodes)

    try:
        return node.run(options, check if options.unproved_upgrade else None)
    except node.INPUT_ERRORS as error:
        raise UsageError(str(error)) from None
