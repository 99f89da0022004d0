"""`accordant cluster backup` and `restore`."""

import argparse
import asyncio
import json
import sys
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from accordant_common.command_line.parser import CommandError, check_text
from accordant_common.command_line.progress import progress
from accordant_common.command_line.spelling import program, respelled

from accordant_runtime.cluster.backup import (
    back_up_remotely,
    back_up_what_is_down,
    read_manifest,
    restore,
)
from accordant_runtime.cluster.command.backup_options import DIRECTORY
from accordant_runtime.cluster.command.members import administration
from accordant_runtime.cluster.control import Command, order
from accordant_runtime.cluster.errors import ClusterFailure, Unanswered
from accordant_runtime.cluster.plan import Layout, hold
from accordant_runtime.storage.directory import DirectoryInUse, DirectoryLock

_UNANSWERED: Final = 3


def run(options: argparse.Namespace) -> int:
    """Make a backup, or restore one; return the exit code. Raises `AccordantError`."""
    check_text(options)
    if options.what == "restore":
        _restore(options)
        return 0
    if options.cluster is not None and options.data != DIRECTORY:
        raise CommandError("give either --cluster or --data")
    try:
        with progress("backing up"):
            if options.cluster is None:
                _back_up_locally(options.data, options.backup)
            else:
                asyncio.run(back_up_remotely(administration(options), options.backup))
    except Unanswered as error:
        sys.stderr.write(f"{program()}: {error}; the operation may still complete\n")
        return _UNANSWERED
    except TimeoutError as error:
        sys.stderr.write(f"{program()}: no backup was made: {respelled(str(error))}\n")
        return _UNANSWERED
    if options.json:
        print(json.dumps(_fields(options.backup), indent=2))
    elif options.cluster is not None:
        manifest = read_manifest(options.backup)
        nodes = ", ".join(manifest.nodes)
        print(f"{options.backup} has the data of {nodes} up to entry {manifest.index}")
    return 0


def _back_up_locally(data: Path, target: Path) -> None:
    layout = Layout(data)
    if not layout.config.exists():
        raise ClusterFailure(f"{data} has no cluster; for a deployed one, give --cluster FILE")
    try:
        lock = DirectoryLock(data)
    except DirectoryInUse:  # by the cluster's supervisor
        order(data, Command("backup", [str(target.absolute())]))
        return
    with closing(lock):
        back_up_what_is_down(layout, target)


def _restore(options: argparse.Namespace) -> None:
    layout = Layout(options.data)
    with closing(hold(layout)), progress("restoring"):
        aside = restore(layout, options.backup)
    folder = str(aside[0].parent) if aside else None
    if options.json:
        print(json.dumps(_fields(options.backup) | {"previous_data": folder}, indent=2))
    elif folder:
        print(f"the nodes' previous data was moved to {folder}")


def _fields(backup: Path) -> dict[str, object]:
    manifest = read_manifest(backup)
    return {
        "backup": str(backup),
        "protocol": manifest.protocol,
        "time": datetime.fromtimestamp(manifest.time, UTC).isoformat(),
        "nodes": list(manifest.nodes),
        "index": manifest.index or None,
    }
