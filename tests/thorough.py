"""How often a property is tried: a few times with every commit, ten times as often in long runs."""

import os

TIMES = 10 if os.environ.get("ACCORDANT_THOROUGH") else 1


def examples(few: int) -> int:
    """Return how many examples there are to be, of which a quick run has `few`."""
    return few * TIMES
