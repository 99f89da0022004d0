"""Candidates about the timers that start or resume tasks, for proofs of liveness.

They speak of `armed`, which only the model of such a proof has. Those of an `every` block and of a
`sleep` follow from the language. Those of a declared timer hold only if its task is the one that
arms it again. All are proved before they are used.
"""

from collections.abc import Iterator

from accordant.inference.derived.analysis import rule
from accordant.model.liveness.symbols import row_of
from accordant.model.system import Model, Task, TimerLayout
from accordant.model.term import Apply, Element, Symbol, Term, equal


def timer_facts(model: Model) -> Iterator[Term]:
    """Yield that a timer is armed while its task waits for it, and at no other time."""
    for timer in model.timers:
        for task in (task for task in model.tasks if task.role == timer.role.name):
            awaits = awaits_symbol(model, task)
            if awaits.arguments != timer.armed.arguments:
                continue
            row = row_of(awaits)
            armed = Apply(timer.armed, row)
            if timer.name in model.enums[awaits.result]:
                sleeps = equal(Apply(awaits, row), Element(timer.name, awaits.result))
                yield rule([sleeps], armed)
                yield rule([armed], sleeps)
            elif timer.name == task.name and not timer.fields:
                idle = equal(Apply(awaits, row), Element("none", awaits.result))
                yield rule([*_is_up(model, timer), idle], armed)
                yield rule([armed], idle)


def awaits_symbol(model: Model, task: Task) -> Symbol:
    """Return the variable that says where a task waits."""
    wanted = task.role, task.variables[0]
    return next(symbol for symbol in model.symbols if (symbol.holder, symbol.declared) == wanted)


def _is_up(model: Model, timer: TimerLayout) -> Iterator[Term]:
    for symbol in model.symbols:
        if symbol.kind == "phase" and symbol.arguments == (timer.role,):
            yield equal(Apply(symbol, row_of(symbol)), Element("Up", symbol.result))
