"""What a command saves beside its report: the proof file, executions and unfinished proofs.

Read `proof_file` first.
"""

# mypy: implicit-reexport

lazy from accordant.pipeline.saving import proof_file
lazy from accordant.pipeline.saving.saved_executions import save_executions, write_file
lazy from accordant.pipeline.saving.saved_outlines import save_outlines
