"""Follows the tasks that requests start, so that each step of one can be traced to its request."""

import re
from collections.abc import Callable, Hashable, Iterator, Mapping
from contextvars import Context
from dataclasses import dataclass, field
from typing import Any, Final

from accordant_runtime.calls import Call, Calls, Values, fields
from accordant_runtime.contract import Effects, Message, Module, Role, optional_set, optional_table
from accordant_runtime.services.spellings.of_node import NodeSpellings
from accordant_runtime.types import MapShape, Types

_AWAITS: Final = ".awaits"
"""After a task's name, the variable that says where it waits."""


@dataclass(frozen=True, slots=True, eq=False)
class Task:
    """An async handler, with its entry of the module's table `TASKS`.

    `awaits` is the attribute that says where its runs wait, and `by` has the positions of its keys
    among the `request`'s fields. It can make the `outputs`, and no other code makes the `exclusive`
    ones. Only `name` and `awaits` are known of a task that no request starts, or whose keys are not
    whole fields of it.
    """

    name: str
    awaits: str
    request: type | None = None
    by: tuple[int, ...] = ()
    outputs: frozenset[type] = frozenset()
    exclusive: frozenset[type] = frozenset()

    def keys(self, request: Message) -> Values:
        """Return the keys of the run that a request would start."""
        values = fields(request)
        return tuple(values[position] for position in self.by)

    def is_running(self, code: Role, keys: Values) -> bool:
        """Whether the run with these keys waits for a call or sleeps."""
        return self.waits_at(code, keys) is not None

    def waits_at(self, code: Role, keys: Values) -> str | None:
        """Return the label of the `await` at which the run with these keys waits, if it runs."""
        awaits = getattr(code, self.awaits)
        if keys:
            awaits = awaits.get(keys if len(keys) > 1 else keys[0])
        return None if awaits is None or awaits.value == "none" else str(awaits.value)


@dataclass(slots=True, eq=False)
class Origin:
    """The work that one request has caused: its step, and the run of the `task` that it started.

    `request` is None for a run that continues after a restart. `awaited` are the classes of outputs
    that its caller has named. It has `ended` once its last outputs have been delivered, and then
    the functions in `at_end` are called. Their keys serve to remove them. `problem` says why one
    of its calls could not be made. `ended_by_unknown` is the label of the call whose unknown
    outcome no `except` has caught. It has `met_outage` once
    it has waited for a service whose latest outcome was unknown. `context` is its caller's, and
    `adapter_error` the latest exception that an adapter has raised for it. `refused` has the
    different calls that could not be made, and `last_failure` says why its latest call has failed.
    """

    request: Message | None
    awaited: tuple[type, ...] = ()
    task: Task | None = None
    ended: bool = False
    problem: str | None = None
    refused: list[Call] = field(default_factory=list)
    ended_by_unknown: str | None = None
    met_outage: bool = False
    last_failure: str | None = None
    context: Context | None = None
    adapter_error: BaseException | None = None
    at_end: dict[object, Callable[[], object]] = field(default_factory=dict)
    batch: int = -1
    """The batch of the request's step. What it asks of others leaves the node after that batch."""
    has_sent: bool = False
    """Whether the request's step has sent a message."""
    delivered: set[type] = field(default_factory=set)
    """The classes of its outputs so far."""


class Tasks:
    """The runs of the tasks of one role."""

    def __init__(self, module: Module, role: str, spellings: NodeSpellings) -> None:
        self._spellings = spellings
        self._started_by: dict[type, list[Task]] = {}
        self._events: dict[type, tuple[Task, int]] = {}  # with the number of keys
        self._running: dict[tuple[Task, Values], Origin] = {}
        self._ending: list[Origin] = []
        self._batch = 0
        self._starting: set[type] = set()  # the events that can start a task
        self._starts: dict[Task, set[type]] = {}  # the same, by task
        self._with_unknown_keys: dict[Origin, None] = {}
        self._uncaught: dict[type, str] = {}
        self._module = module
        entries = optional_table(module, "TASKS") or {}
        for variable, attribute in module.ROLES[role].VARIABLES.items():
            if variable.endswith(_AWAITS):
                name = variable.removesuffix(_AWAITS)
                task = _task(name, attribute, entries.get(f"{role}.{name}"))
                self._add(role, name, task)

    def _add(self, role: str, name: str, task: Task) -> None:
        module = self._module
        if task.request is not None:
            self._started_by.setdefault(task.request, []).append(task)
        self._starts[task] = set(_starting_events(module, role, name))
        self._starting.update(self._starts[task])
        caught = optional_set(module, "CAUGHT_CALLS")
        for site in Calls(module).sites.values():
            if (site.role, site.task) == (role, name):
                if f"{role}.{site.label}" not in caught:
                    self._uncaught[site.unknown] = site.label
                for class_ in (site.call, site.answered, site.unknown):
                    self._events[class_] = task, site.keys
        # Each `sleep` is a member of the enum of `awaits`, and has a timer of the same name.
        shape: Any = Types(module).variables(module.ROLES[role])[task.awaits]
        places: Any = shape.value if isinstance(shape, MapShape) else shape
        for place in places.enum:
            if timer := module.TIMERS.get((role, place.value)):
                self._events[timer] = task, len(timer.__match_args__)

    @property
    def exist(self) -> bool:
        """Whether the role has tasks."""
        return bool(self._starting or self._events)

    def run_in(self, effects: Effects) -> tuple[Task, Values] | None:
        """Return the task and the keys of the run that awaits something in a step's effects."""
        for effect in effects if self._events else ():
            run = None
            if isinstance(effect, self._module.Tell):
                run = self.run_of(effect.output)
            elif isinstance(effect, self._module.Arm):
                run = self.run_of(effect.timer)
            if run is not None:
                return run
        return None

    def run_of(self, event: Message) -> tuple[Task, Values] | None:
        """Return the task and the keys of a call, of its outcome, or of the timer of a `sleep`."""
        if (found := self._events.get(type(event))) is None:
            return None
        task, count = found
        return task, fields(event)[:count]

    def runs(self, code: Role) -> Iterator[tuple[Task, Values]]:
        """Yield the task and the keys of each run in a node's state."""
        for task, count in dict(self._events.values()).items():
            for key in getattr(code, task.awaits) if count else [()]:
                keys = (key,) if count == 1 else key
                if task.is_running(code, keys):
                    yield task, keys

    def resume(self, code: Role) -> None:
        """Find the runs of requests that a node has kept through a pause."""
        requests = set(self._module.REQUESTS.values())
        for task, keys in self.runs(code):
            if task.request is not None:
                self._running[task, keys] = Origin(None, task=task)
            elif not requests.isdisjoint(self._starts[task]):
                self._running[task, keys] = origin = Origin(None, task=task)
                self._with_unknown_keys[origin] = None

    def of(self, request: Message) -> list[Task]:
        """Return the tasks that requests of this class can start."""
        return self._started_by.get(type(request), [])

    def running(self, request: Message) -> list[Origin]:
        """Return the runs that have the keys of a request."""
        request = self._spellings.as_held(request)
        runs = (self._running.get((task, task.keys(request))) for task in self.of(request))
        return [run for run in runs if run is not None]

    def may_start(self, event: Message) -> bool:
        """Whether a request, message or timer is of a class that has an async handler."""
        return type(event) in self._starting

    def key(self, request: Message) -> Hashable:
        """Return what the requests that would start the same runs have in common."""
        request = self._spellings.unspelled(request)
        return type(request), tuple(task.keys(request) for task in self.of(request))

    def in_the_way(self, request: Message) -> list[Origin]:
        """Return the runs that may have the keys of a request."""
        unknown = (
            run
            for run in self._with_unknown_keys
            if run.task is not None and type(request) in self._starts[run.task]
        )
        return [*self.running(request), *unknown]

    def caller_of(self, call: Call) -> tuple[Task, Values]:
        """Return the task and the keys of the run that has made a call."""
        task, _ = self._events[call.site.call]
        return task, call.keys

    def waiting_for(self, call: Call) -> Origin | None:
        """Return the run that has made a call, unless no request has started it."""
        return self._running.get(self.caller_of(call))

    def context_of(self, event: Message) -> Context | None:
        """Return the context of the caller whose run an outcome or a timeout continues."""
        run = self.run_of(event)
        origin = None if run is None else self._running.get(run)
        return None if origin is None else origin.context

    def has_caller(self, run: tuple[Task, Values]) -> bool:
        """Whether a request has started a run."""
        return run in self._running

    def started(self, effects: Effects, origin: Origin) -> None:
        """Learn that a handler has taken a request; set `origin.task` if that has started a run."""
        origin.batch = self._batch
        origin.has_sent = any(effect.__class__ is self._module.Send for effect in effects)
        run = self.run_in(effects)
        if run is None:
            self._ending.append(origin)
            return
        origin.task = run[0]
        self._running[run] = origin
        if origin.task.request is None:
            self._with_unknown_keys[origin] = None

    def continued(self, code: Role, event: Message) -> Origin | None:
        """Learn that an outcome or a timeout was stepped; return the run that it belongs to."""
        run = self.run_of(event)
        if run is None or run not in self._running:
            return None
        origin = self._running[run]
        task, keys = run
        if not task.is_running(code, keys):
            origin.ended_by_unknown = self._uncaught.get(type(event))
            self._with_unknown_keys.pop(origin, None)
            self._ending.append(self._running.pop(run))
        return origin

    def delivered(self) -> None:
        """Learn that the outputs of all steps so far have been delivered."""
        self._batch += 1
        ending = self._ending
        self._ending = []
        for origin in ending:
            origin.ended = True
            for function in origin.at_end.values():
                function()


def _starting_events(module: Module, role: str, task: str) -> Iterator[type]:
    """Yield the classes that a task is named after. A name that is taken has got a number."""
    for name in (task, re.sub(r"_\d+$", "", task)):
        found = (
            module.REQUESTS.get(name),
            module.MESSAGES.get(name),
            module.TIMERS.get((role, name)),
        )
        yield from filter(None, found)


def _task(name: str, awaits: str, entry: Mapping[str, Any] | None) -> Task:
    """Return a task with what its entry of the table `TASKS` says."""
    if entry is None:
        return Task(name, awaits)
    exclusive = frozenset(entry["outputs"])
    outputs = exclusive.union(entry.get("shared", ()))
    return Task(name, awaits, entry["request"], tuple(entry["by"]), outputs, exclusive)
