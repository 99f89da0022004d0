"""The user's file, and the account of an exception in it."""

import hashlib
import inspect
import sys
import traceback
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from importlib.machinery import SourceFileLoader
from importlib.util import module_from_spec, spec_from_loader
from pathlib import Path
from typing import Any, Final, NamedTuple, cast

from accordant_common import introspection

from accordant_runtime.mapreduce.errors import BadInput, JobFailed
from accordant_runtime.user_modules import search_user_folders

_MODULE: Final = "mapreduce_job"
"""The job's name as a module. It is not the file's, which may be that of another module."""
_PARAMETERS: Final = {
    "map": ("name", "text"),
    "reduce": ("key", "values"),
    "combine": ("key", "values"),
}


class Job(NamedTuple):
    """The functions of a job."""

    map: Callable[[str, str], Iterable[tuple[Any, Any]] | None]
    reduce: Callable[[Any, list[Any]], Any]
    combine: Callable[[Any, list[Any]], Any] | None = None


def digest_of(path: Path) -> str:
    """Return what identifies a job's source. Raises `BadInput`."""
    return hashlib.sha256(_source(path)).hexdigest()


def load_job(path: Path, digest: str | None = None, *, combines: bool = False) -> Job:
    """Run a file, and return its functions. It can import modules beside it. Raises `BadInput`."""
    source = _source(path)
    if digest not in (None, hashlib.sha256(source).hexdigest()):
        raise BadInput(f"the job {path} differs from the one with which the run began")
    loader = SourceFileLoader(_MODULE, str(path))
    specification = spec_from_loader(_MODULE, cast(Any, loader))
    assert specification is not None
    module = sys.modules[_MODULE] = module_from_spec(specification)  # for pickle to find classes
    module.__file__ = str(path)
    search_user_folders(path)
    try:
        exec(loader.source_to_code(source, str(path)), vars(module))
        defined = {name: getattr(module, name, None) for name in _PARAMETERS}  # also lazily
    except (Exception, SystemExit) as error:
        raise BadInput(f"{users_traceback(error)}cannot load the job {path}") from None
    combine = defined["combine"] if combines else None
    for name, parameters in _PARAMETERS.items():
        if name == "combine" and combine is None:
            continue
        if not _accepts(defined[name], parameters):
            raise BadInput(f"{path} must have `def {name}({', '.join(parameters)}):`")
    return Job(module.map, module.reduce, combine)


def has_combine() -> bool:
    """Whether the loaded job has a function called `combine`, be it used or not."""
    return callable(getattr(sys.modules[_MODULE], "combine", None))


def make_importable(path: Path, folder: Path) -> None:
    """Let the processes that `multiprocessing` spawns import the job, by a module in `folder`."""
    (folder / f"{_MODULE}.py").write_text(
        f"from pathlib import Path\nfrom {__name__} import load_job\n"
        f"load_job(Path({str(path)!a}))\n",
        "ascii",
    )
    sys.path.append(str(folder))


def is_loading() -> bool:
    """Whether the caller was reached from the top level of a job that is being loaded."""
    frames = traceback.walk_stack(inspect.currentframe())
    return any(frame.f_code is load_job.__code__ for frame, _ in frames)


def _source(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError as error:
        raise BadInput(f"cannot read the job {path}: {error.strerror}") from None


def failure(error: BaseException, account: str) -> JobFailed:
    """Return an exception of the user's as `JobFailed`; `account` says in which call it arose."""
    if isinstance(error, JobFailed):
        return error
    return JobFailed(users_traceback(error) + account)


@contextmanager
def blaming(account: str) -> Iterator[None]:
    """Raise any exception of the body as its `failure`."""
    try:
        yield
    except BaseException as error:  # also `sys.exit`, and a cancelled `asyncio.run`
        raise failure(error, account) from None


def users_traceback(error: BaseException) -> str:
    """Return a traceback that begins in the user's code."""
    frames = error.__traceback__
    while frames is not None and _is_ours(frames.tb_frame.f_globals.get("__name__", "")):
        frames = frames.tb_next
    return "".join(traceback.format_exception(type(error), error, frames))


def _is_ours(module: str) -> bool:
    return module.startswith((f"{__package__}.", "importlib.", "contextlib"))


def _accepts(function: object, arguments: tuple[str, ...]) -> bool:
    if not callable(function) or inspect.iscoroutinefunction(function):
        return False
    try:
        introspection.signature(function).bind(*arguments)
    except TypeError:
        return False
    except ValueError:  # a built-in function may have no signature
        pass
    return True
