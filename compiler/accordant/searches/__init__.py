"""All that the core uses of the searches.

The prover needs finite instances for two things: to show a step that breaks an obligation, and to
check that a spec is not vacuous. Each name is imported on first use, since some of them load Z3.
"""

lazy from accordant.modelcheck import LATE, LIVENESS_STATES, MORE_TIME, RAISE_LIMITS
lazy from accordant.modelcheck.bug_search import Search
lazy from accordant.modelcheck.confirm import confirm, confirm_initial, confirm_step
lazy from accordant.modelcheck.instances.enumeration import (
    induction_instances,
    small_instance,
    uneven_scopes,
)
lazy from accordant.modelcheck.instances.needs import claim_needs
lazy from accordant.modelcheck.instances.scope import Scope, uniform_scopes, voters_of
lazy from accordant.modelcheck.liveness.instances import Survey
lazy from accordant.modelcheck.novelty.search import NoveltySearch
lazy from accordant.modelcheck.replay import ReplayError, is_initial, take
lazy from accordant.modelcheck.shortening import spare_sorts
lazy from accordant.modelcheck.small_instance.bounded_search import BeyondLimits
lazy from accordant.modelcheck.small_instance.step_queries import Outcome, Query, StepQueries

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
    "Search",
    "StepQueries",
    "Survey",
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
