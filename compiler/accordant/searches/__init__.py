"""All that the core uses of the searches.

The prover needs finite instances for two things: to show a step that breaks an obligation, and to
check that a spec is not vacuous. Each name is imported on first use, since some of them load Z3.
"""

lazy from accordant.modelcheck import LATE, LIVENESS_STATES, MORE_TIME, RAISE_LIMITS
lazy from accordant.modelcheck.bugs import NoveltySearch, ViolationSearch
lazy from accordant.modelcheck.executions import (
    ReplayError,
    confirm,
    confirm_initial,
    confirm_step,
    is_initial,
    spare_sorts,
    take,
)
lazy from accordant.modelcheck.instances import (
    claim_needs,
    induction_instances,
    small_instance,
    uneven_scopes,
)
lazy from accordant.modelcheck.liveness.survey import Survey
lazy from accordant.modelcheck.sizes import Scope, uniform_scopes, voters_of
lazy from accordant.modelcheck.small_instance import BeyondLimits, Outcome, Query, StepQueries

__all__ = [
    "LATE",
    "LIVENESS_STATES",
    "MORE_TIME",
    "RAISE_LIMITS",
    "BeyondLimits",
    "NoveltySearch",
    "Outcome",
    "Query",
    "ReplayError",
    "Scope",
    "StepQueries",
    "Survey",
    "ViolationSearch",
    "claim_needs",
    "confirm",
    "confirm_initial",
    "confirm_step",
    "induction_instances",
    "is_initial",
    "small_instance",
    "spare_sorts",
    "take",
    "uneven_scopes",
    "uniform_scopes",
    "voters_of",
]
