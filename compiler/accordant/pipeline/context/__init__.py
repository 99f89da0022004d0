"""What the parts of a command share: its caller, its spec and its sizes.

Read `calls` first.
"""

# mypy: implicit-reexport

lazy from accordant.pipeline.context.calls import Call, Extras, Warnings, processes, worker_pool
lazy from accordant.pipeline.context.sequential import interface_of, object_model
lazy from accordant.pipeline.context.sizes import (
    checked_sizes,
    instance_sizes,
    known_names,
    sized_for,
)
lazy from accordant.pipeline.context.spec_run import SpecRun
