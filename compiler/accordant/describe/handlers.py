"""Handlers and branches that a check has not run, in words."""

import re
from collections.abc import Collection, Iterable, Sequence
from typing import Final

from accordant.describe.counterexamples.calls import title
from accordant.diagnostics import Span
from accordant.model.system import Action, Model
from accordant.modelcheck.executions import handlers
from accordant.modelcheck.exercise import Branch, Outcome
from accordant.report.text.instances import a_few

_NEVER: Final = {
    Outcome.TRUE: "was never true",
    Outcome.FALSE: "was never false",
    Outcome.REFUSES: "was never false",
    Outcome.CUTS: "never reached its limit",
}
_NEVER_IN_LOOPS: Final = _NEVER | {
    Outcome.TRUE: "never had a further element",
    Outcome.FALSE: "never ran out of elements",
}


def handler_titles(model: Model, names: Collection[str]) -> list[str]:
    """Return what to call some handlers. The later steps of tasks count only if all tasks start."""
    actions = [action for name, action in handlers(model).items() if name in names]
    written = [_with_line(action) for action in actions if title(model, action) is None]
    return written or [*dict.fromkeys(title(model, action) or "" for action in actions)]


def handler_names(model: Model, names: Iterable[str]) -> list[str]:
    """Return the names of some handlers; for the later steps of tasks, what the spec shows."""
    actions = handlers(model)
    return [*dict.fromkeys(title(model, actions.get(name)) or name for name in names)]


def _with_line(action: Action) -> str:
    return action.name if action.span is None else f"{action.name} (line {action.span.line})"


def handler_list(model: Model, names: Collection[str]) -> str:
    """Return the first few of these titles as the subject of a sentence."""
    return a_few(handler_titles(model, names))


def branch_list(unrun: Sequence[Branch], every: Collection[Branch]) -> str:
    """Say which branches were not seen to run. One that was never reached has both outcomes."""
    words: dict[str, str] = {}
    for branch in unrun:
        span = branch.span
        if any(other.span != span and _is_inside(span, other.span) for other in unrun):
            continue
        callers = {other.caller for other in every if other.span == span}
        where = f", in {branch.caller}" if branch.caller and len(callers) > 1 else ""
        part = f"comparison {branch.part} of " if branch.part else ""
        numbers = sorted(one for one in branch.limits if isinstance(one, int))
        if numbers and any(one.span == span and one.limits != branch.limits for one in every):
            where += f", with {', '.join(map(str, numbers))}"
        subject = f"{part}`{span.text}` (line {span.line}{where})"
        never = _NEVER_IN_LOOPS if _is_of_loop(span) else _NEVER
        said = "always chose the same value" if _is_extreme(span) else never[branch.outcome]
        words[subject] = said if words.get(subject, said) == said else "was never reached"
    return ", ".join(f"{subject} {never}" for subject, never in words.items())


def _is_inside(part: Span, whole: Span) -> bool:
    begins = (whole.line, whole.column) <= (part.line, part.column)
    ends = (part.end_line, part.end_column) <= (whole.end_line, whole.end_column)
    return part.source == whole.source and begins and ends


def _is_extreme(span: Span) -> bool:
    return re.fullmatch(r"(min|max|abs)\(.*\)", span.text) is not None


def _is_of_loop(span: Span) -> bool:
    """Whether a test stands for the collection of a loop that awaits."""
    return span.source.lines[span.line - 1][: span.column - 1].split()[-1:] == ["in"]
