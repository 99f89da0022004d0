"""`accordant export`: a spec in another tool's language."""

import argparse

from accordant.frontend import compile_file
from accordant.options.kinds import sizes_of
from accordant.pipeline import to_tla, write


def run(options: argparse.Namespace) -> int:
    """Write the TLA+ module and its configuration, and say what they cover."""
    exported = to_tla(compile_file(options.file), sizes_of("--size", options.size))
    for path in write(exported.files, options.output):
        print(f"{path}: written")
    if exported.sizes:
        print(f"instance: --size '{exported.size}'")
    for claim in exported.left_out:
        print(f"left out: {claim}")
    return 0
