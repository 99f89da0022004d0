"""Constants that satisfy the axioms of a model with integers.

Z3 enumerates them with blocking clauses. Random soft constraints spread the solutions.
"""

from collections.abc import Iterator, Mapping, Sequence
from random import Random

from accordant.deadline import Deadline
from accordant.finite.domains import Lists, Structure, Value, constants, with_ranges
from accordant.model.system import Model
from accordant.model.term import INT, Sort
from accordant.modelcheck.circuits import Literal
from accordant.modelcheck.sizes import Scope, longest
from accordant.modelcheck.small_instance.instance import Instance
from accordant.modelcheck.small_instance.values import Cell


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
    instance = Instance(model, scope, longest(model), deadline)
    circuit, values, rng = instance.circuit, instance.values, Random(0)
    if carriers is not None:
        values.carriers = with_ranges(model, {**values.carriers, **carriers})

    def has(sort: Sort, cell: Cell, value: Value) -> Literal:
        return values.equal(sort, cell, values.constant(sort, value))

    unknowns = instance.constants.drawn.unknowns
    cells: list[tuple[Sort, Cell]] = [(INT, node) for node in unknowns]
    cells += (
        one for s in constants(model) for one in instance.constants.columns(s) if one[0] != INT
    )
    if carriers is not None:
        circuit.require(
            [has(INT, node, value) for value in values.carriers[INT]] for node in unknowns
        )
        for sort, cell in cells:
            if isinstance(lists := values.carriers[sort], Lists):
                circuit.require([[circuit.at_most(cell.length, circuit.number(lists.longest))]])
        for symbol in model.clocks.starts if model.clocks else ():  # the caller varies these
            circuit.require([has(INT, cell, 0)] for cell in instance.constants.cells(symbol))
    while circuit.solve([], deadline):
        soft = [has(sort, cell, rng.choice(values.carriers[sort])) for sort, cell in cells]
        circuit.prefer([], rng.sample(soft, len(soft)), deadline)
        yield instance.solution(instance.initial)
        circuit.require([[-has(sort, cell, values.solved(sort, cell)) for sort, cell in cells]])
