"""At most one task, or one late call, holds a given value.

A task that is about to give a slot back, say, is the only one for that execution, and no earlier
call for it is still delayed. These are guesses: they hold only where some operation lets one caller
win. The preconditions of such a guess say that of the answer which has made the task the winner.

Needed by tests/inference/derived/slots_given_back.accord.
"""

from collections.abc import Iterable, Iterator, Sequence

from accordant.inference.derived.analysis import (
    Candidate,
    Flow,
    Kind,
    Path,
    TaskState,
    rule,
    substituted,
)
from accordant.model.system import Model, Requested
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Symbol,
    Term,
    Var,
    conjunction,
    equal,
    free_variables,
    symbols_of,
)


def lemmas(flow: Flow) -> Iterator[Candidate]:
    """Yield the guesses for each call that changes state, and for each other `await`."""
    for task in flow.tasks:
        subject = f"one {task.task.role}.{task.task.name}"
        formulas = [*_of_calls(flow, task)]
        formulas += (
            f for at in task.labels if at not in task.sites for f in _of_locals(flow, task, at)
        )
        yield from (Candidate(Kind.GUESS, subject, one) for one in formulas if one != TRUE)


def _of_calls(flow: Flow, task: TaskState) -> Iterator[Term]:
    """Yield the guesses about the arguments of calls that have not run yet."""
    for path, late, row in _delays(flow, task):
        who = task.instance(path) or ()
        waits = [one for one in path.literals if _is_own(task, one)]
        waits += path.contents_for(row)
        first, second = (_row(late, prefix) for prefix in ("one", "other"))
        both = Apply(late, first), Apply(late, second)
        for column, value in enumerate(row):
            if column and _identifies(flow.model, value) and _is_own(task, value):
                yield _once(waits, who, value)
                yield rule(
                    (*waits, Apply(late, (*first[:column], value, *first[column + 1 :]))), FALSE
                )
                same = {second[column]: first[column]}
                yield rule((substituted(one, same) for one in both), equal(first[0], second[0]))


def _delays(flow: Flow, task: TaskState) -> Iterator[tuple[Path, Symbol, tuple[Term, ...]]]:
    """Yield each step that delays a call of a task, with the row that it adds to the late calls."""
    requests = {site.delayed for site in task.sites.values()}
    for path in flow.paths:
        trigger = path.action.trigger
        if isinstance(trigger, Requested) and trigger.request in requests:
            for symbol, writes in path.gains.items():
                if symbol not in task.symbols and symbol.arguments[:1] == (flow.model.call_sort,):
                    yield from ((path, symbol, write.row) for write in writes)


def _of_locals(flow: Flow, task: TaskState, label: str) -> Iterator[Term]:
    """Yield the guesses about the keys and locals of a task that waits for a message or a timer."""
    waits = [task.at([label])]
    yield from (_once(waits, task.who, key) for key in task.who[1:])
    for symbol in (symbol for symbol, labels in task.locals.items() if label in labels):
        row = (*task.who, *_row(symbol, "local")[len(task.who) :])
        applied = Apply(symbol, row)
        is_relation = symbol.result == BOOL
        for value in row[len(task.who) :] if is_relation else (applied,):
            if _identifies(flow.model, value):
                yield _once([*waits, *[applied] * is_relation], task.who, value)


def _once(waits: Sequence[Term], who: Iterable[Term], value: Term) -> Term:
    """Return that two tasks which wait in some way with the same value are one."""
    variables = free_variables(conjunction(waits)) | free_variables(value)
    other: dict[Var, Term] = {v: Var(f"other {v.name}", v.sort) for v in variables if v != value}
    premises = (*waits, *(substituted(one, other) for one in waits))
    same = conjunction(equal(part, substituted(part, other)) for part in who)
    return rule((*premises, equal(value, substituted(value, other))), same)


def _is_own(task: TaskState, term: Term) -> bool:
    return all(symbol in task.symbols or not symbol.mutable for symbol in symbols_of(term))


def _identifies(model: Model, value: Term) -> bool:
    """Whether a value may be a name for something, unlike a flag, a status or a list."""
    return value.sort != BOOL and model.sort(value.sort.name).atomic


def _row(symbol: Symbol, prefix: str) -> tuple[Var, ...]:
    return tuple(Var(f"{prefix} {number}", sort) for number, sort in enumerate(symbol.arguments))
