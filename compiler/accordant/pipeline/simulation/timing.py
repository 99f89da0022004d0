"""Whether a module arms its timers as its spec does now. The spec's hash leaves that out."""

import ast
from collections import Counter
from pathlib import Path

from accordant.emit.module import emit
from accordant.frontend import Compiled


def has_other_timing(module: Path, spec: Compiled) -> bool:
    """Whether the module arms a timer with a delay, or in a way, that the spec no longer has."""
    present = _armings(emit(spec.protocol, spec_path="", proved=False))
    timers = {arming[0] for arming in present}
    return any(arming[0] in timers for arming in _armings(module.read_bytes()) - present)


def _armings(source: str | bytes) -> Counter[tuple[str, ...]]:
    """Count the `Arm` effects in a module, by the timer's class, its delays and `if_idle`."""
    found = Counter[tuple[str, ...]]()
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Call(ast.Name("Arm"), [ast.Call(ast.Name(timer)), *delays], keywords):
                found[timer, *map(ast.unparse, (*delays, *keywords))] += 1
    return found
