"""A step's work does not depend on the size of a collection. Work is counted, not timed."""

import asyncio
import gc
import sys
import tracemalloc
from itertools import count

import pytest
from accordant_runtime.storage.lazy_deletion import PendingDeletions

from benchmarks.growth import node, send
from tests.emit.building import loaded

GROWTH = loaded("benchmarks/growth.accord")


async def work(host, name, numbers):
    """Return the calls of one request, and its peak memory, which shows copies made in C."""
    calls = count()
    gc.disable()
    tracemalloc.start()
    sys.setprofile(lambda *_: next(calls))
    try:
        await send(host, name, numbers, 1)
        return next(calls), tracemalloc.get_traced_memory()[1]
    finally:
        sys.setprofile(None)
        tracemalloc.stop()
        gc.enable()


@pytest.mark.slow
@pytest.mark.parametrize("name", GROWTH.REQUESTS)
def test_work_at_ten_times_the_size(tmp_path, name):
    async def main():
        numbers, found = count(), []
        async with node(GROWTH, tmp_path) as host:
            for more in (200, 1800):
                await send(host, name, numbers, more)
                # The least of several: now and then a hash table is resized.
                found.append(min([await work(host, name, numbers) for _ in range(5)]))
        return found

    for small, large in zip(*asyncio.run(main()), strict=True):
        assert large <= 1.3 * small


def test_steady_deletions_do_not_rewrite_a_growing_backlog():
    voids, deleted = PendingDeletions(), []
    for start in range(0, 30_000, 50):
        deleted += voids.delete(list(range(start, start + 50)), 0)
        assert len(voids.note) < 2000
    while rest := voids.delete([], 0):
        deleted += rest
    assert sorted(deleted) == list(range(30_000))
