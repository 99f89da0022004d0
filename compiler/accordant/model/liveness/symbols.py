"""The ghost relations that stand for events, and their rows."""

from collections.abc import Iterator, Sequence

from accordant.model.layout import History
from accordant.model.system import Received, Requested, TimedOut
from accordant.model.term import BOOL, Symbol, Term, Var, conjunction, negation

type Rows = tuple[tuple[Var, ...], Term]
"""A set: the values of some variables for which a formula holds."""


def owed_symbol(name: str, row: Sequence[Term]) -> Symbol:
    """Return the relation of a node and a request's fields, or a question's and its answer."""
    return Symbol(f"owed {row[0].sort}.{name}", tuple(one.sort for one in row), BOOL, mutable=True)


def race_symbol(first: Symbol, second: Symbol) -> Symbol:
    """Return the relation between two armed timers that the first is known to be due earlier."""
    return Symbol(f"{first} before {second}", first.arguments + second.arguments, BOOL, True)


def pending_symbol(history: History) -> Symbol:
    """Return the relation of sender, receiver and fields for the pending messages of a history."""
    sender, *rest = history.symbol.arguments
    if history.broadcast_to is not None:
        rest = [history.broadcast_to, *rest]
    return Symbol(f"awaited {history.symbol}", (sender, *rest), BOOL, mutable=True)


def received_row(history: History, trigger: Received, node: Var) -> tuple[tuple[Var, ...], Term]:
    """Return sender, receiver and fields of a receipt, and the condition that a history has it."""
    columns = [trigger.sender, node]
    conditions = list[Term]()
    cases = iter(history.present)
    for field in trigger.fields:
        if field.present is None:  # the field is no option
            columns += field.variables
            continue
        is_some = next(cases)
        if is_some is None:  # the history has both cases, and a column that tells them apart
            columns += (field.present, *field.variables)
        elif is_some:
            conditions.append(field.present)
            columns += field.variables
        else:
            conditions.append(negation(field.present))
    return tuple(columns), conjunction(conditions)


def recorded_row(history: History, row: tuple[Term, ...]) -> tuple[Term, ...]:
    """Return a pending message as a row of its history, which has no receiver of a broadcast."""
    return row if history.broadcast_to is None else (row[0], *row[2:])


def row_of(symbol: Symbol) -> tuple[Var, ...]:
    """Return a variable for each argument of a symbol."""
    return tuple(Var(f"argument {n}", sort) for n, sort in enumerate(symbol.arguments))


def fields_of(trigger: Requested | TimedOut) -> Iterator[Var]:
    """Yield the parameters for the fields of a request or timer."""
    return (variable for field in trigger.fields for variable in field.variables)
