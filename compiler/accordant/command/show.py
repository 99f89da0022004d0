"""`accordant show`: the middle of the compiler, as text."""

import argparse
import sys
from collections.abc import Iterator

from accordant.describe.proofs.verify import cycles
from accordant.frontend import compile_file
from accordant.model.system import Model
from accordant.model.text import show
lazy from accordant.prove.encoding import relationalise


def run(options: argparse.Namespace) -> int:
    """Print the model, its encoding for the solver, or the fragment report."""
    model = compile_file(options.file).model
    if options.encoding:
        sys.stdout.write(show(relationalise(model)))
    elif options.fragment:
        print("\n".join(_fragment(model)))
    else:
        sys.stdout.write(show(model))
    return 0


def _fragment(model: Model) -> Iterator[str]:
    causes = list(cycles(model))
    if not causes:
        yield f"{model.name}: every obligation lies in a decidable fragment"
        return
    yield f"{model.name}: some obligations lie outside the decidable fragment, because"
    yield from causes
    yield "The solver may still decide them. If it gives up, look at these first."
