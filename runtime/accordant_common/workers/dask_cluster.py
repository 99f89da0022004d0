"""A pool of the workers that a Dask cluster has: its scheduler hands the pieces on.

A piece of a worker that is lost is answered by another: that is the scheduler's part.
"""

import asyncio
import logging
import socket
import sys
import threading
import warnings
from collections.abc import Iterator
from concurrent.futures import CancelledError, Future
from contextlib import contextmanager, suppress
from typing import Any, Final
from uuid import uuid4
from weakref import WeakSet

from distributed import Client, KilledWorker

from accordant_common.workers import dask_worker as guest
from accordant_common.workers.identity import IDENTITY
from accordant_common.workers.pool import Ask, WorkerPool, WorkerPoolError

_PATIENCE: Final = 10.0
"""Seconds in which a scheduler answers that is there."""

_GREETING: Final = b"pickle-protocol"
_LONGEST: Final = 4096


class Machines(WorkerPool):
    """The workers of the cluster whose scheduler is at `host` and `port`."""

    def __init__(self, host: str, port: int) -> None:
        """Raises `WorkerPoolError` if there is none, or if its workers run another build."""
        self._name = f"{host}:{port}"
        _knock(host, port, self._name)
        for logger in ("distributed", "distributed.client", "distributed.core"):
            logging.getLogger(logger).setLevel(logging.CRITICAL)  # we say ourselves what is wrong
        address = f"tcp://[{host}]:{port}" if ":" in host else f"tcp://{host}:{port}"
        try:
            with warnings.catch_warnings():
                warnings.simplefilter("ignore")  # of versions, which are compared below
                self._client: Any = Client(address, timeout=_PATIENCE, set_as_default=False)
        except Exception as error:
            raise WorkerPoolError(
                f"the Dask scheduler at {self._name} is incompatible with this version of Dask ("
                f"{type(error).__name__}: {error})"
            ) from None
        try:
            self._compare()
        except BaseException:
            self.close()
            raise

    @property
    def size(self) -> int:  # type: ignore[override]  # nobody sets it: workers come and go
        """How many pieces are handed out: two a thread, so that none waits for the next.

        Raises `WorkerPoolError`. Each job asks this first, so it notices a scheduler that is gone.
        """
        if self._client.status == "running":
            with suppress(OSError):
                return max(1, 2 * sum(self._client.nthreads().values()))
        raise self._disconnected()

    def _disconnected(self) -> WorkerPoolError:
        return WorkerPoolError(f"lost the connection to the Dask scheduler at {self._name}")

    @property
    def client(self) -> Any:
        """Dask's client, for work that is a graph of tasks."""
        return self._client

    def fetch(self, asked: Any) -> Future[Any]:
        """Return the result of one of Dask's futures, as one that can be waited for in steps."""
        answer: Future[Any] = Future()
        self._client.loop.add_callback(_hand_on, asked, answer)
        return answer

    def close(self) -> None:
        """Leave the cluster as it was."""
        self._client.close(timeout=_PATIENCE)

    def _compare(self) -> None:
        """Raise `WorkerPoolError` unless all workers have this Python and this Accordant."""
        ours = ".".join(map(str, sys.version_info[:2]))
        told = self._client.get_versions(check=False)["workers"]
        if not told:
            raise WorkerPoolError(f"the Dask cluster at {self._name} has no workers")
        for worker, found in told.items():
            theirs = ".".join(str(found["packages"]["python"]).split(".")[:2])
            if theirs != ours:
                raise WorkerPoolError(
                    f"the Dask worker {worker} runs Python {theirs}, and this is Python {ours}"
                )
        for worker, has in self._client.run(guest.identity, on_error="return").items():
            if has != IDENTITY:
                has = has if isinstance(has, str) else f"none that can act as a worker ({has})"
                raise WorkerPoolError(
                    f"the Dask worker {worker} has a different accordant: {has}\n"
                    f"this is {IDENTITY}; install the same version there"
                )

    @contextmanager
    def employ(self, job: bytes) -> Iterator[Ask]:
        """Have processes that answer pieces of a pickled `Job`; they end with the block."""
        name, given = uuid4().hex, WeakSet[Any]()
        kept = self._client.submit(guest.same, job, pure=False)

        def ask(piece: bytes, half: int) -> Future[bytes | None]:
            asked = self._client.submit(guest.answer, IDENTITY, name, kept, piece, half, pure=False)
            given.add(asked)
            return self.fetch(asked)

        try:
            yield ask
        finally:
            if self._client.status == "running":  # else there is nobody to be told
                self._client.cancel([*given])
                thread = threading.Thread(target=self._dismiss, args=(name,), daemon=True)
                thread.start()
                thread.join(_PATIENCE)  # a worker that does not answer is no reason to wait

    def _dismiss(self, name: str) -> None:
        """Have all workers end what they do for a job. They do so themselves after a while."""
        with suppress(Exception):
            self._client.run(guest.dismiss, name, on_error="ignore")

    def settled(self, future: Future[bytes | None]) -> bytes | None:
        """Return what came of a piece. Raises `WorkerPoolError`."""
        try:
            return future.result()
        except KilledWorker:
            return None  # it has taken several workers with it
        except CancelledError:
            raise self._disconnected() from None
        except Exception as error:
            raise WorkerPoolError(
                f"a Dask worker failed: {type(error).__name__}: {error}"
            ) from None


async def _hand_on(asked: Any, answer: Future[Any]) -> None:
    """Pass on what comes of a piece.

    Dask's own executor looks again at what has become of the piece once it has the answer, and
    takes this for an error if the worker has gone by then.
    """
    try:
        answer.set_result(await asked)
    except asyncio.CancelledError:  # as the client ends; that of futures is another class
        answer.set_exception(CancelledError())
    except Exception as error:
        answer.set_exception(error)


def _knock(host: str, port: int, name: str) -> None:
    """Raise `WorkerPoolError` unless a Dask scheduler answers: Dask itself would wait without end.

    It speaks first, and says among other things how it pickles.
    """
    said = b""
    try:
        with socket.create_connection((host, port), _PATIENCE) as connection:
            while _GREETING not in said and len(said) < _LONGEST:
                part = connection.recv(_LONGEST)
                if not part:
                    break
                said += part
    except TimeoutError:
        pass
    except OSError as error:
        reason = error.strerror or str(error)
        raise WorkerPoolError(f"there is no Dask scheduler at {name}: {reason}") from None
    if _GREETING not in said:
        raise WorkerPoolError(f"nothing at {name} answers like a Dask scheduler without TLS")
