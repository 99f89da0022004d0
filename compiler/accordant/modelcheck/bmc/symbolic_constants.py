"""Constants that satisfy the axioms of a model with integers.

Z3 enumerates them with blocking clauses. Random soft constraints spread the solutions.
"""

from collections.abc import Iterator, Mapping, Sequence
from random import Random

from accordant.deadline import Deadline
from accordant.finite.domains.collections import Lists, with_ranges
from accordant.finite.domains.rigid import constants
from accordant.finite.structure import Structure, Value
from accordant.model.system import Model
from accordant.model.term import INT, Sort
from accordant.modelcheck.bmc.sat import Literal
from accordant.modelcheck.bmc.symbolic import Cell, SymbolicGrounder
from accordant.modelcheck.instances.scope import Scope


def initial_states(
    model: Model,
    scope: Scope,
    deadline: Deadline,
    carriers: Mapping[Sort, Sequence[Value]] | None = None,
) -> Iterator[Structure]:
    """Yield initial states, with other constants each time. Raises `OutOfTime`.

    `carriers` name the elements, and hold all integers that the constants may have. Without them
    an integer leaves the scope's range where the axioms require that.
    """
    ground = SymbolicGrounder(model, scope, lambda: deadline)
    if carriers is not None:
        ground.carriers = with_ranges(model, {**ground.carriers, **carriers})
    circuit, rng = ground.circuit, Random(0)

    def has(sort: Sort, cell: Cell, value: Value) -> Literal:
        return ground.same(sort, cell, ground.constant(sort, value))

    cells: list[tuple[Sort, Cell]] = [(INT, node) for node in ground.unknowns]
    for symbol in (symbol for symbol in constants(model) if symbol.result != INT):
        cells += [(symbol.result, cell) for cell in ground.free_cells(symbol).values()]
    if carriers is not None:
        for node in ground.unknowns:
            values = ground.carriers[ground.collections.lengths.get(node, INT)]
            allowed = range(values.longest + 1) if isinstance(values, Lists) else values
            circuit.require([[has(INT, node, value) for value in allowed]])
        for symbol in model.clocks.starts if model.clocks else ():  # the caller varies these
            circuit.require([has(INT, cell, 0)] for cell in ground.free_cells(symbol).values())
    while circuit.solve([], deadline):
        soft = [has(sort, cell, rng.choice(ground.carriers[sort])) for sort, cell in cells]
        circuit.prefer([], rng.sample(soft, len(soft)), deadline)
        yield ground.solution()
        circuit.require([[-has(sort, cell, ground.element(sort, cell)) for sort, cell in cells]])
