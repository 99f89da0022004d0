"""`build --leave-open`: which claims it may name, and which of those stay open.

The option changes no verdict. So whatever cites an open claim still sees that it is not proved,
and nothing in the cache can make a build without the option pass.
"""

import re
from collections.abc import Iterable, Sequence
from difflib import get_close_matches

from accordant.errors import UsageError
from accordant.model.claims import names_of
from accordant.model.system import Model
from accordant.verdict import Report


def check_names(names: Iterable[str], models: Sequence[Model]) -> None:
    """Raise `UsageError` unless each name is that of a liveness claim that `build` checks."""
    live = [name for model in models for name in _liveness_of(model)]
    for name in names:
        if name in live:
            continue
        if any(name in dict(model.on_demand) for model in models):
            problem = f"`{name}` is `on demand`, so `build` does not check it anyway"
        elif any(name in names_of(model) for model in models):
            problem = f"`{name}` is not a liveness claim; only `eventually` and `possible` claims "
            problem += "can be left open"
        elif close := get_close_matches(name, live, 1):
            problem = f"unknown name `{name}`; did you mean `{close[0]}`?"
        else:
            problem = f"unknown name `{name}`; the liveness claims are: {', '.join(live) or 'none'}"
        raise UsageError(f"--leave-open: {problem}")


def undecided_liveness(report: Report) -> tuple[str, ...]:
    """Return the liveness claims that neither pass nor are refuted."""
    return (
        *(one.possibility.name for one in report.possibilities if one.status == "unknown"),
        *(one.eventuality.name for one in report.eventualities if one.is_open),
    )


def late_liveness(report: Report, message: str) -> tuple[str, ...]:
    """Return the liveness claims that have used up the time, given the `message` on its limit."""
    if all(result.status == "proved" for result in report.properties):
        return undecided_liveness(report)
    # A proof with lemmas is lost when time runs out, but `build` checks liveness only after it.
    names = _liveness_of(report.model)
    return tuple(name for name in names if re.search(rf" (of|that) {re.escape(name)}\b", message))


def _liveness_of(model: Model) -> list[str]:
    return [one.name for one in model.possibilities] + [one.name for one in model.eventualities]


def flags(names: Iterable[str]) -> str:
    """Return the options that leave some claims open."""
    return " ".join(f"--leave-open {name}" for name in names)
