"""The type and the expression that stand in for erroneous code.

The error type agrees with every type, which prevents follow-up errors. It never leaves this
package, because `check` returns no tree once it has reported an error.
"""

from typing import cast

from accordant.diagnostics import Span
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import (
    ErrorType,
    Type,
    components,
)

ERROR: Type = cast("Type", ErrorType())


def failure(span: Span) -> checked.Expression:
    """Return the expression that stands for one with a mistake in it."""
    return checked.Local(checked.Binding("_", ERROR, 0, span), span)


def broken(type_: Type) -> bool:
    """Whether the error type occurs in `type_`."""
    return ERROR in components(type_)


def agree(left: Type, right: Type) -> bool:
    """Whether the types are equal as far as they are known."""
    return left == right or broken(left) or broken(right)
