"""Tests of running code against the model.

`campaign` simulates many seeds, `state_machine` lets Hypothesis choose the steps, `torture` injects
faults into real processes, and `model_based` runs the user's own code as simulated nodes.
The public names are imported on first use.
"""

from importlib.util import find_spec

lazy from accordant.testing.campaign import Plan, run_campaign
lazy from accordant.testing.model_based import Context, PlayError
lazy from accordant.testing.state_machine import protocol_machine

__all__ = ["Context", "Plan", "PlayError", "protocol_machine", "run_campaign"]

if find_spec("hypothesis") is None:  # it is optional, and `import *` works without it
    __all__.remove("protocol_machine")
