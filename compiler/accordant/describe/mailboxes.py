"""How far the call of a waiting task is, in words and not as the ghosts of its mailbox."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

from accordant.model.system import Model
from accordant.typecheck.tasks.names import ANSWERED, DELAYED

_PART = re.compile(
    r"(?P<node>[^. ]+)\.(?P<task>\w+)\.(?P<name>\w+)(?P<key>\[.*\])? = (?P<value>.*?)( \(was .*\))?"
)


def in_words(model: Model, formulas: Iterable[str], changed: bool = False) -> tuple[str, ...]:
    """Return the formulas of a state, with one phrase for all those about a task's mailbox.

    If they say what has `changed`, a mailbox that was emptied is left out: the step says as much.
    """
    mailboxes = {name.partition(".")[2] for task in model.tasks for name in task.mailbox}
    calls: dict[str, dict[str, str]] = {}
    others: list[str] = []
    for formula in formulas:
        part = _PART.fullmatch(formula)
        if part is None or f"{part['task']}.{part['name']}" not in mailboxes:
            others.append(formula)
        else:
            task = f"{part['node']}.{part['task']}{part['key'] or ''}"
            calls.setdefault(task, {})[part["name"]] = part["value"]
    shown = {task: own for task, own in calls.items() if not (changed and _is_emptied(own))}
    return (*others, *(f"the call of {task} {_progress(own)}" for task, own in shown.items()))


def _is_emptied(parts: Mapping[str, str]) -> bool:
    return "false" in (parts.get(ANSWERED), parts.get(DELAYED))


def _progress(parts: Mapping[str, str]) -> str:
    answered, delayed = parts.get(ANSWERED), parts.get(DELAYED)
    results = [value for name, value in parts.items() if name not in (ANSWERED, DELAYED)]
    said: list[str] = []
    if answered is not None:
        said.append("has run" if answered == "true" else "has not run")
    if delayed is not None:
        said.append("is delayed" if delayed == "true" else "is not delayed")
    if results:
        said.append(f"returns {' or '.join(results)}")
    return " and ".join(said)
