"""Starting processes of our own: which modules they find, and what an interrupt does meanwhile.

A process that Python starts with `-m` or `-c` looks for every module in the current folder first.
There lie a user's files, and one called `types.py` or `random.py` would be taken for Python's own.
So our processes begin with the path of Python itself and what is installed; the other places that
this process knows come after it. An application of the user's is found there, and hides nothing.
"""

import os
import pickle
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from types import TracebackType
from typing import IO, Any, Final, Self
lazy import ctypes

from accordant_common import PACKAGES

_DIE_WITH_PARENT: Final = 1  # PR_SET_PDEATHSIG

_CLEANING_UP: Final = 0.2
"""The seconds in which a process can end its own children, and delete its files."""

_START: Final = """\
import sys
sys.path[:0] = [path for path in {own!r} if path not in sys.path]
sys.path += [path for path in {others!r} if path not in sys.path]
from {module} import main
sys.exit(main())
"""


def python(module: str, *arguments: str) -> tuple[str, ...]:
    """Return the command that calls `main()` of one of our modules in a new Python.

    It takes our packages from where this process has them, even if others are installed.
    """
    others = [os.path.abspath(path) for path in sys.path]
    program = _START.format(own=_own_paths(), others=others, module=module)
    return (sys.executable, "-P", "-c", program, *arguments)


def _own_paths() -> list[str]:
    """Return the directories from which this process has our packages."""
    loaded = [sys.modules[name] for name in PACKAGES if name in sys.modules]
    return list(dict.fromkeys(os.path.dirname(p) for package in loaded for p in package.__path__))


def paths_in(folder: os.PathLike[str]) -> set[str]:
    """Return the entries of `PYTHONPATH` in a folder, made absolute, unless they provide us."""
    root, own = Path(folder).resolve(), {Path(path).resolve() for path in _own_paths()}
    real = {path: Path(path).resolve() for path in _entries("PYTHONPATH")}
    return {path for path in real if real[path].is_relative_to(root) and real[path] not in own}


def environment_without(folder: os.PathLike[str]) -> dict[str, str]:
    """Return the environment for a process that runs in a folder, and must import nothing from it.

    Python reads `PYTHONPATH` before any code of ours runs, and an empty or relative entry would
    then stand for that folder. So would one of `PATH`, and the start of the path of `python -m`.
    """
    inside, environment = paths_in(folder), os.environ | {"PYTHONSAFEPATH": "1"}
    environment["PYTHONPATH"] = os.pathsep.join(
        p for p in _entries("PYTHONPATH") if p not in inside
    )
    environment["PATH"] = os.pathsep.join(_entries("PATH")) or os.defpath
    return environment


def _entries(variable: str) -> list[str]:
    value = os.environ.get(variable)
    return [os.path.abspath(path) for path in value.split(os.pathsep)] if value else []


def pipe_for_answers() -> IO[bytes]:
    """Return where a process of ours writes its answers; it leaves interrupts to its parent.

    An interrupt goes to the whole group of processes, and the parent decides what to do of it.
    Nothing but answers may go to the pipe, whatever a library prints.
    """
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    answers = os.fdopen(os.dup(sys.stdout.fileno()), "wb")
    os.dup2(sys.stderr.fileno(), sys.stdout.fileno())
    return answers


def die_with_parent() -> None:
    """Have the system kill this process when its parent has gone, even while it is stopped."""
    if sys.platform == "linux":
        with suppress(OSError, AttributeError):
            ctypes.CDLL(None).prctl(_DIE_WITH_PARENT, signal.SIGKILL)


@contextmanager
def interrupts_later() -> Iterator[None]:
    """Hold back an interrupt: one while a process is started would leave it, known to nobody.

    A signal mask will not do: a library's thread that does not block the signal gets it.
    """
    if threading.current_thread() is not threading.main_thread():
        yield  # interrupts go to the main thread
        return
    held: list[int] = []
    before = signal.signal(signal.SIGINT, lambda number, frame: held.append(number))
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before or signal.SIG_DFL)
        if held and callable(before):
            before(signal.SIGINT, None)
        elif held:
            signal.raise_signal(signal.SIGINT)


@contextmanager
def deaf_to_interrupts() -> Iterator[None]:
    """Have processes that are started meanwhile not be told of interrupts, which go to all.

    A terminal sends them to the whole group, and this process ends the others. What comes
    meanwhile is held back, as `interrupts_later` has it.
    """
    with interrupts_later():
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
        try:
            yield
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)


class Aside:
    """A process that answers one question, while this one does something else.

    Use it in a `with` statement, which ends it.
    """

    def __init__(self, module: str, question: object, take: Callable[[Any], None]) -> None:
        """Ask `main()` of a module.

        `take` is called with each answer as it comes, in another thread.
        """
        self._take = take
        with interrupts_later():
            self._process = subprocess.Popen(
                python(module),
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL,
            )
        self._reader = threading.Thread(target=self._converse, args=(question,), daemon=True)
        self._reader.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        at: TracebackType | None,
    ) -> None:
        self._process.terminate()
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(_CLEANING_UP)
        self._process.kill()
        self._process.wait()
        self._reader.join()

    def _converse(self, question: object) -> None:
        """Ask, and take the answers as they come, until the process ends."""
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        try:  # closing the pipe fails too, if a part of the question is still in its buffer
            with self._process.stdin as source, self._process.stdout as answers:
                pickle.dump(question, source)
                source.flush()
                while True:
                    self._take(pickle.load(answers))
        except EOFError, OSError, ValueError, pickle.UnpicklingError:
            return  # it has ended, or was ended

    @property
    def has_ended(self) -> bool:
        """Whether it has said all that it has to say."""
        return not self._reader.is_alive()

    def wait(self, seconds: float) -> None:
        """Let it go on until it is done, for so long at most."""
        self._reader.join(max(0.0, seconds))
