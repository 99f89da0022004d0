"""Bounds on the tasks that run at once, on the faults of an execution, and on its values.

A spec with services has many steps that change no data. A request starts a task, its call runs, and
the answer arrives; beside each of these, the call can be delayed or its node can crash. Interleaved
freely, they hide a bug that takes six whole requests behind millions of states. But most such bugs
need one or two tasks at a time, and a single fault: a retry, while the first call lands late.

So a search can be given `Bounds`, as in context-bounded model checking (Shaz Qadeer and Jakob
Rehof, 2005). While as many tasks run as they allow, the state is *busy*, and only these tasks take
steps. With one task, a whole request then counts like one step. A bound only leaves executions
out, so what is found is an execution of the model.

Nodes and opaque values are interchangeable, so an execution uses them in turn: its first request
is about the key `k0`, and the next one about `k0` again or `k1`.
"""

from __future__ import annotations

from typing import NamedTuple, TypeAlias

from accordant.finite.structure import Structure, Value
from accordant.model.sorts import OpaqueSort, RoleSort
from accordant.model.system import Action, Crashed, Model, Requested, Ticked
from accordant.model.term import Sort
from accordant.verdict import Step

Used: TypeAlias = frozenset[tuple[Sort, Value]]
"""Some nodes and opaque values, each with its sort."""

_IDLE = "none"
"""What a task awaits while it does not run."""


class Bounds(NamedTuple):
    """The most `tasks` that run at once, and the most `faults` in an execution.

    A fault is a crash or a call with an unknown outcome, which may also land late. `timed`: whether
    time passes. `integers`: the values of integer inputs.
    """

    tasks: int
    faults: int
    timed: bool
    integers: tuple[int, ...]


class Schedule:
    """Which steps of a model some bounds allow."""

    def __init__(self, model: Model, bounds: Bounds) -> None:
        self._bounds = bounds
        awaits = {(task.role, task.variables[0]) for task in model.tasks}
        self._awaits = [s for s in model.symbols if (s.holder, s.declared) in awaits]
        self._sorts = {d.sort for d in model.sorts if isinstance(d, OpaqueSort | RoleSort)}
        unknown = {site.unknown for site in model.calls}
        delayed = {site.delayed for site in model.calls}
        runs = {site.runs for site in model.calls}
        self._faults: set[str] = set()
        self._delays: set[str] = set()
        self._of_tasks: set[str] = set()
        for action in model.actions:
            request = action.trigger.request if isinstance(action.trigger, Requested) else ""
            if request in unknown or isinstance(action.trigger, Crashed):
                self._faults.add(action.name)
            elif request in delayed:
                self._delays.add(action.name)
            elif request in runs or model.resumes(action):
                self._of_tasks.add(action.name)

    def is_busy(self, state: Structure) -> bool:
        """Whether no further task may start."""
        tables = (state.functions[symbol] for symbol in self._awaits)
        running = sum(label != _IDLE for table in tables for label in table.values())
        return running >= self._bounds.tasks

    def is_fault(self, action: Action) -> bool:
        """Whether an action counts as a fault. A delay does not, since a fault must follow it."""
        return action.name in self._faults

    def allows(self, action: Action, is_busy: bool, faults: int) -> bool:
        """Whether an action may follow in an execution that has had so many `faults`."""
        if action.name in self._faults or action.name in self._delays:
            return faults < self._bounds.faults
        if isinstance(action.trigger, Ticked) and not self._bounds.timed:
            return False
        return not is_busy or action.name in self._of_tasks

    def values(self, step: Step) -> Used:
        """Return the nodes and opaque values among the arguments of a step."""
        arguments = step.arguments.items()
        return frozenset((v.sort, value) for v, value in arguments if v.sort in self._sorts)

    def earlier(self, values: Used, state: Structure) -> Used:
        """Return the other values that an execution must have used before it may use some."""
        carriers = state.carriers
        return frozenset(
            (sort, other)
            for sort, value in values
            for other in carriers[sort][: carriers[sort].index(value)]
            if (sort, other) not in values
        )
