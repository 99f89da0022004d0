"""The outlines that already exclude the state before a failing step.

That state satisfies each outline where a task waits. But the step itself may pass an outline that
is false. The state may also have a late call or an output of which the outline above its statement
is false, since the prover knows an outline of these only if it stays true after the task has ended.
A stronger outline would help in neither case.
"""

from collections.abc import Iterator
from functools import lru_cache

from accordant.deadline import allowance
from accordant.diagnostics import Span
from accordant.finite.reference import evaluate
from accordant.model.system import Model
from accordant.model.term import Term
from accordant.verdict import Counterexample, Report
lazy from accordant.inference import lasting_outlines
lazy from accordant.inference.derived.analysis import Flow

_WORK = 10.0
"""The most work for restating the outlines of a model."""


def false_in_step(model: Model, found: Counterexample) -> Iterator[Span]:
    """Yield the outlines that the step passes although they are false."""
    if found.step is None:
        return
    spans = {outline.span for outline in model.outlines}
    for assertion in found.step.action.assertions:
        if assertion.span is None or assertion.span not in spans:
            continue
        if not evaluate(assertion.formula, found.before, found.step.arguments):
            yield assertion.span


def false_afterwards(report: Report, found: Counterexample) -> Iterator[Span]:
    """Yield those that are false of a late call or an earlier output. Raises `OutOfTime`."""
    lasting = report.inferred.lasting or _lasting(report.model)
    for outline, formulas in zip(report.model.outlines, lasting, strict=True):
        if not all(evaluate(formula, found.before, {}) for formula in formulas):
            yield outline.span


@lru_cache(maxsize=1)
def _lasting(model: Model) -> tuple[tuple[Term, ...], ...]:
    return lasting_outlines(Flow(model, allowance(_WORK)))
