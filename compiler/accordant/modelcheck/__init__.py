"""Model checking of finite instances: bounded, explicit-state, liveness and scenarios.

Read `bug_search` first: it runs the searches for a violation of safety.
"""

LIVENESS_STATES = 500_000
"""The default limit on the states of one instance for `possible` and `eventually`."""

MORE_TIME = ("--search", "600", "--timeout", "3000")
"""The options that are suggested where a check of finite instances runs out of time."""

LATE = "out of time"
RAISE_LIMITS = "; raise --search and --timeout"
"""How the reason of such a check begins, and how it may end."""
