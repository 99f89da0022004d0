"""How a command is spelled on this machine.

The two wheels must share no file, so the runtime's cannot have a script called `accordant`.
"""

import re
from typing import Final

from accordant_common.lazy import has_compiler

_ADVICE: Final = re.compile(
    r"(?<=`)accordant (node|store|commit|queue|members|certs|cluster backup|cluster restore)\b"
)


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
