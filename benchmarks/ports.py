"""Ports for the servers that benchmarks and tests start.

A port that the system chooses is not safe once its socket is closed: the system may choose it
again, for the next server or for an outgoing connection. So these are chosen and marked like the
ports of a local cluster.
"""

import atexit
from collections import deque
from contextlib import ExitStack

from accordant_runtime.cluster.plan import _free

# Each mark is an open file, so only the latest are kept. The earlier ports are in use or done with.
_KEPT = 64
_marks: deque[ExitStack] = deque()


def free_port() -> int:
    """Return a loopback port that nobody uses, and that no other caller or cluster is given."""
    _marks.append(ExitStack())
    _release(_KEPT)
    with ExitStack() as probes:
        return _free(probes, None, _marks[-1]).port


def free_ports(count: int) -> list[int]:
    """Return so many different ports."""
    return [free_port() for _ in range(count)]


@atexit.register
def _release(kept: int = 0) -> None:
    while len(_marks) > kept:
        _marks.popleft().close()
