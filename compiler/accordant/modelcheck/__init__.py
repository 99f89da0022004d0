"""Model checking. Each folder answers one question, and uses only those before it:

- `sizes`, `instances`: which finite instances does a check look at?
- `executions`: is this an execution of the model, and is there a shorter one?
- `circuits`, `small_instance`: does one step, or a few, break a claim?
- `bugs`: does some execution violate a claim?
- `exercise`: has a check run all of the spec's code?
- `explore`: does every state of an instance keep the claims?
- `liveness`, `linearizability`, `scenarios`: the other kinds of claims.
"""

LIVENESS_STATES = 500_000
"""The default limit on the states of one instance for `possible` and `eventually`."""

MORE_TIME = ("--search", "600", "--timeout", "3000")
"""The options that are suggested where a check of finite instances runs out of time."""

LATE = "out of time"
RAISE_LIMITS = "; raise --search and --timeout"
"""How the reason of such a check begins, and how it may end."""
