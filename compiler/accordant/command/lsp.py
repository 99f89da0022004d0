"""`accordant lsp`: the language server, with the verdicts that are kept from before."""

import argparse
import logging
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from accordant.errors import UsageError
lazy from accordant.api.result_cache import lookup
lazy from accordant.options.settings import PrintedSettings


def run(options: argparse.Namespace) -> int:
    """Serve an editor until it ends the session."""
    try:
        from accordant.editor.server import serve
    except ModuleNotFoundError as error:
        if (error.name or "").partition(".")[0] not in ("attr", "pygls", "lsprotocol"):
            raise
        raise UsageError(
            "the language server needs pygls; install it with `pip install 'pygls>=3'`"
        ) from None
    if named := os.environ.get("ACCORDANT_CACHE"):  # a proof runs in a folder of its own
        os.environ["ACCORDANT_CACHE"] = os.path.abspath(named)
    if not os.environ.get("ACCORDANT_DEBUG"):
        logging.getLogger("pygls").setLevel(logging.CRITICAL)  # the editor is told of mistakes
    return serve(_known)


def _known(path: Path, content: bytes) -> Mapping[str, Any] | None:
    """Return the stored report of `verify`, which may have run in any folder above the file."""
    names = (path, *(path.relative_to(folder) for folder in path.parents))
    found = (lookup(PrintedSettings(), name, content, path) for name in names)
    return next((result.data for result in found if result is not None), None)
