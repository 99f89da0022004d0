"""Saves the states of an interrupted search in a cache directory, for `explore --resume`."""

from pathlib import Path
from typing import IO

from accordant.cache.keys import platform_name
from accordant.cache.store import Store
from accordant.modelcheck.explore.breadth_first import NativeVisit, Visit


def save(visit: Visit, folder: Path) -> bool:
    """Write a checkpoint, if there is space for it; return whether it did.

    A search that has not needed an optimized program is quicker to begin again.
    """
    if not isinstance(visit, NativeVisit) or visit.engine.limits.unoptimized:
        return False
    return Store(folder).save("states", _key(visit), visit.engine.save)


def restore(visit: Visit, folder: Path) -> bool:
    """Resume from an intact checkpoint of the same program; return whether there was one."""
    if not isinstance(visit, NativeVisit):
        return False

    def resume(file: IO[bytes]) -> None:
        visit.restart()
        visit.engine.restore(file)

    store = Store(folder)
    resumed = store.load("states", _key(visit), resume)
    store.delete("states", _key(visit))
    return resumed


def _key(visit: NativeVisit) -> str:
    return "\0".join((platform_name(), *visit.program.files))
