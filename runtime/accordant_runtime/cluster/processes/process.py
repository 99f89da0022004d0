"""One node of a cluster as the cluster sees it: its process, its line, its log."""

import asyncio
import os
import shutil
import signal
import socket
from collections import defaultdict
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, Literal

import msgspec

from accordant_runtime.cluster.driver import NodeDown, WentDown
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.faults.steering import take_fault
from accordant_runtime.cluster.processes.forking import ForkedProcess, Forker
from accordant_runtime.cluster.processes.launch import (
    LONGEST_LINE,
    Launch,
    Order,
    Report,
    line,
    report_decoder,
)
from accordant_runtime.contract import NodeId

type State = Literal["down", "starting", "up", "paused", "died"]
"""`down`: not started, or ended as it was told to; `died`: ended by itself."""

ANSWER_SECONDS: Final = 30.0
STOP_SECONDS: Final = 10.0
_REFUSED: Final = 2
_LOG_LINES: Final = 8
_LOG_BYTES: Final = 8192


class NodeProcess:
    """A node; `launch` is how it starts, but for the channel.

    `changed` is called whenever `state` has changed, `told` with what the node tells of itself.
    """

    def __init__(
        self,
        launch: Launch,
        log: Path,
        forker: Forker,
        environment: Mapping[str, str],
        changed: Callable[[NodeProcess], None],
        told: Callable[[NodeId, Any], None],
    ) -> None:
        self.launch = launch
        self.id = launch.id
        self.log = log
        self._forker = forker
        self._environment = environment
        self.state: State = "down"
        self.starts = 0
        self.doomed = False
        """Whether it is expected to die by itself."""
        self.leaving = False  # it is being removed, and stops when it hears of that
        self._stale = False  # its cluster file has changed while it was starting
        self.exit_code: int | None = None
        self.held_calls = defaultdict[str, list[Any]](list)  # here they outlast a crash
        self._changed = changed
        self._told = told
        self._process: ForkedProcess | None = None
        self._writer: asyncio.StreamWriter | None = None
        self._waiting: dict[int, asyncio.Future[Any]] = {}
        self._number = 0
        self._log_start = 0
        self._ending_signal: signal.Signals | None = None  # from `kill` or `stop`
        self._fork_done = asyncio.Event()
        self._ready: asyncio.Future[None]
        self._watcher: asyncio.Task[None] | None = None

    @property
    def running(self) -> bool:
        """Whether there is a process, or one is being forked."""
        return self.state in ("starting", "up", "paused")

    @property
    def pid(self) -> int | None:
        """The process, if there is one."""
        return self._process.pid if self.running and self._process is not None else None

    async def start(self, *, doomed: bool = False) -> None:
        """Start the process and wait until the node runs; `ClusterFailure` if it does not.

        `doomed` is whether it is expected to die by itself. Raises `NodeDown` if it is killed or
        stopped first. Cancelling this call only ends the wait: the node still starts.
        """
        if self.running:
            raise ClusterFailure(f"{self.id} is already running")
        # Nothing is awaited until `_watcher` is set, so every other task sees this start.
        before = self.state
        self.state = "starting"
        self.doomed = doomed
        self.exit_code = None
        self._process = None
        self._writer = None
        self._ending_signal = None
        self._fork_done.clear()
        self._ready = asyncio.get_running_loop().create_future()
        self._watcher = asyncio.create_task(self._run(self.launch, before))
        self._changed(self)
        await self.started()

    async def started(self) -> None:
        """Wait for the result of the latest `start`."""
        await asyncio.shield(self._ready)

    async def _run(self, launch: Launch, before: State) -> None:
        """Own one process from its fork to its exit."""
        try:
            self._process, reader, self._writer = await self._fork(launch)
        except Exception as error:
            self.state = before  # no process has ended, so there is no exit to report
            self._fail_start(error)
            return
        finally:
            self._fork_done.set()
        self.starts += 1
        if self._ending_signal is not None:
            self._end_by(self._ending_signal)
        await self._watch(self._process, reader, self._writer)

    async def _fork(
        self, launch: Launch
    ) -> tuple[ForkedProcess, asyncio.StreamReader, asyncio.StreamWriter]:
        own, other = socket.socketpair()
        try:
            with self.log.open("ab") as log:
                self._log_start = log.tell()
                process = await self._forker.start(
                    launch, other.fileno(), log.fileno(), self._environment
                )
        except OSError as error:
            own.close()
            raise ClusterFailure(f"{self.id} cannot be started: {error}") from None
        except BaseException:
            own.close()
            raise
        finally:
            other.close()
        reader, writer = await asyncio.open_connection(sock=own, limit=LONGEST_LINE)
        return process, reader, writer

    async def _watch(
        self,
        process: ForkedProcess,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
    ) -> None:
        with suppress(ConnectionError):
            while text := await reader.readline():
                if not text.endswith(b"\n"):
                    break  # killed in the middle of it
                self._take(report_decoder.decode(text))
        # A signal that is sent after the line broke does not count: the node was dying then.
        on_purpose = self._ending_signal is not None
        self.exit_code = await process.wait()
        on_purpose = on_purpose and self.exit_code <= 0  # a node that has failed says so
        # A removed node may be exiting by itself just when it is stopped.
        on_purpose = on_purpose or (self.leaving and self.exit_code in (_REFUSED, -signal.SIGTERM))
        writer.close()
        with suppress(ConnectionError):
            await writer.wait_closed()
        for future in self._waiting.values():
            if not future.done():
                future.set_exception(WentDown(f"{self.id} went down before it had answered"))
        self._waiting.clear()
        self._set("down" if on_purpose else "died")
        if not self._ready.done():
            failure = NodeDown if on_purpose else ClusterFailure
            self._fail_start(failure(self.account()))

    def _fail_start(self, error: Exception) -> None:
        self._ready.set_exception(error)
        self._ready.exception()  # nobody may be waiting for it any more

    def _take(self, report: Report) -> None:
        if report.kind == "ready":
            if self.state == "starting":
                self._set("up")
            if self._stale:
                self.reload()
            if not self._ready.done():
                self._ready.set_result(None)
        elif report.kind == "output":
            self._told(self.id, report.value)
        elif report.kind == "call fault":
            operation, fault, call = report.value
            faults = [*self.launch.faults]
            take_fault(faults, operation)
            self.launch = msgspec.structs.replace(self.launch, faults=faults)
            if fault == "delay_call":
                self.held_calls[operation].append(call)
        else:
            future = self._waiting.pop(report.number, None)
            if future is not None and not future.done():
                if report.kind == "error":
                    future.set_exception(ValueError(f"{self.id}: {report.value}"))
                else:
                    future.set_result(report.value)

    async def order(self, do: str, argument: Any = None, seconds: float = ANSWER_SECONDS) -> Any:
        """Give the node an order; return its answer.

        Raises `NodeDown`, `ValueError` if the order makes no sense to the node, and `TimeoutError`
        if it does not answer. A paused node is given none: it would carry it out much later.
        """
        if self.state == "starting":
            with suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await self._fork_done.wait()
        if self.state == "paused":
            raise NodeDown(f"{self.id} is paused")
        writer = self._writer
        if self.running and writer is not None and writer.is_closing():
            await self._end_soon(seconds)
        if not self.running or writer is None or writer.is_closing():
            raise NodeDown(f"{self.id} is down")
        self._number += 1
        number = self._number
        future = asyncio.get_running_loop().create_future()
        self._waiting[number] = future
        try:
            writer.write(line(Order(number, do, argument)))
            async with asyncio.timeout(seconds):
                return await future
        except TimeoutError:
            raise TimeoutError(f"{self.id} has not answered in {seconds:g} s") from None
        finally:
            self._waiting.pop(number, None)

    async def kill(self) -> None:
        """End the process by SIGKILL, whatever it does; nothing happens if there is none."""
        if self.running:
            self._end_by(signal.SIGKILL)
        await self.ended()

    async def stop(self) -> None:
        """End the process gracefully, or by SIGKILL if that takes too long."""
        if self.running:
            self._end_by(signal.SIGTERM)
        try:
            async with asyncio.timeout(STOP_SECONDS):
                await self.ended()
        except TimeoutError:
            await self.kill()

    def _end_by(self, number: signal.Signals) -> None:
        """Send SIGKILL or SIGTERM. During a fork, `_run` sends it as soon as the pid is known."""
        if self._ending_signal != signal.SIGKILL:
            self._ending_signal = number
        if self._process is not None:
            with suppress(ProcessLookupError):
                if number == signal.SIGTERM:
                    self._process.send_signal(signal.SIGCONT)
                self._process.send_signal(number)

    async def ended(self) -> None:
        """Wait until the current process has ended. Another task may have started the next."""
        if self._watcher is not None:
            await asyncio.shield(self._watcher)

    def reload(self) -> None:
        """Have the node read its cluster file again, as soon as it can."""
        self._stale = self.state not in ("up", "paused")
        if not self._stale and self._process is not None:
            with suppress(ProcessLookupError):
                self._process.send_signal(signal.SIGHUP)

    def shift_clock(self, shift: float) -> None:
        """Have later lives begin with a clock that is set by so many seconds more."""
        self.launch = msgspec.structs.replace(self.launch, clock=self.launch.clock + shift)

    def add_answers(self, answers: dict[str, Any]) -> None:
        """Have later lives begin with these answers."""
        known = self.launch.answers | answers
        self.launch = msgspec.structs.replace(self.launch, answers=known)

    async def pause(self) -> None:
        """Stop the process where it stands; `NodeDown` if there is none."""
        await self._signal(signal.SIGSTOP)
        self._set("paused")

    async def resume(self) -> None:
        """Let a paused process go on."""
        await self._signal(signal.SIGCONT)
        self._set("up")

    async def _signal(self, number: int) -> None:
        if self.state not in ("up", "paused") or self._process is None:
            raise NodeDown(f"{self.id} is down")
        try:
            self._process.send_signal(number)
        except ProcessLookupError:
            await self._end_soon(ANSWER_SECONDS)
            raise NodeDown(f"{self.id} is down") from None

    async def _end_soon(self, seconds: float) -> None:
        """Let `state` and what is told of a death catch up with a process that has just gone."""
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self.ended()

    def _set(self, state: State) -> None:
        if state != self.state:
            self.state = state
            self._changed(self)

    def account(self) -> str:
        """Return how the process ended, and what it wrote last."""
        code = self.exit_code
        if code is None:
            how = "runs"
        elif code < 0:
            how = f"was killed by {signal.Signals(-code).name}"
        else:
            how = f"exited with code {code}"
        lines = last_lines(self.log, self._log_start)
        if not lines and shutil.disk_usage(self.log.parent).free < _LOG_BYTES:
            lines = [
                f"the disk of {self.log.parent} is full: free space there, and restart the node"
            ]
        return f"{self.id} {how}" + "".join(f"\n  {text}" for text in lines)

    def refusal(self) -> str | None:
        """Return the last reason in the log of the node's life, with what it is the reason of."""
        for text in reversed(last_lines(self.log, self._log_start)):
            with suppress(msgspec.MsgspecError):  # an application writes there too
                event = msgspec.json.decode(text, type=_Refusal)
                return f"{self.id} {event.event}: {event.reason}"
        return None


class _Refusal(msgspec.Struct):
    """A line of a node's log that has a reason."""

    event: str
    reason: str


def last_lines(path: Path, start: int) -> list[str]:
    """Return the last lines of a log, from the byte `start` on."""
    try:
        with path.open("rb") as file:
            size = file.seek(0, os.SEEK_END)
            file.seek(max(start, size - _LOG_BYTES))
            text = file.read().decode("utf-8", "replace")
    except OSError:
        return []
    return text.splitlines()[-_LOG_LINES:]
