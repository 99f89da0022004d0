"""Keeps the folder of an installed command off the path on which modules are found."""

import os
import sys


def drop_script_folder() -> None:
    """Undo what Python does for a script: it looks for every module beside it first.

    Beside a command are the scripts of other packages, such as the `models.py` of python-sat.
    A program of the user's that calls a command's `main` keeps its folder.
    """
    script = getattr(sys.modules.get("__main__"), "__file__", None)
    if not script or script.endswith(".py"):
        return
    if sys.path[:1] == [os.path.dirname(os.path.realpath(script))]:
        del sys.path[0]
