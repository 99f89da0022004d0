"""Novelty search on a pool of workers, with a seed for each of their processes.

The pieces are short, since the obligations of the proof wait for the same workers.
"""

from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from itertools import count
from threading import Thread
from typing import Final

from accordant_common.workers.pool import Job, Piece, WorkerPool, WorkerPoolError

from accordant.model.system import Model
from accordant.modelcheck.bugs.bug_search import SearchOptions, ViolationSearch
from accordant.modelcheck.executions import Execution, by_name
from accordant.native import using_cores

_PIECE: Final = 0.5
"""The work of one piece."""

_FIRST_SEED: Final = 1_000_000
"""The distance from the seeds that are used on this machine."""


@dataclass(frozen=True, slots=True)
class _Wanted:
    model: Model
    names: tuple[str, ...]


@contextmanager
def searching(
    pool: WorkerPool,
    model: Model,
    names: tuple[str, ...],
    seed: int,
    keep: Callable[[Sequence[Execution]], None],
) -> Iterator[None]:
    """Search during the body. Another thread calls `keep` with the first violations, unconfirmed.

    Workers that are lost only search less, so the search here continues without them.
    """
    job, stop = Job(_begin, _Wanted(model, names)), Future[bytes | None]()

    def listen() -> None:
        pieces = map(Piece, count(seed + _FIRST_SEED))
        with suppress(WorkerPoolError), closing(pool.share(job, pieces, stop=stop)) as answers:
            found = next((one for _, one in answers if isinstance(one, list) and one), ())
            if found:
                keep(found)

    thread = Thread(target=listen, name="workers' search", daemon=True)
    thread.start()
    try:
        yield
    finally:
        stop.set_result(None)
        thread.join()


def _begin(wanted: _Wanted) -> Callable[[int], list[Execution]]:
    """Return what continues the search of one process, which has the seed of its first piece."""
    search: ViolationSearch | None = None

    def answer(seed: int) -> list[Execution]:
        nonlocal search
        search = search or ViolationSearch(wanted.model, SearchOptions(seed=seed))
        names = [name for name in wanted.names if name not in search.novelty.invariants]
        with using_cores(1):
            found = search.find(names or wanted.names, _PIECE)
            return [by_name(search.shown(found))] if found else []

    return answer
