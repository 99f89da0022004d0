"""Importing the user's code, and saying where that has failed."""

import importlib
import os
import site
import sys
import sysconfig
import traceback
from contextlib import suppress
from importlib.machinery import PathFinder
from importlib.util import module_from_spec
from types import ModuleType

from accordant_common import PACKAGES


def search_user_folders(file: str | os.PathLike[str] | None = None) -> None:
    """Let imports find the modules beside a file of the user's, and those of the current folder.

    They come last. We import many modules only when they are needed, and a `random.py` or a
    `redis.py` of the user's must not take their place.
    """
    # Another command, such as pytest or gunicorn, may have put its folder on the path.
    scripts = {
        os.path.realpath(sysconfig.get_path("scripts", scheme))
        for scheme in (sysconfig.get_default_scheme(), sysconfig.get_preferred_scheme("user"))
    }
    path = [entry for entry in sys.path if os.path.realpath(entry) not in scripts]
    folders = [] if file is None else [os.path.dirname(os.path.realpath(file))]
    with suppress(FileNotFoundError):  # the current folder may have been deleted
        folders.append(os.getcwd())
    # One assignment, since other threads may be importing.
    sys.path[:] = dict.fromkeys([*path, *folders])


def import_user_module(place: str) -> ModuleType:
    """Import a module of the user's, from the current folder before anywhere else.

    That holds for its outermost package. What it imports is found as `search_user_folders` says.
    """
    search_user_folders()
    outermost = place.partition(".")[0]
    if outermost not in sys.modules and outermost not in sys.stdlib_module_names:
        installed = (sys.prefix, sys.base_prefix)
        users = [path for path in sys.path if not path.startswith(installed)]
        found = PathFinder.find_spec(outermost, [os.getcwd(), *users])
        if found is not None and found.loader is not None:
            module = module_from_spec(found)
            sys.modules[outermost] = module
            try:
                found.loader.exec_module(module)
            except BaseException:
                sys.modules.pop(outermost, None)  # or the next import would return half of it
                raise
    return importlib.import_module(place)


def located(error: BaseException, place: str = "") -> str:
    """Return an exception's class, and the last line of the user's code that led to it.

    It has neither the exception's text nor that of the line, since they may have a password.
    The package of the module `place` counts as the user's code even if it is installed.
    """
    line = _last_line(error, place)
    return f"{type(error).__name__} at {line}" if line else type(error).__name__


def missing_module(error: ModuleNotFoundError, place: str) -> str:
    """Return the message for a module that is `place` itself, or that its code imports."""
    line = _last_line(error, place)
    importer = f", which is imported at {line}" if line else ""
    return (
        f"no module `{error.name}`{importer}; it must be in the current directory or on PYTHONPATH"
    )


def _last_line(error: BaseException, place: str) -> str | None:
    if isinstance(error, SyntaxError) and os.path.isfile(error.filename or ""):
        return f"{error.filename}:{error.lineno}"  # that file has no frame
    libraries = [sysconfig.get_path("stdlib"), *site.getsitepackages(), site.getusersitepackages()]
    not_users = ("<", *(os.path.join(folder, "") for folder in libraries))
    for frame, line in reversed(list(traceback.walk_tb(error.__traceback__))):
        file = frame.f_code.co_filename
        package = str(frame.f_globals.get("__name__")).partition(".")[0]
        is_named = package == place.partition(".")[0]
        if package not in PACKAGES and (is_named or not file.startswith(not_users)):
            return f"{file}:{line}"
    return None
