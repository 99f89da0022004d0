"""Has a check run all of the spec's code, and if not, which instance would?

Read `code_parts` first.
"""

# mypy: implicit-reexport

lazy from accordant.modelcheck.exercise.code_parts import (
    Branch,
    Outcome,
    asserting,
    branches,
    parts_run,
    sensors,
    testing,
)
lazy from accordant.modelcheck.exercise.handler_sizes import (
    HandlerSizes,
    covering,
    small_violations,
)
lazy from accordant.modelcheck.exercise.influence import Subject, influence_on
lazy from accordant.modelcheck.exercise.solved_sizes import Need, need_of, solved_need
