"""How large is an instance, and in which order are several tried?

Read `scope` first.
"""

# mypy: implicit-reexport

lazy from accordant.modelcheck.sizes.agenda import Agenda, Entry
lazy from accordant.modelcheck.sizes.cutoff import NOTHING, SpareValues, Used
lazy from accordant.modelcheck.sizes.lengths import longest
lazy from accordant.modelcheck.sizes.scenario_carriers import (
    fixed_constants,
    has_all_sets,
    instance,
    known_from_the_start,
    owners,
    small_sets,
    starting,
)
lazy from accordant.modelcheck.sizes.scope import (
    BUDGETS,
    CRASHES,
    DUPLICATES,
    OLDER,
    REQUESTS,
    TICKS,
    Scope,
    Sizes,
    budget_names,
    budget_words,
    carriers,
    counted_roles,
    drawn_sorts,
    faults,
    has_several_nodes,
    integer_name,
    integer_parameters,
    is_single,
    is_sized,
    length_names,
    meets,
    most_faulty,
    quorum_pairs,
    quorum_sets,
    scope_of,
    size_names,
    size_option,
    sized_sorts,
    uniform_scopes,
    varied,
    voters_of,
    with_parameters,
    with_range,
)
lazy from accordant.modelcheck.sizes.thresholds import beyond_thresholds
