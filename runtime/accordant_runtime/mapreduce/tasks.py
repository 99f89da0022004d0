"""One attempt at a map task or a reduce task, which writes into a directory of its own.

A map task writes a file for each partition, with pickled batches of groups. A reduce task reads its
file of each map task in turn, so a key's values keep the order of a sequential run. It sorts the
keys in memory if they fit, and otherwise by merging runs.

`combine` sees only the pairs of one call of `map`, in batches that depend on nothing else. If it
saw those of a whole task, a sum of floats would depend on the number of workers.
"""

import json
import pickle
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import chain
from operator import itemgetter
from pathlib import Path
from typing import Any, Final

from accordant_common.text_files import printable

from accordant_runtime.mapreduce.groups import Groups, restored
from accordant_runtime.mapreduce.job import Job, blaming, failure
from accordant_runtime.mapreduce.keys import Rank, digest, rank_of
from accordant_runtime.mapreduce.runs import merged, write_run

BUFFER_BYTES = 32_000_000
"""A task writes its groups to the disk when they take about so much memory."""
RESULT: Final = "result"
"""The run of a reduce task. The one value of each key is its line of the output."""
_JSON: Final = json.JSONEncoder(ensure_ascii=False, allow_nan=False)


def partition_file(place: Path, partition: int) -> Path:
    """Return what a map task has for a partition. It does not exist if that is nothing."""
    return place / f"partition-{partition}"


def map_task(job: Job, texts: Iterable[tuple[str, str]], partitions: int, place: Path) -> None:
    """Map named texts to the files of the partitions. Raises `JobFailed`."""
    groups = Groups()
    for name, text in texts:
        account = f"`map` failed on {printable(name)}"
        with blaming(account):
            pairs = _pairs(job.map(name, text))
        if job.combine is not None:
            pairs = _combined(job.combine, pairs, name)
            account = f"`combine` failed on {printable(name)}"
        while _fill(groups, pairs, account):
            _write_batch(groups, partitions, place)
            groups = Groups()
    _write_batch(groups, partitions, place)


def reduce_task(job: Job, partition: int, mapped: Sequence[Path], place: Path) -> None:
    """Reduce a partition of the directories that map tasks have made. Raises `JobFailed`."""
    groups = _sorted_groups([partition_file(one, partition) for one in mapped], place)
    lines = ((rank, None, [_line(job, key, values)]) for rank, key, values in groups)
    write_run(place / RESULT, lines)


def output_lines(results: Sequence[Path], scratch: Path) -> Iterator[bytes]:
    """Yield the lines of all reduce tasks in the order of their keys."""
    return (line for _, _, [line] in merged(results, scratch))


def _pairs(result: Iterable[Any] | None) -> Iterator[Any]:
    if isinstance(result, Mapping):
        return iter(result.items())
    return iter(() if result is None else result)


def _fill(groups: Groups, pairs: Iterator[Any], account: str) -> bool:
    with blaming(account):
        return groups.fill(pairs, BUFFER_BYTES)


def _combined(
    combine: Callable[[Any, list[Any]], Any], pairs: Iterator[Any], name: str
) -> Iterator[tuple[Any, Any]]:
    more = True
    while more:
        batch = Groups()
        more = _fill(batch, pairs, f"`map` failed on {printable(name)}")
        for key, values in batch.lists.items():
            try:
                value = combine(key, restored(values) if batch.has_pickles else values)
            except BaseException as error:
                account = f"`combine` failed on the key {key!r:.200} of {printable(name)}"
                raise failure(error, account) from None
            yield key, value


def _write_batch(groups: Groups, partitions: int, place: Path) -> None:
    batches: list[dict[Any, list[Any]]] = [{} for _ in range(partitions)]
    for key, values in groups.lists.items():
        batches[digest(rank_of(key)) % partitions][key] = values
    for partition, batch in enumerate(batches):
        if batch:
            with blaming("`map` has yielded a key that cannot be pickled"):
                pickled = pickle.dumps(batch)
            with partition_file(place, partition).open("ab") as file:
                file.write(pickled)


def _batches(path: Path) -> Iterator[tuple[dict[Any, list[Any]], int]]:
    """Yield each batch of a file, with its size there."""
    if not path.exists():
        path.parent.stat()  # a directory that has been deleted must not pass for an empty one
        return
    with path.open("rb") as file:
        while file.peek(1):
            start = file.tell()
            yield pickle.load(file), file.tell() - start


def _sorted_groups(files: Sequence[Path], place: Path) -> Iterator[tuple[Rank, Any, list[Any]]]:
    runs: list[Path] = []
    groups = Groups()

    def spill() -> None:
        runs.append(place / f"run-{len(runs)}")
        pickled = ((rank, key, [pickle.dumps(values)]) for rank, key, values in _sorted(groups))
        write_run(runs[-1], pickled)

    for batch, size in chain.from_iterable(map(_batches, files)):
        if groups.size > BUFFER_BYTES:
            spill()
            groups = Groups()
        groups.absorb(batch, size)
    if not runs:
        yield from _sorted(groups)
        return
    spill()
    groups = Groups()
    for rank, key, parts in merged(runs, place):
        yield rank, key, list(chain.from_iterable(map(pickle.loads, parts)))


def _sorted(groups: Groups) -> list[tuple[Rank, Any, list[Any]]]:
    ranked = [(rank_of(key), key, values) for key, values in groups.lists.items()]
    ranked.sort(key=itemgetter(0))
    return ranked


def _line(job: Job, key: object, values: list[Any]) -> bytes:
    try:
        result = job.reduce(key, restored(values))
        try:
            text = _JSON.encode([key, result])
        except (TypeError, ValueError) as error:
            raise TypeError(f"`reduce` must return what JSON can hold: {error}") from None
    except BaseException as error:
        raise failure(error, f"`reduce` failed on the key {key!r:.200}") from None
    return f"{text}\n".encode("utf-8", "backslashreplace")
