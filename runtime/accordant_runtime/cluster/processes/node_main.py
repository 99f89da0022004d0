"""The process of a local cluster's node: the host of `accordant node`, with a control channel.

Over the channel (`launch.py`) the cluster reads the node's variables, submits requests, receives
outputs and injects faults. When the channel closes, the node dies as if by SIGKILL.
"""

import asyncio
import signal
import socket
import sys
import time
from collections.abc import Awaitable, Collection
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final, cast

from accordant_common import hangups
from accordant_common.processes import die_with_parent

from accordant_runtime.calls import Call
from accordant_runtime.cluster.faults.disk import FragileDisk, Room
from accordant_runtime.cluster.faults.message_faults import CallFaults, MessageFaultHost
from accordant_runtime.cluster.faults.steering import Fault, name_of
from accordant_runtime.cluster.processes.launch import (
    LONGEST_LINE,
    Launch,
    Order,
    Report,
    line,
    order_decoder,
)
from accordant_runtime.cluster.variables import brief, variables
from accordant_runtime.codec import Codec, CodecError
from accordant_runtime.contract import Message, Module, NodeId
from accordant_runtime.host.admission import Preparing
from accordant_runtime.host.application import (
    Application,
    NoApplication,
    Node,
    RequestError,
    forgets,
    stores_outputs,
)
from accordant_runtime.host.backups.copies import CopyError
from accordant_runtime.host.config import ConfigError, read_config
from accordant_runtime.host.host import HostError, Options
from accordant_runtime.host.lifecycle import ApplicationError, make
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.host.process import (
    FAILED,
    STOPPED,
    application_factory,
    reload_on_hangup,
    run_as_processes_do,
)
from accordant_runtime.load import LoadError, load
from accordant_runtime.payload_boundary import boundary_of, converted
from accordant_runtime.payloads import unpack
from accordant_runtime.storage.directory import StorageError
from accordant_runtime.storage.store import SqliteStore
from accordant_runtime.versions import upgrade_from

REFUSED: Final = 2


class Clock:
    """The wall clock of this process, which can be set; what runs by `monotonic` does not care."""

    def __init__(self, shift: float) -> None:
        self.shift = shift
        wall, wall_ns = time.time, time.time_ns
        time.time = lambda: wall() + self.shift
        time.time_ns = lambda: wall_ns() + int(self.shift * 1e9)


class Line:
    """The node's end of the line."""

    def __init__(self, writer: asyncio.StreamWriter) -> None:
        self._writer = writer

    def send(self, report: Report) -> None:
        """Send a report; nothing happens if nobody hears it any more."""
        if not self._writer.is_closing():
            self._writer.write(line(report))

    async def close(self) -> None:
        """Break the line, when all that was said has left."""
        self._writer.close()
        with suppress(ConnectionError):
            await self._writer.wait_closed()


class Controlled:
    """An application between the node and the real one, if there is any.

    It reports outputs, and answers the questions that it has an answer for.
    """

    def __init__(
        self, codec: Codec, module: Module, inner: Application | None, report: bool
    ) -> None:
        self._codec = codec
        self._inner: Application = NoApplication() if inner is None else inner
        self._names = {class_: name for name, class_ in module.QUESTIONS.items()}
        self._reports = report
        self._pack, self._shapes = boundary_of(module).pack, codec.types.answers()
        self.stored_outputs = report if inner is None else stores_outputs(inner)
        self.pause_on_stop = not forgets(self._inner)
        self.answers: dict[str, object] = {}
        self.awaited: Collection[str] = getattr(self._inner, "awaited", ())
        self.operations = getattr(self._inner, "operations", {})
        self.node_password = getattr(self._inner, "node_password", None)
        self.peers_changed = getattr(self._inner, "peers_changed", lambda: None)
        self.line: Line

    async def start(self, node: Node) -> None:
        """Begin."""
        await self._inner.start(node)

    def output(self, output: Message) -> Awaitable[object] | None:
        """Report an output and pass it on."""
        if self._reports:
            self.line.send(
                Report(kind="output", value=self._codec.encode_message(self._pack(output)))
            )
        return self._inner.output(output)

    def answer(self, question: Message) -> object:
        """Answer as the cluster has said, or let the application answer."""
        name = self._names[type(question)]
        if name in self.answers:
            return converted(self._shapes[name], unpack, self.answers[name])
        return self._inner.answer(question)

    def prepare(self, peer: NodeId, message: Any) -> asyncio.Future[bool] | None:
        """Let the application get what a message needs."""
        return cast(Preparing, self._inner).prepare(peer, message)

    def received(self, peer: NodeId, body: bytes) -> None:
        """Pass on what has come."""
        self._inner.received(peer, body)

    async def stop(self) -> None:
        """End."""
        await self._inner.stop()


class Child:
    """A node and its line."""

    def __init__(self, launch: Launch) -> None:
        self._room = Room()
        self._clock = Clock(launch.clock)  # before an application can read the time
        self._factory = None if launch.app is None else application_factory(launch.app)
        store: Any = SqliteStore if launch.store is None else application_factory(launch.store)
        self._launch = launch
        self._disk = FragileDisk(store)
        self._module = module = load(launch.module)
        if upgrade_from(module, launch.version):
            raise ConfigError(
                f"{launch.module} has been rebuilt as a new version; deploy it with "
                "`accordant cluster upgrade`"
            )
        self._codec = Codec(module)
        self._answers = self._codec.decode_answers(launch.answers)
        self._application: Controlled
        self.host: MessageFaultHost

    def _make(self) -> None:
        """Make the application, which may need the running event loop, and its node."""
        launch = self._launch
        inner = None if self._factory is None else make(self._factory)
        # An application that nobody listens to runs without anything in between.
        plain = inner is not None and not launch.report_outputs and not launch.answers
        self._application = Controlled(self._codec, self._module, inner, launch.report_outputs)
        self._application.answers |= self._answers
        self.host = MessageFaultHost(
            self._module,
            launch.id,
            read_config(Path(launch.cluster)),
            Path(launch.data),
            inner if plain else self._application,
            options=Options(
                trace=None if launch.trace is None else Path(launch.trace),
                learn_addresses=False,  # they would bypass the links
                stop_on_older_state=False,  # tests restore services, and read the log
            ),
            open_store=self._disk.open,
            logger=node_logger(launch.id, launch.log_level),
        )
        calls = self.host.faulty_calls
        calls.picks |= launch.picks
        calls.planned += launch.faults
        calls.on_fault = self._report_fault

    def _report_fault(self, call: Call, fault: Fault) -> None:
        output = self._codec.encode_message(call.site.call(*call.keys, *call.arguments))
        self._line.send(Report(kind="call fault", value=[name_of(call.site), fault, output]))

    async def _land(self, output: Message) -> None:
        calls = self.host.faulty_calls
        call = calls.calls.made(self.host.id, output)
        assert call is not None
        await calls.run(call)

    async def run(self) -> int:
        """Run the node until it is told to stop; return the exit code."""
        self._make()
        reader, writer = await asyncio.open_connection(
            sock=socket.socket(fileno=self._launch.channel), limit=LONGEST_LINE
        )
        self._line = self._application.line = Line(writer)
        stopping = asyncio.Event()
        loop = asyncio.get_running_loop()
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, stopping.set)
        host = self.host
        async with host:
            reload_on_hangup(host)
            self._line.send(Report(kind="ready"))
            failed, stopped, left = tasks = [
                loop.create_task(work)
                for work in (host.wait(), _wait(stopping), self._obey(reader))
            ]
            await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            if host.failed:
                await self._line.close()  # the cluster may kill it while the rest is closed
            if left.done() and not stopped.done():
                host.kill()  # the cluster has gone, or what it says makes no sense
            if not failed.done():
                await host.stop()
            for task in tasks:
                task.cancel()
            with suppress(HostError, asyncio.CancelledError):
                await failed
        await asyncio.gather(*tasks, return_exceptions=True)
        await self._line.close()
        host.check_data()
        return FAILED if host.failed or not stopped.done() else STOPPED

    async def _obey(self, reader: asyncio.StreamReader) -> None:
        while text := await reader.readline():
            order = order_decoder.decode(text)
            try:
                value = self._carry_out(order)
            except (CodecError, CopyError, RequestError, HostError) as error:
                self._line.send(Report(order.number, "error", str(error)))
                continue
            if isinstance(value, asyncio.Future):
                value.add_done_callback(partial(self._report_result, order.number))
            else:
                self._line.send(Report(order.number, value=value))

    def _report_result(self, number: int, done: asyncio.Future[Any]) -> None:
        stopped = "the node stopped before completing the command"
        if done.cancelled():
            self._line.send(Report(number, "error", stopped))
        elif isinstance(error := done.exception(), HostError):
            self._line.send(Report(number, "error", f"{stopped}: {error.__cause__!r}"))
        elif error is not None:
            self._line.send(Report(number, "error", str(error)))
        else:
            self._line.send(Report(number, value=done.result()))

    def _carry_out(self, order: Order) -> Any:
        module, codec, argument = self._module, self._codec, order.argument
        match order.do:
            case "status":
                return self._status()
            case "links":
                return self.host.link_counts()
            case "variables":
                return variables(codec, self.host.code)
            case "request":
                return self.host.request(
                    codec.decode_message(module.REQUESTS, argument), packed=True
                )
            case "await task":
                request = codec.decode_message(module.REQUESTS, argument[0])
                return asyncio.ensure_future(self._outlasts(request, argument[1]))
            case "answer":
                self._application.answers |= codec.decode_answers(argument)
            case "clock":
                self._clock.shift += argument
            case "message faults":
                self.host.set_message_faults(*argument)
            case "call faults":
                self.host.faulty_calls.faults = CallFaults(*argument)
            case "pick":
                self.host.faulty_calls.picks |= argument
            case "call fault":
                self.host.faulty_calls.planned.append(tuple(argument))
            case "land call":
                output = codec.decode_message(module.OUTPUTS, argument)
                return asyncio.ensure_future(self._land(output))
            case "disk":
                self._disk.fail(argument)
            case "room":
                self._room.is_full = not argument
            case "hold":
                return self.host.copies.hold()
            case "copy":
                return self.host.copies.begin(argument)
            case "release":
                self.host.copies.release()
            case "finish copy":
                return asyncio.ensure_future(self.host.copies.finish())
            case _:
                raise CodecError(f"unknown command `{order.do}`")
        return None

    async def _outlasts(self, request: Message, seconds: float) -> bool:
        """Wait for the task that a request has started, if any; return whether it still runs."""
        runs = self.host.callers.tasks.running(request)
        ended = asyncio.Event()
        if not runs:
            return False
        runs[0].at_end[ended] = ended.set
        with suppress(TimeoutError):
            await asyncio.wait_for(ended.wait(), seconds)
        return not ended.is_set()

    def _status(self) -> dict[str, Any]:
        host = self.host
        return {
            "state": str(getattr(getattr(host.code, "state", None), "value", "")),
            "variables": brief(host.code, self._codec),
            "connected": [peer for peer, up in host.statistics.connected.items() if up],
            "steps": sum(host.statistics.steps.values()),
        }


async def _wait(event: asyncio.Event) -> None:
    await event.wait()


def _say(text: str) -> None:
    with suppress(OSError):  # the disk that has the log may be full
        sys.stderr.write(f"{text}\n")


def main(launch: Launch) -> int:
    """Run a node; return the exit code of the process."""
    hangups.defer()
    die_with_parent()
    try:
        child = Child(launch)
        return run_as_processes_do(child.run())
    except (LoadError, ConfigError, StorageError, CodecError) as error:
        _say(str(error))
        return REFUSED
    except ApplicationError as error:
        _say(f"the application {launch.app} failed to start: {error}")
        return FAILED
