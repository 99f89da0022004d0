"""A program that plays a node: one JSON envelope per line, on standard input and output.

A step ends at a barrier, not after a delay, so runs do not depend on the machine's speed. After
each line that it writes, the harness sends `sync`. The step is over when the last one is
acknowledged.
"""

import json
import os
import selectors
import shlex
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from itertools import count
from typing import IO, Final, cast

from accordant_common.processes import interrupts_later
from accordant_common.text_files import printable
from accordant_runtime.codec import Json

from accordant.testing.model_based.connection import HARNESS, Misbehaved, Receive

_LONGEST_LINE: Final = 16 << 20
_STDERR_BYTES: Final = 4000
_KEPT_BYTES: Final = 1 << 20


@dataclass(frozen=True, slots=True)
class Program:
    """A command; it is run without a shell, in the current directory."""

    arguments: tuple[str, ...]

    def connect(self, timeout: float) -> Process:
        """Prepare an incarnation. Its process starts with the first exchange."""
        return Process(self.arguments, timeout)

    def __str__(self) -> str:
        return shlex.join(self.arguments)


class Process:
    """A `Connection` to a process, which has a process group of its own."""

    def __init__(self, arguments: tuple[str, ...], timeout: float) -> None:
        self._arguments = arguments
        self._timeout = timeout
        self._process: subprocess.Popen[bytes] | None = None
        self._unwritten, self._unread, self._stderr = bytearray(), bytearray(), bytearray()
        self._ids = count(1)

    def exchange(self, envelope: Json, receive: Receive) -> None:
        """Deliver an envelope, and read until the barrier."""
        if self._process is None:
            self._start()
        else:
            self._transfer(0)
        if self._unread.strip():
            raise Misbehaved(
                "garbage",
                f"printed {_quoted(self._unread)} after `sync_ok`; "
                "it must send `sync_ok` only when it has nothing left to do",
            )
        node, deadline = envelope["dest"], time.monotonic() + self._timeout
        last = self._write(envelope)
        starting = envelope["src"] == HARNESS and envelope["body"]["type"] == "init"
        if not starting:
            last = self._sync(node)
        for line in self._lines(deadline):
            body = line["body"]
            if line["dest"] == HARNESS and body["type"] in ("init_ok", "sync_ok"):
                answered = body.get("in_reply_to")
                if type(answered) is not int or not 0 < answered <= last:
                    text = f"sent `{body['type']}` without the request's `msg_id` in `in_reply_to`"
                    raise Misbehaved("garbage", text)
                if starting and body["type"] == "init_ok":
                    starting, last = False, self._sync(node)
                elif not starting and answered == last:
                    return
            elif (reply := receive(line)) is not None:
                last = self._write(reply)
                if not starting:
                    last = self._sync(node)
        asked = "init" if starting else "sync"
        raise Misbehaved(
            "hangs",
            f"did not answer `{asked}` with `{asked}_ok` within {self._timeout:g} s; "
            "check that it handles this message and flushes its output, or raise --play-timeout",
        )

    def post(self, envelope: Json) -> None:
        """Queue an envelope as it is, for a program that runs in real time."""
        self._unwritten += json.dumps(envelope).encode() + b"\n"

    def poll(self) -> Iterator[Json]:
        """Write what is queued, and yield what has been printed, without waiting."""
        if self._process is None:
            self._start()
        self._transfer(0)
        while (envelope := self._next_line(typed=False)) is not None:
            yield envelope

    def kill(self) -> str:
        """Kill the process and its children; return the end of their standard error."""
        with interrupts_later():
            process, self._process = self._process, None
            if process is not None:
                with suppress(ProcessLookupError, PermissionError):  # the group is empty
                    os.killpg(process.pid, signal.SIGKILL)
                process.kill()
                process.wait()
                with suppress(BlockingIOError):
                    self._keep(os.read(self._pipes[2].fileno(), 1 << 20))
                for pipe in self._pipes:
                    pipe.close()
        lines = self._stderr[-_STDERR_BYTES:].decode(errors="replace").strip().splitlines()
        return "\n".join(printable(line.expandtabs()) for line in lines)

    @property
    def stderr(self) -> str:
        """The last megabyte of the standard error."""
        return self._stderr.decode(errors="replace").strip()

    def _start(self) -> None:
        pipe = subprocess.PIPE
        try:
            with interrupts_later():
                self._process = process = subprocess.Popen(
                    self._arguments, 0, stdin=pipe, stdout=pipe, stderr=pipe, start_new_session=True
                )
                self._pipes = cast(
                    "tuple[IO[bytes], ...]", (process.stdin, process.stdout, process.stderr)
                )
                for each in self._pipes:
                    os.set_blocking(each.fileno(), False)
        except (OSError, ValueError) as error:
            reason = getattr(error, "strerror", None) or error
            raise Misbehaved("dies", f"cannot be started: {reason}") from None
        self._stderr_open = True

    def _write(self, envelope: Json) -> int:
        number, body = next(self._ids), dict(envelope["body"])
        body.setdefault("msg_id", number)  # a played sender's own is kept
        self.post({**envelope, "body": body})
        return number

    def _sync(self, node: str) -> int:
        return self._write({"src": HARNESS, "dest": node, "body": {"type": "sync"}})

    def _lines(self, deadline: float) -> Iterator[Json]:
        """Yield the envelopes that the program prints until the deadline."""
        while (left := deadline - time.monotonic()) > 0:
            if (envelope := self._next_line()) is not None:
                yield envelope
            else:
                self._transfer(left)
        if self._unread.strip() and b"\n" not in self._unread:
            raise Misbehaved("hangs", f"printed {_quoted(self._unread)} without a line break")

    def _next_line(self, typed: bool = True) -> Json:
        """Return the next envelope that has been read, or None. A `typed` body needs a `type`."""
        while (end := self._unread.find(b"\n")) >= 0:
            line = bytes(self._unread[:end])
            del self._unread[: end + 1]
            if line.strip():
                return _parsed(line, typed)
        if len(self._unread) > _LONGEST_LINE:
            raise Misbehaved("garbage", f"printed a line of more than {_LONGEST_LINE >> 20} MiB")
        return None

    def _transfer(self, seconds: float) -> None:
        """Move what can be moved through the three pipes, waiting at most `seconds`."""
        stdin, stdout, stderr = self._pipes
        with selectors.PollSelector() as selector:
            selector.register(stdout, selectors.EVENT_READ)
            if self._stderr_open:
                selector.register(stderr, selectors.EVENT_READ)
            if self._unwritten:
                selector.register(stdin, selectors.EVENT_WRITE)
            ready = [key.fileobj for key, _ in selector.select(min(seconds, 60))]
        if stdin in ready:
            try:
                del self._unwritten[: os.write(stdin.fileno(), self._unwritten)]
            except BrokenPipeError:  # its output, or the end of it, will say more
                self._unwritten.clear()
        if stderr in ready:
            data = os.read(stderr.fileno(), 1 << 16)
            self._stderr_open = bool(data)
            self._keep(data)
        if stdout in ready:
            if not (data := os.read(stdout.fileno(), 1 << 20)):
                raise Misbehaved("dies", self._ending())
            self._unread += data

    def _keep(self, data: bytes) -> None:
        self._stderr += data
        del self._stderr[:-_KEPT_BYTES]

    def _ending(self) -> str:
        assert self._process is not None
        try:
            code = self._process.wait(min(self._timeout, 2.0))
        except subprocess.TimeoutExpired:
            return "closed its standard output"
        return f"exited with code {code}" if code >= 0 else f"was killed by signal {-code}"


def _parsed(line: bytes, typed: bool) -> Json:
    try:
        envelope = json.loads(line)
    except ValueError, RecursionError:
        raise Misbehaved(
            "garbage",
            f"printed {_quoted(line)}, which is not JSON; log to standard error instead",
        ) from None
    match envelope:
        case {"dest": str(), "body": {"type": str()}}:
            return envelope
        case {"dest": str(), "body": dict() | None as body} if not typed:
            return {**envelope, "body": body or {}}
    form = '{"src": …, "dest": …, "body": {"type": …}}'
    raise Misbehaved("garbage", f"printed {_quoted(line)}, which is not of the form {form}")


def _quoted(data: bytes | bytearray) -> str:
    text = data[:200].decode(errors="replace").strip()
    return repr(text + "…" if len(data) > 200 else text)
