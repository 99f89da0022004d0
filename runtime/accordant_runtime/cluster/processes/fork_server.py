"""The fork server: the process that a cluster's nodes are forked from.

It has imported what a node needs, which takes a new Python half a second; a fork takes a few
milliseconds. For each node the cluster (`forking.py`) sends a byte and four descriptors: a file
with a `ForkRequest`, the node's control channel and log, and a socket on which it gets the node's
pid and later its exit code. The server and its nodes end when the cluster's process does. The
server also ends when it has had no nodes for a while.
"""

import gc
import os
import selectors
import signal
import socket
import sys
from contextlib import suppress
from importlib import import_module
from typing import Final
lazy import ctypes

import msgspec
from accordant_common.processes import die_with_parent

from accordant_runtime.cluster.processes import node_main
from accordant_runtime.cluster.processes.launch import FORK_DESCRIPTORS, ForkRequest, Launch

_IDLE_SECONDS: Final = 60.0
_SHORT_NAME: Final = 15  # PR_SET_NAME


def main() -> int:
    """Serve the socket in the first argument, after importing the modules in the others.

    This returns in each node as well, with its exit code.
    """
    die_with_parent()
    control = socket.socket(fileno=int(sys.argv[1]))
    for module in sys.argv[2:]:
        with suppress(ImportError):  # a node that needs it reports a better error
            import_module(module)
    gc.collect()
    gc.freeze()
    launch = _Server(control).serve()
    return 0 if launch is None else node_main.main(launch)


class _Server:
    def __init__(self, control: socket.socket) -> None:
        self._control = control
        self._nodes: dict[int, socket.socket] = {}
        """The socket that gets each node's exit code, by pid."""

    def serve(self) -> Launch | None:
        """Fork nodes until the cluster has gone; in a node, return how it is to run."""
        woken, waker = socket.socketpair()
        waker.setblocking(False)
        signal.signal(signal.SIGCHLD, lambda number, frame: None)
        signal.set_wakeup_fd(waker.fileno(), warn_on_full_buffer=False)
        with woken, waker, self._control, selectors.DefaultSelector() as selector:
            selector.register(woken, selectors.EVENT_READ, self._reap)
            selector.register(self._control, selectors.EVENT_READ)
            while True:
                ready = selector.select(None if self._nodes else _IDLE_SECONDS)
                if not ready:
                    return None
                for key, _ in ready:
                    if key.fileobj is woken:
                        woken.recv(4096)
                        self._reap()
                        continue
                    byte, descriptors, _, _ = socket.recv_fds(self._control, 1, FORK_DESCRIPTORS)
                    if not byte:
                        return None
                    launch = self._fork(*descriptors)
                    if launch is not None:
                        return launch

    def _fork(self, request: int, channel: int, log: int, status: int) -> Launch | None:
        """Fork a node; return in it how it is to run."""
        listener = socket.socket(fileno=status)
        try:
            pid = os.fork()
        except OSError as error:
            with listener, suppress(OSError):
                listener.sendall(f"{error}\n".encode())
            pid = -1
        if pid == 0:
            listener.close()
            return self._begin(request, channel, log)
        for descriptor in (request, channel, log):
            os.close(descriptor)
        if pid > 0:
            self._nodes[pid] = listener
            with suppress(OSError):  # nobody listens any more
                listener.sendall(f"{pid}\n".encode())
        return None

    def _begin(self, request: int, channel: int, log: int) -> Launch:
        """Set up a forked process: its session, streams, environment and directory."""
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        for listener in self._nodes.values():
            listener.close()
        os.setsid()  # Ctrl-C is for the cluster, which then stops the nodes
        nothing = os.open(os.devnull, os.O_RDONLY)
        for descriptor, standard in ((nothing, 0), (log, 1), (log, 2)):
            os.dup2(descriptor, standard)
        os.close(nothing)
        os.close(log)
        with open(request, "rb") as file:
            given = msgspec.json.decode(file.read(), type=ForkRequest)
        os.environ.clear()
        os.environb.update(given.environment)
        os.chdir(given.directory)
        _name_process(given.launch.id)
        return msgspec.structs.replace(given.launch, channel=channel)

    def _reap(self) -> None:
        """Report the exit codes of nodes that have ended."""
        while self._nodes:
            pid, status = os.waitpid(-1, os.WNOHANG)
            if pid == 0:
                return
            with self._nodes.pop(pid) as listener, suppress(OSError):
                listener.sendall(f"{os.waitstatus_to_exitcode(status)}\n".encode())


def _name_process(name: str) -> None:
    """Give this process the node's name, where that can be done; `ps` shows it."""
    if sys.platform == "linux":
        with suppress(OSError, AttributeError):
            ctypes.CDLL(None).prctl(_SHORT_NAME, name.encode()[:15])
