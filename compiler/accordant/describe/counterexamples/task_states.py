"""Where a task waits and how far its call is, in words and not as variables of the model."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass

from accordant.model.bookkeeping import renamed_locals, unnumbered
from accordant.model.calls import Task
from accordant.model.system import Model
from accordant.typecheck.tasks.names import ANSWERED, AWAITS, DELAYED, IDLE

_PART = re.compile(
    r"(?P<node>[^. ]+)\.(?P<task>\w+)\.(?P<name>\w+)(?P<key>\[.*\])?"
    r" = (?P<value>.*?)( +\(was .*\))?"
)


@dataclass(frozen=True, slots=True)
class _Part:
    """A `formula` which says that a part of a task has a `value`."""

    formula: str
    value: str


def in_words(
    model: Model, roles: Mapping[str, str], formulas: Iterable[str], changed: bool = False
) -> tuple[str, ...]:
    """Return the formulas of a state, with one phrase for each task. `roles` has each node's role.

    If they say what has `changed`, the parts that a task has only forgotten are left out.
    """
    tasks = {(task.role, task.name): task for task in model.tasks}
    running: dict[str, tuple[Task, dict[str, _Part]]] = {}
    others: list[str] = []
    for formula in formulas:
        part = _PART.fullmatch(formula)
        if part and (task := tasks.get((roles.get(part["node"], ""), part["task"]))):
            name = f"{part['node']}.{part['task']}{part['key'] or ''}"
            running.setdefault(name, (task, {}))[1][part["name"]] = _Part(formula, part["value"])
        else:
            others.append(formula)
    phrases: list[str] = []
    for name, (task, parts) in running.items():
        phrases += _phrases(model, name, task, parts, changed)
    return (*phrases, *others)


def _phrases(
    model: Model, name: str, task: Task, parts: Mapping[str, _Part], changed: bool
) -> Iterator[str]:
    """Yield what some parts say of the task with a `name`."""
    mailbox = {_last(one) for one in task.mailbox}
    progress = _progress({n: part.value for n, part in parts.items() if n in mailbox}, changed)
    locals_ = {n: part for n, part in parts.items() if n not in mailbox and n != AWAITS}
    label = parts[AWAITS].value if AWAITS in parts else None
    in_scope = {_last(variable) for variable, labels in task.scopes if label in labels}
    if label is None or label == IDLE:
        if label == IDLE:
            yield f"{name} has ended" if changed else f"{name} is not running"
        if progress:
            yield f"the call of {name} {progress}"
    else:
        shown = [n for n in locals_ if n in in_scope]
        renamed = renamed_locals(model, task)
        values = [f"{_local(n, shown, renamed)} = {locals_[n].value}" for n in shown]
        subject = f"{name} ({', '.join(values)})" if values else name
        phrase = f"{subject} {_waiting(model, task, label)}"
        yield f"{phrase}, which {progress}" if progress else phrase
    if label is None or not changed:
        yield from (part.formula for n, part in locals_.items() if n not in in_scope)


def _local(name: str, shown: Collection[str], renamed: Collection[str]) -> str:
    """Return what the spec calls a local. A procedure's may have the name of its caller's."""
    if name not in renamed:
        return name
    written = unnumbered(name)
    return f"inner {written}" if written in shown else written


def _last(variable: str) -> str:
    return variable.rpartition(".")[2]


def _waiting(model: Model, task: Task, label: str) -> str:
    for site in model.calls:
        if (site.role, site.task, site.label) == (task.role, task.name, label):
            return f"awaits {site.service}.{site.operation} in line {site.span.line}"
    return f"awaits {label}"


def _progress(mailbox: Mapping[str, str], changed: bool) -> str:
    """Return how far a call is; nothing if the mailbox does not tell, or was only emptied."""
    answered, delayed = mailbox.get(ANSWERED), mailbox.get(DELAYED)
    if changed and "false" in (answered, delayed):
        return ""
    said: list[str] = []
    if answered is not None:
        said.append("has run" if answered == "true" else "has not run")
    if delayed == "true":
        said.append("is delayed")
    results = [value for name, value in mailbox.items() if name not in (ANSWERED, DELAYED)]
    if results and answered != "false":  # until the call has run, no step reads them
        said.append(f"returns {' or '.join(results)}")
    return " and ".join(said)
