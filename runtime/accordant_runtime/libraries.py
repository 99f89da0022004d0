"""The versions of the application's own libraries that the runtime works with.

They are no dependencies of ours, so pip does not check them.
"""

import re
from importlib import import_module
from typing import Final

_OLDEST: Final = {"django": (6, 1), "sqlalchemy": (2, 1)}


def require_supported(library: str, error: type[Exception]) -> None:
    """Raise `error` if the installed version of a library is too old."""
    found, (major, minor) = import_module(library).__version__, _OLDEST[library]
    if tuple(map(int, re.findall(r"\d+", found)[:2])) < (major, minor):
        raise error(
            f"{library} {found} is too old for Accordant; "
            f"run `pip install '{library}>={major}.{minor}'`"
        )
