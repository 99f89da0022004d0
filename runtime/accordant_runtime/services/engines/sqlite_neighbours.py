"""Notices that a path to a SQLite file is mistyped, or is read from the wrong directory.

A first start creates its file, so a missing file alone shows nothing. But if the same service is in
a file that the path may have meant, a second, empty one would split the data.
"""

import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from shlex import quote
from typing import Final

from accordant_runtime.services.connection import ServiceError
from accordant_runtime.services.copies.sources import View
from accordant_runtime.services.copies.sqlite import SQLiteSource
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.sql.database_urls import scheme, sqlite_file, sqlite_url
from accordant_runtime.services.sql.tables import table_name
from accordant_runtime.services.sql.transaction import Unusable

_SUFFIXES: Final = frozenset({".db", ".sqlite", ".sqlite3"})


def refuse_second_file(declaration: Declaration, place: object, directory: Path) -> None:
    """Raise `ServiceError` if a place is a missing file, and the service is in one nearby."""
    if not isinstance(place, str) or scheme(place) != "sqlite":
        return
    with suppress(Unusable, OSError):  # opening the place reports these
        path = sqlite_file(place, directory)
        for other in () if path.exists() else _nearby(place, path, directory, declaration):
            found = SQLiteSource(sqlite_url(str(other)), directory, table_name(declaration)).look()
            if isinstance(found, View) and found.sighting.instance and not path.exists():
                raise ServiceError(
                    f"{declaration.name}: {path} does not exist, but {other} has this service. "
                    "Correct the path; or, to start a second, empty service, first create its "
                    f"file: `install -m 600 /dev/null {quote(str(path))}`"
                )


def _nearby(url: str, path: Path, directory: Path, declaration: Declaration) -> Iterator[Path]:
    """Yield the databases beside a path, and what its URL means in the program's directories."""
    if path.parent.is_dir():
        suffixes = _SUFFIXES | {path.suffix}
        yield from sorted(f for f in path.parent.iterdir() if f.suffix in suffixes and f.is_file())
    program = (sys.modules.get("__main__"), declaration.module)
    sources = [Path(file) for one in program if (file := getattr(one, "__file__", None))]
    starts = (start for one in (directory, *sources) for start in one.absolute().parents)
    yield from filter(Path.is_file, dict.fromkeys(sqlite_file(url, start) for start in starts))
