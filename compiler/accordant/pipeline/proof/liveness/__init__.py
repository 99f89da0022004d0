"""The verdicts on liveness and linearizability: by a proof, or by a thorough model check.

Read `liveness_claims` first.
"""

# mypy: implicit-reexport

lazy from accordant.pipeline.proof.liveness.concrete_refutation import ConcreteRefutation
lazy from accordant.pipeline.proof.liveness.delays import with_delays
lazy from accordant.pipeline.proof.liveness.explored import before_passing
lazy from accordant.pipeline.proof.liveness.linearizable import with_objects
lazy from accordant.pipeline.proof.liveness.liveness_claims import FIRST_CHECK, Liveness
lazy from accordant.pipeline.proof.liveness.liveness_proof import is_ever_due
lazy from accordant.pipeline.proof.liveness.raising_code import LeftOut
lazy from accordant.pipeline.proof.liveness.stuck_runs import StuckRuns
lazy from accordant.pipeline.proof.liveness.usual_proof import UsualProof
