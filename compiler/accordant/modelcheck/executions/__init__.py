"""Is this an execution of the model, and is there a shorter one?

Read `replaying` first. `confirming` has the last check on every counterexample.
"""

# mypy: implicit-reexport

lazy from accordant.modelcheck.executions.armed import (
    disarmed_by_crashes,
    preferring_armed,
    unarmed_step,
    with_armed_timers,
)
lazy from accordant.modelcheck.executions.confirming import (
    confirm,
    confirm_initial,
    confirm_step,
    confirmed,
)
lazy from accordant.modelcheck.executions.named_handlers import handler_name, handlers, marked
lazy from accordant.modelcheck.executions.replaying import (
    ReplayError,
    broken_assertions,
    chosen,
    is_broken,
    is_initial,
    is_same_in,
    replay,
    take,
    violations,
    with_positions,
)
lazy from accordant.modelcheck.executions.shortening import (
    shortened,
    spare_sorts,
    with_fewer_values,
)
lazy from accordant.modelcheck.executions.shrinking import shrunk
lazy from accordant.modelcheck.executions.trace_transfer import Execution, by_name, taken_again
lazy from accordant.modelcheck.executions.without_time import (
    Retiming,
    claims,
    formals,
    lost_timers,
    retimed,
    simplified,
    untimed,
    with_arming,
)
