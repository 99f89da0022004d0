"""A blocking call ends in time, even if the event loop that should end it does not run."""

import asyncio
import os
import threading

import pytest
from accordant_runtime import RequestError

from tests.embedding.shops import ORDERS, both, cluster_file

Place, Done = ORDERS.Place, ORDERS.Done


@pytest.mark.regression
@pytest.mark.ci
def test_a_stalled_event_loop_gives_a_timeout_and_loses_no_output(tmp_path):
    def use(shop, loop):
        outputs, resume = shop.outputs(Done, timeout=0.5), threading.Event()
        shop.request(Place(1))
        loop.call_soon_threadsafe(resume.wait)
        try:
            with pytest.raises(TimeoutError, match="did not respond"):
                shop.call(Place(2), Done, timeout=0.01)
            with pytest.raises(TimeoutError, match="did not respond"):
                next(outputs)
        finally:
            resume.set()
        while True:
            try:
                return next(outputs)
            except TimeoutError:
                continue

    async def main():
        async with asyncio.timeout(60), both(cluster_file(tmp_path)) as (shop, _):
            assert await asyncio.to_thread(use, shop.blocking, shop.loop) == Done(1)

    asyncio.run(main())


@pytest.mark.ci
@pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")
def test_a_forked_process_is_refused(tmp_path):
    def forked(shop):
        if child := os.fork():
            return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        try:
            shop.call(Place(1), Done, timeout=1)
        except RequestError as error:
            os._exit(int("after the fork" not in str(error)))
        finally:
            os._exit(1)

    async def main():
        async with both(cluster_file(tmp_path)) as (shop, _):
            assert await asyncio.to_thread(forked, shop.blocking) == 0

    asyncio.run(main())
