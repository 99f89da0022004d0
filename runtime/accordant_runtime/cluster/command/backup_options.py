"""The options of `accordant cluster backup` and `restore`."""

import argparse
from pathlib import Path
from typing import Final

from accordant_common.command_line.parser import Parser

from accordant_runtime.cluster.command.members_options import administration_options

DIRECTORY: Final = Path(".accordant", "cluster")
"""Where a cluster keeps its data, if it is not told where."""


def add_options(parser: Parser) -> None:
    """Give the runtime's `cluster` its description and its subcommands."""
    parser.description = (
        "Back up a cluster, or restore one. The other subcommands, which run a local cluster, "
        "need the complete package, `accordant`."
    )
    add_backup_commands(parser.add_subparsers(required=True, metavar="WHAT", dest="what"))


def add_backup_commands[P: Parser](kinds: argparse._SubParsersAction[P]) -> None:
    """Add `backup` and `restore` to the subcommands of `cluster`."""
    backup = kinds.add_parser(
        "backup",
        help="take a consistent snapshot of all nodes",
        description=(
            "Copy a consistent snapshot of all nodes to a new directory. The cluster may be "
            "running or stopped. With --cluster, back up a running Raft cluster over the network "
            "instead. Restore such a backup with `accordant node --restore`."
        ),
    )
    data_option(backup)
    backup.file("--cluster", "the cluster file of a deployed Raft cluster, in place of --data")
    administration_options(backup)
    backup.add_argument("backup", type=Path, metavar="BACKUP", help="the directory to create")
    restore = kinds.add_parser(
        "restore",
        help="restore all nodes of a stopped cluster from a backup",
        description=(
            "Restore all nodes of a stopped cluster from a backup. Their previous data is moved "
            "aside. Start the cluster with `up` afterwards."
        ),
    )
    data_option(restore)
    restore.add_argument(
        "backup", type=Path, metavar="BACKUP", help="a directory written by `backup`"
    )
    for command in (backup, restore):
        command.flag("--json", "print the result as JSON")


def data_option(parser: Parser) -> None:
    """Add `--data`."""
    parser.directory("--data", f"the cluster's directory (default {DIRECTORY})", DIRECTORY)
