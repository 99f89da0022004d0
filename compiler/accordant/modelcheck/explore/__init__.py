"""Does every state of an instance keep the claims? Breadth-first search of growing instances.

Read `exhaustive` first, and then `breadth_first`.
"""

# mypy: implicit-reexport

lazy from accordant.modelcheck.explore import exhaustive
lazy from accordant.modelcheck.explore.breadth_first import (
    Broken,
    EvaluatedVisit,
    NativeVisit,
    Node,
    Visit,
)
lazy from accordant.modelcheck.explore.dead_variables import without_dead_values
lazy from accordant.modelcheck.explore.exhaustive import (
    NO_COMPILER,
    Exploration,
    ExploreOptions,
    Visited,
    begin,
    explore,
    look,
    shortest_bound,
)
lazy from accordant.modelcheck.explore.interactive import NoInstance, Offer, Path, small_scope
lazy from accordant.modelcheck.explore.parallel import explore_shared
lazy from accordant.modelcheck.explore.timed_calls import with_named_fields
