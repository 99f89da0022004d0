"""The inside of a proof, which the commands in `pipeline` share.

From the bottom: `obligations` decides those of one model, `liveness` the claims that are no
invariants, and `lemmas` all claims, with what was added to prove them. `stages` has their order.
The modules here complete the report.
"""

# mypy: implicit-reexport

lazy from accordant.pipeline.proof.finishing import (
    finished,
    hints_of,
    infer_seconds,
    options_of,
    with_more,
)
lazy from accordant.pipeline.proof.liveness_inference import infer_proofs, with_proofs
