"""`accordant library` and `accordant example`: the bundled specs and programs."""

import argparse
import filecmp
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from accordant import library
from accordant.errors import UsageError
from accordant.options.settings import UpgradeSettings
lazy from accordant.cache.hints import proof_file
lazy from accordant.pipeline.upgrades import earlier_specs
lazy from accordant.syntax import load
lazy from accordant.typecheck.names.imports import imported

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
    if os.path.lexists(target := directory / source.name):
        raise UsageError(f"{target} already exists; nothing was written")
    files = {directory / os.path.relpath(one, source.parent): one for one in _needed(source)}
    try:
        # Two specs may need the same file.
        new = {target: one for target, one in files.items() if not os.path.lexists(target)}
        for target in files.keys() - new.keys():
            if not (target.is_file() and filecmp.cmp(target, files[target], shallow=False)):
                raise UsageError(f"{target} already exists, and differs; nothing was written")
        for target, one in new.items():
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(one, target)
            print(f"{target}: written")
    except OSError as error:
        raise UsageError(f"cannot write {target}: {error.strerror}") from None


def _needed(spec: Path) -> list[Path]:
    """Return a spec, its proof file, and the imports and earlier versions below its folder."""
    found = [spec]
    for path in found:
        imports = (Path(source.path) for source in imported(load(path)))
        earlier = earlier_specs(UpgradeSettings(), path, path.read_bytes())
        others = (Path(os.path.normpath(one)) for one in (*imports, *earlier))
        found += (one for one in others if one.is_file() and one not in found)
    files = (*found, proof_file(spec))
    folder = spec.parent.resolve()
    return [one for one in files if one.is_file() and one.resolve().is_relative_to(folder)]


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
