"""Compiles C source to a shared library and loads it. Libraries are cached by their source.

The compiler is the first that works of `cc`, `gcc`, `clang` and the package `ziglang`.
"""

import ctypes
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections import deque
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from contextvars import ContextVar
from functools import lru_cache
from importlib.resources import files
from importlib.util import find_spec
from itertools import count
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
    """There is no C compiler that works."""

    @property
    def explanation(self) -> str:
        """The message, and what to do."""
        return f"{self}; `pip install ziglang` provides one"


class TooLarge(NoCompiler):
    """A state of the instance has more bits than is sensible to compile."""

    @property
    def explanation(self) -> str:
        """Another compiler would not help."""
        return str(self)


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
            deque(_compile((*command, *_FLAGS), [_PROBE], Path(own) / "probe.so"), 0)
        except NoCompiler:
            return False
    return True


def load(texts: Sequence[str], unoptimized: bool = False, level: str = "-O1") -> ctypes.CDLL:
    """Return the library of C texts, a new one each time. Raises `NoCompiler`.

    `unoptimized`: compile in a third of the time what then takes several times as long. Otherwise
    `level` says how much to optimize.
    """
    with compiling(texts, "-O0" if unoptimized else level) as loaded:
        return loaded()


@contextmanager
def compiling(texts: Sequence[str], level: str) -> Iterator[Callable[[], ctypes.CDLL]]:
    """Let the compiler run beside the body. Yield a `load` that waits for it."""
    command = compiler()
    if command is None:
        raise NoCompiler(NO_COMPILER)
    command = (*command, level, *_FLAGS)
    key, store = "\0".join((platform_name(), *command, *texts)), Store()

    def loaded() -> ctypes.CDLL:
        # A search keeps its states in the library's globals, so each needs a copy.
        library = Path(own) / f"instance{next(copies)}.so"
        if (content := store.read("native", key)) is not None:
            library.write_bytes(content)
            with suppress(OSError):  # for example, it was linked against another C library
                return ctypes.CDLL(str(library))
        with meanwhile("compiling C code"):
            deque(stages, 0)
        library.write_bytes(content := built.read_bytes())
        try:
            found = ctypes.CDLL(str(library))
        except OSError as error:
            raise NoCompiler(f"compiled code does not load: {error}") from None
        store.write("native", key, content)
        return found

    with tempfile.TemporaryDirectory(prefix="accordant-", ignore_cleanup_errors=True) as own:
        built, copies = Path(own) / "built.so", count()
        with closing(_compile(command, texts, built)) as stages:
            if not store.path("native", key).exists():
                next(stages, None)
            yield loaded


def load_beside(package: str, *names: str) -> ctypes.CDLL | None:
    """Return the library of C files of a package, as one text; None without a compiler."""
    try:
        return load(["".join((files(package) / name).read_text("utf-8") for name in names)])
    except NoCompiler:
        return None


def _compile(command: Sequence[str], texts: Sequence[str], library: Path) -> Generator[None]:
    """Compile texts to a library, at the same time if there are several cores.

    It yields whenever it would wait for the compiler.
    """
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
                yield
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
