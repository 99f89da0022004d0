"""Open documents, each with the analysis of its text, made in a thread beside the answers.

An answer is asked of a *view*: the present text with the last analysis. While that is of an older
text, places that have not changed since are found by where they went.
"""

import asyncio
import ctypes
import gc
import queue
import threading
import traceback
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final

from lsprotocol import types

from accordant.describe.spellings.spelling import Spelling
from accordant.diagnostics import Diagnostic, Span
from accordant.editor.analysis import Analysis, analyse
from accordant.editor.incremental import glance
from accordant.editor.text import Shift, Text
from accordant.emit.indexing.scans import Note
from accordant.typecheck.names.uses import Place

_PAUSE: Final = 0.2
"""Seconds without a change before a text is analysed, unless somebody waits for that."""

_LARGE: Final = 200_000
"""Characters of a text that takes seconds to analyse. That is given up at the next change, and
meanwhile the mistakes of form are told that a glance finds."""


_REST: Final = 10.0
"""Seconds without work before cycles of objects are collected. That takes a fifth of a second in
which nothing is answered, so it never happens by itself."""

_GARBAGE: Final = 5_000_000
"""So many new objects are not left for a rest."""


class _GivenUp(BaseException):
    """Nobody waits any more for what a thread does."""


class Analyst:
    """A thread that does one thing after another; it does not outlive the server."""

    def __init__(self) -> None:
        self._work: queue.SimpleQueue[tuple[object, Callable[[], None]]] = queue.SimpleQueue()
        self._now: object = None
        self._lock = threading.Lock()  # of what is being done
        self._thread = threading.Thread(target=self._run, name="analyst", daemon=True)
        self._thread.start()

    def _next(self) -> tuple[object, Callable[[], None]]:
        """Return what is to be done next, and clean up before it if there is time."""
        if gc.get_count()[0] < _GARBAGE:
            with suppress(queue.Empty):
                return self._work.get(timeout=_REST)
        gc.collect()
        return self._work.get()

    def _run(self) -> None:
        while True:
            future, work = self._next()
            try:
                with self._lock:
                    self._now = future
                try:
                    work()
                finally:
                    with self._lock:
                        self._now = None
            except _GivenUp:
                continue

    def _give_up(self, future: object) -> None:
        """End what is done for a future, if that is being done."""
        with self._lock:
            if self._now is future:
                thread = ctypes.c_ulong(self._thread.ident or 0)
                ctypes.pythonapi.PyThreadState_SetAsyncExc(thread, ctypes.py_object(_GivenUp))

    async def do[T](self, work: Callable[[], T]) -> T:
        """Return what `work` returns, when it has been its turn. Who is cancelled ends it."""
        loop = asyncio.get_running_loop()
        future: asyncio.Future[T] = loop.create_future()

        def settle(setter: Callable[[Any], None], value: object) -> None:
            if not future.done():  # or else nobody waits any more
                setter(value)

        def run() -> None:
            if future.cancelled():
                return
            try:
                setter: Callable[[Any], None] = future.set_result
                result: object = work()
            except Exception as error:
                setter, result = future.set_exception, error
            if not loop.is_closed():
                loop.call_soon_threadsafe(settle, setter, result)

        self._work.put((future, run))
        try:
            return await future
        except asyncio.CancelledError:
            self._give_up(future)
            raise


@dataclass(frozen=True)
class View:
    """The present text of a document, and an analysis of it or of one before it."""

    text: Text
    analysis: Analysis

    @cached_property
    def _shift(self) -> Shift | None:
        if self.analysis.text is self.text:
            return None
        return Shift(self.analysis.text.source.text, self.text.source.text)

    def place(self, position: types.Position) -> Place | None:
        """Return the place in the analysis of a position in the text; None if it is new there."""
        place = self.text.place(position)
        if self._shift is None:
            return place
        offset = self._shift.back(self.text.offset(place))
        return None if offset is None else self.analysis.text.place_at(offset)

    def range(self, span: Span) -> types.Range | None:
        """Return where a span of the analysis is in the text; None if it has changed."""
        if self._shift is None:
            return self.text.span(span)
        old = self.analysis.text
        start = self._shift.forward(old.offset((span.line, span.column)))
        end = self._shift.forward(old.offset((span.end_line, span.end_column)))
        if start is None or end is None:
            return None
        return self.text.range(self.text.place_at(start), self.text.place_at(end))


class Document:
    """One open document. `tell` is called with the mistakes of its present text, as they come."""

    def __init__(
        self,
        uri: str,
        text: Text,
        version: int | None,
        analyst: Analyst,
        tell: Callable[[Document, Sequence[Diagnostic], Sequence[Note | Spelling]], None],
        failed: Callable[[str], None],
    ) -> None:
        self.uri = uri
        self.text = text
        self.version = version
        self.analysis: Analysis | None = None
        self._analyst = analyst
        self._tell = tell
        self._failed = failed
        self._wanted = asyncio.Event()
        self._work: asyncio.Future[Analysis] | None = None
        self._task = asyncio.ensure_future(self._follow())

    def change(self, text: Text, version: int | None) -> None:
        """Take a new text."""
        self.text, self.version = text, version
        self._wanted.clear()
        if self._work is not None and _is_large(text):
            self._work.cancel()
        if self._task.done():
            self._task = asyncio.ensure_future(self._follow())

    def close(self) -> None:
        """Analyse it no more."""
        self._task.cancel()

    async def current(self) -> View:
        """Return the view of the present text, as soon as that is analysed."""
        while self.analysis is None or self.analysis.text is not self.text:
            self._wanted.set()
            await asyncio.shield(self._task)
        return View(self.text, self.analysis)

    async def recent(self) -> View:
        """Return what is known now; only the first analysis is waited for."""
        if self.analysis is None:
            return await self.current()
        return View(self.text, self.analysis)

    async def _follow(self) -> None:
        """Analyse until the analysis is of the present text."""
        while self.analysis is None or self.analysis.text is not self.text:
            text = self.text
            if self.analysis is not None:
                with suppress(TimeoutError):
                    await asyncio.wait_for(self._wanted.wait(), _PAUSE)
                if text is not self.text:
                    continue
            try:
                found = await self._analysed(text)
            except Exception:  # a mistake of ours must not end the session
                self._failed(traceback.format_exc())
                found = Analysis(text, (), None, None)
            if found is not None:
                self.analysis = found
                if text is self.text:
                    self._tell(self, found.diagnostics, found.notes)

    async def _analysed(self, text: Text) -> Analysis | None:
        """Return the analysis of a text, or None if it was given up since there is a new one."""
        loop = asyncio.get_running_loop()

        def tell(diagnostics: Sequence[Diagnostic]) -> None:
            if text is self.text:
                self._tell(self, diagnostics, ())

        def work() -> Analysis:
            if not _is_large(text):
                return analyse(text)
            if self.analysis is not None:
                loop.call_soon_threadsafe(tell, glance(text, self.analysis))
            return analyse(text, lambda form: loop.call_soon_threadsafe(tell, form))

        self._work = asyncio.ensure_future(self._analyst.do(work))
        try:
            await asyncio.wait({self._work})
            return None if self._work.cancelled() else self._work.result()
        finally:
            self._work.cancel()
            self._work = None


def _is_large(text: Text) -> bool:
    return len(text.raw) > _LARGE
