"""The check that a spec, and every file that it names, lies in the server's folder."""

import os
from contextlib import suppress
from pathlib import Path

from accordant.diagnostics import Diagnostics, Span, SpecError
from accordant.errors import UsageError
from accordant.syntax import load, parse


def confined(name: str) -> Path:
    """Return the path of a spec. Raises `UsageError` if it leads out of the current directory.

    That includes what it imports or upgrades from, at any depth. A file is read only after its own
    check. Python modules, which `upgrades from` would run, are refused.
    """
    root, seen = Path.cwd(), set[tuple[Path, ...]]()
    pending: list[tuple[Path, Span | None]] = [(Path(name), None)]
    while pending:
        path, span = pending.pop()
        place = "" if span is None else f"{span.source.path}:{span.line}: "
        if "\0" in str(path):
            raise UsageError(f"{place}{str(path)!r} is not a path")
        # The directory counts too: imports are relative to it, even if the file is a link.
        real = tuple(Path(os.path.realpath(part)) for part in (path.parent, path))
        if not all(part.is_relative_to(root) for part in real):
            raise UsageError(f"{place}{path} is outside the server's folder, {root}")
        if path.suffix != ".accord":
            raise UsageError(f"{place}{path} is not a spec: its name must end in .accord")
        if real not in seen:
            seen.add(real)
            with suppress(SpecError):  # compiling reports it
                if (spec := parse(load(path), Diagnostics())) is not None:
                    pending += ((path.parent / one.path, one.span) for one in spec.previous)
                    for one in spec.imports:
                        pending.append((path.parent / f"{Path(*one.path)}.accord", one.span))
    return Path(name)
