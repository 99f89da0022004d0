"""Run `verify` without some stages of the proof, to see what they contribute.

    python -m benchmarks.without STAGE[,STAGE…] SPEC [OPTION …]

The options are those of `accordant verify`, whose `--profile` shows the names of the stages.
Neither the cache nor a proof file is used.
"""

import argparse
import sys
from collections.abc import Sequence
from contextlib import AbstractContextManager
from unittest.mock import patch

from accordant.command.main import main as accordant
from accordant.options.settings import VerifySettings
from accordant.options.stages import Stage


def without(*stages: str) -> AbstractContextManager[object]:
    """Return a context in which this process verifies specs without some stages."""
    optional = [stage.value for stage in Stage if stage is not Stage.VERDICTS]
    for name in stages:
        if name not in optional:
            raise ValueError(f"`{name}` is not one of {', '.join(optional)}")
    return patch.object(VerifySettings, "skip", stages)


def without_proof_files() -> AbstractContextManager[object]:
    """Return a context in which this process finds every proof anew."""
    return patch("accordant.cache.hints._lines", lambda path: ())


def main(arguments: Sequence[str] | None = None) -> int:
    """Print the report of `verify`, and return its exit code."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.without")
    parser.add_argument("stages", metavar="STAGE[,STAGE…]")
    parser.add_argument("rest", nargs=argparse.REMAINDER, metavar="SPEC [OPTION …]")
    options = parser.parse_args(arguments)
    try:
        skipping = without(*options.stages.split(","))
    except ValueError as error:
        parser.error(str(error))
    with skipping, without_proof_files():
        return accordant(["verify", "--no-cache", *options.rest])


if __name__ == "__main__":
    sys.exit(main())
