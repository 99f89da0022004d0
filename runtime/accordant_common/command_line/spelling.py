"""How a command is spelled on this machine.

The two wheels must share no file, so the runtime's cannot have a script called `accordant`.
"""

from accordant_common.lazy import has_compiler


def spelled(command: str) -> str:
    """Return a command such as `store repair`, preceded by the program that runs it here."""
    if has_compiler():
        return f"accordant {command}"
    if command.split()[:1] == ["node"]:
        return f"accordant-{command}"
    return f"accordant-runtime {command}"
