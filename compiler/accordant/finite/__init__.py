"""What a model means in a finite structure, without a solver.

From the bottom: `domains` has the values, `reference` and `fast` evaluate terms, `steps` takes
steps, and `runs` follows a long run. `unbounded`, here, says what holds beyond a structure's
values.
"""

# mypy: implicit-reexport

lazy from accordant.finite.active_domain import ActiveDomain, empty_before_use
lazy from accordant.finite.unbounded import (
    SETS,
    Unbounded,
    endless_opaque,
    fails,
    needed_sorts,
    open_opaque,
    open_quorums,
    with_further_value,
    with_more_sets,
    with_more_values,
    with_opaque_values,
)
