"""Has the state graph of one instance a fair cycle?

Read `labelled` first, and then `fair_cycles`.
"""

# mypy: implicit-reexport

lazy from accordant.modelcheck.liveness.graphs.all_kinds import says_more, second_model, second_work
lazy from accordant.modelcheck.liveness.graphs.bounds import is_cut_short, lacking_at_first
lazy from accordant.modelcheck.liveness.graphs.branches_run import note_branches, with_sensors
lazy from accordant.modelcheck.liveness.graphs.fair_cycles import (
    Edge,
    Graph,
    Kind,
    fair_part,
    fair_parts,
    loop,
)
lazy from accordant.modelcheck.liveness.graphs.labelled import STAGE, Instance, Path
lazy from accordant.modelcheck.liveness.graphs.lasso import refutation, violation
lazy from accordant.modelcheck.liveness.graphs.livelock import (
    Shift,
    can_shift_all,
    events_where,
    find_livelock,
    grown,
    lowering,
    neighbour_count,
    period,
    raised_sorts,
    shiftable,
)
lazy from accordant.modelcheck.liveness.graphs.state_graph import EXPANSION, NODE, VISIT
