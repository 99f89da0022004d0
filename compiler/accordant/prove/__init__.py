"""The prover: inductiveness for instances of any size, by weakest preconditions and Z3.

`obligations` says what has to be shown, and `solving` decides it, with the attempts of `light` and
`solvers`. The modules here check a spec for vacuity, and its claims for being able to fail.
"""

# mypy: implicit-reexport

lazy from accordant.prove.claim_checks import ClaimChecks
lazy from accordant.prove.options import VerifyOptions
lazy from accordant.prove.profiling import profile
lazy from accordant.prove.splitting import Splitter, conjuncts_of, is_given_up
lazy from accordant.prove.stopped_checks import (
    AFTER_FIRST_LOOK,
    LONG_LOOK,
    after_failed_step,
    cut_short,
    stopped,
    with_usual_limits,
)
lazy from accordant.prove.unreachable_code import denials, unreachable
lazy from accordant.prove.vacuity import (
    Evidence,
    findings,
    remember,
    remembered,
    vacuity_of_part,
    vacuity_of_whole,
)
