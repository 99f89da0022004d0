"""What every function of the API does around its pipeline."""

import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from accordant_common.errors import AccordantError

from accordant.api.process import check_limits, rare_collections
from accordant.api.results import Progress, Result, result_of
from accordant.document.status import UNFINISHED
from accordant.errors import InternalError, UsageError
from accordant.native import using_cores
from accordant.pipeline.context import Call, Extras
lazy from accordant.document.common import Document
lazy from accordant.document.proofs import Verification
lazy from accordant.document.schema import encode
lazy from accordant.report.text.verify import provisional_lines

type Callback = Callable[[Progress], object]

_LOCK = threading.RLock()


class Observed(Call):
    """A call that passes its events to a callback, and keeps its final `results`."""

    def __init__(self, callback: Callback | None) -> None:
        self.results: list[Any] = []
        self._callback = callback
        self._has_preview = False
        self._activity: tuple[str, int, int | None] = "", 0, None

    def advance(self, done: int, total: int | None, message: str) -> None:
        """Report what is being done."""
        self._activity = message, done, total
        self._send(Progress(self.protocol, message, done, total))

    def warn(self, text: str) -> None:
        """Report a warning, unless it is empty."""
        if text:
            self._send(Progress(self.protocol, warning=text))

    def report(self, document: Document, extras: Extras) -> None:
        """Report a document as a result."""
        self.deliver(result_of(document, extras))

    def preview(self, load: Callable[[], Verification] | None) -> None:
        """Offer a provisional document as a text, which is made only if it is asked for."""
        if load is not None or self._has_preview:
            self._has_preview = load is not None
            text = partial(_provisional_text, load)
            self._send(Progress(self.protocol, *self._activity, provisional=text))

    def know(self, load: Callable[[], Verification]) -> None:
        """Offer all that is known as data, which is made only if it is asked for."""
        self._send(Progress(self.protocol, *self._activity, so_far=partial(_data, load)))

    def deliver(self, result: Result) -> None:
        """Report a result."""
        if result.status != UNFINISHED:
            self.results.append(result)
        self._send(Progress(result.protocol, result.status, result=result))

    def _send(self, event: Progress) -> None:
        try:
            if self._callback is not None:
                self._callback(event)
        except Exception as error:
            self.raised = error
            raise


def _data(load: Callable[[], Verification]) -> dict[str, Any]:
    return encode(load())


def _provisional_text(load: Callable[[], Verification] | None) -> str:
    return "" if load is None else "".join(f"{line}\n" for line in provisional_lines(load()))


def run[Input, Settings](
    pipeline: Callable[[Input, Settings, Call], object],
    given: Input,
    settings: Settings,
    progress: Callback | None,
) -> Any:
    """Run a pipeline, and return its last result."""
    with calling(
        progress, getattr(settings, "cache", True), getattr(settings, "jobs", None)
    ) as call:
        pipeline(given, settings, call)
        return call.results[-1]


@contextmanager
def calling(
    callback: Callback | None, cache: bool | Path = True, jobs: int | None = None
) -> Iterator[Observed]:
    """Run the body as a call of the API, which raises only `AccordantError`.

    The callback's own exceptions pass unchanged. Calls run one at a time: the engines keep state in
    the process, and subprocesses find the cache directory in its environment.
    """
    if callback is not None and not callable(callback):
        raise UsageError(f"progress: {callback!r} is not a function")
    call = Observed(callback)
    with _LOCK, rare_collections(), using_cores(jobs):
        before = os.environ.get("ACCORDANT_CACHE")
        try:
            check_limits()
            if not isinstance(cache, bool):
                os.environ["ACCORDANT_CACHE"] = str(cache)
            yield call
        except Exception as error:
            if error is call.raised or isinstance(error, AccordantError):
                raise
            if isinstance(error, OSError):
                raise UsageError(str(error)) from error
            raise InternalError.of(error) from error
        finally:
            if before is not None:
                os.environ["ACCORDANT_CACHE"] = before
            else:
                os.environ.pop("ACCORDANT_CACHE", None)
