"""Which build of Accordant this is, so that one machine can tell whether another has the same."""

import hashlib
from importlib.metadata import PackageNotFoundError, version
from importlib.util import find_spec
from pathlib import Path
from typing import Final

from accordant_common import PACKAGES

_SOURCES: Final = frozenset({".py", ".lark", ".c", ".h"})


def _identity() -> str:
    """Return the version, a digest of all files that decide what is found, and the solvers'."""
    digest = hashlib.sha256()
    for package in PACKAGES:
        found = find_spec(package)
        for folder in map(Path, (found and found.submodule_search_locations) or ()):
            for file in sorted(folder.rglob("*")):
                name = file.relative_to(folder).as_posix()
                # What lies in the library decides nothing, and is elsewhere in a checkout.
                if file.suffix in _SOURCES and not name.startswith("library/"):
                    digest.update(f"{package}/{name}\0".encode() + file.read_bytes() + b"\0")
    solvers = ", ".join(f"{name} {_version(name)}" for name in ("z3-solver", "python-sat"))
    return f"{_version('accordant')} ({digest.hexdigest()[:8]}; {solvers})"


def _version(package: str) -> str:
    try:
        return version(package)
    except PackageNotFoundError:
        return "none"


IDENTITY: Final = _identity()
"""The same of two processes if they find out the same."""
