"""All that the core uses of the searches.

The prover needs finite instances for two things: to show a step that breaks an obligation, and to
check that a spec is not vacuous. Each name is imported on first use, since some of them load Z3.
"""

lazy from accordant.modelcheck import LATE, LIVENESS_STATES, MORE_TIME, RAISE_LIMITS
lazy from accordant.modelcheck.bmc.sat import FALSE_LITERAL, Literal
lazy from accordant.modelcheck.bmc.symbolic_clocks import round_clocks
lazy from accordant.modelcheck.bmc.symbolic_search import BeyondLimits
lazy from accordant.modelcheck.bmc.symbolic_unrolling import SymbolicUnrolling, with_free_parameters
lazy from accordant.modelcheck.bmc.transition import State, Transition
lazy from accordant.modelcheck.bug_search import Search
lazy from accordant.modelcheck.confirm import confirm, confirm_initial, confirm_step
lazy from accordant.modelcheck.instances.enumeration import (
    induction_scopes,
    resized_scopes,
    uneven_scopes,
)
lazy from accordant.modelcheck.instances.needs import claim_needs
lazy from accordant.modelcheck.instances.scope import (
    Scope,
    is_single,
    uniform_scopes,
    with_parameters,
)
lazy from accordant.modelcheck.liveness.instances import Survey
lazy from accordant.modelcheck.novelty.search import NoveltySearch
lazy from accordant.modelcheck.replay import ReplayError, is_initial, take

__all__ = [
    "FALSE_LITERAL",
    "LATE",
    "LIVENESS_STATES",
    "MORE_TIME",
    "RAISE_LIMITS",
    "BeyondLimits",
    "Literal",
    "NoveltySearch",
    "ReplayError",
    "Scope",
    "Search",
    "State",
    "Survey",
    "SymbolicUnrolling",
    "Transition",
    "claim_needs",
    "confirm",
    "confirm_initial",
    "confirm_step",
    "induction_scopes",
    "is_initial",
    "is_single",
    "resized_scopes",
    "round_clocks",
    "take",
    "uneven_scopes",
    "uniform_scopes",
    "with_free_parameters",
    "with_parameters",
]
