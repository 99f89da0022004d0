"""Deciding all obligations of a model: from their hints, from the cache, or by attempts.

Read `scheduling` first.
"""

# mypy: implicit-reexport

lazy from accordant.prove.solving.corollaries import Corollaries
lazy from accordant.prove.solving.replay import IN_PARTS, Hint, key_for
lazy from accordant.prove.solving.scheduling import (
    NOT_ASKED,
    Answer,
    Failed,
    closure,
    dependencies,
    solve,
)
