"""Source locations and diagnostics. This package imports no other."""

from accordant.diagnostics.catalogue import Code
from accordant.diagnostics.diagnostic import (
    Diagnostic,
    Diagnostics,
    Edit,
    Fix,
    Label,
    Severity,
    SpecError,
)
from accordant.diagnostics.span import Source, Span

__all__ = [
    "Code",
    "Diagnostic",
    "Diagnostics",
    "Edit",
    "Fix",
    "Label",
    "Severity",
    "Source",
    "Span",
    "SpecError",
]
