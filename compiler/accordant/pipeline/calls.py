"""What all functions of the API do around their work: check arguments, and convert exceptions."""

from __future__ import annotations

import gc
import math
import os
import re
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING, TypeAlias, TypeVar

from accordant_common.cpus import usable_cpus
from accordant_common.errors import AccordantError

from accordant.api.result import Progress, Result
from accordant.cache.store import size_limit
from accordant.errors import InternalError, UsageError

if TYPE_CHECKING:
    from accordant_common.workers.pool import Crew

PathLike: TypeAlias = "str | os.PathLike[str]"
Callback: TypeAlias = Callable[[Progress], object]

_Result = TypeVar("_Result", bound=Result)
_LOCK = threading.RLock()


class Call:
    """A running call, and its progress callback."""

    def __init__(self, callback: Callback | None) -> None:
        self.protocol = ""
        self.raised: Exception | None = None
        self._callback = callback

    def begin(self, protocol: str, warnings: str = "") -> None:
        """Start on a protocol."""
        self.protocol = protocol
        self.warn(warnings)

    def advance(self, done: int, total: int | None, message: str) -> None:
        """Report what is being done."""
        self._send(Progress(self.protocol, message, done, total))

    def warn(self, text: str) -> None:
        """Report a warning, unless it is empty."""
        if text:
            self._send(Progress(self.protocol, warning=text))

    def report(self, result: _Result) -> _Result:
        """Report a result, so far or final, and return it."""
        self._send(Progress(result.protocol, result.status, result=result))
        return result

    def _send(self, event: Progress) -> None:
        try:
            if self._callback is not None:
                self._callback(event)
        except Exception as error:
            self.raised = error
            raise


@contextmanager
def calling(callback: Callback | None, cache: bool | PathLike = True) -> Iterator[Call]:
    """Run the body as a call of the API, which raises only `AccordantError`.

    The callback's own exceptions pass unchanged. Calls run one at a time: the engines keep state in
    the process, and subprocesses find the cache directory in its environment.
    """
    if callback is not None and not callable(callback):
        raise UsageError(f"progress: {callback!r} is not a function")
    call = Call(callback)
    with _LOCK, rare_collections():
        before = os.environ.get("ACCORDANT_CACHE")
        try:
            check_cache_limit()
            if not isinstance(cache, bool):
                os.environ["ACCORDANT_CACHE"] = str(path_of("cache", cache))
            yield call
        except Exception as error:
            if error is call.raised or isinstance(error, AccordantError):
                raise
            if isinstance(error, OSError):
                raise UsageError(str(error)) from error
            raise InternalError.of(error) from error
        finally:
            if before is not None:
                os.environ["ACCORDANT_CACHE"] = before
            else:
                os.environ.pop("ACCORDANT_CACHE", None)


def check_cache_limit() -> None:
    """Raise `UsageError` if `ACCORDANT_CACHE_MB` is not valid."""
    try:
        size_limit()
    except ValueError as error:
        raise UsageError(str(error)) from None


@contextmanager
def rare_collections() -> Iterator[None]:
    """Let the cycle collector run seldom: terms are many, live long and have no cycles."""
    thresholds = gc.get_threshold()
    gc.set_threshold(200_000, *thresholds[1:])
    try:
        yield
    finally:
        gc.set_threshold(*thresholds)


def path_of(name: str, value: PathLike, resolve: Callable[[str], Path] = Path) -> Path:
    """Return an argument as a path; `resolve` also knows bundled names."""
    if isinstance(value, ModuleType):
        value = value.__file__ or ""
    text = os.fspath(value) if isinstance(value, str | os.PathLike) else None
    if not isinstance(text, str) or "\0" in text:
        raise UsageError(f"{name}: {value!r:.60} is not a path")
    if "\n" in text and not os.path.lexists(text):
        raise UsageError(f"{name}: expected a path, not a file's text; write the text to a file")
    return resolve(text)


def check_amounts(**values: float) -> None:
    """Raise `UsageError` unless each argument is a finite number above 0."""
    for name, value in values.items():
        valid = isinstance(value, int | float) and not isinstance(value, bool)
        if not (valid and 0 < value < math.inf):
            raise UsageError(f"{name}: {value!r} is not a number above 0")


def check_limits(**values: float | None) -> None:
    """Do what `check_amounts` does, but allow None."""
    check_amounts(**{name: value for name, value in values.items() if value is not None})


def check_integers(least: int | None, /, **values: int) -> None:
    """Raise `UsageError` unless each argument is an integer, of at least `least` if given."""
    for name, value in values.items():
        if not isinstance(value, int) or isinstance(value, bool):
            raise UsageError(f"{name}: {value!r} is not an integer")
        if least is not None and value < least:
            raise UsageError(f"{name}: must be at least {least}")


def check_flags(**values: bool) -> None:
    """Raise `UsageError` unless each argument is True or False."""
    for name, value in values.items():
        if not isinstance(value, bool):
            raise UsageError(f"{name}: {value!r:.60} is not True or False")


def check_choice(name: str, value: object, *choices: str) -> None:
    """Raise `UsageError` unless an argument is one of the choices."""
    if value not in choices:
        raise UsageError(f"{name}: {value!r} is not one of {', '.join(choices)}")


def sizes_of(option: str, value: Mapping[str, int] | str | None) -> dict[str, int]:
    """Return numbers by name, given as a mapping or as `NAME=N,…`."""
    if isinstance(value, Mapping):
        value = ",".join(f"{name}={number!r}" for name, number in value.items())
    if not isinstance(value, str | None):
        raise UsageError(f"{option}: {value!r} does not map names to numbers")
    sizes: dict[str, int] = {}
    for part in filter(None, (piece.strip() for piece in (value or "").split(","))):
        name, _, number = (piece.strip() for piece in part.partition("="))
        if not re.fullmatch("[0-9]{1,9}", number):
            form = "ROLE" if option == "--nodes" else "NAME"
            raise UsageError(f"{option}: `{part}` is not of the form {form}=NUMBER")
        if sizes.setdefault(name, int(number)) != int(number):
            raise UsageError(f"{option}: `{name}` is given twice")
    return sizes


def processes(jobs: int | None) -> int:
    """Return the number of processes: one per core by default."""
    jobs = usable_cpus() if jobs is None else jobs
    check_integers(1, jobs=jobs)
    return jobs


def dask_address(text: str) -> tuple[str, int]:
    """Return the host and port of `dask://HOST:PORT`."""
    pattern = r"dask://(?:\[([0-9a-fA-F:.]+)\]|([^\s/:\[\]]+)):([0-9]{1,5})/?"
    found = re.fullmatch(pattern, str(text))
    if found is None or not 0 < int(found[3]) < 65536:
        raise UsageError(
            f"`{text}` is not of the form dask://HOST:PORT, the address of a Dask scheduler"
        )
    return found[1] or found[2], int(found[3])


@contextmanager
def worker_pool(workers: str | None) -> Iterator[Crew | None]:
    """Connect to the Dask cluster at an address, if one is given."""
    if workers is None:
        yield None
        return
    from importlib.util import find_spec

    address = dask_address(workers)
    if find_spec("distributed") is None:
        raise UsageError("--workers needs Dask: pip install distributed")
    from accordant_common.processes import deaf_to_interrupts
    from accordant_common.workers.dask_cluster import Machines
    from accordant_common.workers.pool import CrewError

    try:
        with deaf_to_interrupts():  # its threads: an interrupt is for this one
            machines = Machines(*address)
        try:
            yield machines
        finally:
            machines.close()
    except CrewError as error:
        raise UsageError(str(error)) from None
