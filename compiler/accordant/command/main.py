"""`accordant`: the command line.

Exit codes are the same for every command: 0 what was asked for is so, 1 it is not (a property
is refuted, a simulation met a violation), 2 an error in the input (a spec, a file, an option),
3 unknown (out of time). Results go to standard output, diagnostics and progress to standard
error. docs/reference/tools/commands.md describes it all.

This module is small, so that `main` is there before the rest of the program is loaded: a
command loads what it needs.
"""

import argparse
import gc
import io
import os
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, nullcontext

from accordant_common import hangups
from accordant_common.command_line.script_folder import drop_script_folder
from accordant_common.command_line.streams import discard, errors_deferred
from accordant_common.errors import without_passwords
from accordant_runtime.products.table import PRODUCTS
lazy from accordant_runtime.products import main as products

from accordant.interrupts import INTERRUPTED, end_now, whole_process
lazy from accordant.api.process import check_limits, rare_collections
lazy from accordant.command.console import color
lazy from accordant.command.options import command_line
lazy from accordant.command.publish import run_published
lazy from accordant.deadline import OutOfTime, last_resort
lazy from accordant.diagnostics import SpecError
lazy from accordant.diagnostics.render import render
lazy from accordant.errors import InternalError, UsageError

INPUT_ERROR = 2
UNKNOWN = 3
PIPE_CLOSED = 141
INTERNAL = 70

MOST_ERRORS = 20
"""How many errors of a file are shown."""

_COMPILING = frozenset({"check", "show", "verify", "infer", "coverage", "explore", "build"})
"""Commands that run no code of the user's, and so leave no object that must be finalized."""


_ON_USERS_DATA = frozenset({"audit", "check-history", "check-trace", "torture"})
"""The commands whose reports and drawings can show the values of a real run."""


def main(arguments: Sequence[str] | None = None) -> int:
    """Run one command; return its exit code."""
    if arguments is None:
        drop_script_folder()
    if arguments is None and sys.argv[1:2] == ["node"]:
        hangups.defer()  # before the imports, which take a while
    given = sys.argv[1:] if arguments is None else arguments
    if given and given[0] in PRODUCTS:
        return products.main(arguments, "accordant")
    # Python has no stream where the caller has closed one; these stay open to the end.
    sys.stdout = sys.stdout or open(os.devnull, "w")  # noqa: SIM115  open until exit
    sys.stderr = sys.stderr or open(os.devnull, "w")  # noqa: SIM115  open until exit
    try:
        # With arguments we run inside another program, whose process is not ours to end.
        with whole_process() if arguments is None else nullcontext():
            with rare_collections(), last_resort(_give_up if arguments is None else None):
                with _private_files() if _ON_USERS_DATA.intersection(given[:1]) else nullcontext():
                    code = _run(arguments)
                if arguments is None and not _COMPILING.isdisjoint(sys.argv[1:2]):
                    gc.freeze()  # or Python looks for cycles among all objects before it exits
            sys.stdout.flush()
        return code
    except BrokenPipeError:
        # Whoever read the output has gone; there is nobody left to report to.
        discard(sys.stdout)
        return PIPE_CLOSED
    except OSError as error:
        # A command reports on its own files; what is left is a full disk, or no more processes.
        if os.environ.get("ACCORDANT_DEBUG"):
            raise
        discard(sys.stdout)
        reason = f"{error.filename}: {error.strerror}" if error.filename else error
        try:
            print(f"accordant: {reason}", file=sys.stderr, flush=True)
        except OSError:
            discard(sys.stderr)
        return INPUT_ERROR
    except KeyboardInterrupt:
        sys.stderr.write("interrupted\n")
        return INTERRUPTED


@contextmanager
def _private_files() -> Iterator[None]:
    """Let only its owner read a new file."""
    mask = os.umask(0o077)
    try:
        yield
    finally:
        os.umask(mask)


def _give_up() -> None:
    """End a process that is stuck in foreign code long after its time limit."""
    end_now("unknown: the time limit was reached, and a solver or search did not stop", UNKNOWN)


def report_errors(error: SpecError) -> int:
    """Print the errors of a spec, and return the exit code for them."""
    sys.stderr.write(render(error.diagnostics, color=color(sys.stderr), most=MOST_ERRORS))
    if sys.stderr.isatty():  # programs read the last line, which counts the errors
        first = error.diagnostics[0].code.value
        sys.stderr.write(f"run `accordant explain {first}` for details\n")
    return INPUT_ERROR


def _run(arguments: Sequence[str] | None) -> int:
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            # A terminal that cannot show a letter of a spec shows its number instead.
            stream.reconfigure(errors="backslashreplace")
    try:
        options = command_line(with_products=False).parse_args(arguments)
        if getattr(options, "cache", None) is not None:
            os.environ["ACCORDANT_CACHE"] = str(options.cache)  # for our processes as well
        check_limits()
        run: Callable[[argparse.Namespace], int] = options.run
        # A command that runs until it is stopped must still end when its reader has gone.
        with nullcontext() if "endless" in options else errors_deferred():
            return run_published(run, options) if "junit" in options else run(options)
    except SpecError as error:
        return report_errors(error)
    except UsageError as error:
        sys.stderr.write(f"accordant: {without_passwords(str(error))}\n")
        return INPUT_ERROR
    except OutOfTime as error:
        sys.stderr.write(f"unknown: {str(error) or 'the time limit was reached'}\n")
        return UNKNOWN
    except OSError:
        raise
    except Exception as error:
        if os.environ.get("ACCORDANT_DEBUG"):
            raise
        sys.stderr.write(
            f"accordant: internal error: {InternalError.of(error)}\n"
            "This is a bug in accordant, not in the spec. Please report it with the spec;\n"
            "set ACCORDANT_DEBUG=1 for a traceback.\n"
        )
        return INTERNAL


if __name__ == "__main__":
    sys.exit(main())
