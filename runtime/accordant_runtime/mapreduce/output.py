"""The output file, which is replaced whole or not at all."""

import json
import os
import re
import stat
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

from accordant_common.files import drafting, sync, sync_directory

from accordant_runtime.mapreduce.errors import BadInput

_DRAFT: Final = re.compile(r"\.accordant-[0-9a-f]{16}")
_SAMPLE: Final = 1 << 20
"""So many bytes of its first line tell an output from other files."""


def is_draft(path: Path) -> bool:
    """Whether a file is an unfinished output, such as a killed run leaves behind."""
    return _DRAFT.fullmatch(path.name) is not None


def may_be_output(path: Path) -> bool:
    """Whether a file is empty or begins as an output does."""
    try:
        with path.open("rb") as file:
            line = file.readline(_SAMPLE)
        if len(line) == _SAMPLE:
            return line.startswith(b"[")
        return not line or (line.startswith(b"[") and len(json.loads(line)) == 2)
    except OSError, ValueError, RecursionError:
        return False


def check_output(path: Path) -> None:
    """Raise `BadInput` if the file could not be written, before a long run. It changes nothing."""
    try:
        if path.exists() and not path.is_file():
            raise BadInput(f"--output: {path} is not a regular file; give the name of one")
        if path.exists():
            path.open("ab").close()
        with drafting(Path(os.path.realpath(path))):
            pass
    except OSError as error:
        raise _unwritable(path, error) from None


def write_output(path: Path, lines: Iterable[bytes]) -> int:
    """Replace the file, keeping its mode and the links to it. Return the number of lines."""
    count = 0
    try:
        with drafting(Path(os.path.realpath(path))) as draft:
            with suppress(FileNotFoundError):
                draft.name.chmod(stat.S_IMODE(draft.target.stat().st_mode))
            with open(draft.file.fileno(), "wb", closefd=False) as file:
                for line in lines:
                    file.write(line)
                    count += 1
            sync(draft.file.fileno())
            draft.commit()
        sync_directory(draft.target.parent)
    except OSError as error:
        raise _unwritable(path, error) from None
    return count


def _unwritable(path: Path, error: OSError) -> BadInput:
    return BadInput(f"--output: cannot write {path}: {error.strerror}")
