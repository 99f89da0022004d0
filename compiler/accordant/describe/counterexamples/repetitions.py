"""The two events that have made a `repeated` true. A state records an event only once."""

from collections.abc import Collection, Iterator
from dataclasses import replace
from itertools import islice
from typing import Final

from accordant.describe.counterexamples.executions import step_numbers
from accordant.describe.counterexamples.states import Painter
from accordant.finite.domains import Row, Structure
from accordant.finite.reference import Cell, evaluate
from accordant.finite.steps import apply
from accordant.model.term import Symbol, symbols_of
from accordant.verdict import Reachable

_MOST: Final = 3
"""How many repetitions are described."""


def repetitions(painter: Painter, found: Reachable, cells: Collection[Cell]) -> list[str]:
    """Return a phrase for each `repeated` among some cells that holds when an execution ends."""
    holding = {
        (symbol, row)
        for symbol, prefix in cells
        if symbol.kind == "repeated"
        for row in found.trace.states[-1].relations[symbol]
        if row[: len(prefix)] == prefix
    }
    phrases = []
    for symbol, row in sorted(holding, key=repr)[:_MOST]:
        numbers = step_numbers(painter.model, found)
        events = islice(_events(painter, found, symbol, row), 2)
        match [(record, numbers[number]) for record, number in events]:
            case [(first, early), (second, late)] if first != second:
                phrases.append(f"twice: {first} in step {early}, and {second} in step {late}")
            case [(record, early), (_, late)] if early != late:
                phrases.append(f"{record} twice: in step {early}, and again in step {late}")
            case [(record, number), *_]:
                phrases.append(f"{record} twice in step {number}")
    return phrases


def _events(
    painter: Painter, found: Reachable, symbol: Symbol, row: Row
) -> Iterator[tuple[str, int]]:
    """Yield the events of a row's pattern until it is repeated, each with its step, from 1.

    The model has the pattern only in the update that keeps the row while such an event is recorded.
    """
    trace = found.trace
    last = next(n for n, state in enumerate(trace.states) if row in state.relations[symbol])
    step = trace.steps[last - 1]
    update = next(one for one in step.action.updates if one.symbol == symbol)
    given = {**step.arguments, **dict(zip(update.formals, row, strict=True))}
    read = symbols_of(update.value)
    histories = [
        (verb, layout, history)
        for verb, layout in painter.signatures()
        for history in layout.histories
        if history.symbol in read
    ]
    silence = {history.symbol: frozenset[Row]() for _, _, history in histories}

    def silent(state: Structure, rows: dict[Symbol, frozenset[Row]]) -> Structure:
        return replace(state, relations={**state.relations, **silence, **rows})

    for number, (state, one) in enumerate(zip(trace.states, trace.steps[:last], strict=False), 1):
        after = apply(painter.model, one.action, silent(state, {}), one.arguments)
        for verb, layout, history in histories:
            for event in painter.recorded(history, after):
                alone = {history.symbol: frozenset([event]), symbol: frozenset([row])}
                if evaluate(update.value, silent(trace.states[last - 1], alone), given):
                    yield f"{verb} {painter.record(verb, layout, history, event)}", number
