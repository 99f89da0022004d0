"""Follows the tasks that requests start, so that each step of one can be traced to its request."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from accordant_runtime.calls import Call, Calls, Values, fields
from accordant_runtime.contract import Message, Module, Role, optional_table
from accordant_runtime.types import MapShape, Types


@dataclass(frozen=True, slots=True, eq=False)
class Task:
    """An async handler of requests: an entry of the module's table `TASKS`.

    `awaits` is the attribute that says where its runs wait, and `by` has the positions of its keys
    among the `request`'s fields. It can make the `outputs`, and no other code makes the `exclusive`
    ones. A module that was built by an earlier compiler lists only the latter.
    """

    request: type
    awaits: str
    by: tuple[int, ...]
    outputs: frozenset[type]
    exclusive: frozenset[type]

    def keys(self, request: Message) -> Values:
        """Return the keys of the run that a request would start."""
        values = fields(request)
        return tuple(values[position] for position in self.by)

    def is_running(self, code: Role, keys: Values) -> bool:
        """Whether the run with these keys waits for a call or sleeps."""
        awaits = getattr(code, self.awaits)
        if keys:
            awaits = awaits.get(keys if len(keys) > 1 else keys[0])
        return awaits is not None and awaits.value != "none"


@dataclass(slots=True, eq=False)
class Origin:
    """The work that one request has caused: its step, and the run of the `task` that it started.

    `request` is None for a run that continues after a restart. `awaited` are the classes of outputs
    that its caller has named. It has `ended` once its last outputs have been delivered, and then
    the functions in `at_end` are called. Their keys serve to remove them. `problem` says why one
    of its calls could not be made.
    """

    request: Message | None
    awaited: tuple[type, ...] = ()
    task: Task | None = None
    ended: bool = False
    problem: str | None = None
    at_end: dict[object, Callable[[], object]] = field(default_factory=dict)


class Tasks:
    """The runs of the tasks of one role."""

    def __init__(self, module: Module, role: str) -> None:
        self._started_by: dict[type, list[Task]] = {}
        self._continued_by: dict[type, Task] = {}
        self._running: dict[tuple[Task, Values], Origin] = {}
        self._ending: list[Origin] = []
        for name, entry in (optional_table(module, "TASKS") or {}).items():
            if entry["role"] == role:
                self._add(module, name.removeprefix(f"{role}."), entry)

    def _add(self, module: Module, name: str, entry: Mapping[str, Any]) -> None:
        role, exclusive = entry["role"], frozenset(entry["outputs"])
        awaits = module.ROLES[role].VARIABLES[entry["awaits"]]
        outputs = exclusive.union(entry.get("shared", ()))
        task = Task(entry["request"], awaits, tuple(entry["by"]), outputs, exclusive)
        self._started_by.setdefault(entry["request"], []).append(task)
        for site in Calls(module).sites.values():
            if (site.role, site.task) == (role, name):
                self._continued_by[site.answered] = self._continued_by[site.unknown] = task
        # Each `sleep` is a member of the enum of `awaits`, and has a timer of the same name.
        shape: Any = Types(module).variables(module.ROLES[role])[awaits]
        places: Any = shape.value if isinstance(shape, MapShape) else shape
        for place in places.enum:
            if timer := module.TIMERS.get((role, place.value)):
                self._continued_by[timer] = task

    def resume(self, code: Role) -> None:
        """Find the runs that a node has kept through a pause."""
        for task in set(self._continued_by.values()):
            held = getattr(code, task.awaits) if task.by else [()]
            for key in held:
                keys = (key,) if len(task.by) == 1 else key
                if task.is_running(code, keys):
                    self._running[task, keys] = Origin(None, task=task)

    def of(self, request: Message) -> list[Task]:
        """Return the tasks that requests of this class can start."""
        return self._started_by.get(type(request), [])

    def running(self, request: Message) -> list[Origin]:
        """Return the runs that have the keys of a request."""
        runs = (self._running.get((task, task.keys(request))) for task in self.of(request))
        return [run for run in runs if run is not None]

    def waiting_for(self, call: Call) -> Origin | None:
        """Return the run that has made a call, unless no request has started it."""
        task = self._continued_by.get(call.site.answered)
        return None if task is None else self._running.get((task, call.keys))

    def started(self, code: Role, request: Message, origin: Origin) -> None:
        """Learn that a handler has taken a request; set `origin.task` if that has started a run."""
        for task in self.of(request):
            keys = task.keys(request)
            if (task, keys) not in self._running and task.is_running(code, keys):
                origin.task = task
                self._running[task, keys] = origin
                return
        self._ending.append(origin)

    def continued(self, code: Role, event: Message) -> Origin | None:
        """Learn that an outcome or a timeout was stepped; return the run that it belongs to."""
        task = self._continued_by.get(type(event))
        if task is None:
            return None
        keys = fields(event)[: len(task.by)]
        origin = self._running[task, keys]
        if not task.is_running(code, keys):
            self._ending.append(self._running.pop((task, keys)))
        return origin

    def delivered(self) -> None:
        """Learn that the outputs of all steps so far have been delivered."""
        ending, self._ending = self._ending, []
        for origin in ending:
            origin.ended = True
            for function in origin.at_end.values():
                function()
