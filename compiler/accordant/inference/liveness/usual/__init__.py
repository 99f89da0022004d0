"""The usual argument why no job of a queue gets stuck. Nothing here is trusted.

Attempts run out, a deadline passes, the jobs ahead leave, and each await ends. `queue` and `tasks`
read the possible steps of such a proof off the model, and `guesses` states them. `search` finds an
order in which they hold, and asks `oracle` about each. `outline` prints the result.
"""

# mypy: implicit-reexport

lazy from accordant.inference.liveness.usual.gap import gap_of
lazy from accordant.inference.liveness.usual.oracle import Failure
lazy from accordant.inference.liveness.usual.outline import StepPrinter, found_step
lazy from accordant.inference.liveness.usual.queue import Queue, keyed_variables
lazy from accordant.inference.liveness.usual.search import Argument, ProofStepSearch
lazy from accordant.inference.liveness.usual.tables import Tables
