"""`accordant library` and `accordant example`: the bundled specs and programs."""

import argparse
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from accordant import library
from accordant.errors import UsageError

_TITLE = re.compile(r'(?ms)^protocol \w+\s+"""(.*?)(?:\.?"""|\.?\n\n|(?<!\b[A-Z])\.\s)')
"""The first sentence of a protocol's docstring. An initial does not end it."""


def run_library(options: argparse.Namespace) -> int:
    """List the bundled specs, or copy some to a directory."""
    if options.copy:
        for name in options.copy:
            _copy(name, options.to)
        return 0
    paths = sorted((library.ROOT / "specs").glob("*.accord"))
    width = max(len(path.stem) for path in paths) + 2
    for path in paths:
        title = _TITLE.search(path.read_text("utf-8"))
        print(f"{path.stem:<{width}}{' '.join(title[1].split()) if title else ''}")
    return 0


def _copy(name: str, directory: Path) -> None:
    source = library.spec(name)
    if not source.is_file():
        raise UsageError(f"there is no spec `{name}`; `accordant library` lists them")
    target = directory / source.name
    if os.path.lexists(target):
        raise UsageError(f"{target} already exists; nothing was written")
    try:
        directory.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(source, target)
    except OSError as error:
        raise UsageError(f"cannot write {target}: {error.strerror}") from None
    print(f"{target}: written")


def run_example(options: argparse.Namespace) -> int:
    """Run an example program with the rest of the command line; return its exit code."""
    programs = library.examples()
    if options.name not in programs:
        raise UsageError(f"there is no example `{options.name}`; there are {', '.join(programs)}")
    command = [sys.executable, "-P", str(programs[options.name]), *options.arguments]
    if os.name == "posix":
        sys.stdout.flush()
        os.execv(sys.executable, command)
    return subprocess.run(command, check=False).returncode
