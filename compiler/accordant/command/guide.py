"""`accordant guide`: the language on a few pages."""

from __future__ import annotations

import argparse

from accordant import library


def run(options: argparse.Namespace) -> int:
    """Print the guide."""
    print(library.GUIDE.read_text("utf-8"), end="")
    return 0
