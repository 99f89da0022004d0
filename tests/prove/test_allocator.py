"""A new solver doesn't ask the system for memory that the last one has freed."""

import resource

import z3
from accordant.prove.light.allocator import keep_memory

CONTEXTS = 20
PAGES = 4_000
"""What a context takes that finds nothing."""


def test_contexts_share_their_memory() -> None:
    keep_memory()
    z3.Context()
    before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
    for _ in range(CONTEXTS):
        z3.Context()
    taken = resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before
    assert taken < CONTEXTS * PAGES / 4
