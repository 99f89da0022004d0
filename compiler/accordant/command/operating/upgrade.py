"""`accordant cluster upgrade` and `rollback`, for a cluster that is up or down."""

import argparse
from contextlib import closing
from pathlib import Path
from typing import Any

import msgspec
from accordant_common.errors import AccordantError
from accordant_runtime.cluster.cluster import Cluster
from accordant_runtime.cluster.control import Command, order
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.plan import Layout
from accordant_runtime.cluster.upgrade_data import (
    UpgradeOptions,
    refusing,
    roll_back_what_is_down,
    upgrade_what_is_down,
)
from accordant_runtime.codec import Codec, CodecError
from accordant_runtime.contract import shared_fields
from accordant_runtime.host.config import read_constants
from accordant_runtime.load import load
from accordant_runtime.storage.directory import DirectoryInUse, DirectoryLock

from accordant.options.kinds import sizes_of
lazy from accordant.pipeline.audit import StoredStateCheck


class Order(msgspec.Struct, frozen=True):
    """The command line, as it is sent to a cluster that is up. Paths are absolute."""

    module: str
    unproved: bool
    constants: str | None = None
    parameters: dict[str, int] = {}
    answers: dict[str, Any] = {}
    spec: str | None = None
    accepted: list[str] = []


def run(options: argparse.Namespace, answers: dict[str, Any]) -> list[str]:
    """Upgrade or roll back a cluster and return the report; it may raise `ClusterFailure`."""
    layout = Layout(options.data)
    if not layout.config.exists():
        raise ClusterFailure(f"{options.data} has no cluster")
    asked = Order(str(options.module.absolute()), options.unproved_upgrade)
    if options.what == "upgrade":
        asked = msgspec.structs.replace(
            asked,
            constants=options.constants and str(options.constants.absolute()),
            parameters=dict(sizes_of("--parameters", options.parameters))
            if options.parameters
            else {},
            answers=answers,
            spec=options.spec and str(options.spec.absolute()),
            accepted=options.accept_violation or [],
        )
    with refusing(layout):
        module = load(options.module)
        try:
            lock = DirectoryLock(options.data)
        except DirectoryInUse:
            command = Command(options.what, [msgspec.json.encode(asked).decode()])
            return list(order(options.data, command))
        with closing(lock):
            if options.what == "upgrade":
                return upgrade_what_is_down(layout, module, _options(asked))
            if options.newer is None:
                raise ClusterFailure(
                    "the cluster is down: name the module that converts its data with --from NEW"
                )
            return roll_back_what_is_down(layout, load(options.newer), module, asked.unproved)


async def serve(cluster: Cluster, command: Command) -> list[str]:
    """Carry out in the cluster's own process what `run` has sent."""
    (text,) = command.nodes
    asked = msgspec.json.decode(text, type=Order)
    if command.do == "rollback":
        return await cluster.roll_back(asked.module, unproved=asked.unproved)
    try:
        return await cluster.upgrade(asked.module, _options(asked))
    except AccordantError as error:  # also of the compiler, which the check runs
        raise ClusterFailure(str(error)) from None


def _options(asked: Order) -> UpgradeOptions:
    module, check = load(asked.module), None
    constants = {} if asked.constants is None else read_constants(Path(asked.constants))
    shared = constants.pop("constants", {}) if shared_fields(module) else {}
    try:
        answers = dict(Codec(module).decode_answers(asked.answers))
    except CodecError as error:
        raise ClusterFailure(str(error)) from None
    if asked.unproved:
        spec = None if asked.spec is None else Path(asked.spec)
        check = StoredStateCheck(module, Path(asked.module), spec, asked.accepted)
    return UpgradeOptions(constants, shared, asked.parameters, answers, asked.unproved, check)
