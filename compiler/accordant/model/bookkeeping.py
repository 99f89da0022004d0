"""Which lemmas are about the variables that only the translation of tasks has."""

import re
from functools import lru_cache
from typing import Final

from accordant.model.system import Model, Task

_NUMBER: Final = re.compile(r"_\d+$")


def is_bookkeeping(model: Model, text: str) -> bool:
    """Whether a lemma names an answer under way, a late call or a local that has got a number.

    Users write an outline instead.
    """
    names = (name.removeprefix(f"{task.role}.") for task in model.tasks for name in task.mailbox)
    patterns = [rf"\.{re.escape(name)}\b" for name in names]
    patterns += (rf"\.{name}\b" for task in model.tasks for name in renamed_locals(model, task))
    if model.calls:
        patterns.append(r"\bdelayed\(")
    return any(re.search(pattern, text) for pattern in patterns)


def unnumbered(name: str) -> str:
    """Return a name without the number that tells it apart from another one."""
    return _NUMBER.sub("", name)


def renamed_locals(model: Model, task: Task) -> set[str]:
    """Return the locals of a task that got a number, since another one has their name."""
    names = (variable.rpartition(".")[2] for variable in (*task.variables, *task.ghosts))
    numbered = {name for name in names if name != unnumbered(name)}
    if not numbered:
        return numbered
    spans = (action.span for action in model.actions if action.role == task.role)
    sources = {span.source.text for span in spans if span is not None}
    # A word after a dot may be a use of the numbered name, in a named invariant.
    return numbered.difference(*map(_undotted_words, sources))


@lru_cache(4)
def _undotted_words(text: str) -> frozenset[str]:
    return frozenset(re.findall(r"(?<![.\w])\w+", text))
