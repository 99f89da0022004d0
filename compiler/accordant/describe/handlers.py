"""Handlers and branches that a check has not run, in words."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Final

from accordant.describe.counterexamples.calls import title
from accordant.diagnostics import Span
from accordant.model.system import Action, Model
from accordant.modelcheck.code_parts import Branch, Outcome
from accordant.modelcheck.handlers import handlers
from accordant.report.text.instances import a_few

_NEVER: Final = {
    Outcome.TRUE: "was never true",
    Outcome.FALSE: "was never false",
    Outcome.REFUSES: "never reached its limit",
}


def handler_titles(model: Model, names: Collection[str]) -> list[str]:
    """Return what to call some handlers. The later steps of tasks count only if all tasks start."""
    actions = [action for name, action in handlers(model).items() if name in names]
    written = [_with_line(action) for action in actions if title(model, action) is None]
    return written or [*dict.fromkeys(title(model, action) or "" for action in actions)]


def _with_line(action: Action) -> str:
    return action.name if action.span is None else f"{action.name} (line {action.span.line})"


def handler_list(model: Model, names: Collection[str]) -> str:
    """Return the first few of these titles as the subject of a sentence."""
    return a_few(handler_titles(model, names))


def branch_warning(branches: Iterable[Branch]) -> str:
    """Say which branches were not seen to run. One that was never reached has both outcomes."""
    words: dict[Span, str] = {}
    for span, outcome in branches:
        words[span] = "was never reached" if span in words else _NEVER[outcome]
    named = (f"`{span.text}` (line {span.line}) {never}" for span, never in words.items())
    return f"in the states that were seen, {', '.join(named)}; the verdict does not cover that case"
