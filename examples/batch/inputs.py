"""Finding the input files, dividing them among map tasks, and reading them as text."""

from __future__ import annotations

import os
import stat
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple, NoReturn

from accordant_common.text_files import TextError, decode, encoding_of, printable, with_plain_ends

from examples.batch.errors import BadInput

_OPENING: Final = 1000
"""Opening a file counts as reading so many bytes."""


class Input(NamedTuple):
    """A file, and the `name` that `map` gets for it."""

    name: str
    path: str


def find_inputs(paths: Sequence[Path], output: Path) -> list[Input]:
    """Return the files among some paths, and those below the others but the `output`."""
    found = []
    for path in paths:
        if path.is_dir():
            found += [file for file in _below(path) if not is_same_file(file, output)]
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


def divide(inputs: Sequence[Input], count: int) -> list[list[Input]]:
    """Return at most `count` splits of similar size, which together keep the inputs' order."""
    sizes = [_size(one) + _OPENING for one in inputs]
    total = sum(sizes)
    splits: dict[int, list[Input]] = {}
    before = 0
    for one, size in zip(inputs, sizes, strict=True):
        splits.setdefault((before + size // 2) * count // total, []).append(one)
        before += size
    return list(splits.values())


def check_encoding(encoding: str) -> None:
    """Raise `BadInput` unless Python can read text in an encoding."""
    try:
        "".encode(encoding)
    except (LookupError, ValueError):
        raise BadInput(
            f"--encoding: {encoding!r} is not an encoding; try utf-8, utf-16 or cp1252"
        ) from None


def read(one: Input, encoding: str | None, warn: Callable[[str], object]) -> str:
    """Return a file's text, with `\\n` at the ends of lines. Any guess comes with a warning."""
    try:
        data = Path(one.path).read_bytes()
    except OSError as error:
        raise BadInput(f"cannot read {printable(one.name)}: {error.strerror}") from None
    if encoding is not None:
        try:
            return with_plain_ends(data.decode(encoding).removeprefix("\ufeff"))
        except UnicodeError as error:
            raise BadInput(
                f"{printable(one.name)} is not in {encoding}: {error}. Give the right --encoding, "
                "or none to continue with a warning"
            ) from None
    text, guess = _guess(data)
    if guess is not None:
        warn(f"warning: {printable(one.name)}: {guess}; if that is wrong, give --encoding")
    return text


def _guess(data: bytes) -> tuple[str, str | None]:
    """Return the text, and how it was read unless that is certain."""
    mark, encoding = encoding_of(data)
    try:
        text = decode(data)
    except TextError as error:
        if error.code_page is not None:
            return error.shown, f"it is not UTF-8, and was read as {error.code_page}"
        text = with_plain_ends(data[len(mark) :].decode(encoding, "replace"))
        return text, f"it was read as {encoding.upper()}, with U+FFFD for its invalid bytes"
    if encoding != "utf-8" and not mark:
        return text, f"it has no byte order mark, and was read as {encoding.upper()}"
    return text, None


def _below(directory: Path) -> Iterator[Path]:
    def refuse(error: OSError) -> NoReturn:
        raise BadInput(f"cannot read {error.filename}: {error.strerror}")

    for folder, folders, files in os.walk(directory, onerror=refuse):
        folders.sort()
        yield from (Path(folder, name) for name in sorted(files))


def _size(one: Input) -> int:
    try:
        status = os.stat(one.path)
    except OSError as error:
        raise BadInput(f"cannot read {printable(one.name)}: {error.strerror}") from None
    if not stat.S_ISREG(status.st_mode):
        raise BadInput(
            f"{printable(one.name)} is not a regular file, so a second attempt could not read it "
            "again; save its content in one"
        )
    return status.st_size
