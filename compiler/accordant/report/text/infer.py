"""The report of `infer`, as text."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import TYPE_CHECKING

from accordant.frontend import Compiled
from accordant.inference.declaration import claims, text_of
from accordant.report.proof.failure import failure_of
from accordant.report.text.failure import WIDTH, failure_lines
from accordant.report.text.plurals import plural
from accordant.verdict import Counterexample, Report

if TYPE_CHECKING:
    from accordant.inference.find import Found


def inference_text(one: Compiled, found: Found, failed: Report | None = None) -> str:
    """Return the inferred invariants as text that can be pasted into the spec.

    `failed` is the report on the spec with them, if they do not suffice.
    """
    name = one.model.name
    if found.complete and not found.invariants:
        return f"# {name} is proved as it is: no invariant is missing.\n"
    if found.complete:
        count = plural(len(claims(found.invariants)), "inferred invariant")
        return f"# {name} is proved with {count}.\n\n{text_of(found.invariants)}"
    lines = [f"# {name} is not proved."]
    if failed is not None and (failure := failure_of(failed, one.source.path)):
        lines += (f"# {line}".rstrip() for line in failure_lines(failure, width=WIDTH - 2))
        if found.invariants:
            lines += ["", "# These invariants are inductive:", "", text_of(found.invariants)]
        return "\n".join(lines).rstrip() + "\n"
    if found.invariants:
        enough = f", and suffice for {', '.join(found.proved)}" if found.proved else ""
        lines += [f"# These invariants are inductive{enough}:", "", text_of(found.invariants)]
    told = notes(one, replace(found, invariants=()))
    return "\n".join([*lines, *(f"# {line}".rstrip() for line in told)]) + "\n"


def notes(one: Compiled, found: Found) -> Iterator[str]:
    """Yield, in lines, what was found that does not prove a spec, and what is in the way."""
    yield f"Inference did not complete the proof: {found.reason or 'the prover gave up'}."
    if found.invariants:
        yield "These inferred invariants are inductive:"
        yield ""
        yield from text_of(found.invariants).splitlines()
    if found.open is not None:
        yield ""
        yield from question(one, found.broken, found.open)


def question(one: Compiled, broken: str, state: Counterexample) -> Iterator[str]:
    """Yield the state that could not be excluded, and the question that decides it."""
    from accordant.report.text.executions import counterexample_text

    yield f"A step from this state violates {broken}:"
    yield from counterexample_text(one.model, state).splitlines()
    yield "Is this state reachable? If not, add an invariant that excludes it."
