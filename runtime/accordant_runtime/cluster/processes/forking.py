"""Starts the processes of a cluster's nodes, through a fork server (`fork_server.py`).

A fork server takes half a second to start, most of what a small cluster costs a test. So idle ones
are kept for the next cluster of this process. A node inherits things that cannot be set after the
fork, such as the import path and resource limits; a server is reused only if all these still match.
"""

import asyncio
import atexit
import os
import resource
import socket
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Final

from accordant_common.processes import python

from accordant_runtime.cluster.processes.launch import ForkRequest, Launch, encode

type Inherited = tuple[object, ...]

_LONGEST_REPLY: Final = 1000
_MOST_IDLE: Final = 2
_READ_AT_START: Final = "PYTHON", "LD_", "DYLD_", "MALLOC_"
"""Prefixes of the environment variables that Python, the loader and the C library read once."""
_LIMITS: Final = tuple(getattr(resource, name) for name in dir(resource) if "RLIMIT_" in name)

_starters: Final[dict[int, ThreadPoolExecutor]] = {}
"""The thread that starts all servers, by process: threads do not survive a fork. A server is killed
when the thread that started it ends, so this one lasts as long as the process."""
_idle: Final[list[ForkServer]] = []


class ForkedProcess:
    """The process of a node."""

    def __init__(
        self, pid: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        self.pid = pid
        self._reader = reader
        self._writer = writer
        self.ended = False

    async def wait(self) -> int:
        """Wait until it has ended; return its exit code, or minus the signal that ended it."""
        reply = await self._reader.readline()
        self.ended = True
        self._writer.close()
        return int(reply) if reply else -9  # the server was killed, and its nodes with it

    def send_signal(self, number: int) -> None:
        """Send it a signal; `ProcessLookupError` if it has ended."""
        if self.ended:
            raise ProcessLookupError(self.pid)
        os.kill(self.pid, number)


class Forker:
    """Starts nodes. `ready` names modules to import before forking, if they are installed.

    An `exclusive` one has a fork server, and so a hash seed, that is not shared with any other.
    """

    def __init__(self, *ready: str, exclusive: bool = False) -> None:
        self._ready = ready
        self._exclusive = exclusive
        self._lock = asyncio.Lock()
        self._server: ForkServer | None = None
        self._processes: list[ForkedProcess] = []

    async def start(
        self, launch: Launch, channel: int, log: int, environment: Mapping[str, str]
    ) -> ForkedProcess:
        """Start a node, with its control channel and its log; `OSError` if the fork fails."""
        async with self._lock:
            if self._server is None:
                self._server = await _acquire(self._ready, log, new=self._exclusive)
            process = await _fork(self._server, launch, channel, log, environment)
            if process is None:  # the server was killed
                self._server.end()
                self._server = await _acquire(self._ready, log, new=True)
                process = await _fork(self._server, launch, channel, log, environment)
            if process is None:
                raise OSError("the fork server exited immediately; see its log")
            self._processes = [*(other for other in self._processes if not other.ended), process]
        return process

    async def close(self) -> None:
        """Release the fork server, after all nodes have ended."""
        server, self._server = self._server, None
        if server is None:
            return
        if self._exclusive or not all(process.ended for process in self._processes):
            server.end()
        else:
            _release(server)


async def _fork(
    server: ForkServer, launch: Launch, channel: int, log: int, environment: Mapping[str, str]
) -> ForkedProcess | None:
    """Have a node forked; None if the server has ended."""
    own, other = socket.socketpair()
    with tempfile.TemporaryFile() as file, other:
        file.write(encode(_request(launch, environment)))
        file.seek(0)
        with suppress(ConnectionError):  # then there is no answer
            descriptors = [file.fileno(), channel, log, other.fileno()]
            socket.send_fds(server.control, [b"+"], descriptors)
    reader, writer = await asyncio.open_connection(sock=own, limit=_LONGEST_REPLY)
    reply = (await reader.readline()).decode().strip()
    if reply.isdecimal():
        return ForkedProcess(int(reply), reader, writer)
    writer.close()
    if reply:
        raise OSError(reply)
    return None


def _request(launch: Launch, environment: Mapping[str, str]) -> ForkRequest:
    """Return the request for a node with this process's environment and directory."""
    variables = {**os.environ, **environment}
    encoded = [(os.fsencode(name), os.fsencode(value)) for name, value in variables.items()]
    return ForkRequest(launch, encoded, os.fsencode(os.getcwd()))


class ForkServer:
    """The process of a fork server. It takes requests on `control`."""

    def __init__(self, inherited: Inherited, ready: Sequence[str], log: int) -> None:
        self.inherited = inherited
        self.control, other = socket.socketpair()
        with other:
            self._process = subprocess.Popen(
                python(
                    "accordant_runtime.cluster.processes.fork_server", str(other.fileno()), *ready
                ),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                pass_fds=[other.fileno()],
                start_new_session=True,
            )

    @property
    def runs(self) -> bool:
        """Whether it has not ended."""
        return self._process.poll() is None

    def end(self) -> None:
        """End it, and its nodes with it."""
        self.control.close()
        self._process.kill()
        self._process.wait()


async def _acquire(ready: Sequence[str], log: int, *, new: bool) -> ForkServer:
    """Return a server that has imported those of the modules `ready` that are installed.

    Its output goes to `log`. Unless it must be `new`, an idle one may be reused.
    """
    inherited = _inherited(ready)
    while not new:
        found = next((server for server in _idle if server.inherited == inherited), None)
        if found is None:
            break
        with suppress(ValueError):  # another thread was faster
            _idle.remove(found)
            if found.runs:
                return found
            found.end()
    pid, loop = os.getpid(), asyncio.get_running_loop()
    if pid not in _starters:
        _starters[pid] = ThreadPoolExecutor(1, "accordant-fork-servers")
    return await loop.run_in_executor(_starters[pid], ForkServer, inherited, ready, log)


def _release(server: ForkServer) -> None:
    """Keep a server without nodes for reuse."""
    _idle.append(server)
    while len(_idle) > _MOST_IDLE:
        _idle.pop(0).end()


def _inherited(ready: Sequence[str]) -> Inherited:
    """Return what a server would inherit from this process."""
    os.umask(mask := os.umask(0o077))
    return (
        os.getpid(),
        python("accordant_runtime.cluster.processes.fork_server", *ready),
        {name: value for name, value in os.environ.items() if name.startswith(_READ_AT_START)},
        mask,
        [resource.getrlimit(limit) for limit in _LIMITS],
        os.getpriority(os.PRIO_PROCESS, 0),
        os.sched_getaffinity(0) if hasattr(os, "sched_getaffinity") else None,
    )


@atexit.register
def _end_all() -> None:
    while _idle:
        server = _idle.pop()
        if server.inherited[0] == os.getpid():  # else it is that of the process we are forked from
            server.end()
