"""Running an example as a program. This imports little, so that a short command starts quickly."""

import signal
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Final, NoReturn

ROOT: Final = Path(__file__).resolve().parents[2]
"""The checkout."""

INTERRUPTED: Final = 130
"""The exit code after Ctrl-C."""


def not_installed(missing: ModuleNotFoundError) -> NoReturn:
    """Say how to install Accordant, and exit with 2."""
    sys.stderr.write(
        f"{missing}: this Python lacks what Accordant needs. To install it, in {ROOT}:\n"
        "  python3 -m venv .venv && .venv/bin/pip install .\n"
        "and run the example with .venv/bin/python\n"
    )
    sys.exit(2)


def start(main: Callable[[], int]) -> NoReturn:
    """Run an example as a program, which Ctrl-C ends in good order, and SIGTERM too."""
    # In the background of a script it would be ignored, and with it SIGTERM, which becomes it here.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.stderr.write("interrupted\n")
        sys.exit(INTERRUPTED)
