"""Conformance checking: each step of running code must be a step of the model.

`monitor` compares each step of a run with the model, and `abstraction` maps the code's values to
the model's. `recorded` reads the traces of real nodes, `trace` merges them into one execution and
checks it, and `explain` finds the nearest action for a step that does not conform. `logs` validates
the partial logs of other programs.
"""

from accordant.conformance.abstraction import CheckingError
from accordant.conformance.monitor import Monitor, Violation
from accordant.model.system import Model

__all__ = ["CheckingError", "Model", "Monitor", "Violation"]
