"""`accordant step --web`: the report's page, served on loopback, with steps to choose from."""

import os
import secrets
import sys
import webbrowser
from dataclasses import dataclass, replace
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from queue import Empty, SimpleQueue
from threading import Thread
from typing import Any, Literal

import msgspec

from accordant.describe.counterexamples.executions import shown_steps
from accordant.describe.stepping import beginning, claims_at, drawn
from accordant.diagnostics import SpecError
from accordant.errors import UsageError
from accordant.pipeline import Stepper
from accordant.report.html.document import Document, Part, Position, Spec
from accordant.report.html.write import html
from accordant.verdict import Reachable, Trace
from accordant.version import VERSION

_LONGEST = 4096
"""The most bytes of a request's body."""


class Request(msgspec.Struct, frozen=True):
    """What to do in the state `at` so many steps of the path with this `revision`.

    Steps are counted as in a report.
    """

    do: Literal["open", "reset", "undo", "look", "take", "scenario", "schedule"]
    revision: int = 0
    at: int = 0
    offer: int = 0
    name: str = ""


@dataclass(frozen=True, slots=True)
class _Version:
    """The `whole` path at one time, with its spec and the path that was opened `first`."""

    stepper: Stepper
    first: Trace
    whole: Trace

    @classmethod
    def opened(cls, stepper: Stepper) -> _Version:
        trace = stepper.path.with_starts
        return cls(stepper, trace, trace)

    @property
    def found(self) -> Reachable | None:
        return self.stepper.found if self.whole is self.first else None


class Explorer:
    """One path. Looking at an earlier state keeps the later steps; taking a step replaces them."""

    def __init__(self, stepper: Stepper) -> None:
        self._revision = 0
        self._earlier: list[_Version] = []
        self._show(_Version.opened(stepper))

    def page(self) -> str:
        """Return the page. It asks for the path when it has loaded."""
        return html(Document("step", VERSION, (self._part(),)), explorer=True)

    def answer(self, request: Request) -> Position:
        """Carry out a request. One that fails changes nothing, and its answer says why."""
        position, stepper = self._answer(request), self._now.stepper
        if position.message or not stepper.is_outdated:
            return position
        return replace(position, message=f"{stepper.source.path} was edited; Reset reads it again.")

    def _answer(self, request: Request) -> Position:
        now, stepper = self._now, self._now.stepper
        if request.do in ("open", "reset"):
            if stepper.is_outdated:
                return self._reread()
            if request.do == "reset" and now.whole is not now.first:
                self._change(replace(now, whole=now.first))
            return self._end()
        if request.revision != self._revision or not 0 <= request.at <= len(self._shown):
            return self._end("The path was changed in another window.")
        if request.do == "undo":
            if not self._earlier:
                return self._end("There is nothing to undo.")
            self._revision += 1
            self._show(self._earlier.pop())
            return self._end()
        stepper.path.open(beginning(stepper.model, now.whole, self._shown[: request.at]))
        try:
            if request.do == "take":
                if not 0 <= request.offer < len(offers := stepper.offers):
                    raise UsageError("there is no such step")
                stepper.path.take(offers[request.offer][1])
                self._change(replace(now, whole=stepper.path.trace))
                return self._end()
            save = {"scenario": stepper.save_scenario, "schedule": stepper.save_schedule}
            message = save[request.do](request.name) if request.do in save else ""
        except UsageError as error:
            message = str(error)
        return self._here(request.at, message)

    def _reread(self) -> Position:
        """Start again with the spec as it is now, unless it has errors."""
        file = self._now.stepper.source.path
        try:
            self._change(_Version.opened(self._now.stepper.reopened()))
        except (SpecError, UsageError) as error:
            return self._end(f"{error}\nThis page still has {file} as it was before the edit.")
        return self._end(f"{file} was edited, so the path begins again.")

    def _change(self, version: _Version) -> None:
        self._revision += 1
        self._earlier.append(self._now)
        self._show(version)

    def _show(self, version: _Version) -> None:
        self._now = version
        self._shown = shown_steps(version.stepper.model, version.whole, version.found)

    def _part(self) -> Part:
        stepper, first = self._now.stepper, self._now.first
        elements = stepper.painter.elements(first.states[0])
        elements += (f"{name} = {value}" for name, value in first.parameters)
        summary, spec = "; ".join(elements), Spec(stepper.source.path, stepper.source.text)
        return Part(stepper.model.name, "plain", "exploring one instance", summary, spec=spec)

    def _end(self, message: str = "") -> Position:
        path = self._now.stepper.path
        path.open(self._now.whole)
        here = self._here(len(self._shown), message)
        return replace(here, execution=drawn(path, self._now.found))

    def _here(self, at: int, message: str) -> Position:
        path, offers = self._now.stepper.path, self._now.stepper.offers
        claims, texts = tuple(claims_at(path)), tuple(text for text, _ in offers)
        changing = sum(path.changes(offer) for _, offer in offers)
        return Position(self._revision, at, claims, texts, changing, self._part(), message=message)


class _Server(ThreadingHTTPServer):
    """Its threads only read requests. The main thread, where time limits work, answers them."""

    def __init__(self, port: int) -> None:
        super().__init__(("127.0.0.1", port), _Handler)
        self.secret = f"/{secrets.token_urlsafe(12)}/"  # other users can reach loopback too
        self.work = SimpleQueue[tuple[Request | None, SimpleQueue[bytes]]]()

    def handle_error(self, request: Any, client_address: Any) -> None:
        if not isinstance(sys.exception(), OSError):  # the browser has gone
            super().handle_error(request, client_address)


class _Handler(BaseHTTPRequestHandler):
    server: _Server
    timeout = 60

    def do_GET(self) -> None:
        if self._admits():
            self._reply(None, "text/html")

    def do_POST(self) -> None:
        if not self._admits():
            return
        try:
            if not 0 <= (length := int(self.headers.get("Content-Length", ""))) <= _LONGEST:
                raise ValueError("the body is too long")
            request = msgspec.json.decode(self.rfile.read(length), type=Request)
        except (ValueError, msgspec.DecodeError, RecursionError) as error:
            self.send_error(HTTPStatus.BAD_REQUEST, explain=str(error))
            return
        self._reply(request, "application/json")

    def _admits(self) -> bool:
        """Refuse other sites, also those whose own name resolves to this machine."""
        host, port = self.headers.get("Host"), self.server.server_port
        if (
            host in (f"127.0.0.1:{port}", f"localhost:{port}")
            and self.headers.get("Origin") in (None, f"http://{host}")
            and self.headers.get("Sec-Fetch-Site") in (None, "none", "same-origin")
            and secrets.compare_digest(self.path.encode(), self.server.secret.encode())
        ):
            return True
        self.send_error(HTTPStatus.FORBIDDEN, explain="Open the address that `step --web` printed")
        return False

    def _reply(self, request: Request | None, kind: str) -> None:
        reply = SimpleQueue[bytes]()
        self.server.work.put((request, reply))
        body = reply.get()
        self.send_response(HTTPStatus.OK)
        self.send_header("Content-Type", f"{kind}; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Cache-Control", "no-store")
        self.send_header("X-Frame-Options", "DENY")
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        """Log nothing."""


def serve(stepper: Stepper, port: int) -> int:
    """Serve the explorer until Ctrl-C."""
    explorer = Explorer(stepper)
    try:
        server = _Server(port)
    except (OSError, OverflowError) as error:
        raise UsageError(f"--port: cannot listen on port {port}: {error}") from None
    with server:
        Thread(target=server.serve_forever, args=(0.1,), daemon=True).start()
        address = f"http://127.0.0.1:{server.server_port}{server.secret}"
        try:
            print(f"{stepper.model.name}: open {address} (Ctrl-C stops the server)", flush=True)
            has_screen = sys.platform != "linux" or {"DISPLAY", "WAYLAND_DISPLAY"} & {*os.environ}
            if sys.stdout.isatty() and has_screen:
                Thread(target=webbrowser.open, args=(address,), daemon=True).start()
            while True:
                try:  # once the solver has run, Ctrl-C does not end a wait without a timeout
                    request, reply = server.work.get(timeout=0.2)
                except Empty:
                    continue
                if request is None:
                    reply.put(explorer.page().encode())
                else:
                    reply.put(msgspec.json.encode(explorer.answer(request)))
        except KeyboardInterrupt:
            return 0
        finally:
            server.shutdown()
