"""Follows one long run, and evaluates claims only where its state has changed.

Read `mutable_state` first, and then `incremental`.
"""

# mypy: implicit-reexport

lazy from accordant.finite.runs.histories import (
    Call,
    History,
    SequentialObject,
    Signal,
    signal_text,
    value_text,
)
lazy from accordant.finite.runs.incremental import Properties
lazy from accordant.finite.runs.mutable_state import LiveState
lazy from accordant.finite.runs.swept_ghosts import (
    ghosts,
    holds_when_unused,
    sweeps,
    swept,
    swept_above,
)
