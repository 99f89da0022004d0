"""Code actions: the edits that diagnostics carry, and those that respell a spec for its proof."""

import re

from lsprotocol import types

from accordant.describe.spellings.owned_ballots import edits_for
from accordant.describe.spellings.pairs import ballots_of
from accordant.diagnostics import Edit
from accordant.editor.text import Text
from accordant.typecheck.tree import checked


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


def respellings(
    protocol: checked.Protocol, lines: range, uri: str, text: Text
) -> list[types.CodeAction]:
    """Return the quick fixes for the ballots that some of these lines build as pairs."""
    found = []
    for ballots in ballots_of(protocol):
        is_here = any(pair.span.line in lines for pair in ballots.built)
        if is_here and (edits := edits_for(protocol, ballots)):
            changes = [types.TextEdit(text.span(edit.span), edit.text) for edit in edits]
            title = f"Replace `{ballots.type}` with `{ballots.declaration}`"
            edit = types.WorkspaceEdit({uri: changes})
            found.append(types.CodeAction(title, types.CodeActionKind.QuickFix, edit=edit))
    return found
