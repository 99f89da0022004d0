"""Compiling the C text of an instance, once for each text.

The compiler is `cc`. Where there is none it is the one in the package `ziglang`, which
`pip install ziglang` brings. What was compiled is kept beside the proofs.
"""

from __future__ import annotations

import ctypes
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from contextlib import suppress
from functools import lru_cache
from importlib.resources import files
from importlib.util import find_spec
from pathlib import Path

from accordant.cache.keys import platform_name
from accordant.cache.store import Store

_FLAGS = ("-w", "-fPIC", "-pthread")


class NoCompiler(Exception):
    """There is no C compiler that works; the message says what to do."""


class TooLarge(NoCompiler):
    """A state of the instance has more bits than is sensible to compile."""


@lru_cache(maxsize=1)
def compiler() -> tuple[str, ...] | None:
    """Return the command of the C compiler; None if there is none."""
    for name in ("cc", "gcc", "clang"):
        found = shutil.which(name)
        if found is not None:
            return (found,)
    if find_spec("ziglang") is not None:
        return (sys.executable, "-m", "ziglang", "cc")
    return None


def load(texts: Sequence[str], quick: bool = False, level: str = "-O1") -> ctypes.CDLL:
    """Return the library of C texts, a new one each time. Raises `NoCompiler`.

    `quick`: compile in a third of the time what then takes several times as long. Otherwise
    `level` says how much to optimize.
    """
    command = compiler()
    if command is None:
        raise NoCompiler("there is no C compiler")
    command = (*command, "-O0" if quick else level, *_FLAGS)
    key, store = "\0".join((platform_name(), *command, *texts)), Store()
    with tempfile.TemporaryDirectory(prefix="accordant-") as own:
        # What a visit has found is in its library: two of them must not share one.
        library = Path(own) / "instance.so"
        if (content := store.read("native", key)) is not None:
            library.write_bytes(content)
            with suppress(OSError):  # for example, it was linked against another C library
                return ctypes.CDLL(str(library))
        _compile(command, texts, library)
        try:
            loaded = ctypes.CDLL(str(library))
        except OSError as error:
            raise NoCompiler(f"compiled code does not load: {error}") from None
        store.write("native", key, library.read_bytes())
        return loaded


def load_beside(package: str, *names: str) -> ctypes.CDLL | None:
    """Return the library of C files of a package, as one text; None without a compiler."""
    try:
        return load(["".join((files(package) / name).read_text("utf-8") for name in names)])
    except NoCompiler:
        return None


def _compile(command: Sequence[str], texts: Sequence[str], library: Path) -> None:
    """Compile texts to a library, all at the same time."""
    begun = []
    for number, text in enumerate(texts):
        source = library.with_name(f"part{number}.c")
        source.write_text(text, encoding="utf-8")
        made = source.with_suffix(".o")
        line = [*command, "-c", "-o", str(made), str(source)]
        begun.append((made, subprocess.Popen(line, stderr=subprocess.PIPE, text=True)))
    try:
        for _, process in begun:
            _, complaint = process.communicate()
            _check(command, process.returncode, complaint)
    finally:  # after an error or at the time limit, some are still running
        for _, process in begun:
            with process:
                process.terminate()
    line = [*command, "-shared", "-o", str(library), *(str(made) for made, _ in begun)]
    linked = subprocess.run(line, capture_output=True, text=True, check=False)
    _check(command, linked.returncode, linked.stderr)


def _check(command: Sequence[str], code: int, complaint: str) -> None:
    if code != 0:
        lines = complaint.splitlines()
        first = next((line for line in lines if "error" in line), lines[0] if lines else "")
        raise NoCompiler(f"{Path(command[0]).name} does not compile this: {first}")
