"""The command `audit`: reading the rows of services, and evaluating a proof's invariant on them."""

# mypy: implicit-reexport

lazy from accordant.pipeline.audit.command import audit
lazy from accordant.pipeline.audit.stored_state import StoredStateCheck
