from accordant.modelcheck import LATE, LIVENESS_STATES, MORE_TIME, RAISE_LIMITS
from accordant.modelcheck.bmc.sat import FALSE_LITERAL, Literal
from accordant.modelcheck.bmc.symbolic_clocks import round_clocks
from accordant.modelcheck.bmc.symbolic_search import BeyondLimits
from accordant.modelcheck.bmc.symbolic_unrolling import SymbolicUnrolling, with_free_parameters
from accordant.modelcheck.bmc.transition import State, Transition
from accordant.modelcheck.confirm import confirm, confirm_initial, confirm_step
from accordant.modelcheck.instances.enumeration import (
    induction_scopes,
    resized_scopes,
    uneven_scopes,
)
from accordant.modelcheck.instances.needs import claim_needs
from accordant.modelcheck.instances.scope import Scope, is_single, uniform_scopes, with_parameters
from accordant.modelcheck.liveness.instances import Survey
from accordant.modelcheck.novelty.search import NoveltySearch
from accordant.modelcheck.portfolio import Search
from accordant.modelcheck.replay import ReplayError, is_initial, take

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
