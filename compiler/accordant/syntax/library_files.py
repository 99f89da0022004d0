"""Which file an `import` means."""

import os
from collections.abc import Container
from pathlib import Path

from accordant.diagnostics import Source
from accordant.syntax import tree


def imported_path(importer: Source, one: tree.Import, known: Container[str]) -> Path:
    """Return the file relative to the importer, or else a bundled one like `lib.locks`.

    The paths that are `known` have been read before, and count as existing.
    """
    relative = Path(*one.path).with_suffix(".accord")
    own = Path(importer.path).parent / relative
    bundled = Path(__file__).parent / relative
    if one.path[0] != "lib" or str(own) in known or os.path.lexists(own):
        return own
    return bundled if os.path.isfile(bundled) else own
