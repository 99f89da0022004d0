"""How a spec writes the ghosts of the tail. This is only for messages; no proof depends on it."""

from collections.abc import Sequence
from itertools import product

from accordant.model.liveness.symbols import owed_symbol, race_symbol, row_of
from accordant.model.system import Model
from accordant.model.term import Symbol


def as_written(model: Model, symbol: Symbol, arguments: Sequence[str]) -> str:
    """Return a row of `due_before` or `owed`, given a text for each argument."""
    for first, second in product(model.timers, repeat=2):
        if symbol == race_symbol(first.armed, second.armed):
            width = len(first.armed.arguments)
            fast = _at_node(first.name, arguments[:width])
            slow = _at_node(second.name, arguments[width:])
            return f"due_before({fast}, {slow})"
    for request in model.requests if arguments else ():
        if symbol == owed_symbol(request.name, row_of(symbol)):
            return f"owed({_at_node(request.name, arguments)})"
    for question, _ in model.questions if arguments else ():
        if symbol == owed_symbol(question, row_of(symbol)):
            return f"owed({_at_node(question, arguments[:-1])}, {arguments[-1]})"
    return f"{symbol}({', '.join(arguments)})"


def _at_node(name: str, arguments: Sequence[str]) -> str:
    node, *fields = arguments
    return f"{node}.{name}({', '.join(fields)})" if fields else f"{node}.{name}"
