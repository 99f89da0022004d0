"""Driving a cluster from another process: a Unix socket in its directory, one JSON object a line.

Whoever may open the directory's socket may do all of it; the socket is its owner's alone.
"""

import asyncio
import os
import socket
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import asdict
from pathlib import Path
from typing import Any, Final

import msgspec

from accordant_runtime.calls import client_requests
from accordant_runtime.cluster.cluster import Cluster
from accordant_runtime.cluster.driver import NodeDown, WentDown
from accordant_runtime.cluster.errors import ClusterFailure, Unanswered
from accordant_runtime.codec import Codec, CodecError
from accordant_runtime.contract import Message, Module
from accordant_runtime.payload_boundary import boundary_of

SOCKET: Final = "control.sock"
_MISTAKES: Final = (ClusterFailure, NodeDown, ValueError, msgspec.DecodeError, CodecError)
"""What a command may come to if it is wrong, or comes at the wrong time."""
_SECONDS: Final = 120.0
_LONG: Final = "backup", "upgrade", "rollback", "add", "replace"
_LIMIT: Final = 1024 * 1024


class Command(msgspec.Struct, frozen=True):
    """What is to be done: `do` is a command of `accordant cluster`, `nodes` are names or numbers.

    For `partition`, each element of `nodes` is a group, separated by commas; for `backup` the only
    one is the directory that it is to have. `request` is for the command of that name: a request of
    the spec, as codec.py encodes it. For `add` it has the node's constants, each in a list.
    """

    do: str
    nodes: list[str] = []
    request: dict[str, list[Any]] = {}
    learner: bool = False


class Answer(msgspec.Struct, frozen=True):
    """What came of a command: an error, or a value; with `open` it may still be done."""

    error: str | None = None
    open: bool = False
    value: Any = None


class ControlServer:
    """Takes commands for a cluster while it is open; `down` is set when one asks for that.

    `commands` has further commands by name.
    """

    def __init__(
        self,
        cluster: Cluster,
        commands: Mapping[str, Callable[[Cluster, Command], Awaitable[Any]]] | None = None,
    ) -> None:
        self._commands = commands or {}
        self._cluster = cluster
        self.down = asyncio.Event()
        self._server: asyncio.Server | None = None
        self._clients: set[asyncio.Task[None]] = set()
        self._path = cluster.layout.directory / SOCKET

    async def open(self) -> None:
        """Begin to take commands; `ClusterFailure` if the system does not let it."""
        sock = socket.socket(socket.AF_UNIX)
        try:
            with _short(self._path) as path:
                if Path(path).is_socket():
                    Path(path).unlink()  # of a cluster that was killed
                mask = os.umask(0o177)
                try:
                    sock.bind(path)
                finally:
                    os.umask(mask)
            self._server = await asyncio.start_unix_server(self._serve, sock=sock, limit=_LIMIT)
        except OSError as error:
            sock.close()
            raise ClusterFailure(f"cannot listen at {self._path}: {error.strerror}") from None
        except BaseException:
            sock.close()
            raise

    async def close(self) -> None:
        """Take no more commands; what has begun is answered."""
        if self._server is not None:
            self._server.close()
            if self._clients:
                _, late = await asyncio.wait(self._clients, timeout=2.0)
                for task in late:
                    task.cancel()
            self._path.unlink(missing_ok=True)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.current_task()
        assert task is not None
        self._clients.add(task)
        task.add_done_callback(self._clients.discard)
        try:
            text = await reader.readline()
            if not text:
                return
            writer.write(msgspec.json.encode(await self._answer(text)) + b"\n")
            await writer.drain()
        except OSError, ValueError:
            pass  # who asked has gone, or says too much at once
        finally:
            writer.close()
            with suppress(OSError):
                await writer.wait_closed()

    async def _answer(self, text: bytes) -> Answer:
        try:
            return Answer(value=await self._act(msgspec.json.decode(text, type=Command)))
        except (WentDown, TimeoutError) as error:
            return Answer(error=str(error), open=True)
        except RecursionError:
            return Answer(error="the request is nested too deeply")
        except _MISTAKES as error:
            return Answer(error=str(error))

    async def _act(self, command: Command) -> Any:
        cluster = self._cluster
        match command.do:
            case "status":
                return [asdict(status) for status in await cluster.status()]
            case "down":
                self.down.set()
            case "heal":
                await cluster.heal()
            case "partition":
                await cluster.partition([group.split(",") for group in command.nodes])
            case "clog" | "release":
                sender, receiver = map(cluster.node, command.nodes)
                await getattr(cluster, command.do)(sender, receiver)
            case "backup":
                (target,) = command.nodes
                await cluster.back_up(Path(target))
            case "request":
                (node,) = map(cluster.node, command.nodes)
                module = cluster.module
                request = _decode_request(module, command.request)
                return asdict(await cluster.outcome(node, boundary_of(module).unpack(request)))
            case "kill" | "stop" | "restart" | "pause" | "resume":
                act = cluster.shut_down if command.do == "stop" else getattr(cluster, command.do)
                for node in [cluster.node(name) for name in command.nodes]:
                    await act(node)
            case "add":
                (role,) = command.nodes or [""]
                constants = {name: value for name, (value,) in command.request.items()}
                return await cluster.add(role or None, learner=command.learner, constants=constants)
            case "remove" | "replace" | "promote" | "transfer":
                (node,) = command.nodes
                return await getattr(cluster, command.do)(node)
            case name if name in self._commands:
                return await self._commands[name](cluster, command)
            case _:
                raise ClusterFailure(f"a cluster cannot `{command.do}`")
        return None


def _decode_request(module: Module, data: Mapping[str, Any]) -> Message:
    """Return a request that is named as in the spec, or by its class, as outputs are printed."""
    requests = client_requests(module)
    names = {class_.__name__: name for name, class_ in requests.items()}
    names |= {name: name for name in requests}
    as_in_spec = {names.get(name, name): fields for name, fields in data.items()}
    return Codec(module).decode_message(requests, as_in_spec)


def order(directory: Path, command: Command) -> Any:
    """Have the cluster of a directory carry out a command; return its value.

    Raises `ClusterFailure` if it cannot, or there is no cluster, and `Unanswered`.
    """
    try:
        with socket.socket(socket.AF_UNIX) as sock, _short(directory / SOCKET) as path:
            sock.settimeout(None if command.do in _LONG else _SECONDS)
            sock.connect(path)
            sock.sendall(msgspec.json.encode(command) + b"\n")
            with sock.makefile("rb") as file:
                text = file.readline()
    except TimeoutError:
        raise Unanswered(f"the cluster in {directory} does not answer") from None
    except OSError:
        raise ClusterFailure(
            f"no cluster is up in {directory}; `accordant cluster up` starts one"
        ) from None
    if not text:
        raise Unanswered(f"the cluster in {directory} stopped before it answered")
    answer = msgspec.json.decode(text, type=Answer)
    if answer.error is not None:
        raise (Unanswered if answer.open else ClusterFailure)(answer.error)
    return answer.value


@contextmanager
def _short(path: Path) -> Iterator[str]:
    """Yield a name for a socket that is short enough: a system allows about 100 bytes."""
    if len(os.fsencode(path)) < 100 or not Path("/proc/self/fd").is_dir():
        yield str(path)
        return
    directory = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY)
    try:
        yield f"/proc/self/fd/{directory}/{path.name}"
    finally:
        os.close(directory)
