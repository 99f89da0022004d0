"""Compiles C source to a shared library and loads it. Libraries are cached by their source.

The compiler is the first that works of `cc`, `gcc`, `clang` and the package `ziglang`.
"""

from __future__ import annotations

import ctypes
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from contextvars import ContextVar
from functools import lru_cache
from importlib.resources import files
from importlib.util import find_spec
from pathlib import Path
from subprocess import DEVNULL, PIPE

from accordant_common.cpus import usable_cpus

from accordant.cache.keys import platform_name
from accordant.cache.store import Store
from accordant.deadline import meanwhile

_FLAGS = ("-w", "-fPIC", "-pthread")
_PROBE = "#include <pthread.h>\nint probe(void) { return pthread_self() != 0; }\n"
_cores: ContextVar[int | None] = ContextVar("cores", default=None)


def cores() -> int:
    """Return how many cores a compilation or a search may use."""
    return min(_cores.get() or 64, usable_cpus(), 64)


@contextmanager
def using_cores(count: int | None) -> Iterator[None]:
    """Limit the body to `count` cores; all if None."""
    token = _cores.set(count)
    try:
        yield
    finally:
        _cores.reset(token)


NO_COMPILER = "there is no C compiler"


class NoCompiler(Exception):
    """There is no C compiler that works; the message says what to do."""


class TooLarge(NoCompiler):
    """A state of the instance has more bits than is sensible to compile."""


@lru_cache(maxsize=1)
def compiler() -> tuple[str, ...] | None:
    """Return the command of the C compiler; None if there is none.

    The last candidate is not probed: there is no alternative, and `load` reports its error.
    """
    programs: dict[str, tuple[str, ...]] = {}
    for found in filter(None, map(shutil.which, ("cc", "gcc", "clang"))):
        programs.setdefault(os.path.realpath(found), (found,))
    candidates = list(programs.values())
    if find_spec("ziglang") is not None:
        candidates.append((sys.executable, "-m", "ziglang", "cc"))
    return next(filter(_works, candidates[:-1]), candidates[-1]) if candidates else None


def _works(command: Sequence[str]) -> bool:
    """Whether a compiler can build a library. macOS has a `cc` even without developer tools."""
    with tempfile.TemporaryDirectory(prefix="accordant-", ignore_cleanup_errors=True) as own:
        try:
            _compile((*command, *_FLAGS), [_PROBE], Path(own) / "probe.so")
        except NoCompiler:
            return False
    return True


def load(texts: Sequence[str], unoptimized: bool = False, level: str = "-O1") -> ctypes.CDLL:
    """Return the library of C texts, a new one each time. Raises `NoCompiler`.

    `unoptimized`: compile in a third of the time what then takes several times as long. Otherwise
    `level` says how much to optimize.
    """
    command = compiler()
    if command is None:
        raise NoCompiler(NO_COMPILER)
    command = (*command, "-O0" if unoptimized else level, *_FLAGS)
    key, store = "\0".join((platform_name(), *command, *texts)), Store()
    with tempfile.TemporaryDirectory(prefix="accordant-", ignore_cleanup_errors=True) as own:
        # A search keeps its states in the library's globals, so each needs a copy.
        library = Path(own) / "instance.so"
        if (content := store.read("native", key)) is not None:
            library.write_bytes(content)
            with suppress(OSError):  # for example, it was linked against another C library
                return ctypes.CDLL(str(library))
        with meanwhile("compiling C code"):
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
    """Compile texts to a library, at the same time if there are several cores."""
    objects = []
    with ExitStack() as running:
        waiting: list[subprocess.Popen[str]] = []
        for number, text in enumerate(texts, 1):
            source = library.with_name(f"part{number}.c")
            source.write_text(text, encoding="utf-8")
            objects.append(str(source.with_suffix(".o")))
            line = [*command, "-c", "-o", objects[-1], str(source)]
            waiting.append(running.enter_context(_started(line)))
            while len(waiting) >= (1 if number == len(texts) else cores()):
                _wait_for(command, waiting.pop(0))
    with _started([*command, "-shared", "-o", str(library), *objects]) as linker:
        _wait_for(command, linker)


@contextmanager
def _started(line: Sequence[str]) -> Iterator[subprocess.Popen[str]]:
    """Run a compiler, and end it after an error or at the time limit.

    Its children write the files, so it gets a process group in which they end with it.
    """
    try:
        process = subprocess.Popen(
            line, stdin=DEVNULL, stdout=PIPE, stderr=PIPE, errors="replace", process_group=0
        )
    except OSError as error:
        raise NoCompiler(f"{line[0]} does not start: {error.strerror}") from None
    with process:
        try:
            yield process
        finally:
            if process.returncode is None:
                with suppress(OSError):  # it has just ended
                    os.killpg(process.pid, signal.SIGTERM)


def _wait_for(command: Sequence[str], process: subprocess.Popen[str]) -> None:
    _, complaint = process.communicate()
    if process.returncode != 0:
        lines = complaint.splitlines()
        first = next((line for line in lines if "error" in line), lines[0] if lines else "")
        raise NoCompiler(f"{Path(command[0]).name} does not compile this: {first}")
