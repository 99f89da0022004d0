"""Applications for tests of clusters."""

import asyncio
import json
import os
import time
from pathlib import Path
from typing import Any


class Times:
    """Prints for each output by how many days the wall clock of its process is wrong."""

    async def start(self, node: Any) -> None:
        pass

    def output(self, output: Any) -> None:
        print(f"day {round((time.time() - _true_time()) / 86_400)}", flush=True)

    def answer(self, question: Any) -> object:
        return True

    def received(self, peer: str, body: bytes) -> None:
        pass

    async def stop(self) -> None:
        pass


class Refuses(Times):
    """Does not start."""

    async def start(self, node: Any) -> None:
        raise OSError("not today")


class Empty(Times):
    """Is false, as a dictionary without entries is."""

    def __len__(self) -> int:
        return 0


class Looping(Times):
    """Needs the running event loop when it is made."""

    def __init__(self) -> None:
        self.done = asyncio.get_running_loop().create_future()


def sold_out() -> Times:
    """Make no application, and say at length why."""
    raise LookupError("no tea, " * 100 + "and no coffee")


class Failing(Times):
    """Raises when it is told an output; it takes some time to end."""

    def output(self, output: Any) -> None:
        raise LookupError("no tea")

    async def stop(self) -> None:
        print("stops", flush=True)
        await asyncio.sleep(0.3)


class Leaving(Times):
    """Ends its node when it is to stop."""

    async def start(self, node: Any) -> None:
        self.node = node

    async def stop(self) -> None:
        self.node.fail(LookupError("no tea"))


class Closed(Times):
    """Cannot be told anything when it has stopped, though it has just then asked for something."""

    stopped = False

    async def start(self, node: Any) -> None:
        self.node = node

    def output(self, output: Any) -> None:
        if self.stopped:
            raise LookupError("closed")

    async def stop(self) -> None:
        self.stopped = True
        self.node.request(self.node.module.Put("k", 1))


def _true_time() -> float:
    return time.clock_gettime(time.CLOCK_REALTIME)


class Ledger(Times):
    """Writes down what it is told, with the numbers; at first it has never done with `last`."""

    async def start(self, node: Any) -> None:
        self._node = node

    def output(self, output: Any) -> None:
        path = Path(os.environ["LEDGER"])
        again = "last" in path.read_text()
        with path.open("a") as file:
            file.write(json.dumps([self._node.output_number, output.order]) + "\n")
        while output.order == "last" and not again:
            time.sleep(0.01)  # until the process is killed


class Hashes(Times):
    """Says what the hash of a string is in its process, and where that runs."""

    async def start(self, node: Any) -> None:
        print("hash", hash("tea"), os.getcwd(), os.environ["TEA"], flush=True)
