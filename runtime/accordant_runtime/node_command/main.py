"""`accordant-node`: the entry point that the wheel of the runtime alone installs."""

import argparse
import os
import sys
from collections.abc import Sequence
from typing import NoReturn

from accordant_common import hangups
from accordant_common.command_line.groups import group_options
from accordant_common.command_line.script_folder import drop_script_folder
from accordant_common.command_line.spelling import respelled
from accordant_common.errors import without_passwords

from accordant_runtime.node_command.options import DESCRIPTION, GROUPS, add_options
lazy from accordant_runtime.node_command.run import INPUT_ERRORS, run


class _Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        """End with a message, which may quote a misplaced URL."""
        super().error(without_passwords(message))


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command; return its exit code, which is that of `accordant node`."""
    if arguments is None:  # else it runs inside another program
        hangups.defer()
        drop_script_folder()
    # Python has no stream where the caller has closed one; these stay open to the end.
    sys.stdout = sys.stdout or open(os.devnull, "w")  # noqa: SIM115
    sys.stderr = sys.stderr or open(os.devnull, "w")  # noqa: SIM115
    parser = _Parser("accordant-node", description=DESCRIPTION, allow_abbrev=False)
    add_options(parser)
    parser.add_argument("--unproved-upgrade", action="store_true", help=argparse.SUPPRESS)
    group_options(parser, GROUPS)
    options, unknown = parser.parse_known_args(arguments)
    if unknown:
        parser.error(f"unrecognized arguments: {' '.join(unknown)}")
    if options.unproved_upgrade:
        parser.error(
            "--unproved-upgrade needs the compiler, which checks the stored state; install the "
            "complete package, `accordant`, and use `accordant node`"
        )
    try:
        return _run(options)
    except KeyboardInterrupt:
        sys.stderr.write("interrupted\n")
        return 130


def _run(options: argparse.Namespace) -> int:
    try:
        return run(options)
    except (*INPUT_ERRORS, OSError) as error:
        sys.stderr.write(f"accordant-node: {respelled(without_passwords(str(error)))}\n")
        return 2
    except Exception as error:
        if os.environ.get("ACCORDANT_DEBUG"):
            raise
        sys.stderr.write(
            f"accordant-node: internal error: {type(error).__name__}: {error}\n"
            "This is a bug in Accordant. Please report it; set ACCORDANT_DEBUG=1 for a traceback.\n"
        )
        return 70
