"""Source locations and diagnostics. This package imports no other."""

from accordant.diagnostics.catalogue import Code
from accordant.diagnostics.diagnostic import Diagnostic, Diagnostics, Label, Severity, SpecError
from accordant.diagnostics.span import Source, Span

__all__ = ["Code", "Diagnostic", "Diagnostics", "Label", "Severity", "Source", "Span", "SpecError"]
