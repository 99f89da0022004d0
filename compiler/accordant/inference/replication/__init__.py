"""The search for a proof about a replicated log that is a list; see `logs` for the proof."""

# mypy: implicit-reexport

lazy from accordant.inference.replication.detection import Candidate, candidates
lazy from accordant.inference.replication.records import Records
lazy from accordant.inference.replication.schema_houdini import LogSelection, situation
