"""Which instances does a check look at, with which constants and initial states?

Read `enumeration` first.
"""

# mypy: implicit-reexport

lazy from accordant.modelcheck.instances.constant_values import assumed_constants
lazy from accordant.modelcheck.instances.drawn import Draws
lazy from accordant.modelcheck.instances.enumeration import (
    LEAST,
    LIVENESS_CAPACITY,
    growing_scopes,
    induction_instances,
    operation_scopes,
    paired_scopes,
    probe_scopes,
    run_scope,
    search_scopes,
    small_instance,
    small_instances,
    uneven_scopes,
    with_fewer_voters,
)
lazy from accordant.modelcheck.instances.few_integers import FewValues, few_values
lazy from accordant.modelcheck.instances.first_states import (
    FAR_CLOCKS,
    SELECTED_TICKS,
    begin,
    lacking,
    shortest_bound,
)
lazy from accordant.modelcheck.instances.initial_states import (
    Keys,
    are_all,
    clock_starts,
    starts,
    widest_constant,
    with_clocks_at,
)
lazy from accordant.modelcheck.instances.needs import (
    Needs,
    claim_needs,
    is_inductive,
    least_quorum,
    meets,
    minimum_sizes,
    value_quorums,
)
lazy from accordant.modelcheck.instances.random_constants import fitting
lazy from accordant.modelcheck.instances.slots import (
    MOST_OPERATIONS,
    OPERATIONS,
    begins_operation,
    identifier_sorts,
    progress_of,
    with_losses,
    with_slots,
)
