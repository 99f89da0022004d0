"""One attempt at a map task or a reduce task, which writes into a directory of its own."""

from __future__ import annotations

import json
import pickle
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import count
from operator import itemgetter
from pathlib import Path
from typing import Any, Final

from accordant_common.text_files import printable

from examples.batch.errors import JobFailed
from examples.batch.job import Job, users_traceback
from examples.batch.keys import digest, rank_of
from examples.batch.runs import OVERHEAD, Group, merged, write_run

BUFFER_BYTES = 16_000_000
"""A map task writes runs when it holds about so much."""
RESULT: Final = "result"
"""The run of a reduce task. The one value of each key is its line of the output."""
_KEY_BYTES: Final = 400


def map_task(job: Job, texts: Iterable[tuple[str, str]], partitions: int, place: Path) -> None:
    """Map named texts to runs. Raises `JobFailed`."""
    numbers = count()
    groups: dict[Any, Group] = {}
    size = 0

    def spill() -> None:
        parts: dict[int, list[Group]] = {}
        for group in sorted(groups.values(), key=itemgetter(0)):
            parts.setdefault(digest(group[0]) % partitions, []).append(group)
        number = next(numbers)
        for partition, part in parts.items():
            write_run(place / f"{partition}-{number:09}", part)
        groups.clear()

    for name, text in texts:
        for rank, key, value in _pairs(job, name, text):
            if rank not in groups:
                groups[rank] = (rank, key, [])
                size += _KEY_BYTES + (len(key) if isinstance(key, str) else 0)
            groups[rank][2].append(value)
            size += len(value) + OVERHEAD
            if size > BUFFER_BYTES:
                spill()
                size = 0
    spill()


def reduce_task(job: Job, partition: int, mapped: Sequence[Path], place: Path) -> None:
    """Reduce a partition of the directories that map tasks have made. Raises `JobFailed`."""
    runs = [run for directory in mapped for run in sorted(directory.glob(f"{partition}-*"))]
    lines = ((rank, None, [_line(job, key, values)]) for rank, key, values in merged(runs, place))
    write_run(place / RESULT, lines)


def _pairs(job: Job, name: str, text: str) -> Iterator[tuple[Any, Any, bytes]]:
    """Yield rank, key and encoded value. Encoding at once blames a bad value on its input."""
    with _blaming(lambda: f"`map` failed on {printable(name)}"):
        pairs = job.map(name, text)
        if isinstance(pairs, Mapping):
            pairs = pairs.items()
        for pair in () if pairs is None else pairs:
            if not isinstance(pair, tuple | list) or len(pair) != 2:
                raise TypeError(f"`map` must yield pairs of key and value, not {pair!r:.80}")
            yield rank_of(pair[0]), pair[0], pickle.dumps(pair[1])


def _line(job: Job, key: object, values: list[bytes]) -> bytes:
    with _blaming(lambda: f"`reduce` failed on the key {key!r:.200}"):
        result = job.reduce(key, [pickle.loads(value) for value in values])
        try:
            text = json.dumps([key, result], ensure_ascii=False, allow_nan=False)
        except (TypeError, ValueError) as error:
            raise TypeError(f"`reduce` must return what JSON can hold: {error}") from None
    return f"{text}\n".encode("utf-8", "backslashreplace")


@contextmanager
def _blaming(account: Callable[[], str]) -> Iterator[None]:
    try:
        yield
    except (Exception, SystemExit) as error:
        raise JobFailed(users_traceback(error) + account()) from None
