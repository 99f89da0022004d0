"""`--workers`: the machines that share the work, if it is not done here."""

from __future__ import annotations

import argparse

from accordant.errors import UsageError


def workers_option(parser: argparse.ArgumentParser, what: str) -> None:
    """Add `--workers`; `what` says what is shared."""
    parser.add_argument(
        "--workers",
        type=_address,
        metavar="dask://HOST:PORT",
        help=f"distribute {what} over the workers of a Dask cluster",
    )


def _address(text: str) -> str:
    from accordant.pipeline.calls import dask_address

    try:
        dask_address(text)
    except UsageError as error:
        raise argparse.ArgumentTypeError(str(error)) from None
    return text
