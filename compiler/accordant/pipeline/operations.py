"""`explore` of a spec that claims linearizability: its model, with a limit on the operations."""

from collections.abc import Mapping
from dataclasses import replace

from accordant.errors import UsageError
from accordant.frontend import Compiled
from accordant.modelcheck.instances import MOST_OPERATIONS, OPERATIONS, with_slots


def with_operations(
    one: Compiled, size: Mapping[str, int]
) -> tuple[Compiled, Mapping[str, int], int | None]:
    """Return the spec with its claims as invariants, the other sizes, and that limit."""
    model = one.model
    if not model.linearizabilities:
        return one, size, None
    taken = {*(d.sort.name for d in model.sorts), *(a.parameter for a in model.assumptions)}
    name = "operations_" if "operations" in taken else "operations"
    sizes = dict(size)
    count = sizes.pop(name, OPERATIONS)
    if not 1 <= count <= MOST_OPERATIONS:
        raise UsageError(f"--size: {name} is between 1 and {MOST_OPERATIONS}")
    for claim in model.linearizabilities:
        model = with_slots(model, claim, count)
    return replace(one, model=model), sizes, count
