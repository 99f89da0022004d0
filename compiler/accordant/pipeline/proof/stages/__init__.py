"""What a proof tries next. `of_spec` has the table of engines, which the scheduler runs.

The search for a bug has three places in it: before the proof, before inference, and after it. With
several jobs it has processes of its own instead. A violation ends the run. The engines leave data,
which `describe` puts into words afterwards.
"""

# mypy: implicit-reexport

lazy from accordant.pipeline.proof.stages.of_infer import invariants_of, without_derived
lazy from accordant.pipeline.proof.stages.of_spec import (
    ENGINES,
    advice,
    final_report,
    first_state,
    prove_without_inference,
    report_so_far,
)
lazy from accordant.pipeline.proof.stages.of_upgrade import Attempt, attempt, row_uses, section_of
lazy from accordant.pipeline.proof.stages.selection import select
