"""`accordant-runtime`. The complete package's `accordant` passes the same commands on to this."""

import io
import os
import signal
import sys
from argparse import Namespace
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from typing import Final

from accordant_common.command_line.parser import Parser
from accordant_common.command_line.script_folder import drop_script_folder
from accordant_common.command_line.spelling import respelled
from accordant_common.command_line.streams import discard, errors_deferred
from accordant_common.errors import AccordantError, without_passwords

from accordant_runtime.products.table import PARTIAL, PRODUCTS, Product

_INPUT_ERROR: Final = 2
_INTERNAL: Final = 70
_INTERRUPTED: Final = 130
_PIPE_CLOSED: Final = 141

_EXTRAS: Final = {"psycopg": "postgresql", "boto3": "s3"}


def main(arguments: Sequence[str] | None = None, program: str = "accordant-runtime") -> int:
    """Run one command; return its exit code. With `arguments`, it runs inside another program."""
    # Python has no stream where the caller has closed one; these stay open to the end.
    sys.stdout = sys.stdout or open(os.devnull, "w")  # noqa: SIM115
    sys.stderr = sys.stderr or open(os.devnull, "w")  # noqa: SIM115
    if arguments is None:
        _end_in_good_order()
        drop_script_folder()
        arguments = sys.argv[1:]
    try:
        code = _run(_parser(program, PRODUCTS | PARTIAL, arguments).parse_args(arguments))
        sys.stdout.flush()
    except BrokenPipeError:
        discard(sys.stdout)
        return _PIPE_CLOSED
    except KeyboardInterrupt:
        sys.stderr.write("interrupted\n")
        return _INTERRUPTED
    except Exception as error:
        return _report(program, error)
    return code


def _end_in_good_order() -> None:
    """Let SIGTERM act as Ctrl-C, so that a command releases its locks."""
    # In the background of a script SIGINT would be ignored, and with it SIGTERM.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))


def _parser(program: str, products: Mapping[str, Product], arguments: Sequence[str]) -> Parser:
    parser = Parser(
        prog=program,
        description="Operate what runs on Accordant's runtime. `accordant-node` runs a node.",
    )
    commands = parser.add_subparsers(required=True, metavar="COMMAND")
    for name, product in products.items():
        command = commands.add_parser(name, help=product.summary)
        if name in arguments[:1]:
            product.add_options(command)
            command.set_defaults(product=product)
    return parser


def _run(options: Namespace) -> int:
    if isinstance(sys.stdout, io.TextIOWrapper):
        encoding = getattr(options, "encoding", None)
        sys.stdout.reconfigure(encoding=encoding, errors="backslashreplace")
    product: Product = options.product
    with nullcontext() if "endless" in options else errors_deferred():
        return product.run(options)


def _report(program: str, error: Exception) -> int:
    code = _INPUT_ERROR
    if isinstance(error, AccordantError):
        message = str(error)
    elif os.environ.get("ACCORDANT_DEBUG"):
        raise error
    elif isinstance(error, ImportError) and error.name in _EXTRAS:
        message = f"this needs {error.name}; install `{program}[{_EXTRAS[error.name]}]`"
    elif isinstance(error, OSError):
        message = str(error)
        try:
            sys.stdout.flush()
        except OSError:  # Python would report it again at its exit
            discard(sys.stdout)
    else:
        code = _INTERNAL
        message = (
            f"internal error: {type(error).__name__}: {error}\n"
            "This is a bug in Accordant. Please report it; set ACCORDANT_DEBUG=1 for a traceback."
        )
    sys.stderr.write(f"{program}: {respelled(without_passwords(message))}\n")
    return code
