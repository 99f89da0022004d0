"""Limits on time, work and memory.

A `Deadline` is cooperative: a search looks at it, stops, and reports how far it came. `limited`
enforces a limit on code that does not look. `GRACE` seconds after the limit, a watchdog thread
signals the main thread, whose handler raises an exception that only `limited` catches. So a phase
needs no check of its own to obey the limit, and cannot mistake the interruption for an answer.
The same watchdog interrupts work that takes too much memory; see `memory`.

Python runs signal handlers only in the main thread and between calls into C. Code that calls a
solver should pass it `time_left()`; if a call does not return, `last_resort` is what remains.

A limit that steers a search counts work instead, so that the search takes the same path on any
machine. Solvers and samplers `spend` their own counts of steps, scaled so that one unit of work
takes about a second. `allowance` makes such a limit, and `turns` shares work among searches.
"""

import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from contextvars import ContextVar
from copy import copy
from traceback import walk_stack
from types import FrameType
from typing import Final, NamedTuple
lazy import ctypes
lazy from concurrent.futures import ThreadPoolExecutor

from accordant_common import PACKAGES
from accordant_common.errors import AccordantError
from accordant_common.frames import reserve_stack

from accordant.heuristics import heuristic, note_lack_of_memory
from accordant.memory import GAUGE, Exhausted

GRACE: Final = 2.0
"""Seconds after a limit in which cooperative code can finish its own, more detailed report."""

STUCK: Final = 10.0
"""Seconds after that until the last resort."""

_OPTIONAL: Final = 0.25
_RETRY: Final = 0.01
_READING: Final = 0.1
"""Seconds between two readings of the memory."""

_ROUNDING: Final = 2.0**22
_OWN: Final = frozenset((*PACKAGES, ""))  # compiled formulas have no name
_WAITS: Final = frozenset(("select", "wait", "_try_wait", "join", "_wait_for_tstate_lock"))
_OPEN_FILES: Final = ("accordant.cache.store", "accordant_common.files")
"""Here an exception could come between `open` and its `with`, and so leave the file open."""
_UNSAFE: Final = frozenset(("<module>", "__del__", "__exit__"))


class OutOfTime(AccordantError):
    """A limit on time or work was reached before there was an answer."""


class OutOfMemory(OutOfTime, MemoryError):
    """Work was stopped for lack of memory. What goes on after a time limit goes on after this."""


class Meter:
    """The work `done` in one context. `pause` is called whenever it is `due` or more."""

    def __init__(self, pause: Callable[[], object] = lambda: None) -> None:
        self.done, self.due, self.pause = 0.0, float("inf"), pause


METER: Final[ContextVar[Meter]] = ContextVar("meter")


def meter() -> Meter:
    """Return the meter of the current context."""
    if (own := METER.get(None)) is None:
        METER.set(own := Meter())
    return own


@contextmanager
def uncounted() -> Iterator[None]:
    """Give the body a meter of its own, so that its work counts against no limit around it."""
    token = METER.set(Meter())
    try:
        yield
    finally:
        METER.reset(token)


def _exact(work: float) -> float:
    """Round work so that sums are exact, and no limit depends on what was spent before it."""
    return work + _ROUNDING - _ROUNDING


def spend(work: float) -> None:
    """Count some work. Other searches may take a turn before this returns."""
    if (event := _polled.get()) is not None and event.is_set():
        raise _Cancelled
    own = meter()
    own.done += _exact(work)
    if own.done >= own.due:
        own.pause()


class Activity(NamedTuple):
    """What a context is doing: `done` of `total` parts of a `phase`, and how far a search is."""

    report: Callable[[int, int, str], None]
    phase: str = ""
    done: int = 0
    total: int = 1
    detail: str = ""

    def show(self) -> None:
        """Report it."""
        self.report(self.done, self.total, ": ".join(filter(None, (self.phase, self.detail))))


ACTIVITY: Final[ContextVar[Activity | None]] = ContextVar("activity", default=None)
"""Searches that take turns have a context each, so none reports under another's phase."""


@contextmanager
def reporting(report: Callable[[int, int, str], None]) -> Iterator[Callable[[int, int, str], None]]:
    """Send the body's progress to `report`. Yield the callback for its phases."""
    token = ACTIVITY.set(Activity(report))
    try:
        yield enter_phase
    finally:
        ACTIVITY.reset(token)


def enter_phase(done: int, total: int, phase: str) -> None:
    """Say what this context does from now on, for a progress bar."""
    if (activity := ACTIVITY.get()) is not None:
        ACTIVITY.set(activity := Activity(activity.report, phase, done, total))
        activity.show()


def working_on(text: str) -> None:
    """Say how far a long search has come within its phase."""
    if (activity := ACTIVITY.get()) is not None:
        ACTIVITY.set(activity := activity._replace(detail=text))
        activity.show()


@contextmanager
def meanwhile(text: str) -> Iterator[None]:
    """Say what the body does within the phase, and afterwards again what was said before."""
    before = ACTIVITY.get()
    working_on(text)
    yield
    working_on("" if before is None else before.detail)


class Deadline:
    """A point in time to stop at; `seconds` None is never."""

    def __init__(self, seconds: float | None) -> None:
        self._end = None if seconds is None else time.monotonic() + seconds
        self._work: tuple[tuple[Meter, float], ...] = ()

    @property
    def remaining(self) -> float:
        """The seconds left; infinite where there is no end, and none once the work is used up."""
        if self._work and any(own.done >= most for own, most in self._work):
            return 0.0
        return self.seconds_left

    @property
    def seconds_left(self) -> float:
        """The seconds left, whatever work was done. Only the end of a search may depend on them."""
        return float("inf") if self._end is None else self._end - time.monotonic()

    @property
    def work_left(self) -> float:
        """The work that is left, whatever the clock says; infinite if it is not limited."""
        return max(0.0, min((most - own.done for own, most in self._work), default=float("inf")))

    def within(self, seconds: float) -> Deadline:
        """Return the earlier of this deadline and `seconds` from now."""
        earlier = Deadline(min(self.remaining, seconds))
        earlier._work = self._work
        return earlier

    def after_work(self, work: float) -> Deadline:
        """Return the earlier of this deadline and the end of so much more work."""
        earlier, own = copy(self), meter()
        earlier._work = (*self._work, (own, own.done + _exact(work)))
        return earlier

    def check(self, work: float = 0.0) -> None:
        """Spend some work, and raise `OutOfTime` if the deadline has passed."""
        if work:
            spend(work)
        if self.remaining <= 0:
            raise OutOfTime


class _Expired(BaseException):
    """Unwinds the work of the innermost `limited`, as `KeyboardInterrupt` would."""


class _Cancelled(BaseException):
    """Unwinds the work of `unless`, through any `limited` inside it."""


_cancel: ContextVar[threading.Event | None] = ContextVar("cancel", default=None)
_polled: ContextVar[threading.Event | None] = ContextVar("polled", default=None)
_limit: ContextVar[Deadline | None] = ContextVar("limit", default=None)
_watchdog: ContextVar[_Watchdog | None] = ContextVar("watchdog", default=None)
_last_resort: ContextVar[Callable[[], None] | None] = ContextVar("last resort", default=None)


def time_left() -> float:
    """Return the seconds until the nearest enclosing limit; infinite if there is none."""
    limit = _limit.get()
    return float("inf") if limit is None else max(0.0, limit.remaining)


def allowance(work: float) -> Deadline:
    """Return the deadline of a search: so much more work, or the enclosing time limit."""
    return Deadline(time_left()).after_work(work)


@contextmanager
def budget(seconds: float | None) -> Iterator[Deadline]:
    """Let all calls of `limited` in the body share these seconds. This alone interrupts nothing."""
    outer = _limit.get() or Deadline(None)
    deadline = outer if seconds is None else outer.within(seconds)
    token = _limit.set(deadline)
    try:
        yield deadline
    finally:
        _limit.reset(token)


def optional_time() -> AbstractContextManager[Deadline]:
    """Return the `budget` of a search without which there is a verdict too, at most with a warning.

    It leaves most of the time to the checks that follow.
    """
    return budget(max(0.0, time_left() - GRACE) * _OPTIONAL)


@contextmanager
def optional_search(name: str) -> Iterator[None]:
    """Give a `heuristic` its `optional_time`, and leave the body when that has run out."""
    with optional_time(), heuristic(name), suppress(OutOfTime):
        yield


class Account:
    """Seconds for one job, whose phases may alternate with those of other jobs."""

    def __init__(self, seconds: float) -> None:
        self._left = seconds

    @contextmanager
    def running(self) -> Iterator[None]:
        """Give the body a `budget` of the seconds that are left, and deduct those that it takes."""
        end = Deadline(self._left)
        try:
            with budget(self._left):
                yield
        finally:
            self._left = end.seconds_left


@contextmanager
def last_resort(action: Callable[[], None] | None) -> Iterator[None]:
    """Call `action` from another thread if limited work in the body cannot be interrupted."""
    token = _last_resort.set(action)
    try:
        yield
    finally:
        _last_resort.reset(token)


@reserve_stack
def limited[Result](seconds: float | None, work: Callable[[], Result]) -> Result:
    """Return the result of `work`; raise `OutOfTime` if it overruns this or an enclosing limit.

    That is an `OutOfMemory` if it takes too much memory. In both cases, objects that the work was
    changing may be inconsistent, and must not be used again.
    """
    with budget(seconds) as deadline:
        is_main = threading.current_thread() is threading.main_thread()
        if not is_main or not hasattr(signal, "pthread_kill"):
            return work()
        watchdog = _Watchdog(Deadline(deadline.remaining + GRACE))
        outer, token = signal.signal(signal.SIGVTALRM, watchdog), _watchdog.set(watchdog)
        watchdog.start()
        try:
            return work()
        except _Expired:
            if isinstance(outer, _Watchdog):
                outer.postpone()
            raise OutOfTime from None
        except Exhausted, MemoryError:
            note_lack_of_memory()
            raise OutOfMemory("the memory limit was reached") from None
        finally:
            watchdog.stop()
            _watchdog.reset(token)
            signal.signal(signal.SIGVTALRM, outer or signal.SIG_DFL)


def phase[Result](doing: str, work: Callable[[], Result], seconds: float | None = None) -> Result:
    """Do what `limited` does. The error says what was interrupted, unless an inner phase has."""
    try:
        return limited(seconds, work)
    except OutOfTime as error:
        raise OutOfTime(str(error) or f"the time limit was reached while {doing}") from None


@reserve_stack
def detached[Result](work: Callable[[], Result]) -> Result:
    """Do work that an enclosing `limited` may interrupt, although it has a stack of its own."""
    return work()


def unless[Result](event: threading.Event, work: Callable[[], Result]) -> Result | None:
    """Return the result of `work`, or interrupt it and return None once `event` is set.

    The work is interrupted as by `limited`, inside one that has a limit. Elsewhere it ends when it
    next spends work.
    """
    if (
        threading.current_thread() is not threading.main_thread()
        or not hasattr(signal, "pthread_kill")
        or not isinstance(signal.getsignal(signal.SIGVTALRM), _Watchdog)
    ):
        token = _polled.set(event)
        try:
            return work()
        except _Cancelled:
            return None
        finally:
            _polled.reset(token)
    finished = threading.Event()

    def watch() -> None:
        while not finished.wait(5 * _RETRY):
            if event.is_set():
                signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGVTALRM)

    watcher = threading.Thread(target=watch, name="cancellation", daemon=True)
    outer = _cancel.get()
    watcher.start()
    try:
        try:
            _cancel.set(event)
            return work()
        finally:
            _cancel.set(outer)
    except _Cancelled:
        return None
    finally:
        finished.set()
        watcher.join()


def in_threads[Result](count: int, works: Sequence[Callable[[], Result]]) -> list[Result]:
    """Return the results of `works`, run in `count` threads, which are interrupted with the caller.

    A plain thread pool would make the caller wait for them. The works must not use Z3.
    """
    busy, lock, stopped = set[int](), threading.Lock(), False

    def run(work: Callable[[], Result]) -> Result:
        try:
            with lock:
                if stopped:
                    raise _Expired
                busy.add(threading.get_ident())
            return work()
        finally:
            with lock:
                busy.discard(threading.get_ident())

    with ThreadPoolExecutor(count) as threads:
        try:
            return list(threads.map(run, works))
        except BaseException:
            with lock:
                stopped = True
                for thread in busy:
                    ctypes.pythonapi.PyThreadState_SetAsyncExc(
                        ctypes.c_ulong(thread), ctypes.py_object(_Expired)
                    )
            raise


class _Watchdog(threading.Thread):
    """Signals the main thread from `due` on, or while memory is short. It is also the handler."""

    def __init__(self, due: Deadline) -> None:
        super().__init__(name="time limit", daemon=True)
        self._due, self._paused = due, False
        self._finished = threading.Event()
        self._last_resort = _last_resort.get()

    def run(self) -> None:
        waited = 0.0  # not by the clock: a process that was suspended is not stuck
        while not self._finished.wait(self._pause()):
            is_late = self._due.remaining <= 0
            if not is_late:
                GAUGE.read()
            if is_late or GAUGE.is_exhausted:
                signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGVTALRM)
            waited += _RETRY if is_late and not self._paused else 0.0
            if waited > STUCK and self._last_resort is not None:
                self._last_resort()

    def _pause(self) -> float:
        return _RETRY if GAUGE.is_exhausted else max(_RETRY, min(_READING, self._due.remaining))

    def postpone(self) -> None:
        """Leave time to report on inner work that was interrupted."""
        self._due = Deadline(max(self._due.remaining, GRACE))

    def stop(self) -> None:
        """Send no more signals."""
        self._finished.set()
        self.join()

    def __call__(self, number: int, frame: FrameType | None) -> None:
        event = _cancel.get()
        if event is not None and event.is_set() and frame is not None and _may_interrupt(frame):
            _cancel.set(None)
            raise _Cancelled
        own = _watchdog.get() or self  # this one may belong to a coroutine that has paused
        self._paused = own is not self
        if own._due.remaining <= 0 and frame is not None and _may_interrupt(frame):
            raise _Expired
        if GAUGE.is_exhausted and frame is not None and _may_interrupt(frame):
            GAUGE.allow_more()
            raise Exhausted


def _may_interrupt(frame: FrameType) -> bool:
    """Whether an exception is safe here: in our own code or a wait, and not during a clean-up.

    In Z3's bindings it could come between the creation of an object and its reference count.
    """
    error = sys.exception()
    while error is not None:
        if isinstance(error, _Expired | _Cancelled | Exhausted | KeyboardInterrupt):
            return False
        error = error.__context__
    module = frame.f_globals.get("__name__", "")
    if module.partition(".")[0] not in _OWN and frame.f_code.co_name not in _WAITS:
        return False
    if module in _OPEN_FILES:
        return False
    work = None
    for caller, _ in walk_stack(frame):
        if caller.f_code is limited.__code__ or caller.f_code is detached.__code__:
            # What `limited` does before and after the work is not to be interrupted.
            own = (__name__, "threading", "contextlib", "signal")
            return work is not None and work.f_globals.get("__name__") not in own
        if caller.f_code.co_name in _UNSAFE:
            return False
        work = caller
    return False
