"""`accordant check`, which runs no pipeline, and so loads neither the API nor the reports."""

import sys
from argparse import Namespace

from accordant.command.console import color
from accordant.command.main import report_errors
from accordant.describe.spellings.advice import spelling_notes
from accordant.diagnostics import SpecError
from accordant.diagnostics.render import render
from accordant.frontend import compile_file


def run(options: Namespace) -> int:
    """Run `accordant check`. The errors of one spec do not hide those of the next."""
    code = 0
    for path in options.files:
        try:
            compiled = compile_file(path)
        except SpecError as error:
            code = report_errors(error)
            continue
        if compiled.warnings:
            sys.stderr.write(render(compiled.warnings, color=color(sys.stderr)))
        sys.stderr.write(compiled.scan_notes() + spelling_notes(compiled.protocol))
        print(f"{path}: no errors; its claims were not checked", flush=True)
    return code
