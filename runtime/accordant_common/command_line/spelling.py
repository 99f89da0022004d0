"""How a command is spelled on this machine.

The two wheels must share no file, so the runtime's cannot have a script called `accordant`.
"""

import re
from typing import Final
lazy from importlib.util import find_spec

_ADVICE: Final = re.compile(
    r"(?<=`)accordant (node|store|commit|queue|members|certs|cluster backup|cluster restore)\b"
)


def has_compiler() -> bool:
    """Whether the package `accordant` is installed. A plain folder of that name does not count."""
    found = find_spec("accordant")
    return found is not None and found.has_location


def program() -> str:
    """Return the program that runs the commands for operators here."""
    return "accordant" if has_compiler() else "accordant-runtime"


def spelled(command: str) -> str:
    """Return a command such as `store repair`, preceded by the program that runs it here."""
    if command.split()[:1] == ["node"] and not has_compiler():
        return f"accordant-{command}"
    return f"{program()} {command}"


def respelled(message: str) -> str:
    """Return a message, perhaps from another machine, with its commands as they run here."""
    return _ADVICE.sub(lambda found: spelled(found[1]), message)
