"""Which tasks run on a node, where they wait, and since when: for logs, metrics and health checks.

A task's key is users' data, so it is shown only on request.
"""

import asyncio
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import PurePosixPath
from time import monotonic
from typing import Any, Final

from prometheus_client.core import GaugeMetricFamily, Metric

from accordant_runtime.calls import Call, Calls, Values
from accordant_runtime.contract import Effects, Message, links, optional_table, time_bounds
from accordant_runtime.host.calls.loop_shutdown import Passes
from accordant_runtime.host.calls.tasks import Task, Tasks
from accordant_runtime.host.events import DELIVER, REQUEST, TIMEOUT
from accordant_runtime.integers import show
from accordant_runtime.payloads import unpack

STOP_TIMEOUT: Final = 5.0
"""The default of `Options.stop_timeout`, in seconds."""

_KEY_LENGTH: Final = 200


@dataclass(frozen=True, slots=True)
class RunningTask:
    """A running task, and the place where it waits."""

    task: str
    awaits: str
    """The operation that it waits for, or `sleep`."""
    line: str
    """The line of the spec, such as `shop.accord:31`."""
    age: float
    """The seconds since the task began."""
    key: str | None = None
    """The task's key. It is None unless you have asked for keys."""


@dataclass(slots=True)
class _Run:
    began: float
    awaits: str
    passes: Passes = field(default_factory=Passes)


class RunningTasks:
    """The tasks of a `Host`, whatever has started them. Any thread may read them."""

    def __init__(self, host: Any) -> None:
        module = host.module
        self._host = host
        self._tasks: Tasks = host.callers.tasks
        self._runs: dict[tuple[Task, Values], _Run] = {}
        self._ended: set[tuple[Task, Values]] = set()  # between two passes, for a stop
        self._hurry_at: float | None = None
        self._unknown = {site.unknown for site in Calls(module).sites.values()}
        self._lines = optional_table(module, "AWAIT_LINES") or {}
        self._lossless = links(module)
        self._has_punctual_timers = time_bounds(module)[0] is not None

    def __len__(self) -> int:
        return len(self._runs)

    def stepped(self, event: Message, effects: Effects) -> None:
        """Learn that a handler has taken an event."""
        run = self._tasks.run_of(event) or self._tasks.run_in(effects)
        if run is not None:
            self._update(run, after_unknown=type(event) in self._unknown)

    def resume(self) -> None:
        """Find the tasks that the node has kept through a pause. Their age counts from now."""
        for run in self._tasks.runs(self._host.code):
            self._update(run)

    def _update(self, run: tuple[Task, Values], *, after_unknown: bool = False) -> None:
        task, keys = run
        awaits = task.waits_at(self._host.code, keys)
        if awaits is None:
            self._runs.pop(run, None)
            return
        if (found := self._runs.get(run)) is None:
            found = self._runs[run] = _Run(monotonic(), awaits)
        found.awaits = awaits
        found.passes.reached(awaits, after_unknown=after_unknown)
        if self._hurry_at is None or self._tasks.has_caller(run) or self._has_punctual_timers:
            return
        if found.passes.may_end(hurried=monotonic() >= self._hurry_at):
            del self._runs[run]
            self._ended.add(run)

    def has_ended(self, call: Call) -> bool:
        """Whether a call would begin another pass of a task on a node that is stopping."""
        return bool(self._ended) and self._tasks.caller_of(call) in self._ended

    def withholds(self, kind: int, event: Message, about: Any) -> bool:
        """Return whether an event must not be stepped, since it would start a task out of turn.

        On a node that is stopping, a message is then lost and a timer is late. So neither is
        withheld where the spec excludes that.
        """
        turns = self._host.turns
        if kind == REQUEST:
            return bool(turns.withholds(event, about))
        if self._ended and self._tasks.run_of(event) in self._ended:
            return True
        if not turns.closed or not self._tasks.may_start(event):
            return False
        if kind == TIMEOUT:
            return not self._has_punctual_timers
        return kind == DELIVER and type(event) not in self._lossless

    async def drain(self, seconds: float) -> None:
        """Start no more tasks, and wait at most so long for the running ones to end.

        One that loops ends between two passes, unless a request has started it (loop_shutdown.py).
        """
        host = self._host
        host.turns.close()
        deadline = monotonic() + seconds
        self._hurry_at = deadline - seconds / 2
        if self._runs and host.is_running:
            host.logger.info("waiting for tasks", tasks=len(self._runs), seconds=seconds)
        while self._runs and host.is_running:
            if monotonic() >= deadline:
                oldest = self._for_log(*next(iter(self._runs.items())))
                host.logger.warning("tasks have not ended", tasks=len(self._runs), **oldest)
                return
            await asyncio.sleep(0.01)

    def listed(self, *, keys: bool = False) -> tuple[RunningTask, ...]:
        """Return the running tasks, the oldest first."""
        return tuple(self._described(*one, keys) for one in self._runs.copy().items())

    def about(self, call: Call) -> dict[str, object]:
        """Return the fields of a log entry on the task that has made a call."""
        run = self._tasks.caller_of(call)
        found = self._runs.get(run) or _Run(monotonic(), call.site.label)
        return self._for_log(run, found)

    def _for_log(self, run: tuple[Task, Values], found: _Run) -> dict[str, object]:
        task = self._described(run, found, self._host.options.show_keys)
        fields: dict[str, object] = {"task": task.task, "line": task.line, "age": task.age}
        if task.key is not None:
            fields["key"] = task.key
        return fields

    def _described(self, run: tuple[Task, Values], found: _Run, with_key: bool) -> RunningTask:
        task, keys = run
        role = self._host.role
        key = None
        if with_key:
            key = ", ".join(show(unpack(part)) for part in keys)[:_KEY_LENGTH]
        age = round(monotonic() - found.began, 3)
        return RunningTask(f"{role}.{task.name}", found.awaits, self.line(found.awaits), age, key)

    def line(self, awaits: str) -> str:
        """Return the file and the line of an `await`, given its label."""
        text = self._lines.get(f"{self._host.role}.{awaits}")
        if text is None:
            return ""
        number, _, file = text.removeprefix("line ").partition(" of ")
        if file == "the spec":
            file = PurePosixPath(self._host.module.SPEC).name
        return f"{file}:{number}"

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics, for a registry. With `show_keys`, the oldest task's key is a label."""
        show_keys = self._host.options.show_keys
        groups = defaultdict[tuple[str, str, str], list[RunningTask]](list)
        for one in self.listed(keys=show_keys):
            groups[one.task, one.awaits, one.line].append(one)
        key_label = ["key"] if show_keys else []
        counts = GaugeMetricFamily(
            "accordant_tasks",
            "Tasks that wait at this line of the spec.",
            labels=["task", "awaits", "line"],
        )
        ages = GaugeMetricFamily(
            "accordant_oldest_task_seconds",
            "The age of the oldest task that waits at this line. With --show-keys, its key is "
            "a further label.",
            labels=["task", "awaits", "line", *key_label],
        )
        for group, tasks in groups.items():
            oldest = tasks[0]
            counts.add_metric(group, len(tasks))
            ages.add_metric(group if oldest.key is None else (*group, oldest.key), oldest.age)
        yield counts
        yield ages
        yield GaugeMetricFamily(
            "accordant_queued_requests",
            "Requests that wait for an earlier task with the same key to end.",
            self._host.turns.waiting,
        )
