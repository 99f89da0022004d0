"""Model-based testing: the user's own code plays some nodes of a simulated cluster.

`cast` makes a module whose played nodes forward their steps, so the simulator, replay and
shrinking drive them like generated nodes. `node` translates steps to and from JSON envelopes, which
`programs` exchanges with a process and `objects` with a Python object. `monitor` checks what a
played node does against the model. `directed` and `campaign` choose the schedules.
"""

from accordant.testing.model_based.connection import PlayError
from accordant.testing.model_based.objects import Context

__all__ = ["Context", "PlayError"]
