"""`accordant mcp`: the server for coding agents."""

import argparse
import os
import sys
from pathlib import Path

from accordant_common.processes import paths_in

from accordant.errors import UsageError


def run(options: argparse.Namespace) -> int:
    """Serve a client until it ends the session."""
    if not os.path.isdir(options.folder):
        raise UsageError(f"{options.folder} is not a directory")
    inside = paths_in(Path(options.folder))  # an agent writes there
    sys.path[:] = [path for path in sys.path if os.path.abspath(path) not in inside]
    try:
        from accordant.mcp_server.server import serve
    except ImportError as error:  # also of a name that an older SDK lacks
        if (error.name or "").partition(".")[0] not in ("anyio", "mcp"):
            raise
        raise UsageError(
            "the MCP server needs the SDK; install it with `pip install 'mcp>=2.4.1,<3'`"
        ) from None
    if named := os.environ.get("ACCORDANT_CACHE"):  # jobs run in the folder
        os.environ["ACCORDANT_CACHE"] = os.path.abspath(named)
    serve(Path(options.folder).resolve(), options.jobs)
    return 0
