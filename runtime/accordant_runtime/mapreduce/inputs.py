"""Finding the input files, and dividing them among map tasks."""

import os
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Final, NoReturn

from accordant_common.text_files import printable

from accordant_runtime.mapreduce.errors import BadInput
from accordant_runtime.mapreduce.output import is_draft, may_be_output
from accordant_runtime.mapreduce.plan import Input as Input
from accordant_runtime.mapreduce.texts import surveyed

_OPENING: Final = 1000
"""Opening a file counts as reading so many bytes."""
_RANGES_PER_TASK: Final = 8
"""Files are cut into about so many ranges for each task, so that the tasks come out even."""
_MOST_NAMED: Final = 10


def is_hidden(name: str) -> bool:
    """Whether a name is like `.git` or `_SUCCESS`, which tools keep beside the data."""
    return name.startswith((".", "_"))


def find_inputs(
    paths: Sequence[Path], output: Path, admit_hidden: Callable[[Path], bool] = lambda _: True
) -> list[Input]:
    """Return the files among some paths, and those below the others but an earlier `output`.

    `admit_hidden` is asked about each hidden file or directory that is found in a directory.
    """
    found: list[Path] = []
    for path in paths:
        if path.is_dir():
            found += _below(path, output, admit_hidden)
        elif is_same_file(path, output):
            raise BadInput(f"--output: {output} is also an input; choose another file")
        else:
            found.append(path)
    if not found:
        raise BadInput(f"there are no files in {', '.join(map(str, paths))}")
    return [Input(str(path), str(path.absolute())) for path in found]


def is_same_file(one: Path, other: Path) -> bool:
    """Whether both exist, and are the same."""
    try:
        return other.samefile(one)
    except OSError:
        return False


def listed(names: Sequence[object]) -> str:
    """Return the first few of some names, for a message."""
    text = ", ".join(printable(str(name)) for name in names[:_MOST_NAMED])
    others = len(names) - _MOST_NAMED
    return f"{text} and {others:,} more" if others > 0 else text


def size_of(one: Input) -> int:
    """Return how many stored bytes an input stands for. Raises `BadInput`."""
    if one.stop is not None:
        return one.stop - one.start
    snapshot = one.snapshot or surveyed(one, None).snapshot
    assert snapshot is not None
    return snapshot.size


def divide(inputs: Sequence[Input], count: int, split_size: int | None = None) -> list[list[Input]]:
    """Return at most `count` splits of similar size, which together keep the inputs' order.

    With a `split_size`, a file may be shared among splits at the multiples of that.
    """
    if split_size is not None:
        share = sum(map(size_of, inputs)) // (count * _RANGES_PER_TASK)
        step = split_size * max(1, share // split_size)
        inputs = [part for one in inputs for part in _ranges(one, step)]
    sizes = [size_of(one) + _OPENING for one in inputs]
    total = sum(sizes)
    splits: dict[int, list[Input]] = {}
    before = 0
    for one, size in zip(inputs, sizes, strict=True):
        splits.setdefault((before + size // 2) * count // total, []).append(one)
        before += size
    return list(splits.values())


def _ranges(one: Input, step: int) -> list[Input]:
    size = size_of(one)
    if one.snapshot is None or one.snapshot.compressed or size <= step:
        return [one]
    return [one._replace(start=at, stop=min(at + step, size)) for at in range(0, size, step)]


def _below(directory: Path, output: Path, admit_hidden: Callable[[Path], bool]) -> Iterator[Path]:
    def refuse(error: OSError) -> NoReturn:
        raise BadInput(f"cannot read {error.filename}: {error.strerror}")

    def admitted(path: Path) -> bool:
        is_replaced = is_same_file(path, output)
        if is_draft(path) or (is_replaced and may_be_output(path)):
            return False
        if is_hidden(path.name) and not admit_hidden(path):
            return False
        if is_replaced:
            raise BadInput(
                f"--output: {output} is also an input, in {directory}, and is not the output of an "
                "earlier run; choose another file, or delete it"
            )
        return True

    for folder, folders, files in os.walk(directory, onerror=refuse):
        yield from filter(admitted, (Path(folder, name) for name in sorted(files)))
        folders[:] = [name for name in sorted(folders) if admitted(Path(folder, name))]
