"""Outlines: the statements `invariant F` of handlers and procedures.

Their claims are ordinary assertions and invariants of the model, so no engine needs this table.
"""

from accordant.diagnostics import Span
from accordant.diagnostics.placed import Placed


class Outline(Placed, frozen=True):
    """An outline in one handler of `role`. One in a procedure is listed for each caller.

    It has an assertion with its `span` in each action that passes its line. If the handler is a
    `task`, the outline covers the `awaits` with these labels. If there are any, the property
    `waiting` says that it holds there.
    """

    role: str
    task: str | None
    awaits: tuple[str, ...]
    waiting: str | None
    span: Span
