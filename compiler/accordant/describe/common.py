"""The parts that all documents share."""

import os
import shlex
import subprocess
from collections.abc import Iterable
from typing import TypedDict

from msgspec import convert, to_builtins

from accordant.describe.counterexamples.calls import title
from accordant.diagnostics import Diagnostic, Severity, Span, SpecError
from accordant.document import common as doc
lazy from accordant.describe.handlers import handler_names
lazy from accordant.frontend import Compiled
lazy from accordant.model.system import Model
lazy from accordant.verdict import DeepBound


class Header(TypedDict):
    """The fields that every document begins with."""

    file: str
    protocol: str
    status: str
    diagnostics: list[doc.Diagnostic]


def deep(model: Model, bound: DeepBound | None) -> doc.DeepSearch | None:
    """Return how far novelty search has looked."""
    if bound is None:
        return None
    unreached = handler_names(model, bound.unreached)
    return convert({**to_builtins(bound), "unreached": unreached}, doc.DeepSearch)


def header(file: object, protocol: str, status: str, warnings: Iterable[Diagnostic] = ()) -> Header:
    """Return those fields."""
    return Header(
        file=str(file), protocol=protocol, status=status, diagnostics=diagnostics(warnings)
    )


def spec_header(one: Compiled, status: str) -> Header:
    """Return those fields for a result about a spec."""
    return header(one.source.path, one.model.name, status, one.warnings)


def range_of(span: Span) -> doc.Place:
    """Return the place of a span."""
    return doc.Place(span.source.path, span.line, span.column, span.end_line, span.end_column)


def place(span: Span | None) -> doc.Place | None:
    """Return the place of a span, if there is one."""
    return None if span is None else range_of(span)


def diagnostics(found: Iterable[Diagnostic]) -> list[doc.Diagnostic]:
    """Return errors and warnings."""
    return [
        doc.Diagnostic(
            one.code.value,
            "error" if one.severity is Severity.ERROR else "warning",
            one.message,
            range_of(one.span),
            one.help,
            [doc.Located(label.text, place(label.span)) for label in one.labels],
            one.details,
        )
        for one in found
    ]


def error(raised: Exception, file: object) -> doc.Error:
    """Return the document for a `SpecError` or an `OutOfTime`; `file` is the command's input."""
    found = diagnostics(raised.diagnostics if isinstance(raised, SpecError) else ())
    return doc.Error(
        file=found[0].place.file if found else str(file),
        protocol="",
        status="error" if isinstance(raised, SpecError) else "unknown",
        diagnostics=found,
        message=str(raised) or "the time limit was reached",
    )


def command(name: str, path: str, *options: str) -> str:
    """Return a command on a file, as the user's shell needs it."""
    words = ["accordant", name, f"./{path}" if path.startswith("-") else path, *options]
    return subprocess.list2cmdline(words) if os.name == "nt" else shlex.join(words)


def on_demand(model: Model | None, path: str | None = None) -> list[doc.Finding]:
    """Return a note on each claim that is left out: of the spec at `path`, or of a simulation."""

    def note(name: str, span: Span) -> doc.Finding:
        advice = "run again with --on-demand"
        if path is not None and model is not None:
            check = command("verify", path, "--only", name)
            advice = f"run `{check}` to check its proof"
            if name not in model.proved_on_demand:  # large instances often exceed the limits
                advice = f"run `{command('simulate', path, '--on-demand')}` to test it, "
                advice += f"or try `{check}`, which may end undecided"
        message = f"{name} is `on demand`, and was not checked; {advice}"
        return doc.Finding("note", "on_demand", name, message, place(span), False)

    return [] if model is None else [note(name, span) for name, span in model.on_demand]


def actions(model: Model) -> list[doc.Action]:
    """Return the actions of a model."""
    return [doc.Action(one.name, place(one.span), title(model, one)) for one in model.actions]


def claims(model: Model | None) -> list[doc.Claim]:
    """Return the properties, the assertions and the claims of linearizability."""
    if model is None:
        return []
    objects = {claim.name: claim.object for claim in model.linearizabilities}
    found = [
        doc.Claim(p.kind, p.name, place(p.span), objects.get(p.name)) for p in model.properties
    ]
    for action in model.actions:
        found += (doc.Claim("assertion", a.name, place(a.span)) for a in action.assertions)
    known = {p.name for p in model.properties}
    rest = (claim for claim in model.linearizabilities if claim.name not in known)
    return found + [doc.Claim("safety", c.name, place(c.span), c.object) for c in rest]
