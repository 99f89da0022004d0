"""Limits on the length of one handler, procedure or operation.

The limits on formulas would refuse most of such code too, but only after it has been checked and
lowered. These need only the text, and so refuse at once.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from accordant.diagnostics import Code, Diagnostics
from accordant.syntax import tree
from accordant.typecheck.environment.channels import statements
from accordant.typecheck.names.mentions import nodes

MOST_STATEMENTS: Final = 1_000
"""Each case of a `match` counts as one."""

MOST_COPIES: Final = 10_000
"""Fields that the assignments copy: `r.f := x` makes a new record of all fields of `r`."""


def check_lengths(protocol: tree.Protocol, diagnostics: Diagnostics) -> None:
    """Report the first statement beyond a limit, in each body."""
    widths = Counter[str]()
    for record in (node for node in nodes(protocol) if type(node) is tree.RecordDeclaration):
        for name in (field.name.text for field in record.fields):
            # Where records share a field's name, this is not sure to be the one that is updated.
            widths[name] = min(widths.get(name, len(record.fields)), len(record.fields))
    for node in nodes(protocol):
        if type(node) is tree.Handler or type(node) is tree.ProcedureDeclaration:
            _check_body(node.body, widths, diagnostics)


def _check_body(
    body: tuple[tree.Statement, ...], widths: Counter[str], diagnostics: Diagnostics
) -> None:
    count = copies = 0
    for statement in statements(body):
        count += len(statement.cases) if isinstance(statement, tree.Match) else 1
        if isinstance(statement, tree.Assign):
            copies += sum(widths[name] for name in _fields_in(statement.target))
        if count > MOST_STATEMENTS:
            message = f"this code has more than {MOST_STATEMENTS:,} statements and cases"
            help_ = "split it among several handlers or operations"
        elif copies > MOST_COPIES:
            message = f"the assignments up to here copy more than {MOST_COPIES:,} fields"
            help_ = "each one to a field copies the others: assign the whole record once"
        else:
            continue
        diagnostics.error(Code.TOO_LARGE, message, statement.span, help_)
        return


def _fields_in(target: tree.Expression) -> Iterator[str]:
    while isinstance(target, tree.FieldExpression | tree.IndexExpression):
        if isinstance(target, tree.FieldExpression):
            yield target.field.text
        target = target.subject
