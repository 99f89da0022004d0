"""`eventually … when stable`, as docs/reference/specs/model-checking.md defines it."""

# mypy: implicit-reexport

lazy from accordant.modelcheck.liveness.stable.check import StableNetwork
lazy from accordant.modelcheck.liveness.stable.phases import COPIES, SUFFIX
