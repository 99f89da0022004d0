"""Tests of running code against the model.

`campaign` simulates many seeds, `state_machine` lets Hypothesis choose the steps, `torture` injects
faults into real processes, and `model_based` runs the user's own code as simulated nodes.
The public names are imported on first use.
"""

from accordant_common.lazy import lazy_exports

__getattr__, __dir__ = lazy_exports(__name__)
