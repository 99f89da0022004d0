"""Importing the user's code: applications and adapters."""

from __future__ import annotations

import importlib
import os
import sys
from importlib.machinery import PathFinder
from importlib.util import module_from_spec
from types import ModuleType


def import_user_module(place: str) -> ModuleType:
    """Import a module of the user's, from the current folder before anywhere else.

    Only its outermost package is looked for there first. For all other imports, ours among them,
    the current folder comes last: a `random.py` in it does not take the place of Python's own.
    """
    here = os.getcwd()
    if here not in sys.path:
        sys.path.append(here)
    outermost = place.partition(".")[0]
    if outermost not in sys.modules and outermost not in sys.stdlib_module_names:
        installed = (sys.prefix, sys.base_prefix)
        users = [path for path in sys.path if not path.startswith(installed)]
        found = PathFinder.find_spec(outermost, [here, *users])
        if found is not None and found.loader is not None:
            module = module_from_spec(found)
            sys.modules[outermost] = module
            found.loader.exec_module(module)
    return importlib.import_module(place)
