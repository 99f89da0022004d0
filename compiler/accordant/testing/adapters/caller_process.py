"""The program of a process of callers. It runs the methods of `LocalCallers` for processes.py."""

import asyncio
import os
import signal
import socket
import sys
from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from accordant_common.processes import die_with_parent
from accordant_runtime.contract import NodeId
from accordant_runtime.load import load
from accordant_runtime.services.connection import ServiceError, Unknown
from accordant_runtime.services.declaration import declared_with
from accordant_runtime.services.places import is_users_code
from accordant_runtime.user_modules import import_user_module, search_user_folders

from accordant.testing.adapters.callers import LocalCallers, Reach, TooSlow
from accordant.testing.adapters.channel import Channel
from accordant.testing.adapters.django_settings import DjangoSettings
from accordant.testing.adapters.redirect import Redirect
from accordant.testing.adapters.systems import Address

_OUTSIDE: Final = frozenset(
    {
        "os.link",
        "os.posix_spawn",
        "os.symlink",
        "os.system",
        "socket.connect",
        "socket.sendto",
        "sqlite3.connect",
        "subprocess.Popen",
    }
)
"""Python's audit events by which a process can share state with others, besides files."""


class Setup(NamedTuple):
    """The first message: what a process needs to make the declaration, and to open the place."""

    file: str
    module_name: str
    service: str
    settings: str
    nodes: Mapping[str, Sequence[NodeId]]
    place: str
    routes: Mapping[Address, int]
    django: DjangoSettings | None


class Request(NamedTuple):
    """A call of a method of `Callers`."""

    number: int
    method: str
    arguments: tuple[Any, ...]


class Answer(NamedTuple):
    """The `result` of a request, or its `error`."""

    number: int
    result: Any = None
    error: Exception | None = None


def main() -> None:
    """Serve the socket whose descriptor is the argument, until the check closes it."""
    die_with_parent()
    channel = socket.socket(fileno=int(sys.argv.pop(1)))
    channel.set_inheritable(False)
    asyncio.run(_serve(channel))


async def _serve(own: socket.socket) -> None:
    channel = Channel(*await asyncio.open_connection(sock=own))
    setup: Setup | None = await channel.receive()
    if setup is not None:
        channel.module = module = load(setup.file)
        channel.their_name = setup.module_name
        channel.send(vars(module)["__name__"])
        declaration = declared_with(module, setup.service, setup.settings, setup.nodes)
        redirect = Redirect(setup.routes)
        with redirect.installed():
            callers = _Watched(declaration, setup.place, redirect)
            callers.begin(setup)
            tasks: set[asyncio.Task[None]] = set()
            while (request := await channel.receive()) is not None:
                tasks.add(task := asyncio.create_task(_answer(channel, callers, request)))
                task.add_done_callback(tasks.discard)
            _end()
    _end()


def _end() -> None:
    """End at once, with all that the adapter has started. This process leads their group."""
    os.killpg(os.getpid(), signal.SIGKILL)


async def _answer(channel: Channel, callers: LocalCallers, request: Request) -> None:
    """An error is sent without the adapter's own exception, whose text may have a password."""
    try:
        result = await getattr(callers, request.method)(*request.arguments)
        channel.send(Answer(request.number, result))
    except (Unknown, ServiceError) as error:
        kind = next(one for one in (TooSlow, Unknown, ServiceError) if isinstance(error, one))
        channel.send(Answer(request.number, error=kind(str(error))))
    except (Exception, SystemExit) as error:
        problem = ServiceError(f"a process of callers has raised {type(error).__name__}")
        channel.send(Answer(request.number, error=problem))


class _Watched(LocalCallers):
    """Callers that know whether their process has used anything outside itself."""

    def begin(self, setup: Setup) -> None:
        self._setup = setup
        self._is_prepared = setup.django is None or not is_users_code(setup.place)
        self._is_enclosed = True
        self._descriptors = _descriptors()
        sys.addaudithook(self._audit)

    async def open(self, name: str) -> None:
        if not self._is_prepared and self._setup.django is not None:
            self._is_prepared = True
            search_user_folders()  # Django imports the settings and the models
            self._setup.django.set_up()
            import_user_module(self._setup.place.split(":")[1])
            self._setup.django.apply()
        await super().open(name)

    async def reach(self) -> Reach:
        addresses = (await super().reach()).addresses
        # A client that is written in C raises no audit events, but it keeps a descriptor.
        has_more = _descriptors() > self._descriptors
        return Reach(addresses, self._is_enclosed and not addresses and not has_more)

    def _audit(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event in _OUTSIDE:
            self._is_enclosed = False
        elif event in ("open", "os.mkdir") and isinstance(arguments[0], str | bytes | os.PathLike):
            writes = event == "os.mkdir" or arguments[2] & (os.O_WRONLY | os.O_RDWR)
            if writes and "__pycache__" not in os.fsdecode(arguments[0]):
                self._is_enclosed = False


def _descriptors() -> int:
    return len(os.listdir("/dev/fd"))
