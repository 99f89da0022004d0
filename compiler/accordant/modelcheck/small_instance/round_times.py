"""Round values in a solution: clocks start at 0 and ticks are whole milliseconds, if possible."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from accordant.deadline import Deadline
from accordant.model.clocks import NANOSECONDS
from accordant.modelcheck.circuits import IntegerCircuit, Literal, Node
from accordant.modelcheck.small_instance.states import State
from accordant.modelcheck.small_instance.tables import AnyState, Constants
from accordant.modelcheck.small_instance.unrolling import Move

_ROUND: Final = (1000, 100, 10, 1)
"""Milliseconds of which a value should be a multiple, best first."""


def round_clocks(
    first: State, moves: Iterable[Move], kept: list[Literal], deadline: Deadline
) -> None:
    """Add to `kept`, which fixes the moves from a first state, round and small clocks and ticks.

    The circuit's last solution stays one of `kept`, even if this raises `OutOfTime`.
    """
    instance, circuit = first.instance, first.instance.circuit
    if (layout := instance.model.clocks) is None:
        return
    constants = first.before
    assert isinstance(constants, Constants)
    clocks = [cell for symbol in layout.starts for cell in constants.cells(symbol)]
    if isinstance(first, AnyState):
        clocks += (
            c for symbol in layout.clocks if symbol in first.tables for c in first.cells(symbol)
        )
    ticks = [amount for move in moves if (amount := move.tick) is not None]
    values = [*((clock, layout.units) for clock in clocks), *((a, NANOSECONDS) for a in ticks)]
    circuit.prefer(kept, [circuit.equal(clock, circuit.number(0)) for clock in clocks], deadline)
    whole = [_multiple(circuit, node, unit)[1] for node, unit in values]
    circuit.prefer(kept, whole, deadline)
    for node, unit in values:
        if circuit.assignment[node]:
            _settle(circuit, kept, node, [*_grains(circuit.assignment[node], unit)], deadline)


def _grains(value: int, unit: int) -> Iterator[int]:
    """Yield the steps to try for a value, coarsest first."""
    if value % unit == 0:
        yield from (unit * milliseconds for milliseconds in _ROUND)
    else:
        yield from (unit // parts for parts in (10, 100, 1000))


def _multiple(circuit: IntegerCircuit, node: Node, grain: int) -> tuple[Node, Literal]:
    """Return a new unknown, and the literal that `node` is `grain` times it."""
    times = circuit.unknown()
    return times, circuit.equal(node, circuit.operation("*", times, circuit.number(grain)))


def _settle(
    circuit: IntegerCircuit,
    kept: list[Literal],
    node: Node,
    grains: Sequence[int],
    deadline: Deadline,
) -> None:
    """Fix a value at the least multiple of the first grain that is not far above its minimum."""
    times, finest = _multiple(circuit, node, grains[-1])
    trial = [*kept, finest]
    if not circuit.solve(trial, deadline):
        return
    circuit.shrink(trial, (times,), deadline)
    least = circuit.assignment[node]
    for grain in grains:
        value = -(-least // grain) * grain
        same = circuit.equal(node, circuit.number(value))
        if value <= 2 * least and circuit.solve([*kept, same], deadline):
            kept.append(same)
            return
