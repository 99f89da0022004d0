"""Which steps must a fair execution take? The model, with labels for its fairness conditions.

Read `labels` first. `reductions` says what each simplification means for a verdict.
"""

# mypy: implicit-reexport

lazy from accordant.modelcheck.liveness.fairness import left_out, links
lazy from accordant.modelcheck.liveness.fairness.answers import refused_requests
lazy from accordant.modelcheck.liveness.fairness.budget import Budget, counted_requests
lazy from accordant.modelcheck.liveness.fairness.calls import (
    CallStep,
    call_step,
    delays,
    is_late,
    named,
)
lazy from accordant.modelcheck.liveness.fairness.draws import (
    holders,
    in_use,
    recyclable,
    recycled,
    renewed,
    used_symbols,
    with_any_late_values,
    with_draws,
)
lazy from accordant.modelcheck.liveness.fairness.labels import (
    CHOICES,
    FULL,
    GROUPS,
    REPEATED,
    Event,
    Labelled,
    Taking,
    call_event,
    has_ranges,
    in_range,
    labelled,
    looked_at,
    waits,
    with_labels,
    with_recycling,
    with_timers,
)
lazy from accordant.modelcheck.liveness.fairness.left_out import (
    CROWDED_LINK,
    FULL_LINK,
    lack_cause,
    names_setting,
)
lazy from accordant.modelcheck.liveness.fairness.links import (
    DEAFENING,
    collapsed,
    deliveries,
    link_of,
    phase_is,
    stalls,
    stays_up,
    with_endless_copies,
)
lazy from accordant.modelcheck.liveness.fairness.loss import LOSS, with_loss
lazy from accordant.modelcheck.liveness.fairness.named_values import NamedValues
lazy from accordant.modelcheck.liveness.fairness.observed import observed_terms
lazy from accordant.modelcheck.liveness.fairness.picks import (
    greater_pick,
    orders,
    other_pick,
    with_orders,
)
lazy from accordant.modelcheck.liveness.fairness.reductions import (
    Bound,
    Omission,
    Reduction,
    concluded,
    keeps_all_executions,
    leaves_out_executions,
)
lazy from accordant.modelcheck.liveness.fairness.refusals import Refusal, depends_on_time, placed
lazy from accordant.modelcheck.liveness.fairness.used_up import UsedUp
