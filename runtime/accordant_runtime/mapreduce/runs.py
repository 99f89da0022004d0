"""Sorted runs on the disk, which let a task handle more data than it holds in memory.

A run is a file of pickled batches of groups, in the order of their keys. Only the job's own
processes write and read it.
"""

import heapq
import pickle
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from operator import itemgetter
from pathlib import Path
from typing import Any, Final
from uuid import uuid4

from accordant_runtime.mapreduce.keys import Rank

type Group = tuple[Rank, Any, list[bytes]]
"""A key's rank, the key, and its encoded values."""

OPEN_AT_ONCE = 32
OVERHEAD: Final = 50
"""About so many bytes of memory come on top of each encoded value."""
_BATCH_BYTES: Final = 16_000
_rank: Final = itemgetter(0)


def write_run(path: Path, groups: Iterable[Group]) -> None:
    """Write groups that are in order."""
    with path.open("xb") as file:
        batch = []
        size = 0
        for group in groups:
            batch.append(group)
            size += sum(map(len, group[2])) + OVERHEAD * len(group[2])
            if size > _BATCH_BYTES:
                pickle.dump(batch, file)
                file.flush()  # or a process that `reduce` forks would write it again at its exit
                batch = []
                size = 0
        pickle.dump(batch, file)


def merged(runs: Sequence[Path], scratch: Path) -> Iterator[Group]:
    """Yield each key once, with its values in the order of the runs. It may write in `scratch`."""
    while len(runs) > OPEN_AT_ONCE:
        longer = []
        for start in range(0, len(runs), OPEN_AT_ONCE):
            longer.append(scratch / uuid4().hex)
            write_run(longer[-1], _interleaved(runs[start : start + OPEN_AT_ONCE]))
        runs = longer
    for rank, equal in groupby(_interleaved(runs), _rank):
        groups = list(equal)
        yield rank, groups[0][1], [value for _, _, values in groups for value in values]


def _interleaved(runs: Sequence[Path]) -> Iterator[Group]:
    return heapq.merge(*map(_read, runs), key=_rank)


def _read(path: Path) -> Iterator[Group]:
    with path.open("rb") as file:
        while file.peek(1):
            yield from pickle.load(file)
