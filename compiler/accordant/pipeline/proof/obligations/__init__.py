"""The loop of a proof, and the verdict on each obligation of one model.

Read `scheduler` first, and then `induction`. A quantified solver is slow to give up on a false
obligation, and one without quantifiers finds its failing step at once. So the small instance is
asked first, every obligation then gets a short attempt, and long ones come only when no step fails.
"""

# mypy: implicit-reexport

lazy from accordant.pipeline.proof.obligations.induction import (
    Induction,
    Obstacle,
    Until,
    unproved_in,
)
lazy from accordant.pipeline.proof.obligations.scheduler import (
    LEAST_SECONDS,
    Engine,
    ProofState,
    run,
)
lazy from accordant.pipeline.proof.obligations.time_limit import (
    EarlyLiveness,
    TimeLimit,
    name_of,
    out_of_time,
    undecided,
)
