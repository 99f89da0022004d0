"""The commands that both `accordant` and `accordant-runtime` offer.

A row names its modules, so that a command loads nothing of the others.
"""

from argparse import Namespace
from dataclasses import dataclass
from importlib import import_module
from typing import Final

from accordant_common.command_line.parser import Parser


@dataclass(frozen=True)
class Product:
    """A command, with its line in the help.

    The module `options` has `add_options(parser)`, which also sets the parser's description. It
    must need no optional library. Two defaults of the parser have a meaning: `endless` says that
    the command must end when its reader has gone, and `encoding` fixes that of standard output.

    The module `runner` has `run(options)`, which returns the exit code. It can raise any
    `AccordantError` for bad input.
    """

    summary: str
    options: str
    runner: str

    def add_options(self, parser: Parser) -> None:
        """Give a parser the command's description, options and subcommands."""
        import_module(self.options).add_options(parser)

    def run(self, options: Namespace) -> int:
        """Run the command, and return its exit code."""
        code: int = import_module(self.runner).run(options)
        return code


PRODUCTS: Final = {
    "store": Product(
        "use, check, repair and back up a sharded store",
        "accordant_runtime.sharded.command.arguments",
        "accordant_runtime.sharded.command.main",
    ),
    "commit": Product(
        "list and finish transactions that commit across databases",
        "accordant_runtime.atomic.options",
        "accordant_runtime.atomic.command",
    ),
    "queue": Product(
        "count the jobs of a job queue; list, retry and purge its dead letters",
        "accordant_runtime.job_queue.options",
        "accordant_runtime.job_queue.command",
    ),
    "copies": Product(
        "make copies of a spec's services independent, or confirm the originals",
        "accordant_runtime.services.copies.options",
        "accordant_runtime.services.copies.command",
    ),
    "members": Product(
        "list and change the members of a running cluster",
        "accordant_runtime.cluster.command.members_options",
        "accordant_runtime.cluster.command.members",
    ),
    "certs": Product(
        "create TLS certificates for nodes and clients",
        "accordant_runtime.cluster.command.certs_options",
        "accordant_runtime.cluster.command.certs",
    ),
    "mapreduce": Product(
        "run your own map and reduce over files, here or on Dask",
        "accordant_runtime.mapreduce.options",
        "accordant_runtime.mapreduce.command",
    ),
}

PARTIAL: Final = {
    "cluster": Product(
        "back up a cluster, or restore one",
        "accordant_runtime.cluster.command.backup_options",
        "accordant_runtime.cluster.command.backups",
    ),
}
"""The commands of which `accordant` has a version of its own, with more subcommands."""
