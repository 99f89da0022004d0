"""The user's file, and the account of an exception in it."""

from __future__ import annotations

import inspect
import sys
import traceback
from collections.abc import Callable, Iterable
from importlib.machinery import SourceFileLoader
from importlib.util import module_from_spec, spec_from_loader
from pathlib import Path
from typing import Any, Final, NamedTuple

from examples.batch.errors import BadInput

_MODULE: Final = "mapreduce_job"
"""The job's name as a module. It is not the file's, which may be that of another module."""
_PARAMETERS: Final = {"map": ("name", "text"), "reduce": ("key", "values")}


class Job(NamedTuple):
    """The functions of a job."""

    map: Callable[[str, str], Iterable[tuple[Any, Any]] | None]
    reduce: Callable[[Any, list[Any]], Any]


def load_job(path: Path) -> Job:
    """Run a file, and return its functions. It can import modules beside it. Raises `BadInput`."""
    loader = SourceFileLoader(_MODULE, str(path))
    specification = spec_from_loader(_MODULE, loader)
    assert specification is not None
    module = sys.modules[_MODULE] = module_from_spec(specification)  # for pickle to find classes
    module.__file__ = str(path)
    try:
        source = path.read_bytes()
    except OSError as error:
        raise BadInput(f"cannot read the job {path}: {error.strerror}") from None
    if (folder := str(path.resolve().parent)) not in sys.path:
        sys.path.append(folder)
    try:
        exec(loader.source_to_code(source, str(path)), vars(module))
    except (Exception, SystemExit) as error:
        raise BadInput(f"{users_traceback(error)}cannot load the job {path}") from None
    for name, parameters in _PARAMETERS.items():
        if not _accepts(vars(module).get(name), parameters):
            raise BadInput(f"{path} must have `def {name}({', '.join(parameters)}):`")
    return Job(module.map, module.reduce)


def users_traceback(error: BaseException) -> str:
    """Return a traceback that begins in the user's code."""
    frames = error.__traceback__
    while frames is not None and _is_ours(frames.tb_frame.f_globals.get("__name__", "")):
        frames = frames.tb_next
    return "".join(traceback.format_exception(type(error), error, frames))


def _is_ours(module: str) -> bool:
    return module.startswith((f"{__package__}.", "importlib."))


def _accepts(function: object, arguments: tuple[str, ...]) -> bool:
    if not callable(function) or inspect.iscoroutinefunction(function):
        return False
    try:
        inspect.signature(function).bind(*arguments)
    except TypeError:
        return False
    except ValueError:  # a built-in function may have no signature
        pass
    return True
