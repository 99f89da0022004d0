"""A Python object that plays a node, in the process of the simulator."""

import importlib
import importlib.util
import inspect
import json
import os
import signal
import sys
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from accordant_runtime.codec import Json
from accordant_runtime.user_modules import import_user_module, located, search_user_folders

from accordant.testing.model_based.connection import APP, HARNESS, Misbehaved, PlayError, Receive


class Context:
    """What the constructor of a played object gets: the fields of `init`, and a method per effect.

    Values are plain JSON. `now` is the node's clock in milliseconds, if the spec has clocks.
    """

    def __init__(self, init: Json, post: Receive) -> None:
        self.id: str = init["node_id"]
        self.roles: dict[str, list[str]] = init["roles"]
        self.constants: dict[str, Json] = init["constants"]
        self.restarted: bool = init["restarted"]
        self.stored: dict[str, Json] = init["stored"]
        self.directory = Path(init["directory"])
        self.now: int | None = None
        self._post = post

    def send(self, receiver: str, name: str, /, **fields: Json) -> None:
        """Send a message of the spec to a node."""
        self._say(receiver, {**fields, "type": name})

    def output(self, name: str, /, **fields: Json) -> None:
        """Give an output of the spec to the application."""
        self._say(APP, {**fields, "type": name})

    def ask(self, name: str, /, **fields: Json) -> Json:
        """Ask the application a question of the spec, and return its answer."""
        reply = self._say(APP, {**fields, "type": name})
        return None if reply is None else reply["body"]["answer"]

    def set_timer(self, name: str, after: int, /, **fields: Json) -> None:
        """Start or restart a timer, which fires after so many virtual milliseconds."""
        self._say(HARNESS, {"type": "set_timer", "after": after, "timer": {**fields, "type": name}})

    def cancel_timer(self, name: str, /, **fields: Json) -> None:
        """Stop a timer."""
        self._say(HARNESS, {"type": "cancel_timer", "timer": {**fields, "type": name}})

    def store(self, key: str, value: Json) -> None:
        """Make a value durable; the next incarnation finds it in `stored`. None deletes the key."""
        self._say(HARNESS, {"type": "store", "key": key, "value": value})

    def _say(self, dest: str, body: Json) -> Json:
        return _copy(self._post(_copy({"src": self.id, "dest": dest, "body": body})))


def _copy(data: Json) -> Json:
    """Pass data through JSON, so that an object shares nothing with the harness."""
    return json.loads(json.dumps(data))


@dataclass(frozen=True, slots=True)
class Factory:
    """A class or function that takes a `Context` and returns an object with `handle(src, body)`."""

    make: Callable[[Context], Any]
    name: str

    def connect(self, timeout: float) -> Instance:
        """Prepare an incarnation. Its object is made by the first exchange."""
        return Instance(self.make, timeout)

    def __str__(self) -> str:
        return self.name


def factory_of(make: Callable[[Context], Any]) -> Factory:
    """Return the factory of a callable, named as `--play` would name it."""
    try:
        return Factory(make, f"{os.path.relpath(inspect.getfile(make))}:{make.__qualname__}")
    except TypeError, AttributeError, OSError:  # it has no file or no name
        return Factory(make, "FILE.py:CLASS")


def imported_factory(place: str, name: str) -> Factory:
    """Return the factory `name` in a Python file or an importable module. Raises `PlayError`."""
    is_file = place.endswith(".py")
    if is_file and not os.path.isfile(place):
        raise PlayError(f"--play: there is no file {place}")
    try:
        if is_file:
            search_user_folders(place)
            spec = importlib.util.spec_from_file_location(f"played_{Path(place).stem}", place)
            assert spec is not None
            assert spec.loader is not None
            module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
            spec.loader.exec_module(module)
        else:
            module = import_user_module(place)
    except (Exception, SystemExit) as error:  # the user's code may raise anything
        raise PlayError(
            f"--play: cannot import {place}: {located(error, place)}: {error}"
        ) from None
    if not callable(make := getattr(module, name, None)):
        raise PlayError(f"--play: {place} has no class or function `{name}`")
    return Factory(make, f"{place}:{name}")


class _Overdue(BaseException):
    """Interrupts a step; `except Exception` in the user's code does not catch it."""


class Instance:
    """A `Connection` to an object."""

    def __init__(self, make: Callable[[Context], Any], timeout: float) -> None:
        self._make = make
        self._timeout = timeout
        self._context: Context | None = None
        self._object: Any = None
        self._receive: Receive | None = None
        self._error: Misbehaved | None = None
        self._where = ""

    def exchange(self, envelope: Json, receive: Receive) -> None:
        """Call the constructor for `init`, and `handle` for everything else."""
        envelope, self._receive = _copy(envelope), receive
        try:
            with _time_limit(self._timeout):
                self._call(envelope)
        except _Overdue as error:
            self._where = _frames(error)
            raise Misbehaved("hangs", f"did not return within {self._timeout:g} s") from None
        except (Exception, SystemExit) as error:  # the user's code may raise anything
            self._where = _frames(error)
            raise self._error or Misbehaved("dies", f"raised {_raised(error)}") from None
        finally:
            self._receive = None
        if self._error is not None:  # the object has caught it
            raise self._error

    def _call(self, envelope: Json) -> None:
        first = self._context is None
        if self._context is None:
            self._context = Context(envelope["body"], self._post)
        self._context.now = envelope.get("now")
        if first:
            self._object = self._make(self._context)
            handle = getattr(self._object, "handle", None)
            if not callable(handle) or inspect.iscoroutinefunction(handle):
                self._error = Misbehaved("dies", "needs a synchronous method `handle(src, body)`")
        else:
            self._object.handle(envelope["src"], envelope["body"])

    def _post(self, envelope: Json) -> Json:
        if self._receive is None:
            raise RuntimeError("a node can act only in its constructor and in `handle`")
        try:
            return self._receive(envelope)
        except Misbehaved as error:
            self._error = self._error or error
            raise

    def kill(self) -> str:
        """Drop the object; return where its last step failed, if it did."""
        self._object = None
        return self._where


def _raised(error: BaseException) -> str:
    return f"{type(error).__name__}: {error}"


def _frames(error: BaseException) -> str:
    """Return the innermost frames of the user's code."""
    ours = os.path.dirname(__file__)
    frames = traceback.extract_tb(error.__traceback__)
    own = [frame for frame in frames if os.path.dirname(frame.filename) != ours]
    return "\n".join(f"{f.filename}:{f.lineno} in {f.name}: {f.line}" for f in own[-5:])


@contextmanager
def _time_limit(seconds: float) -> Iterator[None]:
    """Raise `_Overdue` in the body after `seconds`. Only the main thread can be interrupted."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return

    def interrupt(number: int, frame: object) -> None:
        raise _Overdue

    started, handler = time.monotonic(), signal.signal(signal.SIGALRM, interrupt)
    outer, interval = signal.setitimer(signal.ITIMER_REAL, min(seconds, 1e8), 0.5)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, handler or signal.SIG_DFL)
        if outer:  # a test runner's own time limit
            left = max(outer - (time.monotonic() - started), 0.001)
            signal.setitimer(signal.ITIMER_REAL, left, interval)
