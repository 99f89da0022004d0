"""Confirms with concrete times that a run is stuck, without bounds on integers.

The simulator proposes the run; see `stuck_runs.py` in `pipeline`. `lassos` repeats it in the
model, and `recurrence` has Z3 show that the goal stays away for ever. Only that confirmation
has to be right for a verdict; its argument is in that module. Finding nothing says nothing.
"""

# mypy: implicit-reexport

lazy from accordant.modelcheck.liveness.concrete.following import SimulatedStep
lazy from accordant.modelcheck.liveness.concrete.lassos import Lassos
