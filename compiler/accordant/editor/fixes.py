"""Code actions: the edits that diagnostics carry."""

from __future__ import annotations

import re

from lsprotocol import types

from accordant.diagnostics import Edit
from accordant.editor.text import Text


def action(edit: Edit, fixed: types.Diagnostic, uri: str, text: Text) -> types.CodeAction:
    """Return the quick fix that makes an edit in a text."""
    span, new = edit.span, edit.text
    title = f"Replace `{span.text}` with `{new.strip()}`"
    if not (span.text and new):
        title = f"Insert `{new}`" if new else f"Remove `{span.text}`"
    before = text.lines[span.line - 1][: span.column - 1]
    after = text.lines[span.end_line - 1][span.end_column - 1 :]
    if not re.match(r"\w", span.text) and re.fullmatch(r"\w+", new):  # `a&&b` is `a and b`
        new = " " * bool(re.search(r"[^\s(\[{]$", before)) + new + " " * bool(after[:1].strip())
    return types.CodeAction(
        title,
        types.CodeActionKind.QuickFix,
        [fixed],
        is_preferred=True,
        edit=types.WorkspaceEdit({uri: [types.TextEdit(text.span(span), new)]}),
    )
